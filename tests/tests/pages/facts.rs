//! What the pages say about the sources: tests that they name, reasons of errors, limits.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use ticketrail_proto::error::Reason;

use ticketrail_tests::pages::root;

const ALERTS: &str = "docs/alerts.md";
const ERRORS: &str = "docs/errors.md";
const GUARANTEES: &str = "tests/guarantees.md";
const LIMITS_PAGE: &str = "docs/limits.md";
const TROUBLESHOOTING: &str = "docs/troubleshooting.md";
/// Where the limits are.
const LIMITS: [&str; 12] = [
    "crates/broker/src/input/limits.rs",
    "crates/core/src/data/limits.rs",
    "crates/gateway/src/limits.rs",
    "crates/grpc/src/limits.rs",
    "crates/server/src/limits.rs",
    "crates/redis/src/limits.rs",
    "crates/sqs/src/limits.rs",
    "crates/kafka/src/limits.rs",
    "crates/destinations/src/limits.rs",
    "crates/mqtt/src/limits.rs",
    "crates/amqp1/src/limits.rs",
    "crates/servicebus/src/limits.rs",
];
/// Where tests are.
const TESTED: [&str; 3] = ["crates", "tests", "jepsen-like"];
/// A name of so many words is that of a test.
const WORDS_OF_A_TEST_MIN: usize = 4;
/// Users read a release's whole section of the changelog before they upgrade.
const RELEASE_NOTES_BYTES_MAX: usize = 10_000;

fn text(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap()
}

/// The lines of a page between two comments, without the head of the table.
fn table(path: &str, name: &str) -> Vec<Vec<String>> {
    let text = text(path);
    let (_, rest) = text
        .split_once(&format!("<!-- {name}: begin -->\n"))
        .unwrap();
    let (table, _) = rest.split_once(&format!("<!-- {name}: end -->")).unwrap();
    let cells = |line: &str| line.split('|').map(|cell| cell.trim().to_owned()).collect();
    table.lines().skip(2).map(cells).collect()
}

#[test]
fn every_reason_is_in_the_table_of_errors_with_its_code() {
    let told = table(ERRORS, "errors");
    let told: Vec<_> = told
        .iter()
        .map(|cells| (cells[1].as_str(), cells[2].as_str()))
        .collect();
    let real = Reason::ALL.iter().map(|reason| {
        let code = format!("{:?}", reason.code());
        (format!("`{reason}`"), code)
    });
    let real: Vec<_> = real.collect();
    let real: Vec<_> = real.iter().map(|(a, b)| (a.as_str(), b.as_str())).collect();
    assert_eq!(told, real);
    for (cells, reason) in table(ERRORS, "errors").iter().zip(Reason::ALL) {
        if reason.invites_retry() {
            assert!(cells[3].starts_with("yes"), "{reason} invites a retry");
        }
    }
}

#[test]
fn the_limits_in_the_page_are_those_of_the_sources() {
    let sources: String = LIMITS.iter().map(|path| text(path)).collect();
    let constants = constants(&sources);
    let rows = [table(LIMITS_PAGE, "limits"), table(LIMITS_PAGE, "caps")].concat();
    for cells in &rows {
        let (shown, name) = cells[2]
            .split_once(" <!-- ")
            .expect("the name of a constant");
        let name = name.trim_end_matches(" -->");
        let source = constants
            .get(name)
            .unwrap_or_else(|| panic!("no constant {name}"));
        assert_eq!(
            number(shown),
            value(source, &constants),
            "{name} is `{source}`"
        );
    }
    assert!(rows.len() > 30);
}

/// The constants by name, as they are written; the first of two that are called alike.
fn constants(text: &str) -> BTreeMap<&str, &str> {
    let mut constants = BTreeMap::new();
    for rest in text.split("const ").skip(1) {
        let Some((name, rest)) = rest.split_once(": ") else {
            continue;
        };
        let found = rest
            .split_once(" = ")
            .and_then(|(_, rest)| rest.split_once(";\n"));
        if let Some((written, _)) = found {
            constants.entry(name).or_insert(written);
        }
    }
    constants
}

/// What a constant is, in bytes, milliseconds or as a number.
fn value(written: &str, constants: &BTreeMap<&str, &str>) -> u64 {
    let written = written.trim();
    // `if cfg!(test) { few } else { many }`
    if let Some((_, real)) = written.rsplit_once("else {") {
        return value(real.trim_end_matches('}'), constants);
    }
    if let Some(seconds) = written.strip_prefix("Duration::from_secs(") {
        return 1_000 * value(seconds.trim_end_matches(')'), constants);
    }
    if let Some((base, shift)) = written.split_once(" << ") {
        return value(base, constants) << value(shift, constants);
    }
    if let Some((left, right)) = written.split_once(" * ") {
        return value(left, constants) * value(right, constants);
    }
    if let Some((left, right)) = written.split_once(" / ") {
        return value(left, constants) / value(right, constants);
    }
    let name = written
        .trim_start_matches("core::")
        .split(' ')
        .next()
        .unwrap_or_default();
    match constants.get(name) {
        Some(of) => value(of, constants),
        None => number(&written.replace('_', "")),
    }
}

/// A number as the page writes it.
fn number(shown: &str) -> u64 {
    let (digits, unit) = shown.split_once(' ').unwrap_or((shown, ""));
    let number: u64 = digits
        .replace(',', "")
        .parse()
        .unwrap_or_else(|_| panic!("`{shown}`"));
    let of_unit = match unit {
        "" => 1,
        "KiB" => 1 << 10,
        "MiB" => 1 << 20,
        "s" => 1_000,
        "min" => 60_000,
        "h" => 3_600_000,
        "days" => 86_400_000,
        _ => panic!("`{unit}` is no unit"),
    };
    number * of_unit
}

#[test]
fn the_tests_that_hold_the_promises_are_there() {
    let mut sources = String::new();
    for folder in TESTED {
        read_all(&root().join(folder), &mut sources);
    }
    let page = text(GUARANTEES);
    let words = page.split('`').skip(1).step_by(2);
    let named: Vec<&str> = words.filter(|word| is_a_test(word)).collect();
    for name in &named {
        assert!(sources.contains(&format!("fn {name}(")), "no test {name}");
    }
    assert!(named.len() > 20, "{named:?}");
}

#[test]
fn the_last_lines_of_nodes_are_those_of_the_sources() {
    let mut sources = String::new();
    read_all(&root().join("crates"), &mut sources);
    let rows = table(TROUBLESHOOTING, "endings");
    for cells in &rows {
        let phrases: Vec<&str> = cells[1].split('`').skip(1).step_by(2).collect();
        assert!(!phrases.is_empty(), "{cells:?}");
        for phrase in phrases {
            assert!(sources.contains(phrase), "no node says `{phrase}`");
        }
    }
    assert!(rows.len() > 10);
}

/// Where the sentences are that a node may end with: enums of errors, and the function that makes some of them.
const ENDINGS: [(&str, &str); 5] = [
    (
        "crates/server/src/config/validated.rs",
        "pub enum ConfigError",
    ),
    ("crates/server/src/run/mod.rs", "pub enum RunError"),
    ("crates/storage/src/error.rs", "pub enum StorageError"),
    ("crates/raft/src/error.rs", "pub enum StartError"),
    ("crates/server/src/run/enter.rs", "pub(super) fn used"),
];
/// These only pass on what another one says, or end nothing.
const NO_ENDINGS: [&str; 3] = ["{0}", "the node stopped: {0}", "no log entry {index}"];

#[test]
fn every_ending_of_a_node_is_in_the_table() {
    let rows = table(TROUBLESHOOTING, "endings");
    let phrases: Vec<String> = rows
        .iter()
        .flat_map(|cells| cells[1].split('`').skip(1).step_by(2))
        .map(str::to_owned)
        .collect();
    let mut endings = Vec::new();
    for (file, begin) in ENDINGS {
        let source = text(file);
        let (_, rest) = source.split_once(begin).unwrap_or_else(|| panic!("{file}"));
        let part = rest.split("\n#[cfg(test)]").next().unwrap();
        let part = match begin.contains("enum") {
            true => part.split("\n}\n").next().unwrap(),
            false => part,
        };
        endings.extend(literals(part, "#[error("));
        endings.extend(literals(part, "format!("));
    }
    for folder in ["broker", "raft", "server"] {
        let mut sources = String::new();
        read_all(
            &root().join("crates").join(folder).join("src"),
            &mut sources,
        );
        endings.extend(literals(&sources, ".fail("));
    }
    for ending in &endings {
        let is_told = phrases.iter().any(|phrase| ending.contains(phrase));
        let is_none = NO_ENDINGS.iter().any(|none| ending.starts_with(none));
        assert!(is_told || is_none, "no row has `{ending}`");
    }
    assert!(endings.len() > 30, "{endings:#?}");
}

/// The strings that follow these words at once, or after a `format!(`.
fn literals(source: &str, after: &str) -> Vec<String> {
    let places = source.split(after).skip(1);
    let found = places.filter_map(|rest| {
        let rest = rest.trim_start().trim_start_matches("&format!(");
        let text = rest.trim_start().strip_prefix('"')?;
        let mut end = 0;
        while !text[end..].starts_with('"') {
            end += if text[end..].starts_with('\\') { 2 } else { 1 };
            while !text.is_char_boundary(end) {
                end += 1;
            }
        }
        // A line that goes on in the next one.
        let lines = text[..end].split("\\\n").map(str::trim_start);
        Some(lines.collect::<String>())
    });
    found.collect()
}

fn is_a_test(name: &str) -> bool {
    let part_of_a_word = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_';
    name.chars().all(part_of_a_word) && name.split('_').count() >= WORDS_OF_A_TEST_MIN
}

fn read_all(folder: &Path, all: &mut String) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            read_all(&path, all);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            all.push_str(&fs::read_to_string(&path).unwrap());
        }
    }
}

#[test]
fn every_alert_has_a_line_in_the_table_of_alerts() {
    let rules = text("deploy/prometheus/alerts.yml");
    let rules = rules
        .lines()
        .filter_map(|line| line.trim().strip_prefix("- alert: "));
    let mut rules: Vec<_> = rules.map(str::to_owned).collect();
    let page = text(ALERTS);
    let (_, rest) = page.split_once("\n## Alerts\n").unwrap();
    let table = rest.split_once("\n## ").map_or(rest, |(table, _)| table);
    let cells = table.lines().filter(|line| line.starts_with("| `"));
    let names = cells.flat_map(|line| {
        let first = line.split('|').nth(1).unwrap_or_default();
        first
            .split('`')
            .skip(1)
            .step_by(2)
            .map(str::to_owned)
            .collect::<Vec<_>>()
    });
    let mut names: Vec<_> = names.collect();
    names.sort();
    rules.sort();
    assert_eq!(names, rules);
}

#[test]
fn the_changelog_of_each_release_is_short() {
    let changelog = text("CHANGELOG.md");
    let releases: Vec<&str> = changelog.split("\n## ").skip(1).collect();
    for release in &releases {
        let (heading, bytes) = (release.lines().next().unwrap(), release.len());
        assert!(
            bytes < RELEASE_NOTES_BYTES_MAX,
            "{heading} has {bytes} bytes: keep what users can do now, and what they must do to upgrade"
        );
    }
    assert!(releases.len() >= 4, "only {} releases", releases.len());
}
