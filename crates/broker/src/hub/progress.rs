//! The term, version, clocks and next deadline as of the last applied entry, readable without locking the state.

use std::sync::atomic::Ordering;
use std::time::Duration;

use ticketrail_core::{LeaseTime, State, WallTime};

use super::Hub;

pub(super) const NO_DEADLINE: u64 = u64::MAX;

impl Hub {
    /// Term of the last applied entry.
    pub(crate) fn applied_term(&self) -> u64 {
        self.applied_term.load(Ordering::Acquire)
    }

    /// The version of the state machine after the last applied entry; 0 before the first one.
    pub(crate) fn state_version(&self) -> u32 {
        self.state_version.load(Ordering::Acquire)
    }

    /// Replicated lease time after the last applied entry.
    pub(crate) fn lease_now(&self) -> LeaseTime {
        LeaseTime(self.lease_now.load(Ordering::Acquire))
    }

    /// Replicated wall time after the last applied entry.
    pub(crate) fn wall_now(&self) -> WallTime {
        WallTime(self.wall_now.load(Ordering::Acquire))
    }

    /// See [`State::knows_requests`].
    pub(crate) fn knows_requests(&self) -> bool {
        self.knows_requests.load(Ordering::Acquire)
    }

    /// The earliest pending deadline after the last applied entry.
    pub(crate) fn next_deadline(&self) -> Option<LeaseTime> {
        match self.next_deadline.load(Ordering::Acquire) {
            NO_DEADLINE => None,
            ms => Some(LeaseTime(ms)),
        }
    }

    /// Resolves when an entry was applied that brought a new term or a new earliest deadline.
    pub(crate) async fn moved(&self) {
        self.moved.notified().await;
    }

    /// The earliest occurrence of any schedule that is not paused, after the last applied entry.
    pub(crate) fn next_occurrence(&self) -> Option<WallTime> {
        let ms = self.next_occurrence.load(Ordering::Acquire);
        (ms != NO_DEADLINE).then_some(WallTime(ms))
    }

    /// Resolves when an entry was applied that brought a new term or a new earliest occurrence. Only one task may wait.
    pub(crate) async fn schedules_moved(&self) {
        self.schedules_moved.notified().await;
    }

    /// Whether the cluster has an archive after the last applied entry.
    pub(crate) fn has_archive(&self) -> bool {
        self.has_archive.load(Ordering::Acquire)
    }

    /// Resolves once the cluster has an archive.
    pub(crate) async fn wait_for_archive(&self) {
        let changed = self.archive_changed.notified();
        if !self.has_archive() {
            changed.await;
        }
    }

    /// Whether the entry `index`, or a later one, may have messages.
    pub(crate) fn has_bodies_from(&self, index: u64) -> bool {
        self.last_with_bodies.load(Ordering::Acquire) >= index
    }

    /// The time since the last entry was applied, which is how far [`Self::lease_now`] is behind.
    pub(crate) fn since_applied(&self) -> Duration {
        let applied_at = Duration::from_millis(self.applied_at.load(Ordering::Acquire));
        self.began.elapsed().saturating_sub(applied_at)
    }

    pub(super) fn note_progress(&self, state: &State, term: u64) {
        let deadline = state.next_deadline().map_or(NO_DEADLINE, |due| due.0);
        let applied_at = u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.applied_at.store(applied_at, Ordering::Release);
        self.state_version.store(state.version(), Ordering::Release);
        self.lease_now.store(state.lease_now().0, Ordering::Release);
        self.wall_now.store(state.wall_now().0, Ordering::Release);
        let new_deadline = self.next_deadline.swap(deadline, Ordering::AcqRel) != deadline;
        let new_term = self.applied_term.swap(term, Ordering::AcqRel) != term;
        let knows = state.knows_requests();
        let other_requests = self.knows_requests.swap(knows, Ordering::AcqRel) != knows;
        if new_deadline || new_term || other_requests {
            self.moved.notify_one();
        }
        let has_archive = state.archive().is_some();
        if self.has_archive.swap(has_archive, Ordering::AcqRel) != has_archive {
            self.archive_changed.notify_waiters();
        }
        let first = state.schedules_by_time().next();
        let first = first.map_or(NO_DEADLINE, |(due, _)| due.0);
        if self.next_occurrence.swap(first, Ordering::AcqRel) != first || new_term {
            self.schedules_moved.notify_one();
        }
        if new_term {
            self.letters.ring();
        }
    }
}
