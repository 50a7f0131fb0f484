//! `--join`: a node with a new id asks the members to add it, and to promote it to voter once it has caught up.
//! Every step can be repeated, so after a crash the next start resumes the join.

use std::path::PathBuf;

use futures::future::join_all;
use ticketrail_broker::{Link, OpenTo};
use ticketrail_core::NodeId;
use ticketrail_gateway::access::AS_NODE;
use ticketrail_gateway::runtime::LogThrottle;
use ticketrail_gateway::tls::{Encryption, Party};
use ticketrail_proto::error::{Reason, reason_of};
use ticketrail_proto::v1;
use ticketrail_proto::v1::cluster_service_client::ClusterServiceClient;
use ticketrail_raft::{PeerAddress, Replica};
use tokio::time::{Instant, sleep, timeout};
use tonic::transport::Channel;
use tonic::{Request, Status};

use super::RunError;
use crate::host::data_folder;
use crate::limits;
use crate::node::open_to_as_told;
use crate::peer::{Peers, channel_to_client_port};

/// A marker file that exists until the node has become a voter. So a restart does not promote a node that an operator demoted later.
const TO_VOTE: &str = "becoming-a-voter";

/// What a node that joins needs to know.
pub(super) struct Joining {
    /// Where members serve clients.
    pub(super) endpoints: Vec<String>,
    /// Whether the node is to become a voter.
    pub(super) votes: bool,
    /// Where this node is reached.
    pub(super) address: PeerAddress,
    pub(super) folder: PathBuf,
}

/// Returns the id of the cluster to join and its level of anonymous access, as reported by the first member that answers.
pub(super) async fn cluster_id(
    endpoints: &[String],
    node: NodeId,
    encryption: &Encryption,
) -> Result<(u128, OpenTo), RunError> {
    let mut told = LogThrottle::default();
    loop {
        for endpoint in endpoints {
            let answer = async {
                let mut client = client(endpoint, encryption)?;
                let asked = client.get_cluster(as_node(node, v1::GetClusterRequest {}));
                Ok::<_, Status>(timed(asked).await?.into_inner())
            };
            match answer.await {
                Ok(seen) if !encryption.inherit(seen.tls.as_ref()) => {
                    return Err(RunError::Start(not_without_tls(endpoint, encryption)));
                }
                Ok(seen) => match <[u8; 16]>::try_from(&seen.cluster_id[..]) {
                    Ok(id) => {
                        let open_to = open_to_as_told(seen.openness.as_ref());
                        return Ok((u128::from_be_bytes(id), open_to));
                    }
                    Err(_) => {
                        let message = format!("`{endpoint}` answers without a cluster id");
                        return Err(RunError::Start(message));
                    }
                },
                Err(status) if reason_of(&status) == Some(Reason::TlsRequired) => {
                    return Err(RunError::Start(not_without_tls(endpoint, encryption)));
                }
                Err(status) if reason_of(&status) == Some(Reason::NotLoggedIn) => {
                    return Err(RunError::Start(not_without_login(node)));
                }
                Err(status) => {
                    let why = status.message();
                    told.again(|| tracing::info!(endpoint, why, "no member to join answers yet"));
                }
            }
        }
        sleep(limits::ENTER_AGAIN).await;
    }
}

fn not_without_login(node: NodeId) -> String {
    format!(
        "node {node} cannot join: the cluster requires authentication, and this node has no certificate that it recognizes as a node's. \
         Give it one of the cluster's CA (`ticketrail init --join --secure`); or start it with `cluster_id` in place of `join`, and add \
         it as an administrator with `ticketrail cluster add`"
    )
}

fn not_without_tls(endpoint: &str, encryption: &Encryption) -> String {
    let why = match [Party::Client, Party::Node].map(|party| encryption.certificates(party)) {
        [None, _] => "this node has no certificate",
        [_, None] => "this node has `tls.between_nodes = false`, or does not trust that member",
        _ => "the handshake with it failed, as the log says above",
    };
    format!(
        "this node cannot join: the cluster at `{endpoint}` requires TLS, and {why}. A node needs a certificate of the cluster's CA: \
         `ticketrail init --join --secure` writes its configuration"
    )
}

/// Asks each of the client `endpoints` once, with a short timeout. Returns the id of a cluster that lists `node` as a member.
pub(super) async fn cluster_of(
    endpoints: impl Iterator<Item = &str>,
    node: NodeId,
    encryption: &Encryption,
) -> Option<u128> {
    let asked = endpoints.map(|endpoint| async move {
        let mut client = client(endpoint, encryption).ok()?;
        let asked = client.get_cluster(as_node(node, v1::GetClusterRequest {}));
        let answer = timeout(limits::HELLO_WAIT_MAX, asked).await.ok()?.ok()?;
        let seen = answer.into_inner();
        let is_member = seen.nodes.iter().any(|member| member.node_id == node.0);
        let id: [u8; 16] = seen.cluster_id[..].try_into().ok()?;
        if is_member {
            // Ignore the result: if this node cannot follow the cluster's TLS policy, the members will refuse it and say why.
            encryption.inherit(seen.tls.as_ref());
        }
        is_member.then_some(u128::from_be_bytes(id))
    });
    join_all(asked).await.into_iter().flatten().next()
}

/// Adds this node to the cluster, and then has it promoted if it is meant to be a voter.
pub(super) async fn join(replica: &Replica, peers: &Peers, joining: Joining) {
    let (me, endpoints) = (peers.me().node, &joining.endpoints);
    let to_vote = joining.folder.join(TO_VOTE);
    if !replica.is_initialized()
        && joining.votes
        && let Err(error) = data_folder::write(&joining.folder, TO_VOTE, String::new()).await
    {
        return replica.fail(&format!(
            "the disk refuses to create `{}`: {error}",
            to_vote.display()
        ));
    }
    let add = |mut client: ClusterServiceClient<Channel>| {
        let request = v1::AddNodeRequest {
            node_id: me.0,
            client_address: joining.address.client.clone(),
            peer_address: joining.address.peer.clone(),
        };
        async move { client.add_node(as_node(me, request)).await }
    };
    // Repeat `AddNode` until the leader is reachable. Each time, the leader sends the members' current addresses, which a node
    // that is waiting for a snapshot cannot learn in any other way.
    let mut is_told = false;
    loop {
        if !until_done(replica, peers, endpoints, "join the cluster", add).await {
            return;
        }
        peers.join_barrier().open();
        if reaches_leader(replica, peers, &mut is_told).await {
            break;
        }
    }
    if !to_vote.exists() {
        return;
    }
    let promote = |mut client: ClusterServiceClient<Channel>| {
        let request = v1::PromoteNodeRequest { node_id: me.0 };
        async move { client.promote_node(as_node(me, request)).await }
    };
    if until_done(replica, peers, endpoints, "become a voter", promote).await {
        tracing::info!("this node votes");
        if let Err(error) = tokio::fs::remove_file(&to_vote).await {
            tracing::warn!(%error, file = %to_vote.display(), "the file that marks this node for promotion could not be removed");
        }
    }
}

/// Whether this node reaches its leader within a short time. Logs a failure only once.
async fn reaches_leader(replica: &Replica, peers: &Peers, is_told: &mut bool) -> bool {
    let began = Instant::now();
    while began.elapsed() < limits::ENTER_TELL {
        let status = replica.status();
        if let Some(leader) = status.leader {
            if leader == status.node_id {
                return true;
            }
            let Err(why) = peers.reach(leader).await else {
                return true;
            };
            if began.elapsed() >= limits::JOIN_UNREACHED_TELL && !std::mem::replace(is_told, true) {
                let known = status.members.get(&leader);
                tracing::warn!(
                    %leader,
                    address = known.map(|member| member.address.peer.as_str()),
                    why,
                    "this node cannot reach its leader, and asks for no vote until it can: check the network and firewall, or correct \
                     the leader's address with `ticketrail cluster add {leader}`"
                );
            }
        }
        sleep(limits::ENTER_AGAIN).await;
    }
    false
}

/// Asks the members in turn until one answers OK. Returns `false` on a permanent refusal, which also fails the replica unless
/// this node is already a member and only lacks a login.
async fn until_done<T, F: Future<Output = Result<T, Status>>>(
    replica: &Replica,
    peers: &Peers,
    endpoints: &[String],
    what: &str,
    ask: impl Fn(ClusterServiceClient<Channel>) -> F,
) -> bool {
    let (me, encryption) = (peers.me().node, peers.encryption());
    let mut told = LogThrottle::default();
    loop {
        // Also ask the members that this node has learned of: the configured ones may be gone by now.
        let members = replica.status().members;
        let known = members.iter().filter(|(node, _)| **node != me);
        let known = known.map(|(_, member)| &member.address.client);
        for endpoint in endpoints.iter().chain(known) {
            let asked = async { timed(ask(client(endpoint, encryption)?)).await };
            let Err(status) = asked.await else {
                tracing::info!(node = %me, "done: {what}");
                return true;
            };
            match reason_of(&status) {
                Some(Reason::NodeIdUsed | Reason::InvalidField | Reason::TooManyNodes) => {
                    replica.fail(&format!(
                        "node {me} is refused: it cannot {what}: {}",
                        status.message()
                    ));
                    return false;
                }
                // Not fatal: this node joined before the cluster required logins, and only repeats its request at each start.
                Some(Reason::NotLoggedIn) if replica.is_initialized() => {
                    tracing::info!(
                        "this node has no credentials, and does not ask to {what}: an administrator can do that for it"
                    );
                    return false;
                }
                Some(Reason::NotLoggedIn) => {
                    replica.fail(&not_without_login(me));
                    return false;
                }
                _ => {
                    let why = status.message();
                    told.again(|| tracing::info!(endpoint, why, "waiting to {what}"));
                }
            }
        }
        sleep(limits::ENTER_AGAIN).await;
    }
}

/// Adds this node's id to a request. Together with the node's certificate, that authenticates it.
fn as_node<T>(node: NodeId, request: T) -> Request<T> {
    let mut request = Request::new(request);
    request.metadata_mut().insert(AS_NODE, node.0.into());
    request.set_timeout(limits::JOIN_WAIT_MAX);
    request
}

async fn timed<T>(call: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
    let answer = timeout(limits::JOIN_WAIT_MAX, call).await;
    answer.unwrap_or_else(|_| Err(Status::unavailable("no answer in time")))
}

fn client(
    endpoint: &str,
    encryption: &Encryption,
) -> Result<ClusterServiceClient<Channel>, Status> {
    let channel = channel_to_client_port(endpoint, encryption);
    Ok(ClusterServiceClient::new(
        channel.map_err(Status::invalid_argument)?,
    ))
}
