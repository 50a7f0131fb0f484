//! Raises the version of the state machine while a cluster is upgraded node by node.
//!
//! Every replica must decide alike, so a new version begins with an entry of the log, and the leader proposes that only when the
//! processes of all members, learners included, have said that they know it. A member that is away may come back with an older
//! program, so it is waited for. An older program that is started after all stops at that entry, or before it touches its disk.
//!
//! A new cluster begins with the newest version that its founder knows (`announce`), so this is for upgrades alone.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ticketrail_core::command::SetVersion;
use ticketrail_core::{Command, NodeId, State};
use ticketrail_raft::Member;
use tokio::time::{Instant, MissedTickBehavior};

use super::members::silence;
use crate::broker::{Broker, Inner};

const LOOK_EVERY: Duration = Duration::from_millis(250);
/// A member that did not answer the leader for so long is away.
const SILENCE_MAX: Duration = Duration::from_secs(2);
/// How long one attempt may take before all are asked again.
const ATTEMPT_MAX: Duration = Duration::from_secs(5);

/// Ends once the state machine has the newest version that this program knows.
pub(crate) async fn raise_version(inner: Arc<Inner>) {
    let mut look = tokio::time::interval(LOOK_EVERY);
    look.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        look.tick().await;
        let version = inner.replica.with_state(State::version);
        if version >= inner.config.state_version {
            return;
        }
        let leads = inner.leadership.borrow().is_leader;
        // Before the first entry of a cluster there is no version to raise. And each node writes it down, for which it needs room.
        if version == 0 || !leads || inner.admission.pressure_of_all().0 != 0 {
            continue;
        }
        let Some(known) = known_by_all(&inner).filter(|known| *known > version) else {
            continue;
        };
        tracing::info!(
            version = known,
            "all members know a newer version of the state machine: it is raised"
        );
        let raise = Command::SetVersion(SetVersion { version: known });
        if let Err(error) = inner
            .submit(&raise, &[], Instant::now() + ATTEMPT_MAX)
            .await
        {
            tracing::debug!(%error, "the version is not raised yet");
        }
    }
}

/// The newest version that the programs of all members know; none while one of them does not answer. Whoever says to be a member
/// and does not follow the log is none: a process on another disk, say.
fn known_by_all(inner: &Inner) -> Option<u32> {
    let members = inner.replica.status().members;
    let follows = |member: &Member| !is_away(member, SILENCE_MAX);
    let known = |(node, member): (&NodeId, &Member)| match *node == inner.config.node {
        true => Some(inner.config.state_version),
        false if follows(member) => inner.peers.state_version_of(*node),
        false => None,
    };
    let all: Option<Vec<u32>> = members.iter().map(known).collect();
    all?.into_iter().min()
}

/// Whether a member does not answer its leader, which has led for so long.
fn is_away(member: &Member, led_for: Duration) -> bool {
    silence(member, led_for) >= SILENCE_MAX
}

impl Broker {
    /// As the leader: since when each other member has not answered; since this node leads where it never did. Other nodes do not
    /// hear all of them, and tell of none.
    #[must_use]
    pub fn silences(&self) -> BTreeMap<NodeId, Duration> {
        let led_for = self.inner.led_for();
        let members = match self.inner.leadership.borrow().is_leader {
            true => self.inner.replica.status().members,
            false => BTreeMap::new(),
        };
        let others = members.into_iter();
        let others = others.filter(|(node, _)| *node != self.inner.config.node);
        others
            .map(|(node, member)| (node, silence(&member, led_for)))
            .collect()
    }
}

impl Inner {
    /// Since when whoever leads does.
    pub(crate) fn led_for(&self) -> Duration {
        let since = self.leadership.borrow().since;
        self.replica.now().saturating_sub(since)
    }

    /// Whether a new version waits for a member: its program is older, or it is away, which only the leader hears.
    pub(crate) fn is_held_back(&self, version: u32) -> bool {
        let leads = self.leadership.borrow().is_leader;
        let led_for = self.led_for();
        let holds_back = |node: &NodeId, member: &Member| {
            let known = self.peers.state_version_of(*node);
            let is_old = known.is_some_and(|known| known < version);
            is_old || (leads && is_away(member, led_for))
        };
        let members = self.replica.status().members;
        let mut others = members
            .iter()
            .filter(|(node, _)| **node != self.config.node);
        others.any(|(node, member)| holds_back(node, member))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_leader_has_not_heard_of_all_yet() {
        let is_away = |answered_ms_ago, led_for_ms| {
            let member = Member {
                answered_ms_ago,
                ..Member::default()
            };
            is_away(&member, Duration::from_millis(led_for_ms))
        };
        assert!(!is_away(None, 1_999));
        assert!(is_away(None, 2_000));
        assert!(!is_away(Some(100), 60_000));
        assert!(is_away(Some(2_000), 60_000));
    }
}
