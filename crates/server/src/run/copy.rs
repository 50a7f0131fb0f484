//! Detects a copy of a node's folder that is started while that node runs. This happens before the copy contacts the cluster,
//! which would mistake it for the node itself.

use tokio::net::TcpListener;

use super::RunError;
use crate::limits;
use crate::peer::Peers;

/// Fails if a process with this node's id and disk id answers at `address`, which is this node's address according to its data folder.
pub(super) async fn refuse_beside_original(
    peers: &Peers,
    address: &str,
    own: &TcpListener,
) -> Result<(), RunError> {
    // The address is usually this process's own, which serves nothing yet. Close incoming connections, so that the probe fails at once.
    let hang_up = async {
        loop {
            if own.accept().await.is_err() {
                tokio::time::sleep(limits::ENTER_AGAIN).await;
            }
        }
    };
    let is_there = tokio::select! {
        answer = peers.is_reached_at(address) => answer == Ok(true),
        () = hang_up => false,
    };
    if !is_there {
        return Ok(());
    }
    let node = peers.me().node;
    Err(RunError::Start(format!(
        "this directory is a copy of that of node {node}, which is up at `{address}`. To add a node, start it with an empty data \
         directory under a new id with --join. To move node {node}, stop it first, and copy its directory then. Do not remove node \
         {node}"
    )))
}
