//! Streams and groups with any values in any field.

use ticketrail_core::command::{Command, CreateGroup, CreateQueue, SeekGroup, StreamPosition};
use ticketrail_core::{Offset, QueueKind, QueueSettings, join_group, limits};

use super::super::dice::Dice;
use super::wild::{coin, name, number, settings};

/// Half of them have no settings but those of their kind, or nearly none would be made.
pub(super) fn command(dice: &mut Dice) -> Command {
    let namespace = likely(dice, "default");
    match dice.below(3) {
        0 => Command::CreateQueue(CreateQueue {
            namespace,
            queue: likely(dice, "a"),
            settings: QueueSettings {
                kind: QueueKind::Stream,
                max_age_ms: dice.maybe(2, age),
                max_messages: dice.maybe(3, number),
                max_bytes: dice.maybe(3, number),
                partitions: dice.maybe(2, super::wild_kafka::partitions),
                ..dice.maybe(2, settings).unwrap_or_default()
            },
        }),
        1 => Command::CreateGroup(CreateGroup {
            namespace,
            stream: likely(dice, "a"),
            group: likely(dice, "b"),
            start: position(dice),
            settings: dice.maybe(2, settings).unwrap_or_default(),
        }),
        _ => Command::SeekGroup(SeekGroup {
            namespace,
            name: likely(dice, &join_group("a", "b")),
            to: position(dice),
            keeps_pending: dice.one_in(2),
        }),
    }
}

/// Tiny ones are not allowed.
pub(super) fn age(dice: &mut Dice) -> u64 {
    match coin(dice) {
        true => number(dice),
        false => limits::AGE_MS_MIN,
    }
}

pub(super) fn likely(dice: &mut Dice, usual: &str) -> String {
    dice.maybe(3, name).unwrap_or_else(|| usual.to_owned())
}

fn position(dice: &mut Dice) -> StreamPosition {
    match dice.below(4) {
        0 => StreamPosition::Earliest,
        1 => StreamPosition::Latest,
        _ => StreamPosition::Offset(Offset(number(dice))),
    }
}
