//! Rebuilds the typed command with other options, as a suggestion that can be pasted.

use crate::verbs::suggest::quoted;

/// This command without those options, each of which has a value, and with these words.
pub(super) fn again(without: &[&str], with: &[&str]) -> String {
    let words = std::env::args_os().map(|word| word.to_string_lossy().into_owned());
    changed(&words.collect::<Vec<_>>(), without, with)
}

fn changed(words: &[String], without: &[&str], with: &[&str]) -> String {
    let options_end = words.iter().position(|word| word == "--");
    let (options, rest) = words.split_at(options_end.unwrap_or(words.len()));
    let mut kept = Vec::new();
    let mut options = options.iter().map(String::as_str);
    while let Some(word) = options.next() {
        match word.split_once('=') {
            Some((option, _)) if without.contains(&option) => {}
            None if without.contains(&word) => drop(options.next()),
            _ => kept.push(word),
        }
    }
    kept.extend(with);
    kept.extend(rest.iter().map(String::as_str));
    kept.into_iter().map(quoted).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_are_replaced_however_they_were_typed() {
        for (typed, expected) in [
            ("t publish q --skip 5 -l", "t publish q -l --skip 7"),
            (
                "t publish --skip=5 q it's",
                r"t publish q 'it'\''s' --skip 7",
            ),
            ("t publish -- q --skip", "t publish --skip 7 -- q --skip"),
        ] {
            let words: Vec<String> = typed.split(' ').map(str::to_owned).collect();
            assert_eq!(changed(&words, &["--skip"], &["--skip", "7"]), expected);
        }
    }
}
