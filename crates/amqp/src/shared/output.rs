//! The frames that wait to be written to a client.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker, ready};
use std::{io, mem};

use bytes::{Buf as _, Bytes, BytesMut};
use tokio::io::AsyncWrite;

use crate::limits::DELIVERY_BYTES_MAX;
use crate::wire::{Frame, FrameSize, Method, Payload, Properties};

/// Adding a frame wakes nobody: the connection writes after each poll of its channels.
pub(crate) struct Output {
    frame_size: FrameSize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    bytes: BytesMut,
    is_unflushed: bool,
    is_broken: bool,
    /// The channels that wait for room. They take turns, beginning after `last_sender`.
    waiting: BTreeMap<u16, Waker>,
    last_sender: u16,
}

impl Output {
    pub(crate) fn new(frame_size: FrameSize) -> Self {
        let state = Mutex::default();
        Self { frame_size, state }
    }

    pub(crate) fn send(&self, channel: u16, method: Method) {
        self.state()
            .append(channel, Payload::Method(method), FrameSize::UNLIMITED);
    }

    pub(crate) fn send_message(
        &self,
        channel: u16,
        method: Method,
        properties: Properties,
        body: Bytes,
    ) {
        let mut state = self.state();
        state.last_sender = channel;
        let body_bytes = body.len() as u64;
        let header = Payload::ContentHeader {
            body_bytes,
            properties,
        };
        // Properties cannot be split. RabbitMQ, too, sends them whole when they exceed the client's frame size.
        state.append(channel, Payload::Method(method), FrameSize::UNLIMITED);
        state.append(channel, header, FrameSize::UNLIMITED);
        state.append(channel, Payload::Body(body), self.frame_size);
    }

    /// Sends a heartbeat unless other frames wait, and frees the buffer that a burst has left.
    pub(crate) fn send_heartbeat(&self) {
        let mut state = self.state();
        if state.bytes.is_empty() {
            state.bytes = BytesMut::new();
            state.append(0, Payload::Heartbeat, self.frame_size);
        }
    }

    pub(crate) fn waiting_bytes(&self) -> usize {
        self.state().bytes.len()
    }

    /// Whether a channel may send deliveries. If not, it is woken when that changes.
    pub(crate) fn has_room(&self, channel: u16, cx: &Context<'_>) -> bool {
        let mut state = self.state();
        let has_room = state.bytes.len() < DELIVERY_BYTES_MAX && !state.is_broken;
        if !has_room {
            state.waiting.insert(channel, cx.waker().clone());
        }
        has_room
    }

    /// Whether the client went away without closing its connection.
    pub(crate) fn is_broken(&self) -> bool {
        self.state().is_broken
    }

    pub(crate) fn mark_broken(&self) {
        let mut state = self.state();
        state.is_broken = true;
        state.wake_channels();
    }

    /// Writes and flushes all frames.
    pub(crate) fn poll_write(
        &self,
        socket: &mut (impl AsyncWrite + Unpin),
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<()>> {
        let mut state = self.state();
        while !state.bytes.is_empty() {
            match ready!(Pin::new(&mut *socket).poll_write(cx, &state.bytes))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => state.bytes.advance(written),
            }
            state.is_unflushed = true;
        }
        state.wake_channels();
        if state.is_unflushed {
            ready!(Pin::new(socket).poll_flush(cx))?;
            state.is_unflushed = false;
        }
        Poll::Ready(Ok(()))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn append(&mut self, channel: u16, payload: Payload, size: FrameSize) {
        let encoded = Frame { channel, payload }.encode(&mut self.bytes, size);
        encoded.expect("only frames that can be split have a size to keep");
    }

    fn wake_channels(&mut self) {
        if !self.waiting.is_empty() {
            let mut last = mem::take(&mut self.waiting);
            let first = last.split_off(&self.last_sender.wrapping_add(1));
            first
                .into_values()
                .chain(last.into_values())
                .for_each(Waker::wake);
        }
    }
}
