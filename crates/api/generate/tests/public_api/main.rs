//! The library keeps what each release promised: its public items, and the generated types that it exports.
//!
//! The sources of a release are in `tests/fixtures/VERSION/programs.tar.gz`, and are compared with today's without building them.
//! `tests/tests/processes/released_programs.rs` compiles the programs of the same file.
#![allow(clippy::unwrap_used)]

mod examples;
mod modules;
mod planted;
mod promises;
mod room_to_grow;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use tempfile::TempDir;

static TODAY: LazyLock<BTreeSet<String>> = LazyLock::new(|| promises_in(&root()));

#[test]
fn all_that_a_release_promised_still_holds() {
    let releases = fs::read_dir(root().join("tests/fixtures")).unwrap();
    let archives = releases.map(|release| release.unwrap().path().join("programs.tar.gz"));
    let archives: Vec<_> = archives.filter(|archive| archive.exists()).collect();
    assert!(!archives.is_empty(), "no release has a programs.tar.gz");
    for archive in archives {
        let folder = TempDir::new().unwrap();
        let mut tar = Command::new("tar");
        tar.arg("-xzf").arg(&archive).arg("-C").arg(folder.path());
        assert!(tar.status().unwrap().success());
        let released = promises_in(folder.path());
        // One sample item for each way in which the sources are read.
        for known in [
            "impl Client: fn from_env() -> Result<Client>",
            "path ticketrail_client::overview::Watcher = Watcher",
            "variant Reason::QueueFull",
            "impl Copy for proto::OutcomeDigest",
            "impl proto::Right: const fn word(self) -> &'static str",
        ] {
            assert!(released.contains(known), "{known}");
        }
        let lost: Vec<_> = released.difference(&TODAY).collect();
        assert!(
            lost.is_empty(),
            "programs may rely on this of {}, and it no longer holds: {lost:#?}\n\
             Keep the item, and add a new one beside it. If a generated type lost a trait, prost cannot derive it with a new field: \
             give that field another type or message, or implement the trait in crates/api/src.",
            archive.display()
        );
    }
}

#[test]
fn every_example_leaves_room_for_new_fields_and_values() {
    let examples = examples::of_crate(&root().join("crates/client"));
    assert!(examples.len() >= 42, "{}", examples.len());
    for example in examples {
        let faults = room_to_grow::faults(&example.code, &TODAY);
        assert!(faults.is_empty(), "{}: {faults:?}", example.name);
    }
}

#[test]
fn the_test_of_auto_traits_has_every_type() {
    let test = fs::read_to_string(root().join("crates/client/tests/auto_traits.rs")).unwrap();
    let checked: Vec<_> = test.split_whitespace().collect();
    let types = TODAY
        .iter()
        .filter_map(|line| line.strip_prefix("struct ").or(line.strip_prefix("enum ")));
    for name in types.map(|name| name.split('<').next().unwrap()) {
        // No program can name or make a `OneText`.
        let is_exempt = name.starts_with("proto::") || name == "OneText";
        assert!(
            is_exempt || checked.contains(&name),
            "add `{name}` to crates/client/tests/auto_traits.rs"
        );
    }
}

fn promises_in(repository: &Path) -> BTreeSet<String> {
    promises::promises(&|file| fs::read_to_string(repository.join(file)).ok())
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..")
}
