//! What a long poll waits for.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use ticketrail_core::QueueId;
use tokio::sync::Notify;
use tokio::sync::futures::Notified;

use super::Hub;

/// A queue's bell, given back however the wait ends.
pub(crate) struct Bell<'a> {
    hub: &'a Hub,
    queue: QueueId,
    bell: Arc<Notify>,
    is_second: bool,
}

impl<'a> Bell<'a> {
    pub(crate) fn of(hub: &'a Hub, queue: QueueId) -> Self {
        Self {
            hub,
            queue,
            bell: hub.poll(queue),
            is_second: false,
        }
    }

    /// Another one for a long poll that has a bell already, and is counted once.
    pub(crate) fn second(hub: &'a Hub, queue: QueueId) -> Self {
        let mut bell = Self::of(hub, queue);
        bell.is_second = true;
        hub.second_bells.fetch_add(1, Ordering::Relaxed);
        bell
    }

    /// Resolves when it rings after this call, even before the first poll. Call it before looking at the state, so that nothing is missed.
    pub(crate) fn rung(&self) -> Notified<'_> {
        self.bell.notified()
    }
}

impl Drop for Bell<'_> {
    fn drop(&mut self) {
        if self.is_second {
            self.hub.second_bells.fetch_sub(1, Ordering::Relaxed);
        }
        self.hub.unpoll(self.queue, &self.bell);
    }
}
