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

/// The pause between two probes of the leader.
const TRY_EVERY: Duration = Duration::from_millis(500);
/// How many consecutive probes must agree. A single probe can mislead if this process was paused or has just come back.
const TRIES_MIN: u32 = 2;

/// The results of the last probes.
#[derive(Debug, Default)]
pub(super) struct Reach {
    /// Whether the leader counts as reachable: set by a successful probe, cleared by prolonged failures. An election does not reset it.
    is_open: bool,
    failing: Option<Failing>,
    /// How many acknowledgements the leader reported as overdue, and how many consecutive probes have reported any.
    overdue_entries: u64,
    overdue_tries: u32,
}

/// A run of consecutive failed probes.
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

    /// The fault to report for an otherwise healthy follower: no probe has succeeded yet, or the leader reports overdue acknowledgements.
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

    /// The delay before the next probe. It is shorter for the first few probes, so that a starting node becomes healthy quickly.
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
            // Stop probing when this node no longer hears the leader. The leader treats probes as signs of life, which would prevent
            // this node's sessions from moving elsewhere.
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
