//! Wakes the members that wait for a rebalance, and the leader's task that loads keys.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use ticketrail_core::{QueueId, State};
use tokio::sync::Notify;

use crate::runtime::lock;

#[derive(Default)]
pub(crate) struct PartitionNews {
    /// Fires for all waiters when any group changes its phase or loses a member.
    pub(crate) memberships: Notify,
    membership_changes: AtomicU64,
    /// Fires for one task when a stream is added to `wanting_keys`.
    pub(crate) keys: Notify,
    wanting_keys: Mutex<BTreeSet<QueueId>>,
}

impl PartitionNews {
    pub(super) fn applied(&self, state: &State) {
        let changes = state.membership_changes();
        if self.membership_changes.swap(changes, Ordering::Relaxed) != changes {
            self.memberships.notify_waiters();
        }
        if let streams @ [_, ..] = state.streams_wanting_keys() {
            lock(&self.wanting_keys).extend(streams);
            self.keys.notify_one();
        }
    }

    pub(super) fn replaced(&self, state: &State) {
        self.applied(state);
        self.memberships.notify_waiters();
    }

    /// The streams whose groups may have come to need more keys since the last call.
    pub(crate) fn take_wanting_keys(&self) -> BTreeSet<QueueId> {
        std::mem::take(&mut lock(&self.wanting_keys))
    }
}
