//! Raises the version of the state machine while a cluster is upgraded node by node.
//!
//! Every replica must decide alike, so a new version begins with an entry of the log, and the leader proposes that only when the
//! processes of all members, learners included, have said that they know it. A member that is away may come back with an older
//! program, so it is waited for. An older program that is started after all stops at that entry, or before it touches its disk.
//!
//! A new cluster begins with the newest version that its founder knows (`announce`), so this is for upgrades alone.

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
/// How long one attempt may take before all are asked again.
const ATTEMPT_MAX: Duration = Duration::from_secs(5);

/// Ends once the state machine has the newest version that this program knows.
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
        // Before the first entry of a cluster there is no version to raise. And each node writes it down, for which it needs space.
        if version == 0 || !leads || admission.pressure_of_all().0 != 0 {
            continue;
        }
        let Some(known) = known_by_all(&cluster).filter(|known| *known > version) else {
            continue;
        };
        tracing::info!(
            version = known,
            "all members know a newer version of the state machine: it is raised"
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

/// The newest version that the programs of all members know; `None` while one of them does not answer. A process that claims to be
/// a member but does not follow the log does not count: one on another disk, say.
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
