//! The certificates that the members of a running cluster use, and whether a CA of the operator can issue more like them.

use std::path::Path;

use ticketrail_client::proto::{CertificateInUse, CertificateUse, NodeTls, TlsPolicy};
use ticketrail_tls::{Ca, NODE_NAME};
use ticketrail_views::overview::Answers;

use super::{CaFolder, names};
use crate::failure::{Failure, Result};

/// The TLS of each member that answered and has a certificate, by its id.
#[derive(Debug, Default)]
pub(in crate::verbs) struct InUse(pub(in crate::verbs) Vec<(u64, NodeTls)>);

impl InUse {
    pub(in crate::verbs) fn of(answers: &Answers) -> Self {
        let members = answers.nodes().into_iter();
        let members = members.filter(|known| known.node.is_some());
        let all = members.filter_map(|known| Some((known.node_id, known.own?.tls.clone()?)));
        Self(all.collect())
    }

    pub(in crate::verbs) fn has(&self, node_id: u64) -> bool {
        self.0.iter().any(|(id, _)| *id == node_id)
    }

    pub(in crate::verbs) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The strictest policy that a member enforces.
    pub(in crate::verbs) fn policy(&self) -> TlsPolicy {
        let is_enforced =
            |policy: &TlsPolicy| self.0.iter().any(|(_, tls)| tls.policy() == *policy);
        let strict = [TlsPolicy::Require, TlsPolicy::RequireForClients];
        let strictest = strict.into_iter().find(is_enforced);
        strictest.unwrap_or(TlsPolicy::AllowPlain)
    }

    /// The members use TLS with clients, and not with each other.
    pub(in crate::verbs) fn is_for_clients_alone(&self) -> bool {
        !self.is_empty() && self.0.iter().all(|(_, tls)| !tls.between_nodes)
    }

    /// Picks the CA in `folder` that the members accept for a new node. `otherwise` is the error's advice if they use an external CA.
    pub(in crate::verbs) fn ca<'a>(&self, folder: &'a CaFolder, otherwise: &str) -> Result<&'a Ca> {
        if let Some((id, foreign)) = self.shown().find(|(_, one)| !folder.trusts(&one.issuer)) {
            return Err(of_another_ca(id, foreign, &folder.instead(), otherwise));
        }
        let is_named = |one: &CertificateInUse| one.names.iter().any(|name| name == NODE_NAME);
        let mut of_nodes = self.shown();
        if let Some((id, _)) =
            of_nodes.find(|(_, one)| one.used_for() == CertificateUse::Nodes && !is_named(one))
        {
            return Err(Failure::Refused(format!(
                "the certificate of node {id} lacks the name `{NODE_NAME}`, so this cluster has another `tls.node_name`: {otherwise}"
            )));
        }
        // Use the new CA only if it has already issued a member's certificate, which implies that all members trust it.
        let has_issued = |ca: &&Ca| {
            let mut shown = self.shown();
            shown.any(|(_, one)| one.issuer == ca.certificate().subject)
        };
        match (folder.next().filter(has_issued), self.shown().next()) {
            (Some(next), _) => Ok(next),
            (None, Some((_, first))) => folder.named(&first.issuer),
            (None, None) => folder.current(),
        }
    }

    /// The names that all members' certificates have after their own host, such as a load balancer's.
    pub(in crate::verbs) fn shared_names(&self) -> Vec<String> {
        let Some((_, first)) = self.shown().next() else {
            return Vec::new();
        };
        let is_shared = |name: &&String| self.shown().all(|(_, one)| one.names.contains(name));
        let further = names::hosts(&first.names).skip(1);
        further.filter(is_shared).cloned().collect()
    }

    /// The error for a `folder` without a CA when the members already use one, so that creating a new CA would be wrong.
    pub(in crate::verbs) fn without_ca(&self, folder: &Path, otherwise: &str) -> Option<Failure> {
        let (id, first) = self.shown().next()?;
        let instead = format!("and {}", CaFolder::absent(folder));
        Some(of_another_ca(id, first, &instead, otherwise))
    }

    /// Each member's id, with the certificate that it presents to other nodes, or else the one for clients.
    pub(super) fn shown(&self) -> impl Iterator<Item = (u64, &CertificateInUse)> {
        self.0.iter().filter_map(|(id, tls)| {
            let of = |used_for| {
                tls.certificates
                    .iter()
                    .find(|one| one.used_for() == used_for)
            };
            let shown = of(CertificateUse::Nodes).or_else(|| of(CertificateUse::Clients));
            Some((*id, shown?))
        })
    }
}

fn of_another_ca(id: u64, shown: &CertificateInUse, instead: &str, otherwise: &str) -> Failure {
    Failure::Refused(format!(
        "the certificate of node {id} was issued by `{}`, {instead}\n  \
         if Ticketrail created that CA: name its directory with --ca-dir\n  \
         if it is your company's: {otherwise}",
        shown.issuer
    ))
}
