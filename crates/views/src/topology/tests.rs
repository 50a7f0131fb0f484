//! Tests that topology files round-trip through export and parsing, and that mistakes are reported with their line numbers.

use clap::{Args, Command};
use ticketrail_client::proto::{
    Binding, DeclaredExchange, DeclaredQueue, ExchangeSettings, Topology,
};
use ticketrail_client::{
    Binding as NewBinding, ExchangeType, HeaderValue, OverflowPolicy, QueueSettings, RejectPolicy,
    RetryBackoff, Target,
};

use super::{Declared, Document};
use crate::settings::{QueueOptions, written_name};

fn queue(name: &str, settings: QueueSettings) -> DeclaredQueue {
    DeclaredQueue {
        name: name.to_owned(),
        settings: Some(settings),
        ..Default::default()
    }
}

fn exchange(name: &str, kind: ExchangeType, alternate: &str) -> DeclaredExchange {
    DeclaredExchange {
        name: name.to_owned(),
        settings: Some(ExchangeSettings {
            r#type: kind.into(),
            alternate_exchange: alternate.to_owned(),
            ..Default::default()
        }),
        ..Default::default()
    }
}

fn span(seconds: i64) -> Option<prost_types::Duration> {
    Some(prost_types::Duration { seconds, nanos: 0 })
}

/// The example topology of a shop, sorted as an export sorts it.
fn shop() -> Topology {
    let errors = QueueSettings {
        lease_duration: span(60),
        max_deliveries: Some(5),
        dead_letter: Some(Target::queue("dead").into()),
        single_active_consumer: true,
        ..Default::default()
    };
    let backoff = RetryBackoff {
        base: span(2),
        factor: Some(1.5),
        max: span(60),
        jitter_percent: Some(0),
        first_at_once: false,
    };
    let orders = QueueSettings {
        max_deliveries: Some(0),
        on_reject: RejectPolicy::Park.into(),
        retry_backoff: Some(backoff),
        ..Default::default()
    };
    Topology {
        queues: vec![
            queue("dead", QueueSettings::default()),
            queue("errors", errors),
            queue("orders.\"new\"", orders),
        ],
        exchanges: vec![
            exchange("events", ExchangeType::Headers, ""),
            exchange("logs", ExchangeType::Topic, "unrouted"),
            exchange("unrouted", ExchangeType::Fanout, ""),
        ],
        bindings: vec![
            NewBinding::to_queue("events", "orders.\"new\"")
                .header("customer", 12)
                .header("type", "order")
                .any_header()
                .into(),
            NewBinding::to_queue("logs", "errors").key("*.error").into(),
            NewBinding::to_exchange("logs", "unrouted").key("#").into(),
            NewBinding::to_queue("unrouted", "dead").into(),
        ],
        ..Default::default()
    }
}

const SHOP: &str = r##"[queues.dead]

[queues.errors]
lease = "1m"
max_deliveries = 5
dead_letter = "dead"
single_active_consumer = true

[queues."orders.\"new\""]
max_deliveries = "never"
on_reject = "park"
retry_backoff = "2s"
retry_backoff_factor = 1.5
retry_backoff_jitter = 0
retry_backoff_first_at_once = false

[exchanges.events]
type = "headers"

[exchanges.logs]
type = "topic"
alternate = "unrouted"

[exchanges.unrouted]
type = "fanout"

[[bindings]]
exchange = "events"
queue = 'orders."new"'
headers = { customer = 12, type = "order" }
match = "any"

[[bindings]]
exchange = "logs"
queue = "errors"
key = "*.error"

[[bindings]]
exchange = "logs"
to_exchange = "unrouted"
key = "#"

[[bindings]]
exchange = "unrouted"
queue = "dead"
"##;

#[test]
fn an_export_is_sorted_and_can_be_applied() {
    let mut topology = shop();
    assert_eq!(Document::new(topology.clone()).text(), SHOP);
    assert_eq!(Declared::read(SHOP).unwrap().topology, topology);
    topology.queues.reverse();
    topology.exchanges.reverse();
    topology.bindings.reverse();
    assert_eq!(Document::new(topology).text(), SHOP);
}

#[test]
fn limits_and_targets_come_back() {
    let limited = QueueSettings {
        dead_letter: Some(Target::exchange("failed").key("jobs").into()),
        message_ttl: span(3_600),
        max_messages: Some(10_000),
        max_bytes: Some(1 << 30),
        overflow: OverflowPolicy::DropHead.into(),
        messages_per_second: Some(100.0),
        idle_expiry: span(86_400),
        ..Default::default()
    };
    let slow = QueueSettings {
        dead_letter: Some(Target::exchange("failed").into()),
        messages_per_second: Some(0.5),
        ..Default::default()
    };
    let topology = Topology {
        queues: vec![queue("jobs", limited), queue("slow", slow)],
        ..Default::default()
    };
    let expected = r##"[queues.jobs]
dead_letter = { exchange = "failed", routing_key = "jobs" }
message_ttl = "1h"
max_messages = 10000
max_bytes = "1GiB"
overflow = "drop_head"
messages_per_second = 100
idle_expiry = "1d"

[queues.slow]
dead_letter = { exchange = "failed" }
messages_per_second = 0.5
"##;
    assert_eq!(Document::new(topology.clone()).text(), expected);
    assert_eq!(Declared::read(expected).unwrap().topology, topology);
    let none = "[queues.jobs]\nmessage_ttl = \"none\"\nmax_messages = \"none\"";
    let settings = &Declared::read(none).unwrap().topology.queues[0].settings;
    assert_eq!(*settings, Some(QueueSettings::default()));
}

#[test]
fn a_policy_comes_back_with_the_defaults_that_it_names() {
    let file = r#"[policies.exempt]
pattern = "^tmp"

[policies.short]
pattern = "^jobs"
applies_to = "quorum_queues"
priority = -1
max_messages = 5
overflow = "reject_publish"
labels = { team = "shop" }
"#;
    let declared = Declared::read(file).unwrap();
    assert_eq!(declared.line("topology.policies[1].pattern"), Some(4));
    assert_eq!(Document::new(declared.topology).text(), file);
    for (table, told) in [
        ("lease = '1m'", "needs a pattern"),
        ("pattern = ''\nmessage_ttl = 'none'", "cannot remove"),
        (
            "pattern = ''\nauto_delete = true",
            "no setting `auto_delete`",
        ),
    ] {
        let error = Declared::read(&format!("[policies.a]\n{table}")).unwrap_err();
        assert!(error.contains(told), "{error}");
    }
}

#[test]
fn programs_get_the_same() {
    let object = Document::new(shop()).json();
    assert_eq!(object["queues"]["errors"]["lease"], "1m");
    assert_eq!(object["exchanges"]["logs"]["type"], "topic");
    assert_eq!(object["bindings"][0]["headers"]["customer"], 12);
}

#[test]
fn each_value_of_a_header_comes_back() {
    let values = [
        HeaderValue::Text("12".to_owned()),
        HeaderValue::Text("it's \"two\"\nlines\r\n\\".to_owned()),
        HeaderValue::Integer(-12),
        HeaderValue::Real(1.0),
        HeaderValue::Real(f64::INFINITY),
        HeaderValue::Boolean(true),
        HeaderValue::Bytes(vec![0_u8, 255].into()),
        HeaderValue::Time("2026-01-31T12:00:00.5Z".parse().unwrap()),
    ];
    let mut bindings: Vec<Binding> = Vec::new();
    for value in values {
        let binding = NewBinding::to_queue("events", "orders");
        bindings.push(binding.header("a key.", value).into());
    }
    let any = NewBinding::to_queue("events", "orders").header_exists("customer");
    bindings.push(any.into());
    for binding in bindings {
        let topology = Topology {
            bindings: vec![binding],
            ..Default::default()
        };
        let text = Document::new(topology.clone()).text();
        let read = Declared::read(&text).unwrap_or_else(|error| panic!("{error}: {text}"));
        assert_eq!(read.topology, topology, "{text}");
    }
}

#[test]
fn a_queue_has_the_settings_of_the_command_line() {
    let error = Declared::read("[queues.a]\nno_such_setting_at_all = 1").unwrap_err();
    let (_, known) = error.split_once("only ").unwrap();
    let mut known: Vec<&str> = known.split(", ").collect();
    known.sort_unstable();
    let command = QueueOptions::augment_args(Command::new("create"));
    let options = command.get_arguments().filter(|arg| !arg.is_hide_set());
    let options = options.filter_map(|arg| match arg.get_long()? {
        // In a file, these two options are keys inside the `dead_letter` table.
        "dead-letter-exchange" | "dead-letter-key" => None,
        // In a file, these two options use the API's names, `max_bytes` and `max_messages`.
        "keep-bytes" | "keep-messages" => None,
        _ => Some(written_name(arg.get_id().as_str()).to_owned()),
    });
    let mut options: Vec<String> = options
        .chain(["groups", "labels"].map(str::to_owned))
        .collect();
    options.sort_unstable();
    assert_eq!(known, options);
}

#[test]
fn a_mistake_is_told_with_its_line_and_the_way_out() {
    for (text, told) in [
        (
            "[queues.a]\nleas = \"1m\"",
            "line 2: there is no setting `leas` here: did you mean `lease`?",
        ),
        (
            "\n[queue.a]",
            "line 2: there is no setting `queue` here: did you mean `queues`?",
        ),
        (
            "[queues.a]\n[queues.orders.dead] # old",
            "line 2: a name with dots needs quotes: [queues.\"orders.dead\"]",
        ),
        (
            "[queues.a]\nlease = 30",
            "line 2: `30` has no unit: write 30s or 30ms",
        ),
        (
            "[queues.a]\noverflow = \"drop-head\"",
            "line 2: there is no value `drop-head` here: did you mean `drop_head`?",
        ),
        (
            "[queues.a]\ndead_letter = { exchnge = \"failed\" }",
            "line 2: this must be the name of a queue in quotes",
        ),
        (
            "[queues.a]\nmax_deliveries = \"often\"",
            "line 2: write a number, never or default",
        ),
        (
            "[queues.a]\n\nretry_backoff = \"none\"\nretry_backoff_max = \"1m\"",
            "line 1: `retry_backoff = \"none\"` cannot be combined",
        ),
        ("[exchanges.logs]", "line 1: `type` is missing here"),
        (
            "[exchanges.logs]\ntype = \"topik\"",
            "line 2: there is no value `topik` here: did you mean `topic`?",
        ),
        (
            "[bindings]\nexchange = \"logs\"",
            "line 1: invalid type: map, expected [[bindings]] with two brackets",
        ),
        (
            "[[bindings]]\nexchange = \"logs\"",
            "line 1: this binding needs a destination:",
        ),
        (
            "[[bindings]]\nexchange = \"a\"\nqueue = \"b\"\nto_exchange = \"c\"",
            "line 1: a binding has one destination",
        ),
        (
            "[[bindings]]\nexchange = \"a\"\nqueue = \"b\"\nheaders = { a = [1] }",
            "line 4: the value of a header is text in quotes",
        ),
        (
            "[[bindings]]\nexchange = \"a\"\nqueue = \"b\"\nheaders = { x-match = \"any\" }",
            "line 1: `x-match` is a setting here: write match = \"any\"",
        ),
        ("[queues.a]\n[queues.a]", "line 2: this appears twice"),
    ] {
        let error = Declared::read(text).unwrap_err();
        assert!(error.starts_with(told), "{text}: {error}");
    }
}

#[test]
fn all_mistakes_are_told_in_the_order_of_their_lines() {
    let text = r##"
[[bindings]]
exchange = "logs"
quue = "a"

[[bindings]]
exchange = "logs"

[[bindings]]
exchange = "logs"
queue = "a"
match = "some"

[exchanges.logs]
tpye = "topic"

[queues.a]
leas = "1m"
max_deliveries = "often"
on_reject = "park"

[queue.b]
"##;
    let error = Declared::read(text).unwrap_err();
    let lines = error.split("\n  ");
    let lines: Vec<&str> = lines.filter_map(|line| line.split(':').next()).collect();
    let expected = [4, 6, 12, 15, 18, 19, 22].map(|line| format!("line {line}"));
    assert_eq!(lines, expected, "{error}");
    // After an unclosed table header, only that syntax error is reported, since the rest of the file may be fine.
    let error = Declared::read("[queues.a\nlease = 1\n[queues.b]\nleas = 1").unwrap_err();
    assert!(!error.contains('\n'), "{error}");
}

#[test]
fn what_the_cluster_says_is_told_as_the_file_says_it() {
    let declared = Declared::read(SHOP).unwrap();
    let violation = |(field, text): (&str, &str)| (field.to_owned(), text.to_owned());
    let told = [
        ("topology.bindings[1].routing_key", "must be a pattern"),
        (
            "topology.bindings[3]",
            "must be declared once, `topology.bindings[0]` is the same",
        ),
        (
            "topology.queues[1].settings.dead_letter",
            "must be declared, too: `delete_others` leaves nothing else",
        ),
    ];
    let mistakes = declared.mistakes(&told.map(violation)).unwrap();
    let expected = [
        "line 3: `dead_letter` must be declared, too: --delete-others leaves nothing else",
        "line 33: `key` must be a pattern",
        "line 43: this must be declared once, that in line 27 is the same",
    ];
    assert_eq!(mistakes, expected.join("\n  "));
    let other = violation(("settings.type", "differs"));
    assert_eq!(declared.mistakes(&[other]), None);
    assert_eq!(declared.mistakes(&[]), None);
}

#[test]
fn what_a_refusal_names_is_found_in_the_file() {
    let declared = Declared::read(SHOP).unwrap();
    let line = |field| declared.line(field);
    assert_eq!(line("topology.bindings[1].routing_key"), Some(33));
    assert_eq!(line("topology.queues[1].settings.lease_duration"), Some(3));
    assert_eq!(line("topology.exchanges[1]"), Some(20));
    assert_eq!(line("topology.bindings[9]"), None);
    assert_eq!(line("namespace"), None);
}
