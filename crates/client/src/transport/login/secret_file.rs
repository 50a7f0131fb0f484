//! Reads a token or a password from a file, as editors and shells write it.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use ticketrail_tls::text;

use super::invalid;
use crate::error::Result;

/// The maximum file size, which is above the longest JWT in UTF-16.
const FILE_BYTES_MAX: usize = 32 << 10;
/// Of our own tokens, and of a JWT.
const TOKEN_PREFIXES: [&str; 2] = ["trk1_", "eyJ"];

/// Reads the file's single line, without the line ending. Errors describe the file as `what`, and never quote its content.
pub(super) fn read(path: &Path, what: &str) -> Result<String> {
    let mut bytes = Vec::new();
    let limit = FILE_BYTES_MAX as u64 + 1;
    let read = File::open(path).and_then(|file| file.take(limit).read_to_end(&mut bytes));
    if let Err(error) = read {
        // Keep a suspicious path out of the error: the user may have passed the secret itself instead of a path.
        let is_path = !is_a_secret(path) && (what != super::PASSWORD_FILE || path.is_absolute());
        return Err(invalid(match is_path {
            true => format!("{what} `{}` cannot be read: {error}", path.display()),
            false => format!(
                "{what} cannot be read: {error}; give a path, not the token or password itself"
            ),
        }));
    }
    let wrong = |how: &str| invalid(format!("{what} `{}` {how}", path.display()));
    if bytes.len() > FILE_BYTES_MAX {
        return Err(wrong(
            "is too large: it must contain only the token or password",
        ));
    }
    let text = text::decode(&bytes).map_err(|why| wrong(&format!("is not text: {why}")))?;
    match text.trim_end_matches(['\r', '\n']) {
        "" => Err(wrong("is empty")),
        line if line.contains('\n') => Err(wrong(
            "has several lines: it must contain only the token or password",
        )),
        line => Ok(line.to_owned()),
    }
}

/// Whether `path` looks like a token or a PEM key that was passed instead of a file name.
pub(crate) fn is_a_secret(path: &Path) -> bool {
    let text = path.to_string_lossy();
    let has = |prefix: &&str| text.trim_start().starts_with(prefix);
    TOKEN_PREFIXES.iter().any(has) || text.contains("-----")
}
