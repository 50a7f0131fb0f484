//! Accepting connections, of whatever protocol, and the bounds that keep a silent or hostile peer from
//! holding anything for long.

mod admin_socket;
pub mod files;
mod guarded;
mod opening;
mod proxy;
mod tcp_watch;
pub(crate) mod tunnel;
mod turn_away;

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures::stream::{self, BoxStream, StreamExt};
use ticketrail_broker::{Admission, Bound, Cap, ClientInfo, Holder, Holding, PublishBudget};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use self::files::{ClientFiles, ListenerKind};
use self::guarded::{Guarded, Remote};
use self::tunnel::Relaying;
use self::turn_away::turn_away;
use crate::access::Login;
use crate::clients::{Client, Clients};
use crate::limits;
use crate::metrics::Connections;
use crate::tls::{Encryption, Protection};

pub use admin_socket::AdminSocket;
pub use opening::{Accepted, Dismissal, Opening, PIPELINE_FIRST_BYTE, SecondGoodbye, SlowReaders};
pub use proxy::Proxies;
pub use ticketrail_tls::{ClientProtocol, Coalescing};
pub use tunnel::RelayedBody;

/// The connections of a port, each ready for its protocol. Dropping this closes the port.
pub type Incoming = BoxStream<'static, Accepted>;

/// The state of one connection: its address, publish budget, TLS status and login.
#[derive(Debug)]
#[non_exhaustive]
pub struct Connection {
    /// The remote address, as this machine or a listed load balancer sees it; `None` on the admin socket.
    pub from: Option<SocketAddr>,
    /// The socket's own address, likewise.
    pub to: Option<SocketAddr>,
    /// The connection's byte budget for publishes.
    pub publish: PublishBudget,
    /// Its entry in the list of clients, if it came through a port for clients.
    pub client: Option<Arc<Client>>,
    /// Whether it has TLS.
    pub protection: Protection,
    /// The connection's login.
    pub login: Login,
    pub(crate) relaying: Relaying,
}

impl Connection {
    /// Resolves when the node closes this connection, usually for an operator. Returns the reason for its client.
    pub async fn closed_by_node(&self) -> &'static str {
        match &self.client {
            Some(client) => client.close.cancelled().await,
            None => std::future::pending().await,
        }
        match self.relaying.is_early.load(Ordering::Relaxed) {
            true => tunnel::BEGAN_EARLY,
            false => "an operator has closed this connection",
        }
    }

    /// What the lists of workers show of this connection's client. It is empty on the admin socket.
    pub fn client_info(&self) -> ClientInfo {
        let info = self.client.as_ref().map(|client| ClientInfo {
            address: self.from,
            program: client.program(),
            protocol: client.protocol,
        });
        info.unwrap_or_default()
    }
}

/// The rules for accepting connections.
#[derive(Debug)]
pub struct ListenerConfig {
    /// The kind of caller that is served.
    pub kind: ListenerKind,
    /// Maximum concurrent connections. Further ones are closed, unless they fit into [the reserve](Cap) for addresses that have few.
    pub connections_max: usize,
    /// Where connections are counted.
    pub counts: Arc<Connections>,
    /// The node's TLS certificates and policy.
    pub encryption: Encryption,
    /// Additional rules for client ports; `None` for other ports.
    pub clients: Option<ClientRules>,
}

/// The part of a [`ListenerConfig`] that only clients have.
#[derive(Debug)]
pub struct ClientRules {
    /// Maximum bytes of publishes in flight on one connection.
    pub connection_bytes_max: u32,
    /// Where excess connections are counted. They are sent a refusal.
    pub admission: Arc<Admission>,
    /// The list of open connections.
    pub list: Arc<Clients>,
    /// The connections to close when the node needs their file descriptors.
    pub files: Arc<ClientFiles>,
    /// The user names that stand for no login: see [`Opening::always_logs_in`].
    pub anonymous_names: Arc<[String]>,
}

/// Accepts the connections of any number of ports, within one limit for all of them.
///
/// A node has one for clients, one for peers and one for metrics, so that no kind of caller can lock another out.
pub struct Acceptor {
    config: ListenerConfig,
    slots: Cap,
    turned_away: Arc<Semaphore>,
    turned_away_for_files: Arc<Semaphore>,
    kill: CancellationToken,
}

impl Acceptor {
    /// An acceptor whose connections all end when `kill` is cancelled.
    pub fn new(config: ListenerConfig, kill: CancellationToken) -> Arc<Self> {
        Arc::new(Self {
            slots: Cap::new(Bound::Connections, config.connections_max as u64),
            turned_away: Arc::new(Semaphore::new(limits::TURNED_AWAY_MAX)),
            turned_away_for_files: Arc::new(Semaphore::new(limits::TURNED_AWAY_FOR_FILES_MAX)),
            config,
            kill,
        })
    }

    /// The admitted connections of one port. Those from `proxies` begin with a PROXY header.
    pub fn accept(
        self: &Arc<Self>,
        listener: TcpListener,
        opening: Opening,
        proxies: Proxies,
    ) -> Incoming {
        let port = OpenPort {
            acceptor: Arc::clone(self),
            listener,
            opening,
            proxies,
            headers: JoinSet::new(),
        };
        let guarded = stream::unfold(port, |mut port| async { Some((port.next().await, port)) });
        opening::open_all(guarded.boxed(), &self.config, opening)
    }

    /// Takes a slot for a connection, or refuses it.
    fn admit(
        &self,
        stream: TcpStream,
        from: Remote,
        opening: Opening,
    ) -> Option<(TcpStream, Holding)> {
        let config = &self.config;
        let (open, ..) = config.counts.counts();
        if !config.kind.may_stay(open) {
            let (limit, advice) = (files::limit(), files::ADVICE);
            tracing::warn!(limit, of = ?config.kind, "too few open files, so a connection is refused: {advice}");
            let why = format!("this node has too few open files; use another node, or {advice}");
            turn_away(
                stream,
                from,
                &why,
                opening,
                config,
                &self.turned_away_for_files,
            );
            return None;
        }
        let host = from.address.ip().to_canonical().to_string();
        let (name, namespace) = (host.as_str(), "");
        let Some(slot) = self.slots.try_take(Holder { name, namespace }, 1) else {
            if config.clients.is_some() {
                self.slots.log_holders();
            }
            let (max, setting) = (config.connections_max, Bound::Connections.setting());
            tracing::debug!(from = %from.address, max, "too many connections, one is refused");
            let why = format!(
                "this node has {max} connections, its limit (`{setting}`); close some, or use another node"
            );
            turn_away(stream, from, &why, opening, config, &self.turned_away);
            return None;
        };
        Some((stream, slot))
    }
}

struct OpenPort {
    acceptor: Arc<Acceptor>,
    listener: TcpListener,
    opening: Opening,
    proxies: Proxies,
    /// Connections whose PROXY header is still arriving. Each holds its slot.
    headers: JoinSet<Option<Guarded>>,
}

impl OpenPort {
    async fn next(&mut self) -> Guarded {
        loop {
            let guarded = tokio::select! {
                accepted = self.listener.accept() => match accepted {
                    Ok((stream, from)) => self.guard(stream, from),
                    Err(error) => {
                        // The usual cause is a lack of file descriptors, so pause: an immediate retry would only spin.
                        tracing::warn!(%error, "a connection cannot be accepted");
                        tokio::time::sleep(limits::ACCEPT_PAUSE).await;
                        None
                    }
                },
                Some(read) = self.headers.join_next() => read.ok().flatten(),
            };
            if let Some(guarded) = guarded {
                return guarded;
            }
        }
    }

    /// Returns `None` if the connection is refused, or must first send its header.
    fn guard(&mut self, stream: TcpStream, address: SocketAddr) -> Option<Guarded> {
        let (acceptor, opening) = (Arc::clone(&self.acceptor), self.opening);
        let is_proxied = self.proxies.contains(address.ip());
        let from = Remote {
            address,
            is_proxied,
        };
        let (mut stream, slot) = acceptor.admit(stream, from, opening)?;
        let kill = acceptor.kill.child_token();
        if !is_proxied {
            return Guarded::new(stream, from, opening, &acceptor.config, slot, kill);
        }
        self.headers.spawn(async move {
            let address = proxy::client_of(&mut stream, address, opening.protocol).await?;
            // From now on it counts for its client instead of the load balancer. A refusal must not wait for another header.
            drop(slot);
            let client = Remote {
                address,
                is_proxied: false,
            };
            let (stream, slot) = acceptor.admit(stream, client, opening)?;
            let from = Remote { address, ..from };
            Guarded::new(stream, from, opening, &acceptor.config, slot, kill)
        });
        None
    }
}

impl ListenerConfig {
    fn publish_budget(&self) -> PublishBudget {
        let rules = self.clients.as_ref();
        PublishBudget::new(rules.map_or(0, |rules| rules.connection_bytes_max))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io;
    use std::time::Duration;
    use ticketrail_broker::AdmissionConfig;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    const OPENING: Opening = Opening {
        greeting_bytes: 33,
        greeting_wait: Duration::from_millis(50),
        goodbye: |why| why.into(),
        ..Opening::new("test")
    };

    fn with_one_slot(kill: &CancellationToken) -> Arc<Acceptor> {
        let rules = ClientRules {
            connection_bytes_max: 1 << 20,
            admission: Arc::new(Admission::new(AdmissionConfig::default())),
            list: Arc::default(),
            files: Arc::default(),
            anonymous_names: Arc::default(),
        };
        let config = ListenerConfig {
            kind: ListenerKind::Client,
            connections_max: 1,
            counts: Arc::default(),
            encryption: Encryption::default(),
            clients: Some(rules),
        };
        Acceptor::new(config, kill.clone())
    }

    /// Opens a port, and connects to it.
    async fn connect(acceptor: &Arc<Acceptor>, opening: Opening) -> (TcpStream, Incoming) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await;
        (
            client.unwrap(),
            acceptor.accept(listener, opening, Proxies::default()),
        )
    }

    async fn pair(kill: &CancellationToken) -> (TcpStream, Accepted) {
        let (client, mut port) = connect(&with_one_slot(kill), OPENING).await;
        (client, port.next().await.unwrap())
    }

    async fn goodbye(mut client: TcpStream, port: &mut Incoming) -> String {
        client.write_all(&[0; 64]).await.unwrap();
        let mut said = String::new();
        tokio::select! {
            read = client.read_to_string(&mut said) => drop(read.unwrap()),
            _ = port.next() => panic!("there is one slot"),
        }
        said
    }

    #[tokio::test]
    async fn all_ports_share_one_limit_and_the_admin_socket_has_its_own() {
        let acceptor = with_one_slot(&CancellationToken::new());
        let (_first, mut port) = connect(&acceptor, OPENING).await;
        let holds_the_slot = port.next().await.unwrap();
        let other = Opening {
            goodbye: |_| b"full".into(),
            ..Opening::new("other")
        };
        let (second, mut other_port) = connect(&acceptor, other).await;
        let address = second.peer_addr().unwrap();
        assert_eq!(goodbye(second, &mut other_port).await, "full");

        let folder = tempfile::tempdir().unwrap();
        let mut admin = AdminSocket::bind(folder.path()).unwrap().accept(&acceptor);
        let owner = tokio::net::UnixStream::connect(folder.path().join("admin.sock"));
        let _owner = owner.await.unwrap();
        assert_eq!(admin.next().await.unwrap().connection().from, None);

        drop(holds_the_slot);
        let _third = TcpStream::connect(address).await.unwrap();
        let accepted = other_port.next().await.unwrap();
        assert_eq!(
            accepted.connection().client.as_ref().unwrap().protocol,
            "other"
        );
    }

    #[tokio::test]
    async fn a_client_of_a_protocol_without_a_greeting_may_stay_silent() {
        let opening = Opening {
            greeting_bytes: 0,
            ..OPENING
        };
        let (_client, mut port) = connect(&with_one_slot(&CancellationToken::new()), opening).await;
        let mut accepted = port.next().await.unwrap();
        tokio::time::pause();
        let read = tokio::time::timeout(Duration::from_secs(60), accepted.read_u8());
        assert!(read.await.is_err());
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn while_memory_is_short_a_slow_reader_stays_and_a_stalled_one_is_closed() {
        let acceptor = with_one_slot(&CancellationToken::new());
        let admission = &acceptor.config.clients.as_ref().unwrap().admission;
        let _all = admission.memory.answers.try_take(usize::MAX).unwrap();
        let opening = Opening {
            slow_readers: SlowReaders::OfAnswers,
            ..Opening::new("test")
        };
        let (mut client, mut port) = connect(&acceptor, opening).await;
        let mut accepted = port.next().await.unwrap();
        let mut endless = tokio::io::repeat(0);
        let mut writing = std::pin::pin!(tokio::io::copy(&mut endless, &mut accepted));
        // The kernel takes no write meanwhile, since less than a third of its buffer is read.
        let reading = async {
            let mut pace = tokio::time::interval(limits::STALL_MAX / 12);
            for _ in 0..18 {
                pace.tick().await;
                client.read_exact(&mut vec![0; 64 << 10]).await.unwrap();
            }
        };
        tokio::select! {
            written = &mut writing => panic!("{written:?}"),
            () = reading => {}
        }
        let closed = tokio::time::timeout(limits::SLOW_READER_MAX / 2, writing).await;
        assert_eq!(closed.unwrap().unwrap_err().kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn silence_before_the_greeting_ends_a_connection() {
        let (_client, mut guarded) = pair(&CancellationToken::new()).await;
        let error = guarded.read_u8().await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn a_connection_too_many_is_told_why() {
        let acceptor = with_one_slot(&CancellationToken::new());
        let admission = &acceptor.config.clients.as_ref().unwrap().admission;
        let counts = &acceptor.config.counts;
        let (first, mut port) = connect(&acceptor, OPENING).await;
        let _guarded = port.next().await.unwrap();
        let second = TcpStream::connect(first.peer_addr().unwrap()).await;
        let said = goodbye(second.unwrap(), &mut port).await;
        assert!(said.contains("limits.connections_max"), "{said}");
        assert_eq!(admission.refusals().of(Bound::Connections), 1);
        assert_eq!(counts.counts(), (1, 1, 1));
    }

    #[tokio::test]
    async fn a_connection_tells_where_it_comes_from() {
        let (client, guarded) = pair(&CancellationToken::new()).await;
        assert_eq!(
            guarded.connection().from.unwrap(),
            client.local_addr().unwrap()
        );
    }

    #[tokio::test]
    async fn a_killed_connection_reads_no_more() {
        let kill = CancellationToken::new();
        let (mut client, mut guarded) = pair(&kill).await;
        client.write_all(&[7]).await.unwrap();
        assert_eq!(guarded.read_u8().await.unwrap(), 7);
        kill.cancel();
        let error = guarded.read_u8().await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::ConnectionAborted);
    }
}
