//! The leader's part of rollback protection: it records and relays what members acknowledge, and tells unverified ones how far to catch up.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, OnceLock};

use ticketrail_core::NodeId;
use ticketrail_proto::peer::{self, Acknowledged, AppendOutcome};

use super::RollbackGuard;
use crate::log::store::id_of;
use crate::wire::codec;

/// Returns the voters in force: two sets while they are being changed.
type Voters = Box<dyn Fn() -> Vec<BTreeSet<u64>> + Send + Sync>;

/// The members with unverified disks, which wait for the leader to tell them how far to catch up (their `Floor`).
#[derive(Default)]
pub(crate) struct UnverifiedMembers {
    /// Set once Raft runs.
    pub(crate) voters: OnceLock<Voters>,
    unverified: Mutex<BTreeMap<NodeId, Unverified>>,
}

#[derive(Clone, Copy)]
struct Unverified {
    boot_id: u64,
    term: u64,
    outcome: AppendOutcome,
    /// When the member first reported this outcome, in the logical time of `Answered`.
    since: u64,
}

impl UnverifiedMembers {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, Unverified>> {
        self.unverified.lock().expect("no panic under this lock")
    }
}

impl RollbackGuard {
    /// All voters, according to this node's log.
    pub(crate) fn voters(&self) -> BTreeSet<u64> {
        let sets = self.members.voters.get().map(|voters| voters());
        sets.into_iter().flatten().flatten().collect()
    }

    /// Fills in the rollback-protection fields of an outgoing append. Returns what `target` will have acknowledged if it answers with success.
    pub(crate) fn complete(
        &self,
        target: NodeId,
        request: &mut peer::AppendEntriesRequest,
    ) -> Acknowledged {
        let term = request.vote.map_or(0, |vote| vote.term);
        let committed = request.leader_commit.map_or(0, |id| id.index);
        let up_to = |node: NodeId, index: u64| Acknowledged {
            node_id: node.0,
            term,
            index,
            committed_index: index.min(committed),
        };
        request.acknowledged.extend(self.acknowledged.of(target.0));
        // Heartbeats carry the acknowledgements of all members, so that the evidence outlives this leader.
        if request.entries.is_empty() {
            let durable = self.log.state().durable_index.unwrap_or(0);
            request
                .acknowledged
                .push(up_to(self.shared.node_id, durable));
            let others = self.voters().into_iter().filter(|node| *node != target.0);
            request
                .acknowledged
                .extend(others.filter_map(|node| self.acknowledged.of(node)));
        }
        request.absences = self.absences();
        request.floor = self.floor_of(target, term);
        let last = request
            .entries
            .last()
            .map_or(request.prev_log_id, |entry| entry.log_id);
        up_to(target, last.map_or(0, |id| id.index))
    }

    /// The log position that an unverified member must reach. `None` until a majority without that member has answered this leader since the
    /// member started. That proves that no later term has committed anything, so this log holds every entry that the member helped to commit.
    fn floor_of(&self, target: NodeId, term: u64) -> Option<peer::Floor> {
        let asked = self
            .members
            .lock()
            .get(&target)
            .copied()
            .filter(|asked| asked.term == term)?;
        let voters = self.members.voters.get()?();
        let leads = self
            .shared
            .answered
            .since(asked.since, self.shared.node_id, &voters);
        leads.then(|| peer::Floor {
            boot_id: asked.boot_id,
            last_log_id: self.log.state().last.map(id_of).map(codec::id_to_peer),
        })
    }

    /// Handles the answer to an append for which [`RollbackGuard::complete`] returned `sent`. False if the member's disk is unverified or old.
    pub(crate) fn takes_part(
        &self,
        sent: Acknowledged,
        response: &peer::AppendEntriesResponse,
    ) -> bool {
        let (node, term, outcome) = (NodeId(sent.node_id), sent.term, response.outcome());
        if outcome == AppendOutcome::Success {
            self.acknowledged.note(sent);
            self.note_absences(&response.absences);
        }
        let mut unverified = self.members.lock();
        if !matches!(outcome, AppendOutcome::Unverified | AppendOutcome::OldDisk) {
            unverified.remove(&node);
            return true;
        }
        let boot_id = response.header.as_ref().map_or(0, |header| header.boot_id);
        let known = unverified
            .get(&node)
            .map(|known| (known.boot_id, known.term, known.outcome));
        if known != Some((boot_id, term, outcome)) {
            if outcome == AppendOutcome::OldDisk {
                tracing::warn!(member = %node, "a member restarted with an older state of its disk, and is stopping: its log explains how to recover");
            }
            let since = self.shared.answered.now();
            unverified.insert(
                node,
                Unverified {
                    boot_id,
                    term,
                    outcome,
                    since,
                },
            );
        }
        false
    }
}
