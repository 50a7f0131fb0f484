//! The receivers of applied entries.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use ticketrail_core::State;
use ticketrail_raft::{AppliedEntry, AppliedSink, Observer, Origin, Replaced};

use crate::access::directory::Directory;
use crate::hub::Hub;

/// Passes applied entries to the user directory before the hub, so that a change to a user is enforced by the time it is confirmed.
pub(super) struct Sinks {
    pub(super) directory: Arc<Directory>,
    pub(super) hub: Arc<Hub>,
    pub(super) has_shards: Arc<AtomicBool>,
}

impl AppliedSink for Sinks {
    fn observer(&self, origins: &[Option<Origin>]) -> Option<Observer> {
        self.hub.observer(origins)
    }

    fn applied(&self, state: &State, applied: AppliedEntry<'_>) {
        self.directory.applied(state, &applied.entry.commands);
        self.has_shards.store(state.has_shards(), Ordering::Relaxed);
        self.hub.applied(state, applied);
    }

    fn replaced(&self, state: &State, replaced: Replaced) {
        self.directory.replace(state);
        self.has_shards.store(state.has_shards(), Ordering::Relaxed);
        self.hub.replaced(state, replaced);
    }

    fn polls(&self) -> bool {
        self.hub.polls()
    }
}
