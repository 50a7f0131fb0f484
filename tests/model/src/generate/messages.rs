//! Reasons of failures, and what an operator does to single messages.

use ticketrail_core::command::{
    Command, MessageAt, MessageRef, Publish, PublishRun, RemoveMessages, Taken, Timing, Transact,
};
use ticketrail_core::version::SINGLE_MESSAGES;
use ticketrail_core::{MessageId, Offset, limits};

use super::super::dice::Dice;
use super::super::state::{Model, Queue};
use super::Generator;

impl Generator {
    /// The command, with reasons if it settles. Those are sent in every version.
    pub(super) fn with_reasons(&mut self, mut command: Command) -> Command {
        let dice = &mut self.message_dice;
        if let Command::Settle(settle) | Command::Transact(Transact { settle, .. }) = &mut command {
            settle.reasons = (0..dice.below(4)).map(|_| reason(dice)).collect();
            for range in &mut settle.ranges {
                range.reason = *dice.pick(&[None, Some(0), Some(0), Some(1), Some(2)]);
            }
        }
        command
    }

    /// Now and then a deletion, a move or a replacement.
    pub(super) fn operator(&mut self, model: &Model) -> Option<Command> {
        let dice = &mut self.message_dice;
        if model.version < SINGLE_MESSAGES || !dice.one_in(15) {
            return None;
        }
        let queues = model.queues.values();
        let queues: Vec<&Queue> = queues.filter(|q| !q.messages.is_empty()).collect();
        if queues.is_empty() {
            return None;
        }
        let queue = *dice.pick(&queues);
        Some(match dice.one_in(3) {
            true => replacement(dice, queue),
            false => removal(dice, model, queue),
        })
    }
}

fn reason(dice: &mut Dice) -> String {
    match dice.below(8) {
        0 => String::new(),
        1 => "€".repeat(100),
        2..=4 => format!("order {} is unknown", dice.below(20)),
        _ => "timeout".to_owned(),
    }
}

/// Mostly a message that is there; else one that has left, or has another id.
fn some_message(dice: &mut Dice, queue: &Queue) -> MessageRef {
    let message = dice.pick(&queue.messages);
    let (before, further) = (u64::from(dice.one_in(8)), u64::from(dice.one_in(15)));
    MessageRef {
        offset: Offset(message.offset.0.saturating_sub(before)),
        message: MessageId(message.id.0 - before + further),
    }
}

fn removal(dice: &mut Dice, model: &Model, queue: &Queue) -> Command {
    let neighbours = model.queues.values();
    let neighbours = neighbours.filter(|other| other.namespace == queue.namespace);
    let mut names: Vec<&str> = neighbours.map(|other| other.name.as_str()).collect();
    names.extend(dice.one_in(10).then_some("none"));
    let most = limits::MOVED_PER_COMMAND_MAX as u64;
    let count = match dice.one_in(100) {
        true => *dice.pick(&[0, most, most + 1]),
        false => dice.between(1, 4),
    };
    Command::RemoveMessages(RemoveMessages {
        namespace: queue.namespace.clone(),
        queue: queue.name.clone(),
        messages: (0..count).map(|_| some_message(dice, queue)).collect(),
        to_queue: (!dice.one_in(3)).then(|| (*dice.pick(&names)).to_owned()),
    })
}

/// The new message is about as large as the old one, so that it matters whether the queue gets fuller.
fn replacement(dice: &mut Dice, queue: &Queue) -> Command {
    let MessageRef { offset, message } = some_message(dice, queue);
    let bytes = queue.message(offset).map_or(1, |old| old.bytes);
    let run = PublishRun {
        exchange: String::new(),
        routing_key: queue.name.clone(),
        priority: limits::PRIORITY_DEFAULT,
        count: 1,
        bytes: (bytes + dice.below(3)).saturating_sub(1),
        mandatory: true,
        timing: Timing {
            delay_ms: *dice.pick(&[0, 0, 2_000]),
            ..Timing::default()
        },
        options: Default::default(),
    };
    Command::Publish(Publish {
        namespace: queue.namespace.clone(),
        producer: None,
        atomic: true,
        runs: vec![run],
        takes: Some(Taken::Message(MessageAt {
            queue: queue.id,
            offset,
            message,
        })),
        request: None,
        keys: Vec::new(),
        deduplication_ids: Vec::new(),
        publisher: ticketrail_core::UserId::ANONYMOUS,
    })
}
