//! The report on this node's TLS, and the check before the cluster's policy changes.

use futures::future::join_all;
use ticketrail_core::{NodeId, TlsPolicy};
use ticketrail_gateway::tls::{Party, Protection};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1;

use super::Node;
use crate::peer::why_not_ready;
use crate::tls::describe;

impl Node {
    /// `None` if this node has no certificate.
    pub(crate) fn tls_report(&self) -> Option<v1::NodeTls> {
        let certificates = self.encryption.certificates(Party::Client)?;
        let policy = match self.encryption.policy() {
            TlsPolicy::AllowPlain => v1::TlsPolicy::AllowPlain,
            TlsPolicy::RequireForClients => v1::TlsPolicy::RequireForClients,
            TlsPolicy::Require => v1::TlsPolicy::Require,
        };
        let failure = certificates.reload_failure();
        let plain_peers = self.peers.plain_peers().into_iter();
        Some(v1::NodeTls {
            policy: policy.into(),
            reload_failure: failure.map(|why| why.to_string()).unwrap_or_default(),
            plain_peers: plain_peers
                .map(|(node, why)| v1::PlainPeer {
                    node_id: node.0,
                    why,
                })
                .collect(),
            plain_client_count: self.clients.plain_count(),
            ..describe(certificates)
        })
    }
}

/// Refuses a policy that would lock out a member, or the caller.
pub(super) async fn check_policy(
    node: &Node,
    policy: TlsPolicy,
    caller: Protection,
) -> Result<(), Problem> {
    // Relaxing the policy locks nobody out, and must work while a node is down.
    if policy > TlsPolicy::AllowPlain && policy >= node.encryption.policy() {
        check_members(node, policy == TlsPolicy::Require).await?;
        if caller == Protection::Exposed {
            return Err(not_ready(
                "this call is itself unencrypted, so you could not undo the change: connect with TLS first",
            ));
        }
    }
    Ok(())
}

async fn check_members(node: &Node, between_nodes: bool) -> Result<(), Problem> {
    let members = node.broker.replica().status().members;
    let ask = |member: NodeId| async move {
        let why_not = match member == node.id {
            true => why_not_ready(&node.peers, between_nodes).await,
            false => {
                node.peers
                    .why_not_ready_for_tls(member, between_nodes)
                    .await
            }
        };
        why_not.map(|why| format!("node {member} {why}"))
    };
    let findings = join_all(members.into_keys().map(ask)).await;
    let findings: Vec<String> = findings.into_iter().flatten().collect();
    match findings.is_empty() {
        true => Ok(()),
        false => Err(not_ready(&findings.join("; "))),
    }
}

fn not_ready(why: &str) -> Problem {
    Problem::new(
        Reason::TlsNotReady,
        format!("TLS cannot be required yet: {why}"),
    )
}
