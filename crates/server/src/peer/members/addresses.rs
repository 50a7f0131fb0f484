//! The leader's checks before it changes a member's address or promotes a learner to voter.

use ticketrail_broker::{Broker, MembersAnswer, MembersRequest};
use ticketrail_core::NodeId;
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_raft::PeerAddress;
use tokio::time::Instant;

use crate::config::is_reachable;
use crate::peer::{Occupant, Peers};

/// Changes the leader's own addresses, after checking that the leader can be reached there.
pub(super) async fn move_leader(
    broker: &Broker,
    peers: &Peers,
    address: &PeerAddress,
    deadline: Instant,
) -> Result<MembersAnswer, Problem> {
    let node = peers.me().node;
    let known = known_at(broker, node);
    if known.as_ref() == Some(address) {
        return Ok(MembersAnswer {
            unchanged: true,
            leader: broker.leadership().borrow().leader,
            ..MembersAnswer::default()
        });
    }
    let PeerAddress { peer, client } = address;
    for (field, given) in [("peer_address", peer), ("client_address", client)] {
        if !is_reachable(given) {
            return Err(Problem::invalid_field(field, "one that others reach"));
        }
    }
    if known.is_none_or(|known| known.peer != *peer) {
        leads_here(peers, peer).await.map_err(|why| {
            let message = format!(
                "node {node} does not reach itself at `{peer}` ({why}); start it with a `peer_listen` that this address leads to"
            );
            Problem::new(Reason::NodeUnreachable, message).with("node_id", node)
        })?;
    }
    set_own(broker, peers, address, deadline).await
}

/// Sets the leader's own addresses without checking where they lead.
pub(crate) async fn set_own(
    broker: &Broker,
    peers: &Peers,
    address: &PeerAddress,
    deadline: Instant,
) -> Result<MembersAnswer, Problem> {
    let node = peers.me().node;
    if let Some(known) = known_at(broker, node) {
        check_old_address_is_left(peers, node, &known.peer, peers.as_occupant()).await?;
    }
    let request = MembersRequest::Add {
        node,
        address: address.clone(),
        disk: peers.disk(),
    };
    broker.change_members(request, deadline).await
}

/// Checks that the process answering at `address` is this one. The error says why not.
pub(crate) async fn leads_here(peers: &Peers, address: &str) -> Result<(), String> {
    match peers.occupant(peers.me().node, address).await? == peers.as_occupant() {
        true => Ok(()),
        false => Err("another process with its number answers there".to_owned()),
    }
}

/// Refuses a new address for another member while two copies of that member are running.
pub(super) async fn check_no_copy(
    broker: &Broker,
    peers: &Peers,
    node: NodeId,
    address: &str,
) -> Result<(), Problem> {
    let Some(known) = known_at(broker, node).filter(|known| known.peer != address) else {
        return Ok(());
    };
    let new = peers.occupant(node, address).await;
    let new = new.map_err(|why| super::unreachable(node, address, &why))?;
    check_old_address_is_left(peers, node, &known.peer, new).await
}

/// Refuses to promote a learner that cannot reach this leader: the quorum would rely on a node that cannot serve clients.
pub(super) async fn check_way_back(
    broker: &Broker,
    peers: &Peers,
    node: NodeId,
) -> Result<(), Problem> {
    let (me, members) = (peers.me().node, broker.replica().status().members);
    let learner = members.get(&node).filter(|member| !member.voter);
    let (Some(_), Some(leader)) = (learner, members.get(&me)) else {
        return Ok(());
    };
    let Some(why) = peers.why_no_way_from(node).await else {
        return Ok(());
    };
    let message = format!(
        "node {node} gets no vote: it cannot reach its leader, node {me}, at `{}` ({why}); check the network and firewall, or correct \
         that address with `ticketrail cluster add {me}`",
        leader.address.peer
    );
    Err(Problem::new(Reason::NodeUnreachable, message).with("node_id", node))
}

/// Fails if another process with the same disk id still answers at `old`: both would vote and acknowledge as one node.
async fn check_old_address_is_left(
    peers: &Peers,
    node: NodeId,
    old: &str,
    new: Occupant,
) -> Result<(), Problem> {
    let there = peers.occupant(node, old).await;
    if !there.is_ok_and(|there| there.disk == new.disk && there.boot != new.boot) {
        return Ok(());
    }
    let message = format!(
        "node {node} still answers at `{old}`, so the process at the new address runs on a copy of its directory. To move the node, stop \
         it first and then copy its directory. To add a node, start with an empty data directory under a new id with --join"
    );
    Err(Problem::new(Reason::NodeIdUsed, message).with("node_id", node))
}

fn known_at(broker: &Broker, node: NodeId) -> Option<PeerAddress> {
    let mut members = broker.replica().status().members;
    members.remove(&node).map(|member| member.address)
}
