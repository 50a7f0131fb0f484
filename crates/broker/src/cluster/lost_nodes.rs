//! The leader detects node processes that have gone silent, and records in the log that their sessions are lost.

use std::sync::Arc;
use std::time::Duration;

use ticketrail_core::command::SessionsLost;
use ticketrail_core::{BootId, Command, NodeId};
use ticketrail_raft::Replica;
use tokio::time::{Instant, MissedTickBehavior};

use crate::log::Log;
use crate::log::peers::GONE_AFTER;

const LOOK_EVERY: Duration = Duration::from_millis(500);

/// Decides whether the leader may declare silent processes dead. It must have listened for `GONE_AFTER` without interruption.
/// That wait restarts if the leader itself was paused, since its peers' messages may still be unread.
#[derive(Debug, Default)]
struct FailureDetector {
    listening_since: Option<Instant>,
    paused_at: Option<Instant>,
}

impl FailureDetector {
    /// Notes that the task begins to wait for its next check.
    fn pauses(&mut self, now: Instant) {
        self.paused_at = Some(now);
    }

    fn may(&mut self, leads: bool, now: Instant) -> bool {
        let overslept = |at: Instant| now.saturating_duration_since(at) > 2 * LOOK_EVERY;
        if !leads || self.paused_at.is_some_and(overslept) {
            self.listening_since = None;
        }
        if !leads {
            return false;
        }
        let since = *self.listening_since.get_or_insert(now);
        now.saturating_duration_since(since) >= GONE_AFTER
    }
}

/// While this node leads: proposes `SessionsLost` for processes that are gone but still own
/// connected sessions.
pub(crate) async fn watch_for_lost_nodes(log: Arc<Log>) {
    let me = log.hub.owner();
    let mut detector = FailureDetector::default();
    let mut look = tokio::time::interval(LOOK_EVERY);
    look.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        detector.pauses(Instant::now());
        look.tick().await;
        log.peers.note_voters(&log.replica);
        if !detector.may(log.leadership.borrow().is_leader, Instant::now()) {
            continue;
        }
        for (node, boot) in owners(&log.replica) {
            if (node, boot) == (me.node, me.boot) {
                continue;
            }
            let alive = log
                .peers
                .silence(node)
                .is_some_and(|(now, silence)| now == boot && silence < GONE_AFTER);
            if !alive {
                tracing::info!(%node, %boot, "a node's process is gone; the grace period of its sessions begins");
                let lost = Command::SessionsLost(SessionsLost { node, boot });
                if let Err(error) = log.submit(&lost, Instant::now() + GONE_AFTER).await {
                    tracing::debug!(%error, "sessions of a lost node could not be ended yet");
                }
            }
        }
    }
}

/// Processes that own connected sessions.
fn owners(replica: &Replica) -> Vec<(NodeId, BootId)> {
    replica.with_state(|state| {
        let mut owners: Vec<_> = state
            .sessions()
            // No process serves a named consumer.
            .filter(|session| session.connected && state.named_view(session.session).is_none())
            .map(|session| (session.owner.node, session.owner.boot))
            .collect();
        owners.sort_unstable();
        owners.dedup();
        owners
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_listens_before_it_judges_and_again_after_a_pause() {
        let start = Instant::now();
        let mut detector = FailureDetector::default();
        let mut look = |ms: u64, leads: bool, slept_ms: u64| {
            let now = start + Duration::from_millis(ms);
            detector.pauses(now - Duration::from_millis(slept_ms));
            detector.may(leads, now)
        };
        assert!(!look(500, true, 500), "it has just begun to lead");
        assert!(!look(2_000, true, 500));
        assert!(look(2_500, true, 500));
        assert!(!look(9_000, true, 6_500), "it was paused");
        assert!(!look(10_500, true, 500));
        assert!(look(11_000, true, 500));
        assert!(!look(11_500, false, 500));
        assert!(!look(12_000, true, 500), "a new term");
    }
}
