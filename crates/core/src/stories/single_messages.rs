//! Stories of an operator who deletes, moves or replaces single messages.

use std::vec;
use std::vec::Vec;

use crate::command::*;
use crate::stories::script::*;
use crate::*;

/// Queue `q` has messages 1 to 4: parked, delayed, leased and ready. Queue `other` has these settings.
fn one_in_each_state(other: QueueSettings) -> Script {
    let mut script = Script::newest();
    let parks = QueueSettings {
        on_reject: OnReject::Park,
        ..impatient()
    };
    script.run(create("q", parks));
    script.run(create("other", other));
    script.run(publish("q", 4));
    script.work("q", 1, SettleKind::Reject, "no stock");
    let delay_ms = Some(60_000);
    script.work("q", 1, SettleKind::Nack { delay_ms }, "timeout");
    script.receive("q", 1, "held");
    assert_eq!(script.counts("q"), [1; 4]);
    script
}

/// Deletes or moves messages, given by offset and id.
fn remove(queue: &str, messages: &[(u64, u64)], to_queue: Option<&str>) -> Command {
    let named = |&(offset, id): &(u64, u64)| MessageRef {
        offset: Offset(offset),
        message: MessageId(id),
    };
    Command::RemoveMessages(RemoveMessages {
        namespace: "default".into(),
        queue: queue.into(),
        messages: messages.iter().map(named).collect(),
        to_queue: to_queue.map(Into::into),
    })
}

fn removed(outcomes: &[Removal]) -> Outcome {
    let outcomes = outcomes.to_vec();
    Outcome::Removed { outcomes }
}

/// Replaces a message of the first queue, `q`, with one of this size.
fn replace((offset, id): (u64, u64), bytes: u64) -> Command {
    let Command::Publish(mut new) = publish("q", 1) else {
        unreachable!("a publish is one");
    };
    new.runs[0].bytes = bytes;
    new.takes = Some(Taken::Message(MessageAt {
        queue: QueueId(1),
        offset: Offset(offset),
        message: MessageId(id),
    }));
    Command::Publish(new)
}

fn messages(script: &Script, queue: &str) -> Vec<Peeked> {
    script
        .state
        .peek(script.queue(queue).id, None, Offset(0), 99)
}

const ALL: [(u64, u64); 4] = [(0, 1), (1, 2), (2, 3), (3, 4)];

#[test]
fn all_but_leased_messages_are_deleted_and_only_once() {
    use Removal::{Done, InFlight, NotFound};
    let mut script = one_in_each_state(impatient());
    assert_eq!(
        script.run(remove("q", &[(3, 3), (9, 10)], None)),
        removed(&[NotFound; 2])
    );
    assert_eq!(
        script.run(remove("q", &ALL, None)),
        removed(&[Done, Done, InFlight, Done])
    );
    assert_eq!(script.trace, ["q1 0-1 #1 Deleted", "q1 3 #4 Deleted"]);
    assert_eq!(script.counts("q"), [0, 0, 1, 0]);
    let again = removed(&[NotFound, NotFound, InFlight, NotFound]);
    assert_eq!(script.run(remove("q", &ALL, None)), again);
}

#[test]
fn moved_messages_are_ready_with_their_ids_and_histories_and_without_failures() {
    let mut script = one_in_each_state(impatient());
    script.run(remove("q", &ALL, Some("other")));
    assert_eq!(script.trace[2], "q1 3 #4 moved to q2 2");
    assert_eq!(script.counts("other"), [3, 0, 0, 0]);
    let moved = messages(&script, "other");
    let told = moved.iter().map(|m| {
        (
            m.message_id.0,
            m.deaths.len(),
            m.delivery_count,
            m.failures.is_some(),
        )
    });
    assert_eq!(
        told.collect::<Vec<_>>(),
        [(1, 1, 0, false), (2, 0, 0, false), (4, 0, 0, false)]
    );

    // A message that is moved back to the queue where it failed no longer counts as a dead letter.
    script.run(remove("other", &[(0, 1)], Some("q")));
    assert_eq!(script.counts("q"), [1, 0, 1, 0]);
    assert_eq!(
        script.state.dead_letters(QueueId(1), Offset(0), 9, 9),
        (vec![], None)
    );
}

#[test]
fn a_full_target_takes_nothing_and_gives_nothing_up() {
    use Removal::{Done, InFlight, TargetFull};
    for overflow in [Overflow::RejectPublish, Overflow::DropHead] {
        let mut script = one_in_each_state(QueueSettings {
            max_bytes: Some(25),
            overflow,
            ..impatient()
        });
        let outcome = script.run(remove("q", &ALL, Some("other")));
        assert_eq!(outcome, removed(&[Done, Done, InFlight, TargetFull]));
        assert_eq!(
            (script.counts("q"), script.counts("other")),
            ([1, 0, 1, 0], [2, 0, 0, 0])
        );
    }
}

#[test]
fn a_removal_names_some_messages_and_another_queue_that_exists() {
    let mut script = one_in_each_state(impatient());
    let mut field = |command| match script.refused(command) {
        Rejection::InvalidField { field, .. } => field.into(),
        Rejection::QueueNotFound { queue, .. } => queue,
        other => panic!("{other:?}"),
    };
    assert_eq!(field(remove("q", &[], None)), "messages");
    assert_eq!(field(remove("q", &[(0, 1); 1_001], None)), "messages");
    assert_eq!(field(remove("q", &ALL, Some("q"))), "to_queue");
    assert_eq!(field(remove("q", &ALL, Some("none"))), "none");
}

#[test]
fn all_but_leased_messages_are_replaced_and_only_once() {
    let mut script = one_in_each_state(impatient());
    for old in [ALL[0], ALL[1], ALL[3]] {
        script.run(replace(old, 10));
    }
    let ids: Vec<u64> = messages(&script, "q")
        .iter()
        .map(|m| m.message_id.0)
        .collect();
    assert_eq!(ids, [3, 5, 6, 7]);
    for old in ALL {
        assert_eq!(script.refused(replace(old, 10)), Rejection::MessageNotFound);
    }
}

#[test]
fn a_queue_over_its_limit_takes_a_replacement_that_does_not_make_it_fuller() {
    let mut script = Script::newest();
    let small = QueueSettings {
        max_bytes: Some(15),
        ..impatient()
    };
    script.run(create("q", small));
    script.run(create("source", dead_to("q", 1)));
    script.run(publish("source", 2));
    script.work("source", 1, SettleKind::Reject, "");
    script.work("source", 1, SettleKind::Reject, "");
    assert_eq!(script.queue("q").bytes, 20);

    let is_stored =
        |outcome| matches!(outcome, Outcome::Published { refused, .. } if refused.is_empty());
    assert!(!is_stored(script.run(replace((0, 1), 11))));
    assert!(is_stored(script.run(replace((0, 1), 10))));
    assert_eq!(script.queue("q").bytes, 20);
}
