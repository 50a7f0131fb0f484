//! Opens an accepted connection. Every port takes both TLS and plain connections, and tells them apart by the first byte.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt as _;
use futures::stream::{self, BoxStream, StreamExt};
use ticketrail_broker::Source;
use ticketrail_proto::error::Problem;
use ticketrail_tls::{
    Certificates, ClientProtocol, HandshakeError, NodeProtocol, ShownCertificate, Stream,
    begins_with_tls, without_clock,
};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, Interest, ReadBuf};
use tokio::net::{TcpStream, UnixStream};
use tokio::sync::OwnedSemaphorePermit;
use tokio::task::JoinSet;
use tokio::task::coop::unconstrained;
use tokio::time::{Instant, Sleep, sleep, timeout_at};
use tokio_util::either::Either;

use super::files::ListenerKind;
use super::guarded::Guarded;
use super::proxy::StrayHeader;
use super::tcp_watch::silence_of;
use super::tunnel::{Relaying, framed};
use super::{Connection, Incoming, ListenerConfig};
use crate::access::Login;
use crate::limits;
use crate::runtime::Cancellable;
use crate::tls::{Encryption, Party, Protection};

/// The first byte of a plaintext pipeline connection between nodes. No other connection to a peer port starts with it.
pub const PIPELINE_FIRST_BYTE: u8 = b'T';

/// How the connections of a protocol begin. The client must speak first, since its first byte says whether it uses TLS.
#[derive(Clone, Copy, Debug)]
pub struct Opening {
    /// The protocol's name.
    pub protocol: &'static str,
    /// What a TLS handshake negotiates.
    pub alpn: ClientProtocol,
    /// The URL scheme with which its clients use TLS, for the advice in errors.
    pub tls_scheme: &'static str,
    /// Whether its clients send a name and a password even if they have no user. `users.anonymous_names` applies only to these.
    pub always_logs_in: bool,
    /// The bytes that a client must send within `greeting_wait`. With 0, it may stay silent.
    pub greeting_bytes: usize,
    /// Time for the TLS handshake and the greeting.
    pub greeting_wait: Duration,
    /// Encodes the reason for a client that is turned away.
    pub goodbye: fn(&str) -> Vec<u8>,
    /// That of the second protocol, if two share the port.
    pub second_goodbye: Option<SecondGoodbye>,
    /// When a client that does not read is closed.
    pub slow_readers: SlowReaders,
    /// How a connection ends when an operator closes it, or its login is revoked.
    pub dismissal: Dismissal,
}

/// What a [`SharedPort`](crate::SharedPort) tells the clients of its second protocol when it turns them away.
#[derive(Clone, Copy, Debug)]
pub struct SecondGoodbye {
    pub(crate) is_second: fn(&[u8]) -> bool,
    pub(crate) goodbye: fn(&str) -> Vec<u8>,
}

/// Which memory a client holds while it does not read. It is closed after seconds if that memory is short.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SlowReaders {
    /// The protocol has its own flow control, and its own rule.
    Unwatched,
    /// That of answers or of output buffers. It is also closed after [`limits::SLOW_READER_MAX`].
    OfAnswers,
    /// Only that of output buffers, with the same time.
    OfOutput,
    /// Only that of output buffers. Otherwise it stays for ever: such clients read nothing while they work on a message.
    OfOutputWhileBusy,
}

/// How a connection ends when an operator closes it, or when the secret of its login is revoked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dismissal {
    /// Reads fail, as on a broken network. That also happens when the home of its user changes.
    Silent,
    /// Reads fail, but a revoked login only stops counting as its user's, since the connection may carry the calls of others.
    Multiplexed,
    /// The protocol watches its caller and [`Connection::closed_by_node`], tells its client why, and closes.
    Announced,
}

impl Opening {
    /// An `Opening` for a protocol that has no ALPN, requires no greeting, and sends nothing to a refused client.
    pub const fn new(protocol: &'static str) -> Self {
        Self {
            protocol,
            alpn: ClientProtocol::Other,
            tls_scheme: "https",
            always_logs_in: false,
            greeting_bytes: 0,
            greeting_wait: limits::HANDSHAKE_WAIT_MAX,
            goodbye: |_| Vec::new(),
            second_goodbye: None,
            slow_readers: SlowReaders::Unwatched,
            dismissal: Dismissal::Silent,
        }
    }

    fn greeting(self) -> Option<Greeting> {
        (self.greeting_bytes > 0).then(|| Greeting {
            bytes_left: self.greeting_bytes,
            deadline: Box::pin(sleep(self.greeting_wait)),
        })
    }
}

/// A connection that is ready for its protocol. It ends if the other side does not greet in time. Writes must be flushed.
pub struct Accepted {
    stream: Either<Stream<Guarded>, Cancellable<UnixStream>>,
    greeting: Option<Greeting>,
    /// The first bytes, if they were looked at and are not read yet.
    peeked: Bytes,
    /// `None` once the first bytes are known to be no PROXY header.
    stray_header: Option<StrayHeader>,
    connection: Arc<Connection>,
    is_pipeline: bool,
    muted: Option<Muted>,
    _admin_slot: Option<OwnedSemaphorePermit>,
}

/// Why a relayed client gets none of the protocol's answers.
enum Muted {
    /// During its replay, which must end by then.
    Until(Pin<Box<Sleep>>),
    /// The replay has failed, and the relay tells the client why.
    ForEver,
}

struct Greeting {
    bytes_left: usize,
    deadline: Pin<Box<Sleep>>,
}

/// Opens each connection in a task of its own, so that a slow one holds up nobody. The tasks end when the stream is dropped.
pub(super) fn open_all(
    connections: BoxStream<'static, Guarded>,
    config: &ListenerConfig,
    opening: Opening,
) -> Incoming {
    let (kind, encryption) = (config.kind, config.encryption.clone());
    if kind != ListenerKind::Peer && encryption.certificates(Party::Client).is_none() {
        let plain = move |guarded| {
            Accepted::new(
                Stream::plain(guarded),
                Protection::Exempt,
                None,
                opening.greeting(),
            )
        };
        return connections.map(plain).boxed();
    }
    let state = (connections, JoinSet::new(), encryption);
    let opened = stream::unfold(state, move |mut state| async move {
        let (connections, tasks, encryption) = &mut state;
        loop {
            tokio::select! {
                guarded = connections.next() => {
                    tasks.spawn(open(guarded?, kind, encryption.clone(), opening));
                }
                Some(opened) = tasks.join_next() => if let Ok(Some(accepted)) = opened {
                    return Some((accepted, state));
                },
            }
        }
    });
    opened.boxed()
}

/// Returns `None` if the connection ended without sending anything, is too slow, or is refused.
async fn open(
    mut guarded: Guarded,
    kind: ListenerKind,
    encryption: Encryption,
    opening: Opening,
) -> Option<Accepted> {
    let greeting = opening.greeting();
    let (first_byte, deadline) = match greeting.as_ref().map(|it| it.deadline.deadline()) {
        Some(due) => (timeout_at(due, guarded.first_byte()).await.ok()??, due),
        None => (
            guarded.first_byte().await?,
            Instant::now() + opening.greeting_wait,
        ),
    };
    let from = guarded.from.address;
    let party = match kind {
        ListenerKind::Peer => Party::Node,
        ListenerKind::Client | ListenerKind::Scraper => Party::Client,
    };
    if begins_with_tls(first_byte)
        && let Some(certificates) = encryption.certificates(party)
    {
        let shaken = handshake(guarded, kind, opening.alpn, certificates);
        let shaken = timeout_at(deadline, shaken).await.ok()?;
        let failed =
            |error: &HandshakeError| encryption.handshake_failed(party, &from.to_string(), error);
        let (stream, is_pipeline) = shaken.inspect_err(failed).ok()?;
        let shown = (kind == ListenerKind::Client).then(|| certificates.shown_by(&stream));
        let (shown, outdated) = shown.flatten().unzip();
        if let Some(Err(why)) = shown.as_ref().map(|shown| &shown.names) {
            encryption.certificate_not_trusted(from.ip(), why);
        }
        let mut accepted = Accepted::new(stream, Protection::Tls, shown, greeting);
        accepted.is_pipeline = is_pipeline;
        if let (Some(outdated), Either::Left(stream)) = (outdated, &mut accepted.stream) {
            let end = needs_a_new_handshake(outdated, Arc::clone(&accepted.connection));
            stream.get_mut().also_ends_with(end);
        }
        return Some(accepted);
    }

    let protection = match kind {
        ListenerKind::Scraper => Protection::Exempt,
        ListenerKind::Client | ListenerKind::Peer => {
            encryption.without_tls(party, guarded.from.is_loopback())
        }
    };
    if protection == Protection::Exposed {
        guarded.also_ends_with(encryption.end_of_exposed(party).cancelled_owned());
    }
    let mut accepted = Accepted::new(Stream::plain(guarded), protection, None, greeting);
    accepted.is_pipeline = party == Party::Node && first_byte == PIPELINE_FIRST_BYTE;
    if party == Party::Node && encryption.refuses_plain(party) {
        if accepted.is_pipeline {
            return None;
        }
        // Keep the connection, so that its calls get an error. Make its greeting never complete, so that it times out and frees its slot.
        accepted.greeting.as_mut()?.bytes_left = usize::MAX;
    }
    Some(accepted)
}

/// Resolves when the client's certificate is outdated or refused. The client must then reconnect to present a renewed one.
async fn needs_a_new_handshake(outdated: impl Future<Output = ()>, connection: Arc<Connection>) {
    tokio::select! {
        () = outdated => {}
        () = connection.login.source().refused_for_its_certificate() => sleep(limits::REFUSAL_TIME).await,
    }
}

async fn dismissed(connection: Arc<Connection>, dismissal: Dismissal) {
    let revoked = async {
        loop {
            connection.login.revoked().await;
            if dismissal != Dismissal::Multiplexed {
                return;
            }
        }
    };
    tokio::select! {
        biased;
        _ = connection.closed_by_node() => {}
        () = revoked => {}
        () = connection.login.home_changed(), if dismissal == Dismissal::Silent => {}
    }
}

/// Performs the TLS handshake. Returns the encrypted stream, and whether it is another node's pipeline or tunnel.
async fn handshake(
    guarded: Guarded,
    kind: ListenerKind,
    protocol: ClientProtocol,
    certificates: &Certificates,
) -> Result<(Stream<Guarded>, bool), HandshakeError> {
    if kind == ListenerKind::Peer {
        let (stream, protocol) = certificates.accept_node(guarded).await?;
        return Ok((stream, protocol != NodeProtocol::Calls));
    }
    Ok((certificates.accept_client(guarded, protocol).await?, false))
}

fn login(guarded: &Guarded, protection: Protection, shown: Option<ShownCertificate>) -> Login {
    let from = guarded.from;
    // A loopback connection is `Exposed`, and so not private, if the settings say that a proxy forwards to loopback.
    let is_private = match protection {
        Protection::Tls => true,
        Protection::Exempt => from.is_loopback(),
        Protection::Exposed => false,
    };
    let is_own_address = guarded.to.is_some_and(|to| to.ip() == from.address.ip());
    let is_here = from.is_loopback() || is_own_address && !from.is_proxied;
    let protocol = guarded.client.as_ref().map(|client| client.protocol);
    let usage = guarded.client.as_ref().map(|it| Arc::clone(&it.usage));
    let source = Source::network(from.address, is_private)
        .with_protocol(protocol.filter(|name| *name != "grpc"))
        .on_this_machine(is_here)
        .with_tls_scheme(guarded.opening.tls_scheme)
        .with_anonymous_names(guarded.anonymous_names.clone())
        .with_usage(usage.unwrap_or_default());
    let Some(ShownCertificate { names, is_node }) = shown else {
        return Login::new(source, false);
    };
    let names = names.map_err(|why| (without_clock(&why).to_owned(), why));
    Login::new(source.with_certificate(names), is_node)
}

fn connection_of(
    guarded: &mut Guarded,
    protection: Protection,
    shown: Option<ShownCertificate>,
    mut relaying: Relaying,
) -> Arc<Connection> {
    (relaying.is_proxied, relaying.certificate) = (guarded.from.is_proxied, shown.clone());
    let dismissal = guarded.opening.dismissal;
    let connection = Arc::new(Connection {
        from: Some(guarded.from.address),
        to: guarded.to,
        publish: guarded.publish.clone(),
        client: guarded.client.clone(),
        protection,
        login: login(guarded, protection, shown),
        relaying,
    });
    if let Some(client) = &connection.client {
        client.opened(protection);
        if dismissal != Dismissal::Announced {
            guarded.also_ends_with(dismissed(Arc::clone(&connection), dismissal));
        }
    }
    connection
}

impl Accepted {
    fn new(
        mut stream: Stream<Guarded>,
        protection: Protection,
        shown: Option<ShownCertificate>,
        greeting: Option<Greeting>,
    ) -> Self {
        let connection = connection_of(stream.get_mut(), protection, shown, Relaying::default());
        Self {
            stream: Either::Left(stream),
            greeting,
            peeked: Bytes::new(),
            stray_header: connection.client.as_ref().map(|_| StrayHeader::default()),
            connection,
            is_pipeline: false,
            muted: None,
            _admin_slot: None,
        }
    }

    pub(super) fn guarded(&mut self) -> Option<&mut Guarded> {
        match &mut self.stream {
            Either::Left(stream) => Some(stream.get_mut()),
            Either::Right(_) => None,
        }
    }

    pub(crate) fn unlist(&mut self) {
        self.guarded().into_iter().for_each(Guarded::unlist);
    }

    /// Gives a tunnel the connection of its client.
    pub(super) fn reopen(
        &mut self,
        protection: Protection,
        shown: Option<ShownCertificate>,
        relaying: Relaying,
    ) {
        if let Some(guarded) = self.guarded() {
            self.connection = connection_of(guarded, protection, shown, relaying);
        }
        (self.greeting, self.is_pipeline) = (None, false);
    }

    /// Lets the protocol read what its client has sent to a relay. The relay has answered that, so until [`Self::end_replay`], all that
    /// is written is dropped, and nothing further is read.
    pub(crate) fn replay(&mut self, sent: Bytes) {
        let deadline = || Muted::Until(Box::pin(sleep(limits::HANDSHAKE_WAIT_MAX)));
        self.muted = (!sent.is_empty()).then(deadline);
        self.peeked = sent;
    }

    /// Returns whether there was a replay. Fails if that has led elsewhere than on the relay.
    pub(crate) fn end_replay(&mut self, namespace: &str) -> Result<bool, Problem> {
        match self.muted {
            None => Ok(false),
            Some(Muted::Until(_)) if !self.connection.has_strayed(namespace) => {
                self.muted = None;
                Ok(true)
            }
            Some(_) => {
                self.give_up_replay();
                Err(self.connection.relaying.refusal())
            }
        }
    }

    /// Tells the relay why its replay has failed, if there is one. To the protocol, the client has then left.
    pub(crate) fn give_up_replay(&mut self) {
        if !matches!(self.muted, Some(Muted::Until(_))) {
            return;
        }
        (self.muted, self.peeked) = (Some(Muted::ForEver), Bytes::new());
        let verdict = framed(&self.connection.relaying.refusal().into_refusal());
        let telling = async {
            self.stream.write_all(&verdict).await?;
            self.stream.flush().await
        };
        // The socket's buffer is empty, so this need not wait.
        drop(unconstrained(telling).now_or_never());
    }

    /// A connection to the admin socket.
    pub(super) fn local(
        stream: Cancellable<UnixStream>,
        connection: Connection,
        slot: OwnedSemaphorePermit,
    ) -> Self {
        Self {
            stream: Either::Right(stream),
            greeting: None,
            peeked: Bytes::new(),
            stray_header: None,
            connection: Arc::new(connection),
            is_pipeline: false,
            muted: None,
            _admin_slot: Some(slot),
        }
    }

    /// What the gate needs to know about this connection.
    pub fn connection(&self) -> &Arc<Connection> {
        &self.connection
    }

    /// Waits for the first bytes, and leaves them to be read.
    pub(crate) async fn peek(&mut self, count: usize) -> io::Result<&[u8]> {
        if self.peeked.len() < count {
            let mut first = vec![0; count];
            self.read_exact(&mut first).await?;
            self.peeked = first.into();
        }
        Ok(&self.peeked[..count])
    }

    /// Whether the client has closed its side, even if that lies behind bytes which are not read yet.
    pub(crate) fn is_closed_by_client(&self) -> bool {
        let Either::Left(stream) = &self.stream else {
            return false;
        };
        let ready = stream.get_ref().socket().ready(Interest::READABLE);
        matches!(ready.now_or_never(), Some(Ok(ready)) if ready.is_read_closed())
    }

    /// How long ago the client's last bytes reached this machine; zero if that is unknown.
    pub(crate) fn last_bytes_age(&self) -> Duration {
        let Either::Left(stream) = &self.stream else {
            return Duration::ZERO;
        };
        silence_of(stream.get_ref().socket()).map_or(Duration::ZERO, |it| it.since_data)
    }

    fn refuse_stray_header(&mut self, read: &[u8]) -> io::Result<()> {
        match (
            self.stray_header.as_mut().and_then(|it| it.is_in(read)),
            &self.stream,
        ) {
            (None, _) => {}
            (Some(true), Either::Left(stream)) => {
                let Guarded { from, opening, .. } = stream.get_ref();
                StrayHeader::report(from.address.ip(), opening.protocol, from.is_proxied);
                return Err(io::ErrorKind::InvalidData.into());
            }
            (Some(_), _) => self.stray_header = None,
        }
        Ok(())
    }

    /// The socket, if this is a pipeline of another node.
    pub fn pipeline(&self) -> Option<&TcpStream> {
        match &self.stream {
            Either::Left(stream) if self.is_pipeline => Some(stream.get_ref().socket()),
            _ => None,
        }
    }
}

impl Drop for Accepted {
    fn drop(&mut self) {
        self.give_up_replay();
        self.connection.relaying.ended.cancel();
    }
}

impl AsyncRead for Accepted {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if !self.peeked.is_empty() {
            let count = self.peeked.len().min(buf.remaining());
            buf.put_slice(&self.peeked.split_to(count));
            if self.peeked.is_empty() {
                self.peeked = Bytes::new();
            }
            return Poll::Ready(Ok(()));
        }
        match &mut self.muted {
            None => {}
            Some(Muted::Until(deadline)) => {
                let late = |()| Err(io::ErrorKind::TimedOut.into());
                return deadline.as_mut().poll(cx).map(late);
            }
            Some(Muted::ForEver) => return Poll::Ready(Ok(())),
        }
        if let Some(greeting) = &mut self.greeting
            && greeting.deadline.as_mut().poll(cx).is_ready()
        {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        let before = buf.filled().len();
        let read = Pin::new(&mut self.stream).poll_read(cx, buf);
        if read.is_ready() && buf.filled().len() == before && buf.remaining() > 0 {
            self.connection.relaying.ended.cancel();
        }
        if let Err(error) = self.refuse_stray_header(&buf.filled()[before..]) {
            buf.set_filled(before);
            return Poll::Ready(Err(error));
        }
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
        if self.muted.is_some() {
            return Poll::Ready(Ok(bytes.len()));
        }
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if self.muted.is_some() {
            return Poll::Ready(Ok(slices.iter().map(|it| it.len()).sum()));
        }
        Pin::new(&mut self.stream).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.give_up_replay();
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
