//! Tests of which consumer gets messages, and how many: consumer priorities, byte limits, and the single active consumer.

use std::vec;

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

/// The field that an `InvalidField` rejection names.
fn field(rejection: Rejection) -> &'static str {
    match rejection {
        Rejection::InvalidField { field, .. } => field,
        other => panic!("{other:?}"),
    }
}

/// A command that attaches consumer `id` to `q` with this prefetch and priority.
fn of_priority(id: u64, prefetch: u32, priority: i32) -> Command {
    let Command::AttachConsumer(mut attach) = attach("q", id, prefetch) else {
        panic!("not an attach");
    };
    attach.priority = priority;
    Command::AttachConsumer(attach)
}

/// Consumer `id`, which holds at most `prefetch` messages and `bytes` bytes.
fn for_bytes(id: u64, prefetch: u32, bytes: u64) -> Command {
    let Command::AttachConsumer(mut attach) = attach("q", id, prefetch) else {
        panic!("not an attach");
    };
    attach.prefetch_bytes = Some(bytes);
    Command::AttachConsumer(attach)
}

#[test]
fn a_consumer_of_a_higher_priority_comes_first_while_it_has_credit() {
    let mut script = with_queue();
    script.run(attach("q", 1, 100));
    script.run(attach("q", 2, 100));
    script.run(of_priority(3, 2, 5));
    script.run(publish("q", 1));
    assert_eq!(script.events, vec!["s3 gets 0@1 x1"]);
    // Once consumer 3 has no credit left, the two lower-priority consumers share the remaining messages.
    script.run(publish("q", 20));
    let told = vec!["s3 gets 1@2 x1", "s1 gets 2-11@3 x1", "s2 gets 12-20@13 x1"];
    assert_eq!(script.events, told);
    script.settle(vec![range(1, 1, 2, ACK)]);
    script.run(publish("q", 1));
    assert_eq!(script.events, vec!["s3 gets 21@22 x1"]);
    // A consumer that is alone at its priority gets everything in one turn.
    script.run(of_priority(4, 50, 7));
    script.run(publish("q", 40));
    assert_eq!(script.events, vec!["s4 gets 22-61@23 x1"]);
}

#[test]
fn a_consumer_that_moves_takes_its_new_priority_along() {
    let mut script = with_queue();
    script.run(attach("q", 1, 9));
    script.run(attach("q", 2, 9));
    script.run(of_priority(2, 9, 1));
    script.run(publish("q", 1));
    assert_eq!(script.events, vec!["s2 gets 0@1 x1"]);
    script.run(of_priority(2, 9, -1));
    script.state = State::restore(script.state.rows()).unwrap();
    script.run(publish("q", 1));
    assert_eq!(script.events, vec!["s1 gets 1@2 x1"]);
    let too_high = limits::CONSUMER_PRIORITY_MAX + 1;
    for priority in [too_high, -too_high, i32::MIN] {
        let refused = script.refused(of_priority(1, 9, priority));
        assert_eq!(field(refused), "priority");
    }
}

#[test]
fn who_let_a_lease_end_waits_behind_everybody_whatever_its_priority() {
    let mut script = with_queue();
    script.run(of_priority(1, 1, 9));
    script.run(publish("q", 1));
    script.run(of_priority(2, 9, -9));
    let told = script.pass(limits::LEASE_MS_DEFAULT);
    assert_eq!(told, vec!["s1 loses 0", "s2 gets 0@2 x2"]);
    script.run(publish("q", 1));
    assert_eq!(script.events, vec!["s2 gets 1@3 x1"]);
}

/// A publish of one message of this size.
fn publish_of(bytes: u64) -> Command {
    let Command::Publish(mut publish) = publish("q", 1) else {
        panic!("not a publish");
    };
    publish.runs[0].bytes = bytes;
    Command::Publish(publish)
}

#[test]
fn a_consumer_holds_no_more_bytes_than_it_asked_for_but_always_one_message() {
    let mut script = with_queue();
    script.run(for_bytes(1, 100, 35));
    script.run(publish("q", 9));
    assert_eq!(script.events, vec!["s1 gets 0-2@1 x1", "q1 ready"]);
    script.state = State::restore(script.state.rows()).unwrap();
    script.settle(vec![range(1, 1, 2, ACK)]);
    assert_eq!(script.events, vec!["s1 gets 3@4 x1"]);
    script.run(Command::SetPrefetch(SetPrefetch {
        session: SessionId(1),
        owner: owner(1),
        prefetch: 100,
        prefetch_bytes: Some(40),
        passive: false,
    }));
    assert_eq!(script.events, vec!["s1 gets 4@5 x1"]);
    // A larger message is delivered alone, and nothing is added to it.
    script.run(publish_of(1_000));
    script.run(publish_of(0));
    script.settle(vec![range(0, 1, 1, ACK), range(2, 3, 3, ACK)]);
    assert_eq!(script.events, vec!["s1 gets 5-8@6 x1"]);
    script.settle(vec![range(5, 3, 6, ACK)]);
    assert_eq!(script.events, vec![""; 0]);
    script.settle(vec![range(8, 1, 9, ACK)]);
    assert_eq!(script.events, vec!["s1 gets 9@10 x1"]);
    script.run(prefetch(1, 100));
    assert_eq!(script.events, vec!["s1 gets 10@11 x1"]);
}

#[test]
fn who_has_no_credit_in_bytes_holds_nobody_up() {
    let mut script = with_queue();
    for id in [1, 2] {
        script.run(for_bytes(id, 9, 15));
    }
    script.run(publish("q", 1));
    script.run(publish("q", 1));
    script.run(attach("q", 3, 9));
    script.run(publish("q", 1));
    assert_eq!(script.events, vec!["s3 gets 2@3 x1"]);
    // Consumer 1 has enough byte credit for this small message, but is not considered again until one of its leases ends.
    script.run(prefetch(3, 0));
    script.run(publish_of(5));
    assert_eq!(script.events, vec!["q1 ready"]);
    script.settle(vec![range(0, 1, 1, NACK)]);
    assert_eq!(script.events, vec!["s1 gets 0@4 x2", "s1 gets 3@5 x1"]);
}

#[test]
fn bytes_are_counted_for_whoever_asks_later() {
    let mut script = with_queue();
    script.run(attach("q", 1, 9));
    script.run(publish("q", 3));
    script.run(for_bytes(1, 9, 35));
    script.run(publish("q", 1));
    assert_eq!(script.events, vec!["q1 ready"]);
    let refused = script.refused(for_bytes(1, 9, 0));
    assert_eq!(field(refused), "prefetch_bytes");
}

fn single(is_single: bool) -> Command {
    Command::UpdateQueue(UpdateQueue {
        namespace: "default".into(),
        queue: "q".into(),
        changes: QueueChanges {
            single_active_consumer: Some(is_single),
            ..QueueChanges::default()
        },
        revision: None,
    })
}

/// A queue in single-active-consumer mode: consumer 1 is active, and consumers 2 and 3 are on standby.
fn with_active() -> Script {
    let mut script = with_queue();
    script.run(single(true));
    for id in 1..=3 {
        script.run(attach("q", id, 2));
    }
    script
}

#[test]
fn one_consumer_gets_all_and_the_others_stand_by() {
    let mut script = with_active();
    script.run(of_priority(4, 9, 9));
    script.run(publish("q", 5));
    assert_eq!(script.events, vec!["s1 gets 0-1@1 x1"]);
    script.settle(vec![range(0, 2, 1, ACK)]);
    assert_eq!(script.events, vec!["s1 gets 2-3@3 x1"]);
    // A `Receive` gets nothing while a consumer is active. When that consumer closes, a standby takes over with no grace period.
    assert_eq!(script.receive("q", 1, "a"), vec![]);
    script.run(detach(1, true));
    let told = vec![
        "s1 loses 2-3",
        "s1 ends Closed",
        "s4 gets 2-3@5 x1",
        "s4 gets 4@7 x1",
    ];
    assert_eq!(script.events, told);
}

#[test]
fn another_consumer_takes_over_in_the_entry_of_a_lost_connection() {
    let mut script = with_active();
    script.run(publish("q", 5));
    script.state = State::restore(script.state.rows()).unwrap();
    script.run(detach(1, false));
    let told = vec!["s1 loses 0-1", "s1 ends GraceOver", "s2 gets 0-1@3 x2"];
    assert_eq!(script.events, told);
    // A disconnected standby gets its grace period. So does the active consumer, if no other consumer can take over.
    script.run(detach(3, false));
    assert_eq!(script.events, vec![""; 0]);
    script.run(detach(2, false));
    assert_eq!(script.events, vec![""; 0]);
    // The grace ends when a consumer attaches that can take over.
    script.run(attach("q", 5, 9));
    let told = vec![
        "s2 loses 0-1",
        "s2 ends GraceOver",
        "s5 gets 0-1@5 x3",
        "s5 gets 2-4@7 x1",
    ];
    assert_eq!(script.events, told);
}

#[test]
fn when_a_node_dies_only_others_take_over() {
    let lost = |boot| {
        let (node, boot) = (NodeId(1), BootId(boot));
        Command::SessionsLost(SessionsLost { node, boot })
    };
    let mut script = with_active();
    script.run(publish("q", 1));
    script.run(lost(1));
    assert_eq!(script.events, vec![""; 0]);
    // Consumer 1 reattaches: it is still the active consumer, and keeps its lease.
    script.run(attach("q", 1, 2));
    script.run(publish("q", 1));
    assert_eq!(script.events, vec!["s1 gets 1@2 x1"]);
}

#[test]
fn who_lets_a_lease_lapse_hands_over_and_nobody_works_beside_it() {
    let mut script = with_active();
    script.run(publish("q", 2));
    script.run(publish("q", 1));
    // The consumer does extend the lease of message 1.
    let lease_ms = 2 * limits::LEASE_MS_DEFAULT;
    script.settle(vec![range(1, 1, 2, SettleKind::Extend { lease_ms })]);
    let told = script.pass(limits::LEASE_MS_DEFAULT);
    assert_eq!(told, vec!["s1 loses 0"]);
    script.settle(vec![range(1, 1, 2, ACK)]);
    assert_eq!(script.events, vec!["s2 gets 0@3 x2", "s2 gets 2@4 x1"]);
    // The only consumer stays active, and gets one message at a time until it is heard from.
    for id in [1, 3] {
        script.run(detach(id, true));
    }
    let told = script.pass(limits::LEASE_MS_DEFAULT);
    let again = vec!["s2 loses 0", "s2 loses 2", "s2 gets 0@5 x3"];
    assert_eq!(told, again);
}

#[test]
fn who_asks_once_gets_messages_only_while_nobody_has_any() {
    let mut script = with_queue();
    script.run(single(true));
    script.run(publish("q", 3));
    assert_eq!(script.events, vec!["q1 ready"]);
    assert!(script.queue("q").receivable);
    assert_eq!(in_words(&script.receive("q", 1, "a")), vec!["0@1 x1"]);
    assert_eq!(script.receive("q", 1, "b"), vec![]);
    script.run(publish("q", 1));
    assert_eq!(script.events, vec![""; 0]);
    script.settle(vec![range(0, 1, 1, ACK)]);
    assert_eq!(script.events, vec!["q1 ready"]);
    assert_eq!(in_words(&script.receive("q", 1, "b")), vec!["1@2 x1"]);
    script.run(attach("q", 1, 1));
    assert_eq!(script.events, vec![""; 0]);
    script.settle(vec![range(1, 1, 2, ACK)]);
    assert_eq!(script.events, vec!["s1 gets 2@3 x1"]);
    script.run(prefetch(1, 0));
    script.settle(vec![range(2, 1, 3, ACK)]);
    assert_eq!(script.receive("q", 1, "c"), vec![]);
    // Closing the consumer must announce that the queue is ready, since a `Receive` may be waiting for the last message.
    script.run(detach(1, true));
    assert_eq!(script.events, vec!["s1 ends Closed", "q1 ready"]);
    assert_eq!(in_words(&script.receive("q", 1, "c")), vec!["3@4 x1"]);
}

#[test]
fn a_single_active_consumer_can_be_asked_for_in_the_middle() {
    let mut script = with_queue();
    for id in 1..=2 {
        script.run(attach("q", id, 1));
    }
    script.run(publish("q", 4));
    assert_eq!(
        script.events,
        vec!["s1 gets 0@1 x1", "s2 gets 1@2 x1", "q1 ready"]
    );
    script.run(single(true));
    script.settle(vec![range(1, 1, 2, ACK)]);
    // Consumer 2 has credit first and becomes active, but gets nothing until consumer 1 has settled its message.
    assert_eq!(script.events, vec![""; 0]);
    script.settle(vec![range(0, 1, 1, ACK)]);
    assert_eq!(script.events, vec!["s2 gets 2@3 x1"]);
    script.run(single(false));
    assert_eq!(script.events, vec!["s1 gets 3@4 x1"]);
}

#[test]
fn a_take_over_of_many_messages_goes_on_with_the_next_entry() {
    let mut script = with_queue();
    script.run(single(true));
    script.run(attach("q", 1, 9_999));
    script.run(attach("q", 2, 9_999));
    for _ in 0..2 {
        script.run(publish("q", 1_000));
    }
    script.run(detach(1, false));
    assert_eq!(script.events, vec!["s1 loses 0-999"]);
    assert_eq!(script.state.next_deadline(), Some(script.state.lease_now()));
    script.run(publish("q", 1));
    let told = vec![
        "s1 loses 1000-1999",
        "s1 ends GraceOver",
        "s2 gets 0-999@2001 x2",
        "s2 gets 1000-1999@3001 x2",
        "s2 gets 2000@4001 x1",
    ];
    assert_eq!(script.events, told);
}

#[test]
fn before_the_upgrade_nobody_knows_of_any_of_it() {
    let mut script = Script::with_queues(&["q"]);
    script.run(single(true));
    assert!(!script.queue("q").settings.single_active_consumer);
    script.run(for_bytes(1, 9, 15));
    script.run(of_priority(2, 9, 5));
    script.run(publish("q", 9));
    assert_eq!(script.events, vec!["s1 gets 0-8@1 x1"]);
    for (_, row) in script.state.rows() {
        if let Row::Session(row) = row {
            assert_eq!((row.prefetch_bytes, row.priority), (None, 0));
        }
    }
}
