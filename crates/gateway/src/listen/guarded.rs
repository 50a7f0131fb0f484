//! An accepted socket, together with the guards that count it among the node's connections.

use std::io;
use std::net::SocketAddr;
use std::os::fd::AsRawFd;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::future::{MaybeDone, maybe_done};
use ticketrail_broker::{PublishBudget, WhenWoken};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::OwnedSemaphorePermit;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

use super::files::ClientFile;
use super::tcp_watch::TcpWatch;
use super::{ListenerConfig, Opening};
use crate::clients::{Client, OpenClient};
use crate::{limits, metrics};

type End = Pin<Box<dyn Future<Output = ()> + Send + Sync>>;

/// A connection that ends when `kill` is cancelled, or when the other side's machine is gone.
pub(super) struct Guarded {
    /// Declared before `stream`, so that it is dropped before the socket is closed.
    _file: Option<ClientFile>,
    stream: TcpStream,
    killed: WhenWoken<WaitForCancellationFutureOwned>,
    revoked: Option<WhenWoken<MaybeDone<End>>>,
    watch: TcpWatch,
    pub(super) from: SocketAddr,
    pub(super) to: Option<SocketAddr>,
    pub(super) publish: PublishBudget,
    pub(super) client: Option<Arc<Client>>,
    pub(super) tls_scheme: &'static str,
    pub(super) anonymous_names: Option<Arc<[String]>>,
    _slot: OwnedSemaphorePermit,
    _counted: metrics::OpenConnection,
    _connected: Option<OpenClient>,
}

impl Guarded {
    /// `None` if the connection has ended already.
    pub(super) fn new(
        stream: TcpStream,
        from: SocketAddr,
        opening: Opening,
        config: &ListenerConfig,
        slot: OwnedSemaphorePermit,
        kill: CancellationToken,
    ) -> Option<Self> {
        let watch = stream
            .set_nodelay(true)
            .and_then(|()| TcpWatch::start(&stream, limits::MACHINE_SILENCE_MAX));
        let watch = watch
            .inspect_err(|error| tracing::debug!(%from, %error, "a connection ended at once"))
            .ok()?;
        // A dual-stack socket reports an IPv4 address in IPv6 form.
        let canonical = |end: SocketAddr| SocketAddr::new(end.ip().to_canonical(), end.port());
        let (from, to) = (canonical(from), stream.local_addr().ok().map(canonical));
        let rules = config.clients.as_ref();
        let listed = rules.map(|rules| rules.list.connected(opening.protocol, from));
        let (client, connected) = listed.unzip();
        Some(Self {
            _file: rules.map(|rules| rules.files.register(stream.as_raw_fd(), kill.clone())),
            stream,
            killed: WhenWoken::new(kill.cancelled_owned()),
            revoked: None,
            watch,
            from,
            to,
            publish: config.publish_budget(),
            client,
            tls_scheme: opening.tls_scheme,
            anonymous_names: rules
                .filter(|_| opening.always_logs_in)
                .map(|rules| Arc::clone(&rules.anonymous_names)),
            _slot: slot,
            _counted: config.counts.accept(),
            _connected: connected,
        })
    }

    pub(super) fn socket(&self) -> &TcpStream {
        &self.stream
    }

    /// Waits for the first byte, and leaves it to be read. `None` if the connection ends without one.
    pub(super) async fn first_byte(&mut self) -> Option<u8> {
        let mut byte = [0];
        tokio::select! {
            peeked = self.stream.peek(&mut byte) => matches!(peeked, Ok(1)).then_some(byte[0]),
            () = &mut self.killed => None,
        }
    }

    /// Ends the connection when this future resolves, too.
    pub(super) fn also_ends_with(&mut self, end: impl Future<Output = ()> + Send + Sync + 'static) {
        let end: End = Box::pin(end);
        self.revoked = Some(WhenWoken::new(maybe_done(end)));
    }

    /// Checks for the connection's end when a write blocks. Reads check that, too, but a blocked writer may never read again.
    fn unless_stuck(
        &mut self,
        cx: &mut Context<'_>,
        written: Poll<io::Result<usize>>,
    ) -> Poll<io::Result<usize>> {
        if written.is_pending() {
            self.check(cx)?;
        }
        written
    }

    fn check(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        if Pin::new(&mut self.killed).poll(cx).is_ready()
            || self
                .revoked
                .as_mut()
                .is_some_and(|end| Pin::new(end).poll(cx).is_ready())
        {
            return Err(io::ErrorKind::ConnectionAborted.into());
        }
        self.watch.check(&self.stream, cx)
    }
}

impl AsyncRead for Guarded {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check(cx)?;
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for Guarded {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(cx, bytes);
        self.unless_stuck(cx, written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(cx, slices);
        self.unless_stuck(cx, written)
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
