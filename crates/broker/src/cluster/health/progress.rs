//! Measures lag by time: a node should by now have the entries that existed a few seconds ago. Counting missing entries could not
//! distinguish a busy node from a stuck node in a quiet cluster.

use std::collections::VecDeque;

use ticketrail_core::NodeId;
use ticketrail_raft::Status;

use super::{PATIENCE_LOOKS, has_quorum, leads};

/// A node's progress at its last health checks.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// One sample per recent health check, oldest first.
    looks: VecDeque<Sample>,
    /// The commit index at the first contact with a leader after a start or an outage. The node is catching up until it reaches it.
    first_commit: Option<u64>,
}

/// Indexes of the log at one moment.
#[derive(Clone, Copy, Debug)]
struct Sample {
    has_quorum: bool,
    fetches: bool,
    leads_in_term: Option<u64>,
    written: u64,
    durable: u64,
    committed: u64,
    applied: u64,
}

impl Progress {
    pub(super) fn note(&mut self, status: &Status) {
        if self.looks.len() > PATIENCE_LOOKS {
            self.looks.pop_front();
        }
        self.looks.push_back(Sample::at(status));
        if self.looks.iter().all(|look| !look.has_quorum) {
            self.first_commit = None;
        }
    }

    /// Records the commit index at the first contact with a quorum. Called on each health query, since one may precede the next sample.
    pub(super) fn note_first_commit(&mut self, status: &Status) {
        if self.first_commit.is_none() && has_quorum(status) {
            self.first_commit = status.committed_index;
        }
    }

    /// Whether the node lacks entries that were committed while it was away.
    pub(super) fn catches_up(&self, status: &Status) -> bool {
        let held = Sample::at(status).held();
        self.first_commit.is_none_or(|due| held < due)
    }

    /// Whether the node lacks entries that were already committed at the start of the sampled period.
    pub(super) fn lags(&self, status: &Status) -> bool {
        self.compare(status, |then, now| now.held() < then.committed)
    }

    /// Whether entries waited to be applied throughout the sampled period, and none was.
    pub(super) fn is_stuck(&self, status: &Status) -> bool {
        let could = |look: &Sample| look.has_quorum && !look.fetches;
        self.compare(status, |then, now| {
            now.applied < then.committed && now.applied == then.applied && could(then) && could(now)
        })
    }

    /// Whether entries waited to be synced throughout the sampled period, and none was.
    pub(super) fn disk_hangs(&self, status: &Status) -> bool {
        self.compare(status, |then, now| {
            now.durable < then.written.min(now.written) && now.durable == then.durable
        })
    }

    /// On the leader: whether entries waited to be committed throughout the sampled period, and none was.
    pub(super) fn commits_nothing(&self, status: &Status) -> bool {
        self.compare(status, |then, now| {
            now.leads_since(then) && now.committed < then.written && now.committed == then.committed
        })
    }

    /// On the leader: the number of entries that another member should have acknowledged by now but has not.
    pub(super) fn overdue_of(&self, status: &Status, node: NodeId) -> u64 {
        let member = status.members.get(&node).filter(|_| node != status.node_id);
        match (self.then(), member) {
            (Some(then), Some(member)) if Sample::at(status).leads_since(then) => {
                let matched = member.matched_index.unwrap_or_default();
                then.written.saturating_sub(matched)
            }
            _ => 0,
        }
    }

    fn compare(&self, status: &Status, is_so: impl Fn(&Sample, &Sample) -> bool) -> bool {
        let now = Sample::at(status);
        self.then().is_some_and(|then| is_so(then, &now))
    }

    /// The sample from a while ago; `None` if the process has not run that long.
    fn then(&self) -> Option<&Sample> {
        let is_old = self.looks.len() > PATIENCE_LOOKS;
        self.looks.front().filter(|_| is_old)
    }
}

/// Entries that a node knows to be committed, and does not hold.
pub(super) fn missing(status: &Status) -> u64 {
    let now = Sample::at(status);
    now.committed.saturating_sub(now.held())
}

impl Sample {
    fn at(status: &Status) -> Self {
        let index = Option::unwrap_or_default;
        Self {
            has_quorum: has_quorum(status),
            fetches: status.fetching.is_some(),
            leads_in_term: leads(status).then_some(status.term),
            written: index(status.last_log_index),
            durable: index(status.durable_index.max(status.purged_index)),
            committed: index(status.committed_index),
            applied: index(status.applied_index),
        }
    }

    /// The last index that is both applied and on this node's disk. An entry committed by other nodes may be applied before the local sync.
    fn held(&self) -> u64 {
        self.applied.min(self.durable)
    }

    fn leads_since(&self, then: &Self) -> bool {
        self.leads_in_term.is_some() && self.leads_in_term == then.leads_in_term
    }
}
