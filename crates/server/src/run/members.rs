//! Which cluster a node belongs to, and who else is in it.

use std::collections::BTreeMap;
use std::path::PathBuf;

use ticketrail_broker::OpenTo;
use ticketrail_core::NodeId;
use ticketrail_gateway::tls::Encryption;
use ticketrail_raft::{PeerAddress, Replica};
use ticketrail_storage::{Identity, OsDisk, identity};
use tokio_util::sync::CancellationToken;

use super::{RunError, join, known_members};
use crate::config::{JoinMode, ServerConfig};
use crate::limits;
use crate::peer::Peers;

/// Returns the id of the cluster that the data folder belongs to, or will belong to. Until the node has taken part in a cluster, the
/// settings override the folder's identity, so that mistakes can be corrected. Sets `open_to` to the level of anonymous access
/// reported by the member through which this node joins.
pub(super) async fn cluster_id(
    config: &ServerConfig,
    encryption: &Encryption,
    open_to: &mut OpenTo,
) -> Result<u128, RunError> {
    let folder = config.data_dir.join("log");
    if !folder.is_dir() {
        return wanted(config, encryption, None, open_to).await;
    }
    let disk = OsDisk::new(&folder)
        .map_err(|error| RunError::Start(format!("`{}`: {error}", folder.display())))?;
    let Some(found) = identity::read(&disk)? else {
        return wanted(config, encryption, None, open_to).await;
    };
    if !identity::has_taken_part(&disk)? {
        let cluster_id = wanted(config, encryption, Some(found.cluster_id), open_to).await?;
        let owner = Identity {
            cluster_id,
            node_id: config.node.0,
        };
        if owner != found {
            identity::hand_over(&disk, owner)?;
        }
        return Ok(cluster_id);
    }
    let data_dir = config.data_dir.display();
    match config.other_cluster(found.cluster_id) {
        Some(why) => Err(RunError::Start(format!("`{data_dir}` {why}"))),
        None => Ok(found.cluster_id),
    }
}

/// Returns the cluster id that the settings imply. `before` is the id that they implied at the previous start.
async fn wanted(
    config: &ServerConfig,
    encryption: &Encryption,
    before: Option<u128>,
    open_to: &mut OpenTo,
) -> Result<u128, RunError> {
    let given = config.cluster_id;
    match &config.join_mode {
        JoinMode::Bootstrap(bootstrap) if given.is_some() => Ok(bootstrap.cluster_id),
        JoinMode::Bootstrap(bootstrap) => {
            // Ask the others first: the cluster's id may come from a `bootstrap` list that was corrected since.
            let others = bootstrap.members.iter();
            let others = others.filter(|(node, _)| **node != config.node);
            let others = others.map(|(_, address)| address.client.as_str());
            let founded = join::cluster_of(others, config.node, encryption).await;
            Ok(founded.unwrap_or(bootstrap.cluster_id))
        }
        JoinMode::Join { endpoints, .. } => {
            let (found, told) = join::cluster_id(endpoints, config.node, encryption).await?;
            *open_to = told;
            match given.filter(|given| *given != found) {
                Some(given) => Err(RunError::JoinsOther { found, given }),
                None => Ok(found),
            }
        }
        JoinMode::None => {
            let folder = config.data_dir.display().to_string();
            given.or(before).ok_or(RunError::NotBootstrapped { folder })
        }
    }
}

/// Passes the members' addresses to the peer transport.
pub(super) fn set_addresses(
    peers: &Peers,
    members: &BTreeMap<NodeId, PeerAddress>,
) -> Result<(), RunError> {
    let addresses = members
        .iter()
        .map(|(node, address)| (*node, address.peer.clone()))
        .collect();
    peers.set_addresses(&addresses).map_err(RunError::Start)
}

/// Keeps the peers' addresses in step with the log, and stores them, until the node stops.
pub(super) async fn follow_members(
    replica: Replica,
    peers: Peers,
    data_dir: PathBuf,
    stop: CancellationToken,
) {
    let (mut known, mut told) = (BTreeMap::new(), false);
    let mut leadership = replica.leadership();
    let mut look = tokio::time::interval(limits::MEMBERS_LOOK);
    loop {
        let members = replica.status().members;
        let members: BTreeMap<_, _> = members
            .into_iter()
            .map(|(node, member)| (node, member.address))
            .collect();
        if !members.is_empty() && members != known {
            if let Err(error) = set_addresses(&peers, &members) {
                tracing::error!(%error, "a member cannot be reached at its address");
            }
            let (data_dir, written) = (data_dir.clone(), members.clone());
            let write = move || known_members::write(&data_dir, &written);
            match tokio::task::spawn_blocking(write).await {
                Ok(Err(error)) if !told => {
                    tracing::warn!(%error, "the members cannot be saved; it is tried again");
                    told = true;
                }
                Ok(Err(_)) => {}
                Ok(Ok(())) | Err(_) => (known, told) = (members, false),
            }
        }
        tokio::select! {
            changed = leadership.changed() => if changed.is_err() { return },
            _ = look.tick() => {}
            () = stop.cancelled() => return,
        }
    }
}
