//! Tests of the dead letters of consumer groups: copies of stream messages that can be sent back to a single group.

use std::vec;

use crate::command::*;
use crate::stories::deduplication::{plain, with_keys};
use crate::stories::groups::{delete, of_first, parking};
use crate::stories::script::*;
use crate::stories::streams::*;
use crate::*;

/// Of the three messages of `s`, the group `g` has rejected the second and acknowledged the others. `other` is done with all.
fn with_rejected(settings: QueueSettings) -> Script {
    let mut script = Script::with_stream(for_ever(), &[]);
    script.run(group("g", StreamPosition::Earliest, settings));
    script.run(group("other", StreamPosition::Earliest, impatient()));
    script.run(create("dead", QueueSettings::default()));
    script.run(publish("s", 3));
    script.work(&of_s("other"), 3, SettleKind::Ack, "");
    script.read("g", 3);
    script.settle(vec![
        of_first(1, 1, 2, SettleKind::Reject),
        of_first(0, 1, 1, SettleKind::Ack),
        of_first(2, 1, 3, SettleKind::Ack),
    ]);
    script
}

fn undo(job: u64) -> JobTask {
    JobTask::Undo { job: JobId(job) }
}

#[test]
fn a_dead_letter_is_a_copy_that_knows_its_place_and_outlives_the_cut() {
    let mut script = with_rejected(dead_to("dead", 9));
    assert_eq!(script.look().len(), 3);
    script.run(purge("s", false));
    assert_eq!(script.live(), 1);
    assert_eq!(script.job("dead", redrive(None), 9), (0, 1));
    let letter = &script.receive("dead", 9, "a")[0];
    let death = &letter.deaths[0];
    assert_eq!(letter.first_message_id, MessageId(2));
    assert_eq!((&death.queue, death.offset), (&of_s("g"), Some(Offset(1))));
    assert_eq!(death.routing_key, "s");
}

#[test]
fn a_redriven_letter_is_ready_at_its_old_place_for_its_group_alone() {
    let mut script = with_rejected(dead_to("dead", 9));
    script.run(publish("s", 1));
    assert_eq!(script.job("dead", redrive(None), 9), (1, 0));
    assert_eq!(script.queue(&of_s("g")).counters.redriven_in, 1);
    assert_eq!((script.kept(), script.read("other", 9)), ((0, 4), vec![3]));
    let grants = script.receive(&of_s("g"), 9, "a");
    let told = |grant: &Grant| {
        (
            grant.first_offset.0,
            grant.delivery_count,
            grant.deaths.len(),
        )
    };
    assert_eq!([told(&grants[0]), told(&grants[1])], [(1, 1, 1), (3, 1, 0)]);
    script.settle(vec![of_first(1, 1, 4, SettleKind::Reject)]);
    assert_eq!(script.receive("dead", 9, "b")[0].deaths[0].count, 2);
    script.run(seek("other", 1));
    assert_eq!(
        in_words(&script.receive(&of_s("other"), 2, "c")),
        ["1-2@5 x1"]
    );
}

#[test]
fn a_letter_stays_if_its_group_has_the_message_again_or_is_gone() {
    let mut script = with_rejected(dead_to("dead", 9));
    script.run(seek("g", 0));
    assert_eq!(script.job("dead", redrive(None), 9), (0, 1));
    script.read("g", 3);
    assert_eq!(script.job("dead", redrive(None), 9), (0, 1));
    script.run(delete(&of_s("g")));
    assert_eq!(script.job("dead", redrive(None), 9), (0, 1));
    assert_eq!(
        (script.counts("dead"), script.kept()),
        ([1, 0, 0, 0], (0, 3))
    );
}

#[test]
fn an_undo_takes_a_letter_out_of_its_group_again() {
    let mut script = with_rejected(dead_to("dead", 9));
    script.job("dead", redrive(None), 9);
    assert_eq!(script.job("dead", undo(1), 9), (1, 0));
    assert_eq!(script.counts(&of_s("g")), [0; 4]);
    assert_eq!(script.job("dead", redrive(None), 9), (1, 0));
    assert_eq!(script.read("g", 9), [1]);
}

#[test]
fn what_is_parked_in_a_group_is_redriven_taken_back_and_deleted() {
    let mut script = with_rejected(parking());
    let name = &of_s("g");
    assert_eq!(script.job(name, redrive(None), 9), (1, 0));
    assert_eq!(script.counts(name), [1, 0, 0, 0]);
    assert_eq!(script.job(name, undo(1), 9), (1, 0));
    assert_eq!(script.counts(name), [0, 0, 0, 1]);
    assert_eq!(script.job(name, redrive(Some("dead")), 9), (1, 0));
    assert_eq!(
        (script.counts(name), script.counts("dead")),
        ([0; 4], [1, 0, 0, 0])
    );
    assert_eq!(script.job(name, undo(3), 9), (1, 0));
    assert_eq!(
        (script.counts(name), script.counts("dead")),
        ([0, 0, 0, 1], [0; 4])
    );
    assert_eq!(script.job(name, JobTask::Delete, 9), (1, 0));
    assert_eq!((script.counts(name), script.look().len()), ([0; 4], 3));
}

#[test]
fn a_parked_letter_is_replaced_and_the_stream_keeps_the_original() {
    let mut script = with_rejected(parking());
    let Command::Publish(mut corrected) = publish("s", 1) else {
        unreachable!("a publish is one");
    };
    corrected.takes = Some(Taken::Letter(MessageAt {
        queue: QueueId(2),
        offset: Offset(1),
        message: MessageId(2),
    }));
    script.run(Command::Publish(corrected));
    assert_eq!(
        (script.counts(&of_s("g")), script.kept()),
        ([1, 0, 0, 0], (0, 4))
    );
}

#[test]
fn what_is_parked_goes_with_the_cut_and_waits_for_no_target() {
    let mut script = with_rejected(dead_to("later", 9));
    script.run(purge("s", false));
    let group = script.queue(&of_s("g"));
    assert_eq!((group.parked, group.counters.cut, script.live()), (0, 1, 0));
    script.run(create("later", QueueSettings::default()));
    assert_eq!(script.counts("later"), [0; 4]);
}

#[test]
fn no_dead_letter_of_a_group_comes_to_its_own_stream() {
    let settings = QueueSettings {
        dead_letter: Some(DeadLetter {
            exchange: "x".into(),
            routing_key: None,
        }),
        ..QueueSettings::default()
    };
    let mut script = with_rejected(settings);
    let own = script.refused(group("h", StreamPosition::Latest, dead_to("s", 9)));
    assert!(
        matches!(own, Rejection::InvalidField { field, .. } if field == "settings.dead_letter")
    );
    script.run(Command::CreateExchange(CreateExchange {
        namespace: "default".into(),
        exchange: "x".into(),
        settings: ExchangeSettings {
            kind: ExchangeType::Fanout,
            alternate_exchange: None,
            auto_delete: false,
            rabbitmq_rules: false,
        },
    }));
    for (queue, moved) in [("s", 0), ("dead", 1)] {
        script.run(Command::CreateBinding(CreateBinding {
            namespace: "default".into(),
            binding: Binding {
                exchange: "x".into(),
                to: Destination::Queue(queue.into()),
                rule: BindingRule::default(),
            },
        }));
        let letters = vec![letter(MessageAt {
            queue: QueueId(2),
            offset: Offset(1),
            message: MessageId(2),
        })];
        let forwarded = script.run(Command::ForwardDeadLetters(ForwardDeadLetters { letters }));
        let left = 1 - moved;
        assert_eq!(forwarded, Outcome::Moved { moved, left });
    }
    assert_eq!(
        (script.kept(), script.counts("dead")),
        ((0, 3), [1, 0, 0, 0])
    );
}

/// A publish that replaces a dead letter in the queue `dead` with a corrected message for the group `g`.
fn correction(offset: u64, id: u64) -> Command {
    Command::Publish(Publish {
        takes: Some(Taken::Letter(MessageAt {
            queue: QueueId(4),
            offset: Offset(offset),
            message: MessageId(id),
        })),
        ..plain(&of_s("g"), 1)
    })
}

#[test]
fn a_letter_in_a_dead_letter_queue_is_corrected_for_its_group_alone() {
    let mut script = with_rejected(dead_to("dead", 9));
    let name = &of_s("g");
    let waiting = |script: &Script| {
        let first = &script.state.peek(QueueId(2), None, Offset(0), 9)[0];
        (
            first.offset.0,
            first.message_id.0,
            script.queue("dead").ready,
        )
    };
    script.run(correction(0, 2));
    assert_eq!(waiting(&script), (1, 4, 0));
    script.work(name, 1, SettleKind::Reject, "");
    assert_eq!(script.job("dead", redrive(None), 9), (1, 0));
    assert_eq!(waiting(&script), (1, 4, 0));
    script.work(name, 1, SettleKind::Reject, "");
    script.run(correction(2, 4));
    assert_eq!(waiting(&script), (1, 5, 0));
    script.work(name, 1, SettleKind::Ack, "");
    assert_eq!((script.counts(&of_s("other")), script.live()), ([0; 4], 3));
}

#[test]
fn a_letter_whose_place_is_cut_or_replayed_is_not_corrected_and_stays() {
    for change in [purge("s", false), seek("g", 0)] {
        let mut script = with_rejected(dead_to("dead", 9));
        script.run(change);
        let refusal = script.refused(correction(0, 2));
        assert!(matches!(
            refusal,
            Rejection::InvalidField {
                field: "routing_key",
                ..
            }
        ));
    }
}

#[test]
fn a_group_skips_one_failing_message_and_its_key_goes_on() {
    let mut script = Script::with_stream(for_ever(), &["g", "other"]);
    let skip = |offset| {
        Command::RemoveMessages(RemoveMessages {
            namespace: "default".into(),
            queue: of_s("g"),
            messages: vec![MessageRef {
                offset: Offset(offset),
                message: MessageId(offset + 1),
            }],
            to_queue: None,
        })
    };
    let removed = |outcome| Outcome::Removed {
        outcomes: vec![outcome],
    };
    script.store_all(with_keys("s", [7, 7, 8]));
    let refusal = script.refused(skip(0));
    assert!(matches!(
        refusal,
        Rejection::InvalidField {
            field: "messages.offset",
            ..
        }
    ));
    assert_eq!(script.read("g", 9), [0, 2]);
    assert_eq!(script.run(skip(0)), removed(Removal::InFlight));
    let nack = SettleKind::Nack {
        delay_ms: Some(9_000),
    };
    script.settle(vec![
        of_first(0, 1, 1, nack),
        of_first(2, 1, 2, SettleKind::Ack),
    ]);
    assert_eq!(script.run(skip(0)), removed(Removal::Done));
    assert_eq!(script.run(skip(0)), removed(Removal::NotFound));
    assert_eq!(script.read("g", 9), [1]);
    assert_eq!(script.read("other", 9), [0, 2]);
}
