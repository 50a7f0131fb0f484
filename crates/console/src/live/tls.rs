//! The TLS of the nodes, as the pages get it.

use std::time::Duration;

use serde::Serialize;
use ticketrail_client::proto::{CertificateInUse, CertificateUse, NodeTls, TlsPolicy};
use ticketrail_views::overview::{Overview, expiry_warning, tls_policy, urgent_expiry_warning};

use super::epoch_ms;
use super::row::millis;

pub(super) const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// The TLS of one node.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(super) struct Tls {
    policy: &'static str,
    between_nodes: bool,
    /// Sorted by expiry, the earliest first.
    pub(super) certificates: Vec<Certificate>,
    plain_clients: u32,
    plain_peers: Vec<u64>,
}

#[derive(Debug, Clone, PartialEq, Serialize)]
pub(super) struct Certificate {
    /// The certificate's role, in words.
    pub(super) what: &'static str,
    /// When the certificate expires, in milliseconds since 1970.
    pub(super) expires_at: u64,
    pub(super) end: End,
}

/// How close a certificate is to its expiry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum End {
    Past,
    VerySoon,
    Soon,
    Far,
}

/// Whether any node that answers requires TLS of clients. `None` if none answers.
pub(super) fn is_required(seen: &Overview) -> Option<bool> {
    let mut all = seen.nodes.iter().filter_map(|node| node.tls.as_ref());
    let requires = |tls: &NodeTls| {
        matches!(
            tls.policy(),
            TlsPolicy::RequireForClients | TlsPolicy::Require
        )
    };
    (seen.nodes_up() > 0).then(|| all.any(requires))
}

impl Tls {
    pub(super) fn new(tls: &NodeTls, now_ms: u64) -> Self {
        let for_clients =
            (tls.certificates.iter()).find(|one| one.used_for() == CertificateUse::Clients);
        let is_for_both = |one: &CertificateInUse| {
            let is_same = |other: &CertificateInUse| {
                (&other.issuer, &other.serial_number) == (&one.issuer, &one.serial_number)
            };
            one.used_for() == CertificateUse::Nodes && for_clients.is_some_and(is_same)
        };
        let distinct = tls.certificates.iter().filter(|one| !is_for_both(one));
        let mut certificates =
            Vec::from_iter(distinct.filter_map(|one| Certificate::new(one, now_ms)));
        certificates.sort_by_key(|one| one.expires_at);
        Self {
            policy: tls_policy(tls.policy()),
            between_nodes: tls.between_nodes,
            certificates,
            plain_clients: tls.plain_client_count,
            plain_peers: tls.plain_peers.iter().map(|peer| peer.node_id).collect(),
        }
    }
}

impl Certificate {
    fn new(certificate: &CertificateInUse, now_ms: u64) -> Option<Self> {
        let what = match certificate.used_for() {
            CertificateUse::Clients | CertificateUse::Unspecified => "certificate",
            CertificateUse::Nodes => "certificate for nodes",
            CertificateUse::Ca => "CA",
        };
        let expires_at = epoch_ms(certificate.expires_at.as_ref()?);
        let life_ms =
            expires_at.saturating_sub(certificate.valid_from.as_ref().map_or(0, epoch_ms));
        let life = Duration::from_millis(life_ms);
        let end = match expires_at.checked_sub(now_ms) {
            None => End::Past,
            Some(left_ms) if left_ms < millis(urgent_expiry_warning(life)) => End::VerySoon,
            Some(left_ms) if left_ms < millis(expiry_warning(life)) => End::Soon,
            Some(_) => End::Far,
        };
        Some(Self {
            what,
            expires_at,
            end,
        })
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_views::overview::{NodeRow, NodeState};

    use super::*;

    #[test]
    fn one_node_that_requires_tls_is_enough_and_silence_says_nothing() {
        let required = |state: NodeState, policies: &[Option<TlsPolicy>]| {
            let node = |policy: &Option<TlsPolicy>| {
                let mut node = NodeRow::default();
                node.state = state.clone();
                node.tls = policy.map(|policy| NodeTls {
                    policy: policy.into(),
                    ..NodeTls::default()
                });
                node
            };
            let mut seen = Overview::default();
            seen.nodes = policies.iter().map(node).collect();
            is_required(&seen)
        };
        let (allows, requires) = (
            Some(TlsPolicy::AllowPlain),
            Some(TlsPolicy::RequireForClients),
        );
        assert_eq!(required(NodeState::Up, &[None, allows]), Some(false));
        assert_eq!(required(NodeState::Up, &[allows, requires]), Some(true));
        assert_eq!(required(NodeState::Silent, &[None]), None);
    }
}
