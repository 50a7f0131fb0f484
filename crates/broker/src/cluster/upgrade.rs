//! Raises the version of the state machine during a rolling upgrade.
//!
//! All replicas must behave identically, so a log entry switches on the new version. The leader proposes that entry only when every
//! member, learners included, has reported that it supports the version. It waits for unreachable members, since they may return with an
//! older binary. An older binary that is started anyway stops at that entry, or before it touches its disk.
//!
//! A new cluster starts at the newest version that its first leader supports (see `announce`), so only upgrades need this module.

use std::sync::Arc;
use std::time::Duration;

use ticketrail_core::command::SetVersion;
use ticketrail_core::{Command, NodeId, State};
use ticketrail_raft::Member;
use tokio::time::{Instant, MissedTickBehavior};

use super::Cluster;
use crate::log::peers::{SILENCE_MAX, is_away};
use crate::overload::Admission;

const LOOK_EVERY: Duration = Duration::from_millis(250);
/// The timeout for one attempt to raise the version, after which the members' versions are checked again.
const ATTEMPT_MAX: Duration = Duration::from_secs(5);

/// Raises the state machine's version once all members support a newer one. Returns when it is the newest that this binary supports.
pub(crate) async fn raise_version(cluster: Arc<Cluster>, admission: Arc<Admission>) {
    let mut look = tokio::time::interval(LOOK_EVERY);
    look.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        look.tick().await;
        let version = cluster.log.replica.with_state(State::version);
        if version >= cluster.state_version {
            return;
        }
        let leads = cluster.log.leadership.borrow().is_leader;
        // Wait while the cluster has no first entry (version 0), or a node is short of space: every node must store the new version.
        if version == 0 || !leads || admission.pressure_of_all().0 != 0 {
            continue;
        }
        let Some(known) = known_by_all(&cluster).filter(|known| *known > version) else {
            continue;
        };
        tracing::info!(
            version = known,
            "all members support a newer version of the state machine: upgrading to it"
        );
        let raise = Command::SetVersion(SetVersion { version: known });
        if let Err(error) = cluster
            .log
            .submit(&raise, Instant::now() + ATTEMPT_MAX)
            .await
        {
            tracing::debug!(%error, "the version is not raised yet");
        }
    }
}

/// The newest version that all members support; `None` while any member does not answer. A process that claims a member's id but does
/// not follow the log, such as one on another disk, does not count as an answer.
fn known_by_all(cluster: &Cluster) -> Option<u32> {
    let members = cluster.log.replica.status().members;
    let follows = |member: &Member| !is_away(member, SILENCE_MAX);
    let known = |(node, member): (&NodeId, &Member)| match *node == cluster.log.node() {
        true => Some(cluster.state_version),
        false if follows(member) => cluster.log.peers.state_version_of(*node),
        false => None,
    };
    let all: Option<Vec<u32>> = members.iter().map(known).collect();
    all?.into_iter().min()
}
