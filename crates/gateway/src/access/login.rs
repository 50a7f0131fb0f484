//! The cached login of one connection. After the login, each call only compares its credentials with the cached ones.

use std::fmt;
use std::sync::Arc;

use arc_swap::ArcSwapOption;
use ticketrail_broker::{Broker, Caller, Credentials, Signature, Source, is_same_secret};
use ticketrail_core::NodeId;
use ticketrail_proto::error::Problem;
use tokio::sync::Notify;
use tokio::sync::futures::Notified;
use tokio::time::{Instant, sleep};

use super::authorization::Authorization;
use crate::limits::REFUSAL_TIME;

/// The metadata key under which a node sends its id when it calls another member's client port. Ignored without a node certificate.
pub const AS_NODE: &str = "ticketrail-node";

/// The credentials presented with a call. A protocol that logs in once presents the same credentials with each later call.
#[derive(Clone, Copy)]
pub enum Presented<'a> {
    /// Credentials that the protocol has read.
    Credentials(Credentials<'a>),
    /// The value of the header `authorization`, if there is one. It is only decoded when it changes.
    Header(Option<&'a [u8]>),
    /// A node that calls on its own behalf. Without a node certificate, this counts as no credentials.
    Node(NodeId),
}

impl<'a> Presented<'a> {
    /// The kind of credentials and their bytes, for a comparison.
    fn key(self) -> (u8, [&'a [u8]; 2]) {
        use Credentials::{AccessKey, Password, Scram, Token, Unreadable};
        match self {
            Self::Credentials(Credentials::None) | Self::Header(None) | Self::Node(_) => {
                (0, [b"", b""])
            }
            Self::Credentials(Unreadable) => (1, [b"", b""]),
            Self::Credentials(Token(token)) => (2, [b"", token.as_bytes()]),
            Self::Credentials(Password { user, password }) => {
                (3, [user.as_bytes(), password.as_bytes()])
            }
            Self::Header(Some(header)) => (4, [b"", header]),
            // Only a login that succeeded is cached, so a request with any other signature never finds one.
            Self::Credentials(AccessKey { id, signature }) => match signature {
                Signature::Valid => (5, [id.as_bytes(), b""]),
                _ => (6, [b"", b""]),
            },
            Self::Credentials(Scram(proof)) => (7, [b"", proof.bytes()]),
        }
    }
}

/// The cached login of one connection.
pub struct Login {
    source: Arc<Source>,
    /// The client presented a node certificate.
    is_node: bool,
    last: ArcSwapOption<Last>,
    replaced: Notify,
}

struct Last {
    /// A copy of the credentials: a header would keep a whole buffer of the connection alive.
    parts: [Box<[u8]>; 2],
    kind: u8,
    caller: Caller,
}

impl Login {
    pub(crate) fn new(source: Source, is_node: bool) -> Self {
        Self {
            source: Arc::new(source),
            is_node,
            last: ArcSwapOption::empty(),
            replaced: Notify::new(),
        }
    }

    /// Whether the client presented a node certificate.
    #[inline]
    pub fn is_node(&self) -> bool {
        self.is_node
    }

    /// Where the connection comes from.
    pub fn source(&self) -> &Source {
        &self.source
    }

    /// The caller of the last login, which may no longer be valid.
    pub fn last_caller(&self) -> Option<Caller> {
        self.last.load().as_ref().map(|last| last.caller.clone())
    }

    /// Returns the caller of the last call, if this call has the same credentials and they are still valid.
    pub(crate) fn remembered(&self, presented: Presented<'_>) -> Option<Caller> {
        let last = self.last.load();
        let last = last.as_deref()?;
        let (kind, [user, secret]) = presented.key();
        let is_same =
            last.kind == kind && *last.parts[0] == *user && is_same_secret(&last.parts[1], secret);
        (is_same && last.caller.is_up_to_date()).then(|| last.caller.clone())
    }

    /// Returns the id of the calling node, if the caller is a node acting for itself.
    pub(crate) fn node(&self, presented: Presented<'_>) -> Option<NodeId> {
        match presented {
            Presented::Node(node) if self.is_node => Some(node),
            _ => None,
        }
    }

    /// Authenticates the caller against this node's current, possibly stale, users: see [`Broker::log_in_for_status`].
    pub async fn caller(
        &self,
        broker: &Broker,
        presented: Presented<'_>,
        deadline: Instant,
    ) -> Result<Caller, Problem> {
        if let Some(node) = self.node(presented) {
            return Ok(broker.node_caller(node, &self.source));
        }
        if let Some(caller) = self.remembered(presented) {
            return Ok(caller);
        }
        let authorization;
        let credentials = match presented {
            Presented::Credentials(credentials) => credentials,
            Presented::Header(Some(header)) => {
                authorization = Authorization::read(header);
                authorization.credentials()
            }
            Presented::Header(None) | Presented::Node(_) => Credentials::None,
        };
        let caller = broker.log_in_for_status(credentials, &self.source, deadline);
        let caller = caller.await?;
        let (kind, parts) = presented.key();
        self.last.store(Some(Arc::new(Last {
            parts: parts.map(Box::from),
            kind,
            caller: caller.clone(),
        })));
        self.replaced.notify_waiters();
        Ok(caller)
    }

    /// Waits for a login with a secret. The second value resolves at the next login.
    async fn logged_in(&self) -> (Caller, Notified<'_>) {
        loop {
            let replaced = self.replaced.notified();
            match self.last_caller().filter(|caller| caller.key().is_some()) {
                Some(caller) => return (caller, replaced),
                None => replaced.await,
            }
        }
    }

    /// Resolves when the last login has got another home. Its connection must then end, so that all connections of a client work in
    /// the same namespace.
    pub async fn home_changed(&self) {
        loop {
            let (caller, replaced) = self.logged_in().await;
            tokio::select! {
                biased;
                () = caller.home_changed() => return,
                () = replaced => {}
            }
        }
    }

    /// Resolves when the secret of the last login is revoked, and forgets that login. First its calls get a moment for their refusals, and
    /// the client for another login.
    pub(crate) async fn revoked(&self) {
        loop {
            let (caller, replaced) = self.logged_in().await;
            let is_over = async {
                loop {
                    caller.secret_revoked().await;
                    sleep(REFUSAL_TIME).await;
                    // Its user may have been enabled again.
                    if !caller.is_up_to_date() {
                        return;
                    }
                }
            };
            tokio::select! {
                biased;
                () = replaced => {}
                () = is_over => {
                    self.last.store(None);
                    return caller.release_connection();
                }
            }
        }
    }
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Login({:?})", self.source)
    }
}
