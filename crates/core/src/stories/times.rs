//! Tests of delayed messages, message expiry and delivery rate limits.

use std::string::String;
use std::vec;
use std::vec::Vec;

use crate::command::{CancelDelayed, Publish, PurgeQueue, SettleKind, Timing, UpdateQueue};
use crate::stories::script::*;
use crate::*;

const NACK: SettleKind = SettleKind::Nack { delay_ms: Some(0) };

fn publish_timed(queue: &str, count: u32, timing: Timing) -> Command {
    let Command::Publish(mut publish) = publish(queue, count) else {
        unreachable!("a publish is one");
    };
    publish.runs[0].timing = timing;
    Command::Publish(publish)
}

fn delayed(queue: &str, delay_ms: u64) -> Command {
    let timing = Timing {
        delay_ms,
        ..Timing::default()
    };
    publish_timed(queue, 1, timing)
}

fn lasting(queue: &str, count: u32, ttl_ms: u64) -> Command {
    let timing = Timing {
        ttl_ms: Some(ttl_ms),
        ..Timing::default()
    };
    publish_timed(queue, count, timing)
}

fn with_ttl(ttl_ms: u64) -> QueueSettings {
    QueueSettings {
        message_ttl_ms: Some(ttl_ms),
        ..impatient()
    }
}

fn with(settings: QueueSettings) -> Script {
    let mut script = Script::newest();
    script.run(create("q", settings));
    script
}

fn update(changes: QueueChanges) -> Command {
    Command::UpdateQueue(UpdateQueue {
        namespace: "default".into(),
        queue: "q".into(),
        changes,
        revision: None,
    })
}

/// Ready messages, by their offsets.
fn ready(script: &Script, queue: &str) -> Vec<u64> {
    let id = script.queue(queue).id;
    let found = script
        .state
        .peek(id, Some(MessageState::Ready), Offset(0), 99);
    found.iter().map(|found| found.offset.0).collect()
}

fn cancel(queue: Option<&str>, messages: &[u64]) -> Command {
    Command::CancelDelayed(CancelDelayed {
        namespace: "default".into(),
        queue: queue.map(String::from),
        messages: messages.iter().copied().map(MessageId).collect(),
    })
}

#[test]
fn a_delayed_message_is_ready_at_its_time_and_takes_its_place() {
    let mut script = with(impatient());
    script.run(delayed("q", 5_000));
    script.run(delayed("q", 2_000));
    script.run(publish("q", 1));
    assert_eq!(script.counts("q"), [1, 2, 0, 0]);
    assert_eq!(script.pass(1_999), vec![""; 0]);
    assert_eq!(script.pass(1), vec!["q1 ready"]);
    assert_eq!(ready(&script, "q"), [1, 2]);
    script.run(attach("q", 1, 9));
    assert_eq!(script.pass(3_000), vec!["s1 gets 0@3 x1"]);
}

#[test]
fn a_time_that_is_past_is_now_and_one_too_far_ahead_is_a_year() {
    let mut script = with(impatient());
    script.pass(10);
    let at = |ms| Timing {
        deliver_at: Some(WallTime(ms)),
        ..Timing::default()
    };
    script.run(publish_timed("q", 1, at(10)));
    script.run(publish_timed("q", 1, at(u64::MAX)));
    assert_eq!(script.counts("q"), [1, 1, 0, 0]);
    let year = script.state.lease_now().plus_ms(limits::DELAY_MS_MAX);
    assert_eq!(script.state.next_deadline(), Some(year));
}

#[test]
fn a_cluster_that_was_off_is_right_at_once() {
    let mut script = with(impatient());
    script.run(delayed("q", 3_600_000));
    // Lease time advances by at most a second, while wall time jumps by a day.
    let stamps = Stamps {
        lease_now: LeaseTime(u64::MAX),
        wall_now: WallTime(86_400_000),
    };
    script.entry(stamps, vec![]);
    assert_eq!(script.counts("q"), [1, 0, 0, 0]);
}

#[test]
fn a_delayed_message_is_cancelled_by_its_id_and_others_are_told_to_be_missing() {
    let mut script = with(impatient());
    script.run(create("other", impatient()));
    for delay_ms in [5_000, 1_000, 3_000] {
        script.run(delayed("q", delay_ms));
        script.run(delayed("other", delay_ms));
    }
    let missing = |ids: &[u64]| Outcome::Cancelled {
        missing: ids.iter().copied().map(MessageId).collect(),
    };
    // Message 2 is in the other queue.
    assert_eq!(script.run(cancel(Some("q"), &[1, 2])), missing(&[2]));
    assert_eq!(script.run(cancel(None, &[1, 2, 5, 9])), missing(&[1, 9]));
    script.pass(3_000);
    assert_eq!(script.run(cancel(None, &[3])), missing(&[3]));
    assert_eq!(ready(&script, "q"), [1]);
    assert_eq!(script.queue("q").counters.moved, 2);
    assert_eq!(script.counts("other"), [2, 0, 0, 0]);
}

#[test]
fn few_messages_are_sought_in_all_queues_at_a_time() {
    let mut script = with(impatient());
    script.run(delayed("q", 5_000));
    let many = vec![1; limits::CANCELLED_ANYWHERE_MAX + 1];
    let refused = script.refused(cancel(None, &many));
    assert!(
        matches!(&refused, Rejection::InvalidField { field, .. } if *field == "messages"),
        "{refused:?}"
    );
    script.run(cancel(Some("q"), &many));
    assert_eq!(script.counts("q"), [0, 0, 0, 0]);
}

#[test]
fn a_message_past_its_time_is_never_granted() {
    let mut script = with(impatient());
    script.run(lasting("q", 2, 1_000));
    script.run(publish("q", 1));
    let stamps = Stamps {
        lease_now: LeaseTime(1_000),
        wall_now: WallTime(1_000),
    };
    let outcomes = script.entry(stamps, vec![receive("q", 9, "a")]);
    let Outcome::Received { grants } = &outcomes[0] else {
        panic!("{outcomes:?}");
    };
    assert_eq!(in_words(grants), vec!["2@1 x1"]);
    assert_eq!(script.events, vec!["q1 gives up 2: Expired, Dropped"]);
    assert_eq!(script.queue("q").counters.expired, 2);
}

#[test]
fn the_shorter_time_to_live_wins() {
    let mut script = with(with_ttl(2_000));
    script.run(lasting("q", 1, 9_000));
    script.run(lasting("q", 1, 1_000));
    script.run(publish("q", 1));
    script.pass(1_000);
    assert_eq!(ready(&script, "q"), [0, 2]);
    script.pass(1_000);
    assert_eq!(script.counts("q"), [0, 0, 0, 0]);
}

#[test]
fn the_time_to_live_begins_when_a_delay_is_over() {
    let mut script = with(with_ttl(1_000));
    script.run(delayed("q", 5_000));
    script.pass(5_999);
    assert_eq!(script.counts("q"), [1, 0, 0, 0]);
    script.pass(1);
    assert_eq!(script.counts("q"), [0, 0, 0, 0]);
}

#[test]
fn who_holds_a_message_has_time_but_it_does_not_come_back_after_its_end() {
    let mut script = with(impatient());
    script.run(lasting("q", 2, 1_000));
    script.receive("q", 2, "a");
    script.pass(1_500);
    assert_eq!(script.counts("q"), [0, 0, 2, 0]);
    script.settle(vec![range(0, 1, 1, SettleKind::Ack), range(1, 1, 2, NACK)]);
    assert_eq!(script.events, vec!["q1 gives up 1: Expired, Dropped"]);
    let counters = script.queue("q").counters;
    assert_eq!((counters.acknowledged, counters.expired), (1, 1));
}

#[test]
fn another_time_to_live_holds_for_what_comes_from_then_on() {
    let mut script = with(impatient());
    script.run(publish("q", 1));
    script.run(update(QueueChanges {
        message_ttl_ms: Some(Some(1_000)),
        ..QueueChanges::default()
    }));
    script.run(publish("q", 1));
    script.pass(9_000);
    assert_eq!(ready(&script, "q"), [0]);
}

#[test]
fn what_expired_goes_to_the_dead_letter_queue_with_its_reason() {
    let mut script = Script::newest();
    script.run(create(
        "q",
        QueueSettings {
            message_ttl_ms: Some(1_000),
            ..dead_to("late", 3)
        },
    ));
    script.run(create("late", with_ttl(3_000)));
    script.run(attach("late", 1, 9));
    script.run(publish("q", 1));
    let told = vec![
        "q1 gives up 1: Expired, DeadLettered",
        "s1 gets 0@1 x1 q:Expired*1",
    ];
    assert_eq!(script.pass(1_000), told);
}

#[test]
fn what_expires_in_a_circle_is_dropped_unless_a_consumer_had_a_hand_in_it() {
    let mut script = Script::newest();
    let to = |target: &str| QueueSettings {
        message_ttl_ms: Some(1_000),
        ..dead_to(target, 1)
    };
    script.run(create("q", to("wait")));
    script.run(create("wait", to("q")));
    script.run(publish("q", 1));
    // Each reject sends the message to `wait`, where it expires and returns to `q`. This loop may repeat without limit.
    for fence in 1..4 {
        let at = fence - 1;
        assert_eq!(script.receive("q", 1, &std::format!("{fence}")).len(), 1);
        script.settle(vec![range(at, 1, fence, SettleKind::Reject)]);
        assert_eq!(script.counts("wait"), [1, 0, 0, 0]);
        script.pass(1_000);
        assert_eq!(script.counts("q"), [1, 0, 0, 0]);
    }
    // This time the message expires in `q` with no consumer involved, so it is dropped instead of looping.
    let told = script.pass(1_000);
    assert_eq!(told, vec!["q1 gives up 1: Expired, Dropped"]);
    assert_eq!(script.counts("wait"), [0, 0, 0, 0]);
}

#[test]
fn a_queue_that_has_more_to_let_expire_than_one_entry_does_grants_nothing_until_then() {
    let mut script = with(impatient());
    let many = limits::EXPIRED_PER_ENTRY_MAX as u32 + 5;
    script.run(lasting("q", many, 1_000));
    script.run(publish("q", 1));
    script.run(create("other", impatient()));
    script.run(publish("other", 1));
    let stamps = Stamps {
        lease_now: LeaseTime(1_000),
        wall_now: WallTime(1_000),
    };
    let commands = vec![receive("q", 9, "a"), receive("other", 9, "b")];
    let outcomes = script.entry(stamps, commands);
    assert_eq!(outcomes[0], Outcome::Received { grants: vec![] });
    assert_ne!(outcomes[1], Outcome::Received { grants: vec![] });
    assert_eq!(script.counts("q"), [6, 0, 0, 0]);
    // Expired messages remain, so another entry is needed immediately.
    assert_eq!(script.state.next_deadline(), Some(LeaseTime(1_000)));
    script.entry(stamps, vec![]);
    assert_eq!(script.events.last().unwrap(), "q1 ready");
    assert_eq!(script.receive("q", 9, "c").len(), 1);
}

#[test]
fn nobody_is_told_of_messages_before_those_that_expired_are_gone() {
    let mut script = with(impatient());
    let many = limits::EXPIRED_PER_ENTRY_MAX as u32 + 5;
    script.run(lasting("q", many, 1_000));
    script.run(publish("q", 1));
    let told = script.pass(1_000);
    let max = limits::EXPIRED_PER_ENTRY_MAX;
    assert_eq!(
        told,
        vec![std::format!("q1 gives up {max}: Expired, Dropped")]
    );
    let told = script.pass(1);
    assert_eq!(told, vec!["q1 gives up 5: Expired, Dropped", "q1 ready"]);
}

#[test]
fn a_purge_removes_what_waits_for_its_time_if_asked() {
    let mut script = with(impatient());
    script.run(delayed("q", 1_000));
    script.run(publish("q", 1));
    let purge = |include_delayed| {
        Command::PurgeQueue(PurgeQueue {
            namespace: "default".into(),
            queue: "q".into(),
            include_delayed,
            include_parked: false,
            include_leased: false,
            rest: None,
        })
    };
    script.run(purge(false));
    assert_eq!(script.counts("q"), [0, 1, 0, 0]);
    script.run(purge(true));
    assert_eq!(script.counts("q"), [0, 0, 0, 0]);
    assert_eq!(script.state.next_deadline(), None);
}

#[test]
fn a_queue_grants_no_faster_than_its_rate() {
    // Two deliveries per second.
    let rate = Some(Rate(2_000));
    let mut script = with(QueueSettings {
        rate,
        ..impatient()
    });
    script.run(publish("q", 9));
    assert_eq!(in_words(&script.receive("q", 9, "a")), vec!["0@1 x1"]);
    assert_eq!(script.receive("q", 9, "b"), vec![]);
    assert_eq!(script.pass(499), vec![""; 0]);
    assert_eq!(script.pass(1), vec!["q1 ready"]);
    script.run(attach("q", 1, 9));
    assert_eq!(script.events, vec!["s1 gets 1@2 x1"]);
    assert_eq!(script.pass(500), vec!["s1 gets 2@3 x1"]);
    assert_eq!(script.pass(500), vec!["s1 gets 3@4 x1"]);
    // Unused rate does not accumulate: after 20 idle seconds, only one message is delivered.
    script.run(prefetch(1, 0));
    script.pass(20_000);
    script.run(prefetch(1, 9));
    assert_eq!(script.events, vec!["s1 gets 4@5 x1"]);
    script.run(update(QueueChanges {
        rate: Some(None),
        ..QueueChanges::default()
    }));
    assert_eq!(script.events, vec!["s1 gets 5-8@6 x1"]);
}

#[test]
fn who_is_in_line_gets_what_a_rate_allows_before_who_asks_once() {
    let mut script = with(QueueSettings {
        rate: Some(Rate(1_000)),
        ..impatient()
    });
    script.run(publish("q", 9));
    script.run(attach("q", 1, 9));
    assert_eq!(script.events, vec!["s1 gets 0@1 x1"]);
    let stamps = Stamps {
        lease_now: LeaseTime(1_000),
        wall_now: WallTime(1_000),
    };
    let outcomes = script.entry(stamps, vec![receive("q", 9, "a")]);
    assert_eq!(outcomes, vec![Outcome::Received { grants: vec![] }]);
    assert_eq!(script.events, vec!["s1 gets 1@2 x1"]);
}

#[test]
fn a_fast_rate_allows_a_tenth_of_a_second_at_once() {
    let mut script = with(QueueSettings {
        rate: Some(Rate(1_000_000)),
        ..impatient()
    });
    script.run(publish("q", 900));
    script.run(attach("q", 1, 999));
    assert_eq!(script.events, vec!["s1 gets 0-99@1 x1"]);
    let mut told = script.pass(50);
    assert_eq!(told, vec!["s1 gets 100-149@101 x1"]);
    told = script.pass(1_000);
    assert_eq!(told, vec!["s1 gets 150-249@151 x1"]);
}

#[test]
fn before_the_upgrade_nobody_knows_of_any_of_it() {
    let mut script = Script::new();
    script.run(create(
        "q",
        QueueSettings {
            message_ttl_ms: Some(1),
            max_messages: Some(1),
            rate: Some(Rate(1)),
            ..QueueSettings::default()
        },
    ));
    let timing = Timing {
        ttl_ms: Some(1),
        delay_ms: 1,
        deliver_at: None,
    };
    script.run(publish_timed("q", 2, timing));
    assert_eq!(script.counts("q"), [2, 0, 0, 0]);
    script.pass(5);
    assert_eq!(script.receive("q", 9, "a").len(), 1);
}

#[test]
fn bad_times_are_refused_by_name() {
    let mut script = with(impatient());
    let field = |rejection| match rejection {
        Rejection::InvalidField { field, .. } => field,
        other => panic!("{other:?}"),
    };
    let timing = |ttl_ms, delay_ms, at: Option<u64>| Timing {
        ttl_ms,
        delay_ms,
        deliver_at: at.map(WallTime),
    };
    let year = limits::DELAY_MS_MAX;
    for (timing, wrong) in [
        (timing(Some(0), 0, None), "runs.timing.ttl_ms"),
        (timing(Some(100 * year + 1), 0, None), "runs.timing.ttl_ms"),
        (timing(None, year + 1, None), "runs.timing.delay_ms"),
        (timing(None, 1, Some(1)), "runs.timing.delay_ms"),
    ] {
        let refused = script.refused(publish_timed("q", 1, timing));
        assert_eq!(field(refused), wrong);
    }
    let settings = |change: fn(&mut QueueSettings)| {
        let mut settings = QueueSettings::default();
        change(&mut settings);
        create("new", settings)
    };
    type Change = fn(&mut QueueSettings);
    let table: [(Change, &str); 5] = [
        (|s| s.message_ttl_ms = Some(0), "settings.message_ttl_ms"),
        (|s| s.max_messages = Some(0), "settings.max_messages"),
        (|s| s.max_bytes = Some(0), "settings.max_bytes"),
        (|s| s.rate = Some(Rate(0)), "settings.rate"),
        (
            |s| s.overflow = Overflow::DeadLetterHead,
            "settings.overflow",
        ),
    ];
    for (change, wrong) in table {
        assert_eq!(field(script.refused(settings(change))), wrong);
    }
}

#[test]
fn a_message_that_takes_the_place_of_another_needs_it_to_be_there() {
    let mut script = Script::newest();
    script.run(create("q", dead_to("dead", 1)));
    script.run(create("dead", impatient()));
    script.run(publish("q", 1));
    script.receive("q", 1, "a");
    script.settle(vec![range(0, 1, 1, SettleKind::Reject)]);
    let Command::Publish(edited) = publish("q", 1) else {
        unreachable!("a publish is one");
    };
    let takes = Some(command::Taken::Letter(command::MessageAt {
        queue: script.queue("dead").id,
        offset: Offset(0),
        message: MessageId(1),
    }));
    let edited = || {
        Command::Publish(Publish {
            takes,
            ..edited.clone()
        })
    };
    script.run(edited());
    assert_eq!(script.counts("dead"), [0, 0, 0, 0]);
    assert_eq!(script.counts("q"), [1, 0, 0, 0]);
    assert_eq!(script.refused(edited()), Rejection::DeadLetterNotFound);
}

#[test]
fn a_full_queue_takes_a_message_in_the_place_of_another() {
    let mut script = with(QueueSettings {
        max_messages: Some(1),
        on_reject: OnReject::Park,
        ..impatient()
    });
    script.run(publish("q", 1));
    script.receive("q", 1, "a");
    script.settle(vec![range(0, 1, 1, SettleKind::Reject)]);
    let Command::Publish(edited) = publish("q", 1) else {
        unreachable!("a publish is one");
    };
    let takes = Some(command::Taken::Letter(command::MessageAt {
        queue: script.queue("q").id,
        offset: Offset(0),
        message: MessageId(1),
    }));
    script.run(Command::Publish(Publish { takes, ..edited }));
    assert_eq!(script.counts("q"), [1, 0, 0, 0]);
}
