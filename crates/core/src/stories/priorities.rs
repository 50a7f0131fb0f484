//! Tests of message priorities: which message is delivered first, and when that order is preserved.

use std::vec;
use std::vec::Vec;

use crate::command::*;
use crate::stories::script::*;
use crate::*;

const ACK: SettleKind = SettleKind::Ack;
const NACK: SettleKind = SettleKind::Nack { delay_ms: None };

/// A cluster with queue `q`, whose messages are tried again without a wait.
fn with_queue() -> Script {
    let mut script = Script::newest();
    script.run(create("q", impatient()));
    script
}

fn publish_at(queue: &str, priority: u8, count: u32) -> Command {
    let Command::Publish(mut publish) = publish(queue, count) else {
        panic!("not a publish");
    };
    publish.runs[0].priority = priority;
    Command::Publish(publish)
}

/// Messages 0 to 5 of `q`, of the priorities 4, 9, 4, 1, 9 and 31.
fn with_six() -> Script {
    let mut script = with_queue();
    for priority in [4, 9, 4, 1, 9, 31] {
        script.run(publish_at("q", priority, 1));
    }
    script
}

/// The offsets of all that is ready, in the order in which they are granted.
fn order(script: &mut Script, queue: &str) -> Vec<u64> {
    let attempt = std::format!("order {}", script.state.applied_index());
    let grants = script.receive(queue, 1_000, &attempt);
    let offsets = grants.iter().flat_map(|grant| {
        let first = grant.first_offset.0;
        first..first + u64::from(grant.count)
    });
    offsets.collect()
}

#[test]
fn an_urgent_message_overtakes_ten_thousand_plain_ones() {
    let mut script = with_queue();
    let thousand = |_| publish("q", 1_000);
    script.entry(Stamps::default(), (0..10).map(thousand).collect());
    script.run(publish_at("q", 9, 1));
    script.run(attach("q", 1, 1));
    assert_eq!(script.events, vec!["s1 gets 10000@1 x1"]);
    script.settle(vec![range(10_000, 1, 1, ACK)]);
    assert_eq!(script.events, vec!["s1 gets 0@2 x1"]);
    // Once the urgent message is acked, no priority rows remain.
    let kept = |(key, _): &(RowKey, Row)| {
        matches!(key, RowKey::PrioritySpans(..) | RowKey::LevelSpans(..))
    };
    assert!(!script.state.rows().iter().any(kept));
}

#[test]
fn the_highest_priority_comes_first_and_equal_ones_in_their_order() {
    assert_eq!(order(&mut with_six(), "q"), [5, 1, 4, 0, 2, 3]);
    // A `Receive` that only inspects messages changes nothing, and shows them in delivery order.
    let mut script = with_six();
    let Command::Receive(mut look) = receive("q", 4, "look") else {
        panic!("not a receive");
    };
    look.lease_ms = Some(0);
    let Outcome::Received { grants } = script.run(Command::Receive(look)) else {
        panic!("not received");
    };
    let told = vec!["5@0 x1", "1@0 x1", "4@0 x1", "0@0 x1"];
    assert_eq!(in_words(&grants), told);
}

#[test]
fn what_comes_back_stands_where_it_stood() {
    let release = SettleKind::Release { delay_ms: 0 };
    let later = SettleKind::Nack {
        delay_ms: Some(500),
    };
    for kind in [NACK, release, later] {
        let mut script = with_six();
        assert_eq!(order(&mut script, "q"), [5, 1, 4, 0, 2, 3]);
        script.run(publish_at("q", 9, 1));
        // Fences are given out in the order of the grants.
        let fences = [(0, 4), (1, 2), (2, 5), (3, 6), (4, 3), (5, 1)];
        script.settle(fences.map(|(at, fence)| range(at, 1, fence, kind)).into());
        script.pass(500);
        assert_eq!(order(&mut script, "q"), [5, 1, 4, 6, 0, 2, 3], "{kind:?}");
    }
    // The messages of a silent or lost consumer keep their order, too.
    let mut script = with_six();
    script.run(attach("q", 1, 6));
    script.run(detach(1, false));
    script.pass(limits::SESSION_GRACE_MS);
    assert_eq!(order(&mut script, "q"), [5, 1, 4, 0, 2, 3]);
    script.pass(limits::LEASE_MS_DEFAULT);
    assert_eq!(order(&mut script, "q"), [5, 1, 4, 0, 2, 3]);
}

#[test]
fn what_was_parked_keeps_its_priority_wherever_it_goes() {
    let settings = QueueSettings {
        max_deliveries: Some(1),
        ..impatient()
    };
    let mut script = Script::newest();
    script.run(create("q", settings));
    script.run(create("other", impatient()));
    for priority in [4, 9, 0] {
        script.run(publish_at("q", priority, 1));
    }
    assert_eq!(order(&mut script, "q"), [1, 0, 2]);
    script.settle(vec![range(0, 1, 2, NACK), range(1, 1, 1, NACK)]);
    script.settle(vec![range(2, 1, 3, NACK)]);
    assert_eq!(script.counts("q"), [0, 0, 0, 3]);
    script.job("q", redrive(None), 9);
    assert_eq!(order(&mut script, "q"), [1, 0, 2]);
    script.settle(vec![range(0, 1, 5, NACK), range(1, 1, 4, NACK)]);
    script.settle(vec![range(2, 1, 6, NACK)]);
    script.job("q", redrive(Some("other")), 9);
    script.run(publish_at("other", 9, 1));
    assert_eq!(order(&mut script, "other"), [1, 3, 0, 2]);
}

#[test]
fn a_dead_letter_keeps_its_priority() {
    let mut script = Script::newest();
    script.run(create("q", dead_to("dead", 5)));
    script.run(create("dead", impatient()));
    for priority in [1, 4, 9] {
        script.run(publish_at("q", priority, 1));
    }
    script.receive("q", 3, "all");
    let reject = |at, fence| range(at, 1, fence, SettleKind::Reject);
    script.settle(vec![reject(0, 3), reject(1, 2), reject(2, 1)]);
    assert_eq!(order(&mut script, "dead"), [2, 1, 0]);
}

#[test]
fn a_restart_in_the_middle_changes_nothing() {
    let mut script = with_six();
    script.run(attach("q", 1, 2));
    assert_eq!(script.events, vec!["s1 gets 5@1 x1", "s1 gets 1@2 x1"]);
    script.state = State::restore(script.state.rows()).unwrap();
    script.settle(vec![range(1, 1, 2, NACK)]);
    assert_eq!(script.events, vec!["s1 gets 1@3 x2", "q1 ready"]);
    script.run(prefetch(1, 0));
    script.settle(vec![range(1, 1, 3, NACK)]);
    script.state = State::restore(script.state.rows()).unwrap();
    assert_eq!(order(&mut script, "q"), [1, 4, 0, 2, 3]);
}

#[test]
fn before_the_upgrade_all_messages_are_alike() {
    let mut script = Script::with_queues(&["q"]);
    script.run(publish_at("q", 1, 1));
    script.run(publish_at("q", 9, 1));
    script.run(Command::SetVersion(SetVersion { version: 2 }));
    script.run(publish_at("q", 9, 1));
    assert_eq!(order(&mut script, "q"), [2, 0, 1]);
}

/// A queue whose message 0 has this priority and has had four leases expire, so it is now delivered alone.
fn with_worn_message(priority: u8) -> Script {
    let mut script = with_queue();
    script.run(publish_at("q", priority, 1));
    script.isolate("q", 1);
    script
}

#[test]
fn what_is_granted_alone_comes_where_its_priority_is() {
    let mut script = with_worn_message(6);
    for priority in [6, 4, 9, 9] {
        script.run(publish_at("q", priority, 1));
    }
    // Messages 3, 4 and 1 arrive together. Message 2 has a lower priority, so it waits for message 0, which is delivered alone.
    assert_eq!(order(&mut script, "q"), [3, 4, 1]);
    assert_eq!(order(&mut script, "q"), [0]);
    assert_eq!(order(&mut script, "q"), [2]);
    let mut script = with_worn_message(6);
    script.run(publish_at("q", 4, 20));
    script.run(attach("q", 1, 100));
    assert_eq!(script.events, vec!["s1 gets 0@5 x5"]);
}

#[test]
fn nobody_is_kept_free_from_something_more_urgent() {
    let mut script = with_queue();
    script.run(publish("q", 1));
    script.run(attach("q", 1, 16));
    let lease_ms = 3_600_000;
    script.settle(vec![range(0, 1, 1, SettleKind::Extend { lease_ms })]);
    script.run(prefetch(1, 0));
    script.run(publish("q", 1));
    script.isolate("q", 1);
    // The consumer is busy with a long job. It gets no normal messages, as it is reserved for message 1, which must be delivered alone.
    script.run(prefetch(1, 16));
    script.run(publish("q", 1));
    assert_eq!(script.events, vec!["q1 ready"]);
    script.run(publish_at("q", 5, 1));
    assert_eq!(
        script.events,
        vec!["s1 gets 3@6 x1", "s1 gets 1@7 x5", "q1 ready"]
    );
}

#[test]
fn whatever_happened_the_next_one_is_the_first_of_the_highest_priority() {
    let mut script = Script::newest();
    // A high delivery limit keeps messages from being isolated (delivered alone) during this test.
    let settings = QueueSettings {
        max_deliveries: Some(10_000),
        ..impatient()
    };
    script.run(create("q", settings));
    let mut dice = 7_u64;
    let mut roll = |below: u64| {
        dice = crate::data::digest::word(dice, 1);
        dice % below
    };
    let mut priorities = Vec::new();
    let mut held: Vec<Grant> = Vec::new();
    for step in 0..600 {
        if roll(3) == 0 {
            let (priority, count) = ([0, 3, 4, 4, 9][roll(5) as usize], 1 + roll(3));
            script.run(publish_at("q", priority, count as u32));
            priorities.extend((0..count).map(|_| priority));
        }
        let id = script.queue("q").id;
        let ready = script
            .state
            .peek(id, Some(MessageState::Ready), Offset(0), 9_999);
        let ready = ready.iter().map(|message| message.offset.0);
        let first = ready.min_by_key(|at| (u8::MAX - priorities[*at as usize], *at));
        let got = script.receive("q", 1, &std::format!("{step}"));
        assert_eq!(
            got.first().map(|grant| grant.first_offset.0),
            first,
            "{step}"
        );
        held.extend(got);
        while held.len() as u64 > roll(20) {
            let grant = held.swap_remove(roll(held.len() as u64) as usize);
            let delay_ms = Some(roll(2_000));
            let kinds = [
                ACK,
                NACK,
                SettleKind::Release { delay_ms: 0 },
                SettleKind::Nack { delay_ms },
            ];
            let (at, fence) = (grant.first_offset.0, grant.first_fence.0);
            script.settle(vec![range(at, 1, fence, kinds[roll(4) as usize])]);
        }
        script.pass(roll(300));
    }
}
