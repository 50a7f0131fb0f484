//! Probes the connection to the leader periodically. Raft uses only connections that the leader opens, so a node without
//! clients would otherwise never find out that it cannot reach the leader.

use std::sync::Arc;
use std::time::Duration;

use ticketrail_core::NodeId;
use ticketrail_raft::Status;
use tokio::time::{Instant, timeout};

use super::{LOOK_EVERY, PATIENCE, Unhealthy, has_quorum, leads};
use crate::cluster::Cluster;
use crate::log::route::Link;

/// Pause between two tries.
const TRY_EVERY: Duration = Duration::from_millis(500);
/// How many probes in a row must agree: during a single one this process may have been paused, or just have come back.
const TRIES_MIN: u32 = 2;

/// The results of the last probes.
#[derive(Debug, Default)]
pub(super) struct Reach {
    /// A probe has succeeded, and probes have not failed for long since. An election does not reset this.
    is_open: bool,
    failing: Option<Failing>,
    /// Entries for whose acknowledgement the leader waits, and how often in a row it said that there are some.
    overdue_entries: u64,
    overdue_tries: u32,
}

/// Tries in a row that failed.
#[derive(Debug)]
struct Failing {
    leader: NodeId,
    since: Instant,
    tries: u32,
    why: String,
}

impl Reach {
    /// The fault to report if the leader cannot be reached.
    pub(super) fn failure(&self, status: &Status) -> Option<Unhealthy> {
        let failing = self.failing.as_ref().filter(|_| !self.is_open)?;
        let leader = status.leader.filter(|leader| *leader == failing.leader)?;
        let known = status.members.get(&leader);
        let address = known.map_or("its address", |member| &member.address.peer);
        Some(Unhealthy::LeaderUnreachable {
            leader,
            address: address.to_owned(),
            why: failing.why.clone(),
        })
    }

    /// Any other fault that the probes show in a node that finds nothing wrong with itself.
    pub(super) fn doubt(&self, status: &Status) -> Option<Unhealthy> {
        let entries = self.overdue_entries;
        match () {
            () if leads(status) => None,
            () if !self.is_open => Some(Unhealthy::LeaderUntried),
            () => {
                (self.overdue_tries >= TRIES_MIN).then_some(Unhealthy::Unacknowledged { entries })
            }
        }
    }

    pub(super) fn reached(&mut self, overdue_entries: u64) {
        (self.is_open, self.failing) = (true, None);
        self.overdue_entries = overdue_entries;
        self.overdue_tries = match overdue_entries {
            0 => 0,
            _ => self.overdue_tries.saturating_add(1),
        };
    }

    pub(super) fn missed(&mut self, leader: NodeId, began: Instant, why: String) {
        let before = self.failing.take().filter(|last| last.leader == leader);
        let (since, tries) = before.map_or((began, 0), |last| (last.since, last.tries));
        let tries = tries.saturating_add(1);
        self.is_open &= tries < TRIES_MIN || since.elapsed() < PATIENCE;
        self.failing = Some(Failing {
            leader,
            since,
            tries,
            why,
        });
    }

    /// A node that starts is not kept waiting for its first success.
    fn pause(&self) -> Duration {
        let tries = self.failing.as_ref().map_or(0, |failing| failing.tries);
        match self.is_open || tries > TRIES_MIN {
            true => TRY_EVERY,
            false => LOOK_EVERY,
        }
    }
}

/// Probes the connection to the current leader, until the node stops.
pub(crate) async fn probe_leader(cluster: Arc<Cluster>, link: Arc<dyn Link>) {
    let mut leadership = cluster.log.leadership.clone();
    loop {
        let leader = leadership.borrow_and_update().leader;
        let is_heard = has_quorum(&cluster.log.replica.status());
        let is_open = cluster.observed().reach.is_open;
        match leader {
            Some(leader) if leader == cluster.log.node() => cluster.observed().reach.reached(0),
            // The leader takes a probe as a sign of life. A node that no longer hears the leader stops probing, so that its sessions can
            // move.
            Some(leader) if is_heard || !is_open => {
                let began = Instant::now();
                match link.reach(leader).await {
                    Ok(overdue_entries) => cluster.observed().reach.reached(overdue_entries),
                    Err(why) if is_heard => cluster.observed().reach.missed(leader, began, why),
                    Err(_) => {}
                }
            }
            _ => cluster.observed().reach.failing = None,
        }
        let pause = cluster.observed().reach.pause();
        if let Ok(Err(_)) = timeout(pause, leadership.changed()).await {
            return;
        }
    }
}
