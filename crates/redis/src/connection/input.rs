//! The requests that a client has sent ahead, and the bounds on their memory.
//!
//! A large request is read only with a reservation, which it takes once enough of it has arrived. So a client that stalls holds up no
//! small request of others.

use std::collections::VecDeque;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use bytes::{BufMut as _, BytesMut};
use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_broker::{Budget, Share};
use ticketrail_gateway::listen::Accepted;
use tokio::io::AsyncReadExt as _;
use tokio::time::{Sleep, sleep};

use crate::error::Error;
use crate::limits::{
    BACKLOG_BYTES_MAX, READ_BYTES_MAX, READ_BYTES_MIN, REQUEST_WAIT_MAX, SMALL_REQUEST_BYTES_MAX,
};
use crate::wire::{Decoder, Request};

pub(super) struct Input {
    buffer: BytesMut,
    read_bytes: usize,
    decoder: Decoder,
    requests: VecDeque<(Request, Option<Share>)>,
    backlog_bytes: usize,
    budget: Budget,
    /// Whether the client has passed the gate. Strangers get nothing of the budget.
    is_permitted: bool,
    large: Option<Large>,
    /// Why nothing more is read.
    pub(super) end: Option<End>,
}

pub(super) enum End {
    /// The client has closed its side.
    Left,
    /// The node stops.
    Drained,
    /// The last thing that the client is told.
    Refused(Error),
}

/// A large request that is still arriving.
struct Large {
    taking: BoxFuture<'static, Share>,
    share: Option<Share>,
    deadline: Pin<Box<Sleep>>,
}

impl Input {
    pub(super) fn new(request_bytes_max: usize, budget: Budget) -> Self {
        Self {
            buffer: BytesMut::new(),
            read_bytes: READ_BYTES_MIN,
            decoder: Decoder::new(request_bytes_max),
            requests: VecDeque::new(),
            backlog_bytes: 0,
            budget,
            is_permitted: false,
            large: None,
            end: None,
        }
    }

    /// The oldest request, with its reservation if it is large.
    pub(super) fn next(&mut self) -> Option<(Request, Option<Share>)> {
        let next = self.requests.pop_front()?;
        self.backlog_bytes -= next.0.bytes;
        Some(next)
    }

    pub(super) fn has_requests(&self) -> bool {
        !self.requests.is_empty()
    }

    pub(super) fn is_full(&self) -> bool {
        self.backlog_bytes >= BACKLOG_BYTES_MAX
    }

    pub(super) fn request_bytes_max(&self) -> usize {
        self.decoder.bytes_max()
    }

    /// Whether reading goes on only after [`Self::permit`].
    pub(super) fn needs_permission(&self) -> bool {
        !self.is_permitted && self.end.is_none() && self.is_large()
    }

    pub(super) fn permit(&mut self, admitted: Result<(), Error>) {
        match admitted {
            Ok(()) => self.is_permitted = true,
            Err(error) => self.end = Some(End::Refused(error)),
        }
    }

    /// Reads all that has arrived and fits.
    pub(super) fn read(&mut self, stream: &mut Accepted, cx: &mut Context<'_>) {
        if self.end.is_none()
            && let Poll::Ready(end) = self.poll_end(stream, cx)
        {
            (self.end, self.large) = (Some(end), None);
        }
    }

    /// Also pending, without a waker, while the connection must act before more is read.
    fn poll_end(&mut self, stream: &mut Accepted, cx: &mut Context<'_>) -> Poll<End> {
        while !self.is_full() {
            match self.decoder.decode(&mut self.buffer) {
                Err(error) => return Poll::Ready(End::Refused(error.into())),
                Ok(Some(request)) => self.push(request),
                Ok(None) => {
                    if self.is_large()
                        && let Err(error) = ready!(self.poll_reserved(cx))
                    {
                        return Poll::Ready(End::Refused(error));
                    }
                    if !ready!(self.poll_more(stream, cx)) {
                        return Poll::Ready(End::Left);
                    }
                }
            }
        }
        Poll::Pending
    }

    fn push(&mut self, request: Request) {
        let mut share = self.large.take().and_then(|large| large.share);
        if let Some(share) = &mut share {
            share.shrink_to(request.bytes);
            // The large buffer goes with the request.
            self.buffer = BytesMut::from(&self.buffer[..]);
        }
        self.backlog_bytes += request.bytes;
        self.requests.push_back((request, share));
    }

    fn is_large(&self) -> bool {
        self.decoder.held_bytes() + self.buffer.len() > SMALL_REQUEST_BYTES_MAX
    }

    fn poll_reserved(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Error>> {
        if !self.is_permitted {
            return Poll::Pending;
        }
        let large = self.large.get_or_insert_with(|| {
            let (budget, bytes) = (self.budget.clone(), self.decoder.bytes_max());
            Large {
                taking: async move { budget.take(bytes).await }.boxed(),
                share: None,
                deadline: Box::pin(sleep(REQUEST_WAIT_MAX)),
            }
        });
        if large.deadline.poll_unpin(cx).is_ready() {
            return Poll::Ready(Err(Error::unsupported(format_args!(
                "a large command did not arrive within {REQUEST_WAIT_MAX:?}; send it again"
            ))));
        }
        if large.share.is_none() {
            large.share = Some(ready!(large.taking.poll_unpin(cx)));
        }
        Poll::Ready(Ok(()))
    }

    /// Reads once; `false` at the end of the stream.
    fn poll_more(&mut self, stream: &mut Accepted, cx: &mut Context<'_>) -> Poll<bool> {
        if self.buffer.capacity() - self.buffer.len() < self.read_bytes / 2 {
            self.buffer.reserve(self.read_bytes);
        }
        let room = &mut (&mut self.buffer).limit(READ_BYTES_MAX);
        let read = ready!(pin!(stream.read_buf(room)).poll(cx)).unwrap_or(0);
        self.read_bytes = (4 * read).clamp(READ_BYTES_MIN, READ_BYTES_MAX);
        Poll::Ready(read > 0)
    }
}
