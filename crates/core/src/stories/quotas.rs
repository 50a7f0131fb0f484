//! Quotas of namespaces. Each message here has 10 bytes. `script` checks the usage counts after every entry of every story.

use std::format;
use std::string::String;
use std::vec;
use std::vec::Vec;

use super::deduplication::{plain, with_ids};
use super::routing::{bind, exchange, publish_to, run_to};
use super::streams::{for_ever, group, keeping, of_s};
use crate::command::*;
use crate::stories::script::*;
use crate::*;

pub(super) fn set(
    max_queues: Option<u64>,
    max_bytes: Option<u64>,
    max_routes: Option<u64>,
) -> Command {
    Command::SetQuota(SetQuota {
        namespace: "default".into(),
        max_queues,
        max_bytes,
        max_routes,
        max_deduplication_ids: None,
    })
}

/// A cluster whose namespace `default` may hold `max_bytes`, and has the queue `q`.
fn holding(max_bytes: u64, settings: QueueSettings) -> Script {
    let mut script = Script::newest();
    script.run(create("q", settings));
    script.run(set(None, Some(max_bytes), None));
    script
}

fn exceeded(quota: &'static str, limit: u64) -> Rejection {
    Rejection::QuotaExceeded {
        namespace: "default".into(),
        quota,
        limit,
    }
}

fn one_by_one(command: &Command) -> Command {
    Command::Publish(Publish {
        atomic: false,
        ..command.publish().unwrap().clone()
    })
}

/// Settles the first lease of offset 0 in a queue, and publishes `count` messages to `q`.
fn transact(queue: u64, kind: SettleKind, count: usize) -> Command {
    let range = SettleRange {
        queue: QueueId(queue),
        ..range(0, 1, 1, kind)
    };
    Command::Transact(Transact {
        namespace: "default".into(),
        request: None,
        settle: Settle {
            session: None,
            owner: None,
            ranges: vec![range],
            reasons: Vec::new(),
        },
        publish: plain("q", count),
    })
}

impl Script {
    fn used(&self) -> QuotaUse {
        self.state.quota("default").unwrap().1
    }

    /// Runs the command, and lists the refused messages with their reasons. Omits those that were refused only because their batch was.
    fn no_room(&mut self, command: Command) -> Vec<String> {
        let refused = match self.run(command) {
            Outcome::Published { refused, .. } => refused,
            Outcome::TransactionRefused { items, .. } => items,
            Outcome::Transacted { .. } => Vec::new(),
            other => panic!("{other:?}"),
        };
        let in_words = refused.iter().filter_map(|it| match &it.rejection {
            Rejection::BatchRefused => None,
            Rejection::QuotaFull {
                never_fits: true, ..
            } => Some(format!("{} never", it.item)),
            Rejection::QuotaFull { .. } => Some(format!("{} quota", it.item)),
            Rejection::QueueFull { .. } => Some(format!("{} queue", it.item)),
            other => panic!("{other:?}"),
        });
        in_words.collect()
    }
}

#[test]
fn a_limit_stays_until_it_is_set_to_0_and_removes_nothing() {
    let mut script = Script::newest();
    script.run(create("q", QueueSettings::default()));
    script.run(publish("q", 5));
    assert_eq!(script.state.quota("default"), None);
    script.run(set(Some(7), None, None));
    script.run(set(None, Some(20), None));
    let (quota, used) = script.state.quota("default").unwrap();
    assert_eq!((quota.max_queues, quota.max_bytes, used.bytes), (7, 20, 50));
    assert_eq!(script.no_room(publish("q", 1)), ["0 quota"]);
    script.run(set(Some(0), Some(0), None));
    assert_eq!(script.state.quota("default"), None);
    let missing = Command::SetQuota(SetQuota::default());
    assert!(matches!(
        script.refused(missing),
        Rejection::NamespaceNotFound { .. }
    ));
}

#[test]
fn queues_streams_groups_and_exclusive_queues_count_and_what_is_there_can_be_declared() {
    let mut script = Script::newest();
    let new_group = |name| {
        group(
            name,
            StreamPosition::Offset(Offset(0)),
            QueueSettings::default(),
        )
    };
    let Command::AttachConsumer(mut exclusive) = attach("own", 1, 1) else {
        unreachable!("an attach is one");
    };
    exclusive.exclusive = true;
    script.run(set(Some(2), None, None));
    script.run(create("s", for_ever()));
    script.run(new_group("a"));
    for command in [
        create("q", impatient()),
        new_group("b"),
        Command::AttachConsumer(exclusive),
    ] {
        assert_eq!(script.refused(command), exceeded("max_queues", 2));
    }
    assert!(matches!(
        script.run(new_group("a")),
        Outcome::Queue { created: false, .. }
    ));
}

#[test]
fn exchanges_and_bindings_count_together() {
    let mut script = holding(0, QueueSettings::default());
    let to_q = |key| bind("e", Destination::Queue("q".into()), key);
    script.run(set(None, None, Some(2)));
    script.run(exchange("e", ExchangeType::Direct, None));
    script.run(to_q("a"));
    for command in [to_q("b"), exchange("f", ExchangeType::Direct, None)] {
        assert_eq!(script.refused(command), exceeded("max_routes", 2));
    }
    assert_eq!(script.run(to_q("a")), Outcome::Declared { created: false });
}

#[test]
fn messages_are_refused_beyond_the_quota_until_some_are_acknowledged() {
    let mut script = holding(35, QueueSettings::default());
    assert_eq!(script.no_room(publish("q", 4)), ["3 never"]);
    assert_eq!(
        script.no_room(one_by_one(&publish("q", 5))),
        ["3 quota", "4 quota"]
    );
    script.receive("q", 1, "held");
    assert_eq!(script.no_room(publish("q", 1)), ["0 quota"]);
    script.work("q", 1, SettleKind::Ack, "");
    assert!(script.no_room(publish("q", 1)).is_empty());
    assert_eq!(script.used().bytes, 30);
}

#[test]
fn each_copy_counts_and_a_full_queue_is_named_before_the_quota() {
    let limited = QueueSettings {
        max_messages: Some(2),
        ..QueueSettings::default()
    };
    let mut script = holding(50, limited);
    script.run(create("s", for_ever()));
    script.run(exchange("e", ExchangeType::Fanout, None));
    for queue in ["q", "s"] {
        script.run(bind("e", Destination::Queue(queue.into()), ""));
    }
    let three = one_by_one(&publish_to(vec![run_to("e", "", 3)]));
    assert_eq!(script.no_room(three), ["2 queue"]);
    assert_eq!(script.used().bytes, 40);
    let two = one_by_one(&publish_runs(&[("s", 1), ("s", 1)]));
    assert_eq!(script.no_room(two), ["1 quota"]);
}

#[test]
fn a_duplicate_needs_no_room() {
    let mut script = holding(10, QueueSettings::default());
    for _ in 0..2 {
        assert!(
            script
                .no_room(Command::Publish(with_ids("q", [7])))
                .is_empty()
        );
    }
    assert_eq!(
        script.no_room(Command::Publish(with_ids("q", [8]))),
        ["0 quota"]
    );
}

#[test]
fn a_stream_counts_what_it_keeps_once_for_all_its_groups() {
    let mut script = holding(30, QueueSettings::default());
    script.run(create("s", keeping(None, Some(2), None)));
    script.run(group(
        "a",
        StreamPosition::Offset(Offset(0)),
        QueueSettings::default(),
    ));
    for _ in 0..5 {
        assert!(script.no_room(publish("s", 1)).is_empty());
    }
    assert_eq!(script.used().bytes, 20);
}

#[test]
fn a_transaction_has_the_room_that_its_acks_free_also_over_the_quota() {
    let mut script = holding(0, QueueSettings::default());
    script.run(create("s", for_ever()));
    script.run(group(
        "a",
        StreamPosition::Offset(Offset(0)),
        QueueSettings::default(),
    ));
    script.run(publish_runs(&[("q", 3), ("s", 1)]));
    script.receive("q", 1, "a");
    script.receive(&of_s("a"), 1, "a");
    script.run(set(None, Some(25), None));
    assert_eq!(script.no_room(transact(3, SettleKind::Ack, 1)), ["0 quota"]);
    assert_eq!(
        script.no_room(transact(1, SettleKind::Reject, 1)),
        ["0 quota"]
    );
    assert_eq!(script.no_room(transact(1, SettleKind::Ack, 2)), ["1 quota"]);
    assert!(script.no_room(transact(1, SettleKind::Ack, 1)).is_empty());
    assert_eq!(script.used().bytes, 40);
}

#[test]
fn dead_letters_redrives_and_replacements_go_on_over_the_quota() {
    let mut script = holding(0, dead_to("dead", 5));
    script.run(create("dead", QueueSettings::default()));
    script.run(create("s", for_ever()));
    script.run(group(
        "a",
        StreamPosition::Offset(Offset(0)),
        dead_to("dead", 5),
    ));
    script.run(publish_runs(&[("q", 2), ("s", 1)]));
    script.run(set(None, Some(1), None));
    script.work("q", 2, SettleKind::Reject, "");
    script.work(&of_s("a"), 1, SettleKind::Reject, "");
    assert_eq!(
        (script.counts("dead"), script.used().bytes),
        ([3, 0, 0, 0], 40)
    );
    assert_eq!(script.job("dead", redrive(Some("q")), 9), (3, 0));

    let mut replacement = plain("q", 1);
    replacement.takes = Some(Taken::Message(MessageAt {
        queue: QueueId(1),
        offset: Offset(2),
        message: MessageId(1),
    }));
    replacement.runs[0].bytes = 11;
    assert_eq!(
        script.no_room(Command::Publish(replacement.clone())),
        ["0 never"]
    );
    replacement.runs[0].bytes = 10;
    assert!(script.no_room(Command::Publish(replacement)).is_empty());
    assert_eq!(script.counts("q"), [3, 0, 0, 0]);
}

#[test]
fn a_quota_holds_for_its_own_namespace_and_goes_with_it() {
    let mut script = holding(0, QueueSettings::default());
    let namespace = || String::from("shop");
    let create_shop = Command::CreateNamespace(CreateNamespace {
        namespace: namespace(),
    });
    script.run(create_shop.clone());
    script.run(Command::SetQuota(SetQuota {
        namespace: namespace(),
        max_bytes: Some(1),
        ..SetQuota::default()
    }));
    assert!(script.no_room(publish("q", 9)).is_empty());
    assert_eq!(script.state.quota("shop").unwrap().1, QuotaUse::default());
    script.run(Command::DeleteNamespace(DeleteNamespace {
        namespace: namespace(),
    }));
    script.run(create_shop);
    assert_eq!(script.state.quota("shop"), None);
}
