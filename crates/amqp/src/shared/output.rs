//! The frames that wait to be written to a client.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker, ready};
use std::{io, mem};

use bytes::{Bytes, BytesMut};
use ticketrail_gateway::connection::Writer;

use crate::limits::DELIVERY_BYTES_MAX;
use crate::wire::{Frame, FrameSize, Method, Payload, Properties};

/// Adding a frame wakes nobody: the connection writes after each poll of its channels.
pub(crate) struct Output(Mutex<State>);

struct State {
    writer: Writer,
    frame_size: FrameSize,
    /// The channels that wait for room. They take turns, beginning after `last_sender`.
    waiting: BTreeMap<u16, Waker>,
    last_sender: u16,
    /// One of them needs only room in this connection.
    has_last_waiting: bool,
}

impl Output {
    pub(crate) fn new(writer: Writer) -> Self {
        Self(Mutex::new(State {
            writer,
            frame_size: FrameSize::MIN,
            waiting: BTreeMap::new(),
            last_sender: 0,
            has_last_waiting: false,
        }))
    }

    pub(crate) fn set_frame_size(&self, size: FrameSize) {
        self.state().frame_size = size;
    }

    pub(crate) fn send_bytes(&self, bytes: &[u8]) {
        self.state().writer.bytes.extend_from_slice(bytes);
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
        let (body_bytes, frame_size) = (body.len() as u64, state.frame_size);
        let header = Payload::ContentHeader {
            body_bytes,
            properties,
        };
        // Properties cannot be split. RabbitMQ, too, sends them whole when they exceed the client's frame size.
        state.append(channel, Payload::Method(method), FrameSize::UNLIMITED);
        state.append(channel, header, FrameSize::UNLIMITED);
        state.append(channel, Payload::Body(body), frame_size);
    }

    /// Sends a heartbeat unless other frames wait, and frees the buffer that a burst has left.
    pub(crate) fn send_heartbeat(&self) {
        let mut state = self.state();
        if state.writer.waiting_bytes() == 0 {
            state.writer.bytes = BytesMut::new();
            state.append(0, Payload::Heartbeat, FrameSize::UNLIMITED);
        }
    }

    pub(crate) fn waiting_bytes(&self) -> usize {
        self.state().writer.waiting_bytes()
    }

    /// Whether a channel may send deliveries. If not, it is woken when that changes. The `last` ones of a consumer do not wait for
    /// other clients to read, since a cancel or a close waits for them.
    pub(crate) fn has_room(&self, channel: u16, last: bool, cx: &Context<'_>) -> bool {
        let mut state = self.state();
        let writer = &state.writer;
        let has_room = writer.waiting_bytes() < DELIVERY_BYTES_MAX
            && !writer.is_abandoned()
            && (last || writer.has_node_room());
        if !has_room {
            state.waiting.insert(channel, cx.waker().clone());
            state.has_last_waiting |= last;
        }
        has_room
    }

    /// Whether the client went away without closing its connection.
    pub(crate) fn is_broken(&self) -> bool {
        self.state().writer.is_abandoned()
    }

    pub(crate) fn mark_broken(&self) {
        let mut state = self.state();
        state.writer.abandon();
        state.wake_channels();
    }

    /// Writes and flushes all frames.
    pub(crate) fn poll_write(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut state = self.state();
        ready!(state.writer.poll_flush(cx))?;
        if !state.waiting.is_empty()
            && (mem::take(&mut state.has_last_waiting)
                || state.writer.poll_node_room(cx).is_ready())
        {
            state.wake_channels();
        }
        Poll::Ready(Ok(()))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn append(&mut self, channel: u16, payload: Payload, size: FrameSize) {
        let encoded = Frame { channel, payload }.encode(&mut self.writer.bytes, size);
        encoded.expect("only frames that can be split have a size to keep");
    }

    fn wake_channels(&mut self) {
        let mut last = mem::take(&mut self.waiting);
        let first = last.split_off(&self.last_sender.wrapping_add(1));
        first
            .into_values()
            .chain(last.into_values())
            .for_each(Waker::wake);
    }
}
