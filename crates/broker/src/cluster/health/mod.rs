//! Node health. A healthy node has all confirmed entries and keeps receiving new ones, so it is safe to stop another node.
//!
//! [`Cluster::health`] alone decides, and [`Unhealthy`] has the messages. Hearing from a leader is not enough: a node also checks that it
//! has the entries committed a few seconds ago (`progress`), and probes its connection to the leader (`reach`).

mod progress;
mod reach;
#[cfg(test)]
mod tests;
mod unhealthy;

use std::collections::BTreeSet;
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use ticketrail_core::NodeId;
use ticketrail_raft::Status;

use self::progress::Progress;
use self::reach::Reach;
pub(crate) use self::reach::probe_leader;
pub use self::unhealthy::Unhealthy;
use super::Cluster;
use crate::log::peers::silence;
use crate::runtime::lock;

/// How often a node checks its own health.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// How many health checks a fault must last to rule out an election or a load spike.
/// Checks are counted instead of time, so that a process that was paused does not report false faults.
const PATIENCE_LOOKS: usize = 30;
/// `PATIENCE_LOOKS` as a duration.
const PATIENCE: Duration = LOOK_EVERY.saturating_mul(PATIENCE_LOOKS as u32);
/// A node is not serving after this long without a sign of a quorum.
const QUORUM_SILENCE_MAX: Duration = Duration::from_secs(1);
/// The maximum number of entries that may wait to be applied, however new they are.
const UNAPPLIED_MAX: u64 = 10_000;

/// The health that a node reports, on any protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Health {
    /// Whether this node answers calls, even if slowly.
    pub serving: bool,
    /// Why the node is unhealthy; `None` if it is healthy.
    pub unhealthy: Option<Unhealthy>,
}

/// Whether this node is a leader that a majority answered lately, or is in contact with one.
#[must_use]
pub fn has_quorum(status: &Status) -> bool {
    let voters = status.members.values().filter(|member| member.voter);
    let heard = match leads(status) {
        true if voters.count() == 1 => Some(0),
        true => status.quorum_ack_ms_ago,
        false => status.leader_contact_ms_ago,
    };
    let recent = heard.is_some_and(|ms| u128::from(ms) < QUORUM_SILENCE_MAX.as_millis());
    status.leader.is_some() && recent
}

/// The recent measurements from which a node judges its own health.
#[derive(Debug, Default)]
pub(crate) struct Observed {
    progress: Progress,
    reach: Reach,
}

impl Observed {
    fn health(&mut self, status: &Status) -> Health {
        self.progress.note_first_commit(status);
        let is_cut_off = self.reach.failure(status).is_some() || self.progress.is_stuck(status);
        Health {
            serving: has_quorum(status) && !is_cut_off,
            unhealthy: self.unhealthy(status),
        }
    }

    /// Why the node is unhealthy. Causes are checked before their consequences.
    fn unhealthy(&self, status: &Status) -> Option<Unhealthy> {
        let Self { progress, reach } = self;
        let entries = progress::missing(status);
        let unreached = reach.failure(status);
        let missing_bytes = status.missing_space_bytes.unwrap_or(0);
        Some(match () {
            () if progress.disk_hangs(status) => Unhealthy::DiskHangs,
            () if missing_bytes > 0 => Unhealthy::LacksSpace { missing_bytes },
            () if status.disk_doubt.is_some() => {
                return status.disk_doubt.clone().map(Unhealthy::Unverified);
            }
            () if status.leader.is_none() => Unhealthy::NoLeader,
            () if !has_quorum(status) => Unhealthy::NoMajority,
            () if unreached.is_some() => return unreached,
            () if status.fetching.is_some() => Unhealthy::Fetches,
            () if progress.is_stuck(status) => Unhealthy::Stuck { entries },
            () if progress.lags(status) => Unhealthy::Lags { entries },
            () if progress.catches_up(status) || entries > UNAPPLIED_MAX => Unhealthy::CatchesUp,
            () if progress.commits_nothing(status) => Unhealthy::CommitsNothing,
            () => return reach.doubt(status),
        })
    }
}

impl Cluster {
    /// The health of this node. Contacts no other node.
    pub(crate) fn health(&self) -> Health {
        let status = self.log.replica.status();
        self.observed().health(&status)
    }

    /// The number of entries that a member should have acknowledged by now but has not. Always 0 unless this node leads.
    pub(crate) fn overdue_entries(&self, status: &Status, member: NodeId) -> u64 {
        self.observed().progress.overdue_of(status, member)
    }

    /// Why another member is unhealthy, as the leader sees it. Always `None` unless this node leads.
    pub(crate) fn finding(&self, status: &Status, member: NodeId) -> Option<Unhealthy> {
        if !leads(status) || member == status.node_id {
            return None;
        }
        if silence(status.members.get(&member)?, self.log.led_for()) >= PATIENCE {
            return Some(Unhealthy::Silent);
        }
        let entries = self.overdue_entries(status, member);
        (entries > 0).then_some(Unhealthy::Unacknowledged { entries })
    }

    fn observed(&self) -> MutexGuard<'_, Observed> {
        lock(&self.observed)
    }

    /// Returns a copy of `status` in which lagging members appear unreachable, so that they are not counted towards a majority.
    pub(crate) fn without_laggards(&self, status: &Status) -> Status {
        let (observed, mut left) = (self.observed(), status.clone());
        for (node, member) in &mut left.members {
            if observed.progress.overdue_of(status, *node) > 0 {
                member.answered_ms_ago = None;
            }
        }
        left
    }
}

/// Samples this node's progress periodically. Logs each lasting fault once, and its end.
pub(crate) async fn watch(cluster: Arc<Cluster>) {
    let (mut told, mut unhealthy_checks) = (BTreeSet::new(), 0);
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let status = cluster.log.replica.status();
        cluster.observed().progress.note(&status);
        let Some(unhealthy) = cluster.observed().health(&status).unhealthy else {
            if !std::mem::take(&mut told).is_empty() {
                tracing::info!("this node is healthy again");
            }
            unhealthy_checks = 0;
            continue;
        };
        unhealthy_checks = match unhealthy.is_alarming() {
            true => unhealthy_checks + 1,
            false => 0,
        };
        if unhealthy_checks > PATIENCE_LOOKS && told.insert(unhealthy.word()) {
            tracing::warn!(why = unhealthy.to_string(), "this node is unhealthy");
        }
    }
}

fn leads(status: &Status) -> bool {
    status.leader == Some(status.node_id)
}
