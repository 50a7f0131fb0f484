//! Tests that the table of settings and docs/queues.md cover every field of `QueueSettings`.

use clap::{Args, Command, FromArgMatches};
use ticketrail_client::proto::{DeclaredQueue, Group, Queue, Topology};
use ticketrail_client::{QueueSettings, QueueStats};
use ticketrail_proto::checklist::{Setting, each_setting};
use ticketrail_views::json;
use ticketrail_views::settings::{QueueChanges, SETTINGS, Update, written_name};
use ticketrail_views::topology::{Declared, Document};
use toml::{Table, Value};

use crate::show::option::option;
use crate::show::{group, queue};

#[test]
fn each_setting_has_a_row_that_round_trips() {
    let advice = "Give it a row in crates/views/src/settings/table.rs.";
    each_setting(advice, |Setting { name, alone, .. }| {
        let Some(row) = SETTINGS.iter().find(|row| row.name == name) else {
            return false;
        };
        let unset = QueueSettings {
            kind: alone.kind,
            ..QueueSettings::default()
        };

        let file = exported(alone);
        let declared = Declared::read(&file).unwrap().topology;
        assert_eq!(declared.queues[0].settings.as_ref(), Some(alone), "{name}");

        let file: Table = file.parse().unwrap();
        let update = update(row.flag, &file["queues"]["q"][written_name(name)]);
        assert_eq!(update.fields[0].split('.').next(), Some(row.name));
        assert_ne!(update.settings, QueueSettings::default(), "{name}");

        let (key, mut read) = (json::settings::key(row), unset.clone());
        let value = json::settings::json(alone)[&key].take();
        let changed = json::settings::set(&mut read, &key, value);
        assert_eq!(changed, Ok(row.name), "give `{name}` a `form`");
        assert_eq!(read, *alone, "{name}");

        assert_ne!(shown(alone), shown(&unset), "give `{name}` a `shown`");
        true
    });
}

#[test]
fn the_page_of_queues_has_each_setting() {
    let advice = "Give it a row in the table of settings in docs/queues.md, with its name in the API, in the topology file, and its option.";
    let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/queues.md");
    let page = std::fs::read_to_string(page).unwrap();
    each_setting(advice, |Setting { name, .. }| {
        let option = option(&format!("settings.{name}")).unwrap_or("--");
        page.contains(&format!(
            "| `{name}` | `{}` | `{option}",
            written_name(name)
        ))
    });
}

/// The topology file of a queue `q` with these settings.
fn exported(settings: &QueueSettings) -> String {
    let queues = vec![DeclaredQueue {
        name: "q".to_owned(),
        settings: Some(settings.clone()),
        ..DeclaredQueue::default()
    }];
    let topology = Topology {
        queues,
        ..Topology::default()
    };
    Document::new(topology).text()
}

/// The update that a flag makes with the value from a topology file.
fn update(flag: &str, value: &Value) -> Update {
    let argument = match value {
        // A switch takes no value from the file, but its flag may include a fixed one, such as `--keep forever`.
        Value::Boolean(true) => flag.replace(' ', "="),
        Value::String(text) => format!("{flag}={text}"),
        other => format!("{flag}={other}"),
    };
    let command = QueueChanges::augment_args(Command::new("update").no_binary_name(true));
    let matches = command.try_get_matches_from([argument]).unwrap();
    Update::new(&QueueChanges::from_arg_matches(&matches).unwrap()).unwrap()
}

/// The lines of `queue show` and `group show`.
fn shown(settings: &QueueSettings) -> Vec<(&'static str, String)> {
    // Add a limit unless `keep_forever` is set: `overflow` is shown only with a limit, and `keep_forever` only without one.
    let limit = (!settings.keep_forever).then_some(u64::MAX);
    let settings = Some(QueueSettings {
        max_messages: settings.max_messages.or(limit),
        ..settings.clone()
    });
    let group = Group {
        settings: settings.clone(),
        ..Group::default()
    };
    let queue = Queue {
        settings,
        ..Queue::default()
    };
    let of_queue = queue::pairs(&queue, &QueueStats::default(), 0, None);
    [of_queue, group::pairs(&group, 0, None)].concat()
}
