//! A change of the cluster's policy, which must lock out neither a member nor whoever makes it.

use futures::future::join_all;
use ticketrail_broker::OnBehalf;
use ticketrail_core::{NodeId, TlsPolicy};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

use super::{Party, Protection};
use crate::node::Node;
use crate::peer::Peers;

/// Commits a policy. Returns whether the cluster had another one, or none.
pub(crate) async fn set_policy(
    node: &Node,
    broker: &OnBehalf,
    policy: TlsPolicy,
    caller: Protection,
    deadline: Instant,
) -> Result<bool, Problem> {
    // A step back locks nobody out, and must work while a node is down.
    if policy > TlsPolicy::AllowPlain && policy >= node.encryption.policy() {
        check_members(node, policy == TlsPolicy::Require).await?;
        if caller == Protection::Exposed {
            return Err(not_ready(
                "this call is plain itself, so you could not take it back: connect with TLS first",
            ));
        }
    }
    broker.set_tls_policy(policy, deadline).await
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

/// Why this node could not enforce TLS, as the rest of a sentence about it.
pub(crate) async fn why_not_ready(peers: &Peers, between_nodes: bool) -> Option<String> {
    let encryption = peers.encryption();
    if encryption.certificates(Party::Client).is_none() {
        return Some("has no certificate: give it `[tls]`, and restart it".to_owned());
    }
    if !between_nodes {
        return None;
    }
    if encryption.certificates(Party::Node).is_none() {
        return Some(
            "has `tls.between_nodes = false`: change that, or require TLS only for clients"
                .to_owned(),
        );
    }
    let (member, why) = peers.try_tls().await.into_iter().next()?;
    Some(format!("cannot reach node {member} with TLS ({why})"))
}

fn not_ready(why: &str) -> Problem {
    Problem::new(
        Reason::TlsNotReady,
        format!("TLS cannot be required yet: {why}"),
    )
}
