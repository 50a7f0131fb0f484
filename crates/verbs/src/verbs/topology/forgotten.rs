//! Tests that the command line and the topology file cover every queue setting.

use clap::{Args, Command, FromArgMatches};
use ticketrail_client::proto::{DeclaredQueue, Queue, Topology};
use ticketrail_client::{QueueSettings, QueueStats};
use ticketrail_proto::checklist::{Setting, each_setting};
use ticketrail_views::settings::{QueueChanges, Update, written_name};
use ticketrail_views::topology::{Declared, Document};
use toml::{Table, Value};

use crate::show::option::option;
use crate::show::queue::{pairs, table};

/// Settings that `queue list` does not show, or only beside another one.
const NOT_LISTED: &[&str] = &[
    "dead_letter",
    "lease_duration",
    "max_deliveries",
    "on_reject",
    "overflow",
    "retry_backoff",
    "single_active_consumer",
];

/// The topology file of a queue `q` that has only this setting.
fn exported(setting: &Setting) -> String {
    let queues = vec![DeclaredQueue {
        name: "q".to_owned(),
        settings: Some(setting.alone.clone()),
        ..DeclaredQueue::default()
    }];
    let topology = Topology {
        queues,
        ..Topology::default()
    };
    Document::new(topology).text()
}

/// The value of the setting in that file.
fn written(setting: &Setting) -> Option<Value> {
    let file: Table = exported(setting).parse().unwrap();
    file["queues"]["q"]
        .get(written_name(&setting.name))
        .cloned()
}

fn option_of(setting: &Setting) -> Option<&'static str> {
    option(&format!("settings.{}", setting.name))
}

fn update_command() -> Command {
    QueueChanges::augment_args(Command::new("update").no_binary_name(true))
}

fn queue(settings: &QueueSettings) -> Queue {
    Queue {
        settings: Some(settings.clone()),
        ..Queue::default()
    }
}

#[test]
fn an_export_has_each_setting() {
    let advice = "Give it a row in `queue_settings` in crates/views/src/topology/write.rs, under its name in the proto file.";
    each_setting(advice, |setting| written(setting).is_some());
}

#[test]
fn a_file_declares_each_setting() {
    let advice = "Add it to `RawQueue` in crates/views/src/topology/read.rs, and to `with_backoff` in crates/views/src/settings/convert.rs.";
    each_setting(advice, |setting| {
        let declared = Declared::read(&exported(setting)).ok();
        let read = declared.and_then(|mut declared| declared.topology.queues.remove(0).settings);
        // The test above reports a setting that is not written.
        written(setting).is_none() || read.as_ref() == Some(&setting.alone)
    });
}

#[test]
fn each_setting_has_an_option() {
    let advice = "Give it an option in crates/views/src/settings/limits.rs or options.rs, and name that in `OPTIONS` in crates/verbs/src/show/option.rs.";
    let command = update_command();
    each_setting(advice, |setting| {
        let long = option_of(setting).and_then(|option| option.strip_prefix("--"));
        let long = long.and_then(|long| long.split(' ').next());
        long.is_some() && command.get_arguments().any(|arg| arg.get_long() == long)
    });
}

#[test]
fn an_update_names_each_setting() {
    let advice = "Add it to `Update::new` and `with_backoff` in crates/views/src/settings/convert.rs. Its option must take the value of the topology file.";
    each_setting(advice, |setting| {
        // The tests above report a setting that lacks one of these.
        let (Some(option), Some(value)) = (option_of(setting), written(setting)) else {
            return true;
        };
        let argument = match value {
            // Such as `--keep forever`.
            Value::Boolean(true) => option.replace(' ', "="),
            Value::String(text) => format!("{option}={text}"),
            other => format!("{option}={other}"),
        };
        let matches = update_command().try_get_matches_from([argument]);
        matches.is_ok_and(|matches| {
            let update = Update::new(&QueueChanges::from_arg_matches(&matches).unwrap()).unwrap();
            let mut fields = update.fields.iter();
            fields.any(|field| field.split('.').next() == Some(&setting.name))
                && update.settings != QueueSettings::default()
        })
    });
}

#[test]
fn queue_show_has_each_setting() {
    let advice = "Give it a line in `pairs` in crates/verbs/src/show/limits.rs or queue.rs.";
    let shown = |settings: &QueueSettings| pairs(&queue(settings), &QueueStats::default(), 0, None);
    each_setting(advice, |setting| {
        // `overflow` is shown only beside a limit.
        let with_limit = |settings: &QueueSettings| QueueSettings {
            max_messages: Some(1),
            ..settings.clone()
        };
        let default = QueueSettings::default();
        shown(&setting.alone) != shown(&default)
            || shown(&with_limit(&setting.alone)) != shown(&with_limit(&default))
    });
}

#[test]
fn queue_list_has_each_limit() {
    let advice = "Add it to `in_short` in crates/verbs/src/show/limits.rs. If it is no limit, add it to `NOT_LISTED` in crates/verbs/src/verbs/topology/forgotten.rs.";
    let listed =
        |settings: &QueueSettings| table(&[(queue(settings), QueueStats::default())], |_| 0);
    each_setting(advice, |setting| {
        NOT_LISTED.contains(&setting.name.as_str())
            || listed(&setting.alone) != listed(&QueueSettings::default())
    });
}

#[test]
fn the_page_of_queues_has_each_setting() {
    let advice = "Give it a row in the table of settings in docs/queues.md, with its name in the API, in the topology file, and its option.";
    let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/queues.md");
    let page = std::fs::read_to_string(page).unwrap();
    each_setting(advice, |setting| {
        let (name, option) = (&setting.name, option_of(setting).unwrap_or("--"));
        let row = format!("| `{name}` | `{}` | `{option}", written_name(name));
        page.contains(&row)
    });
}
