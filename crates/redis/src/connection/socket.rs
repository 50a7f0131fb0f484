//! Reads from a client and writes to it. Every wait here does both: many clients read no reply until their whole pipeline is written.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_broker::WhenWoken;
use ticketrail_gateway::Gateway;
use ticketrail_gateway::limits::{LAST_FRAMES_MAX, request_bytes_max};
use ticketrail_gateway::listen::Accepted;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::timeout;

use super::Redis;
use super::input::{End, Input};
use super::output::Output;
use super::presence::Presence;
use crate::entry::write_fields;
use crate::error::Error;
use crate::limits::{GOODBYE_PAUSE, GOODBYE_WAIT_MAX, READ_BYTES_MIN};
use crate::reply::{Form, Messages, Reply};
use crate::wire::{Encoder, Version};

pub(super) struct Socket {
    stream: Accepted,
    pub(super) input: Input,
    output: Output,
    /// `None` once the node drains.
    drains: Option<WhenWoken<BoxFuture<'static, ()>>>,
    is_broken: bool,
    presence: Arc<Presence>,
}

impl Socket {
    pub(super) fn new(
        stream: Accepted,
        gateway: &Gateway,
        redis: &Redis,
        presence: Arc<Presence>,
    ) -> Self {
        let (limits, stopping) = (gateway.limits, gateway.stopping.clone());
        let bytes_max = request_bytes_max(limits.batch_bytes_max, limits.body_bytes_max);
        let drains = async move { stopping.drains().await }.boxed();
        Self {
            stream,
            input: Input::new(bytes_max, redis.large_requests.clone()),
            output: Output::new(redis.unread_replies.clone()),
            drains: Some(WhenWoken::new(drains)),
            is_broken: false,
            presence,
        }
    }

    /// Waits until the input has something to do. Fails if it never will.
    pub(super) async fn wait_for_input(&mut self) -> Result<(), Error> {
        let has_work = |input: &Input| input.has_requests() || input.needs_permission();
        let is_ready = |it: &mut Self| has_work(&it.input) || it.input.end.is_some();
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
        self.until(|it| it.input.end.is_some() || it.input.is_full())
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
        self.until(|_| true).await?;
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
        if self.is_broken {
            return Ok(());
        }
        let written = self.write_all(reply, version).await;
        if self.is_broken { Ok(()) } else { written }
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

    /// Writes the last replies, and closes.
    pub(super) async fn close(mut self) {
        let (stream, output) = (&mut self.stream, &mut self.output);
        let written = poll_fn(|cx| output.poll_write(stream, cx));
        if self.is_broken || !matches!(timeout(LAST_FRAMES_MAX, written).await, Ok(Ok(()))) {
            return;
        }
        // Closing with unread input resets the connection, and the client could lose the last replies.
        let discard = async {
            let (_, mut unread) = (stream.shutdown().await, vec![0; READ_BYTES_MIN]);
            while let Ok(Ok(1..)) = timeout(GOODBYE_PAUSE, stream.read(&mut unread)).await {}
        };
        let _ = timeout(GOODBYE_WAIT_MAX, discard).await;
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
        let bytes = &mut self.output.bytes;
        Encoder { bytes, version }
    }

    async fn make_room(&mut self) -> Result<(), Error> {
        if self.output.has_room() && !self.is_broken {
            return Ok(());
        }
        let has_room = |it: &mut Self| {
            // This client is stuck in a write of its own, and would never begin to read.
            if it.input.is_full() || it.input.needs_permission() {
                it.output.grow();
            }
            it.output.has_room()
        };
        self.until(has_room).await
    }

    async fn until(&mut self, mut is_ready: impl FnMut(&mut Self) -> bool) -> Result<(), Error> {
        let poll = |cx: &mut Context<'_>| {
            self.exchange(cx);
            match (self.is_broken, is_ready(self)) {
                (true, _) => Poll::Ready(Err(Error::GONE)),
                (false, true) => Poll::Ready(Ok(())),
                (false, false) => Poll::Pending,
            }
        };
        poll_fn(poll).await
    }

    /// Writes and reads all that it can.
    fn exchange(&mut self, cx: &mut Context<'_>) {
        if self.is_broken {
            return;
        }
        let written = self.output.poll_write(&mut self.stream, cx);
        self.is_broken = matches!(written, Poll::Ready(Err(_)));
        self.input.read(&mut self.stream, cx);
        let has_left = match self.input.end {
            Some(End::Left) => true,
            None if !self.input.is_full() => false,
            _ => self.stream.is_closed_by_client(),
        };
        if has_left || self.is_broken {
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
