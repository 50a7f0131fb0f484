//! The node's TLS policy: who may connect without TLS. Handshakes are in `ticketrail-tls`.
//!
//! A plaintext connection that the policy could refuse is *exposed*. It gets a token, which is cancelled when the policy becomes stricter.
//! `listen::opening` accepts incoming connections, and the server's `peer::dial` opens outgoing ones.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use ticketrail_core::TlsPolicy;
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1;
use ticketrail_tls::{Certificates, HandshakeError, HandshakeFailure};
use tokio_util::sync::CancellationToken;

use crate::limits;
use crate::runtime::LogThrottle;

/// The settings of a node that has certificates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsSettings {
    /// The certificates, which may be replaced while the node runs.
    pub certificates: Certificates,
    /// Whether to refuse plaintext connections. Applies only until a cluster-wide policy is set.
    pub require: bool,
    /// Clients on loopback may connect without TLS under any policy.
    pub plain_loopback: bool,
}

/// This node's TLS certificates and policy. The default value has no TLS. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Encryption(Option<Arc<Shared>>);

/// Who is at the other end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Party {
    /// A client, or a scraper of metrics.
    Client,
    /// Another node.
    Node,
}

/// Whether a connection uses TLS, and if not, whether a TLS policy can refuse it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protection {
    /// The connection is encrypted.
    Tls,
    /// A plaintext connection that no policy refuses: it is on loopback, or this node has no certificate.
    Exempt,
    /// A plaintext connection that is allowed only as long as the policy does not require TLS.
    Exposed,
}

#[derive(Debug)]
struct Shared {
    config: TlsSettings,
    between_nodes: bool,
    state: Mutex<State>,
    /// Failed handshakes, indexed by [`Party`].
    handshake_failures: [AtomicU64; 2],
}

#[derive(Debug)]
struct State {
    policy: TlsPolicy,
    /// The policy came from the member through which this node joined.
    is_inherited: bool,
    /// The tokens that end plaintext connections when the policy becomes stricter. Indexed by [`Party`], like `told`.
    exposed: [CancellationToken; 2],
    told: [LogThrottle; 2],
    /// The recently logged reasons for not trusting client certificates.
    causes_told: BTreeSet<String>,
    causes_forgotten: LogThrottle,
}

impl Party {
    fn is_refused_plain_by(self, policy: TlsPolicy) -> bool {
        match self {
            Self::Client => policy >= TlsPolicy::RequireForClients,
            Self::Node => policy == TlsPolicy::Require,
        }
    }
}

/// The error for a client that calls without TLS when TLS is required. `scheme` begins the URL that it should use.
pub(crate) fn required_of_client(scheme: &str) -> Problem {
    let message = format!(
        "this cluster requires TLS, and this connection is plaintext: connect with `{scheme}://`, and give the client the \
         certificate of the cluster's CA, which its operator has"
    );
    Problem::new(Reason::TlsRequired, message)
}

/// The error for a node that calls without TLS when TLS is required.
pub fn required_of_node() -> Problem {
    let message = "this cluster requires TLS between nodes, and this connection is plaintext: a node needs a certificate of the cluster's \
                   CA in `[tls]`; clients connect to the node's other port";
    Problem::new(Reason::TlsRequired, message)
}

impl Encryption {
    /// Starts with the policy from the settings.
    pub fn new(config: Option<TlsSettings>) -> Self {
        let encryption = Self(config.map(|config| {
            Arc::new(Shared {
                between_nodes: config.certificates.is_between_nodes(),
                config,
                state: Mutex::new(State {
                    policy: TlsPolicy::AllowPlain,
                    is_inherited: false,
                    exposed: Default::default(),
                    told: Default::default(),
                    causes_told: BTreeSet::new(),
                    causes_forgotten: LogThrottle::default(),
                }),
                handshake_failures: Default::default(),
            })
        }));
        if encryption.config().is_some_and(|config| config.require) {
            encryption.enforce(TlsPolicy::Require);
        }
        encryption
    }

    /// The TLS settings, or `None` if this node has no certificate.
    pub fn config(&self) -> Option<&TlsSettings> {
        Some(&self.0.as_ref()?.config)
    }

    /// The certificates, if this node uses TLS with that party.
    pub fn certificates(&self, party: Party) -> Option<&Certificates> {
        let shared = self.0.as_ref()?;
        (party == Party::Client || shared.between_nodes).then_some(&shared.config.certificates)
    }

    /// The strictest policy that this node's certificates allow.
    pub fn strictest(&self) -> TlsPolicy {
        match &self.0 {
            None => TlsPolicy::AllowPlain,
            Some(shared) if shared.between_nodes => TlsPolicy::Require,
            Some(_) => TlsPolicy::RequireForClients,
        }
    }

    /// Checks that the cluster would still accept this node after a restart with the certificates `next` (`None`: without any).
    pub fn may_restart_with(&self, next: Option<&Certificates>) -> Result<(), String> {
        let lacks = match (next, self.config()) {
            (None, _) if self.refuses_plain(Party::Client) => {
                "its configuration has no `tls.certificate`"
            }
            (Some(next), _) if self.refuses_plain(Party::Node) && !next.is_between_nodes() => {
                "`tls.between_nodes` is false"
            }
            (Some(next), Some(now)) => {
                return next
                    .may_restart_after(&now.certificates)
                    .map_err(|why| why.to_string());
            }
            _ => return Ok(()),
        };
        Err(format!(
            "the cluster requires TLS, but {lacks}: first run `ticketrail cluster tls allow-plain`"
        ))
    }

    /// The policy in force on this node.
    pub fn policy(&self) -> TlsPolicy {
        self.state()
            .map_or(TlsPolicy::AllowPlain, |state| state.policy)
    }

    /// Whether the current policy refuses plaintext connections of `party`, other than exempt ones.
    pub fn refuses_plain(&self, party: Party) -> bool {
        party.is_refused_plain_by(self.policy())
    }

    /// Classifies a plain connection.
    pub(crate) fn without_tls(&self, party: Party, is_loopback: bool) -> Protection {
        let on_loopback = party == Party::Client
            && is_loopback
            && self.config().is_some_and(|config| config.plain_loopback);
        match on_loopback || self.certificates(party).is_none() {
            true => Protection::Exempt,
            false => Protection::Exposed,
        }
    }

    /// The token that ends a plaintext connection when the policy tightens. Take it before reading the policy, so that no change is missed.
    pub fn end_of_exposed(&self, party: Party) -> CancellationToken {
        let token = self
            .state()
            .map(|state| state.exposed[party as usize].child_token());
        token.unwrap_or_default()
    }

    /// Adopts a member's policy if it is stricter. Otherwise a joining node would allow plain connections until it has caught up, or for
    /// ever if only the members' settings require TLS. Returns whether this node's certificates allow that policy.
    pub fn inherit(&self, member: Option<&v1::NodeTls>) -> bool {
        let policy = match member.map(v1::NodeTls::policy) {
            Some(v1::TlsPolicy::Require) => TlsPolicy::Require,
            Some(v1::TlsPolicy::RequireForClients) => TlsPolicy::RequireForClients,
            _ => TlsPolicy::AllowPlain,
        };
        if policy > self.strictest() {
            return false;
        }
        if policy > self.policy() {
            self.enforce(policy);
            if let Some(mut state) = self.state() {
                state.is_inherited = true;
            }
        }
        true
    }

    /// Whether [`Self::inherit`] has taken the policy of a member.
    pub fn is_inherited(&self) -> bool {
        self.state().is_some_and(|state| state.is_inherited)
    }

    /// Enforces a policy as far as this node's certificates allow, and ends the connections that it newly refuses.
    pub fn enforce(&self, policy: TlsPolicy) {
        let Some(mut state) = self.state() else {
            return;
        };
        let policy = policy.min(self.strictest());
        let before = std::mem::replace(&mut state.policy, policy);
        for party in [Party::Client, Party::Node] {
            if party.is_refused_plain_by(policy) && !party.is_refused_plain_by(before) {
                std::mem::take(&mut state.exposed[party as usize]).cancel();
            }
        }
    }

    /// Counts a handshake that failed, in either direction, and warns now and then. A connection that merely ended is no failure.
    pub fn handshake_failed(&self, party: Party, with: &str, error: &HandshakeError) {
        let Some(shared) = self
            .0
            .as_ref()
            .filter(|_| error.failure() != HandshakeFailure::Connection)
        else {
            return;
        };
        shared.handshake_failures[party as usize].fetch_add(1, Ordering::Relaxed);
        let is_due = self.state().is_some_and(|mut state| {
            state.told[party as usize].again_after(limits::HANDSHAKE_FAILURE_TELL, || {})
        });
        match party {
            _ if !is_due => {}
            Party::Client => {
                tracing::info!(with, why = %error, "a TLS handshake with a client failed")
            }
            Party::Node => {
                tracing::warn!(with, why = %error, "a TLS handshake between nodes failed")
            }
        }
    }

    /// Logs why a client's certificate is not trusted. Each cause is throttled separately, so that a frequent one hides no other.
    pub(crate) fn certificate_not_trusted(&self, from: IpAddr, why: &str) {
        let is_new = self.state().is_some_and(|mut state| {
            let state = &mut *state;
            let causes_told = &mut state.causes_told;
            state
                .causes_forgotten
                .again_after(limits::HANDSHAKE_FAILURE_TELL, || causes_told.clear());
            causes_told.len() < limits::STRANGERS_TOLD_MAX && causes_told.insert(why.to_owned())
        });
        if is_new {
            tracing::info!(%from, why, "the certificate of a client is not trusted");
        }
    }

    /// How many handshakes have failed with clients, and with nodes.
    pub fn handshake_failures(&self) -> (u64, u64) {
        let count = |party: Party| {
            let shared = self.0.as_ref();
            shared.map_or(0, |shared| {
                shared.handshake_failures[party as usize].load(Ordering::Relaxed)
            })
        };
        (count(Party::Client), count(Party::Node))
    }

    fn state(&self) -> Option<MutexGuard<'_, State>> {
        let state = self.0.as_ref()?.state.lock();
        Some(state.unwrap_or_else(PoisonError::into_inner))
    }
}
