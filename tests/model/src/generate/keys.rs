//! Keys and deduplication ids. In an episode that has them, other commands are drawn as ever, and then get their part.

use ticketrail_core::command::{Command, Publish};
use ticketrail_core::version::KEYS;
use ticketrail_core::{
    Deduplication, DeduplicationHash, KeyHash, OnKeyFailure, QueueKind, QueueSettings, limits,
};

use super::super::dice::Dice;
use super::super::state::Model;
use super::Generator;

/// What an episode with keys is like.
#[derive(Clone, Copy, Debug)]
pub(super) struct KeyHabits {
    /// Keys to choose from.
    keys: u64,
    /// One in so many messages has no key.
    keyless: u64,
    /// Deduplication ids to choose from.
    ids: u64,
    /// One in so many publishes has ids.
    deduplicated: u64,
    /// One in so many consumers takes several of a key.
    eager: u64,
    /// One in so many queues holds the key of a message that it gives up.
    holding: u64,
    /// One in so many publishes and settles is a transaction instead.
    transacted: u64,
}

impl KeyHabits {
    pub(super) fn new(dice: &mut Dice) -> Self {
        Self {
            keys: *dice.pick(&[1, 2, 3, 8]),
            keyless: *dice.pick(&[2, 5, u64::MAX]),
            ids: *dice.pick(&[4, 20, 500]),
            deduplicated: *dice.pick(&[2, 6, u64::MAX]),
            eager: *dice.pick(&[1, 1, 2, u64::MAX]),
            holding: *dice.pick(&[1, 2, u64::MAX]),
            transacted: *dice.pick(&[3, 8, u64::MAX]),
        }
    }
}

impl Generator {
    /// The command with keys, ids and their settings, or a transaction in its place.
    pub(super) fn with_keys(&mut self, model: &Model, mut command: Command) -> Command {
        let is_early = model.version < KEYS;
        let Some(habits) = self.habits.keys else {
            return command;
        };
        if is_early && !self.dice.one_in(20) {
            return command;
        }
        let may_transact = match &command {
            Command::Publish(c) => c.takes.is_none(),
            Command::Settle(_) => true,
            _ => false,
        };
        if may_transact && self.dice.one_in(habits.transacted) {
            command = self.transaction(model);
        }
        match &mut command {
            Command::Publish(c) => self.add_keys(model, habits, c),
            Command::Transact(c) => self.add_keys(model, habits, &mut c.publish),
            Command::Receive(c) => c.key_prefetch = self.key_prefetch(habits),
            Command::AttachConsumer(c) => c.key_prefetch = self.key_prefetch(habits),
            Command::CreateQueue(c) => {
                let is_new = model.queue(&c.namespace, &c.queue).is_none();
                if is_new || self.dice.one_in(5) {
                    self.add_settings(habits, &mut c.settings, false);
                }
            }
            Command::CreateGroup(c) => self.add_settings(habits, &mut c.settings, true),
            Command::UpdateQueue(c) => {
                let queue = model.queue(&c.namespace, &c.queue);
                let mut new = queue.map(|q| q.settings.clone()).unwrap_or_default();
                self.add_settings(habits, &mut new, queue.is_some_and(|q| q.group.is_some()));
                let (dice, changes) = (&mut self.dice, &mut c.changes);
                changes.on_key_failure = dice.maybe(4, |_| new.on_key_failure);
                changes.deduplication = dice.maybe(4, |_| new.deduplication);
                changes.deduplication_window_ms = dice.maybe(4, |_| new.deduplication_window_ms);
            }
            _ => {}
        }
        command
    }

    fn add_keys(&mut self, model: &Model, habits: KeyHabits, c: &mut Publish) {
        let messages: u64 = c.runs.iter().map(|run| u64::from(run.count)).sum();
        let mut length = messages.min(limits::PUBLISH_MESSAGES_MAX as u64);
        if self.wrong() && self.dice.one_in(4) {
            length += 1;
        }
        let taken = c.takes.map(|taken| taken.at());
        let taken = taken.and_then(|at| model.queues.get(&at.queue)?.message(at.offset));
        let dice = &mut self.dice;
        // Neighbours often have one key, and what replaces a message mostly has that one's.
        let mut key = taken.and_then(|message| message.key);
        let sticks = taken.is_some() || dice.one_in(2);
        let next_key = |_| {
            if key.is_none() || !sticks || dice.one_in(4) {
                let other = KeyHash::new(dice.between(1, habits.keys));
                key = (!dice.one_in(habits.keyless)).then_some(other);
            }
            key
        };
        c.keys = (0..length).map(next_key).collect();
        if dice.one_in(8) {
            c.keys.clear();
        }
        if dice.one_in(habits.deduplicated) {
            let id = |_| {
                let id = DeduplicationHash::new(dice.between(1, habits.ids).into());
                (!dice.one_in(4)).then_some(id)
            };
            c.deduplication_ids = (0..length).map(id).collect();
        }
    }

    fn key_prefetch(&mut self, habits: KeyHabits) -> u32 {
        let most = limits::KEY_PREFETCH_MAX;
        match (self.wrong(), self.dice.one_in(habits.eager)) {
            (true, _) => *self.dice.pick(&[0, 1, most, most + 1]),
            (_, true) => *self.dice.pick(&[2, 3, 10]),
            _ => 1,
        }
    }

    /// Mostly those that such a queue may have.
    fn add_settings(&mut self, habits: KeyHabits, settings: &mut QueueSettings, is_group: bool) {
        let is_wrong = self.wrong();
        let is_work = settings.kind == QueueKind::Work;
        let dice = &mut self.dice;
        settings.on_key_failure = match (is_work || is_wrong) && dice.one_in(habits.holding) {
            true => OnKeyFailure::Hold,
            false => OnKeyFailure::GoOn,
        };
        let is_until_done = (is_work && !is_group || is_wrong) && dice.one_in(2);
        settings.deduplication = match is_until_done {
            true => Deduplication::UntilDone,
            false => Deduplication::Window,
        };
        let least = limits::DEDUPLICATION_WINDOW_MS_MIN;
        let most = limits::DEDUPLICATION_WINDOW_MS_MAX;
        let default = limits::DEDUPLICATION_WINDOW_MS_DEFAULT;
        settings.deduplication_window_ms = match is_wrong {
            true => dice.maybe(2, |dice| *dice.pick(&[0, least - 1, most, most + 1])),
            false if is_group || is_until_done || dice.one_in(4) => None,
            false => Some(*dice.pick(&[least, least, least + 777, default])),
        };
    }
}
