//! A node's TLS settings, and their validation.

use std::time::SystemTime;

use crate::error::Error;
use crate::identity::{Identity, KeyPair};
use crate::limits;
use crate::trust::Trust;
use crate::trust::explain::{expired, out_of_date};
use crate::trust::verify::{ExpectedName, Verifier, check_issuer, name_of};
use crate::x509::certificate::{Certificate, quoted};
use crate::x509::pem::Pem;

const RESTART: &str = "If this is intended, restart the node";

/// The texts that a node's certificates are read from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The certificate that the node presents to clients, with its key.
    pub for_clients: KeyPair,
    /// The certificate that the node presents to other nodes, with its key, if different from `for_clients`.
    pub for_nodes: Option<KeyPair>,
    /// The CAs that issue the certificates of nodes.
    pub ca: Option<Pem>,
    /// The CAs that issue client certificates, if different from `ca`.
    pub client_ca: Option<Pem>,
    /// The name that a certificate must contain to be accepted as a node's. `None` if nodes do not use TLS with each other.
    pub node_name: Option<String>,
}

/// TLS settings that have been parsed and checked for consistency.
#[derive(Debug)]
pub(crate) struct Checked {
    pub(crate) for_clients: Identity,
    pub(crate) trust: Option<Trust>,
    client_trust: Option<Trust>,
    pub(crate) nodes: Option<BetweenNodes>,
}

#[derive(Debug)]
pub(crate) struct BetweenNodes {
    pub(crate) identity: Identity,
    pub(crate) verifier: Verifier,
    pub(crate) name: String,
}

impl Settings {
    /// Parses and validates the settings. A recently expired certificate passes: peers still accept it, so the node must be able to restart.
    pub(crate) fn check(&self, now: SystemTime) -> Result<Checked, Error> {
        let trust = self.ca.as_ref().map(Trust::read).transpose()?;
        let for_clients = Identity::read(&self.for_clients, trust.as_ref())?;
        let nodes = match (&self.node_name, &trust) {
            (Some(name), Some(trust)) => {
                Some(self.between_nodes(name, trust, &for_clients, now)?)
            }
            (Some(_), None) => return Err(Error::new("TLS between nodes needs a CA")),
            (None, _) => None,
        };
        if for_clients.not_after() + limits::NODE_GRACE < now {
            let why = expired(for_clients.not_after(), now);
            return Err(refusal(&for_clients, &format!("{why}: renew it")));
        }
        Ok(Checked {
            for_clients,
            trust,
            client_trust: self.client_ca.as_ref().map(Trust::read).transpose()?,
            nodes,
        })
    }

    fn between_nodes(
        &self,
        name: &str,
        trust: &Trust,
        for_clients: &Identity,
        now: SystemTime,
    ) -> Result<BetweenNodes, Error> {
        name_of(name)?;
        let identity = match &self.for_nodes {
            Some(pair) => Identity::read(pair, Some(trust))?,
            None => for_clients.clone(),
        };
        let verifier = Verifier {
            trust: trust.clone(),
            expected: ExpectedName::Node(name.to_owned()),
        };
        verifier.check(&identity.chain, None, now).map_err(|why| {
            let advice = match identity.leaf().has_name(name) {
                true if why.starts_with("was issued by") => ". Check that `tls.ca` is this cluster's",
                true if identity.not_after() < now => ". Renew it",
                true => "",
                false => ". Issue it with that name, or set `tls.node_name` on all nodes to one that only their certificates have",
            };
            refusal(&identity, &format!("{why}{advice}"))
        })?;
        Ok(BetweenNodes {
            identity,
            verifier,
            name: name.to_owned(),
        })
    }
}

impl Checked {
    fn identities(&self) -> impl Iterator<Item = &Identity> {
        let for_nodes = self.nodes.iter().map(|nodes| &nodes.identity);
        [&self.for_clients].into_iter().chain(for_nodes)
    }

    /// The CAs that issue the certificates of clients.
    pub(crate) fn trust_of_clients(&self) -> Option<&Trust> {
        self.client_trust.as_ref().or(self.trust.as_ref())
    }

    /// Verifies other nodes' client ports if TLS between nodes is off. Their certificates are expected to have the same CA as this node's.
    pub(crate) fn verifier_of_client_ports(&self) -> Verifier {
        let cas = self.trust.iter().flat_map(Trust::certificates);
        Verifier {
            trust: Trust::system_and(cas.chain(&self.for_clients.chain).cloned()),
            expected: ExpectedName::HostOrCluster,
        }
    }

    /// The CA that issued the node's certificate. During a change of CA, the bundle has others, too.
    pub(crate) fn ca(&self) -> Option<&Certificate> {
        let path = &self.identities().last()?.path;
        let has_issued = |ca: &&Certificate| path.iter().any(|one| one.issuer == ca.subject);
        let all = self.trust.as_ref()?.certificates().iter();
        all.filter(has_issued).max_by_key(|ca| ca.not_after)
    }

    /// Checks that a running node can safely switch from `old` to `self`. Without this check, a wrong file would be noticed only at the
    /// next connection, maybe months later.
    pub(crate) fn may_follow(&self, old: &Self, now: SystemTime) -> Result<(), Error> {
        if self.node_name() != old.node_name() {
            return Err(Error::new(
                "`tls.between_nodes` or `tls.node_name` has changed, which takes a restart of the node",
            ));
        }
        self.may_restart_after(old, now)
    }

    fn node_name(&self) -> Option<&String> {
        self.nodes.as_ref().map(|nodes| &nodes.name)
    }

    /// Checks that the clients and nodes that accept the `old` certificates would also accept those in `self`.
    pub(crate) fn may_restart_after(&self, old: &Self, now: SystemTime) -> Result<(), Error> {
        if let Some((new, before)) = self.nodes.as_ref().zip(old.nodes.as_ref())
            && !(new.identity.leaf().has_name(&before.name)
                && before.identity.leaf().has_name(&new.name))
        {
            return Err(Error(format!(
                "`tls.node_name` has changed from `{}` to `{}`: first give all nodes certificates with both names",
                before.name, new.name
            )));
        }
        for (new, before) in self.identities().zip(old.identities()) {
            if new.leaf() == before.leaf() && new.chain.len() >= before.chain.len() {
                continue;
            }
            if let Some(why) = out_of_date(new.leaf().not_before, new.not_after(), now) {
                return Err(refusal(new, &why));
            }
            self.check_same_ca(new, old, before)?;
        }
        let (new, before) = (&self.for_clients, old.for_clients.leaf());
        let is_for_clients = |own: &&String| Some(*own) != old.node_name();
        let mut kept: Vec<&String> = before.names.iter().filter(is_for_clients).collect();
        if kept.len() > 1 {
            // Ignore the cluster name: every node's certificate has it, so it cannot reveal that the file belongs to another node.
            kept.retain(|name| *name != limits::CLUSTER_NAME);
        }
        if before.subject.starts_with(limits::NODE_SUBJECT) {
            // The same goes for the names after the host, such as a load balancer's.
            kept.truncate(1);
        }
        if !kept.is_empty() && !kept.iter().any(|name| new.leaf().has_name(name)) {
            let (found, expected) = (quoted(&new.leaf().names), quoted(kept));
            let why = format!(
                "is for {found}, but clients know this node as {expected}: is it another node's? {RESTART}"
            );
            return Err(refusal(new, &why));
        }
        // Another node may have this node's host as a further name. A node that moves keeps its subject.
        if let Some((found, expected)) = host_of(new.leaf()).zip(host_of(before))
            && found != expected
            && new.leaf().subject != before.subject
        {
            let why = format!(
                "is for the host `{found}`, but the one in use is for `{expected}`: is it another node's? {RESTART}"
            );
            return Err(refusal(new, &why));
        }
        Ok(())
    }

    /// Checks that the old or the new CA bundle trusts both the old and the new certificate, as in every step of a correct CA rotation.
    fn check_same_ca(&self, new: &Identity, old: &Self, before: &Identity) -> Result<(), Error> {
        let trusts = |checked: &Self, identity| {
            (checked.trust.as_ref()).is_some_and(|trust| has_issued(trust, identity))
        };
        if !trusts(old, before) {
            return check_without_ca(new, before);
        }
        if trusts(self, new) && (trusts(old, new) || trusts(self, before)) {
            return Ok(());
        }
        let other = match (&new.leaf().issuer, &before.leaf().issuer) {
            (found, expected) if found != expected => {
                format!("was issued by `{found}`, and the one in use by another CA, `{expected}`")
            }
            (found, _) => format!(
                "lacks its intermediate certificates, or was issued by a CA named `{found}` that has another key"
            ),
        };
        let why = format!(
            "{other}. Clients and nodes may not trust it yet: first give them all a bundle with both CAs. {RESTART}"
        );
        Err(refusal(new, &why))
    }
}

/// The node's host, if the certificate is from Ticketrail's own CA: see [`limits::NODE_SUBJECT`].
fn host_of(certificate: &Certificate) -> Option<&String> {
    let is_own = certificate.subject.starts_with(limits::NODE_SUBJECT);
    certificate.names.get(2).filter(|_| is_own)
}

/// Checks the replacement of a certificate that only clients verify, such as a public one.
fn check_without_ca(new: &Identity, before: &Identity) -> Result<(), Error> {
    let system = Trust::system();
    let why = match has_issued(&system, before) {
        true if !has_issued(&system, new) => {
            "is not trusted by this machine's CAs, and the one in use is"
        }
        false if new.path.len() == 1 && before.path.len() > 1 && !has_issued(&system, new) => {
            "has no intermediate certificate, and the one in use has"
        }
        _ => return Ok(()),
    };
    let issuer = &new.leaf().issuer;
    let why = format!(
        "(issued by `{issuer}`) {why}: give the whole chain, such as certbot's `fullchain.pem`. {RESTART}"
    );
    Err(refusal(new, &why))
}

/// Whether a CA in `trust` issued the certificate. Dates are ignored, since the certificate in use may have expired.
fn has_issued(trust: &Trust, identity: &Identity) -> bool {
    let valid = identity.path.iter().map(|one| one.not_before).max();
    valid.is_some_and(|when| check_issuer(trust, &identity.chain, when).is_ok())
}

fn refusal(identity: &Identity, why: &str) -> Error {
    Error(format!("the certificate in {} {why}", identity.origin))
}
