//! An accepted socket, together with the guards that count it among the node's connections.

use std::io;
use std::net::SocketAddr;
use std::os::fd::AsRawFd;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::future::{MaybeDone, maybe_done};
use ticketrail_broker::{Admission, Holding, PublishBudget, WhenWoken};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

use super::files::ClientFile;
use super::tcp_watch::{TcpWatch, queued_bytes};
use super::{ListenerConfig, Opening, SlowReaders};
use crate::clients::{Client, OpenClient};
use crate::runtime::{Notices, Stall};
use crate::{limits, metrics};

type End = Pin<Box<dyn Future<Output = ()> + Send + Sync>>;

pub(super) static NOTICES: Notices = Notices::new("a connection is closed");

/// Where a connection comes from.
#[derive(Clone, Copy)]
pub(super) struct Remote {
    pub(super) address: SocketAddr,
    /// It comes through a listed load balancer.
    pub(super) is_proxied: bool,
}

impl Remote {
    /// A proxied connection has crossed a network that this node cannot see, whatever its header says.
    pub(super) fn is_loopback(self) -> bool {
        !self.is_proxied && self.address.ip().is_loopback()
    }
}

/// A connection that ends when `kill` is cancelled, or when the other side's machine is gone.
pub(super) struct Guarded {
    /// Declared before `stream`, so that it is dropped before the socket is closed.
    _file: Option<ClientFile>,
    stream: TcpStream,
    killed: WhenWoken<WaitForCancellationFutureOwned>,
    other_ends: Vec<WhenWoken<MaybeDone<End>>>,
    unread: Stall,
    /// What was in the kernel's send buffer at the last look.
    queued_bytes: usize,
    admission: Option<Arc<Admission>>,
    watch: TcpWatch,
    pub(super) from: Remote,
    pub(super) to: Option<SocketAddr>,
    pub(super) publish: PublishBudget,
    pub(super) client: Option<Arc<Client>>,
    pub(super) opening: Opening,
    pub(super) anonymous_names: Option<Arc<[String]>>,
    _slot: Holding,
    _counted: metrics::OpenConnection,
    listed: Option<OpenClient>,
}

impl Guarded {
    /// `None` if the connection has ended already.
    pub(super) fn new(
        stream: TcpStream,
        mut from: Remote,
        opening: Opening,
        config: &ListenerConfig,
        slot: Holding,
        kill: CancellationToken,
    ) -> Option<Self> {
        let watch = stream
            .set_nodelay(true)
            .and_then(|()| TcpWatch::start(&stream, limits::MACHINE_SILENCE_MAX));
        let watch = watch
            .inspect_err(
                |error| tracing::debug!(from = %from.address, %error, "a connection ended at once"),
            )
            .ok()?;
        // A dual-stack socket reports an IPv4 address in IPv6 form.
        let canonical = |end: SocketAddr| SocketAddr::new(end.ip().to_canonical(), end.port());
        let to = stream.local_addr().ok().map(canonical);
        from.address = canonical(from.address);
        let mut guarded = Self {
            _file: None,
            stream,
            killed: WhenWoken::new(kill.clone().cancelled_owned()),
            other_ends: Vec::new(),
            unread: Stall::default(),
            queued_bytes: 0,
            admission: None,
            watch,
            from,
            to,
            publish: config.publish_budget(),
            client: None,
            opening,
            anonymous_names: None,
            _slot: slot,
            _counted: config.counts.accept(),
            listed: None,
        };
        guarded.follow_rules(config, kill);
        Some(guarded)
    }

    /// Turns a connection of another node into one of the client whom it relays.
    pub(super) fn pass_to_client(
        &mut self,
        from: Remote,
        opening: Opening,
        config: &ListenerConfig,
        slot: Holding,
        kill: CancellationToken,
    ) {
        (self.from, self.opening, self._slot) = (from, opening, slot);
        (self.publish, self._counted) = (config.publish_budget(), config.counts.accept());
        self.killed = WhenWoken::new(kill.clone().cancelled_owned());
        self.follow_rules(config, kill);
    }

    /// Takes it out of this node's list of clients, since the shard that serves it lists it.
    pub(super) fn unlist(&mut self) {
        self.listed = None;
    }

    fn follow_rules(&mut self, config: &ListenerConfig, kill: CancellationToken) {
        let Some(rules) = &config.clients else {
            return;
        };
        let (client, connected) = rules
            .list
            .connected(self.opening.protocol, self.from.address);
        (self.client, self.listed) = (Some(client), Some(connected));
        self._file = Some(rules.files.register(self.stream.as_raw_fd(), kill));
        self.admission = Some(Arc::clone(&rules.admission));
        let names = || Arc::clone(&rules.anonymous_names);
        self.anonymous_names = self.opening.always_logs_in.then(names);
    }

    pub(super) fn socket(&self) -> &TcpStream {
        &self.stream
    }

    /// Waits for the first byte, and leaves it to be read. `None` if the connection ends without one.
    pub(super) async fn first_byte(&mut self) -> Option<u8> {
        let mut byte = [0];
        let close = self
            .client
            .as_ref()
            .map(|client| client.close.clone())
            .unwrap_or_default();
        tokio::select! {
            () = close.cancelled() => None,
            peeked = self.stream.peek(&mut byte) => matches!(peeked, Ok(1)).then_some(byte[0]),
            () = &mut self.killed => None,
        }
    }

    /// Ends the connection when this future resolves, too.
    pub(super) fn also_ends_with(&mut self, end: impl Future<Output = ()> + Send + Sync + 'static) {
        let end: End = Box::pin(end);
        self.other_ends.push(WhenWoken::new(maybe_done(end)));
    }

    /// Checks for the connection's end when a write blocks. Reads check that, too, but a blocked writer may never read again.
    fn unless_stuck(
        &mut self,
        cx: &mut Context<'_>,
        written: Poll<io::Result<usize>>,
    ) -> Poll<io::Result<usize>> {
        match written {
            Poll::Ready(Ok(bytes)) => self.unread.note_progress(bytes),
            Poll::Ready(Err(_)) => {}
            Poll::Pending => {
                self.check(cx)?;
                self.check_reader(cx)?;
            }
        }
        written
    }

    /// Fails if the client has not read for too long.
    fn check_reader(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        let (max, holds_answers) = match self.opening.slow_readers {
            SlowReaders::Unwatched => return Ok(()),
            SlowReaders::OfAnswers => (Some(limits::SLOW_READER_MAX), true),
            SlowReaders::OfOutput => (Some(limits::SLOW_READER_MAX), false),
            SlowReaders::OfOutputWhileBusy => (None, false),
        };
        // The kernel takes the next write only when a third of its buffer is free, which may be megabytes later.
        if self.unread.is_due() {
            let before = std::mem::replace(&mut self.queued_bytes, queued_bytes(&self.stream));
            self.unread
                .note_progress(before.saturating_sub(self.queued_bytes));
        }
        let memory = self.admission.as_ref().map(|admission| &admission.memory);
        let is_short = || {
            memory.is_some_and(|it| it.output.is_full() || holds_answers && it.answers.is_short())
        };
        if self.unread.poll_overdue(cx, max, &is_short).is_pending() {
            return Ok(());
        }
        if self.unread.is_for_shortage() {
            NOTICES.once(&format!(
                "a client of {} at {} read nothing while other clients needed its memory; lower its prefetch, or raise `limits.memory_bytes_max`",
                self.opening.protocol,
                self.from.address.ip()
            ));
        }
        Err(io::ErrorKind::TimedOut.into())
    }

    fn check(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        if Pin::new(&mut self.killed).poll(cx).is_ready()
            || (self.other_ends.iter_mut()).any(|end| Pin::new(end).poll(cx).is_ready())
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
