//! Whether a node would be part of the cluster again after a restart, with its settings and certificates as they are now.

use std::time::Duration;

use ticketrail_client::proto::{CertificateUse, GetClusterResponse, NodeTls, TlsPolicy};

use crate::show;

/// The maximum number of CAs that a node reports.
const CAS_TOLD_MAX: usize = 16;

/// Whether the node that sent `own` rechecked its settings and certificates within `time`, or does no such checks.
pub(super) fn is_checked_within(own: &GetClusterResponse, time: Duration) -> bool {
    let age = own
        .restart_check
        .as_ref()
        .and_then(|check| check.age.as_ref());
    show::duration(age).is_none_or(|age| age <= time)
}

/// Why the node would not rejoin. `own` is its answer, and `all` has the answers of all nodes.
pub(super) fn why_not<'a>(
    own: &GetClusterResponse,
    all: impl Iterator<Item = &'a GetClusterResponse>,
) -> Option<String> {
    let (failure, next) = match (&own.restart_check, &own.tls) {
        (Some(check), _) => (&check.failure, check.tls.as_ref()),
        // Release 0.3.0 has no restart check, so fall back to the error of its last certificate reload.
        (None, Some(tls)) => (&tls.reload_failure, Some(tls)),
        (None, None) => return None,
    };
    if !failure.is_empty() {
        return Some(failure.clone());
    }
    // Open connections are not checked again, so a CA that was changed on one node too early shows only at a restart.
    let mut others = all.filter(|other| other.answering_node_id != own.answering_node_id);
    others.find_map(|other| {
        let (id, theirs, next) = (other.answering_node_id, other.tls.as_ref()?, next?);
        // Unless TLS is required, nodes that distrust each other fall back to plain connections.
        if theirs.policy() != TlsPolicy::Require {
            return None;
        }
        if let Some(ca) = missing_ca(theirs, next) {
            return Some(format!(
                "node {id} does not trust its CA `{ca}`: add that to `tls.ca` there"
            ));
        }
        let ca = missing_ca(next, theirs)?;
        Some(format!(
            "it would not trust `{ca}`, the CA of node {id}: add that to its `tls.ca`"
        ))
    })
}

/// The name of the CA of node `shown`, if node `trusting` trusts no certificate in that node's chain.
fn missing_ca<'a>(trusting: &NodeTls, shown: &'a NodeTls) -> Option<&'a str> {
    let trusted = &trusting.trusted_cas;
    let mut chain = shown
        .certificates
        .iter()
        .filter(|one| one.used_for() != CertificateUse::Clients);
    let ca = chain
        .clone()
        .find(|one| one.used_for() == CertificateUse::Ca)?;
    let is_trusted =
        chain.any(|one| trusted.contains(&one.subject) || trusted.contains(&one.issuer));
    (!is_trusted && trusted.len() < CAS_TOLD_MAX).then_some(&ca.subject)
}

#[cfg(test)]
mod tests {
    use ticketrail_client::proto::CertificateInUse;

    use super::*;

    fn node(id: u64, ca: &str, trusted: &[&str]) -> GetClusterResponse {
        let ca = CertificateInUse {
            used_for: CertificateUse::Ca.into(),
            subject: ca.to_owned(),
            ..CertificateInUse::default()
        };
        GetClusterResponse {
            answering_node_id: id,
            tls: Some(NodeTls {
                policy: TlsPolicy::Require.into(),
                certificates: vec![ca],
                trusted_cas: trusted.iter().map(ToString::to_string).collect(),
                ..NodeTls::default()
            }),
            ..GetClusterResponse::default()
        }
    }

    #[test]
    fn a_node_that_is_two_steps_ahead_in_the_change_of_a_ca_would_not_come_back() {
        let both = ["old", "new"];
        let steps = [
            node(1, "old", &["old"]),
            node(2, "old", &both),
            node(3, "new", &both),
            node(4, "new", &["new"]),
        ];
        let beside = |own: usize, other: usize| why_not(&steps[own], [&steps[other]].into_iter());
        assert_eq!(
            [beside(1, 0), beside(2, 1), beside(3, 2)],
            [None, None, None]
        );
        assert!(
            beside(2, 0)
                .unwrap()
                .starts_with("node 1 does not trust its CA `new`")
        );
        assert!(
            beside(3, 1)
                .unwrap()
                .starts_with("it would not trust `old`")
        );
    }
}
