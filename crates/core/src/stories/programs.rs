//! Tests of what client programs rely on: resuming a producer, retrying a request, closing cleanly, and temporary queues.

use std::string::String;
use std::vec;

use crate::command::*;
use crate::data::outcome::AcceptedRange;
use crate::data::row::Landmark;
use crate::stories::script::*;
use crate::*;

fn open(fresh_id: u128, expected: Option<ProducerPast>) -> Command {
    Command::OpenProducer(OpenProducer {
        namespace: "default".into(),
        name: Some("shop".into()),
        fresh_id: ProducerId(fresh_id),
        expected,
        user: UserId::ANONYMOUS,
        may_take_over: false,
    })
}

fn opened(epoch: u32, last_sequence: u64) -> Outcome {
    let id = ProducerId(1);
    Outcome::Producer {
        id,
        epoch,
        last_sequence,
    }
}

/// A publish of producer 1 to `q`, whose digests are the sequences plus `salt`.
fn claimed(epoch: u32, first_sequence: u64, count: u32, salt: u64) -> Publish {
    let Command::Publish(publish) = publish("q", count) else {
        panic!("not a publish");
    };
    let digests = (0..u64::from(count)).map(|k| first_sequence + k + salt);
    Publish {
        producer: Some(ProducerSequence {
            id: ProducerId(1),
            epoch,
            first_sequence,
            digests: digests.collect(),
            former_digests: vec![],
            user: UserId::ANONYMOUS,
        }),
        atomic: false,
        ..publish
    }
}

fn published(outcome: Outcome) -> (vec::Vec<AcceptedRange>, vec::Vec<Rejection>) {
    match outcome {
        Outcome::Published { accepted, refused } => {
            let refused = refused.into_iter().map(|item| item.rejection);
            (accepted, refused.collect())
        }
        other => panic!("{other:?}"),
    }
}

/// A cluster at the newest state version, with the queue `q`.
fn newest() -> Script {
    let mut script = Script::newest();
    script.run(create("q", QueueSettings::default()));
    script
}

/// Lets wall time pass at once, as after a holiday.
fn holiday(script: &mut Script, days: u64) {
    let stamps = Stamps {
        lease_now: script.state.lease_now(),
        wall_now: script.state.wall_now().plus_ms(days * 86_400_000),
    };
    script.entry(stamps, vec![]);
}

#[test]
fn who_comes_back_from_a_long_holiday_goes_on_where_it_stood() {
    let mut script = newest();
    script.run(open(1, None));
    script.run(Command::Publish(claimed(1, 1, 90, 0)));
    holiday(&mut script, 300);
    // The idle producer keeps only the digests of its first and last few messages.
    let rows = script.state.rows();
    let chunks = rows.iter();
    let chunks = chunks.filter(|(key, _)| matches!(key, RowKey::ProducerChunk(..)));
    assert_eq!(chunks.count(), 0);
    let landmarks = rows.iter().find_map(|(_, row)| match row {
        Row::Producer(producer) => Some(producer.landmarks.clone()),
        _ => None,
    });
    let landmark = |sequence| Landmark {
        sequence,
        digest: sequence,
    };
    let expected: vec::Vec<_> = (1..=4).chain(87..=90).map(landmark).collect();
    assert_eq!(landmarks, Some(expected));

    assert_eq!(
        script.run(open(2, Some(ProducerPast::Known))),
        opened(2, 90)
    );
    let mut go = |first, salt| published(script.run(Command::Publish(claimed(2, first, 1, salt))));
    // Resent messages are recognised as duplicates. Different input under the same producer name is refused at its first message.
    for first in [1, 50, 90] {
        assert!(go(first, 0).0[0].duplicate, "{first}");
    }
    for (first, sequence) in [(1, 1), (4, 4), (88, 88)] {
        let reused = Rejection::SequenceReused { sequence };
        assert_eq!(go(first, 7), (vec![], vec![reused]));
    }
    // New messages are remembered in full again, so a duplicate is answered with the original message id.
    for duplicate in [false, true] {
        let accepted = go(91, 0).0.remove(0);
        let id = accepted.first_message_id;
        assert_eq!((accepted.duplicate, id), (duplicate, MessageId(91)));
    }
    assert_eq!(script.counts("q"), [91, 0, 0, 0]);
}

#[test]
fn a_name_that_rests_twice_keeps_its_landmarks() {
    let mut script = newest();
    script.run(open(1, None));
    script.run(Command::Publish(claimed(1, 1, 10, 0)));
    holiday(&mut script, 8);
    script.run(open(2, None));
    holiday(&mut script, 8);
    let reused = |sequence| (vec![], vec![Rejection::SequenceReused { sequence }]);
    script.run(open(3, None));
    let mut go = |first| published(script.run(Command::Publish(claimed(3, first, 1, 7))));
    assert_eq!([go(1), go(10)], [reused(1), reused(10)]);
}

#[test]
fn what_its_owner_expects_of_a_name_is_so_or_nothing_is_opened() {
    let mut script = newest();
    let missing = Rejection::ProducerNotFound {
        name: "shop".into(),
    };
    assert_eq!(script.refused(open(1, Some(ProducerPast::Known))), missing);
    assert_eq!(script.run(open(1, Some(ProducerPast::New))), opened(1, 0));
    // The producer has stored nothing yet, so opening it as `New` again succeeds.
    assert_eq!(script.run(open(2, Some(ProducerPast::New))), opened(2, 0));
    script.run(Command::Publish(claimed(2, 1, 3, 0)));
    let known = Rejection::ProducerExists {
        name: "shop".into(),
        last_sequence: 3,
    };
    assert_eq!(script.refused(open(3, Some(ProducerPast::New))), known);
    // The refused open did not start a new epoch, so epoch 2 can still publish.
    let (accepted, _) = published(script.run(Command::Publish(claimed(2, 4, 1, 0))));
    assert_eq!(accepted.len(), 1);
    // A caller that missed the first answer gets it again.
    assert_eq!(script.run(open(2, Some(ProducerPast::New))), opened(2, 4));
    let unnamed = OpenProducer {
        namespace: "default".into(),
        name: None,
        fresh_id: ProducerId(9),
        expected: Some(ProducerPast::New),
        user: UserId::ANONYMOUS,
        may_take_over: false,
    };
    let field = script.refused(Command::OpenProducer(unnamed));
    assert!(matches!(
        field,
        Rejection::InvalidField {
            field: "expected",
            ..
        }
    ));
}

#[test]
fn names_have_a_cap_and_go_when_somebody_deletes_them() {
    let mut script = newest();
    let named = |n: usize| {
        Command::OpenProducer(OpenProducer {
            namespace: "default".into(),
            name: Some(std::format!("p{n:03}")),
            fresh_id: ProducerId(n as u128 + 1),
            expected: None,
            user: UserId::ANONYMOUS,
            may_take_over: false,
        })
    };
    for n in 0..limits::PRODUCER_NAMES_MAX {
        script.run(named(n));
    }
    holiday(&mut script, 8);
    let too_many = Rejection::TooMany {
        what: "producer names",
        limit: limits::PRODUCER_NAMES_MAX as u64,
    };
    assert_eq!(script.refused(named(999)), too_many);
    let names = |script: &Script| {
        let producers = script.state.named_producers("default", "p", Some("p016"));
        let names = producers.map(|producer| producer.name.into());
        names.collect::<vec::Vec<std::string::String>>()
    };
    assert_eq!(names(&script), ["p017", "p018", "p019"]);
    let delete = |name: &str| {
        Command::DeleteProducer(DeleteProducer {
            namespace: "default".into(),
            name: name.into(),
        })
    };
    assert_eq!(script.run(delete("p018")), Outcome::Done);
    let missing = Rejection::ProducerNotFound {
        name: "p018".into(),
    };
    assert_eq!(script.refused(delete("p018")), missing);
    script.run(named(999));
    assert_eq!(names(&script), ["p017", "p019", "p999"]);
}

#[test]
fn a_producer_of_version_1_has_landmarks_when_it_rests() {
    let mut script = Script::new();
    script.run(create("q", QueueSettings::default()));
    script.run(open(1, None));
    script.run(Command::Publish(claimed(1, 1, 10, 0)));
    let version = STATE_VERSION;
    script.run(Command::SetVersion(SetVersion { version }));
    holiday(&mut script, 8);
    let reused = Rejection::SequenceReused { sequence: 1 };
    let other = published(script.run(Command::Publish(claimed(1, 1, 1, 7))));
    assert_eq!(other, (vec![], vec![reused]));
}

#[test]
fn version_1_knows_neither_other_digests_nor_a_release_for_later() {
    let mut script = Script::new();
    script.run(create("q", QueueSettings::default()));
    script.run(open(1, None));
    script.run(Command::Publish(claimed(1, 1, 1, 0)));
    let mut again = claimed(1, 1, 1, 7);
    let claim = again.producer.as_mut().expect("it is claimed");
    claim.former_digests = vec![1];
    let reused = Rejection::SequenceReused { sequence: 1 };
    let refused = published(script.run(Command::Publish(again))).1;
    assert_eq!(refused, vec![reused]);
    script.receive("q", 1, "a");
    let later = SettleKind::Release { delay_ms: 700 };
    script.settle(vec![range(0, 1, 1, later)]);
    assert_eq!(script.counts("q"), [1, 0, 0, 0]);
}

fn asked(id: u128, digest: u64, runs: &[(&str, u32)]) -> Command {
    let Command::Publish(publish) = publish_runs(runs) else {
        panic!("not a publish");
    };
    Command::Publish(Publish {
        request: Some(PublishRequest { id, digest }),
        ..publish
    })
}

#[test]
fn a_request_that_comes_again_is_stored_once_and_answered_as_the_first_time() {
    let mut script = newest();
    let runs = [("q", 2), ("", 1), ("q", 3)];
    let (first, _) = published(script.run(asked(7, 1, &runs)));
    let (again, _) = published(script.run(asked(7, 1, &runs)));
    let ids = |ranges: &[AcceptedRange]| {
        let each = ranges.iter();
        let each = each.map(|range| (range.first_item, range.first_message_id.0, range.queues));
        each.collect::<vec::Vec<_>>()
    };
    assert_eq!(ids(&first), [(0, 1, 1), (2, 3, 0), (3, 4, 1)]);
    assert_eq!(ids(&again), ids(&first));
    assert!(again.iter().all(|range| range.duplicate));
    assert_eq!(script.counts("q"), [5, 0, 0, 0]);
    assert_eq!(script.refused(asked(7, 2, &runs)), Rejection::RequestReused);
    script.pass(limits::REQUEST_MEMORY_MS);
    let (later, _) = published(script.run(asked(7, 2, &runs)));
    assert_eq!(later[0].first_message_id, MessageId(7));
}

#[test]
fn a_request_is_forgotten_by_wall_time_also_where_little_happens() {
    let mut script = newest();
    script.run(asked(7, 1, &[("q", 1)]));
    for _ in 0..limits::REQUEST_MEMORY_MS / limits::REQUEST_TICK_MS {
        assert!(script.state.knows_requests());
        leap(&mut script, limits::REQUEST_TICK_MS);
    }
    assert!(!script.state.knows_requests(), "the cluster falls silent");
    leap(&mut script, 3_600_000);
    assert!(!is_known(&mut script, 7));
}

/// The next entry comes `ms` later in wall time; lease time does not follow.
fn leap(script: &mut Script, ms: u64) {
    let stamps = Stamps {
        lease_now: script.state.lease_now(),
        wall_now: script.state.wall_now().plus_ms(ms),
    };
    script.entry(stamps, vec![]);
}

/// Publishes under this id. Returns whether that was a duplicate.
fn is_known(script: &mut Script, id: u128) -> bool {
    published(script.run(asked(id, 1, &[("q", 1)]))).0[0].duplicate
}

#[test]
fn a_request_is_known_for_its_whole_time_after_each_outage() {
    let mut script = newest();
    script.run(asked(1, 1, &[("q", 1)]));
    script.pass(limits::REQUEST_MEMORY_MS - 1);
    script.run(asked(2, 1, &[("q", 1)]));
    script.run(asked(3, 1, &[("q", 1)]));
    script.pass(1);
    leap(&mut script, 360_000);
    script.pass(10_000);
    leap(&mut script, 86_400_000);
    assert!(!is_known(&mut script, 1), "its time was over before");
    script.pass(limits::REQUEST_MEMORY_MS - 1);
    assert!(is_known(&mut script, 2));
    script.pass(1);
    assert!(!is_known(&mut script, 3));
}

#[test]
fn a_namespace_that_is_made_again_knows_no_request_of_the_old_one() {
    let mut script = newest();
    let (namespace, queue) = (String::from("n"), String::from("q"));
    let publish = |script: &mut Script| {
        let create = CreateNamespace {
            namespace: namespace.clone(),
        };
        script.run(Command::CreateNamespace(create));
        script.run(Command::CreateQueue(CreateQueue {
            namespace: namespace.clone(),
            queue: queue.clone(),
            settings: QueueSettings::default(),
        }));
        let Command::Publish(publish) = asked(7, 1, &[("q", 1)]) else {
            panic!("not a publish");
        };
        let publish = Publish {
            namespace: namespace.clone(),
            ..publish
        };
        let answers = [(); 2].map(|()| published(script.run(Command::Publish(publish.clone()))));
        answers.map(|(accepted, _)| accepted[0].duplicate)
    };
    assert_eq!(publish(&mut script), [false, true]);
    script.run(Command::DeleteQueue(DeleteQueue {
        namespace: namespace.clone(),
        queue: queue.clone(),
        if_empty: false,
        if_unused: false,
        ignores_leased: false,
    }));
    script.run(Command::DeleteNamespace(DeleteNamespace {
        namespace: namespace.clone(),
    }));
    script.pass(1);
    assert_eq!(publish(&mut script), [false, true]);
}

#[test]
fn a_request_that_was_refused_may_come_again() {
    let mut script = newest();
    let Command::Publish(publish) = asked(7, 1, &[("missing", 1)]) else {
        panic!("not a publish");
    };
    let (accepted, refused) = published(script.run(Command::Publish(publish.clone())));
    assert_eq!((accepted.len(), refused.len()), (0, 1));
    script.run(create("missing", QueueSettings::default()));
    let (accepted, _) = published(script.run(Command::Publish(publish)));
    assert!(!accepted[0].duplicate);
}

#[test]
fn requests_are_forgotten_chunk_by_chunk_and_bounded() {
    let mut script = newest();
    let max = limits::REQUESTS_MAX as u128;
    let stamps = Stamps::default();
    script.entry(
        stamps,
        (0..max).map(|id| asked(id, 1, &[("q", 1)])).collect(),
    );
    let too_many = Rejection::TooMany {
        what: "requests",
        limit: limits::REQUESTS_MAX as u64,
    };
    assert_eq!(script.refused(asked(max, 1, &[("q", 1)])), too_many);
    script.pass(limits::REQUEST_MEMORY_MS);
    let (accepted, _) = published(script.run(asked(max, 1, &[("q", 1)])));
    assert!(!accepted[0].duplicate);
    let rows = script.state.rows();
    let chunks = rows.iter();
    let chunks = chunks.filter(|(key, _)| matches!(key, RowKey::Requests(_)));
    assert_eq!(chunks.count(), 1, "the newest one tells the next number");
}

#[test]
fn what_is_given_back_for_later_comes_later_and_is_not_counted() {
    let mut script = newest();
    script.run(publish("q", 2));
    script.receive("q", 2, "a");
    let later = SettleKind::Release { delay_ms: 700 };
    script.settle(vec![range(0, 1, 1, later)]);
    assert_eq!(script.counts("q"), [0, 1, 1, 0]);
    assert_eq!(script.pass(700), vec!["q1 ready"]);
    assert_eq!(in_words(&script.receive("q", 2, "b")), vec!["0@3 x1"]);
}

fn goodbye(id: u64) -> Command {
    Command::DetachConsumer(DetachConsumer {
        session: SessionId(u128::from(id)),
        owner: owner(id),
        release: false,
        in_order: true,
    })
}

#[test]
fn who_says_goodbye_is_blamed_for_one_message_alone() {
    let mut script = newest();
    script.run(publish("q", 5));
    script.run(attach("q", 1, 4));
    script.settle_as(Some(1), vec![range(0, 1, 1, SettleKind::Ack)]);
    script.run(goodbye(1));
    // The consumer keeps its leases until its grace period ends, since it may reattach.
    assert_eq!(script.counts("q"), [0, 0, 4, 0]);
    script.pass(limits::SESSION_GRACE_MS);
    assert_eq!(script.counts("q"), [4, 0, 0, 0]);
    let told = in_words(&script.receive("q", 9, "a"));
    assert_eq!(told, vec!["1@6 x2", "2-4@7 x1"]);
    assert_eq!(script.queue("q").counters.leases_expired, 1);
}

#[test]
fn many_who_said_goodbye_together_end_in_several_entries() {
    let mut script = newest();
    script.run(publish("q", 900));
    script.run(publish("q", 900));
    for id in 1..=3 {
        script.run(attach("q", id, 600));
    }
    for id in 1..=3 {
        script.run(goodbye(id));
    }
    script.pass(limits::SESSION_GRACE_MS);
    assert_eq!(script.counts("q"), [1_200, 0, 600, 0]);
    script.pass(1);
    assert_eq!(script.counts("q"), [1_800, 0, 0, 0]);
}

#[test]
fn who_came_back_and_then_vanishes_is_blamed_for_all() {
    let mut script = newest();
    script.run(publish("q", 3));
    script.run(attach("q", 1, 3));
    script.run(goodbye(1));
    script.run(attach("q", 1, 3));
    script.run(detach(1, false));
    script.pass(limits::SESSION_GRACE_MS);
    assert_eq!(in_words(&script.receive("q", 9, "a")), vec!["0-2@4 x2"]);
}

fn attach_exclusive(queue: &str, id: u64) -> Command {
    let Command::AttachConsumer(attach) = attach(queue, id, 10) else {
        panic!("not an attach");
    };
    Command::AttachConsumer(AttachConsumer {
        exclusive: true,
        ..attach
    })
}

#[test]
fn a_queue_for_one_consumer_lives_as_long_as_that_and_is_its_alone() {
    let mut script = newest();
    let name = "tr.exclusive.1";
    script.run(attach_exclusive(name, 1));
    script.run(publish(name, 1));
    assert_eq!(script.events, vec!["s1 gets 0@1 x1"]);
    let exclusive = Rejection::QueueIsExclusive { queue: name.into() };
    assert_eq!(script.refused(attach(name, 2, 1)), exclusive);
    assert_eq!(script.refused(receive(name, 1, "a")), exclusive);
    let differs = vec!["exclusive"];
    let exists = Rejection::QueueExists { differs };
    assert_eq!(script.refused(attach_exclusive(name, 2)), exists);
    // The consumer reattaches within its grace period, so its exclusive queue survives.
    script.run(detach(1, false));
    script.pass(limits::SESSION_GRACE_MS - 1);
    script.run(attach(name, 1, 10));
    assert_eq!(script.counts(name), [0, 0, 1, 0]);
    script.run(detach(1, true));
    let told = vec![
        "s1 loses 0",
        "s1 ends Closed",
        "q2 `tr.exclusive.1` deleted",
    ];
    assert_eq!(script.events, told);
    assert!(script.state.queue("default", name).is_none());
    assert_eq!(script.state.next_deadline(), None);
}

#[test]
fn an_exclusive_queue_may_have_a_name_of_its_own_but_no_reserved_one() {
    let mut script = newest();
    script.run(attach_exclusive("mine", 1));
    let exists = script.refused(create("mine", QueueSettings::default()));
    let differs = vec!["exclusive"];
    assert_eq!(exists, Rejection::QueueExists { differs });
    let longest = "x".repeat(limits::NAME_BYTES_MAX);
    let too_long = [limits::EXCLUSIVE_PREFIX, &longest].concat();
    for bad in ["tr.mine", "tr.exclusive.", &too_long] {
        let refused = script.refused(attach_exclusive(bad, 2));
        let is_named = matches!(refused, Rejection::InvalidName { field: "queue", .. });
        assert!(is_named, "{bad}: {refused:?}");
    }
    assert_eq!(script.state.sessions().count(), 1);
}

#[test]
fn nothing_keeps_a_queue_whose_only_consumer_is_gone() {
    let mut script = newest();
    script.run(attach_exclusive("mine", 1));
    let update = |idle_expiry_ms| {
        let changes = QueueChanges {
            idle_expiry_ms: Some(idle_expiry_ms),
            ..QueueChanges::default()
        };
        Command::UpdateQueue(UpdateQueue {
            namespace: "default".into(),
            queue: "mine".into(),
            changes,
            revision: None,
        })
    };
    script.run(update(Some(5_000)));
    assert_eq!(script.state.next_deadline(), None);
    script.entry(Stamps::default(), vec![detach(1, true), update(None)]);
    assert!(script.state.queue("default", "mine").is_none());
}

fn idle(ms: u64) -> QueueSettings {
    QueueSettings {
        idle_expiry_ms: Some(ms),
        ..QueueSettings::default()
    }
}

#[test]
fn a_queue_that_nobody_uses_is_deleted_with_what_is_in_it() {
    let mut script = newest();
    script.run(create("r", idle(10_000)));
    let uses = [
        create("r", idle(10_000)),
        receive("r", 1, "a"),
        attach("r", 1, 1),
        detach(1, true),
        publish("r", 1),
    ];
    for command in uses {
        assert_eq!(script.pass(9_000), vec![""; 0]);
        script.run(command);
    }
    assert_eq!(script.pass(9_999), vec![""; 0]);
    assert_eq!(script.pass(1), vec!["`r` loses 1", "q2 `r` deleted"]);
    assert_eq!(script.state.next_deadline(), None);
}

#[test]
fn a_queue_with_a_consumer_or_a_leased_message_is_in_use() {
    let mut script = newest();
    script.run(create("r", idle(10_000)));
    script.run(attach("r", 1, 1));
    assert_eq!(script.pass(60_000), vec![""; 0]);
    script.run(detach(1, true));
    script.run(publish("r", 1));
    script.receive("r", 1, "a");
    assert_eq!(script.pass(30_000), vec!["q2 ready"]);
    assert_eq!(script.pass(9_999), vec![""; 0]);
    assert_eq!(script.pass(1), vec!["`r` loses 1", "q2 `r` deleted"]);
}

#[test]
fn the_time_of_an_unused_queue_begins_when_it_is_set() {
    let mut script = newest();
    script.pass(50_000);
    let set = |idle_expiry_ms| {
        let changes = QueueChanges {
            idle_expiry_ms: Some(idle_expiry_ms),
            ..QueueChanges::default()
        };
        Command::UpdateQueue(UpdateQueue {
            namespace: "default".into(),
            queue: "q".into(),
            changes,
            revision: None,
        })
    };
    script.run(set(Some(5_000)));
    let ends = script.state.lease_now().plus_ms(5_000);
    assert_eq!(script.state.next_deadline(), Some(ends));
    script.run(set(None));
    assert_eq!(script.state.next_deadline(), None);
}

#[test]
fn a_long_backlog_of_an_unused_queue_goes_in_parts() {
    let mut script = newest();
    script.run(create("r", idle(1_000)));
    let thousand = |_| publish("r", 1_000);
    let stamps = Stamps::default();
    script.entry(stamps, (0..25).map(thousand).collect());
    script.pass(1_000);
    let max = limits::PURGE_MESSAGES_MAX;
    assert_eq!(script.counts("r"), [25_000 - max, 0, 0, 0]);
    assert_eq!(script.state.next_deadline(), Some(script.state.lease_now()));
    script.pass(1);
    assert_eq!(script.pass(1), vec!["`r` loses 5000", "q2 `r` deleted"]);
}

#[test]
fn the_end_of_a_long_queue_holds_up_nothing_else() {
    let mut script = newest();
    script.run(publish("q", 1));
    script.receive("q", 1, "a");
    let nack = SettleKind::Nack {
        delay_ms: Some(1_001),
    };
    script.settle(vec![range(0, 1, 1, nack)]);
    script.run(create("r", idle(1_000)));
    let thousand = |_| publish("r", 1_000);
    script.entry(Stamps::default(), (0..25).map(thousand).collect());
    assert_eq!(script.pass(1_000), vec!["`r` loses 10000"]);
    assert_eq!(script.pass(1), vec!["`r` loses 10000", "q1 ready"]);
    let max = limits::PURGE_MESSAGES_MAX;
    assert_eq!(script.counts("r"), [25_000 - 2 * max, 0, 0, 0]);
}

#[test]
fn queues_that_end_together_go_with_so_many_messages_at_a_time() {
    let mut script = newest();
    for queue in ["r", "s", "t"] {
        script.run(create(queue, idle(1_000)));
        script.run(publish(queue, 600));
    }
    let told = vec![
        "`r` loses 600",
        "q2 `r` deleted",
        "`s` loses 600",
        "q3 `s` deleted",
    ];
    assert_eq!(script.pass(1_000), told);
    assert_eq!(script.pass(1), vec!["`t` loses 600", "q4 `t` deleted"]);
}
