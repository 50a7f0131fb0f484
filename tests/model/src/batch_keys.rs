//! The keys of records, which a stream and its groups know only while they are loaded.

use ticketrail_core::command::{LoadKeys, UnloadKeys};
use ticketrail_core::{KeyHash, Offset, Outcome, QueueId};

use super::Answer;
use super::partitions::check_list;
use super::state::{Message, Model, Queue};

impl Queue {
    pub(super) fn waits_for_keys(&self) -> bool {
        let next = self.group.and_then(|group| self.message(group.position));
        next.is_some_and(|next| next.is_unloaded && self.ready(false)[0].offset == next.offset)
    }
}

impl Model {
    pub(super) fn load_keys(&mut self, c: &LoadKeys) -> Answer {
        check_list("keys", c.keys.len())?;
        for offset in self.kept_among(c.stream, c.first, c.keys.len()) {
            self.load_key(c.stream, offset, c.keys[(offset.0 - c.first.0) as usize]);
        }
        Ok(Outcome::Done)
    }

    /// Whether the key was unloaded.
    fn load_key(&mut self, stream: QueueId, offset: Offset, key: Option<KeyHash>) -> bool {
        let was_unloaded = self
            .stream(stream)
            .message(offset)
            .is_some_and(|m| m.is_unloaded);
        if was_unloaded {
            self.reached("key loaded");
            self.change_copies(stream, offset, |m| (m.key, m.is_unloaded) = (key, false));
            self.queue_mut(stream).became_ready = true;
        }
        was_unloaded
    }

    /// A letter returns to its place in a group, which has the letter's key if its own was unloaded.
    pub(super) fn load_key_of_letter(&mut self, group: QueueId, place: &Message) {
        let stream = self.queues[&group].group.expect("it is a group").stream;
        if self.load_key(stream, place.offset, place.key) {
            self.reached("key loaded by a letter");
        }
    }

    pub(super) fn unload_keys(&mut self, c: &UnloadKeys) -> Answer {
        check_list("count", c.count as usize)?;
        let offsets = self.kept_among(c.stream, c.first, c.count as usize);
        let needs_any = |id: &QueueId| offsets.iter().any(|at| self.queues[id].has_reached(*at));
        if self.groups_of(c.stream).iter().any(needs_any) {
            self.reached("keys that a group still needs");
            return Ok(Outcome::Done);
        }
        for offset in offsets {
            if self
                .stream(c.stream)
                .batch_of(offset)
                .is_some_and(|batch| batch.command.has_keys)
            {
                self.reached("key unloaded");
                self.change_copies(c.stream, offset, |m| (m.key, m.is_unloaded) = (None, true));
            }
        }
        Ok(Outcome::Done)
    }

    fn kept_among(&self, stream: QueueId, first: Offset, count: usize) -> Vec<Offset> {
        let kept = self.queues.get(&stream).into_iter().flat_map(Queue::kept);
        let range = first..first.plus(count as u64);
        kept.map(|m| m.offset)
            .filter(|at| range.contains(at))
            .collect()
    }

    /// Changes a message in its stream and in all groups that have it.
    pub(super) fn change_copies(
        &mut self,
        stream: QueueId,
        offset: Offset,
        change: impl Fn(&mut Message),
    ) {
        for holder in self.groups_of(stream).into_iter().chain([stream]) {
            let queue = self.queue_mut(holder);
            let copies = queue
                .stream
                .as_mut()
                .map_or(&mut queue.messages, |it| &mut it.kept);
            copies
                .iter_mut()
                .filter(|m| m.offset == offset)
                .for_each(&change);
        }
    }
}
