//! Writes to a client, and counts what it has not taken.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::mem;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::{Buf as _, Bytes, BytesMut};
use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_broker::{BufferShare, Buffers, Share};
use tokio::io::AsyncWrite as _;

use super::Socket;
use crate::limits::{PARTS_PER_WRITE, WRITE_BUFFER_BYTES_MAX};

/// The writing half of a connection. Adding to it wakes nobody, and writes nothing.
pub struct Writer {
    /// The end of the output, to which the protocol appends.
    pub bytes: BytesMut,
    socket: Socket,
    /// What goes before `bytes`. One buffer that kept growing would take several times its contents.
    parts: VecDeque<Bytes>,
    parts_bytes: usize,
    /// How much of the first part is written.
    written: usize,
    is_unflushed: bool,
    is_abandoned: bool,
    counted: BufferShare,
    kept: Vec<Share>,
    room: Option<BoxFuture<'static, ()>>,
}

impl Writer {
    pub(super) fn new(socket: Socket, all: &Arc<Buffers>) -> Self {
        Self {
            bytes: BytesMut::new(),
            socket,
            parts: VecDeque::new(),
            parts_bytes: 0,
            written: 0,
            is_unflushed: false,
            is_abandoned: false,
            counted: all.share(),
            kept: Vec::new(),
            room: None,
        }
    }

    /// Appends bytes without copying them.
    pub fn push(&mut self, part: Bytes) {
        for part in [mem::take(&mut self.bytes).freeze(), part] {
            if !part.is_empty() {
                self.parts_bytes += part.len();
                self.parts.push_back(part);
            }
        }
    }

    /// Keeps the share of an answer until the output is written. Those bytes do not count a second time.
    pub fn keep(&mut self, share: Share) {
        self.kept.push(share);
    }

    /// How much waits to be written.
    #[inline]
    pub fn waiting_bytes(&self) -> usize {
        self.parts_bytes - self.written + self.bytes.len()
    }

    /// Whether all output has left the node's buffers.
    #[inline]
    pub fn is_flushed(&self) -> bool {
        self.waiting_bytes() == 0 && !self.is_unflushed
    }

    /// Drops all output, now and from now on. A failed write does that, too.
    pub fn abandon(&mut self) {
        (self.bytes, self.parts, self.kept) = Default::default();
        (self.parts_bytes, self.written) = (0, 0);
        (self.is_unflushed, self.is_abandoned) = (false, true);
        self.counted.set(0);
    }

    /// Whether the client gets nothing more.
    #[inline]
    pub fn is_abandoned(&self) -> bool {
        self.is_abandoned
    }

    /// Whether the output buffers of the whole node have room. Messages wait for that, and short answers do not.
    #[inline]
    pub fn has_node_room(&self) -> bool {
        !self.counted.all().is_full()
    }

    /// Ready once it [has](Self::has_node_room).
    #[inline]
    pub fn poll_node_room(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let all = self.counted.all();
        if all.is_full() {
            let room = self
                .room
                .get_or_insert_with(|| Arc::clone(all).has_room().boxed());
            ready!(room.poll_unpin(cx));
        }
        self.room = None;
        Poll::Ready(())
    }

    /// Like [`Self::poll_flush`]. Cancel safe.
    pub async fn flush(&mut self) -> io::Result<()> {
        poll_fn(|cx| self.poll_flush(cx)).await
    }

    /// Writes and flushes all output. Fails with `TimedOut` if the client [has not read](crate::listen::SlowReaders) for too long.
    pub fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.bytes.len() >= WRITE_BUFFER_BYTES_MAX {
            self.push(Bytes::new());
        }
        let written = match self.is_abandoned {
            true => Poll::Ready(Err(io::ErrorKind::BrokenPipe.into())),
            false => self.poll_write(cx),
        };
        match written {
            Poll::Ready(Err(_)) => self.abandon(),
            Poll::Ready(Ok(())) => self.kept.clear(),
            Poll::Pending if self.bytes.len() >= WRITE_BUFFER_BYTES_MAX / 4 => {
                self.push(Bytes::new())
            }
            Poll::Pending => {}
        }
        let kept = self.kept.iter().map(Share::amount).sum();
        self.counted
            .set((self.parts_bytes + self.bytes.len()).saturating_sub(kept));
        written
    }

    fn poll_write(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.is_flushed() {
            return Poll::Ready(Ok(()));
        }
        let mut socket = self.socket.lock();
        let some = |written| {
            (written > 0)
                .then_some(written)
                .ok_or(io::ErrorKind::WriteZero)
        };
        self.is_unflushed = true;
        while !self.parts.is_empty() {
            let parts = self.parts.iter().take(PARTS_PER_WRITE);
            let mut slices = Vec::from_iter(parts.map(|part| IoSlice::new(part)));
            slices[0].advance(self.written);
            self.written += some(ready!(
                Pin::new(&mut *socket).poll_write_vectored(cx, &slices)
            )?)?;
            while let Some(first) = self
                .parts
                .front()
                .map(Bytes::len)
                .filter(|it| *it <= self.written)
            {
                (self.written, self.parts_bytes) = (self.written - first, self.parts_bytes - first);
                self.parts.pop_front();
            }
        }
        while !self.bytes.is_empty() {
            let written = some(ready!(Pin::new(&mut *socket).poll_write(cx, &self.bytes))?)?;
            self.bytes.advance(written);
        }
        ready!(Pin::new(&mut *socket).poll_flush(cx))?;
        self.is_unflushed = false;
        Poll::Ready(Ok(()))
    }
}
