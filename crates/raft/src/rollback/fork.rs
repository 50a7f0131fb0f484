//! Detects a forked log. A majority that proceeded without a voter may lack entries that this voter has confirmed. The voter detects that
//! when it returns, and stops before Raft changes its log.
//!
//! The voter compares its committed entries with the log ids in the leader's requests. The leader may have purged the point where the logs
//! diverge, so the nodes record that point in an [`Absence`], which they send with appends and answers until the voter is back or removed.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

use ticketrail_core::NodeId;
use ticketrail_proto::peer::{Absence, Acknowledged, LogId};
use ticketrail_storage::Log;

use super::RollbackGuard;
use super::acknowledged::Held;

/// For each absent voter, the earliest record that the cluster proceeded without it.
#[derive(Default)]
pub(super) struct Absences(Mutex<BTreeMap<u64, Absence>>);

impl Absences {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, Absence>> {
        self.0.lock().expect("no panic under this lock")
    }
}

impl RollbackGuard {
    /// Merges records of absent voters from this node, its leader or a follower, keeping the earliest for each voter.
    pub(super) fn note_absences(&self, told: &[Absence]) {
        let order = |one: &Absence| (one.term, one.boundary.is_empty());
        for new in told.iter().filter(|new| !self.is_back(new)) {
            let mut all = self.absences.lock();
            let known = all.get(&new.node_id).filter(|known| !self.is_back(known));
            if known.is_none_or(|known| order(new) < order(known)) {
                all.insert(new.node_id, new.clone());
            }
        }
    }

    /// The records of the voters that the cluster proceeded without, and that have neither returned nor been removed.
    pub(crate) fn absences(&self) -> Vec<Absence> {
        let mut all = self.absences.lock();
        if all.is_empty() {
            return Vec::new();
        }
        // `voters` is empty until Raft has reported them; that must not be mistaken for their removal.
        let voters = self.voters();
        all.retain(|node, one| (voters.is_empty() || voters.contains(node)) && !self.is_back(one));
        for one in all.values_mut().filter(|one| one.boundary.is_empty()) {
            one.boundary
                .extend(self.boundary(one.term).into_iter().flatten());
        }
        all.values().cloned().collect()
    }

    /// The absent voters that the cluster stopped waiting for, and without which it has since committed entries.
    pub(crate) fn went_on_without(&self) -> Vec<NodeId> {
        let all = self.absences().into_iter();
        all.filter(|one| !one.boundary.is_empty())
            .map(|one| NodeId(one.node_id))
            .collect()
    }

    /// Stops this node and returns true if it has committed entries that the leader of `term` lacks. `named` are log ids from that leader's log.
    pub(crate) fn stops_if_forked(
        &self,
        leader: NodeId,
        term: u64,
        named: impl IntoIterator<Item = LogId>,
        absences: &[Absence],
    ) -> bool {
        let node = self.shared.node_id;
        let Some(committed) = self.committed() else {
            return false;
        };
        // Raft assumes that committed entries match, so check here. Terms never decrease along a log, so ids outside this log can be checked too.
        let differs = |id: &LogId| match id.index <= committed.index {
            true => {
                (self.log.term_of(id.index)).map_or(id.term > committed.term, |own| own != id.term)
            }
            false => id.term < committed.term,
        };
        let own = absences.iter().filter(|one| one.node_id == node.0);
        let boundary = own.flat_map(|one| one.boundary.iter().copied());
        let other = boundary.chain(named).find(differs);
        // Ignore a mismatch with a leader of an older term, which may legitimately lack committed entries.
        let Some(LogId { index, .. }) = other.filter(|_| term >= Held::by(&self.log).term) else {
            return false;
        };
        self.shared.fail(&format!(
            "FORKED: this node holds confirmed entries that its leader, node {leader}, lacks (entry {index} differs): the others \
             continued from older disks while it was down. Keep this directory, which alone has these messages. Run `ticketrail cluster \
             remove {node}`, and let an empty node join in its place"
        ));
        true
    }

    fn is_back(&self, absence: &Absence) -> bool {
        let had = self.acknowledged.of(absence.node_id);
        absence.node_id == self.shared.node_id.0 || had.is_some_and(|had| had.term >= absence.term)
    }

    /// The last entry of this log that is known to be committed.
    fn committed(&self) -> Option<LogId> {
        let state = self.log.state();
        let purged = state.purged.map(|purged| purged.index);
        self.id_at(state.committed.max(self.committed_at_start).max(purged)?)
    }

    /// The ids of the last entry before `term` and of the entry after it. `None` until both are committed, and after they are purged.
    fn boundary(&self, term: u64) -> Option<[LogId; 2]> {
        let (mut before, mut after) = (0, self.committed().filter(|id| id.term >= term)?.index);
        while after - before > 1 {
            let middle = before.midpoint(after);
            match self.log.term_of(middle) >= Some(term) {
                true => after = middle,
                false => before = middle,
            }
        }
        Some([self.id_at(before)?, self.id_at(after)?])
    }

    fn id_at(&self, index: u64) -> Option<LogId> {
        let term = self.log.term_of(index)?;
        Some(LogId { term, index })
    }
}

/// The highest index of `log` that these acknowledgements prove committed. The log itself records a commit only with its next write.
pub(super) fn committed_by(all: &[Acknowledged], log: &Log) -> Option<u64> {
    all.iter()
        .filter(|had| log.term_of(had.committed_index) == Some(had.term))
        .map(|had| had.committed_index)
        .max()
}
