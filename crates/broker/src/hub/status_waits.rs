//! Wakes the calls that wait for a message to end.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use ticketrail_core::{Happened, MovedTo, Offset, QueueId, Traced};
use tokio::sync::Notify;
use tokio::sync::futures::Notified;

use crate::runtime::lock;

/// The messages for which calls on this node wait.
#[derive(Default)]
pub(crate) struct StatusWaits {
    signals: Mutex<BTreeMap<(QueueId, Offset), Arc<Notify>>>,
    /// Whether there are any signals, so that an entry takes no lock while nobody waits.
    is_any: AtomicBool,
}

/// One call's wait for a message. Dropping it ends the wait.
pub(crate) struct StatusWait<'a> {
    waits: &'a StatusWaits,
    key: (QueueId, Offset),
    /// `None` only while this is dropped.
    signal: Option<Arc<Notify>>,
}

impl StatusWaits {
    pub(crate) fn wait(&self, at: MovedTo) -> StatusWait<'_> {
        let (key, mut signals) = ((at.queue, at.offset), lock(&self.signals));
        self.is_any.store(true, Ordering::Release);
        StatusWait {
            waits: self,
            key,
            signal: Some(Arc::clone(signals.entry(key).or_default())),
        }
    }

    /// Signals the messages that an entry has ended or moved.
    pub(super) fn applied(&self, trace: &[Traced]) {
        if !self.is_any.load(Ordering::Acquire) {
            return;
        }
        let signals = lock(&self.signals);
        for traced in trace {
            if let Happened::Delivered { .. } | Happened::Released = traced.what {
                continue;
            }
            let (queue, first) = (traced.queue, traced.first_offset);
            let range = (queue, first)..(queue, first.plus(traced.count.into()));
            signals
                .range(range)
                .for_each(|(_, signal)| signal.notify_waiters());
        }
    }
}

impl StatusWait<'_> {
    /// Resolves when the message is signalled after this call. Call it before looking at the state, so that nothing is missed.
    /// A purge, a deleted queue and a snapshot signal nothing.
    pub(crate) fn notified(&self) -> Notified<'_> {
        self.signal.as_ref().expect("only drop takes it").notified()
    }
}

impl Drop for StatusWait<'_> {
    fn drop(&mut self) {
        let mut signals = lock(&self.waits.signals);
        // Let go of the signal under the lock, or two calls that end together could each leave it to the other.
        self.signal = None;
        if signals
            .get(&self.key)
            .is_some_and(|signal| Arc::strong_count(signal) == 1)
        {
            signals.remove(&self.key);
        }
        self.waits
            .is_any
            .store(!signals.is_empty(), Ordering::Release);
    }
}
