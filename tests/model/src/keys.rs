//! Order by key: each message knows its place in the line of its key.

use std::collections::BTreeSet;

use ticketrail_core::{DeathReason, KeyHash, Offset, OnKeyFailure, QueueId, WallTime};

use super::settings::is_next_alone;
use super::state::{Message, Model, Phase, Queue};

/// Where a message is in the line of its key. A line is sorted by this, and then by offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LineRank {
    /// The first one.
    Head,
    /// It was granted behind another one, for the first time under this fence.
    Follower(u64),
    /// Any other.
    Behind,
}

impl Message {
    /// It is the first one of a line.
    pub fn is_head(&self) -> bool {
        self.place == Some(LineRank::Head)
    }

    /// It is ready, and waits for an earlier message of its key.
    pub fn is_aside(&self) -> bool {
        self.is_ready() && self.place.is_some_and(|place| place != LineRank::Head)
    }

    /// It is parked, and may go to the dead-letter target by itself.
    pub(super) fn waits_for_target(&self) -> bool {
        self.is_parked() && !self.holds_key()
    }

    /// It is parked, and stays in its line.
    pub fn holds_key(&self) -> bool {
        self.is_parked() && self.place.is_some()
    }
}

impl Queue {
    /// The line of a key, from its head on. Empty if the key is free.
    pub fn line_of(&self, key: KeyHash) -> Vec<&Message> {
        let line = self.messages.iter();
        let line = line.filter(|m| m.key == Some(key) && m.place.is_some());
        let mut line: Vec<&Message> = line.collect();
        line.sort_by_key(|m| (m.place, m.offset));
        line
    }

    /// The keys that are busy.
    pub fn keys(&self) -> BTreeSet<KeyHash> {
        let in_line = self.messages.iter().filter(|m| m.place.is_some());
        in_line
            .filter_map(|m| m.key)
            .chain(self.owned.iter().copied())
            .collect()
    }

    pub(super) fn is_busy(&self, key: KeyHash) -> bool {
        let mut messages = self.messages.iter();
        self.owned.contains(&key) || messages.any(|m| m.key == Some(key) && m.place.is_some())
    }

    /// A message joins its line, if it has a key and is not in it.
    pub(super) fn join_line(&mut self, offset: Offset) {
        let is_ordered = !self.settings.ignore_keys;
        let message = self.message_mut(offset);
        let (Some(key), None, true) = (message.key, message.place, is_ordered) else {
            return;
        };
        self.message_mut(offset).place = Some(match self.is_busy(key) {
            true => LineRank::Behind,
            false => LineRank::Head,
        });
    }

    /// A line that has lost its head gets the next one.
    pub(super) fn move_up(&mut self, key: KeyHash) {
        let line = self.line_of(key);
        let Some(first) = line
            .first()
            .filter(|m| !m.is_head() && !self.owned.contains(&key))
        else {
            return;
        };
        let (offset, alone) = (first.offset, is_next_alone(&self.settings, first));
        let head = self.message_mut(offset);
        head.place = Some(LineRank::Head);
        if head.is_ready() {
            head.alone = alone;
            self.became_ready = true;
        }
    }

    /// Removes many messages, one after the other.
    pub(super) fn take_all(&mut self, offsets: &[Offset]) {
        // The order matters only for those with a key, and the others may be a hundred thousand.
        let has_key = |at: &Offset| self.message(*at).is_some_and(|m| m.key.is_some());
        let (keyed, others): (Vec<Offset>, Vec<Offset>) =
            offsets.iter().copied().partition(has_key);
        let others = BTreeSet::from_iter(others);
        self.messages.retain(|m| !others.contains(&m.offset));
        for offset in keyed {
            self.take(offset);
        }
    }
}

impl Model {
    /// Parks a message. It holds its key, or leaves its line.
    pub(super) fn park(&mut self, id: QueueId, offset: Offset, reason: DeathReason, at: WallTime) {
        let queue = self.queue_mut(id);
        let has_failed = matches!(reason, DeathReason::Rejected | DeathReason::MaxDeliveries);
        let holds = has_failed && queue.settings.on_key_failure == OnKeyFailure::Hold;
        let message = queue.message_mut(offset);
        message.phase = Phase::Parked { reason, at };
        message.expendable = Default::default();
        message.until_done = None;
        let (Some(key), Some(place)) = (message.key, message.place) else {
            return;
        };
        if holds && place != LineRank::Behind {
            return self.reached(match place {
                LineRank::Head => "key held by its head",
                _ => "key held by a follower",
            });
        }
        message.place = None;
        queue.move_up(key);
    }

    /// A publish has taken a held message out of a work queue, and stored its own from the offset `from` on.
    pub(super) fn fill_place(&mut self, id: QueueId, held: &Message, from: Offset) {
        let queue = self.queue_mut(id);
        let mut new = queue.messages.iter_mut().filter(|m| m.offset >= from);
        if let Some(heir) = new.find(|m| m.key == held.key && m.is_ready()) {
            heir.place = held.place;
            let offset = heir.offset;
            self.reached("replaced in its place in the line");
            self.make_ready(id, offset);
        }
        if let Some(key) = held.key {
            self.queue_mut(id).move_up(key);
        }
    }
}
