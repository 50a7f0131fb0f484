//! How a process begins its work: it founds the cluster where there is none, and says that it is here.

use std::sync::Arc;
use std::time::Duration;

use ticketrail_core::command::{Bootstrap, CreateUser, DeleteUser, NodeBooted, SetVersion};
use ticketrail_core::{ANONYMOUS, Command, Owner, Permission, Right};
use tokio::time::Instant;

use super::Cluster;
use super::members::admit_self;
use crate::access::Access;
use crate::access::log_in::FIRST_ADMIN;
use crate::access::token::TokenHash;
use crate::runtime::Entropy;

/// How long one attempt of these commands may take before it is tried again.
const START_ATTEMPT: Duration = Duration::from_secs(5);
/// How often to check whether the cluster has been founded.
const FOUNDED_LOOK: Duration = Duration::from_millis(10);

/// Proposes the first entry of a new cluster if this node leads, then announces this boot in the log.
pub(crate) async fn announce(cluster: Arc<Cluster>, access: Arc<Access>, entropy: Entropy) {
    let mut leadership = cluster.log.leadership.clone();
    while !cluster.log.is_founded() {
        let lead = *leadership.borrow_and_update();
        let founded = async {
            if lead.is_leader {
                cluster.found(lead.term, access.first_admin, &entropy).await;
            }
            // Only in the first moments of a new cluster or an empty node.
            while !cluster.log.is_founded() {
                tokio::time::sleep(FOUNDED_LOOK).await;
            }
        };
        tokio::select! {
            biased;
            changed = leadership.changed() => if changed.is_err() { return },
            // In time or not, the state is looked at again.
            _ = tokio::time::timeout(START_ATTEMPT, founded) => {}
        }
    }
    while let Err(error) = admit_self(&cluster, Instant::now() + START_ATTEMPT).await {
        tracing::debug!(%error, "this node's id is not taken yet");
    }
    let Owner { node, boot, .. } = cluster.log.hub.owner();
    let booted = Command::NodeBooted(NodeBooted { node, boot });
    while let Err(error) = cluster
        .log
        .submit(&booted, Instant::now() + START_ATTEMPT)
        .await
    {
        tracing::debug!(%error, "boot not announced yet");
    }
    // An entry of this boot is applied, and so is all that was committed before it.
    access.directory.caught_up();
    tracing::info!(%node, "serving");
}

impl Cluster {
    /// Proposes the first entry of a cluster, in a term that this node leads.
    /// The entry sets the newest version of the state machine. An upgrade would wait for absent members, and what is created meanwhile
    /// would keep the old version's defaults.
    /// The entry also creates the first user, if one is configured, so that the cluster is never open.
    async fn found(&self, term: u64, first_admin: Option<TokenHash>, entropy: &Entropy) {
        if first_admin.is_some() {
            // After a restart the first entry may be in the log, and not applied yet. A second `Bootstrap` does nothing, but the
            // commands beside it would bring back a user who was deleted since.
            while self.log.replica.read_index().await.is_err() {
                tokio::time::sleep(FOUNDED_LOOK).await;
            }
            if self.log.is_founded() {
                return;
            }
        }
        let bootstrap = Command::Bootstrap(Bootstrap {
            cluster_id: self.cluster_id,
            hash_seed: entropy() as u64,
        });
        let version = Command::SetVersion(SetVersion {
            version: self.state_version,
        });
        let mut commands = vec![bootstrap, version];
        if let Some(token) = first_admin {
            commands.extend(closing(token, entropy()));
        }
        self.log.propose_here(term, commands).await;
    }
}

/// Makes the first user, and takes all rights from `anonymous`.
fn closing(token: TokenHash, key: u128) -> [Command; 2] {
    let admin = CreateUser {
        name: FIRST_ADMIN.to_owned(),
        description: String::new(),
        permissions: vec![Permission::everywhere(Right::Admin)],
        secret: Some(token.secret(None)),
        max_connections: 0,
        key,
    };
    let name = ANONYMOUS.to_owned();
    [
        Command::CreateUser(admin),
        Command::DeleteUser(DeleteUser { name }),
    ]
}
