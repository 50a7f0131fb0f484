//! The pages for contributors name files and functions in backticks. These must exist.
//!
//! A path may leave out folders at its beginning, so `group/turns.rs` is found in `crates/core/src`.

use std::fs;
use std::path::Path;

use ticketrail_tests::pages::{name, root};

use super::links::prose;

const PAGES: [&str; 8] = [
    "ARCHITECTURE.md",
    "CONTRIBUTING.md",
    "crates/README.md",
    "crates/broker/README.md",
    "crates/core/README.md",
    "crates/gateway/README.md",
    "docs/decisions.md",
    "tests/README.md",
];
/// A word without a `/` is a file if it ends with one of these.
const EXTENSIONS: [&str; 9] = [
    ".rs", ".proto", ".md", ".toml", ".js", ".py", ".sh", ".yml", ".txt",
];
/// A path with one of these is a pattern, a placeholder, made by a build, or in the user's home.
const NOT_IN_THE_TREE: [&str; 4] = ["*", "VERSION", "target/", "~/"];

/// The files of the project.
#[derive(Default)]
struct Tree {
    /// Of files and folders, each with a `/` before it.
    paths: Vec<String>,
    /// The text of each file of Rust.
    sources: Vec<String>,
}

impl Tree {
    fn read() -> Self {
        let mut tree = Self::default();
        tree.add(&root());
        tree
    }

    fn add(&mut self, folder: &Path) {
        for entry in fs::read_dir(folder).unwrap() {
            let entry = entry.unwrap();
            let (path, file_name) = (entry.path(), entry.file_name());
            let is_hidden = file_name.to_string_lossy().starts_with('.')
                && file_name != ".ci"
                && file_name != ".cargo"
                && file_name != ".github";
            if is_hidden || file_name == "target" {
                continue;
            }
            self.paths.push(format!("/{}", name(&path)));
            if entry.file_type().unwrap().is_dir() {
                self.add(&path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                self.sources.push(fs::read_to_string(&path).unwrap());
            }
        }
    }

    /// Whether a word exists; none if it is neither a path nor a function.
    fn has(&self, word: &str) -> Option<bool> {
        if let Some((of_type, function)) = as_function(word) {
            let mut sources = self.sources.iter();
            return Some(sources.any(|source| defines(source, of_type, function)));
        }
        let end = format!("/{}", as_path(word)?);
        Some(self.paths.iter().any(|path| path.ends_with(&end)))
    }
}

fn as_path(word: &str) -> Option<&str> {
    let is_file = EXTENSIONS.iter().any(|extension| word.ends_with(extension));
    let is_excepted = word.contains(' ') || NOT_IN_THE_TREE.iter().any(|part| word.contains(part));
    ((is_file || word.contains('/')) && !is_excepted).then(|| word.trim_end_matches('/'))
}

/// The two parts of `Type::function`.
fn as_function(word: &str) -> Option<(&str, &str)> {
    let (of_type, function) = word.split_once("::")?;
    let is_function = of_type.starts_with(char::is_uppercase)
        && function.starts_with(char::is_lowercase)
        && of_type.chars().chain(function.chars()).all(is_of_a_name);
    is_function.then_some((of_type, function))
}

/// Whether a file has both an `impl` of the type and the function.
fn defines(source: &str, of_type: &str, function: &str) -> bool {
    let names_the_type = |line: &str| line.split(|c| !is_of_a_name(c)).any(|word| word == of_type);
    let mut impls = source.lines().filter(|line| line.starts_with("impl"));
    let has_function = |next: &char| source.contains(&format!("fn {function}{next}"));
    ['(', '<'].iter().any(has_function) && impls.any(names_the_type)
}

fn is_of_a_name(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

#[test]
fn the_files_and_functions_that_contributors_read_of_exist() {
    let tree = Tree::read();
    let (mut missing, mut checked) = (Vec::new(), 0);
    for page in PAGES {
        let text = prose(&fs::read_to_string(root().join(page)).unwrap());
        for word in text.split('`').skip(1).step_by(2) {
            let exists = tree.has(word);
            checked += usize::from(exists.is_some());
            if exists == Some(false) {
                missing.push(format!("{page}: {word}"));
            }
        }
    }
    assert!(missing.is_empty(), "not in the tree: {missing:#?}");
    assert!(checked > 200, "only {checked} files and functions");
}

#[test]
fn a_wrong_file_or_function_is_noticed() {
    let tree = Tree::read();
    for (word, exists) in [
        ("pages/mentions.rs", Some(true)),
        ("tests/tests/", Some(true)),
        ("Tree::has", Some(true)),
        ("ages/mentions.rs", Some(false)),
        ("crates/mentions.rs", Some(false)),
        ("no_such_file.rs", Some(false)),
        ("Tree::no_such_function", Some(false)),
        ("NoSuchType::has", Some(false)),
        ("git grep crates/", None),
        ("limits.body_bytes_max", None),
    ] {
        assert_eq!(tree.has(word), exists, "{word}");
    }
}
