//! The bytes of a connection in both directions, and its heartbeats.

use std::pin::Pin;
use std::task::Context;
use std::time::Duration;

use ticketrail_gateway::Served;
use ticketrail_gateway::connection::{self, Writer};
use ticketrail_gateway::limits::request_bytes_max;
use ticketrail_gateway::listen::Accepted;
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::{Instant, Sleep, sleep};

use super::announcements::Announcements;
use super::input::{End, Input};
use crate::codec::{Codec, Delivery, Heartbeats, Settle, Sizes, StoredDelivery, Wire};
use crate::consuming::Output;
use crate::destination::Destination;
use crate::limits::{DELIVERY_BYTES_MAX, FIRST_SILENCE_MAX, OUTPUT_BYTES_MAX, UNREAD_BYTES_MAX};
use crate::port::Port;
use crate::refusal::Refusal;

/// Heartbeats are looked after no more often than this, whatever a client asks.
const TICK_MIN: Duration = Duration::from_millis(25);

pub(super) struct Socket {
    pub(super) input: Input,
    pub(super) announcements: Option<Announcements>,
    pub(super) wire: Wire,
    codec: Box<dyn Codec>,
    writer: Writer,
    body_bytes_max: usize,
    heartbeats: Option<Heartbeats>,
    tick: Pin<Box<Sleep>>,
    heard_at: Instant,
}

impl Socket {
    pub(super) fn new(accepted: Accepted, port: &Port, wire: Wire) -> Self {
        let (limits, admission) = (port.gateway.limits, port.gateway.admission());
        let body_bytes_max = limits.body_bytes_max;
        // Java's form of a text has up to twice its bytes.
        let frame_bytes_max = request_bytes_max(body_bytes_max, body_bytes_max);
        let (reader, writer) = connection::split(accepted, admission);
        Self {
            input: Input::new(reader, frame_bytes_max, admission.memory.input.share()),
            announcements: None,
            codec: (wire.codec)(
                Sizes {
                    frame_bytes_max,
                    body_bytes_max,
                },
                port,
            ),
            wire,
            writer,
            body_bytes_max,
            heartbeats: None,
            tick: Box::pin(sleep(FIRST_SILENCE_MAX)),
            heard_at: Instant::now(),
        }
    }

    pub(super) fn answer(&mut self, refusal: Option<&Refusal>) {
        self.codec.answer(refusal, &mut self.writer.bytes);
    }

    pub(super) fn announce(&mut self, destination: &Destination) {
        if self
            .announcements
            .as_mut()
            .is_some_and(|it| it.is_news(destination))
        {
            self.codec
                .announce(destination, true, &mut self.writer.bytes);
        }
    }

    /// Whether the codec has work of its own that is not committed yet.
    pub(super) fn is_busy(&self) -> bool {
        self.codec.load().is_busy
    }

    pub(super) fn take_settlement(&mut self) -> Option<Settle> {
        self.codec.take_settlement()
    }

    pub(super) fn finish(&mut self) {
        self.codec.finish();
    }

    pub(super) fn has_greeted(&self) -> bool {
        self.codec.heartbeats().is_some()
    }

    pub(super) fn has_left(&self) -> bool {
        self.writer.is_abandoned() || self.input.has_left()
    }

    /// Whether all output has left the node, for a client that is still there.
    pub(super) fn is_written(&self) -> bool {
        self.writer.is_flushed() && self.codec.load().unsent_bytes == 0 && !self.has_left()
    }

    /// Whether the client reads enough to be given further answers.
    pub(super) fn takes_answers(&self) -> bool {
        self.writer.waiting_bytes() < OUTPUT_BYTES_MAX + self.body_bytes_max
    }

    /// Writes and reads all that it can.
    pub(super) fn exchange(&mut self, is_busy: bool, cx: &mut Context<'_>) {
        loop {
            let (codec, out) = (&mut *self.codec, &mut self.writer.bytes);
            self.input.read(codec, out, is_busy, cx);
            let is_full =
                |it: &Self| it.input.is_full() || it.writer.bytes.len() >= UNREAD_BYTES_MAX;
            let (was_full, had_room) = (is_full(self), self.has_room(cx));
            self.codec.poll(had_room, &mut self.writer.bytes, cx);
            self.input.note_load(self.codec.load());
            self.write(cx);
            // Nothing else would wake the task for what can go on now.
            if (!was_full || is_full(self)) && (had_room || !self.has_room(cx)) {
                return;
            }
        }
    }

    fn write(&mut self, cx: &mut Context<'_>) {
        self.keep_alive(cx);
        for ended in self
            .announcements
            .iter_mut()
            .flat_map(|it| it.take_ended(cx))
        {
            self.codec.announce(&ended, false, &mut self.writer.bytes);
        }
        // After a failure, the requests that have arrived still run. The reader need not notice a client that only stopped reading.
        if let std::task::Poll::Ready(Err(error)) = self.writer.poll_flush(cx)
            && error.kind() == std::io::ErrorKind::TimedOut
        {
            self.input.end.get_or_insert(End::Left);
        }
    }

    pub(super) fn awaits_route(&self) -> bool {
        self.codec.load().awaits_route
    }

    /// Passes the connection to the shard of the port's namespace, if that is another.
    pub(super) async fn hand_over(&mut self, port: &Port) -> Result<Served, Problem> {
        if self.codec.load().has_served {
            self.input.reader.take_recording();
        }
        let (reader, writer) = (&mut self.input.reader, Some(&mut self.writer));
        let served = port
            .gateway
            .hand_over(reader, writer, &port.namespace)
            .await?;
        if served == Served::Here {
            self.codec.stay_here();
        }
        Ok(served)
    }

    /// Writes the last frames, and closes.
    pub(super) async fn close(mut self, why: Option<&Refusal>) {
        if let Some(why) = why {
            self.codec.goodbye(why, &mut self.writer.bytes);
        }
        connection::close(&mut self.input.reader, &mut self.writer).await;
    }

    fn keep_alive(&mut self, cx: &mut Context<'_>) {
        let agreed = self.codec.heartbeats();
        let mut is_due = std::mem::replace(&mut self.heartbeats, agreed) != agreed;
        let first = Heartbeats {
            silence_max: FIRST_SILENCE_MAX,
            ..Heartbeats::default()
        };
        let Heartbeats {
            write_every,
            silence_max,
        } = agreed.unwrap_or(first);
        let spans = [write_every / 2, silence_max / 4].into_iter();
        let Some(span) = spans.filter(|span| !span.is_zero()).min() else {
            return;
        };
        while std::mem::take(&mut is_due) || self.tick.as_mut().poll(cx).is_ready() {
            let now = Instant::now();
            self.tick.as_mut().reset(now + span.max(TICK_MIN));
            if std::mem::take(&mut self.input.is_alive) {
                self.heard_at = now;
            }
            if !silence_max.is_zero() && now - self.heard_at >= silence_max {
                let text = format!(
                    "the client has been silent for {silence_max:?}; send heartbeats as agreed"
                );
                let silent = Problem::new(Reason::DeadlinePassed, text).into();
                self.input.end.get_or_insert(End::Refused(silent));
            }
            if !write_every.is_zero() && self.writer.is_flushed() {
                self.codec.heartbeat(&mut self.writer.bytes);
            }
        }
    }
}

impl Output for Socket {
    fn has_room(&mut self, cx: &mut Context<'_>) -> bool {
        self.input.end.is_none()
            && !self.has_left()
            && self.writer.waiting_bytes() + self.codec.load().unsent_bytes < DELIVERY_BYTES_MAX
            && self.writer.poll_node_room(cx).is_ready()
    }

    fn deliver(&mut self, subscription: &[u8], delivery: Delivery) {
        if let Some(reply_to) = &delivery.message.reply_to {
            self.announce(reply_to);
        }
        self.codec
            .deliver(subscription, delivery, &mut self.writer.bytes);
    }

    fn deliver_stored(&mut self, subscription: &[u8], delivery: StoredDelivery) {
        self.codec
            .deliver_stored(subscription, delivery, &mut self.writer.bytes);
    }

    fn deliver_nothing(&mut self, subscription: &[u8], of: &Destination) {
        self.codec
            .deliver_nothing(subscription, of, &mut self.writer.bytes);
    }
}
