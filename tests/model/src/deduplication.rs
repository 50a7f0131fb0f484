//! Deduplication ids: a list in each queue for its window, and a mark on each message that is not done.

use ticketrail_core::outcome::Rejection;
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
    /// Refuses a new id in these queues, after its command has added so many. Only a quota is within reach.
    pub(super) fn check_quota_of_ids(
        &self,
        queues: &[QueueId],
        added: usize,
    ) -> Result<(), Rejection> {
        let Some(first) = queues.first().map(|id| &self.queues[id]) else {
            return Ok(());
        };
        let (quota, used) = self.quota(&first.namespace).unwrap_or_default();
        let (limit, new) = (quota.max_deduplication_ids, added + queues.len());
        let own = queues
            .iter()
            .map(|id| self.queues[id].deduplication_ids().count());
        let all = used.deduplication_ids as usize + new;
        if limit == 0 || self.is_within(limit, all, || own.sum::<usize>() + new) {
            return Ok(());
        }
        Err(Rejection::TooManyDeduplicationIds {
            queue: first.name.clone(),
            window_ms: window_ms(&first.settings),
            limit,
            of_namespace: true,
        })
    }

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
