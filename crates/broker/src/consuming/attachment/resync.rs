//! Reconciles a consumer's undelivered grants with the state, after a snapshot or a long wait.

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;

use ticketrail_core::{Fence, Grant, State};
use tokio::time::Instant;

use super::{Attachment, AttachmentHandle, last_fence};
use crate::consuming::deliver::{self, Seen};
use crate::hub::sessions::{Resynced, SessionEvent, SessionSnapshot};

impl Attachment {
    /// Updates the waiting grants from a snapshot: adds leases that were not delivered yet, and drops those that have ended. Returns an
    /// event if this connection has lost the session.
    pub(super) fn resync(&mut self, resynced: Resynced) -> Option<SessionEvent> {
        if resynced.index < self.attached_at {
            return None; // It was attached after that: its entry says it all.
        }
        let held = match resynced.now {
            SessionSnapshot::Holds(held) => held,
            SessionSnapshot::Moved => return Some(SessionEvent::Moved),
            SessionSnapshot::Gone => return Some(SessionEvent::CutOff),
        };
        let seen = Seen {
            lease_now: resynced.lease_now,
            at: resynced.at,
        };
        self.has_statuses = true;
        self.repeat_cancellations(&held);
        let (waiting, told) = (Waiting::of(&self.grants), self.told);
        self.told = held.iter().map(last_fence).fold(told, Fence::max);
        self.replace_grants(held, seen, |fence| match waiting.get(fence) {
            Some(resent) => Some(resent),
            None if fence > told => Some(false),
            None => None,
        });
        None
    }

    /// Reports each cancelled message among `held`, since a snapshot has no events.
    fn repeat_cancellations(&mut self, held: &[Grant]) {
        let (queue, later) = (self.handle.queue, &mut self.later);
        self.handle.deliverer.log.replica.with_state(|state| {
            if !state.has_statuses(queue) {
                return;
            }
            for grant in held {
                let offsets = (0..grant.count).map(|k| grant.first_offset.plus(k.into()));
                let cancelled =
                    offsets.filter(|at| state.delivery_status(queue, *at).cancel_requested);
                later.extend(cancelled.map(SessionEvent::CancelRequested));
            }
        });
    }

    /// Rereads the waiting grants: those that waited long behind a slow client may have been renewed, which only the state knows.
    pub(super) fn refresh_grants(&mut self) {
        let AttachmentHandle { session, owner, .. } = self.handle;
        let look = |state: &State| {
            let view = state.session(session);
            let is_ours = view.is_some_and(|view| view.owner == owner);
            let held = match is_ours {
                true => state.held(session),
                false => Vec::new(),
            };
            (held, state.lease_now())
        };
        let (held, lease_now) = self.handle.deliverer.log.replica.with_state(look);
        let at = Instant::now();
        let waiting = Waiting::of(&self.grants);
        self.replace_grants(held, Seen { lease_now, at }, |fence| waiting.get(fence));
    }

    /// The fences of the session's current leases, ascending. `None` while events are pending, since those may report lost leases.
    pub(crate) fn leased(&self) -> Option<Vec<RangeInclusive<Fence>>> {
        let AttachmentHandle { session, .. } = self.handle;
        let replica = &self.handle.deliverer.log.replica;
        let is_told = || self.events.is_empty() && self.later.is_empty();
        let held = replica.with_state(|state| is_told().then(|| state.held(session)))?;
        let fences = |grant: &Grant| grant.first_fence..=last_fence(grant);
        let mut leased: Vec<_> = held.iter().map(fences).collect();
        leased.sort_unstable_by_key(|fences| *fences.start());
        Some(leased)
    }

    /// Replaces the undelivered grants with the leases in `held` for which `wanted` returns `Some(was_sent_before)`.
    fn replace_grants(
        &mut self,
        held: Vec<Grant>,
        seen: Seen,
        wanted: impl Fn(Fence) -> Option<bool>,
    ) {
        let parts = held
            .into_iter()
            .flat_map(|grant| deliver::split(grant, &wanted));
        let mut grants: Vec<_> = parts.map(|(grant, resent)| (grant, seen, resent)).collect();
        grants.sort_by_key(|(grant, _, _)| grant.first_fence);
        self.grants = grants.into();
    }
}

/// Leases that wait to be delivered. Maps the first fence of each range to its last fence, and whether it was sent before.
struct Waiting(BTreeMap<Fence, (Fence, bool)>);

impl Waiting {
    fn of(grants: &VecDeque<(Grant, Seen, bool)>) -> Self {
        let grants = grants.iter();
        let range = |(grant, _, resent): &(Grant, Seen, bool)| {
            (grant.first_fence, (last_fence(grant), *resent))
        };
        Self(grants.map(range).collect())
    }

    /// Whether the lease with this fence was sent before; `None` if it is not waiting to be delivered.
    fn get(&self, fence: Fence) -> Option<bool> {
        let (_, (last, resent)) = self.0.range(..=fence).next_back()?;
        (fence <= *last).then_some(*resent)
    }
}
