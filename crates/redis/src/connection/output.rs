//! The replies that wait to be written to a client.

use std::collections::VecDeque;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::{io, mem};

use bytes::{Buf as _, BytesMut};
use futures::FutureExt;
use ticketrail_broker::{Budget, Share};
use ticketrail_gateway::limits::SLOW_READER_MAX;
use ticketrail_gateway::listen::Accepted;
use tokio::io::AsyncWrite;
use tokio::time::{Sleep, sleep};

use crate::limits::{OUTPUT_BYTES_MAX, UNREAD_BYTES_MAX, UNREAD_STEP_BYTES};

pub(super) struct Output {
    pub(super) bytes: BytesMut,
    is_unflushed: bool,
    /// The buffers that go before `bytes`. One that kept growing would take several times its contents.
    full: VecDeque<BytesMut>,
    full_bytes: usize,
    budget: Budget,
    /// The room beyond `OUTPUT_BYTES_MAX`.
    reserved: Vec<Share>,
    /// Runs while the client takes nothing of a full buffer.
    patience: Option<Pin<Box<Sleep>>>,
}

impl Output {
    pub(super) fn new(budget: Budget) -> Self {
        Self {
            bytes: BytesMut::new(),
            is_unflushed: false,
            full: VecDeque::new(),
            full_bytes: 0,
            budget,
            reserved: Vec::new(),
            patience: None,
        }
    }

    pub(super) fn has_room(&self) -> bool {
        self.full_bytes + self.bytes.len()
            < OUTPUT_BYTES_MAX + self.reserved.len() * UNREAD_STEP_BYTES
    }

    /// Reserves room for more replies, if the bounds allow it.
    pub(super) fn grow(&mut self) {
        while !self.has_room()
            && self.reserved.len() * UNREAD_STEP_BYTES < UNREAD_BYTES_MAX
            && let Some(share) = self.budget.try_take(UNREAD_STEP_BYTES)
        {
            self.reserved.push(share);
        }
    }

    /// Writes and flushes all replies. Fails if the client takes none of many for too long.
    pub(super) fn poll_write(
        &mut self,
        stream: &mut Accepted,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<()>> {
        if self.bytes.len() >= OUTPUT_BYTES_MAX {
            self.full_bytes += self.bytes.len();
            self.full.push_back(mem::take(&mut self.bytes));
        }
        while let Some(oldest) = self.full.front_mut() {
            let Poll::Ready(written) = poll_write_some(oldest, stream, cx)? else {
                let begin = || Box::pin(sleep(SLOW_READER_MAX));
                ready!(self.patience.get_or_insert_with(begin).poll_unpin(cx));
                return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
            };
            if oldest.is_empty() {
                self.full.pop_front();
            }
            self.full_bytes -= written;
            (self.is_unflushed, self.patience) = (true, None);
        }
        self.reserved.clear();
        while !self.bytes.is_empty() {
            ready!(poll_write_some(&mut self.bytes, stream, cx))?;
            self.is_unflushed = true;
        }
        if self.is_unflushed {
            ready!(Pin::new(stream).poll_flush(cx))?;
            self.is_unflushed = false;
        }
        Poll::Ready(Ok(()))
    }
}

/// Returns how many bytes it has taken from the buffer.
fn poll_write_some(
    bytes: &mut BytesMut,
    stream: &mut Accepted,
    cx: &mut Context<'_>,
) -> Poll<io::Result<usize>> {
    let written = ready!(Pin::new(stream).poll_write(cx, bytes))?;
    bytes.advance(written);
    Poll::Ready(match written {
        0 => Err(io::ErrorKind::WriteZero.into()),
        _ => Ok(written),
    })
}
