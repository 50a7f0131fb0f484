//! Text as editors and shells save it. Every file that people write is decoded here: settings, secrets, topologies, and the input
//! of `publish`. It is in this crate because the client, the node and the command line all have it.

mod encoding;

use std::io::{self, Read};

pub use encoding::{Encoding, Order};

/// Reads all of a text, and [decodes](decode) it.
///
/// # Errors
/// It cannot be read or decoded, or has more than `mib_max` MiB.
pub fn read(input: impl Read, mib_max: u64) -> io::Result<String> {
    let (mut bytes, bytes_max) = (Vec::new(), mib_max << 20);
    if input.take(bytes_max + 1).read_to_end(&mut bytes)? as u64 > bytes_max {
        let cause = format!("this text is longer than {mib_max} MiB");
        return Err(io::Error::new(io::ErrorKind::InvalidData, cause));
    }
    decode(&bytes)
}

/// Decodes UTF-8 or UTF-16, with or without byte order marks. The lines of the result end with `\n` or `\r\n`.
///
/// # Errors
/// It is in another encoding, or in two. The error names the line, and quotes nothing.
pub fn decode(bytes: &[u8]) -> io::Result<String> {
    let invalid = |before: &[u8], cause: &str| {
        let line = before.split(|byte| *byte == b'\n').count();
        io::Error::new(io::ErrorKind::InvalidData, format!("line {line}: {cause}"))
    };
    let (encoding, mark) =
        Encoding::marked(bytes).unwrap_or_else(|| (Encoding::unmarked(bytes, false), 0));
    let mut text = Vec::new();
    let decoded = encoding.decode(&mut bytes[mark..].to_vec(), &mut text, true);
    decoded.map_err(|cause| invalid(&text, cause))?;
    let text = str::from_utf8(&text).map_err(|error| {
        let cause = "this is neither UTF-8 nor UTF-16: save the text as UTF-8";
        invalid(&text[..error.valid_up_to()], cause)
    })?;
    if let Some((before, _)) = text.split_once('\0') {
        let cause = "this has zero bytes, as when PowerShell's `>>` appends UTF-16 to UTF-8: write it again in an editor";
        return Err(invalid(before.as_bytes(), cause));
    }
    // Strip byte order marks from the start of every line: files joined with `cat` each keep their own.
    let text = text.trim_start_matches('\u{feff}');
    Ok(match text.contains('\n') {
        true => text.replace("\n\u{feff}", "\n"),
        false => text.replace('\r', "\n"),
    })
}

/// Extracts the ASCII characters from a text in any encoding or mix of encodings. For formats such as PEM, where the rest is comments.
pub(crate) fn ascii(bytes: &[u8]) -> String {
    let is_ascii = |byte: &u8| byte.is_ascii_graphic() || byte.is_ascii_whitespace();
    bytes
        .iter()
        .copied()
        .filter(is_ascii)
        .map(char::from)
        .collect()
}
