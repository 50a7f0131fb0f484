//! Reads from a client and writes to it. Every wait here does both: many clients read no reply until their whole pipeline is written.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_broker::WhenWoken;
use ticketrail_gateway::connection::{self, Writer};
use ticketrail_gateway::limits::request_bytes_max;
use ticketrail_gateway::listen::Accepted;
use ticketrail_gateway::{Gateway, Served};

use super::input::{End, Input};
use super::presence::Presence;
use crate::entry::write_fields;
use crate::error::Error;
use crate::limits::{OUTPUT_BYTES_MAX, UNREAD_BYTES_MAX};
use crate::reply::{Form, Messages, Reply};
use crate::wire::{Encoder, Version};

pub(super) struct Socket {
    pub(super) input: Input,
    writer: Writer,
    /// `None` once the node drains.
    drains: Option<WhenWoken<BoxFuture<'static, ()>>>,
    presence: Arc<Presence>,
}

impl Socket {
    pub(super) fn new(stream: Accepted, gateway: &Gateway, presence: Arc<Presence>) -> Self {
        let (limits, stopping) = (gateway.limits, gateway.stopping.clone());
        let bytes_max = request_bytes_max(limits.batch_bytes_max, limits.body_bytes_max);
        let drains = async move { stopping.drains().await }.boxed();
        let admission = gateway.admission();
        let (reader, writer) = connection::split(stream, admission);
        Self {
            input: Input::new(reader, bytes_max, admission.memory.input.share()),
            writer,
            drains: Some(WhenWoken::new(drains)),
            presence,
        }
    }

    /// Waits until the input has something to do. Fails if it never will.
    pub(super) async fn wait_for_input(&mut self) -> Result<(), Error> {
        let has_work = |input: &Input| input.has_requests() || input.needs_permission();
        let is_ready =
            |it: &mut Self, _: &mut Context<'_>| has_work(&it.input) || it.input.end.is_some();
        self.until(is_ready).await?;
        match &self.input.end {
            _ if has_work(&self.input) => return Ok(()),
            Some(End::Refused(error)) => self.write(Err(error.clone()), Version::Resp2).await?,
            _ => {}
        }
        Err(Error::GONE)
    }

    /// Resolves when the node drains, and fails when the client can no longer be heard.
    pub(super) async fn input_ends(&mut self) -> Result<(), Error> {
        self.input.is_blocked = true;
        self.until(|it, _| it.input.end.is_some() || it.input.is_full())
            .await?;
        self.check_present().await?;
        match self.input.end {
            Some(_) => Ok(()),
            // The end of its connection could lie behind the unread requests, and it would then still take a message.
            None => Err(Error::unsupported(
                "too many requests wait behind a blocked call; wait for its reply before sending them",
            )),
        }
    }

    /// Fails if the client has left.
    pub(super) async fn check_present(&mut self) -> Result<(), Error> {
        self.until(|_, _| true).await?;
        match self.input.end {
            None | Some(End::Drained) => Ok(()),
            Some(End::Left | End::Refused(_)) => Err(Error::GONE),
        }
    }

    /// Reads and writes until the work is done, which it is even if the client leaves.
    pub(super) async fn beside<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        let poll = |cx: &mut Context<'_>| {
            let polled = work.as_mut().poll(cx);
            if polled.is_pending() {
                self.exchange(cx);
            }
            polled
        };
        poll_fn(poll).await
    }

    pub(super) fn begin_array(&mut self, items: usize) {
        self.encoder(Version::Resp2).array(items);
    }

    /// Adds a reply to the output, at the client's pace. Fails only to end the connection.
    pub(super) async fn write(
        &mut self,
        reply: Result<Reply, Error>,
        version: Version,
    ) -> Result<(), Error> {
        if reply.as_ref().is_err_and(Error::ends_connection) {
            return Err(Error::GONE);
        }
        // The pushes and acks that have arrived still run, although nobody reads their replies.
        if self.writer.is_abandoned() {
            return Ok(());
        }
        let written = self.write_all(reply, version).await;
        if self.writer.is_abandoned() {
            Ok(())
        } else {
            written
        }
    }

    /// Like [`Self::write`], for a part of another shard's reply.
    pub(super) async fn write_encoded(&mut self, bytes: &[u8]) -> Result<(), Error> {
        if self.is_abandoned() {
            return Ok(());
        }
        self.writer.bytes.extend_from_slice(bytes);
        let written = self.make_room().await;
        if self.is_abandoned() { Ok(()) } else { written }
    }

    /// Whether the client gets no more replies.
    pub(super) fn is_abandoned(&self) -> bool {
        self.writer.is_abandoned()
    }

    async fn write_all(
        &mut self,
        reply: Result<Reply, Error>,
        version: Version,
    ) -> Result<(), Error> {
        let (mut next, mut later) = (None, Vec::new());
        match reply {
            Ok(reply) => next = Some(reply),
            Err(error) => self.encoder(version).error(&error.text.ok_or(Error::GONE)?),
        }
        while let Some(reply) = next.take().or_else(|| later.pop()) {
            if let Some(messages) = reply.encode(&mut self.encoder(version), &mut later) {
                self.write_messages(messages, version).boxed().await?;
            }
            self.make_room().await?;
        }
        self.make_room().await
    }

    pub(super) async fn hand_over(
        &mut self,
        gateway: &Arc<Gateway>,
        namespace: &str,
    ) -> Result<Served, Error> {
        let (reader, writer) = (&mut self.input.reader, &mut self.writer);
        Ok(gateway.hand_over(reader, Some(writer), namespace).await?)
    }

    /// Writes the last replies, and closes.
    pub(super) async fn close(mut self) {
        connection::close(&mut self.input.reader, &mut self.writer).await;
    }

    async fn write_messages(
        &mut self,
        messages: Box<Messages>,
        version: Version,
    ) -> Result<(), Error> {
        let Messages {
            mut found,
            form,
            is_array,
        } = *messages;
        let located = found.located();
        let is_shown = |index: &usize| form == Form::PendingEntry || located[*index].body.is_some();
        let mut shown: Vec<_> = (0..located.len()).filter(is_shown).collect();
        match (is_array, shown.len()) {
            (true, length) => self.encoder(version).array(length),
            (false, 0) => self.encoder(version).null(),
            (false, _) => shown.truncate(1),
        }
        for index in shown {
            if !self.writer.has_node_room() {
                self.until(|it, cx| it.writer.poll_node_room(cx).is_ready())
                    .await?;
            }
            let located = found.located()[index];
            let message = match located.body {
                // A part of the reply is written, so an error can no longer take its place.
                Some(_) => Some(found.read(index).await.map_err(|_| Error::GONE)?),
                None => None,
            };
            let mut encoder = self.encoder(version);
            if form != Form::Element {
                encoder.array(2);
                encoder.id(located.at.time.0, located.at.offset.0);
            }
            match message {
                Some(message) if form == Form::Element => encoder.bulk(&message.body),
                Some(message) => write_fields(&message, &mut encoder),
                None => encoder.null_array(),
            }
            self.make_room().await?;
        }
        Ok(())
    }

    fn encoder(&mut self, version: Version) -> Encoder<'_> {
        let bytes = &mut self.writer.bytes;
        Encoder { bytes, version }
    }

    async fn make_room(&mut self) -> Result<(), Error> {
        if self.writer.waiting_bytes() < OUTPUT_BYTES_MAX && !self.writer.is_abandoned() {
            return Ok(());
        }
        self.until(|it, cx| match it.writer.waiting_bytes() {
            ..OUTPUT_BYTES_MAX => true,
            // This client is stuck in a write of its own, and would never begin to read.
            ..UNREAD_BYTES_MAX if it.input.is_full() || it.input.needs_permission() => {
                it.writer.poll_node_room(cx).is_ready()
            }
            _ => false,
        })
        .await
    }

    async fn until(
        &mut self,
        mut is_ready: impl FnMut(&mut Self, &mut Context<'_>) -> bool,
    ) -> Result<(), Error> {
        let poll = |cx: &mut Context<'_>| {
            self.exchange(cx);
            match (self.writer.is_abandoned(), is_ready(self, cx)) {
                (true, _) => Poll::Ready(Err(Error::GONE)),
                (false, true) => Poll::Ready(Ok(())),
                (false, false) => Poll::Pending,
            }
        };
        poll_fn(poll).await
    }

    /// Writes and reads all that it can.
    fn exchange(&mut self, cx: &mut Context<'_>) {
        if self.writer.is_abandoned() {
            return;
        }
        // A failure abandons the writer.
        let _ = self.writer.poll_flush(cx);
        self.input.read(cx);
        let has_left = match self.input.end {
            Some(End::Left) => true,
            None if !self.input.is_full() => false,
            _ => self.input.reader.is_closed_by_client(),
        };
        if has_left || self.writer.is_abandoned() {
            self.presence.note_left();
        }
        // A node that stops answers what it has read. Acknowledgements can go to any other node.
        if self
            .drains
            .take_if(|it| it.poll_unpin(cx).is_ready())
            .is_some()
        {
            self.input.end.get_or_insert(End::Drained);
        }
    }
}
