//! The caps of the cluster, and the reserve above each.

use ticketrail_core::limits;
use ticketrail_core::outcome::Rejection;

use super::state::Model;

impl Model {
    /// Whether a cap allows that all together have `all`, of which the one that asks has `own`. Both include what it asks for.
    pub(super) fn is_within(&self, cap: u64, all: usize, own: impl FnOnce() -> usize) -> bool {
        let Some(beyond @ 1..) = (all as u64).checked_sub(cap) else {
            return true;
        };
        let left = (cap / limits::RESERVE_PART).checked_sub(beyond);
        self.version >= 5 && left.is_some_and(|left| own() as u64 <= left)
    }

    /// Refuses one more, where there are `all` so far, and the namespace has `own` of them.
    pub(super) fn check_one_more(
        &self,
        (what, cap): (&'static str, usize),
        all: usize,
        own: impl FnOnce() -> usize,
    ) -> Result<(), Rejection> {
        let limit = cap as u64;
        match self.is_within(limit, all + 1, || own() + 1) {
            true => Ok(()),
            false => Err(Rejection::TooMany { what, limit }),
        }
    }

    /// Refuses a new session.
    pub(super) fn check_one_more_session(&self, namespace: &str) -> Result<(), Rejection> {
        let names = if self.version >= 5 {
            self.named.len()
        } else {
            0
        };
        let own = self.sessions.iter().filter(|(id, session)| {
            let is_name = names > 0 && self.named.contains_key(*id);
            !is_name && self.queues[&session.queue].namespace == namespace
        });
        let all = self.sessions.len().saturating_sub(names);
        self.check_one_more(("sessions", limits::SESSIONS_MAX), all, || own.count())
    }
}
