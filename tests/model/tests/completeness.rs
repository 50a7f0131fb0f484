//! Finds pages and generators that lack a type of exchange, a command, a call or an error. These tests only read files.
//!
//! The modules named `completeness` in the crates do the same for the settings of a queue.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::path::Path;

use ticketrail_model::coverage::COMMANDS;
use ticketrail_proto::checklist::{each_exchange_type, none_forgotten};
use ticketrail_proto::error::Reason;
use ticketrail_tests::release::Release;

/// Errors that no comment of the public protos must name. Most are given by any call, or only to other nodes.
const NOT_IN_THE_PROTOS: &[Reason] = &[
    Reason::AlreadyBootstrapped,
    Reason::BatchRefused,
    Reason::Corrupt,
    Reason::DeadlinePassed,
    Reason::Internal,
    Reason::LeaseLost,
    Reason::NodeRemoved,
    Reason::NotBootstrapped,
    Reason::NotProposed,
    Reason::TooManyNodes,
    Reason::UnknownDelivery,
    Reason::UnknownTransactionalId,
    Reason::VersionTooLow,
    Reason::WrongCluster,
];

/// The text of a file of the repository. If the path ends with `*`, that of all files and folders whose names begin so.
fn text(path: &str) -> String {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let Some(beginning) = path.strip_suffix('*') else {
        return text_at(&root.join(path), "");
    };
    let (folder, name) = beginning.rsplit_once('/').unwrap();
    text_at(&root.join(folder), name)
}

fn text_at(path: &Path, beginning: &str) -> String {
    if !path.is_dir() {
        return fs::read_to_string(path)
            .unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    }
    let entries = fs::read_dir(path).unwrap().map(Result::unwrap);
    let entries =
        entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(beginning));
    entries.map(|entry| text_at(&entry.path(), "")).collect()
}

mod completeness {
    use super::*;

    #[test]
    fn the_console_explains_each_exchange_type() {
        let page = text("crates/console/pages/exchange.js");
        let advice = "Add it to `TYPES` in crates/console/pages/exchange.js.";
        each_exchange_type(advice, |word| page.contains(&format!("\n  {word}: \"")));
    }

    #[test]
    fn the_playground_offers_each_exchange_type() {
        let page = text("crates/console/pages/playground.js");
        let advice = "Add it to `EXCHANGES` in crates/console/pages/playground.js.";
        each_exchange_type(advice, |word| {
            page.contains(&format!("\n  {word}: {{ label:"))
        });
    }

    #[test]
    fn the_page_of_exchanges_has_each_exchange_type() {
        let page = text("docs/exchanges.md");
        let types = page
            .split("\n## ")
            .find(|section| section.starts_with("Types"))
            .unwrap();
        let advice = "Give it a row under \"Types\" in docs/exchanges.md.";
        each_exchange_type(advice, |word| types.contains(&format!("\n| `{word}` |")));
    }

    #[test]
    fn each_generator_draws_each_command() {
        let mut missing = Vec::new();
        for files in [
            "crates/core/tests/random/generator*",
            "crates/proto/tests/it/arbitrary*",
            "tests/model/src/generate/wild*",
        ] {
            let source = text(files);
            let is_drawn = |name: &str| {
                let mut rests = source.split("Command::").skip(1);
                rests.any(|rest| rest.split(|c: char| !c.is_alphanumeric()).next() == Some(name))
            };
            // `arbitrary::publish` draws a publish apart from the other commands, with its messages.
            let names = COMMANDS
                .iter()
                .filter(|name| **name != "Publish" && !is_drawn(name));
            missing.extend(names.map(|name| format!("{name} in {files}")));
        }
        none_forgotten(missing, "Draw the command there, with any values.");
    }

    #[test]
    fn a_mixed_cluster_is_asked_for_each_new_call() {
        let fixtures = "crates/proto/fixtures";
        let today = text(&format!("{fixtures}/schema.txt"));
        let released = text(&format!(
            "{fixtures}/schema_of_release_{}.txt",
            Release::NEWEST.name
        ));
        let asking = text("tests/tests/processes/upgrade/features*").replace('_', "");
        let new = today.lines().filter(|line| !released.contains(line));
        let calls = new.filter_map(|line| {
            let (path, _) = line.strip_prefix("rpc ticketrail.v1.")?.split_once(':')?;
            path.rsplit('.').next()
        });
        none_forgotten(
            calls.filter(|call| !asking.contains(&format!(".{}(", call.to_lowercase()))),
            "Make the call in tests/tests/processes/upgrade/features.rs.",
        );
    }

    #[test]
    fn the_protos_name_each_error() {
        let protos = text("proto/ticketrail/v1");
        let words: Vec<&str> = protos
            .split(|c: char| !c.is_alphanumeric() && c != '_')
            .collect();
        let reasons = Reason::ALL
            .iter()
            .filter(|reason| !NOT_IN_THE_PROTOS.contains(reason));
        none_forgotten(
            reasons
                .map(|reason| reason.as_str())
                .filter(|reason| !words.contains(reason)),
            "Name it in the comment of each call that gives it, in proto/ticketrail/v1. \
             If any call may give it, add it to `NOT_IN_THE_PROTOS` in tests/model/tests/completeness.rs.",
        );
    }
}
