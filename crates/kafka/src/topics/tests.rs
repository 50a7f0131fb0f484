use super::configs::{APPEND, DELETE, SET, SUBTRACT};
use super::table::{CONFIGS, MAX_MESSAGE_BYTES_DEFAULT};
use super::*;
use crate::wire::ConfigEdit;

const NODE: Configs = Configs {
    default_age_ms: Some(60_000),
    is_upgraded: true,
};
/// A node of a cluster that still has one of release 0.4.0.
const UPGRADING: Configs = Configs {
    is_upgraded: false,
    ..NODE
};

type Topic = (StreamShape, Labels);

fn edit(node: Configs, topic: &Topic, edits: &[(&str, i8, &str)]) -> Result<Topic, Error> {
    let edits = edits.iter().map(|&(name, operation, value)| ConfigEdit {
        name: name.into(),
        operation,
        value: Some(value.into()),
    });
    let changed = node.edit(edits.collect())?.apply(topic.0, &topic.1)?;
    let labels = Valid::labels(&changed.labels, "").unwrap();
    Ok((changed.shape, Labels::clone(&labels)))
}

/// A topic of three partitions with these settings.
fn create(node: Configs, values: &[(&str, &str)]) -> Result<Topic, Error> {
    let edits: Vec<_> = values.iter().map(|it| (it.0, SET, it.1)).collect();
    edit(node, &(node.default_shape(3), Labels::default()), &edits)
}

fn topic(name: &str, value: &str) -> Topic {
    create(NODE, &[(name, value)]).unwrap()
}

fn after(topic: &Topic, name: &str, operation: i8, value: &str) -> Topic {
    edit(NODE, topic, &[(name, operation, value)]).unwrap()
}

fn own((shape, labels): &Topic) -> Vec<String> {
    let all = NODE.show(*shape, labels).into_iter();
    all.filter_map(|it| Some(format!("{}={}", it.config.name, it.own?)))
        .collect()
}

/// `max_age`, `max_bytes` and `max_partition_bytes`.
fn limits((shape, _): &Topic) -> [Option<u64>; 3] {
    [shape.max_age_ms, shape.max_bytes, shape.max_partition_bytes]
}

#[test]
fn each_setting_takes_its_default_and_refuses_nonsense_by_name() {
    for config in CONFIGS {
        assert_eq!(
            own(&topic(config.name, config.default)),
            [format!("{}={}", config.name, config.default)]
        );
        let error = create(NODE, &[(config.name, "nonsense")]).unwrap_err();
        assert!(error.message.unwrap().contains(config.name));
    }
}

#[test]
fn what_would_be_ignored_is_refused() {
    for (name, operation, value, why) in [
        ("cleanup.policy", APPEND, "archive", "or both"),
        ("max.compaction.lag.ms", SET, "999", "min.compaction.lag.ms"),
        ("cleanup.policy", SUBTRACT, "delete", "retention.ms=-1"),
        ("retention.ms", APPEND, "1", "set or deleted"),
        ("retention.hours", SET, "1", "not a setting"),
    ] {
        let before = topic("min.compaction.lag.ms", "1000");
        let error = edit(NODE, &before, &[(name, operation, value)]).unwrap_err();
        assert_eq!(error.code, Code::InvalidConfig);
        assert!(error.message.unwrap().contains(why), "{name}={value}");
    }
}

#[test]
fn retention_becomes_the_streams_and_is_shown_as_it_was_asked_for() {
    for (name, value, expected) in [
        ("retention.ms", "5000", [Some(5_000), None, None]),
        ("retention.ms", "60000", [Some(60_000), None, None]),
        ("retention.ms", "0", [Some(1_000), None, None]),
        ("retention.ms", "9223372036854775807", [None, None, None]),
        ("retention.bytes", "100", [Some(60_000), None, Some(100)]),
    ] {
        let topic = topic(name, value);
        assert_eq!(limits(&topic), expected);
        assert_eq!(own(&topic), [format!("{name}={value}")]);
        assert_eq!(after(&topic, name, DELETE, "").0, NODE.default_shape(3));
        assert_eq!(after(&topic, "segment.ms", SET, "1").0, topic.0);
    }
}

#[test]
fn a_topic_that_is_only_compacted_keeps_its_retention_for_later() {
    let values = [("retention.bytes", "100"), ("retention.ms", "5000")];
    let both = after(
        &create(NODE, &values).unwrap(),
        "cleanup.policy",
        APPEND,
        "compact",
    );
    assert_eq!(own(&both)[0], "cleanup.policy=delete,compact");
    assert_eq!(limits(&both), [Some(5_000), None, Some(100)]);

    let compacted = after(&both, "cleanup.policy", SUBTRACT, "delete");
    assert!(compacted.0.is_only_compacted());
    assert_eq!(
        own(&compacted),
        [
            "cleanup.policy=compact",
            "retention.bytes=100",
            "retention.ms=5000"
        ]
    );
    assert_eq!(
        after(&compacted, "cleanup.policy", APPEND, "delete").0,
        both.0
    );
}

#[test]
fn the_default_retention_never_reaches_a_topic_that_is_only_compacted() {
    let compacted = topic("cleanup.policy", "compact");
    assert_eq!(limits(&compacted), [None; 3]);
    assert_eq!(after(&compacted, "retention.ms", DELETE, "").0, compacted.0);
}

#[test]
fn both_policies_are_shown_without_a_limit() {
    let values = [
        ("cleanup.policy", "compact, delete"),
        ("retention.ms", "-1"),
    ];
    assert_eq!(
        own(&create(NODE, &values).unwrap()),
        ["cleanup.policy=compact,delete", "retention.ms=-1"]
    );
}

#[test]
fn a_short_segment_makes_compaction_due_within_the_lags() {
    let lags = |(shape, _): &Topic| (shape.min_compaction_lag_ms, shape.max_compaction_lag_ms);
    let short = after(
        &topic("cleanup.policy", "compact"),
        "segment.ms",
        SET,
        "100",
    );
    assert_eq!(lags(&short), (None, Some(100)));
    assert_eq!(own(&short), ["cleanup.policy=compact", "segment.ms=100"]);
    let safe = after(&short, "min.compaction.lag.ms", SET, "500");
    assert_eq!(lags(&safe), (Some(500), Some(500)));
    let sooner = after(&short, "max.compaction.lag.ms", SET, "50");
    assert_eq!(lags(&sooner), (None, Some(50)));
    assert_eq!(lags(&after(&short, "segment.ms", DELETE, "")), (None, None));
}

#[test]
fn compaction_is_refused_by_name_during_an_upgrade() {
    let error = create(UPGRADING, &[("cleanup.policy", "compact")]).unwrap_err();
    assert_eq!(error.code, Code::InvalidConfig);
    assert!(error.message.unwrap().contains("upgraded"));
}

#[test]
fn an_older_topic_shares_its_bytes_until_they_are_set_again() {
    let old = create(UPGRADING, &[("retention.bytes", "100")]).unwrap();
    assert_eq!(limits(&old), [Some(60_000), Some(300), None]);
    assert_eq!(own(&old), ["retention.bytes=100"]);
    assert_eq!(after(&old, "flush.ms", SET, "1").0, old.0);
    let new = after(&old, "retention.bytes", SET, "100");
    assert_eq!(limits(&new), [Some(60_000), None, Some(100)]);
}

#[test]
fn the_lags_of_an_older_topic_apply_once_it_is_compacted() {
    let old = create(UPGRADING, &[("min.compaction.lag.ms", "500")]).unwrap();
    assert_eq!(old.0, NODE.default_shape(3));
    assert_eq!(own(&old), ["min.compaction.lag.ms=500"]);
    let compacted = after(&old, "cleanup.policy", SET, "compact");
    assert_eq!(compacted.0.min_compaction_lag_ms, Some(500));
}

#[test]
fn a_change_over_another_protocol_is_shown() {
    let mut topic = topic("retention.ms", "0");
    topic.0.max_age_ms = Some(7_000);
    assert_eq!(own(&topic), ["retention.ms=7000"]);
    topic.0.compact = true;
    assert_eq!(
        own(&topic),
        ["cleanup.policy=compact,delete", "retention.ms=7000"]
    );
    topic.0.max_age_ms = None;
    assert_eq!(own(&topic)[0], "cleanup.policy=compact");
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
