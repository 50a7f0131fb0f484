//! Tracks when the requests that each peer answered were sent, to know that a read is confirmed.
//!
//! A leader may serve a read once a majority has answered requests that were sent after the read began. openraft sees neither
//! when `batching` sends a request nor which ones it merges, and infers that from log ids. This module numbers each call as it is
//! sent, as a second check for reads (`a_late_answer_confirms_no_read_of_a_leader_that_is_cut_off`) and for `check_quorum`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard};

use ticketrail_core::NodeId;

/// Tracks the newest request that each peer has answered.
#[derive(Default)]
pub(crate) struct Answered {
    moments: AtomicU64,
    /// For each peer, when the newest request that it answered was sent.
    sent: Mutex<BTreeMap<NodeId, u64>>,
}

impl Answered {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, u64>> {
        self.sent.lock().expect("no panic under this lock")
    }

    /// Returns a logical time that is later than all returned before.
    pub(crate) fn now(&self) -> u64 {
        self.moments.fetch_add(1, Ordering::SeqCst)
    }

    /// Records that a follower answered a request that was sent at the logical time `sent`.
    pub(crate) fn note(&self, peer: NodeId, sent: u64) {
        let mut known = self.lock();
        let newest = known.entry(peer).or_default();
        *newest = sent.max(*newest);
    }

    /// The peers that have answered a request sent after `moment`.
    pub(crate) fn peers_since(&self, moment: u64) -> Vec<NodeId> {
        let known = self.lock();
        let recent = known.iter().filter(|(_, sent)| **sent > moment);
        recent.map(|(peer, _)| *peer).collect()
    }

    /// Whether a majority of each voter set has answered a request sent after `moment`. `me` always counts as having answered.
    pub(crate) fn since(&self, moment: u64, me: NodeId, voters: &[BTreeSet<u64>]) -> bool {
        let known = self.lock();
        let answered = |voter: &&u64| {
            let peer = NodeId(**voter);
            peer == me || known.get(&peer).is_some_and(|sent| *sent > moment)
        };
        let is_majority = |set: &BTreeSet<u64>| 2 * set.iter().filter(answered).count() > set.len();
        voters.iter().all(is_majority)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_was_sent_after_a_moment_counts_and_in_both_sets_of_a_change() {
        let answered = Answered::default();
        let (me, old, both) = (
            NodeId(1),
            [BTreeSet::from([1, 2, 3])],
            [BTreeSet::from([1, 2, 3]), BTreeSet::from([3, 4, 5])],
        );
        let before = answered.now();
        let moment = answered.now();
        answered.note(NodeId(2), before);
        assert!(!answered.since(moment, me, &old), "a late answer");
        let after = answered.now();
        answered.note(NodeId(2), after);
        answered.note(NodeId(2), before);
        assert!(answered.since(moment, me, &old));
        assert!(!answered.since(moment, me, &both));
        answered.note(NodeId(4), after);
        answered.note(NodeId(5), after);
        assert!(answered.since(moment, me, &both));
        assert!(answered.since(moment, me, &[BTreeSet::from([1])]), "alone");
    }
}
