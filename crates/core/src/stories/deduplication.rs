//! Tests of deduplication ids, one for each rule, and of the limit on keys, which is also checked on publish.

use std::format;
use std::string::String;
use std::vec;
use std::vec::Vec;

use super::streams::{for_ever, group, update};
use crate::command::*;
use crate::limits::{DEDUPLICATION_IDS_MAX, KEYS_MAX, NAMESPACE_DEDUPLICATION_IDS_MAX};
use crate::outcome::{AcceptedRange, RefusedItem};
use crate::stories::script::*;
use crate::*;

/// An atomic publish of `count` messages to one queue.
pub(super) fn plain(queue: &str, count: usize) -> Publish {
    publish(queue, count as u32).publish().unwrap().clone()
}

/// A publish with one message per deduplication id; 0 means no id.
pub(super) fn with_ids(queue: &str, ids: impl IntoIterator<Item = u64>) -> Publish {
    let hash = |id: u64| (id > 0).then(|| DeduplicationHash::new(id.into()));
    let deduplication_ids: Vec<_> = ids.into_iter().map(hash).collect();
    let publish = plain(queue, deduplication_ids.len());
    Publish {
        deduplication_ids,
        ..publish
    }
}

/// A publish with one message per key; 0 means no key.
pub(super) fn with_keys(queue: &str, keys: impl IntoIterator<Item = u64>) -> Publish {
    let hash = |key: u64| (key > 0).then(|| KeyHash::new(key));
    let keys: Vec<_> = keys.into_iter().map(hash).collect();
    let publish = plain(queue, keys.len());
    Publish { keys, ..publish }
}

pub(super) fn until_done(settings: QueueSettings) -> QueueSettings {
    QueueSettings {
        deduplication: Deduplication::UntilDone,
        ..settings
    }
}

fn window(ms: u64) -> QueueSettings {
    QueueSettings {
        deduplication_window_ms: Some(ms),
        ..QueueSettings::default()
    }
}

/// Formats the accepted message ids: `7` was stored in one queue, `7x2` in two queues, and `=7` is a duplicate.
pub(super) fn ids_in_words(accepted: &[AcceptedRange]) -> String {
    let each = accepted.iter().flat_map(|range| {
        (0..u64::from(range.count)).map(|k| {
            let id = range.first_message_id.0 + k;
            match (range.duplicate, range.queues) {
                (true, _) => format!("={id}"),
                (false, 1) => format!("{id}"),
                (false, queues) => format!("{id}x{queues}"),
            }
        })
    });
    each.collect::<Vec<_>>().join(" ")
}

pub(super) fn with_queue(settings: QueueSettings) -> Script {
    let mut script = Script::newest();
    assert!(matches!(
        script.run(create("q", settings)),
        Outcome::Queue { .. }
    ));
    script
}

impl Script {
    fn offer(&mut self, publish: Publish) -> (String, Vec<RefusedItem>) {
        match self.run(Command::Publish(publish)) {
            Outcome::Published { accepted, refused } => (ids_in_words(&accepted), refused),
            other => panic!("{other:?}"),
        }
    }

    /// Publishes, asserts that no message is refused, and returns the message ids as text.
    pub(super) fn store_all(&mut self, publish: Publish) -> String {
        let (ids, refused) = self.offer(publish);
        assert_eq!(refused, []);
        ids
    }

    /// Why a publish of one message is refused.
    fn why_not(&mut self, publish: Publish) -> Rejection {
        self.offer(publish).1.remove(0).rejection
    }

    fn fan_out(&mut self, queues: &[&str]) {
        self.run(Command::CreateExchange(CreateExchange {
            namespace: "default".into(),
            exchange: "all".into(),
            settings: ExchangeSettings {
                kind: ExchangeType::Fanout,
                alternate_exchange: None,
                auto_delete: false,
                rabbitmq_rules: false,
            },
        }));
        for queue in queues {
            self.run(Command::CreateBinding(CreateBinding {
                namespace: "default".into(),
                binding: Binding {
                    exchange: "all".into(),
                    to: Destination::Queue((*queue).into()),
                    rule: BindingRule::default(),
                },
            }));
        }
    }
}

fn to_all(mut publish: Publish) -> Publish {
    publish.runs[0].exchange = "all".into();
    publish
}

fn purge() -> Command {
    Command::PurgeQueue(PurgeQueue {
        namespace: "default".into(),
        queue: "q".into(),
        include_delayed: true,
        include_parked: true,
        include_leased: false,
        rest: None,
    })
}

#[test]
fn a_second_message_is_answered_with_the_id_of_the_first_and_takes_none() {
    let mut script = with_queue(QueueSettings::default());
    assert_eq!(script.store_all(with_ids("q", [7, 0, 8])), "1 2 3");
    assert_eq!(
        script.store_all(with_ids("q", [8, 9, 0, 9, 7])),
        "=3 4 5 =4 =1"
    );
    let queue = script.queue("q");
    assert_eq!((queue.ready, queue.bytes), (5, 50));
    assert_eq!(
        (queue.deduplication_ids, queue.counters.deduplicated),
        (3, 3)
    );
    let grants = script.receive("q", 9, "a");
    assert_eq!(in_words(&grants), ["0-2@1 x1", "3-4@4 x1"]);
    assert_eq!(grants[1].body.item, 1);
}

#[test]
fn a_duplicate_of_a_later_run_counts_the_messages_before_it() {
    let mut script = with_queue(QueueSettings::default());
    let mut publish = with_ids("q", [0, 0, 0, 7, 7]);
    publish.runs = [3, 2].map(|count| plain("q", count).runs.remove(0)).into();
    assert_eq!(script.store_all(publish), "1 2 3 4 =4");
}

#[test]
fn the_window_counts_from_the_first_message_however_that_is_settled() {
    let mut script = with_queue(window(20_000));
    script.pass(500);
    script.store_all(with_ids("q", [7, 8]));
    script.work("q", 1, SettleKind::Ack, "");
    script.work("q", 1, SettleKind::Reject, "");
    assert_eq!(script.state.next_deadline(), Some(LeaseTime(21_000)));
    script.pass(19_999);
    assert_eq!(script.store_all(with_ids("q", [7, 8])), "=1 =2");
    script.pass(1);
    assert_eq!(script.state.deduplication_ids(), 0);
    assert_eq!(script.state.next_deadline(), None);
    assert_eq!(script.store_all(with_ids("q", [7, 8])), "3 4");
}

#[test]
fn the_window_stands_still_without_a_leader() {
    let mut script = with_queue(QueueSettings::default());
    script.store_all(with_ids("q", [7]));
    let stamps = Stamps {
        lease_now: LeaseTime(1),
        wall_now: WallTime(3_600_000),
    };
    script.entry(stamps, vec![]);
    assert_eq!(script.store_all(with_ids("q", [7])), "=1");
}

#[test]
fn no_id_waits_for_one_with_a_longer_window_and_each_keeps_its_own() {
    let mut script = with_queue(window(90_000));
    script.run(create("short", window(30_000)));
    script.store_all(with_ids("q", [7]));
    script.store_all(with_ids("short", [7]));
    let changes = QueueChanges {
        deduplication_window_ms: Some(Some(20_000)),
        ..QueueChanges::default()
    };
    script.run(update("q", changes));
    script.store_all(with_ids("q", [8]));
    let mut left_after = |ms| {
        script.pass(ms);
        ["q", "short"].map(|name| script.queue(name).deduplication_ids)
    };
    assert_eq!(left_after(20_000), [1, 1]);
    assert_eq!(left_after(10_000), [1, 0]);
    assert_eq!(left_after(60_000), [0, 0]);
}

#[test]
fn many_ids_are_forgotten_in_steps() {
    let mut script = with_queue(window(20_000));
    let step = limits::FORGOTTEN_IDS_PER_ENTRY_MAX as u64;
    script.store_all(with_ids("q", 1..=2 * step + 1));
    script.pass(20_000);
    assert_eq!(script.state.deduplication_ids(), step + 1);
    assert_eq!(script.state.next_deadline(), Some(LeaseTime(20_000)));
    script.pass(1);
    script.pass(1);
    assert_eq!(script.state.next_deadline(), None);
}

#[test]
fn until_done_an_id_lasts_while_its_message_is_delayed_ready_or_leased() {
    let mut script = with_queue(until_done(impatient()));
    let mut delayed = with_ids("q", [7]);
    delayed.runs[0].timing.delay_ms = 400_000;
    script.store_all(delayed);
    script.pass(399_000);
    assert_eq!(script.store_all(with_ids("q", [7])), "=1");
    script.pass(1_000);
    script.work("q", 1, SettleKind::Nack { delay_ms: None }, "");
    script.receive("q", 1, "a");
    assert_eq!(script.store_all(with_ids("q", [7])), "=1");
    script.settle(vec![range(0, 1, 2, SettleKind::Ack)]);
    assert_eq!(script.store_all(with_ids("q", [7])), "2");
}

#[test]
fn until_done_an_id_is_free_however_its_message_leaves() {
    let settings = QueueSettings {
        message_ttl_ms: Some(1_000),
        ..dead_to("dead", 9)
    };
    let ways: [fn(&mut Script); 3] = [
        |script| script.work("q", 1, SettleKind::Reject, ""),
        |script| drop(script.pass(1_000)),
        |script| drop(script.run(purge())),
    ];
    for leave in ways {
        let mut script = with_queue(until_done(settings.clone()));
        script.run(create("dead", QueueSettings::default()));
        script.store_all(with_ids("q", [7]));
        leave(&mut script);
        assert_eq!(script.state.deduplication_ids(), 0);
        assert_eq!(script.store_all(with_ids("q", [7])), "2");
    }
}

#[test]
fn until_done_an_ack_frees_only_the_ids_of_its_messages() {
    let mut script = with_queue(until_done(QueueSettings::default()));
    script.store_all(with_ids("q", 1..=290));
    script.receive("q", 290, "a");
    script.settle(vec![range(100, 170, 101, SettleKind::Ack)]);
    assert_eq!(script.state.deduplication_ids(), 120);
    let again = with_ids("q", [100, 101, 270, 271]);
    assert_eq!(script.store_all(again), "=100 291 292 =271");
}

#[test]
fn a_parked_message_frees_its_id_and_a_redrive_does_not_take_it_again() {
    for on_key_failure in [OnKeyFailure::GoOn, OnKeyFailure::Hold] {
        let mut script = with_queue(until_done(QueueSettings {
            on_reject: OnReject::Park,
            on_key_failure,
            ..QueueSettings::default()
        }));
        script.store_all(Publish {
            keys: vec![Some(KeyHash::new(1))],
            ..with_ids("q", [7])
        });
        script.work("q", 1, SettleKind::Reject, "");
        assert_eq!(script.store_all(with_ids("q", [7])), "2");
        assert_eq!(script.job("q", redrive(None), 9), (1, 0));
        script.work("q", 1, SettleKind::Ack, "");
        assert_eq!(script.store_all(with_ids("q", [7])), "=2");
    }
}

#[test]
fn a_replacement_is_not_looked_up_and_remembers_nothing() {
    let mut script = with_queue(QueueSettings::default());
    script.store_all(with_ids("q", [7]));
    let at = MessageAt {
        queue: QueueId(1),
        offset: Offset(0),
        message: MessageId(1),
    };
    let replacement = Publish {
        takes: Some(Taken::Message(at)),
        ..with_ids("q", [7, 8])
    };
    assert_eq!(script.store_all(replacement), "2 3");
    assert_eq!(script.store_all(with_ids("q", [7, 8])), "=1 4");
}

#[test]
fn through_an_exchange_only_the_queues_that_remember_are_left_out() {
    let mut script = with_queue(QueueSettings::default());
    script.run(create("s", for_ever()));
    script.fan_out(&["q", "s"]);
    script.store_all(with_ids("s", [7]));
    assert_eq!(script.store_all(to_all(with_ids("", [7, 8]))), "2 3x2");
    assert_eq!(script.store_all(to_all(with_ids("", [7, 8]))), "=1 =3");
    let counted = ["q", "s"].map(|name| {
        let counters = script.queue(name).counters;
        (counters.published, counters.deduplicated)
    });
    assert_eq!(counted, [(2, 2), (2, 3)]);
}

#[test]
fn copies_with_ids_are_counted_one_by_one() {
    let mut script = with_queue(QueueSettings::default());
    script.run(create("r", QueueSettings::default()));
    script.fan_out(&["q", "r"]);
    let most = limits::ROUTE_HOPS_MAX / 2;
    let mut publish = to_all(with_ids("", vec![7; most + 1]));
    publish.atomic = false;
    let limit = limits::ROUTE_HOPS_MAX as u64;
    let (item, rejection) = (most as u32, Rejection::TooManyCopies { limit });
    assert_eq!(script.offer(publish).1, [RefusedItem { item, rejection }]);
}

#[test]
fn a_duplicate_needs_no_capacity_and_a_refused_message_leaves_no_id() {
    let mut script = with_queue(QueueSettings {
        max_messages: Some(1),
        ..QueueSettings::default()
    });
    let mut publish = with_ids("q", [7, 8, 7, 8]);
    assert_eq!(script.offer(publish.clone()).0, "");
    assert_eq!(script.state.deduplication_ids(), 0);
    publish.atomic = false;
    let (ids, refused) = script.offer(publish);
    let refused: Vec<u32> = refused.iter().map(|refused| refused.item).collect();
    assert_eq!((ids.as_str(), refused), ("1 =1", vec![1, 3]));
    assert_eq!(script.state.deduplication_ids(), 1);
}

#[test]
fn a_duplicate_uses_up_its_sequence() {
    let mut script = with_queue(window(20_000));
    script.run(Command::OpenProducer(OpenProducer {
        namespace: "default".into(),
        name: None,
        fresh_id: ProducerId(1),
        expected: None,
        user: UserId::ANONYMOUS,
        may_take_over: false,
    }));
    let claimed = |first_sequence, ids: &[u64]| Publish {
        producer: Some(ProducerSequence {
            id: ProducerId(1),
            epoch: 1,
            first_sequence,
            digests: ids.to_vec(),
            former_digests: Vec::new(),
            user: UserId::ANONYMOUS,
        }),
        ..with_ids("q", ids.iter().copied())
    };
    assert_eq!(script.store_all(claimed(1, &[7, 7, 8])), "1 =1 2");
    script.pass(20_000);
    assert_eq!(script.store_all(claimed(2, &[7, 8, 7])), "=1 =2 3");
    assert_eq!(script.queue("q").counters.deduplicated, 1);
}

#[test]
fn a_request_is_answered_with_the_same_ids_again() {
    let mut script = with_queue(window(20_000));
    script.store_all(with_ids("q", [7, 8]));
    let request = Publish {
        request: Some(PublishRequest { id: 1, digest: 1 }),
        ..with_ids("q", [8, 9, 7, 8, 0])
    };
    assert_eq!(script.store_all(request.clone()), "=2 3 =1 =2 4");
    script.pass(20_000);
    assert_eq!(script.store_all(request), "=2 =3 =1 =2 =4");
}

#[test]
fn the_ids_of_a_queue_go_with_it() {
    let mut script = with_queue(QueueSettings::default());
    script.store_all(with_ids("q", 1..=200));
    let changes = QueueChanges {
        deduplication: Some(Deduplication::UntilDone),
        ..QueueChanges::default()
    };
    script.run(update("q", changes));
    assert_eq!(script.store_all(with_ids("q", [200, 201])), "=200 201");
    script.run(Command::DeleteQueue(DeleteQueue {
        namespace: "default".into(),
        queue: "q".into(),
        if_empty: false,
        if_unused: false,
        ignores_leased: false,
    }));
    assert_eq!(script.state.deduplication_ids_by_namespace().count(), 0);
    assert_eq!(script.state.next_deadline(), None);
    script.run(create("q", QueueSettings::default()));
    assert_eq!(script.store_all(with_ids("q", [1, 201])), "202 203");
}

#[test]
fn a_namespace_and_the_cluster_refuse_the_id_beyond_their_bounds() {
    let mut script = with_queue(window(20_000));
    let elsewhere = |namespace: &str, publish| Publish {
        namespace: namespace.into(),
        ..publish
    };
    for namespace in ["b", "c"] {
        script.run(Command::CreateNamespace(CreateNamespace {
            namespace: namespace.into(),
        }));
        script.run(Command::CreateQueue(CreateQueue {
            namespace: namespace.into(),
            queue: "q".into(),
            settings: until_done(QueueSettings::default()),
        }));
    }
    let half = NAMESPACE_DEDUPLICATION_IDS_MAX;
    let too_many = |window_ms, limit, of_namespace| Rejection::TooManyDeduplicationIds {
        queue: "q".into(),
        window_ms,
        limit,
        of_namespace,
    };
    let mut publish = with_ids("q", 1..=half + 1);
    publish.atomic = false;
    assert_eq!(script.why_not(publish), too_many(Some(20_000), half, true));
    assert_eq!(
        script.store_all(with_ids("q", [1, 0])),
        format!("=1 {}", half + 1)
    );
    script.store_all(elsewhere("b", with_ids("q", 1..=half)));
    let counts: Vec<_> = script.state.deduplication_ids_by_namespace().collect();
    assert_eq!(counts, [("b", half), ("default", half)]);
    // A third namespace gets half of the cluster's reserve.
    let share = DEDUPLICATION_IDS_MAX / limits::RESERVE_PART / 2;
    script.store_all(elsewhere("c", with_ids("q", 1..=share)));
    let one = elsewhere("c", with_ids("q", [share + 1]));
    let full = too_many(None, DEDUPLICATION_IDS_MAX, false);
    assert_eq!(script.why_not(one.clone()), full);
    script.pass(20_000);
    script.store_all(one);
}

#[test]
fn a_topic_that_uses_all_ids_of_its_namespace_stops_no_other_queue() {
    let mut script = with_queue(QueueSettings::default());
    let subscribers = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j"];
    for name in subscribers {
        script.run(create(name, QueueSettings::default()));
    }
    script.fan_out(&subscribers);
    let most = NAMESPACE_DEDUPLICATION_IDS_MAX / 10;
    script.store_all(to_all(with_ids("", 1..=most)));
    let refusal = script.why_not(to_all(with_ids("", [most + 1])));
    assert!(matches!(
        refusal,
        Rejection::TooManyDeduplicationIds {
            of_namespace: true,
            ..
        }
    ));
    script.store_all(with_ids("q", 1..=most));
}

#[test]
fn a_quota_raises_the_limit_of_its_namespace_and_that_of_the_cluster() {
    let mut script = with_queue(QueueSettings::default());
    let raised = DEDUPLICATION_IDS_MAX + 200;
    script.run(Command::SetQuota(SetQuota {
        namespace: "default".into(),
        max_deduplication_ids: Some(raised),
        ..SetQuota::default()
    }));
    script.store_all(with_ids("q", 1..=raised / 2));
    script.state = State::restore(script.state.rows()).unwrap();
    script.store_all(with_ids("q", raised / 2 + 1..=raised));
    let refusal = script.why_not(with_ids("q", [raised + 1]));
    assert!(matches!(refusal, Rejection::TooManyDeduplicationIds { limit, .. } if limit == raised));
}

#[test]
fn a_work_queue_refuses_the_key_beyond_its_bound_and_a_stream_none() {
    let mut script = with_queue(QueueSettings::default());
    script.run(create("s", for_ever()));
    let most = KEYS_MAX;
    let mut publish = with_keys("q", (1..=most + 1).chain([1, 0]));
    publish.atomic = false;
    let rejection = Rejection::TooManyKeys {
        queue: "q".into(),
        limit: most,
    };
    let item = most as u32;
    assert_eq!(script.offer(publish).1, [RefusedItem { item, rejection }]);
    script.work("q", 2, SettleKind::Ack, "");
    script.store_all(with_keys("q", [most + 1]));
    let next = script.why_not(with_keys("q", [most + 2]));
    assert!(matches!(next, Rejection::TooManyKeys { .. }));
    script.store_all(with_keys("s", 1..=most + 1));
}

#[test]
fn wrong_settings_and_lists_are_named() {
    let mut script = with_queue(QueueSettings::default());
    script.run(create("s", for_ever()));
    let holding = |settings| QueueSettings {
        on_key_failure: OnKeyFailure::Hold,
        ..settings
    };
    let in_group = |settings| group("g", StreamPosition::Earliest, settings);
    let (mode, length) = ("settings.deduplication", "settings.deduplication_window_ms");
    let one_too_few = |mut publish: Publish| {
        publish.runs[0].count += 1;
        Command::Publish(publish)
    };
    let wrong = [
        (create("r", window(19_999)), length),
        (create("r", window(7 * 86_400_000 + 1)), length),
        (create("r", until_done(window(20_000))), length),
        (create("r", until_done(for_ever())), mode),
        (create("r", holding(for_ever())), "settings.on_key_failure"),
        (in_group(window(20_000)), length),
        (in_group(until_done(QueueSettings::default())), mode),
        (one_too_few(with_keys("q", [1])), "keys"),
        (one_too_few(with_ids("q", [1])), "deduplication_ids"),
    ];
    for (command, named) in wrong {
        let rejection = script.refused(command);
        assert!(matches!(rejection, Rejection::InvalidField { field, .. } if field == named));
    }
    let differs = vec!["on_key_failure"];
    let again = script.refused(create("q", holding(window(300_000))));
    assert_eq!(again, Rejection::QueueExists { differs });
}

#[test]
fn before_version_3_ids_are_overlooked_and_their_settings_refused() {
    let mut script = Script::with_queues(&["q"]);
    script.run(Command::SetVersion(SetVersion { version: 2 }));
    assert_eq!(script.store_all(with_ids("q", [7, 7])), "1 2");
    script.refused(create("r", window(20_000)));
}

#[test]
fn a_cancelled_message_frees_its_id_and_no_other() {
    for settings in [QueueSettings::default(), for_ever()] {
        let mut script = with_queue(settings);
        let mut reminders = with_ids("q", 1..=280);
        reminders.runs[0].timing.delay_ms = 3_600_000;
        script.store_all(reminders);
        script.run(Command::CancelDelayed(CancelDelayed {
            namespace: "default".into(),
            queue: None,
            messages: [1, 129, 280].map(MessageId).into(),
        }));
        let again = script.store_all(with_ids("q", [1, 2, 128, 129, 279, 280]));
        assert_eq!(again, "281 =2 =128 282 =279 283");
    }
}

#[test]
fn deleted_and_purged_messages_free_their_ids_and_acknowledged_ones_do_not() {
    let mut script = with_queue(QueueSettings::default());
    script.store_all(with_ids("q", 1..=280));
    script.work("q", 1, SettleKind::Ack, "");
    script.run(Command::RemoveMessages(RemoveMessages {
        namespace: "default".into(),
        queue: "q".into(),
        messages: vec![MessageRef {
            offset: Offset(1),
            message: MessageId(2),
        }],
        to_queue: None,
    }));
    assert_eq!(script.store_all(with_ids("q", 1..=3)), "=1 281 =3");
    script.run(purge());
    assert_eq!(script.queue("q").deduplication_ids, 1);
    assert_eq!(script.store_all(with_ids("q", 1..=3)), "=1 282 283");
}
