//! Tests of queue capacity limits.

use std::vec;
use std::vec::Vec;

use crate::command::{DeleteQueue, Publish, SettleKind, SettleRange, UpdateQueue};
use crate::stories::script::*;
use crate::*;

fn limited(max_messages: u64, overflow: Overflow) -> QueueSettings {
    QueueSettings {
        max_messages: Some(max_messages),
        overflow,
        ..impatient()
    }
}

fn to_dead(max_messages: u64) -> QueueSettings {
    QueueSettings {
        dead_letter: Some(DeadLetter::queue("dead")),
        ..limited(max_messages, Overflow::DeadLetterHead)
    }
}

fn ready(script: &Script, queue: &str) -> Vec<u64> {
    let id = script.queue(queue).id;
    let found = script
        .state
        .peek(id, Some(MessageState::Ready), Offset(0), 99);
    found.iter().map(|found| found.message_id.0).collect()
}

fn one_by_one(queue: &str, count: u32) -> Command {
    let Command::Publish(publish) = publish(queue, count) else {
        unreachable!("a publish is one");
    };
    Command::Publish(Publish {
        atomic: false,
        ..publish
    })
}

fn refused(outcome: Outcome) -> Vec<(u32, Rejection)> {
    match outcome {
        Outcome::Published { refused, .. } => refused
            .into_iter()
            .map(|item| (item.item, item.rejection))
            .collect(),
        other => panic!("{other:?}"),
    }
}

fn full(queue: &str, never_fits: bool) -> Rejection {
    Rejection::QueueFull {
        queue: queue.into(),
        never_fits,
    }
}

#[test]
fn a_full_queue_refuses_messages_and_takes_them_when_there_is_capacity() {
    let mut script = Script::newest();
    script.run(create("q", limited(3, Overflow::RejectPublish)));
    let some = refused(script.run(one_by_one("q", 5)));
    assert_eq!(some, vec![(3, full("q", false)), (4, full("q", false))]);
    script.receive("q", 1, "a");
    // Leased messages take capacity, too.
    let all = refused(script.run(publish("q", 1)));
    assert_eq!(all, vec![(0, full("q", false))]);
    script.settle(vec![range(0, 1, 1, SettleKind::Ack)]);
    assert_eq!(refused(script.run(publish("q", 1))), vec![]);
}

#[test]
fn what_never_fits_is_told_so() {
    let mut script = Script::newest();
    script.run(create("q", limited(3, Overflow::RejectPublish)));
    let all = refused(script.run(publish("q", 4)));
    assert_eq!(all[3], (3, full("q", true)));
    assert_eq!(all[0], (0, Rejection::BatchRefused));
    script.run(create(
        "small",
        QueueSettings {
            max_bytes: Some(9),
            ..impatient()
        },
    ));
    let all = refused(script.run(one_by_one("small", 1)));
    assert_eq!(all, vec![(0, full("small", true))]);
}

#[test]
fn a_message_that_also_goes_to_a_full_queue_goes_nowhere() {
    let mut script = Script::newest();
    script.run(create("q", limited(1, Overflow::RejectPublish)));
    script.run(create("other", impatient()));
    script.run(publish("q", 1));
    let both = publish_runs(&[("other", 1), ("q", 1)]);
    let all = refused(script.run(both));
    assert_eq!(
        all,
        vec![(0, Rejection::BatchRefused), (1, full("q", false))]
    );
    assert_eq!(script.counts("other"), [0, 0, 0, 0]);
}

#[test]
fn the_oldest_of_the_lowest_priority_are_evicted() {
    let mut script = Script::newest();
    script.run(create("q", limited(3, Overflow::DropHead)));
    let at = |priority: u8| {
        let Command::Publish(mut publish) = publish("q", 1) else {
            unreachable!("a publish is one");
        };
        publish.runs[0].priority = priority;
        Command::Publish(publish)
    };
    for priority in [9, 4, 4] {
        script.run(at(priority));
    }
    script.run(at(4));
    assert_eq!(script.events[0], "q1 gives up 1: MaxLength, Dropped");
    assert_eq!(ready(&script, "q"), [1, 3, 4]);
    // A message with a lower priority than all others does not stay.
    script.run(at(0));
    assert_eq!(ready(&script, "q"), [1, 3, 4]);
    assert_eq!(script.queue("q").counters.dropped, 2);
}

#[test]
fn the_newest_message_stays_though_others_are_held() {
    let mut script = Script::newest();
    script.run(create("q", limited(1, Overflow::DropHead)));
    script.run(publish("q", 1));
    script.receive("q", 1, "a");
    script.run(publish("q", 1));
    script.run(publish("q", 1));
    assert_eq!(ready(&script, "q"), [3]);
    assert_eq!(script.counts("q"), [1, 0, 1, 0]);
}

#[test]
fn what_waits_for_its_time_does_not_push_out_the_last_message() {
    let mut script = Script::newest();
    script.run(create("q", limited(2, Overflow::DropHead)));
    let delayed = || {
        let Command::Publish(mut publish) = publish("q", 1) else {
            unreachable!("a publish is one");
        };
        publish.runs[0].timing.delay_ms = 5_000;
        Command::Publish(publish)
    };
    script.run(publish("q", 2));
    assert_eq!(refused(script.run(delayed())), vec![]);
    assert_eq!(script.counts("q"), [1, 1, 0, 0]);
    let more = refused(script.run(delayed()));
    assert_eq!(more, vec![(0, full("q", false))]);
    script.run(publish("q", 1));
    assert_eq!(script.counts("q"), [1, 1, 0, 0]);
}

#[test]
fn what_is_evicted_is_a_dead_letter_if_wanted() {
    let mut script = Script::newest();
    script.run(create("q", to_dead(2)));
    script.run(create("dead", impatient()));
    script.run(publish("q", 5));
    let told = in_words(&script.receive("dead", 1, "a"));
    assert_eq!(told, vec!["0@1 x1 q:MaxLength*1"]);
    assert_eq!(ready(&script, "q"), [4, 5]);
}

#[test]
fn without_its_target_a_queue_holds_as_many_dead_letters_again_and_refuses_more() {
    let mut script = Script::newest();
    script.run(create("q", to_dead(2)));
    for _ in 0..4 {
        assert_eq!(refused(script.run(publish("q", 1))), vec![]);
    }
    assert_eq!(script.counts("q"), [2, 0, 0, 2]);
    let more = refused(script.run(publish("q", 1)));
    assert_eq!(more, vec![(0, full("q", false))]);
    script.run(create("dead", impatient()));
    assert_eq!(script.counts("dead"), [2, 0, 0, 0]);
    assert_eq!(refused(script.run(publish("q", 1))), vec![]);
}

#[test]
fn only_a_full_queue_refuses_messages_for_its_dead_letters() {
    let mut script = Script::newest();
    script.run(create("q", to_dead(2)));
    script.run(publish("q", 4));
    assert_eq!(script.counts("q"), [2, 0, 0, 2]);
    // These messages are refused only because the queue's dead-letter target does not exist.
    let all = refused(script.run(publish("q", 3)));
    assert_eq!(all[0], (0, full("q", false)));
    script.receive("q", 2, "a");
    script.settle(vec![range(2, 2, 1, SettleKind::Ack)]);
    assert_eq!(refused(script.run(publish("q", 2))), vec![]);
    assert_eq!(script.counts("q"), [2, 0, 0, 2]);
}

#[test]
fn dead_letters_wait_until_their_queue_has_capacity() {
    let mut script = Script::newest();
    script.run(create("q", dead_to("dead", 1)));
    script.run(create("dead", limited(1, Overflow::RejectPublish)));
    script.run(publish("q", 3));
    script.receive("q", 3, "a");
    script.settle(vec![range(0, 3, 1, SettleKind::Reject)]);
    let told = vec![
        "q1 gives up 1: Rejected, DeadLettered",
        "q1 gives up 2: Rejected, Parked",
        "q2 ready",
    ];
    assert_eq!(script.events, told);
    assert_eq!(script.counts("q"), [0, 0, 0, 2]);
    script.receive("dead", 1, "b");
    let ack = |at: u64| SettleRange {
        queue: QueueId(2),
        ..range(at, 1, at + 1, SettleKind::Ack)
    };
    script.settle(vec![ack(0)]);
    assert_eq!(script.counts("q"), [0, 0, 0, 1]);
    assert_eq!(script.counts("dead"), [1, 0, 0, 0]);
    // Lifting the limit of `dead` also makes room for the waiting dead letter.
    let changes = QueueChanges {
        max_messages: Some(None),
        ..QueueChanges::default()
    };
    script.run(Command::UpdateQueue(UpdateQueue {
        namespace: "default".into(),
        queue: "dead".into(),
        changes,
        revision: None,
    }));
    assert_eq!(script.counts("dead"), [2, 0, 0, 0]);
}

/// Settings of a queue that holds up to `max_bytes`, and sends its dead letters to `target`.
fn small(max_bytes: u64, target: &str) -> QueueSettings {
    QueueSettings {
        max_bytes: Some(max_bytes),
        ..dead_to(target, 1)
    }
}

#[test]
fn full_queues_that_send_each_other_dead_letters_do_not_wait_for_ever() {
    let mut script = Script::newest();
    script.run(create("q", small(10, "retry")));
    script.run(create("retry", small(10, "q")));
    script.run(publish_runs(&[("q", 1), ("retry", 1)]));
    for (id, queue) in [(1, "q"), (2, "retry")] {
        script.receive(queue, 1, "a");
        let reject = command::SettleRange {
            queue: QueueId(id),
            ..range(0, 1, 1, SettleKind::Reject)
        };
        script.settle(vec![reject]);
    }
    assert_eq!(script.counts("q"), [1, 0, 0, 0]);
    assert_eq!(script.counts("retry"), [1, 0, 0, 0]);
}

#[test]
fn a_full_queue_takes_its_own_dead_letters() {
    let mut script = Script::newest();
    script.run(create("q", small(10, "q")));
    script.run(publish("q", 1));
    script.receive("q", 1, "a");
    script.settle(vec![range(0, 1, 1, SettleKind::Reject)]);
    assert_eq!(script.counts("q"), [1, 0, 0, 0]);
}

#[test]
fn a_dead_letter_that_is_too_large_for_its_queue_goes_there_when_that_is_empty() {
    let mut script = Script::newest();
    script.run(create("q", dead_to("dead", 1)));
    script.run(create("dead", small(9, "none")));
    script.run(publish("q", 2));
    script.receive("q", 2, "a");
    script.settle(vec![range(0, 2, 1, SettleKind::Reject)]);
    assert_eq!(script.counts("dead"), [1, 0, 0, 0]);
    assert_eq!(script.counts("q"), [0, 0, 0, 1]);
    script.receive("dead", 1, "b");
    let ack = command::SettleRange {
        queue: QueueId(2),
        ..range(0, 1, 1, SettleKind::Ack)
    };
    script.settle(vec![ack]);
    assert_eq!(script.counts("dead"), [1, 0, 0, 0]);
    assert_eq!(script.counts("q"), [0, 0, 0, 0]);
}

#[test]
fn a_dead_letter_that_is_larger_than_the_limit_holds_up_none_behind_it() {
    let mut script = Script::newest();
    script.run(create("q", dead_to("dead", 1)));
    let small = QueueSettings {
        max_bytes: Some(15),
        ..impatient()
    };
    script.run(create("dead", small));
    script.run(publish("dead", 1));
    let Command::Publish(mut large) = publish("q", 1) else {
        unreachable!("a publish is one");
    };
    large.runs[0].bytes = 99;
    script.run(Command::Publish(large));
    script.run(publish("q", 1));
    script.receive("q", 2, "a");
    script.settle(vec![range(0, 2, 1, SettleKind::Reject)]);
    // `dead` has 5 bytes free, so it accepts the oversized dead letter. That leaves no room for the second one, which stays parked.
    assert_eq!(script.counts("q"), [0, 0, 0, 1]);
    script.receive("dead", 2, "b");
    let ack = SettleRange {
        queue: QueueId(2),
        ..range(0, 2, 1, SettleKind::Ack)
    };
    script.settle(vec![ack]);
    assert_eq!(script.counts("q"), [0, 0, 0, 0]);
    assert_eq!(script.counts("dead"), [1, 0, 0, 0]);
}

#[test]
fn queues_whose_dead_letters_wait_for_the_same_capacity_have_their_turns() {
    let mut script = Script::newest();
    let many = limits::EXPIRIES_PER_ENTRY_MAX as u64 + 2;
    for (queue, letters) in [("a", many), ("b", 1), ("c", 1)] {
        script.run(create(queue, dead_to("dead", 1)));
        for first in (0..letters).step_by(1_000) {
            let count = (letters - first).min(1_000) as u32;
            script.run(publish(queue, count));
            let held = script.receive(queue, count, &std::format!("from {first}"));
            let reject = SettleRange {
                queue: held[0].queue,
                ..range(first, count, first + 1, SettleKind::Reject)
            };
            script.settle(vec![reject]);
        }
    }
    let parked = |script: &Script| {
        let queue = |name| script.state.queue("default", name);
        ["a", "b", "c"].map(|name| queue(name).map_or(0, |queue| queue.parked))
    };
    assert_eq!(parked(&script), [many, 1, 1]);
    script.run(create("dead", limited(1, Overflow::RejectPublish)));
    assert_eq!(parked(&script), [many - 1, 1, 1]);
    let changes = QueueChanges {
        max_messages: Some(None),
        ..QueueChanges::default()
    };
    script.run(Command::UpdateQueue(UpdateQueue {
        namespace: "default".into(),
        queue: "dead".into(),
        changes,
        revision: None,
    }));
    // The entry has moved its maximum number of dead letters, so some are still parked.
    assert_eq!(parked(&script), [1, 1, 1]);
    // The queue whose turn it was is deleted, so the next one gets the turn.
    script.run(Command::DeleteQueue(DeleteQueue {
        namespace: "default".into(),
        queue: "a".into(),
        if_empty: false,
        if_unused: false,
        ignores_leased: false,
    }));
    assert_eq!(parked(&script), [0, 0, 0]);
}

#[test]
fn queues_that_push_each_others_messages_out_come_to_rest() {
    let mut script = Script::newest();
    let to = |target: &str| QueueSettings {
        dead_letter: Some(DeadLetter::queue(target)),
        ..limited(30, Overflow::DeadLetterHead)
    };
    script.run(create("q", to("other")));
    script.run(create("other", to("q")));
    script.run(publish("other", 30));
    script.run(publish("q", 90));
    // One entry cannot finish moving the messages, so another entry is needed immediately.
    assert_eq!(script.state.next_deadline(), Some(script.state.lease_now()));
    let mut entries = 0;
    while script.state.next_deadline().is_some() {
        script.pass(1);
        entries += 1;
    }
    assert!(entries < 10, "{entries}");
    assert_eq!(script.counts("q"), [30, 0, 0, 0]);
    assert_eq!(script.counts("other"), [30, 0, 0, 0]);
    let dropped = |name| script.queue(name).counters.dropped;
    assert_eq!(dropped("q") + dropped("other"), 60);
}

#[test]
fn a_limit_below_what_is_there_is_refused_with_the_number() {
    let mut script = Script::newest();
    script.run(create("q", impatient()));
    script.run(publish("q", 5));
    let update = |max_messages, max_bytes| {
        Command::UpdateQueue(UpdateQueue {
            namespace: "default".into(),
            queue: "q".into(),
            changes: QueueChanges {
                max_messages: Some(max_messages),
                max_bytes: Some(max_bytes),
                ..QueueChanges::default()
            },
            revision: None,
        })
    };
    let too_low = |field, there| Rejection::LimitTooLow { field, there };
    let refused = script.refused(update(Some(4), None));
    assert_eq!(refused, too_low("settings.max_messages", 5));
    let refused = script.refused(update(None, Some(49)));
    assert_eq!(refused, too_low("settings.max_bytes", 50));
    script.run(update(Some(5), Some(50)));
    assert_eq!(script.queue("q").revision, 2);
}

#[test]
fn a_limit_that_is_raised_need_not_have_capacity_for_all_that_is_there() {
    let mut script = Script::newest();
    script.run(create("q", limited(1, Overflow::DropHead)));
    for attempt in ["a", "b", "c"] {
        script.run(publish("q", 1));
        script.receive("q", 1, attempt);
    }
    script.run(Command::UpdateQueue(UpdateQueue {
        namespace: "default".into(),
        queue: "q".into(),
        changes: QueueChanges {
            max_messages: Some(Some(2)),
            ..QueueChanges::default()
        },
        revision: None,
    }));
    assert_eq!(script.queue("q").settings.max_messages, Some(2));
}
