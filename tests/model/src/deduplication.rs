//! Deduplication ids: a list in each queue for its window, and a mark on each message that is not done.

use ticketrail_core::{DeduplicationHash, LeaseTime, MessageId, Offset, QueueId, limits};

use super::settings::window_ms;
use super::state::{Model, Queue};

/// An id that a queue remembers for its window.
#[derive(Clone, Copy, Debug)]
pub struct Remembered {
    /// The id.
    pub hash: DeduplicationHash,
    /// The message that was stored with it.
    pub message: MessageId,
    /// When its window ends.
    pub until: LeaseTime,
}

impl Queue {
    /// The ids that it remembers, each with its message.
    pub fn deduplication_ids(&self) -> impl Iterator<Item = (DeduplicationHash, MessageId)> {
        let window = self.window.iter().map(|id| (id.hash, id.message));
        let messages = self.messages.iter();
        window.chain(messages.filter_map(|m| Some((m.until_done?, m.id))))
    }
}

impl Model {
    /// A queue has just stored a message with an id. In a work queue it is at this offset.
    pub(super) fn remember_id(
        &mut self,
        id: QueueId,
        offset: Offset,
        hash: DeduplicationHash,
        message: MessageId,
    ) {
        let now = self.lease_now;
        let queue = self.queue_mut(id);
        match window_ms(&queue.settings) {
            Some(ms) => queue.window.push(Remembered {
                hash,
                message,
                until: now.plus_ms(ms),
            }),
            None => queue.message_mut(offset).until_done = Some(hash),
        }
    }

    /// Somebody is about to cancel, delete or purge these messages.
    pub(super) fn withdraw_ids(&mut self, id: QueueId, offsets: &[Offset]) {
        if self.version >= 4 {
            let queue = self.queue_mut(id);
            for offset in offsets {
                let message = queue.message_mut(*offset).id;
                queue.window.retain(|r| r.message != message);
            }
        }
    }

    /// Forgets the ids whose window is over, as many as one entry may.
    pub(super) fn forget_ids(&mut self) {
        let now = self.lease_now;
        let mut over: Vec<_> = self.windows().filter(|(until, ..)| *until <= now).collect();
        over.sort_unstable();
        over.truncate(limits::FORGOTTEN_IDS_PER_ENTRY_MAX);
        let Some(&last) = over.last() else { return };
        self.reached("window over");
        for (id, queue) in &mut self.queues {
            queue.window.retain(|r| (r.until, *id, r.message) > last);
        }
    }

    /// When an entry is due for the end of a window.
    pub(super) fn next_window_end(&self) -> Option<LeaseTime> {
        let (until, ..) = self.windows().min()?;
        Some(match until <= self.lease_now {
            true => self.lease_now,
            false => LeaseTime(until.0.next_multiple_of(limits::DEDUPLICATION_TICK_MS)),
        })
    }

    fn windows(&self) -> impl Iterator<Item = (LeaseTime, QueueId, MessageId)> {
        self.queues.values().flat_map(|queue| {
            let window = queue.window.iter();
            window.map(|r| (r.until, queue.id, r.message))
        })
    }
}
