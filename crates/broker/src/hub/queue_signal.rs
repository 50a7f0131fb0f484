//! The signal that wakes a long poll.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use ticketrail_core::QueueId;
use tokio::sync::Notify;
use tokio::sync::futures::Notified;

use super::Hub;

/// Wakes a long poll when its queue may have messages. Dropping it unregisters the poll.
pub(crate) struct QueueSignal<'a> {
    hub: &'a Hub,
    queue: QueueId,
    signal: Arc<Notify>,
    is_second: bool,
}

impl<'a> QueueSignal<'a> {
    pub(crate) fn of(hub: &'a Hub, queue: QueueId) -> Self {
        Self {
            hub,
            queue,
            signal: hub.poll(queue),
            is_second: false,
        }
    }

    /// Creates an additional signal for a long poll that already has one. Metrics still count the poll only once.
    pub(crate) fn second(hub: &'a Hub, queue: QueueId) -> Self {
        let mut signal = Self::of(hub, queue);
        signal.is_second = true;
        hub.second_signals.fetch_add(1, Ordering::Relaxed);
        signal
    }

    /// Resolves when the queue is signalled after this call, even before the first poll. Call it before looking at the state, so that nothing is missed.
    pub(crate) fn notified(&self) -> Notified<'_> {
        self.signal.notified()
    }
}

impl Drop for QueueSignal<'_> {
    fn drop(&mut self) {
        if self.is_second {
            self.hub.second_signals.fetch_sub(1, Ordering::Relaxed);
        }
        self.hub.unpoll(self.queue, &self.signal);
    }
}
