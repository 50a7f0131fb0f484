//! `ticketrail certificate show`: the certificates in files.

use std::path::{Path, PathBuf};
use std::time::SystemTime;

use ticketrail_tls::{Certificate, time_text};
use ticketrail_views::text::units::count_of;

use super::node_file::NodeFile;
use super::{CaFolder, DAY, to_json};
use crate::failure::Result;
use crate::file_set::{FileSet, quoted_path};
use crate::show::{self, Show};

const TITLES: [&str; 7] = [
    "FILE", "SUBJECT", "NAMES", "ISSUER", "FROM", "UNTIL", "STATE",
];

pub(super) fn run(show: Show, paths: &[PathBuf]) -> Result {
    let files = FileSet::default();
    let mut found: Vec<(PathBuf, Certificate)> = Vec::new();
    // Skip the CA's key file among several paths, since the shell pattern `ticketrail-*` matches it, too.
    let is_wanted = |path: &&PathBuf| paths.len() == 1 || !CaFolder::is_key(path);
    for path in paths.iter().filter(is_wanted) {
        let file = NodeFile::read(path, &files)?;
        let pairs = file.for_clients.iter().chain([&file.own]);
        for place in pairs.map(|pair| &pair.certificate).chain(&file.ca) {
            for certificate in place.certificates(&files)? {
                let one = (place.file.clone(), certificate);
                if !found.contains(&one) {
                    found.push(one);
                }
            }
        }
    }
    if show.is_json() {
        for (file, certificate) in &found {
            show.json(&to_json(file, certificate))?;
        }
        return Ok(());
    }
    let now = SystemTime::now();
    let mut table = show::table(&TITLES);
    for (file, certificate) in &found {
        table.add_row(row(file, certificate, now));
    }
    Ok(show.line(&show::lines(&table))?)
}

fn row(file: &Path, certificate: &Certificate, now: SystemTime) -> [String; 7] {
    let names = match (certificate.names.is_empty(), certificate.is_ca) {
        (false, _) => certificate.names.join(","),
        (true, true) => "(a CA)".to_owned(),
        (true, false) => "(none)".to_owned(),
    };
    let day = |time| time_text(time).chars().take("2026-01-31".len()).collect();
    [
        quoted_path(file),
        certificate.subject.clone(),
        names,
        certificate.issuer.clone(),
        day(certificate.not_before),
        day(certificate.not_after),
        state(certificate.not_before, certificate.not_after, now),
    ]
}

fn state(not_before: SystemTime, not_after: SystemTime, now: SystemTime) -> String {
    let Ok(left) = not_after.duration_since(now) else {
        return "expired".to_owned();
    };
    match left.as_secs() / DAY.as_secs() {
        _ if now < not_before => format!("not valid before {}", time_text(not_before)),
        0 => format!("expires {}", time_text(not_after)),
        days => format!("{} left", count_of(days, "day")),
    }
}

#[cfg(test)]
mod tests {
    use std::time::UNIX_EPOCH;

    use super::*;

    #[test]
    fn the_state_says_how_long_a_certificate_lasts() {
        let hour = |hours: u32| UNIX_EPOCH + DAY / 24 * hours;
        for (now, expected) in [
            (0, "not valid before 1970-01-01 01:00 UTC"),
            (1, "2 days left"),
            (36, "1 day left"),
            (37, "expires 1970-01-03 12:00 UTC"),
            (61, "expired"),
        ] {
            assert_eq!(state(hour(1), hour(60), hour(now)), expected);
        }
    }
}
