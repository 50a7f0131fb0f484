//! Tracks the term and log index that each member has acknowledged. Such a record stays true, however old it is and whoever relays it.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

use ticketrail_proto::peer::Acknowledged;
use ticketrail_storage::Log;

use crate::wire::codec;

/// The newest acknowledgement of each node.
#[derive(Default)]
pub(crate) struct Acknowledgements(Mutex<BTreeMap<u64, Acknowledged>>);

impl Acknowledgements {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, Acknowledged>> {
        self.0.lock().expect("no panic under this lock")
    }

    pub(super) fn note(&self, new: Acknowledged) {
        let order = |one: &Acknowledged| (one.term, one.index, one.committed_index);
        let mut all = self.lock();
        let known = all.entry(new.node_id).or_insert(new);
        if order(&new) > order(known) {
            *known = new;
        }
    }

    pub(crate) fn of(&self, node: u64) -> Option<Acknowledged> {
        self.lock().get(&node).copied()
    }

    pub(crate) fn all(&self) -> Vec<Acknowledged> {
        self.lock().values().copied().collect()
    }
}

/// The term and the last entry that this node's disk holds.
#[derive(Clone, Copy)]
pub(super) struct Held {
    pub(super) term: u64,
    index: u64,
    /// The term of the disk's last entry.
    entry_term: u64,
}

impl Held {
    pub(super) fn by(log: &Log) -> Self {
        let state = log.state();
        let vote = state
            .vote
            .and_then(|vote| codec::vote_from_disk(&vote).ok());
        Self {
            term: vote.map_or(0, |vote| vote.leader_id().term),
            entry_term: state.last.map_or(0, |last| last.term),
            index: state.last.map_or(0, |last| last.index),
        }
    }

    /// Describes what the disk has lost, if anything.
    pub(super) fn lacks(self, had: &Acknowledged) -> Option<String> {
        // Report no loss if the disk has entries from a later leader. That leader had all committed entries, unless an operator accepted
        // their loss, and then stopping this node would not bring them back.
        if self.entry_term > had.term {
            return None;
        }
        // A later leader may have truncated uncommitted entries, so in a later term only the committed ones must still be there.
        let kept = match self.term > had.term {
            true => had.committed_index,
            false => had.index,
        };
        if self.index < kept {
            return Some(format!(
                "its log ends at entry {}, and the node had entry {kept}",
                self.index
            ));
        }
        (self.term < had.term).then(|| {
            format!(
                "it is in term {}, and the node was in term {}",
                self.term, had.term
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_later_leader_shortens_a_log_and_never_by_what_was_committed() {
        let had = Acknowledged {
            node_id: 2,
            term: 5,
            index: 100,
            committed_index: 90,
        };
        let is_old = |term, index| {
            Held {
                term,
                index,
                entry_term: 4,
            }
            .lacks(&had)
            .is_some()
        };
        assert!(!is_old(5, 100) && !is_old(6, 90));
        assert!(is_old(5, 99) && is_old(6, 89) && is_old(4, 200));
    }
}
