//! Transient errors: nothing is broken, and a retry may succeed.
//!
//! They are recognised by their text. The error number is lost on its way through sled, and "too many open files" has no
//! [`io::ErrorKind`] that would be kept.

use std::fmt::Display;
use std::io;

/// Whether an error, however it is wrapped, is caused by a lack of space or of file descriptors.
pub fn is_shortage(error: &impl Display) -> bool {
    let text = error.to_string();
    text.contains(&io::ErrorKind::StorageFull.to_string())
        || tells_of(&text, [libc::ENOSPC, libc::EDQUOT])
        || is_out_of_files(&text)
}

/// Whether an error says that this process, or the machine, may open no more files.
pub fn is_out_of_files(error: &impl Display) -> bool {
    tells_of(&error.to_string(), [libc::EMFILE, libc::ENFILE])
}

fn tells_of(text: &str, codes: [i32; 2]) -> bool {
    codes.into_iter().any(|code| {
        let said = io::Error::from_raw_os_error(code).to_string();
        // Match the message without its "(os error N)" suffix, because a panic message formats the number differently.
        text.contains(said.split(" (").next().unwrap_or(&said))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shortage_is_known_in_other_errors_and_in_panics() {
        let codes = [
            (libc::EMFILE, true),
            (libc::EDQUOT, true),
            (libc::EIO, false),
        ];
        for (code, passes) in codes {
            let error = io::Error::from_raw_os_error(code);
            assert_eq!(is_shortage(&format!("heap.rs:7 -> {error}")), passes);
            assert_eq!(is_shortage(&format!("unwrap on {error:?}")), passes);
        }
    }
}
