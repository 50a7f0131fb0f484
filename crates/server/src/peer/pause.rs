use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::limits;

/// A growing backoff for an unreachable peer, which ends as soon as the peer is heard from. It logs when the peer is away,
/// warns when that lasts, and logs when the peer answers again. Only an answer counts for that: a request from the peer
/// does not prove that its address is right.
pub(crate) struct Pause {
    peer: String,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    until: Option<Instant>,
    last: Duration,
    why: String,
    /// Since when the peer has been unreachable.
    away_since: Option<Instant>,
    /// A warning about the absence has been logged.
    is_warned_of: bool,
}

impl Pause {
    /// Creates the backoff for the peer at this address.
    pub(crate) fn new(peer: &str) -> Self {
        Self {
            peer: peer.to_owned(),
            state: Mutex::default(),
        }
    }

    /// If the backoff is still running at `now`, returns the error that caused it.
    pub(crate) fn blocks(&self, now: Instant) -> Option<String> {
        let state = self.state();
        let until = state.until?;
        (now < until).then(|| state.why.clone())
    }

    /// Records that the peer could not be reached at `now`.
    pub(crate) fn failed(&self, why: &str, now: Instant) {
        let mut state = self.state();
        let next = (state.last * 2).clamp(limits::RECONNECT_MIN, limits::RECONNECT_MAX);
        state.until = Some(now + next);
        state.last = next;
        state.why = why.to_owned();
        let peer = &self.peer;
        match state.away_since {
            // Log at info level first: the peer may just be restarting.
            None => tracing::info!(peer, why, "a peer is away"),
            Some(since) if !state.is_warned_of && now - since >= limits::AWAY_WARN => {
                state.is_warned_of = true;
                tracing::warn!(
                    peer,
                    why,
                    "a peer cannot be reached; it is tried again until it can"
                );
            }
            Some(_) => {}
        }
        state.away_since.get_or_insert(now);
    }

    /// Ends the backoff, because the peer was heard from or accepts connections.
    pub(crate) fn over(&self) {
        let mut state = self.state();
        if state.until.take().is_some() {
            state.last = Duration::ZERO;
        }
    }

    /// Records that the peer answered.
    pub(crate) fn answered(&self) {
        let mut state = self.state();
        if state.away_since.take().is_some() {
            state.is_warned_of = false;
            tracing::info!(peer = self.peer, "a peer is reached again");
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_and_end_when_the_peer_is_heard_of() {
        let pause = Pause::new("peer");
        let mut now = Instant::now();
        assert_eq!(pause.blocks(now), None);
        for expected in [50, 100, 200, 400, 800, 1_000, 1_000] {
            pause.failed("gone", now);
            now += Duration::from_millis(expected - 1);
            assert_eq!(pause.blocks(now).as_deref(), Some("gone"));
            now += Duration::from_millis(1);
            assert_eq!(pause.blocks(now), None);
        }
        pause.failed("gone", now);
        pause.over();
        assert_eq!(pause.blocks(now), None);
        pause.failed("gone", now);
        assert_eq!(
            pause.blocks(now + Duration::from_millis(50)),
            None,
            "from the start again"
        );
    }

    #[test]
    fn a_peer_that_speaks_is_not_reached_yet() {
        let pause = Pause::new("peer");
        pause.failed("refused", Instant::now());
        pause.over();
        assert!(pause.state().away_since.is_some());
        pause.answered();
        assert!(pause.state().away_since.is_none());
    }
}
