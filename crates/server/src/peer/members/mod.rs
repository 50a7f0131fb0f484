//! Membership changes, forwarded to the current leader.

pub(crate) mod addresses;

use std::time::Duration;

use ticketrail_broker::{Broker, MembersAnswer, MembersRequest, PeerProcess};
use ticketrail_core::{NodeId, State};
use ticketrail_gateway::cluster::MemberChange;
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::{Instant, timeout_at};

use crate::limits;
use crate::peer::Peers;

/// Makes a membership change through the current leader. Retries if leadership moves, which the change itself may cause.
pub(crate) async fn change(
    broker: &Broker,
    peers: &Peers,
    wanted: &MemberChange,
    deadline: Instant,
) -> Result<MembersAnswer, Problem> {
    let mut leadership = broker.leadership();
    let leader_until = Instant::now() + LEADER_WAIT_MAX;
    loop {
        let leader = leadership.borrow_and_update().leader;
        let made = match leader {
            Some(leader) if leader == peers.me().node => {
                change_here(broker, peers, wanted, deadline).await
            }
            Some(leader) => {
                let wait = deadline.saturating_duration_since(Instant::now());
                peers.change_members(leader, wanted, wait).await
            }
            None => Err(Problem::no_leader(limits::RETRY_AFTER)),
        };
        match made {
            Err(problem) if matches!(problem.reason(), Reason::NotLeader | Reason::NoLeader) => {}
            made => return made,
        }
        // The change was not made. Wait briefly for a new leader, then retry.
        let until = deadline.min(Instant::now() + LOOK_AGAIN);
        let _ = timeout_at(until, leadership.changed()).await;
        // Give up if no leader has been known for too long, so that the client can try another node.
        let now = Instant::now();
        let hopeless = leader.is_none() && now >= leader_until;
        if now >= deadline || hopeless {
            return Err(Problem::no_leader(limits::RETRY_AFTER));
        }
    }
}

/// Pause before the leader is looked for again.
const LOOK_AGAIN: Duration = Duration::from_millis(50);

/// How long a membership change waits for a leader to become known. Longer than an election takes.
const LEADER_WAIT_MAX: Duration = Duration::from_secs(2);

/// Makes a membership change on this node, which must be the leader.
pub(crate) async fn change_here(
    broker: &Broker,
    peers: &Peers,
    wanted: &MemberChange,
    deadline: Instant,
) -> Result<MembersAnswer, Problem> {
    let (node, address) = match wanted {
        MemberChange::Other(request) => {
            if let MembersRequest::Promote(node) = request {
                addresses::check_way_back(broker, peers, *node).await?;
            }
            return broker.change_members(request.clone(), deadline).await;
        }
        MemberChange::Add { node, address } => (*node, address),
    };
    if node == peers.me().node {
        return addresses::move_leader(broker, peers, address, deadline).await;
    }
    addresses::check_no_copy(broker, peers, node, &address.peer).await?;
    let greeting = peers.hello_at(node, &address.peer, None).await;
    let greeting = greeting.map_err(|why| unreachable(node, &address.peer, &why))?;
    check_version(broker, greeting.process)?;
    let request = MembersRequest::Add {
        node,
        address: address.clone(),
        disk: greeting.disk,
    };
    let answer = broker.change_members(request, deadline).await?;
    // Tell the new node that it may take part. If this message is lost, adding the node again repeats it.
    let welcome = peers.hello_at(node, &address.peer, Some(greeting.disk));
    if let Err(why) = welcome.await {
        return Err(unreachable(node, &address.peer, &why));
    }
    Ok(answer)
}

/// Refuses a node whose software is too old for the cluster's state version: it would stop at the first entry that it cannot read.
///
/// # Errors
/// `INVALID_FIELD`, which makes a joining node (even one of release 0.1.0) stop and report the error.
pub(crate) fn check_version(broker: &Broker, process: PeerProcess) -> Result<(), Problem> {
    let version = broker.replica().with_state(State::version);
    let (node, known) = (process.node, process.state_version_max);
    if known >= version {
        return Ok(());
    }
    let must = format!(
        "a node with the release of the other nodes: the cluster's state machine is at version {version}, the binary of node {node} \
         supports up to {known}"
    );
    Err(Problem::invalid_field("node_id", must))
}

fn unreachable(node: NodeId, address: &str, why: &str) -> Problem {
    let message = format!(
        "node {node} does not answer at `{address}` as a node of this cluster ({why}); start it with `ticketrail serve --join`, or with \
         `ticketrail serve --cluster-id` and an empty data directory, and check the address"
    );
    Problem::new(Reason::NodeUnreachable, message).with("node_id", node)
}
