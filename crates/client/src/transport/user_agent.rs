//! The user agent, by which operators recognise this program among the clients of a cluster.

use std::ffi::OsStr;
use std::sync::LazyLock;

const LIBRARY: &str = concat!("ticketrail-rust/", env!("CARGO_PKG_VERSION"));
/// The length limit of the program's name. A node keeps only 100 characters of a user agent, and the library versions must fit, too.
const NAME_CHARS_MAX: usize = 50;

/// The file name of the running program, and this library: `billing ticketrail-rust/0.3.0`. It is a valid header value.
pub(crate) static USER_AGENT: LazyLock<String> = LazyLock::new(|| {
    let path = std::env::current_exe().unwrap_or_default();
    user_agent(path.file_name().unwrap_or_default())
});

fn user_agent(file_name: &OsStr) -> String {
    let file_name = file_name.to_string_lossy();
    // Linux appends " (deleted)" to the name if the executable was replaced while the program runs.
    let name = file_name.trim_end_matches(" (deleted)");
    let name = name.trim_end_matches(std::env::consts::EXE_SUFFIX);
    let in_token = |character: char| match character {
        '-' | '.' | '+' => character,
        _ if character.is_ascii_alphanumeric() => character,
        _ => '_',
    };
    let name: String = name.chars().take(NAME_CHARS_MAX).map(in_token).collect();
    match name.is_empty() {
        true => LIBRARY.to_owned(),
        false => format!("{name} {LIBRARY}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_file_name_becomes_one_word_before_the_library() {
        let long = "x".repeat(NAME_CHARS_MAX + 1);
        for (file_name, word) in [
            ("billing-2.1", "billing-2.1"),
            ("billing (deleted)", "billing"),
            ("Küche 1\n", "K_che_1_"),
            (long.as_str(), &long[1..]),
        ] {
            assert_eq!(user_agent(file_name.as_ref()), format!("{word} {LIBRARY}"));
        }
        assert_eq!(user_agent("".as_ref()), LIBRARY);
    }
}
