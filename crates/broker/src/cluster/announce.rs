//! Node startup: bootstraps the cluster if it does not exist yet, then announces this process in the log.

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

/// The timeout for one attempt at a startup command, after which it is retried.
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
            // Polling is acceptable here: it happens only briefly, when a new cluster or an empty node starts.
            while !cluster.log.is_founded() {
                tokio::time::sleep(FOUNDED_LOOK).await;
            }
        };
        tokio::select! {
            biased;
            changed = leadership.changed() => if changed.is_err() { return },
            // Ignore a timeout: the loop checks the state again either way.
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
    // This process's `NodeBooted` has been applied, so everything that was committed before the start has been applied too.
    if !access.shards.follows_main() {
        access.directory.caught_up();
    }
    tracing::info!(%node, "serving");
}

impl Cluster {
    /// Proposes the first entry of a cluster, in a term that this node leads.
    /// The entry sets the newest state machine version directly. A later upgrade would have to wait for absent members, and anything
    /// created in the meantime would keep the old version's defaults.
    /// The entry also creates the first user, if one is configured, so that the cluster never allows anonymous access.
    async fn found(&self, term: u64, first_admin: Option<TokenHash>, entropy: &Entropy) {
        if first_admin.is_some() {
            // Catch up first: after a restart the first entry may be in the log but not applied yet. A second `Bootstrap` does nothing,
            // but the commands proposed with it would recreate a user who has since been deleted.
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

/// The commands that create the first administrator and revoke all rights of `anonymous`.
fn closing(token: TokenHash, key: u128) -> [Command; 2] {
    let admin = CreateUser {
        name: FIRST_ADMIN.to_owned(),
        description: String::new(),
        permissions: vec![Permission::everywhere(Right::Admin)],
        secret: Some(token.secret(None)),
        max_connections: 0,
        home: String::new(),
        key,
    };
    let name = ANONYMOUS.to_owned();
    [
        Command::CreateUser(admin),
        Command::DeleteUser(DeleteUser { name }),
    ]
}
