//! Keys, deduplication and transactions with any values in any field.

use ticketrail_core::command::{Command, Publish, Transact};
use ticketrail_core::{Deduplication, DeduplicationHash, KeyHash, OnKeyFailure, limits};

use super::super::dice::Dice;
use super::wild::{coin, name, number, publish, settle, small};

/// Most have the shape of a transaction, or nearly none would be judged.
pub(super) fn transaction(dice: &mut Dice) -> Command {
    let (mut settle, mut publish) = (settle(dice), publish(dice));
    let (mut namespace, request) = (name(dice), publish.request);
    if !dice.one_in(4) {
        namespace.clone_from(&publish.namespace);
        (publish.producer, publish.request, publish.takes) = (None, None, None);
        (publish.atomic, settle.session) = (true, None);
        settle.ranges.iter_mut().for_each(|range| range.count = 1);
    }
    Command::Transact(Transact {
        namespace,
        request,
        settle,
        publish,
    })
}

/// Now and then keys and ids, mostly as many as there are messages.
pub(super) fn add_lists(dice: &mut Dice, publish: &mut Publish) {
    // The model gives each message its own size, so those of a run must be equal.
    if publish.runs.iter().any(|run| run.bytes == u64::MAX) {
        return;
    }
    let messages: u64 = publish.runs.iter().map(|run| u64::from(run.count)).sum();
    let length = |dice: &mut Dice| match dice.below(12) {
        0 => number(dice).min(2_000),
        1..=4 => messages.min(2_000),
        _ => 0,
    };
    let keys = (0..length(dice)).map(|_| dice.maybe(2, number).map(KeyHash::new));
    publish.keys = keys.collect();
    let id = |number: u64| DeduplicationHash::new(number.into());
    let ids = (0..length(dice)).map(|_| dice.maybe(2, number).map(id));
    publish.deduplication_ids = ids.collect();
}

pub(super) fn key_prefetch(dice: &mut Dice) -> u32 {
    dice.maybe(3, small).unwrap_or(1)
}

pub(super) fn on_key_failure(dice: &mut Dice) -> OnKeyFailure {
    *dice.pick(&[OnKeyFailure::GoOn, OnKeyFailure::Hold])
}

pub(super) fn deduplication(dice: &mut Dice) -> Deduplication {
    *dice.pick(&[Deduplication::Window, Deduplication::UntilDone])
}

/// Tiny ones are not allowed.
pub(super) fn window(dice: &mut Dice) -> u64 {
    match coin(dice) {
        true => number(dice),
        false => limits::DEDUPLICATION_WINDOW_MS_MIN,
    }
}
