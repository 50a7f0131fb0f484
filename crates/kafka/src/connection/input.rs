//! Reads frames, within bounds of size and time.

use std::future::poll_fn;
use std::sync::Arc;

use bytes::{Buf, Bytes};
use ticketrail_broker::Share;
use ticketrail_gateway::Gateway;
use ticketrail_gateway::connection::Reader;
use ticketrail_gateway::limits::{CALL_TIME_MAX, request_bytes_max};
use tokio::time::{Instant, timeout_at};

use crate::call::{NOTICES, Session};
use crate::limits::{
    FRAME_BYTES_MAX, FREE_FRAME_BYTES_MAX, HELD_UP_AFTER, IDLE_BEFORE_LOGIN_MAX, IDLE_MAX,
    REFUSED_FRAME_BYTES_MAX,
};
use crate::wire::{ProduceRequest, Request};

const LENGTH_BYTES: usize = size_of::<i32>();

/// A frame without its length.
pub(super) struct Frame {
    pub(super) bytes: Bytes,
    /// A large frame has one.
    pub(super) share: Option<Share>,
}

pub(super) enum NoFrame {
    /// The client sends a large frame or is idle, which it may only once it [`Input::is_admitted`].
    NeedsAdmission,
    /// A Produce request of this length is too large. It comes next, and is read with [`Input::part`].
    Oversized(usize),
    /// The client has left, is too slow, or does not speak this protocol.
    Ended,
}

pub(super) struct Input {
    pub(super) reader: Reader,
    gateway: Arc<Gateway>,
    /// How far the log was applied, at most, when the buffered requests arrived.
    pub(super) received_at: u64,
    /// When the buffer was last empty and got bytes.
    refilled: Instant,
    pub(super) frame_bytes_max: usize,
    pub(super) is_admitted: bool,
}

impl Input {
    pub(super) fn new(reader: Reader, session: &Session) -> Self {
        let limits = session.gateway.limits;
        Self {
            reader,
            gateway: Arc::clone(&session.gateway),
            received_at: session.connected_at,
            refilled: Instant::now(),
            frame_bytes_max: request_bytes_max(limits.batch_bytes_max, limits.body_bytes_max)
                .max(FRAME_BYTES_MAX),
            is_admitted: false,
        }
    }

    /// Cancel-safe.
    pub(super) async fn next(&mut self) -> Result<Frame, NoFrame> {
        if self.reader.bytes.is_empty() {
            let (wait, end) = match self.is_admitted {
                true => (IDLE_MAX, NoFrame::Ended),
                false => (IDLE_BEFORE_LOGIN_MAX, NoFrame::NeedsAdmission),
            };
            timeout_at(Instant::now() + wait, self.read(true))
                .await
                .map_err(|_| end)??;
        }
        let due = Instant::now() + CALL_TIME_MAX;
        self.fill(LENGTH_BYTES, due).await?;
        let length = (&self.reader.bytes[..]).get_u32() as usize;
        if length > FREE_FRAME_BYTES_MAX {
            self.reserve(length, due).await?;
        }
        self.fill(LENGTH_BYTES + length, due).await?;
        self.reader.bytes.advance(LENGTH_BYTES);
        Ok(Frame {
            bytes: self.reader.bytes.split_to(length).freeze(),
            share: self.reader.take_reservation(),
        })
    }

    /// The next bytes, whatever frame they are in.
    pub(super) async fn part(&mut self, bytes: usize, due: Instant) -> Result<Bytes, NoFrame> {
        self.fill(bytes, due).await?;
        Ok(self.reader.bytes.split_to(bytes).freeze())
    }

    /// Resolves when the client has left, unless many unread requests hide that. They stay in the buffer.
    pub(super) async fn ended(&mut self) {
        while self.reader.bytes.len() < FREE_FRAME_BYTES_MAX {
            if self.read(false).await.is_err() {
                return;
            }
        }
        std::future::pending().await
    }

    /// Checks a large frame, and waits for its memory.
    async fn reserve(&mut self, length: usize, due: Instant) -> Result<(), NoFrame> {
        let is_oversized = length > self.frame_bytes_max;
        if length > REFUSED_FRAME_BYTES_MAX || is_oversized && !self.is_produce(due).await? {
            NOTICES.once(&format!(
                "a frame claims more than {} bytes: lower the client's `max.request.size`. Or the client speaks another protocol, \
                 or TLS to a node without a certificate",
                self.frame_bytes_max
            ));
            return Err(NoFrame::Ended);
        }
        if !self.is_admitted {
            return Err(NoFrame::NeedsAdmission);
        }
        if is_oversized {
            self.reader.bytes.advance(LENGTH_BYTES);
            return Err(NoFrame::Oversized(length));
        }
        self.fill(FREE_FRAME_BYTES_MAX, due).await?;
        let (publishes, reader) = (self.is_produce(due).await?, &mut self.reader);
        let reserved = poll_fn(|cx| reader.poll_reserve(cx, length, publishes, 0));
        timeout_at(due, reserved)
            .await
            .map_err(|_| NoFrame::Ended)?;
        reader
            .bytes
            .reserve((LENGTH_BYTES + length).saturating_sub(reader.bytes.len()));
        Ok(())
    }

    async fn is_produce(&mut self, due: Instant) -> Result<bool, NoFrame> {
        self.fill(LENGTH_BYTES + size_of::<i16>(), due).await?;
        Ok((&self.reader.bytes[LENGTH_BYTES..]).get_i16() == ProduceRequest::API.key)
    }

    async fn fill(&mut self, bytes: usize, due: Instant) -> Result<(), NoFrame> {
        while self.reader.bytes.len() < bytes {
            timeout_at(due, self.read(true))
                .await
                .map_err(|_| NoFrame::Ended)??;
        }
        Ok(())
    }

    /// `is_awaited` is false while whole requests may wait in the buffer.
    async fn read(&mut self, is_awaited: bool) -> Result<(), NoFrame> {
        let read = poll_fn(|cx| match is_awaited {
            true => self.reader.poll_read(cx, 0),
            false => self.reader.poll_ahead(cx),
        });
        if read.await.map_err(|_| NoFrame::Ended)? == self.reader.bytes.len() {
            self.note_arrival();
        }
        Ok(())
    }

    /// A node that thaws may apply entries before it reads a request that is older. Such a request keeps the index of the one before it.
    fn note_arrival(&mut self) {
        let index = self.gateway.applied_index();
        let before = std::mem::replace(&mut self.refilled, Instant::now());
        if self.refilled - before < HELD_UP_AFTER || self.reader.last_bytes_age() < HELD_UP_AFTER {
            self.received_at = index;
        }
    }
}
