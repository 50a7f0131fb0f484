//! Values and texts as people write and read them.

pub mod line_ends;
pub mod position;
pub mod times;
pub mod units;

use std::io::{self, BufRead};

/// The size limit for reading a text, the same as for a message body.
const TEXT_MIB_MAX: u64 = 16;

/// Reads all of `input`, converting it from the encodings that editors use to UTF-8, and `\r\n` to `\n`.
///
/// The error for undecodable input names the line.
pub fn read_text(input: Box<dyn BufRead + Send>) -> io::Result<String> {
    let text = ticketrail_tls::text::read(input, TEXT_MIB_MAX)?;
    Ok(text.replace("\r\n", "\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_whole_text_is_read_as_it_was_meant() {
        let read = |bytes: &[u8]| read_text(Box::new(io::Cursor::new(bytes.to_vec())));
        let utf16 = b"\xFF\xFEa\0\r\0\n\0b\0\r\0\n\0";
        for saved in [&b"\xEF\xBB\xBFa\r\nb\r\n"[..], utf16, b"a\nb\n"] {
            assert_eq!(read(saved).unwrap(), "a\nb\n");
        }
        let latin_1 = read(b"a\ncaf\xE9\n").unwrap_err().to_string();
        assert!(latin_1.starts_with("line 2: "), "{latin_1}");
    }
}
