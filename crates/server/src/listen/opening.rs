//! The first bytes of a connection: they say whether it is TLS, which each port takes beside plain connections.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::stream::{self, BoxStream, StreamExt};
use ticketrail_broker::Source;
use ticketrail_tls::{
    Certificates, ClientProtocol, HandshakeError, NodeProtocol, ShownCertificate, Stream,
    begins_with_tls,
};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{Instant, Sleep, sleep, sleep_until, timeout_at};
use tonic::transport::server::Connected;

use super::guarded::Guarded;
use super::{Connection, ListenerConfig};
use crate::access::Login;
use crate::host::files::ListenerKind;
use crate::peer::PIPELINE_FIRST_BYTE;
use crate::tls::{Encryption, Party, Protection};

/// The HTTP/2 preface and an empty SETTINGS frame: the least that a client says at first. A peer's pipeline says more, too.
const GREETING_BYTES: usize = 24 + 9;
/// The time in which a refusal is sent, before its connection ends.
const REFUSAL_TIME: Duration = Duration::from_secs(1);

/// A connection that is ready for its protocol. It ends if the other side does not greet in time.
pub(crate) struct Accepted {
    stream: Stream<Guarded>,
    greeting: Option<Greeting>,
    connection: Connection,
    is_pipeline: bool,
}

struct Greeting {
    bytes_left: usize,
    deadline: Pin<Box<Sleep>>,
}

/// Opens each connection in a task of its own, so that a slow one holds up nobody. The tasks end when the stream is dropped.
pub(super) fn open_all(
    connections: BoxStream<'static, Guarded>,
    config: ListenerConfig,
) -> BoxStream<'static, Accepted> {
    if config.kind != ListenerKind::Peer && config.encryption.certificates(Party::Client).is_none()
    {
        let plain = move |guarded| {
            Accepted::new(
                Stream::plain(guarded),
                Protection::Exempt,
                None,
                Instant::now() + config.greeting_wait,
            )
        };
        return connections.map(plain).boxed();
    }
    let opening = (connections, JoinSet::new(), config);
    let next = |(mut connections, mut tasks, config): (
        BoxStream<'static, Guarded>,
        JoinSet<Option<Accepted>>,
        ListenerConfig,
    )| async move {
        loop {
            tokio::select! {
                guarded = connections.next() => {
                    let deadline = Instant::now() + config.greeting_wait;
                    let opened = open(guarded?, config.kind, config.encryption.clone(), deadline);
                    tasks.spawn(async move { timeout_at(deadline, opened).await.ok().flatten() });
                }
                Some(opened) = tasks.join_next() => if let Ok(Some(accepted)) = opened {
                    return Some((accepted, (connections, tasks, config)));
                },
            }
        }
    };
    stream::unfold(opening, next).boxed()
}

/// Returns `None` if the connection ended without sending anything, or is refused.
async fn open(
    mut guarded: Guarded,
    kind: ListenerKind,
    encryption: Encryption,
    deadline: Instant,
) -> Option<Accepted> {
    let first_byte = guarded.first_byte().await?;
    let from = guarded.from;
    let party = match kind {
        ListenerKind::Peer => Party::Node,
        ListenerKind::Client | ListenerKind::Scraper => Party::Client,
    };
    if begins_with_tls(first_byte)
        && let Some(certificates) = encryption.certificates(party)
    {
        let shaken = handshake(guarded, kind, certificates).await;
        let failed =
            |error: &HandshakeError| encryption.handshake_failed(party, &from.to_string(), error);
        let (stream, is_pipeline) = shaken.inspect_err(failed).ok()?;
        let shown = (kind == ListenerKind::Client).then(|| certificates.shown_by(&stream));
        let (shown, outdated) = shown.flatten().unzip();
        if let Some(Err(why)) = shown.as_ref().map(|shown| &shown.names) {
            encryption.certificate_not_trusted(from.ip(), why);
        }
        let mut accepted = Accepted::new(stream, Protection::Tls, shown, deadline);
        accepted.is_pipeline = is_pipeline;
        if let Some(outdated) = outdated {
            let end = needs_a_new_handshake(outdated, accepted.login());
            accepted.stream.get_mut().also_ends_with(end);
        }
        return Some(accepted);
    }

    let protection = match kind {
        ListenerKind::Scraper => Protection::Exempt,
        ListenerKind::Client | ListenerKind::Peer => encryption.without_tls(party, from.ip()),
    };
    if protection == Protection::Exposed {
        guarded.also_ends_with(encryption.end_of_exposed(party).cancelled_owned());
    }
    let mut accepted = Accepted::new(Stream::plain(guarded), protection, None, deadline);
    accepted.is_pipeline = party == Party::Node && first_byte == PIPELINE_FIRST_BYTE;
    if party == Party::Node && encryption.refuses_plain(party) {
        if accepted.is_pipeline {
            return None;
        }
        // Its calls are refused with a reason. But it never counts as having greeted, so it cannot keep a slot meant for a node.
        accepted.greeting.as_mut()?.bytes_left = usize::MAX;
    }
    Some(accepted)
}

/// A client can show a renewed certificate only on a new connection.
async fn needs_a_new_handshake(outdated: impl Future<Output = ()>, login: Arc<Login>) {
    tokio::select! {
        () = outdated => {}
        () = login.source().refused_for_its_certificate() => sleep(REFUSAL_TIME).await,
    }
}

/// The encrypted connection, and whether it is a pipeline.
async fn handshake(
    guarded: Guarded,
    kind: ListenerKind,
    certificates: &Certificates,
) -> Result<(Stream<Guarded>, bool), HandshakeError> {
    let protocol = match kind {
        ListenerKind::Client => ClientProtocol::Grpc,
        ListenerKind::Scraper => ClientProtocol::Http,
        ListenerKind::Peer => {
            let (stream, protocol) = certificates.accept_node(guarded).await?;
            return Ok((stream, protocol == NodeProtocol::Pipeline));
        }
    };
    Ok((certificates.accept_client(guarded, protocol).await?, false))
}

fn login(guarded: &Guarded, protection: Protection, shown: Option<ShownCertificate>) -> Arc<Login> {
    let host = guarded.from.ip();
    // Loopback is exposed where the settings say that a proxy forwards to it.
    let is_private = match protection {
        Protection::Tls => true,
        Protection::Exempt => host.is_loopback(),
        Protection::Exposed => false,
    };
    let own = guarded.socket().local_addr();
    let is_here = host.is_loopback() || own.is_ok_and(|own| own.ip().to_canonical() == host);
    let source = Source::network(guarded.from, is_private).on_this_machine(is_here);
    match shown {
        Some(shown) => Login::new(source.with_certificate(shown.names), shown.is_node),
        None => Login::new(source, false),
    }
}

impl Accepted {
    fn new(
        stream: Stream<Guarded>,
        protection: Protection,
        shown: Option<ShownCertificate>,
        deadline: Instant,
    ) -> Self {
        let guarded = stream.get_ref();
        let connection = Connection {
            from: guarded.from,
            publish: guarded.publish.clone(),
            client: guarded.client.clone(),
            protection,
            login: login(guarded, protection, shown),
        };
        if let Some(client) = &connection.client {
            client.opened(protection);
        }
        let greeting = Greeting {
            bytes_left: GREETING_BYTES,
            deadline: Box::pin(sleep_until(deadline)),
        };
        Self {
            stream,
            greeting: Some(greeting),
            connection,
            is_pipeline: false,
        }
    }

    /// Whether it is a pipeline of another node, and not gRPC.
    pub(crate) fn is_pipeline(&self) -> bool {
        self.is_pipeline
    }

    /// The connection's login.
    pub(crate) fn login(&self) -> Arc<Login> {
        Arc::clone(&self.connection.login)
    }

    /// The connection itself, to set its options.
    pub(crate) fn socket(&self) -> &TcpStream {
        self.stream.get_ref().socket()
    }
}

impl AsyncRead for Accepted {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if let Some(greeting) = &mut self.greeting
            && greeting.deadline.as_mut().poll(cx).is_ready()
        {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        let before = buf.filled().len();
        let read = Pin::new(&mut self.stream).poll_read(cx, buf);
        if let Some(greeting) = &mut self.greeting {
            greeting.bytes_left = greeting
                .bytes_left
                .saturating_sub(buf.filled().len() - before);
            if greeting.bytes_left == 0 {
                self.greeting = None;
            }
        }
        read
    }
}

impl AsyncWrite for Accepted {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

impl Connected for Accepted {
    type ConnectInfo = Connection;

    fn connect_info(&self) -> Self::ConnectInfo {
        self.connection.clone()
    }
}
