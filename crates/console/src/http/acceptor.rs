//! HTTP and HTTPS on one port, told apart by the first byte. Each handshake has a task of its own, so a slow one holds up no other.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use axum::extract::connect_info::Connected;
use axum::serve::{IncomingStream, Listener};
use ticketrail_tls::{Certificates, ClientProtocol, Stream, begins_with_tls};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::listener::{Bounded, Connection};

/// How long the first byte and the handshake may take together.
const OPENING_MAX: Duration = Duration::from_secs(10);

/// A listener that accepts HTTP and HTTPS on one port.
pub(crate) struct Acceptor {
    listener: Bounded,
    certificates: Option<Certificates>,
    /// The handshakes in progress. Each holds one of the listener's connection slots.
    opening: JoinSet<Option<(Stream<Connection>, SocketAddr)>>,
    opening_max: Duration,
}

/// The peer address and the encryption of a request's connection.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Arrival {
    pub(crate) is_encrypted: bool,
    pub(crate) from: IpAddr,
}

impl Arrival {
    /// Whether the request is safe from eavesdropping: it is encrypted, or comes from loopback.
    pub(crate) fn is_private(self) -> bool {
        self.is_encrypted || self.from.is_loopback()
    }
}

impl Acceptor {
    /// Without certificates every connection is plain.
    pub(crate) fn new(listener: Bounded, certificates: Option<Certificates>) -> Self {
        Self {
            listener,
            certificates,
            opening: JoinSet::new(),
            opening_max: OPENING_MAX,
        }
    }
}

impl Listener for Acceptor {
    type Io = Stream<Connection>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, SocketAddr) {
        loop {
            let (connection, from) = tokio::select! {
                accepted = self.listener.accept() => accepted,
                Some(opened) = self.opening.join_next() => match opened {
                    Ok(Some(opened)) => return opened,
                    _ => continue,
                },
            };
            let Some(certificates) = self.certificates.clone() else {
                return (Stream::plain(connection), from);
            };
            let opened = timeout(self.opening_max, open(connection, certificates));
            self.opening
                .spawn(async move { Some((opened.await.ok()??, from)) });
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

async fn open(connection: Connection, certificates: Certificates) -> Option<Stream<Connection>> {
    let mut first = [0];
    connection.socket().peek(&mut first).await.ok()?;
    if !begins_with_tls(first[0]) {
        return Some(Stream::plain(connection));
    }
    // Disable Nagle's algorithm: TLS writes its records separately, and each must be sent without delay.
    connection.socket().set_nodelay(true).ok()?;
    let shaken = certificates
        .accept_client(connection, ClientProtocol::Http)
        .await;
    // Only a debug line: a browser aborts a handshake each time it warns its user about the certificate.
    shaken
        .inspect_err(|error| tracing::debug!(target: "ticketrail_console::door", %error, "a handshake with the console failed"))
        .ok()
}

impl Connected<IncomingStream<'_, Acceptor>> for Arrival {
    fn connect_info(stream: IncomingStream<'_, Acceptor>) -> Self {
        Self {
            is_encrypted: stream.io().is_encrypted(),
            from: stream.remote_addr().ip().to_canonical(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use ticketrail_tls::{Ca, Settings};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    const PATIENCE: Duration = Duration::from_secs(30);
    /// The first bytes of a TLS record.
    const HALF_A_HELLO: &[u8] = &[22, 3, 1];

    async fn acceptor(opening_max: Duration) -> Acceptor {
        let valid = SystemTime::now()..SystemTime::now() + 10 * PATIENCE;
        let (ca, _) = Ca::create(valid.clone()).unwrap();
        let settings = Settings {
            for_clients: ca.issue("console", &["localhost"], valid).unwrap().pair(),
            for_nodes: None,
            ca: None,
            client_ca: None,
            node_name: None,
        };
        let listener = Bounded::new(TcpListener::bind("127.0.0.1:0").await.unwrap(), || true);
        let acceptor = Acceptor::new(listener, Some(Certificates::new(settings).unwrap()));
        Acceptor {
            opening_max,
            ..acceptor
        }
    }

    async fn say(acceptor: &Acceptor, bytes: &[u8]) -> TcpStream {
        let mut stream = TcpStream::connect(acceptor.local_addr().unwrap())
            .await
            .unwrap();
        stream.write_all(bytes).await.unwrap();
        stream
    }

    #[tokio::test]
    async fn a_slow_handshake_holds_up_nobody() {
        let mut acceptor = acceptor(10 * PATIENCE).await;
        let _slow = [
            say(&acceptor, b"").await,
            say(&acceptor, HALF_A_HELLO).await,
        ];
        let quick = say(&acceptor, b"GET").await;
        let (mut stream, from) = timeout(PATIENCE, acceptor.accept()).await.unwrap();
        assert_eq!(from, quick.local_addr().unwrap());
        assert_eq!(stream.read_u8().await.unwrap(), b'G');
    }

    #[tokio::test]
    async fn a_slow_handshake_is_ended() {
        let mut acceptor = acceptor(Duration::from_millis(50)).await;
        let slow = [
            say(&acceptor, b"").await,
            say(&acceptor, HALF_A_HELLO).await,
        ];
        tokio::spawn(async move { acceptor.accept().await });
        for mut stream in slow {
            let ended = timeout(PATIENCE, stream.read_u8()).await.unwrap();
            ended.expect_err("it is closed without a word");
        }
    }
}
