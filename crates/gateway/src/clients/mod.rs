//! The clients connected to this node. Operators check this list before they stop the node, or to find a misbehaving client.

mod plain;
mod report;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use ticketrail_broker::{MessageCounts, Usage};
use ticketrail_proto::peer::OpenConnection;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

pub(crate) use plain::PlainCall;
use plain::PlainClients;

use crate::limits::PROGRAM_CHARS_MAX;
use crate::tls::Protection;

/// The connections that are open, by the order in which they came.
#[derive(Debug, Default)]
pub struct Clients {
    open: Mutex<BTreeMap<u64, Arc<Client>>>,
    came: AtomicU64,
    messages: Mutex<BTreeMap<&'static str, Arc<MessageCounts>>>,
    /// The clients without TLS that a TLS policy refuses, or would refuse.
    pub(crate) plain: PlainClients,
}

/// A connection of a client.
#[derive(Debug)]
pub struct Client {
    /// The name of the protocol that it speaks.
    pub protocol: &'static str,
    /// The client's address, as this machine or a listed load balancer sees it.
    pub(crate) address: SocketAddr,
    /// When the client connected.
    pub(crate) since: Instant,
    /// An operator cancels this to close the connection.
    pub(crate) close: CancellationToken,
    calls: AtomicU64,
    publishes: AtomicBool,
    program: OnceLock<Mutex<String>>,
    user: Mutex<String>,
    /// The broker fills this.
    pub(crate) usage: Arc<Usage>,
    protection: OnceLock<Protection>,
    as_plain: Mutex<AsPlain>,
    /// Only a protocol that lists its connections fills this.
    details: Mutex<Option<Box<OpenConnection>>>,
}

#[derive(Debug, Default)]
enum AsPlain {
    #[default]
    Unlisted,
    Listed(plain::Program),
    Ended,
}

/// A guard that keeps a connection in the list of open connections until the guard is dropped.
#[derive(Debug)]
pub(crate) struct OpenClient {
    clients: Arc<Clients>,
    place: u64,
}

impl Clients {
    /// Lists a new connection until the returned guard is dropped.
    pub(crate) fn connected(
        self: &Arc<Self>,
        protocol: &'static str,
        address: SocketAddr,
    ) -> (Arc<Client>, OpenClient) {
        let client = Arc::new(Client {
            protocol,
            address,
            since: Instant::now(),
            close: CancellationToken::new(),
            calls: AtomicU64::new(0),
            publishes: AtomicBool::new(false),
            program: OnceLock::new(),
            user: Mutex::default(),
            usage: Arc::new(Usage::new(self.messages_of(protocol))),
            protection: OnceLock::new(),
            as_plain: Mutex::default(),
            details: Mutex::default(),
        });
        let place = self.came.fetch_add(1, Ordering::Relaxed);
        self.lock().insert(place, Arc::clone(&client));
        let clients = Arc::clone(self);
        (client, OpenClient { clients, place })
    }

    /// Records a call on a plain connection that a TLS policy could refuse. Health checks are not recorded.
    pub(crate) fn calls_plain(&self, client: &Client, call: PlainCall<'_>) {
        let mut as_plain = client.as_plain();
        if let AsPlain::Listed(program) = &*as_plain
            && program.1 != client.program()
        {
            self.plain.left(program);
            *as_plain = AsPlain::Unlisted;
        }
        match &*as_plain {
            AsPlain::Unlisted => {
                let program = (client.address.ip(), client.program());
                self.plain.calls(program.clone(), call, true);
                if call.is_refused {
                    tracing::info!(from = %client.address.ip(), program = client.program(), "a client without TLS is refused");
                }
                *as_plain = AsPlain::Listed(program);
            }
            AsPlain::Listed(program) => self.plain.calls(program.clone(), call, false),
            AsPlain::Ended => {}
        }
    }

    /// The number of open plaintext connections that have made a call and that a TLS policy could refuse.
    pub fn plain_count(&self) -> u32 {
        self.plain.connection_count()
    }

    /// The counts of the messages of a protocol's clients.
    pub(crate) fn messages_of(&self, protocol: &'static str) -> Arc<MessageCounts> {
        let mut all = self.messages.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(all.entry(protocol).or_default())
    }

    /// The number of open connections that speak a protocol.
    pub(crate) fn count_of(&self, protocol: &str) -> usize {
        let open = self.lock();
        open.values()
            .filter(|client| client.protocol == protocol)
            .count()
    }

    /// Returns the open connections, oldest first.
    pub(crate) fn open(&self) -> Vec<Arc<Client>> {
        self.lock().values().cloned().collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, Arc<Client>>> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for OpenClient {
    fn drop(&mut self) {
        let client = self.clients.lock().remove(&self.place);
        let as_plain =
            client.map(|client| std::mem::replace(&mut *client.as_plain(), AsPlain::Ended));
        if let Some(AsPlain::Listed(program)) = as_plain {
            self.clients.plain.left(&program);
        }
    }
}

impl Client {
    /// Records that the first bytes have arrived and the TLS handshake, if any, is done.
    pub(crate) fn opened(&self, protection: Protection) {
        // Cannot fail: `opened` is called only once per connection.
        let _ = self.protection.set(protection);
    }

    /// Records the user of the connection's latest login.
    pub(crate) fn logged_in(&self, user: &str) {
        user.clone_into(&mut self.user.lock().unwrap_or_else(PoisonError::into_inner));
    }

    /// The user of its last call; empty if it has made only health checks.
    pub(crate) fn user(&self) -> String {
        let user = self.user.lock().unwrap_or_else(PoisonError::into_inner);
        user.clone()
    }

    pub(crate) fn is_encrypted(&self) -> bool {
        self.protection.get() == Some(&Protection::Tls)
    }

    fn as_plain(&self) -> MutexGuard<'_, AsPlain> {
        self.as_plain.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records a call.
    #[inline]
    pub fn calls(&self, publishes: bool) {
        self.calls.fetch_add(1, Ordering::Relaxed);
        if publishes && !self.publishes.load(Ordering::Relaxed) {
            self.publishes.store(true, Ordering::Relaxed);
        }
    }

    /// Records the name of the client's program, such as its user agent. Only the first name counts.
    pub fn introduce<'a>(&self, program: impl FnOnce() -> &'a [u8]) {
        self.program
            .get_or_init(|| shortened(&String::from_utf8_lossy(program())).into());
    }

    /// Replaces the name of the client's program, for a protocol whose clients tell it in parts.
    pub fn rename(&self, program: &str) {
        let known = self.program.get_or_init(Mutex::default);
        *known.lock().unwrap_or_else(PoisonError::into_inner) = shortened(program);
    }

    /// How many calls and streams the client has begun.
    pub(crate) fn call_count(&self) -> u64 {
        self.calls.load(Ordering::Relaxed)
    }

    /// Whether the client has tried to publish.
    pub(crate) fn publishes(&self) -> bool {
        self.publishes.load(Ordering::Relaxed)
    }

    /// The client's user agent; empty before its first call.
    pub fn program(&self) -> String {
        self.program.get().map_or_else(String::new, |known| {
            known.lock().unwrap_or_else(PoisonError::into_inner).clone()
        })
    }
}

fn shortened(program: &str) -> String {
    program.chars().take(PROGRAM_CHARS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_is_known_while_it_is_connected() {
        let clients = Arc::new(Clients::default());
        let address = |port: u16| SocketAddr::from(([127, 0, 0, 1], port));
        let (first, connected) = clients.connected("grpc", address(1));
        let (second, _still) = clients.connected("grpc", address(2));
        first.introduce(|| b"grpc-go/1.60");
        first.calls(false);
        assert!(!first.publishes());
        first.calls(true);
        assert_eq!(
            (first.call_count(), first.publishes(), first.program()),
            (2, true, "grpc-go/1.60".to_owned())
        );
        let open = || clients.open().into_iter().map(|client| client.address);
        assert_eq!(open().collect::<Vec<_>>(), [address(1), address(2)]);
        drop(connected);
        assert_eq!((clients.count_of("grpc"), clients.count_of("amqp")), (1, 0));
        assert_eq!(open().collect::<Vec<_>>(), [second.address]);
    }
}
