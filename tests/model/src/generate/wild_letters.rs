//! Times, limits and work on dead letters with any values in any field.

use std::net::SocketAddr;

use ticketrail_core::command::{
    AdvanceJob, CancelDelayed, ChangeJob, Command, EndLeases, ForwardDeadLetters, Holder,
    JobChange, Letter, MessageAt, MessageRef, RemoveMessages, StartJob, Taken, Timing,
};
use ticketrail_core::{
    DeadLetter, JobId, JobPlace, JobTask, MessageId, Offset, Overflow, QueueId, Rate, SessionId,
    WallTime,
};

use super::super::dice::Dice;
use super::wild::{coin, name, number};

/// Any of the commands that have to do with dead letters, delays and leases of others.
pub(super) fn command(dice: &mut Dice) -> Command {
    match dice.below(13) {
        0 => Command::ForwardDeadLetters(ForwardDeadLetters {
            letters: letters(dice),
        }),
        1..=3 => Command::StartJob(StartJob {
            namespace: name(dice),
            queue: name(dice),
            task: task(dice),
            filter: vec![0; usize::try_from(dice.below(70_000)).expect("small")],
            rate: dice.maybe(4, rate),
        }),
        4 => Command::ChangeJob(ChangeJob {
            namespace: name(dice),
            job: JobId(number(dice)),
            change: *dice.pick(&[JobChange::Pause, JobChange::Resume, JobChange::Cancel]),
        }),
        5 => Command::CancelDelayed(CancelDelayed {
            namespace: name(dice),
            queue: dice.maybe(2, name),
            messages: (0..dice.below(4))
                .map(|_| MessageId(number(dice)))
                .collect(),
        }),
        6 => Command::EndLeases(EndLeases {
            namespace: name(dice),
            queue: name(dice),
            holder: dice.maybe(2, holder),
        }),
        7 => Command::RemoveMessages(RemoveMessages {
            namespace: name(dice),
            queue: name(dice),
            messages: (0..dice.below(4))
                .map(|_| MessageRef {
                    offset: Offset(number(dice)),
                    message: MessageId(number(dice)),
                })
                .collect(),
            to_queue: dice.maybe(2, name),
        }),
        _ => Command::AdvanceJob(AdvanceJob {
            job: JobId(number(dice)),
            from: place(dice),
            to: dice.maybe(2, place),
            letters: letters(dice),
        }),
    }
}

fn holder(dice: &mut Dice) -> Holder {
    match coin(dice) {
        true => Holder::Session(SessionId(number(dice).into())),
        false => Holder::Attempt(vec![0; usize::try_from(dice.below(200)).expect("small")]),
    }
}

fn task(dice: &mut Dice) -> JobTask {
    match dice.below(4) {
        0 => JobTask::Delete,
        1 => JobTask::Undo {
            job: JobId(number(dice)),
        },
        _ => JobTask::Redrive {
            to: dice.maybe(2, target),
        },
    }
}

/// Where dead letters go.
pub(super) fn target(dice: &mut Dice) -> DeadLetter {
    DeadLetter {
        exchange: if dice.one_in(3) {
            name(dice)
        } else {
            String::new()
        },
        routing_key: if dice.one_in(8) {
            None
        } else {
            Some(name(dice))
        },
    }
}

fn place(dice: &mut Dice) -> JobPlace {
    JobPlace {
        queue: QueueId(number(dice)),
        offset: Offset(number(dice)),
    }
}

/// Whose place a publish may take.
pub(super) fn taken(dice: &mut Dice) -> Taken {
    match coin(dice) {
        true => Taken::Letter(message(dice)),
        false => Taken::Message(message(dice)),
    }
}

/// Where a message may be.
fn message(dice: &mut Dice) -> MessageAt {
    MessageAt {
        queue: QueueId(number(dice)),
        offset: Offset(number(dice)),
        message: MessageId(number(dice)),
    }
}

fn letters(dice: &mut Dice) -> Vec<Letter> {
    let most = if dice.one_in(50) { 1_002 } else { 3 };
    let letters = (0..dice.below(most)).map(|_| Letter {
        at: message(dice),
        routing_key: name(dice),
        headers: (0..dice.below(3))
            .map(|_| (name(dice), name(dice).into_bytes()))
            .collect(),
        fields: super::filters::wild_fields(dice),
        routing: None,
        ttl_ms: None,
    });
    letters.collect()
}

/// When a message is ready, and for how long.
pub(super) fn timing(dice: &mut Dice) -> Timing {
    Timing {
        ttl_ms: dice.maybe(4, number),
        delay_ms: if dice.one_in(4) { number(dice) } else { 0 },
        deliver_at: dice.maybe(8, |dice| WallTime(number(dice))),
    }
}

/// What a queue does that holds too much.
pub(super) fn overflow(dice: &mut Dice) -> Overflow {
    match dice.below(3) {
        0 => Overflow::RejectPublish,
        1 => Overflow::DropHead,
        _ => Overflow::DeadLetterHead,
    }
}

/// How fast something is.
pub(super) fn rate(dice: &mut Dice) -> Rate {
    Rate(number(dice))
}

/// Where somebody calls from.
pub(super) fn client(dice: &mut Dice) -> Option<SocketAddr> {
    let port = u16::try_from(dice.below(1 << 16)).expect("16 bits");
    dice.maybe(2, |_| SocketAddr::from(([127, 0, 0, 1], port)))
}

/// Whether version 1 knows nothing of a command: then nobody proposes it.
pub(super) fn is_new(command: &Command) -> bool {
    matches!(
        command,
        Command::ForwardDeadLetters(_)
            | Command::StartJob(_)
            | Command::AdvanceJob(_)
            | Command::ChangeJob(_)
            | Command::CancelDelayed(_)
            | Command::EndLeases(_)
            | Command::RemoveMessages(_)
            | Command::DeleteProducer(_)
    )
}
