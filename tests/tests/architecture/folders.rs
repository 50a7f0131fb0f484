//! The walls inside of the two large crates: imports between their folders point one way.
//!
//! The table in each crate's `lib.rs` gives the order. A folder may use only those that stand before it. Unit tests may use all.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

const CRATES: [&str; 2] = ["core", "broker"];

/// Folders that must not use another one, though it stands before them.
const APART: &[(&str, &str, &str)] = &[(
    "group",
    "messages",
    "a consumer group knows messages only by their offsets",
)];

/// A source file, without its comments and its tests.
struct File {
    /// Below `src/`.
    path: String,
    code: String,
}

impl File {
    fn new(path: &str, text: &str) -> Self {
        let shipped = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
        let lines = shipped.lines().map(|line| line.split("//").next().unwrap());
        Self {
            path: path.to_owned(),
            code: lines.collect::<Vec<_>>().join("\n"),
        }
    }

    /// A file beside `lib.rs` counts as a folder of its own.
    fn folder(&self) -> &str {
        self.path.split(['/', '.']).next().unwrap()
    }

    /// The first word of each path that begins at the crate's root.
    fn roots_used(&self) -> BTreeSet<&str> {
        let depth = self.path.split('/').count() - usize::from(self.path.ends_with("/mod.rs"));
        let up_to_the_root = "super::".repeat(depth);
        let by_crate = self.code.split("crate::").skip(1);
        let by_super = self.code.split(up_to_the_root.as_str()).skip(1);
        by_crate.chain(by_super).map(first_word).collect()
    }

    /// The methods that it adds to a type and lets others call: the type, and the method.
    fn methods(&self) -> Vec<(&str, &str)> {
        let mut methods = Vec::new();
        let mut of = None;
        for line in self.code.lines() {
            if let Some(rest) = line.strip_prefix("impl") {
                let name = rest.split_once(' ').map(|(_, rest)| first_word(rest));
                of = name.filter(|_| !line.contains(" for "));
            } else if line == "}" {
                of = None;
            } else if let Some(of) = of.filter(|_| line.starts_with("    pub")) {
                methods.extend(
                    line.split_once(" fn ")
                        .map(|(_, rest)| (of, first_word(rest))),
                );
            }
        }
        methods
    }

    fn defines(&self, name: &str) -> bool {
        let definitions = self.code.split("struct ").skip(1);
        let mut definitions = definitions.chain(self.code.split("enum ").skip(1));
        definitions.any(|rest| first_word(rest) == name)
    }

    /// Whether it calls a method of a type. That is seen where the receiver is `self` or is named after the type, as `queue` is.
    fn calls(&self, of: &str, method: &str) -> bool {
        let calls_on = |code: &str, receiver: &str| {
            let code: String = code.split_whitespace().collect();
            code.contains(&format!("{receiver}.{method}("))
        };
        let last_word = of.rfind(char::is_uppercase).map_or(of, |at| &of[at..]);
        let opening = format!("\nimpl {of} {{");
        let mut blocks = self.code.split(opening.as_str()).skip(1);
        calls_on(&self.code, &last_word.to_lowercase())
            || blocks.any(|block| calls_on(block.split("\n}").next().unwrap(), "self"))
    }
}

fn first_word(text: &str) -> &str {
    let is_end = |letter: char| !letter.is_alphanumeric() && letter != '_';
    text.split(is_end).next().unwrap()
}

/// The folders in the table of a `lib.rs`.
fn order(lib: &str) -> Vec<&str> {
    let rows = lib.lines().filter_map(|line| line.strip_prefix("//! | `"));
    rows.map(first_word).collect()
}

fn read_files(root: &Path, folder: &Path, files: &mut Vec<File>) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let name = path.strip_prefix(root).unwrap().to_str().unwrap();
        if path.is_dir() {
            read_files(root, &path, files);
        } else if name != "lib.rs" && !name.ends_with("tests.rs") && !name.starts_with("stories/") {
            files.push(File::new(name, &fs::read_to_string(&path).unwrap()));
        }
    }
}

/// One sentence for each import or call that points the wrong way.
fn breaches(order: &[&str], files: &[File]) -> Vec<String> {
    let place = |folder: &str| order.iter().position(|known| *known == folder);
    let mut found = Vec::new();
    for file in files {
        let (path, folder) = (&file.path, file.folder());
        if place(folder).is_none() {
            found.push(format!(
                "{path}: give `{folder}` a row in the table of lib.rs"
            ));
            continue;
        }
        for used in file.roots_used() {
            let apart = APART
                .iter()
                .find(|apart| (apart.0, apart.1) == (folder, used));
            if place(used).is_none() {
                found.push(format!(
                    "{path} imports `{used}` from the root: write `crate::FOLDER::…`"
                ));
            } else if place(used) > place(folder) {
                found.push(format!(
                    "{path} imports from `{used}`, which stands behind `{folder}`"
                ));
            } else if let Some((.., why)) = apart {
                found.push(format!("{path} imports from `{used}`, but {why}"));
            }
        }
        for (of, method) in file.methods() {
            let before = || {
                files
                    .iter()
                    .filter(|other| place(other.folder()) < place(folder))
            };
            // An earlier folder cannot name a type of this one.
            if !before().any(|other| other.defines(of)) {
                continue;
            }
            for caller in
                before().filter(|other| other.code.contains(method) && other.calls(of, method))
            {
                found.push(format!(
                    "{} calls `{of}::{method}`, which {path} adds",
                    caller.path
                ));
            }
        }
    }
    found
}

#[test]
fn imports_between_folders_point_one_way() {
    for name in CRATES {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../crates/{name}/src"));
        let lib = fs::read_to_string(root.join("lib.rs")).unwrap();
        let mut files = Vec::new();
        read_files(&root, &root, &mut files);
        let order = order(&lib);
        for folder in &order {
            let is_there =
                root.join(folder).is_dir() || root.join(format!("{folder}.rs")).is_file();
            assert!(
                is_there,
                "crates/{name}/src/lib.rs lists `{folder}`, which is not there"
            );
        }
        let breaches = breaches(&order, &files);
        assert!(
            breaches.is_empty(),
            "in crates/{name}/src:\n  {}\nMove what is needed to a folder that stands earlier in the table of lib.rs.",
            breaches.join("\n  ")
        );
    }
}

#[test]
fn each_kind_of_breach_is_found() {
    let order = ["messages", "group", "apply"];
    let adds = "impl State {\n    pub(crate) fn fail(&self) {}\n}\n";
    let found = |path: &str, text: &str| {
        breaches(
            &order,
            &[
                File::new(path, text),
                File::new("messages/mod.rs", "struct State;"),
                File::new("apply/mod.rs", adds),
            ],
        )
    };
    for (path, text, expected) in [
        (
            "group/a.rs",
            "use crate::apply::X;",
            "from `apply`, which stands behind",
        ),
        (
            "group/a.rs",
            "use super::super::apply::X;",
            "from `apply`, which stands behind",
        ),
        (
            "group/mod.rs",
            "use super::apply::X;",
            "from `apply`, which stands behind",
        ),
        ("group/a.rs", "use crate::State;", "`State` from the root"),
        ("group/a.rs", "use crate::{apply, group};", "from the root"),
        (
            "group/a.rs",
            "use crate::messages::X;",
            "only by their offsets",
        ),
        (
            "group/a.rs",
            "fn f() { state\n.fail() }",
            "calls `State::fail`",
        ),
        (
            "group/a.rs",
            "\nimpl State {\n    fn f() { self.fail() }\n}",
            "calls `State::fail`",
        ),
        ("loose.rs", "", "give `loose` a row"),
    ] {
        let found = found(path, text);
        assert!(
            matches!(&*found, [one] if one.contains(expected)),
            "{text}: {found:?}"
        );
    }
    let allowed = "use super::B; // crate::apply\n#[cfg(test)]\nmod tests { use crate::apply; }";
    assert_eq!(found("group/a.rs", allowed), [""; 0]);
}
