//! Reads frames, within bounds of size, memory and time.

use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_broker::{Budget, CallBudgets, CallKind, MessageShare, Share};
use ticketrail_gateway::Gateway;
use ticketrail_gateway::limits::{CALL_TIME_MAX, DEADLINE_DEFAULT, request_bytes_max};
use ticketrail_gateway::listen::Accepted;
use tokio::io::{AsyncReadExt, ReadHalf};
use tokio::time::{Instant, timeout_at};

use crate::call::{NOTICES, Session};
use crate::limits::{
    FRAME_BYTES_MAX, FRAME_PAUSE_MAX, IDLE_BEFORE_LOGIN_MAX, IDLE_MAX, READ_BYTES_MIN,
    REFUSED_FRAME_BYTES_MAX, SMALL_FRAME_BYTES_MAX,
};
use crate::wire::{ProduceRequest, Request};

const LENGTH_BYTES: usize = size_of::<i32>();

/// A frame without its length.
pub(super) struct Frame {
    pub(super) bytes: Bytes,
    /// A large frame has one.
    pub(super) share: Option<FrameShare>,
}

pub(super) enum FrameShare {
    Publish(MessageShare),
    /// From a budget of this port: the node keeps its own for acknowledgements.
    Other {
        _share: Share,
    },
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
    stream: ReadHalf<Accepted>,
    buffer: BytesMut,
    gateway: Arc<Gateway>,
    /// How far the log was applied when the buffer was last empty and got bytes.
    pub(super) received_at: u64,
    pub(super) frame_bytes_max: usize,
    pub(super) is_admitted: bool,
    pub(super) publishes: CallBudgets,
    others: Budget,
    large: Option<Large>,
}

/// A large frame that is being read.
enum Large {
    /// The future is kept, so that it keeps its place in line.
    Waiting(BoxFuture<'static, FrameShare>, Instant),
    Arriving(FrameShare, Instant),
}

impl Input {
    pub(super) fn new(stream: ReadHalf<Accepted>, session: &Session) -> Self {
        let (limits, own) = (session.gateway.limits, &session.connection.publish);

        Self {
            stream,
            buffer: BytesMut::new(),
            gateway: Arc::clone(&session.gateway),
            received_at: session.connected_at,
            frame_bytes_max: request_bytes_max(limits.batch_bytes_max, limits.body_bytes_max)
                .max(FRAME_BYTES_MAX),
            is_admitted: false,
            // This kind waits for its share. A frame cannot be refused before it is read.
            publishes: CallBudgets::new(
                session.gateway.admission(),
                CallKind::PublishStream,
                Some(own),
            ),
            others: session.port.large_frames.clone(),
            large: None,
        }
    }

    /// Cancel-safe.
    pub(super) async fn next(&mut self) -> Result<Frame, NoFrame> {
        if self.buffer.is_empty() {
            let (wait, end) = match self.is_admitted {
                true => (IDLE_MAX, NoFrame::Ended),
                false => (IDLE_BEFORE_LOGIN_MAX, NoFrame::NeedsAdmission),
            };
            timeout_at(Instant::now() + wait, self.read(0))
                .await
                .map_err(|_| end)??;
        }
        let due = Instant::now() + CALL_TIME_MAX;
        self.fill(LENGTH_BYTES, due).await?;
        let length = (&self.buffer[..]).get_u32() as usize;
        if length > SMALL_FRAME_BYTES_MAX {
            return self.next_large(length, due).await;
        }
        self.fill(LENGTH_BYTES + length, due).await?;
        self.buffer.advance(LENGTH_BYTES);
        Ok(Frame {
            bytes: self.buffer.split_to(length).freeze(),
            share: None,
        })
    }

    /// The next bytes, whatever frame they are in.
    pub(super) async fn part(&mut self, bytes: usize, due: Instant) -> Result<Bytes, NoFrame> {
        self.fill(bytes, due).await?;
        Ok(self.buffer.split_to(bytes).freeze())
    }

    /// Resolves when the client has left, unless many unread requests hide that. They stay in the buffer.
    pub(super) async fn ended(&mut self) {
        while self.buffer.len() < SMALL_FRAME_BYTES_MAX {
            if self.read(0).await.is_err() {
                return;
            }
        }
        std::future::pending().await
    }

    /// Discards all until the client leaves.
    pub(super) async fn discard(&mut self) {
        (self.large, self.buffer) = (None, BytesMut::new());
        while self.read(SMALL_FRAME_BYTES_MAX).await.is_ok() {
            self.buffer.clear();
        }
    }

    async fn next_large(&mut self, length: usize, due: Instant) -> Result<Frame, NoFrame> {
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
            self.buffer.advance(LENGTH_BYTES);
            return Err(NoFrame::Oversized(length));
        }
        if self.large.is_none() {
            self.fill(SMALL_FRAME_BYTES_MAX, due).await?;
            let others = self.others.clone();
            let share = match self.is_produce(due).await? {
                true => self
                    .publishes
                    .clone()
                    .take(length)
                    .map(FrameShare::Publish)
                    .boxed(),
                false => async move {
                    FrameShare::Other {
                        _share: others.take(length).await,
                    }
                }
                .boxed(),
            };
            self.large = Some(Large::Waiting(share, due));
        }
        if let Some(Large::Waiting(share, due)) = &mut self.large {
            let share = timeout_at(*due, share).await.map_err(|_| NoFrame::Ended)?;
            self.large = Some(Large::Arriving(share, Instant::now() + DEADLINE_DEFAULT));
        }
        if let Some(Large::Arriving(_, due)) = self.large {
            self.fill(LENGTH_BYTES + length, due).await?;
        }
        let Some(Large::Arriving(share, _)) = self.large.take() else {
            unreachable!("the frame has arrived")
        };
        // The frame takes the whole allocation along, so that an idle connection does not keep it.
        let rest = BytesMut::from(&self.buffer[LENGTH_BYTES + length..]);
        let all = std::mem::replace(&mut self.buffer, rest).freeze();
        Ok(Frame {
            bytes: all.slice(LENGTH_BYTES..LENGTH_BYTES + length),
            share: Some(share),
        })
    }

    async fn is_produce(&mut self, due: Instant) -> Result<bool, NoFrame> {
        self.fill(LENGTH_BYTES + size_of::<i16>(), due).await?;
        Ok((&self.buffer[LENGTH_BYTES..]).get_i16() == ProduceRequest::API.key)
    }

    async fn fill(&mut self, bytes: usize, due: Instant) -> Result<(), NoFrame> {
        while let missing @ 1.. = bytes.saturating_sub(self.buffer.len()) {
            let due = due.min(Instant::now() + FRAME_PAUSE_MAX);
            timeout_at(due, self.read(missing))
                .await
                .map_err(|_| NoFrame::Ended)??;
        }
        Ok(())
    }

    /// Reads up to the `missing` bytes of a frame, and the start of the next.
    async fn read(&mut self, missing: usize) -> Result<(), NoFrame> {
        let room = missing + READ_BYTES_MIN;
        self.buffer.reserve(room);
        match self
            .stream
            .read_buf(&mut (&mut self.buffer).limit(room))
            .await
        {
            Ok(read @ 1..) => {
                if read == self.buffer.len() {
                    self.received_at = self.gateway.applied_index();
                }
                Ok(())
            }
            _ => Err(NoFrame::Ended),
        }
    }
}
