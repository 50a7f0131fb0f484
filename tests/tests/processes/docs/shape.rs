//! Whether an output looks as a page says: what differs from run to run is made alike on both sides, so that the
//! pages can show what was really seen.
//!
//! Alike are, always: times and rates with their unit, dates, times of day, receipts, tokens, ids of Redis's entries, identities of clusters and secrets, ports that a client got
//! from its system, and how many blanks stand between two words. Where the page's comment says so, all numbers and sizes, or who leads. A line `...` of a page
//! stands for any lines.

use std::net::SocketAddr;

/// What may vary beside what always does.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Varies {
    pub(crate) numbers: bool,
    pub(crate) roles: bool,
}

const TIME_UNITS: [&str; 7] = ["ns", "us", "ms", "s", "m", "h", "d"];
const SIZE_UNITS: [&str; 5] = ["B", "KiB", "MiB", "GiB", "TiB"];
/// No shorter word is taken for a receipt.
const RECEIPT_CHARACTERS_MIN: usize = 40;
/// Linux gives clients no lower port.
const CLIENT_PORT_MIN: u16 = 32_768;

/// Compares line by line; the first difference on an error.
pub(crate) fn alike(page: &[String], real: &[String], varies: Varies) -> Result<(), String> {
    let shapes = |lines: &[String]| {
        let lines = lines.iter().map(|line| shape(line, varies));
        lines.collect::<Vec<_>>()
    };
    let (page, real) = (shapes(trimmed(page)), shapes(trimmed(real)));
    match fits(&page, &real) {
        true => Ok(()),
        false => Err(format!(
            "the page says, in shape:\n  {}\nbut it is:\n  {}",
            page.join("\n  "),
            real.join("\n  ")
        )),
    }
}

/// Without the empty lines at the end.
fn trimmed(lines: &[String]) -> &[String] {
    let filled = lines.iter().rposition(|line| !line.trim().is_empty());
    &lines[..filled.map_or(0, |last| last + 1)]
}

fn fits(page: &[String], real: &[String]) -> bool {
    match page.split_first() {
        None => real.is_empty(),
        Some((line, rest)) if line == "..." => {
            (0..=real.len()).any(|skipped| fits(rest, &real[skipped..]))
        }
        Some((line, rest)) => real.first() == Some(line) && fits(rest, &real[1..]),
    }
}

fn shape(line: &str, varies: Varies) -> String {
    let words = line.split_whitespace().map(|word| {
        let core = word.trim_matches(|c| "()[]`,;:.".contains(c));
        match core.is_empty() {
            true => word.to_owned(),
            false => word.replacen(core, &word_shape(core, varies), 1),
        }
    });
    words.collect::<Vec<_>>().join(" ")
}

fn word_shape(word: &str, varies: Varies) -> String {
    let shape = match word {
        // Before times: random digits may read `1234567d`.
        _ if is_identity(word) => "IDENTITY",
        _ if is_time(word) => "TIME",
        _ if word.strip_suffix("/s").is_some_and(is_number) => "RATE",
        _ if word.starts_with("trk1_") => "TOKEN",
        _ if is_receipt(word) => "RECEIPT",
        _ if is_moment(word) || is_day_or_minute(word) => "MOMENT",
        _ if is_entry_id(word) => "ENTRY",
        _ if is_client(word) => "CLIENT",
        "leader" | "follower" if varies.roles => "ROLE",
        // A column in which a number may stand or not.
        "-" if varies.numbers => "NUMBER",
        _ if varies.numbers && is_number(word) => "NUMBER",
        _ if varies.numbers && SIZE_UNITS.contains(&word) => "UNIT",
        _ => return word.to_owned(),
    };
    // An age is a number like others where these vary.
    match shape {
        "TIME" if varies.numbers => "NUMBER".to_owned(),
        shape => shape.to_owned(),
    }
}

fn is_number(word: &str) -> bool {
    word.starts_with(|c: char| c.is_ascii_digit())
        && word.chars().all(|c| c.is_ascii_digit() || ",.".contains(c))
}

/// Such as `3.2s` or `11h59m`.
fn is_time(word: &str) -> bool {
    let mut rest = word;
    while !rest.is_empty() {
        let digits = rest.find(|c: char| c.is_ascii_lowercase());
        let (digits, behind) = rest.split_at(digits.unwrap_or(rest.len()));
        let unit = behind.find(|c: char| !c.is_ascii_lowercase());
        let (unit, more) = behind.split_at(unit.unwrap_or(behind.len()));
        if !is_number(digits) || !TIME_UNITS.contains(&unit) {
            return false;
        }
        rest = more;
    }
    !word.is_empty()
}

fn is_receipt(word: &str) -> bool {
    let of_alphabet = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
    word.len() >= RECEIPT_CHARACTERS_MIN && word.chars().all(of_alphabet)
}

/// Of a cluster, or its first digits; or of a secret.
fn is_identity(word: &str) -> bool {
    let digits = |c: char| c.is_ascii_digit() || ('a'..='f').contains(&c);
    [8, 16, 32].contains(&word.len()) && word.chars().all(digits)
}

/// Such as `2026-01-31T18:30:00Z`.
/// Such as `2028-12-25T19:50:00Z` or `2028-12-25T20:50:00+01:00`.
fn is_moment(word: &str) -> bool {
    let of_moment = |c: char| c.is_ascii_digit() || "-:.T".contains(c);
    let moment = word
        .strip_suffix('Z')
        .or(word.split_once('+').map(|it| it.0));
    let moment = moment.filter(|rest| rest.contains('T'));
    moment.is_some_and(|rest| rest.chars().all(of_moment))
}

/// A half of `2028-12-25 19:50 UTC`.
fn is_day_or_minute(word: &str) -> bool {
    let zeros = word.replace(|c: char| c.is_ascii_digit(), "0");
    ["0000-00-00", "00:00"].contains(&zeros.as_str())
}

/// Such as `"1797892949412-0"`, which begins with a time in milliseconds.
fn is_entry_id(word: &str) -> bool {
    let zeros = word.replace(|c: char| c.is_ascii_digit(), "0");
    zeros.starts_with("\"0000000000000-0")
}

/// Where a client connects from.
fn is_client(word: &str) -> bool {
    let address = word.parse::<SocketAddr>();
    address.is_ok_and(|address| address.port() >= CLIENT_PORT_MIN)
}

#[test]
fn what_varies_is_alike_and_what_does_not_is_not() {
    let same = |page: &str, real: &str, varies: Varies| {
        let lines = |text: &str| text.lines().map(str::to_owned).collect::<Vec<_>>();
        alike(&lines(page), &lines(real), varies).is_ok()
    };
    let strict = Varies::default();
    assert!(same(
        "stored in 54ms (18,507/s)",
        "stored in 1.2s (7/s)",
        strict
    ));
    assert!(same("ends in 11h59m", "ends in 12h00m", strict));
    assert!(!same("1 s 2x", "2 s 3x", strict));
    assert!(same("a   b\n\n", "a b", strict));
    assert!(same("a\n...\nd", "a\nb\nc\nd", strict));
    assert!(!same("a\n...\nd", "a\nb", strict));
    assert!(same(
        "at 2026-07-15T09:30:00.120Z, 127.0.0.1:40122",
        "at 2027-01-31T18:30:00Z, 127.0.0.1:50001",
        strict
    ));
    assert!(same("2028-12-25 19:50 UTC", "2029-01-02 08:05 UTC", strict));
    assert!(same(
        "trk1_0123456789abcdef_a... has the id 0123456789abcdef",
        "trk1_fedcba9876543210_b... has the id 1234567890123456",
        strict
    ));
    assert!(same("\"1797892949412-0\"", "\"1797892950007-0\"", strict));
    assert!(!same("127.0.0.1:7400", "127.0.0.1:7401", strict));
    assert!(!same("message 7 stored", "message 8 stored", strict));
    assert!(!same("one", "one\ntwo", strict));
    assert!(!same("1 leader", "1 follower", strict));
    let numbers = Varies {
        numbers: true,
        ..strict
    };
    assert!(same("1 leader 57.2 GiB -", "2 leader 8 KiB 4.3s", numbers));
    assert!(!same("1 leader", "1 follower", numbers));
    let roles = Varies {
        roles: true,
        ..strict
    };
    assert!(same("1 leader", "1 follower", roles));
    assert!(!same("1 leader", "2 leader", roles));
}
