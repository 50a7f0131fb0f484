use super::configs::{APPEND, DELETE, SET, SUBTRACT};
use super::table::{CONFIGS, MAX_MESSAGE_BYTES_DEFAULT};
use super::*;
use crate::wire::ConfigEdit;

const NODE: Configs = Configs {
    default_age_ms: Some(60_000),
};

fn edit(name: &str, operation: i8, value: &str) -> Result<Changes, Error> {
    NODE.edit(vec![ConfigEdit {
        name: name.into(),
        operation,
        value: Some(value.into()),
    }])
}

/// A topic of three partitions with one setting.
fn topic(name: &str, value: &str) -> (StreamShape, Labels) {
    let changes = edit(name, SET, value).unwrap();
    let labels = Valid::labels(&changes.labels().0, "").unwrap();
    (changes.apply(NODE.default_shape(3)), Labels::clone(&labels))
}

fn own((shape, labels): (StreamShape, Labels)) -> Vec<String> {
    let all = NODE.show(shape, &labels).into_iter();
    all.filter_map(|it| Some(format!("{}={}", it.config.name, it.own?)))
        .collect()
}

#[test]
fn each_setting_takes_its_default_and_refuses_nonsense_by_name() {
    for config in CONFIGS {
        assert_eq!(
            own(topic(config.name, config.default)),
            [format!("{}={}", config.name, config.default)]
        );
        let error = edit(config.name, SET, "nonsense").err().unwrap();
        assert!(error.message.unwrap().contains(config.name));
    }
}

#[test]
fn what_would_be_ignored_is_refused() {
    for (name, operation, value, why) in [
        ("cleanup.policy", SET, "compact,delete", "compaction"),
        ("cleanup.policy", APPEND, "compact", "compaction"),
        ("cleanup.policy", SUBTRACT, "delete", "retention.ms=-1"),
        ("retention.ms", APPEND, "1", "set or deleted"),
        ("retention.hours", SET, "1", "not a setting"),
    ] {
        let error = edit(name, operation, value).err().unwrap();
        assert_eq!(error.code, Code::InvalidConfig);
        assert!(error.message.unwrap().contains(why), "{name}={value}");
    }
}

#[test]
fn retention_becomes_the_streams_and_is_shown_as_it_was_asked_for() {
    for (name, value, limits) in [
        ("retention.ms", "5000", (Some(5_000), None)),
        ("retention.ms", "60000", (Some(60_000), None)),
        ("retention.ms", "0", (Some(1_000), None)),
        ("retention.ms", "9223372036854775807", (None, None)),
        ("retention.bytes", "100", (Some(60_000), Some(300))),
    ] {
        let (shape, labels) = topic(name, value);
        assert_eq!((shape.max_age_ms, shape.max_bytes), limits);
        assert_eq!(own((shape, labels)), [format!("{name}={value}")]);
        assert_eq!(
            edit(name, DELETE, "").unwrap().apply(shape),
            NODE.default_shape(3)
        );
        assert_eq!(edit("segment.ms", SET, "1").unwrap().apply(shape), shape);
    }
}

#[test]
fn a_change_over_another_protocol_is_shown() {
    let (mut shape, labels) = topic("retention.ms", "0");
    shape.max_age_ms = Some(7_000);
    assert_eq!(own((shape, labels)), ["retention.ms=7000"]);
}

#[test]
fn labels_give_the_rules_for_batches() {
    let rules = |name, value| {
        let rules = batch_rules(&topic(name, value).1);
        (rules.bytes_max, rules.has_log_append_time)
    };
    assert_eq!(rules("max.message.bytes", " 500"), (500, false));
    assert_eq!(
        rules("message.timestamp.type", "LogAppendTime"),
        (MAX_MESSAGE_BYTES_DEFAULT, true)
    );
}
