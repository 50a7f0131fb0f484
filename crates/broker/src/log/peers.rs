//! What this node tracks about each peer outside of Raft: its current process, the time of its last message, and its wall clock.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Duration;

use ticketrail_core::{BootId, NodeId};
use ticketrail_raft::{Member, Replica};
use tokio::time::Instant;

use crate::runtime::{WallClockSource, lock};

/// The leader considers a node gone after this long without a message from it. That node's consumers then
/// have their grace period to reconnect to another node.
pub(crate) const GONE_AFTER: Duration = Duration::from_secs(2);
/// How long a wall clock reading from a peer stays valid.
const CLOCK_VALID: Duration = Duration::from_secs(30);
/// How long a wall clock reading may have been on its way.
const TRANSIT_MS_MAX: u64 = 50;
/// A member counts as unresponsive (see `is_away`) once it has not answered the leader for this long.
pub(crate) const SILENCE_MAX: Duration = Duration::from_secs(2);

/// Identifies the process that sent a peer message. Every peer message carries it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerProcess {
    /// The node.
    pub node: NodeId,
    /// Identifies the current run of the node's process.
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

    /// Records that a message just arrived from a peer, along with the peer's wall clock reading.
    pub(crate) fn heard(&self, process: PeerProcess, wall_ms: u64) {
        let peer = Peer {
            process,
            heard_at: Instant::now(),
            wall_ms,
        };
        lock(&self.heard).insert(process.node, peer);
    }

    /// Returns (wall clock readings, number of voters). The readings are this node's own and the other voters' recent ones,
    /// extrapolated to `now`. The number of voters is 0 if it is not known yet.
    pub(crate) fn wall_clocks(&self, now: Instant) -> (Vec<u64>, usize) {
        let own = (self.wall)();
        let mut clocks = vec![own];
        let voters = lock(&self.voters);
        let votes = |node: &NodeId| voters.is_empty() || voters.contains(node);
        let heard = lock(&self.heard);
        for (node, peer) in heard.iter() {
            let age = now.saturating_duration_since(peer.heard_at);
            if *node != self.me && votes(node) && age < CLOCK_VALID && peer.wall_ms > 0 {
                let age_ms = u64::try_from(age.as_millis()).unwrap_or(0);
                let reading = peer.wall_ms.saturating_add(age_ms);
                // Each reading arrives late. Otherwise the median would be behind clocks that are all right.
                let is_as_own = reading <= own && own - reading <= TRANSIT_MS_MAX;
                clocks.push(if is_as_own { own } else { reading });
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

    /// Returns a peer's boot id and the time since its last message; `None` if it has never sent one.
    pub(crate) fn silence(&self, node: NodeId) -> Option<(BootId, Duration)> {
        let heard = lock(&self.heard);
        heard
            .get(&node)
            .map(|peer| (peer.process.boot, peer.heard_at.elapsed()))
    }

    /// The newest state machine version that a peer supports; `None` if the peer has not sent a message recently.
    pub(crate) fn state_version_of(&self, node: NodeId) -> Option<u32> {
        let heard = lock(&self.heard);
        let peer = heard
            .get(&node)
            .filter(|peer| peer.heard_at.elapsed() < GONE_AFTER)?;
        Some(peer.process.state_version_max)
    }
}

/// The time since a member last answered the leader. If it never has, returns `led_for`, the time since the leader's election.
pub(crate) fn silence(member: &Member, led_for: Duration) -> Duration {
    let answered = member.answered_ms_ago.map(Duration::from_millis);
    answered.unwrap_or(led_for)
}

/// Whether a member has stopped answering the leader. `led_for` is the time since the leader's election.
pub(crate) fn is_away(member: &Member, led_for: Duration) -> bool {
    silence(member, led_for) >= SILENCE_MAX
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_reading_that_is_late_only_by_its_transit_does_not_slow_the_clock() {
        let peers = Peers::new(NodeId(1), 4, Arc::new(|| 10_000));
        for (node, wall_ms) in [(2, 9_998), (3, 9_900), (4, 10_002)] {
            let process = PeerProcess {
                node: NodeId(node),
                boot: BootId(1),
                state_version_max: 1,
            };
            peers.heard(process, wall_ms);
        }
        let (clocks, _) = peers.wall_clocks(Instant::now());
        assert_eq!(clocks, [10_000, 10_000, 9_900, 10_002]);
    }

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
