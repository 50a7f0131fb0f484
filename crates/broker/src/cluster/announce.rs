//! How a process begins its work: it founds the cluster where there is none, and says that it is here.

use std::sync::Arc;
use std::time::Duration;

use ticketrail_core::command::{Bootstrap, NodeBooted, SetVersion};
use ticketrail_core::{Command, Owner};
use tokio::time::Instant;

use super::Cluster;
use super::members::admit_self;
use crate::runtime::Entropy;

/// How long one attempt of these commands may take before it is tried again.
const START_ATTEMPT: Duration = Duration::from_secs(5);
/// Whether there is a cluster is looked for so often.
const FOUNDED_LOOK: Duration = Duration::from_millis(10);

/// The first entry of a new cluster, from whoever leads; then the word that this boot is here.
pub(crate) async fn announce(cluster: Arc<Cluster>, entropy: Entropy) {
    let mut leadership = cluster.log.leadership.clone();
    while !cluster.log.is_founded() {
        let lead = *leadership.borrow_and_update();
        let founded = async {
            if lead.is_leader {
                cluster.found(lead.term, &entropy).await;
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
        .submit(&booted, &[], Instant::now() + START_ATTEMPT)
        .await
    {
        tracing::debug!(%error, "boot not announced yet");
    }
    tracing::info!(%node, "serving");
}

impl Cluster {
    /// Proposes the first entry of a cluster, in a term that this node leads. The newest version of the state machine comes with it:
    /// some of the first members may not be there for long, and what is made by an older one keeps what that decided.
    async fn found(&self, term: u64, entropy: &Entropy) {
        let bootstrap = Command::Bootstrap(Bootstrap {
            cluster_id: self.cluster_id,
            hash_seed: entropy() as u64,
        });
        let version = Command::SetVersion(SetVersion {
            version: self.state_version,
        });
        self.log.propose_here(term, vec![bootstrap, version]).await;
    }
}
