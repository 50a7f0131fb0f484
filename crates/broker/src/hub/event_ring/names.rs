//! Remembers the consumer name of each session. The names appear in log entries, but the state does not keep them.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};

use ticketrail_core::SessionId;

/// The maximum size of all names together. Beyond it, new consumers stay without a name.
pub(super) const NAMES_BYTES_MAX: usize = 6 << 20;
/// The approximate memory overhead per name, excluding its text.
const NAME_OVERHEAD_BYTES: usize = 80;
/// How many stored names are checked for each name added, so that names of ended sessions are removed faster than new ones arrive.
const CHECKED_PER_NAME: usize = 4;

/// The names of consumers, by session.
#[derive(Default)]
pub(super) struct Names {
    by_session: BTreeMap<SessionId, Box<str>>,
    bytes: usize,
    checked_last: SessionId,
}

impl Names {
    /// The name of a session's consumer; empty if it has none or the name is unknown.
    pub(super) fn of(&self, session: SessionId) -> &str {
        self.by_session.get(&session).map_or("", |name| name)
    }

    /// Stores the name of a consumer that has just attached.
    pub(super) fn set(&mut self, session: SessionId, name: &str) {
        self.forget(session);
        let bytes = self.bytes + name.len() + NAME_OVERHEAD_BYTES;
        if !name.is_empty() && bytes <= NAMES_BYTES_MAX {
            self.by_session.insert(session, name.into());
            self.bytes = bytes;
        }
    }

    /// Forgets the names of some sessions that have ended. To be called once for each [`Self::set`].
    pub(super) fn tidy(&mut self, is_live: impl Fn(SessionId) -> bool) {
        for _ in 0..CHECKED_PER_NAME {
            let mut later = self
                .by_session
                .range((Excluded(self.checked_last), Unbounded));
            let Some((&session, _)) = later.next().or(self.by_session.first_key_value()) else {
                return;
            };
            self.checked_last = session;
            if !is_live(session) {
                self.forget(session);
            }
        }
    }

    fn forget(&mut self, session: SessionId) {
        if let Some(name) = self.by_session.remove(&session) {
            self.bytes -= name.len() + NAME_OVERHEAD_BYTES;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_ended_sessions_go_and_those_of_live_ones_stay() {
        let mut names = Names::default();
        // Scramble the ids, since real session ids are random.
        let id = |k: u128| SessionId(k.wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835));
        for k in 0..10_000 {
            names.set(id(k), "worker");
            names.tidy(|session| session == id(k) || (0..10).map(id).any(|old| old == session));
            assert!(names.by_session.len() <= 30);
        }
        assert_eq!((names.of(id(3)), names.of(id(500))), ("worker", ""));
        names.set(id(3), "");
        assert_eq!(names.of(id(3)), "");
    }

    #[test]
    fn names_take_bounded_memory() {
        let (mut names, name) = (Names::default(), "x".repeat(255));
        (0..100_000).for_each(|k| names.set(SessionId(k), &name));
        assert!(names.by_session.len() * name.len() < NAMES_BYTES_MAX);
        assert_eq!(names.of(SessionId(0)), name);
    }
}
