//! The owner's end of a tunnel: a connection from a node of another shard becomes that of the client whom it relays.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use http_body_util::combinators::UnsyncBoxBody;
use hyper::client::conn::{http1, http2};
use prost::Message;
use ticketrail_broker::Holder;
use ticketrail_core::shard::ShardId;
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::peer::{ClientCertificate, TunnelRequest};
use ticketrail_tls::ShownCertificate;
use tokio_util::sync::CancellationToken;

use super::guarded::Remote;
use super::{Accepted, Acceptor, Connection, Opening};
use crate::tls::{Party, Protection};

/// The body of a request that is relayed.
pub type RelayedBody = UnsyncBoxBody<Bytes, Box<dyn std::error::Error + Send + Sync>>;

/// Why an early connection is closed.
pub(crate) const BEGAN_EARLY: &str = "this node has just caught up with its cluster; connect again";

/// A connection's part in relaying.
#[derive(Debug, Default)]
pub(crate) struct Relaying {
    /// A node of another shard relays it to this one. It is never passed on again as a whole.
    pub(crate) is_relayed: bool,
    /// The cluster had shards when it began, so its first bytes are kept for a replay.
    pub(crate) is_recorded: AtomicBool,
    /// It began before this node had caught up, and so the cluster may have shards although it is not recorded.
    pub(crate) is_early: AtomicBool,
    pub(super) is_proxied: bool,
    pub(super) certificate: Option<ShownCertificate>,
    /// On a relay, that of its last challenge. On the owner, the one for its first.
    scram_nonce: Mutex<Option<String>>,
    /// On the owner: the namespace and the user to which the replay has led the relay.
    expected: (String, u64),
    /// On the owner: why the last login has failed.
    refusal: Mutex<Option<Problem>>,
    /// Cancelled before its protocol learns that the client is gone.
    pub(crate) ended: CancellationToken,
    /// For protocols on HTTP: its tunnels, each with a lock that is held while it opens.
    pub(crate) tunnels: Mutex<BTreeMap<ShardId, Arc<tokio::sync::Mutex<Option<Sender>>>>>,
}

/// What a client has sent before its first use of a namespace.
#[derive(Clone, Default)]
pub(crate) struct Replay<'a> {
    pub(crate) sent: Bytes,
    pub(crate) namespace: &'a str,
}

#[derive(Debug)]
pub(crate) enum Sender {
    Http1(http1::SendRequest<RelayedBody>),
    Http2(http2::SendRequest<RelayedBody>),
}

impl Relaying {
    /// The client's proof in a replay answers the challenge of the relay, so the owner must make the same one.
    pub(crate) fn agree_on_nonce(&self, nonce: &mut String) {
        let mut kept = lock(&self.scram_nonce);
        if self.is_relayed {
            *nonce = kept.take().unwrap_or_else(|| nonce.clone());
        } else if self.is_recorded.load(Ordering::Relaxed) {
            *kept = Some(nonce.clone());
        }
    }

    pub(crate) fn note_failed_login(&self, problem: &Problem) {
        if self.is_relayed {
            *lock(&self.refusal) = Some(problem.clone());
        }
    }

    /// Why a replay has not led where it has on the relay.
    pub(super) fn refusal(&self) -> Problem {
        let message = "the namespace's shard has refused this login; connect again";
        let known = lock(&self.refusal).clone();
        known.unwrap_or_else(|| Problem::new(Reason::NoLeader, message))
    }
}

/// A message behind its length, as both ends of a tunnel send it.
pub(crate) fn framed(message: &impl Message) -> Vec<u8> {
    let length = message.encoded_len() as u32;
    [&length.to_le_bytes()[..], &message.encode_to_vec()].concat()
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Connection {
    /// Whether a node of another shard relays it to this one.
    pub fn is_relayed(&self) -> bool {
        self.relaying.is_relayed
    }

    /// Whether a replay has led elsewhere than on the relay, as when a login has failed only here.
    pub(super) fn has_strayed(&self, namespace: &str) -> bool {
        let expected = &self.relaying.expected;
        (&*expected.0, expected.1) != (namespace, self.user_id())
    }

    fn user_id(&self) -> u64 {
        self.login.last_caller().map_or(0, |it| it.user().0)
    }

    /// All that the owner needs to treat this client as its own.
    pub(crate) fn tunnel_request(&self, cluster_id: u128, replay: Replay<'_>) -> TunnelRequest {
        let shown = self.relaying.certificate.clone();
        TunnelRequest {
            cluster_id: Bytes::copy_from_slice(&cluster_id.to_be_bytes()),
            protocol: self.client_info().protocol.to_owned(),
            client_address: self.from.map(|it| it.to_string()).unwrap_or_default(),
            is_proxied: self.relaying.is_proxied,
            is_encrypted: self.protection == Protection::Tls,
            certificate: shown.map(|it| ClientCertificate {
                distrust: it.names.clone().err(),
                names: it.names.unwrap_or_default(),
            }),
            replay: replay.sent,
            namespace: replay.namespace.to_owned(),
            user_id: self.user_id(),
            scram_nonce: lock(&self.relaying.scram_nonce).clone().unwrap_or_default(),
        }
    }
}

impl Acceptor {
    /// From now on, `tunnel` has the limits, the TLS policy and the place in the list of clients that a direct connection would have.
    pub(crate) fn adopt(
        &self,
        tunnel: &mut Accepted,
        request: &TunnelRequest,
        (opening, port): (Opening, u16),
    ) -> Result<(), String> {
        let address = request.client_address.parse();
        let from = Remote {
            address: address.map_err(|_| "the client has no address")?,
            is_proxied: request.is_proxied,
        };
        let (config, host) = (&self.config, from.address.ip().to_string());
        let (name, namespace) = (host.as_str(), "");
        let has_files = config.kind.may_stay(config.counts.counts().0);
        let slot = self.slots.try_take(Holder { name, namespace }, 1);
        let slot = slot.filter(|_| has_files).ok_or(
            "it has all its connections (`limits.connections_max`), or too few open files",
        )?;
        let protection = match request.is_encrypted {
            true => Protection::Tls,
            false => (config.encryption).without_tls(Party::Client, from.is_loopback()),
        };
        if protection == Protection::Exposed && config.encryption.refuses_plain(Party::Client) {
            return Err("it requires TLS of its clients".to_owned());
        }
        let guarded = tunnel.guarded().ok_or("it is no connection of a node")?;
        guarded.pass_to_client(from, opening, config, slot, self.kill.child_token());
        guarded.to.iter_mut().for_each(|to| to.set_port(port));
        if protection == Protection::Exposed {
            let end = config.encryption.end_of_exposed(Party::Client);
            guarded.also_ends_with(end.cancelled_owned());
        }
        let shown = request.certificate.clone().map(|it| ShownCertificate {
            names: it.distrust.map_or(Ok(it.names), Err),
            is_node: false,
        });
        let nonce = Some(request.scram_nonce.clone()).filter(|it| !it.is_empty());
        let relaying = Relaying {
            is_relayed: true,
            scram_nonce: Mutex::new(nonce),
            expected: (request.namespace.clone(), request.user_id),
            ..Relaying::default()
        };
        tunnel.reopen(protection, shown, relaying);
        Ok(())
    }
}
