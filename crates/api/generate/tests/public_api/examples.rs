//! Finds the examples of the client crate: its programs, and the blocks of its README and of its documentation.
//!
//! `tests/tests/processes/released_programs.rs` uses this file, too.

use std::fs;
use std::path::{Path, PathBuf};

pub(crate) struct RustExample {
    /// Its file and line, in the form of an identifier.
    pub(crate) name: String,
    /// The text of a module.
    pub(crate) code: String,
}

pub(crate) fn of_crate(folder: &Path) -> Vec<RustExample> {
    let name = |file: &Path| {
        let path = file.strip_prefix(folder).unwrap().to_str().unwrap();
        path.replace(|letter: char| !letter.is_alphanumeric(), "_")
    };
    let read = |file: &Path| fs::read_to_string(file).unwrap();
    let mut examples = Vec::new();
    for file in files(&folder.join("examples")) {
        let (name, code) = (name(&file), read(&file));
        examples.push(RustExample { name, code });
    }
    let readme = folder.join("README.md");
    examples.extend(blocks(&name(&readme), read(&readme).lines()));
    for file in files(&folder.join("src")) {
        examples.extend(blocks(&name(&file), read(&file).lines().map(documentation)));
    }
    examples
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(files(&path));
        } else if path.extension().is_some_and(|end| end == "rs") {
            found.push(path);
        }
    }
    found
}

/// The text of a doc comment. Empty for any other line.
fn documentation(line: &str) -> &str {
    let line = line.trim_start();
    let text = line.strip_prefix("///").or(line.strip_prefix("//!"));
    text.unwrap_or_default()
}

/// The blocks that rustdoc compiles, with their hidden lines. Each becomes a closure, in which items, statements and `?` may stand.
fn blocks<'a>(file: &str, lines: impl Iterator<Item = &'a str>) -> Vec<RustExample> {
    let mut lines = lines.map(str::trim).zip(1..);
    let mut examples = Vec::new();
    while let Some((fence, number)) = lines.find(|(line, _)| line.starts_with("```")) {
        let block = lines.by_ref().map(|(line, _)| line);
        let block = block.take_while(|line| *line != "```");
        let shown = block.filter(|line| *line != "#");
        let shown = shown.map(|line| line.strip_prefix("# ").unwrap_or(line));
        let code = shown.collect::<Vec<_>>().join("\n");
        let of_rust = ["", "rust", "no_run", "should_panic", "test_harness"];
        if fence[3..].split(',').all(|word| of_rust.contains(&word)) {
            examples.push(RustExample {
                name: format!("{file}_{number}"),
                code: format!("fn example() {{ let _ = || {{\n{code}\n}}; }}"),
            });
        }
    }
    examples
}
