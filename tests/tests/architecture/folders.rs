//! In every crate, imports between the folders of `src` point one way.
//!
//! The table in the crate's root (`lib.rs` or `main.rs`) gives the order, in a `//!` or a `//` comment. A folder may use only those that
//! stand before it. The root may use all folders, so no folder may use the root. Unit tests may use everything.

use std::collections::BTreeSet;
use std::fs;
use std::ops::Range;
use std::path::Path;

/// Folders that must not use another one, though it stands before them.
const APART: &[(&str, &str, &str)] = &[(
    "group",
    "messages",
    "a consumer group knows messages only by their offsets",
)];

/// A source file, without its comments, literals and tests.
struct File {
    /// Below `src/`.
    path: String,
    code: String,
}

impl File {
    fn new(path: &str, text: &str) -> Self {
        Self {
            path: path.to_owned(),
            code: without_tests(without_comments_and_literals(text)),
        }
    }

    /// A file beside `lib.rs` counts as a folder of its own.
    fn folder(&self) -> &str {
        self.path.split(['/', '.']).next().unwrap()
    }

    /// The modules that it declares, each with the range of its body if that is inline.
    fn modules(&self) -> Vec<(&str, Option<Range<usize>>)> {
        let module = |at: usize| {
            let name = first_word(&self.code[at..]);
            let is_inline = self.code[at + name.len()..].starts_with(" {");
            (
                name,
                is_inline.then(|| at..at + item_length(&self.code[at..])),
            )
        };
        ends_of(&self.code, "mod ").map(module).collect()
    }

    /// The first word of each path that begins at the crate's root.
    fn roots_used(&self) -> BTreeSet<&str> {
        let depth = self.path.split('/').count() - usize::from(self.path.ends_with("/mod.rs"));
        let modules = self.modules();
        let by_super = ends_of(&self.code, "super::").filter(|at| {
            let bodies = modules.iter().filter_map(|(_, body)| body.as_ref());
            let depth = depth + bodies.filter(|body| body.contains(at)).count();
            self.code[..*at].ends_with(&"super::".repeat(depth))
        });
        let starts = ends_of(&self.code, "crate::").chain(by_super);
        starts
            .flat_map(|at| first_segments(&self.code[at..]))
            .collect()
    }

    /// Whether this root re-exports `name` from another crate. Using such a name cannot close a cycle.
    fn reexports_foreign(&self, name: &str) -> bool {
        let modules = self.modules();
        ends_of(&self.code, "pub use ").any(|at| {
            let tree = self.code[at..].split(';').next().unwrap();
            let source = first_word(tree);
            let is_own = ["crate", "self"].contains(&source)
                || modules.iter().any(|(module, _)| *module == source);
            let mut leaves = tree
                .split([',', '}'])
                .filter_map(|path| path.rsplit(is_separator).next());
            !is_own && leaves.any(|leaf| leaf == name)
        })
    }

    fn macros(&self) -> impl Iterator<Item = &str> {
        ends_of(&self.code, "macro_rules! ").map(|at| first_word(&self.code[at..]))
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

    fn types(&self) -> impl Iterator<Item = &str> {
        let names = ends_of(&self.code, "struct ").chain(ends_of(&self.code, "enum "));
        names.map(|at| first_word(&self.code[at..]))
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
            || ends_of(&self.code, &format!("{of}::{method}("))
                .next()
                .is_some()
            || blocks.any(|block| calls_on(block.split("\n}").next().unwrap(), "self"))
    }
}

fn is_separator(letter: char) -> bool {
    !letter.is_alphanumeric() && letter != '_'
}

fn first_word(text: &str) -> &str {
    text.split(is_separator).next().unwrap()
}

/// The position after each occurrence of `pattern` that does not begin inside a word.
fn ends_of(code: &str, pattern: &str) -> impl Iterator<Item = usize> {
    code.match_indices(pattern)
        .filter(|(at, _)| *at == 0 || code[..*at].ends_with(is_separator))
        .map(|(at, found)| at + found.len())
}

/// The first segment of a path, or of each path in a list such as `{a::{b, c}, d}`.
fn first_segments(path: &str) -> Vec<&str> {
    let Some(mut list) = path.strip_prefix('{') else {
        return vec![if path.starts_with('*') {
            "*"
        } else {
            first_word(path)
        }];
    };
    let mut segments = Vec::new();
    loop {
        list = list.trim_start_matches([',', ' ', '\n']);
        if list.starts_with('}') {
            return segments;
        }
        segments.extend(first_segments(list));
        list = &list[length_until(list, &[',', '}'])..];
    }
}

/// The length of `code` up to and with the first of `ends` outside brackets, or up to the end of the enclosing brackets.
fn length_until(code: &str, ends: &[char]) -> usize {
    let mut depth = 0;
    for (at, letter) in code.char_indices() {
        match letter {
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' if depth == 0 => return at,
            ')' | ']' | '}' => depth -= 1,
            _ => {}
        }
        if depth == 0 && ends.contains(&letter) {
            return at + 1;
        }
    }
    code.len()
}

/// The length of the item, field or match arm with which `code` begins.
fn item_length(code: &str) -> usize {
    let first_line = code.trim_start().lines().next().unwrap_or_default();
    length_until(
        code,
        if first_line.ends_with(',') {
            &[',']
        } else {
            &[';', '}']
        },
    )
}

fn without_comments_and_literals(mut text: &str) -> String {
    fn after<'a>(text: &'a str, end: &str) -> &'a str {
        text.split_once(end).map_or("", |(_, rest)| rest)
    }
    let mut code = String::new();
    while let Some(letter) = text.chars().next() {
        let rest = &text[letter.len_utf8()..];
        text = match letter {
            '/' if rest.starts_with('/') => rest.trim_start_matches(|letter| letter != '\n'),
            '/' if rest.starts_with('*') => after(rest, "*/"),
            'r' if rest.trim_start_matches('#').starts_with('"') => {
                let (hashes, rest) = rest.split_once('"').unwrap();
                after(rest, &format!("\"{hashes}"))
            }
            // Any other apostrophe begins a lifetime.
            '"' | '\''
                if letter == '"' || rest.starts_with('\\') || rest.chars().nth(1) == Some('\'') =>
            {
                let mut letters = rest.chars();
                while let Some(inner) = letters.next().filter(|inner| *inner != letter) {
                    if inner == '\\' {
                        letters.next();
                    }
                }
                letters.as_str()
            }
            _ => {
                code.push(letter);
                rest
            }
        };
    }
    code
}

fn without_tests(mut code: String) -> String {
    for attribute in ["#[cfg(test)]", "#[cfg(all(test,"] {
        while let Some(start) = code.find(attribute) {
            let item = start + length_until(&code[start..], &[']']);
            code.replace_range(start..item + item_length(&code[item..]), "");
        }
    }
    code
}

/// The folders in the table of a crate's root.
fn order(root: &str) -> Vec<&str> {
    let lines = root
        .lines()
        .map(|line| line.trim_start_matches(['/', '!', ' ']));
    let table = lines
        .skip_while(|line| !line.starts_with("| folder |"))
        .skip(2);
    table
        .map_while(|line| line.strip_prefix("| `"))
        .map(first_word)
        .collect()
}

/// Reads the modules that `parent` declares outside its tests, and theirs. Their paths begin with `prefix`.
fn read_modules(parent: &File, prefix: &str, read: &dyn Fn(&str) -> Option<String>) -> Vec<File> {
    let mut files = Vec::new();
    for (name, body) in parent.modules() {
        let paths = [".rs", "/mod.rs"].map(|end| format!("{prefix}{name}{end}"));
        let file = match body {
            // An inline module of the root counts as a folder.
            Some(body) if prefix.is_empty() => File::new(&paths[0], &parent.code[body]),
            Some(_) => continue,
            None => paths
                .iter()
                .find_map(|path| Some(File::new(path, &read(path)?)))
                .unwrap_or_else(|| panic!("neither of {paths:?} exists")),
        };
        files.extend(read_modules(&file, &format!("{prefix}{name}/"), read));
        files.push(file);
    }
    files
}

/// One sentence for each import or call that points the wrong way, in the crate whose root has this text.
fn breaches(root: &str, read: &dyn Fn(&str) -> Option<String>) -> Vec<String> {
    let order = order(root);
    let root = File::new("the root", root);
    let files = read_modules(&root, "", read);
    let folders: BTreeSet<_> = files.iter().map(File::folder).collect();
    let listed: BTreeSet<_> = order.iter().copied().collect();
    let rank = |folder: &str| order.iter().position(|known| *known == folder);
    let macros: Vec<_> = files
        .iter()
        .chain([&root])
        .flat_map(|file| file.macros().map(|name| (name, file.folder())))
        .collect();
    let types: BTreeSet<_> = files
        .iter()
        .flat_map(|file| file.types().map(|name| (name, file.folder())))
        .collect();
    let mut found = Vec::new();
    for folder in folders.difference(&listed) {
        found.push(format!(
            "give `{folder}` a row in the table `| folder | subject |`"
        ));
    }
    for folder in listed.difference(&folders) {
        found.push(format!("the table lists `{folder}`, which is not there"));
    }
    for file in files.iter().filter(|file| listed.contains(file.folder())) {
        let (path, folder) = (&file.path, file.folder());
        let mut roots_used = file.roots_used();
        // A macro can be in scope without an import.
        for &(name, home) in &macros {
            if !macros.contains(&(name, folder))
                && ends_of(&file.code, &format!("{name}!")).next().is_some()
            {
                roots_used.insert(if home == root.folder() { name } else { home });
            }
        }
        for used in roots_used {
            let apart = APART
                .iter()
                .find(|apart| (apart.0, apart.1) == (folder, used));
            if !folders.contains(used) && !root.reexports_foreign(used) {
                found.push(format!(
                    "{path} imports `{used}` from the root: define it in a folder, and write `crate::FOLDER::…`"
                ));
            } else if rank(used) > rank(folder) {
                found.push(format!(
                    "{path} imports from `{used}`, which stands behind `{folder}`"
                ));
            } else if let Some((.., why)) = apart {
                found.push(format!("{path} imports from `{used}`, but {why}"));
            }
        }
        let earlier = &order[..rank(folder).unwrap()];
        for (of, method) in file.methods() {
            // An earlier folder cannot name a type of this one.
            if types.contains(&(of, folder))
                || !earlier.iter().any(|other| types.contains(&(of, *other)))
            {
                continue;
            }
            let before = files
                .iter()
                .filter(|other| earlier.contains(&other.folder()));
            for caller in
                before.filter(|other| other.code.contains(method) && other.calls(of, method))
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
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates");
    let mut found = Vec::new();
    for entry in fs::read_dir(crates).unwrap() {
        let entry = entry.unwrap();
        let name = entry.file_name().into_string().unwrap();
        let read = |path: &str| fs::read_to_string(entry.path().join("src").join(path)).ok();
        let roots = Vec::from_iter(["lib.rs", "main.rs"].into_iter().filter_map(read));
        if roots.is_empty() && entry.path().join("Cargo.toml").exists() {
            found.push(format!("{name}: there is no src/lib.rs or src/main.rs"));
        }
        let breaches = roots.iter().flat_map(|root| breaches(root, &read));
        found.extend(breaches.map(|breach| format!("{name}: {breach}")));
    }
    found.sort();
    assert!(
        found.is_empty(),
        "{}\nMove what is needed to a folder that stands earlier in the table of the crate's root.",
        found.join("\n")
    );
}

const EXAMPLE_ROOT: &str = "
//! | reason | meaning |
//! | --- | --- |
//! | `OTHER` | a row of another table |

// | folder | subject |
// | --- | --- |
// | `messages` | |
// | `group` | |
// | `apply` | |
mod apply;
mod group;
mod messages;
#[cfg(test)]
mod stories;
pub use messages::State;
pub use other::{Foreign, v1 as proto};
const LIMIT: u8 = 1;
macro_rules! of_root {}
";

/// The breaches in a small crate, after `added` was appended to one of its files.
fn breaches_with(changed: &str, added: &str) -> Vec<String> {
    let read = |path: &str| {
        let text = match path {
            "lib.rs" => EXAMPLE_ROOT,
            "messages.rs" => "mod a; struct State;",
            "group/mod.rs" => "mod a;",
            "apply/mod.rs" => {
                "impl State {\n    pub(crate) fn fail(&self) {}\n}\nmacro_rules! late {}"
            }
            "messages/a.rs" | "group/a.rs" | "loose.rs" => "",
            _ => return None,
        };
        Some([text, if path == changed { added } else { "" }].concat())
    };
    breaches(&read("lib.rs").unwrap(), &read)
}

#[test]
fn each_kind_of_breach_is_found() {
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
        (
            "group/a.rs",
            "use crate::{group::{A, B}, apply};",
            "from `apply`",
        ),
        ("group/a.rs", "crate::LIMIT", "`LIMIT` from the root"),
        ("group/mod.rs", "use super::*;", "`*` from the root"),
        ("group/a.rs", "late!();", "from `apply`"),
        ("group/a.rs", "of_root!();", "`of_root` from the root"),
        ("group/a.rs", "$crate::apply::f()", "from `apply`"),
        ("group/a.rs", "State::fail(it)", "calls `State::fail`"),
        ("messages.rs", "use super::apply;", "from `apply`"),
        ("messages/a.rs", "use super::super::apply;", "from `apply`"),
        (
            "messages.rs",
            "mod b { use super::super::apply; }",
            "from `apply`",
        ),
        (
            "group/a.rs",
            r#"f('"', "\"//", r"\", crate::apply::X)"#,
            "from `apply`",
        ),
        (
            "group/a.rs",
            "#[cfg(test)]\nmod tests {}\nuse crate::apply;",
            "from `apply`",
        ),
        (
            "group/a.rs",
            "#[cfg(test)]\na: A,\nb: crate::apply::B,",
            "from `apply`",
        ),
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
        ("lib.rs", "mod loose;", "give `loose` a row"),
        ("lib.rs", "mod inline {}", "give `inline` a row"),
    ] {
        let found = breaches_with(path, text);
        assert!(
            matches!(&*found, [one] if one.contains(expected)),
            "{text}: {found:?}"
        );
    }
}

#[test]
fn comments_tests_and_items_of_other_crates_are_no_breach() {
    for text in [
        "use super::B; // crate::apply",
        "mod b { use super::super::B; }",
        "#[cfg(test)]\nmod tests { use crate::apply; }",
        "#[cfg(all(test, unix))]\nmod checks;",
        "use crate::{Foreign, proto::Message};",
    ] {
        assert_eq!(breaches_with("group/a.rs", text), [""; 0], "{text}");
    }
}
