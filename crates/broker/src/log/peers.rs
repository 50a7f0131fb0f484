//! What this node knows of the others besides Raft: which process runs there, when it was last heard of, and what its clock says.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Duration;

use ticketrail_core::{BootId, NodeId};
use ticketrail_raft::{Member, Replica};
use tokio::time::Instant;

use crate::runtime::{WallClockSource, lock};

/// The leader considers a node gone after this long without a message from it; its consumers then
/// have their grace to come back elsewhere.
pub(crate) const GONE_AFTER: Duration = Duration::from_secs(2);
/// How long a reported wall clock counts.
const CLOCK_VALID: Duration = Duration::from_secs(30);
/// A member that has not answered the leader for this long is away.
pub(crate) const SILENCE_MAX: Duration = Duration::from_secs(2);

/// What each message of a peer says of the process that sent it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerProcess {
    /// The node.
    pub node: NodeId,
    /// This run of its process.
    pub boot: BootId,
    /// The newest version of the state machine that its program knows.
    pub state_version_max: u32,
}

#[derive(Clone, Copy, Debug)]
struct Peer {
    process: PeerProcess,
    heard_at: Instant,
    wall_ms: u64,
}

/// The process, the last contact and the wall clock of each other node.
pub(crate) struct Peers {
    me: NodeId,
    /// The number of voters to assume while the members are not known.
    voters_expected: usize,
    voters: Mutex<BTreeSet<NodeId>>,
    wall: WallClockSource,
    heard: Mutex<BTreeMap<NodeId, Peer>>,
}

impl Peers {
    pub(crate) fn new(me: NodeId, voters: usize, wall: WallClockSource) -> Self {
        Self {
            me,
            voters_expected: voters,
            voters: Mutex::default(),
            wall,
            heard: Mutex::default(),
        }
    }

    /// A peer was heard of.
    pub(crate) fn heard(&self, process: PeerProcess, wall_ms: u64) {
        let peer = Peer {
            process,
            heard_at: Instant::now(),
            wall_ms,
        };
        lock(&self.heard).insert(process.node, peer);
    }

    /// This node's wall clock and those of the other voters as far as known, carried on to `now`; and
    /// how many voters there are (0: not known yet).
    pub(crate) fn wall_clocks(&self, now: Instant) -> (Vec<u64>, usize) {
        let mut clocks = vec![(self.wall)()];
        let voters = lock(&self.voters);
        let votes = |node: &NodeId| voters.is_empty() || voters.contains(node);
        let heard = lock(&self.heard);
        for (node, peer) in heard.iter() {
            let age = now.saturating_duration_since(peer.heard_at);
            if *node != self.me && votes(node) && age < CLOCK_VALID && peer.wall_ms > 0 {
                let age_ms = u64::try_from(age.as_millis()).unwrap_or(0);
                clocks.push(peer.wall_ms.saturating_add(age_ms));
            }
        }
        match voters.len() {
            0 => (clocks, self.voters_expected),
            known => (clocks, known),
        }
    }

    /// Updates the voters from the replica, since the members can change.
    pub(crate) fn note_voters(&self, replica: &Replica) {
        let members = replica.status().members;
        let voters = members.iter().filter(|(_, member)| member.voter);
        let voters = voters.map(|(node, _)| *node).collect();
        *lock(&self.voters) = voters;
    }

    /// Time since a peer's process was heard of.
    pub(crate) fn silence(&self, node: NodeId) -> Option<(BootId, Duration)> {
        let heard = lock(&self.heard);
        heard
            .get(&node)
            .map(|peer| (peer.process.boot, peer.heard_at.elapsed()))
    }

    /// The newest version of the state machine that a peer's program knows; none while it is not heard of.
    pub(crate) fn state_version_of(&self, node: NodeId) -> Option<u32> {
        let heard = lock(&self.heard);
        let peer = heard
            .get(&node)
            .filter(|peer| peer.heard_at.elapsed() < GONE_AFTER)?;
        Some(peer.process.state_version_max)
    }
}

/// The time since a member last answered its leader. `led_for`: how long that has led.
pub(crate) fn silence(member: &Member, led_for: Duration) -> Duration {
    let answered = member.answered_ms_ago.map(Duration::from_millis);
    answered.unwrap_or(led_for)
}

/// Whether a member does not answer its leader. `led_for`: how long that has led.
pub(crate) fn is_away(member: &Member, led_for: Duration) -> bool {
    silence(member, led_for) >= SILENCE_MAX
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
