//! If a node starts with a new address and becomes the leader (as a single voter always does), it writes that address into the log.
//!
//! Both the settings and `ticketrail cluster add` set addresses, and the later change wins. To detect a change in the settings, a file
//! in the data folder keeps the addresses that were configured at the last start.

use std::path::PathBuf;

use ticketrail_broker::{Broker, has_quorum};
use ticketrail_gateway::runtime::LogThrottle;
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_raft::{PeerAddress, Status};
use tokio::fs;
use tokio::time::{Instant, sleep};

use crate::config::{JoinMode, ServerConfig, is_reachable};
use crate::host::data_folder;
use crate::limits;
use crate::peer::Peers;
use crate::peer::members::addresses::{leads_here, set_own};

/// The file with the addresses configured at the last start: one line for the advertised addresses, one for the listen addresses.
const FILE: &str = "addresses";

/// This node's addresses according to its settings.
pub(super) struct OwnAddress {
    address: PeerAddress,
    listens: PeerAddress,
    /// The address was set explicitly. Otherwise it is just the listen address, and the cluster may know a better name for that.
    is_given: bool,
    folder: PathBuf,
}

impl OwnAddress {
    pub(super) fn of(config: &ServerConfig) -> Self {
        let listens = PeerAddress {
            peer: config.peer_listen.clone(),
            client: config.listen.clone(),
        };
        Self {
            is_given: config.join_mode != JoinMode::None || config.address != listens,
            address: config.address.clone(),
            listens,
            folder: config.data_dir.clone(),
        }
    }

    /// Waits for a leader. If this node is the leader and its address has changed, writes the new address into the log.
    pub(super) async fn tell(self, broker: Broker, peers: Peers) {
        let before = fs::read_to_string(self.folder.join(FILE))
            .await
            .unwrap_or_default();
        let mut told = LogThrottle::default();
        loop {
            let status = broker.replica().status();
            if has_quorum(&status) {
                let Err(problem) = self.follow(&broker, &peers, &status, &before).await else {
                    break;
                };
                let why = problem.message();
                if problem.reason() == Reason::NodeIdUsed {
                    let refused = format!("this node is refused: {why}");
                    return broker.replica().fail(&refused);
                }
                told.again(|| tracing::info!(why, "waiting to announce this node's new address"));
            }
            sleep(limits::ENTER_AGAIN).await;
        }
        let now = format!("{}\n{}\n", line(&self.address), line(&self.listens));
        if now != before
            && let Err(error) = data_folder::write(&self.folder, FILE, now).await
        {
            tracing::warn!(%error, "this node's addresses cannot be saved");
        }
        warn_if_lost(&broker.replica().status(), &peers).await;
    }

    async fn follow(
        &self,
        broker: &Broker,
        peers: &Peers,
        status: &Status,
        before: &str,
    ) -> Result<(), Problem> {
        let Some(known) = known_as_leader(status) else {
            return Ok(());
        };
        // Keep the known address if the configured one is a wildcard such as `0.0.0.0`.
        let pick = |own: &str, known: &str| if is_reachable(own) { own } else { known }.to_owned();
        let wanted = PeerAddress {
            peer: pick(&self.address.peer, &known.peer),
            client: pick(&self.address.client, &known.client),
        };
        if wanted == *known {
            return Ok(());
        }
        let has_moved = match before.trim_end().split_once('\n') {
            Some((address, _)) if self.is_given => address != line(&self.address),
            Some((_, listens)) => listens != line(&self.listens),
            // No previous addresses are stored: the folder comes from an earlier release, or was restored.
            None => match (self.is_given, is_alone(status)) {
                (true, true) => true,
                (false, false) => false,
                _ => leads_here(peers, &known.peer).await.is_err(),
            },
        };
        // A single voter skips `leads_here`: behind some routers it cannot reach itself, and a wrong address cuts no other voter off.
        if has_moved && (is_alone(status) || leads_here(peers, &wanted.peer).await.is_ok()) {
            let deadline = Instant::now() + limits::JOIN_WAIT_MAX;
            set_own(broker, peers, &wanted, deadline).await?;
            let (from, to) = (line(known), line(&wanted));
            tracing::info!(
                from,
                to,
                "this node has moved, according to its configuration"
            );
        }
        Ok(())
    }
}

/// Warns if a single voter cannot be reached at its recorded address. Otherwise that would go unnoticed until a node tries to join.
async fn warn_if_lost(status: &Status, peers: &Peers) {
    if let Some(known) = known_as_leader(status).filter(|_| is_alone(status))
        && let Err(why) = leads_here(peers, &known.peer).await
    {
        tracing::warn!(
            address = known.peer,
            why,
            "this node does not reach itself where nodes that join will look for it: if it has moved, correct `bootstrap` or \
             `peer_advertise` and start it again, or use `ticketrail cluster add`"
        );
    }
}

fn known_as_leader(status: &Status) -> Option<&PeerAddress> {
    let me = status.leader.filter(|leader| *leader == status.node_id)?;
    status.members.get(&me).map(|member| &member.address)
}

fn is_alone(status: &Status) -> bool {
    let voters = status.members.values().filter(|member| member.voter);
    voters.count() == 1
}

fn line(address: &PeerAddress) -> String {
    format!("{}@{}", address.peer, address.client)
}
