//! The parts of a node's memory limit that clients' requests and answers may take, on all protocols together.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::Notify;

use super::bound::Bound;
use super::budget::Budget;
use super::cap::Cap;
use crate::input::limits::ANSWER_BYTES_MAX;

/// The memory that no part may count on: the program, the caches of the log and the checkpoint, and the connections themselves.
const NODE_BYTES: u64 = 192 << 20;

/// The budgets that follow the memory limit. They are apart so that publishes and unread answers take nothing that acks, commits and
/// operators' calls need, and so that nobody waits for a budget of which it holds a share.
#[derive(Debug)]
pub struct ClientMemory {
    pub(super) arriving_publishes: Budget,
    pub(super) arriving_calls: Budget,
    /// Decoded requests that are much larger than their frames, until they are answered.
    pub large_calls: Budget,
    /// The same, for calls that may wait long.
    pub waiting_calls: Budget,
    /// Requests that a client can keep here for ever, such as those of open transactions. So nobody may wait for it.
    pub(super) held: Cap,
    /// Answers whose size depends on the state, until their clients have read them.
    pub answers: Budget,
    /// Answers that wait for the disk. They take a share of `answers`, too.
    pub(super) answers_from_disk: Budget,
    /// What connections have read, and no budget counts.
    pub input: Arc<Buffers>,
    /// What connections cannot write yet, and no budget counts.
    pub output: Arc<Buffers>,
}

/// The sum of bytes that are in memory before anybody could ask. While it is full, connections prepare no deliveries and read less ahead, and
/// stalled ones are closed.
#[derive(Debug)]
pub struct Buffers {
    used: AtomicU64,
    max: u64,
    room: Notify,
}

/// One buffer's bytes, which count in [`Buffers`] until this is dropped.
#[derive(Debug)]
pub struct BufferShare {
    all: Arc<Buffers>,
    bytes: u64,
}

impl ClientMemory {
    pub(super) fn new(memory_bytes_max: u64) -> Self {
        let for_clients = memory_bytes_max.saturating_sub(NODE_BYTES);
        let part = |part: u64| u32::try_from(for_clients / part).unwrap_or(u32::MAX);
        let of_answers = |size: u32| Budget::new(size.max(ANSWER_BYTES_MAX as u32));
        Self {
            arriving_publishes: Budget::new(part(8)),
            arriving_calls: Budget::new(part(16)),
            large_calls: Budget::new(part(16)),
            waiting_calls: Budget::new(part(16)),
            held: Cap::new(Bound::HeldBytes, part(8).into()),
            answers: of_answers(part(8)),
            answers_from_disk: of_answers(part(16)),
            input: Buffers::new(part(16)),
            output: Buffers::new(part(8)),
        }
    }

    /// The budget for a large request while it arrives.
    #[must_use]
    pub fn arriving(&self, publishes: bool) -> &Budget {
        match publishes {
            true => &self.arriving_publishes,
            false => &self.arriving_calls,
        }
    }
}

impl Buffers {
    fn new(max: u32) -> Arc<Self> {
        Arc::new(Self {
            used: AtomicU64::new(0),
            max: max.into(),
            room: Notify::new(),
        })
    }

    /// The share of a buffer that is still empty.
    #[must_use]
    pub fn share(self: &Arc<Self>) -> BufferShare {
        let all = Arc::clone(self);
        BufferShare { all, bytes: 0 }
    }

    /// Whether the buffers together have reached their bound.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.used.load(Ordering::Relaxed) >= self.max
    }

    /// Resolves once it is not full.
    pub async fn has_room(self: Arc<Self>) {
        loop {
            let notified = self.room.notified();
            if !self.is_full() {
                return;
            }
            notified.await;
        }
    }

    /// How much is used, and the bound.
    pub(super) fn level(&self) -> (u64, u64) {
        (self.used.load(Ordering::Relaxed), self.max)
    }
}

impl BufferShare {
    /// The sum that it adds to.
    #[must_use]
    pub fn all(&self) -> &Arc<Buffers> {
        &self.all
    }

    /// Records the buffer's size.
    pub fn set(&mut self, bytes: usize) {
        let change = (bytes as u64).wrapping_sub(std::mem::replace(&mut self.bytes, bytes as u64));
        if change != 0 {
            let before = self.all.used.fetch_add(change, Ordering::Relaxed);
            if before >= self.all.max && before.wrapping_add(change) < self.all.max {
                self.all.room.notify_waiters();
            }
        }
    }
}

impl Drop for BufferShare {
    fn drop(&mut self) {
        self.set(0);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test]
    async fn those_who_wait_go_on_when_a_buffer_shrinks_or_is_dropped() {
        let all = Buffers::new(100);
        let (mut one, mut other) = (all.share(), all.share());
        one.set(70);
        other.set(70);
        let mut room = Arc::clone(&all).has_room().boxed();
        assert!(room.as_mut().now_or_never().is_none());
        one.set(30);
        assert!(room.as_mut().now_or_never().is_none());
        drop(other);
        assert!(room.now_or_never().is_some());
        assert_eq!(all.level(), (30, 100));
    }
}
