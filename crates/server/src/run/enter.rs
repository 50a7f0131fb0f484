//! How a node enters a cluster.
//!
//! A node with data on its disk simply resumes. A node with an empty disk may be new, or may have lost its disk and with it
//! the record of its votes and acknowledgements. In that case it must not vote or acknowledge again under the same id.
//! So it stays behind the join barrier (see `peer::JoinBarrier`) until one of the following is certain:
//!
//! * The cluster exists, and its log has registered this node id for this disk. A founding member that starts late
//!   asks a member for the registration; a joining node gets it through `AddNode`.
//! * No cluster exists yet: a majority of the configured founding members, including this one, answer
//!   and have stored nothing beyond the initial member list.
//!
//! Two cases are not detected. If a majority of the founding members lose their disks together, they form a new cluster. And a founding
//! member that loses its disk before the log has registered that disk (before it logs `serving`) is admitted again. The leader then
//! stops when it finds that entries which the member acknowledged are gone.

use std::collections::BTreeMap;

use futures::future::join_all;
use ticketrail_core::NodeId;
use ticketrail_gateway::runtime::LogThrottle;
use ticketrail_proto::error::{Reason, reason_of};
use ticketrail_proto::peer::{Stage, Standing};
use ticketrail_raft::{BootstrapError, PeerAddress, Replica};
use tokio::time::{Instant, sleep};

use super::join::{self, Joining};
use crate::limits;
use crate::peer::{Greeting, Peers};

/// How a node with an empty disk enters the cluster.
pub(super) enum JoinPlan {
    /// The node is one of these founding members.
    Founding(BTreeMap<NodeId, PeerAddress>),
    /// The node asks the existing members to add it.
    Joining(Joining),
    /// The node waits for an operator to add it.
    Waiting { address: PeerAddress },
}

/// Enters the cluster and opens the join barrier. If that is impossible, fails the replica with the reason.
pub(super) async fn enter(replica: Replica, peers: Peers, plan: JoinPlan) {
    match plan {
        JoinPlan::Founding(_) | JoinPlan::Waiting { .. } if replica.is_initialized() => {}
        JoinPlan::Founding(members) => found_or_follow(&replica, &peers, members).await,
        JoinPlan::Joining(joining) => join::join(&replica, &peers, joining).await,
        JoinPlan::Waiting { address } => wait_to_be_added(&peers, &address).await,
    }
}

async fn found_or_follow(replica: &Replica, peers: &Peers, members: BTreeMap<NodeId, PeerAddress>) {
    let me = peers.me().node;
    let own = members.get(&me).map(|address| address.peer.clone());
    let own = own.unwrap_or_default();
    let began = Instant::now();
    let mut told = LogThrottle::default();
    loop {
        let others = members.iter().filter(|(node, _)| **node != me);
        let greetings = others.map(|(node, address)| async move {
            let greeting = peers.hello(*node).await;
            (
                *node,
                greeting.map_err(|why| format!("`{}`: {why}", address.peer)),
            )
        });
        let (greetings, is_reached) = tokio::join!(join_all(greetings), peers.is_reached_at(&own));
        for (node, greeting) in &greetings {
            if let Some(greeting) = greeting.as_ref().ok().filter(|it| is_gone(it.standing)) {
                return replica.fail(&used(me, *node, greeting));
            }
        }
        let mut waits_for = Vec::new();
        // Make sure that no other process has this node's id and address. Two founders with the same id would receive each other's
        // votes, and just after the founding, the log assigns an id to whichever disk asks first.
        let may_enter = match is_reached {
            Ok(true) => true,
            Ok(false) => return replica.fail(&twice(me, &own)),
            Err(why) => {
                waits_for.push(format!("this node at its own address, `{own}`: {why}"));
                began.elapsed() >= limits::OWN_ADDRESS_WAIT_MAX
            }
        };
        let mut founding = 1;
        // If any node is already a member, the cluster exists and decides on admission.
        let mut is_there = false;
        for (node, greeting) in greetings {
            match greeting {
                Ok(_) if !may_enter => {}
                Ok(greeting) if greeting.stage == Stage::Member => match peers.admit(node).await {
                    Ok(()) => {
                        tracing::info!(%node, "the cluster already exists and admits this node");
                        return peers.join_barrier().open();
                    }
                    Err(status) if reason_of(&status) == Some(Reason::InvalidField) => {
                        return replica.fail(&format!(
                            "this node is refused: {} (says node {node})",
                            status.message()
                        ));
                    }
                    Err(status) => {
                        is_there = true;
                        waits_for
                            .push(format!("node {node} is a member, and {}", status.message()));
                    }
                },
                Ok(_) => founding += 1,
                Err(why) => waits_for.push(format!("node {node} at {why}")),
            }
        }
        if may_enter && founding * 2 > members.len() && !is_there {
            peers.join_barrier().open();
            match replica.bootstrap(members).await {
                // `AlreadyInitialized` means that another member founded the cluster first.
                Ok(()) | Err(BootstrapError::AlreadyInitialized) => return,
                Err(error) => return replica.fail(&error.to_string()),
            }
        }
        told.again(|| {
            let message = "this disk is empty: waiting for a majority of the first members, or for the cluster";
            match began.elapsed() < limits::ENTER_TELL {
                true => tracing::info!(?waits_for, "{message}"),
                false => tracing::warn!(?waits_for, "{message}; are the addresses in `bootstrap` correct, and the same on all nodes?"),
            }
        });
        sleep(limits::ENTER_AGAIN).await;
    }
}

async fn wait_to_be_added(peers: &Peers, address: &PeerAddress) {
    let node = peers.me().node;
    let PeerAddress { peer, client } = address;
    tracing::info!(
        "this disk is empty: waiting to be added: ticketrail cluster add {node} --peer {peer} --client {client}"
    );
    peers.join_barrier().opened().await;
    tracing::info!("the cluster admits this node");
}

/// Whether a node id can never again be used with this disk.
pub(super) fn is_gone(standing: Standing) -> bool {
    matches!(standing, Standing::OtherDisk | Standing::Retired)
}

/// The error text for a node id that this disk cannot have. It must not lead the operator to remove the id's rightful holder.
pub(super) fn used(me: NodeId, by: NodeId, greeting: &Greeting) -> String {
    match (greeting.standing, &greeting.known_at) {
        (Standing::Retired, _) => format!(
            "node {me} was removed from the cluster (says node {by}) and its id is never used again; to rejoin, start it with an empty \
             data directory under a new id with --join"
        ),
        (_, Some(known)) if greeting.is_up_there => format!(
            "two nodes have the number {me}: the other one is up at `{}` (says node {by}), and the cluster knows it; give this one a \
             `node_id` of its own and start it again. Do not remove node {me}",
            known.peer
        ),
        _ => format!(
            "this node's disk is not the one that the cluster (says node {by}) knows as node {me}. Is the right disk mounted at \
             `data_dir`, and is this node {me}? If the disk of node {me} is lost: start this one with an empty data directory under a \
             new id with --join, and remove node {me} when the new one votes"
        ),
    }
}

/// The error text for a first member whose own address leads to another process.
fn twice(me: NodeId, address: &str) -> String {
    format!(
        "another node answers at `{address}`, where `bootstrap` has node {me}: give this one its own `node_id`, or correct its address \
         on all nodes, and start it again"
    )
}
