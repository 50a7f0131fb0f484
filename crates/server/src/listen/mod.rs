//! Accepting connections, of whatever protocol, and the bounds that keep a silent or hostile peer from
//! holding anything for long.

mod guarded;
mod opening;
mod turn_away;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, StreamExt};
use ticketrail_broker::{Admission, Bound, PublishBudget};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use self::guarded::Guarded;
use self::turn_away::turn_away;
use crate::access::Login;
use crate::clients::{Client, Clients};
use crate::host::files::{self, ClientFiles, ListenerKind};
use crate::limits;
use crate::metrics::Connections;
use crate::tls::{Encryption, Protection};

pub(crate) use opening::Accepted;

/// Where a connection comes from, and what it may have under way. A request extension.
#[derive(Clone, Debug)]
pub(crate) struct Connection {
    /// Its other end, as this machine sees it.
    pub(crate) from: SocketAddr,
    /// The connection's byte budget for publishes.
    pub(crate) publish: PublishBudget,
    /// What is known about the client, if this is a client connection.
    pub(crate) client: Option<Arc<Client>>,
    /// Whether it has TLS.
    pub(crate) protection: Protection,
    /// The connection's login.
    pub(crate) login: Arc<Login>,
}

/// A listener's rules for accepting connections.
#[derive(Clone, Debug)]
pub(crate) struct ListenerConfig {
    /// The kind of caller that the listener serves.
    pub(crate) kind: ListenerKind,
    /// Connections at a time; more are closed.
    pub(crate) connections_max: usize,
    /// Where connections are counted.
    pub(crate) counts: Arc<Connections>,
    /// Time for the TLS handshake and the greeting.
    pub(crate) greeting_wait: Duration,
    /// Bytes of publishes under way on one connection.
    pub(crate) connection_bytes_max: u32,
    /// For clients: excess connections are sent a refusal, and counted here.
    pub(crate) admission: Option<Arc<Admission>>,
    /// For clients: the list of open connections.
    pub(crate) clients: Option<Arc<Clients>>,
    /// For clients: the connections to close when the node needs their file descriptors.
    pub(crate) client_files: Option<Arc<ClientFiles>>,
    /// The node's TLS.
    pub(crate) encryption: Encryption,
}

/// What the connections of a listener share.
struct Acceptor {
    config: ListenerConfig,
    slots: Arc<Semaphore>,
    turned_away: Arc<Semaphore>,
    turned_away_for_files: Arc<Semaphore>,
    kill: CancellationToken,
}

/// The connections of a listener that its rules admit.
pub(crate) fn accept(
    listener: TcpListener,
    kill: CancellationToken,
    config: ListenerConfig,
) -> impl Stream<Item = io::Result<Accepted>> {
    let acceptor = Acceptor {
        slots: Arc::new(Semaphore::new(config.connections_max)),
        turned_away: Arc::new(Semaphore::new(limits::TURNED_AWAY_MAX)),
        turned_away_for_files: Arc::new(Semaphore::new(limits::TURNED_AWAY_FOR_FILES_MAX)),
        config: config.clone(),
        kill,
    };
    let guarded = futures::stream::unfold(
        (listener, acceptor),
        move |(listener, acceptor)| async move {
            loop {
                match listener.accept().await {
                    Ok((stream, from)) => {
                        if let Some(guarded) = acceptor.guard(stream, from) {
                            return Some((guarded, (listener, acceptor)));
                        }
                    }
                    Err(error) => {
                        // Mostly out of file descriptors: asking again at once would only burn time.
                        tracing::warn!(%error, "a connection cannot be accepted");
                        tokio::time::sleep(limits::ACCEPT_PAUSE).await;
                    }
                }
            }
        },
    );
    opening::open_all(guarded.boxed(), config).map(Ok)
}

impl Acceptor {
    fn guard(&self, stream: TcpStream, from: SocketAddr) -> Option<Guarded> {
        let config = &self.config;
        let (open, ..) = config.counts.counts();
        if !config.kind.may_stay(open) {
            let (limit, advice) = (files::limit(), files::ADVICE);
            tracing::warn!(limit, of = ?config.kind, "too few open files, so a connection is refused: {advice}");
            let why = format!("this node has too few open files; use another node, or {advice}");
            turn_away(stream, &why, config, &self.turned_away_for_files);
            return None;
        }
        let Ok(permit) = Arc::clone(&self.slots).try_acquire_owned() else {
            let (max, setting) = (config.connections_max, Bound::Connections.setting());
            tracing::debug!(%from, max, "too many connections, one is refused");
            let why = format!(
                "this node has {max} connections, as many as it may (`{setting}`); close some, or use another node"
            );
            turn_away(stream, &why, config, &self.turned_away);
            return None;
        };
        Guarded::new(stream, from, config, permit, self.kill.child_token())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_broker::AdmissionConfig;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tonic::transport::server::Connected;

    fn config(connections_max: usize) -> ListenerConfig {
        ListenerConfig {
            connections_max,
            connection_bytes_max: 1 << 20,
            greeting_wait: Duration::from_millis(50),
            counts: Arc::default(),
            kind: ListenerKind::Client,
            client_files: None,
            clients: None,
            encryption: Encryption::default(),
            admission: Some(Arc::new(Admission::new(AdmissionConfig::default()))),
        }
    }

    async fn pair(kill: &CancellationToken) -> (TcpStream, Accepted) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let mut accepted = Box::pin(accept(listener, kill.clone(), config(1)));
        let client = TcpStream::connect(address).await.unwrap();
        (client, accepted.next().await.unwrap().unwrap())
    }

    #[tokio::test]
    async fn silence_before_the_greeting_ends_a_connection() {
        let (_client, mut guarded) = pair(&CancellationToken::new()).await;
        let error = guarded.read_u8().await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn a_connection_too_many_is_told_why() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let config = config(1);
        let admission = config.admission.clone().unwrap();
        let counts = Arc::clone(&config.counts);
        let mut accepted = Box::pin(accept(listener, CancellationToken::new(), config));
        let _first = TcpStream::connect(address).await.unwrap();
        let _guarded = accepted.next().await.unwrap().unwrap();
        let mut second = TcpStream::connect(address).await.unwrap();
        second.write_all(&[0; 64]).await.unwrap();
        let mut said = Vec::new();
        tokio::select! {
            read = second.read_to_end(&mut said) => drop(read.unwrap()),
            _ = accepted.next() => panic!("there is one slot"),
        }
        let said = String::from_utf8_lossy(&said);
        assert!(said.contains("limits.connections_max"), "{said}");
        assert_eq!(admission.refusals().of(Bound::Connections), 1);
        assert_eq!(counts.counts(), (1, 1, 1));
    }

    #[tokio::test]
    async fn a_connection_tells_where_it_comes_from() {
        let (client, guarded) = pair(&CancellationToken::new()).await;
        assert_eq!(guarded.connect_info().from, client.local_addr().unwrap());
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
