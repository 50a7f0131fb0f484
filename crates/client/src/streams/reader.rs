//! Reading a stream without a group: nothing is leased, and nothing is written.

use std::collections::VecDeque;
use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use prost_types::Timestamp;
use ticketrail_api::{Reason, v1};
use tokio::time::Instant;
use tonic::Code;

use super::{ResumePosition, StreamPosition};
use crate::client::Client;
use crate::client::call::Repeat;
use crate::client::compatibility::not_yet;
use crate::data::convert::{from_proto, millis, to_proto};
use crate::data::message::Message;
use crate::error::{Error, Result, TLS_FAILED};
use crate::transport::outage::{Outage, Warning};
use crate::transport::pool::Route;
use crate::transport::retry::Backoff;

/// In follow mode, how long each call waits for new messages at the end of the stream.
const FOLLOW_WAIT: Duration = Duration::from_secs(10);

/// Reads a stream in the order of its offsets, without a group: see [`Client::read_stream`].
pub struct StreamReader {
    client: Client,
    /// The request that fetches the next page.
    request: v1::ReadStreamRequest,
    follows: bool,
    /// (offset of the next page, the stream's end offset when the first page was read). `None` before the first page.
    progress: Option<(u64, u64)>,
    unread: VecDeque<v1::PeekedMessage>,
    has_failed: bool,
}

/// A message that a stream keeps. Its `Debug` shows neither the body nor the headers.
#[derive(Clone)]
pub struct KeptMessage {
    message: Message,
    rest: v1::PeekedMessage,
    next_position: ResumePosition,
}

impl Client {
    /// Reads a stream from `start` to its present end, or [follows](StreamReader::follow) it. The cluster does not remember the reader,
    /// and no group notices it. No node is asked before the first read.
    ///
    /// ```no_run
    /// use ticketrail_client::{Client, StreamPosition};
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// let mut events = client.read_stream("events", StreamPosition::Earliest).follow();
    /// while let Some(event) = events.next().await {
    ///     let event = event?;
    ///     println!("{}: {} bytes", event.offset(), event.body().len());
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn read_stream(&self, stream: impl Into<String>, start: StreamPosition) -> StreamReader {
        StreamReader {
            client: self.clone(),
            request: v1::ReadStreamRequest {
                stream: stream.into(),
                start: Some(start.into()),
                ..Default::default()
            },
            follows: false,
            progress: None,
            unread: VecDeque::new(),
            has_failed: false,
        }
    }

    /// As [`read_stream`](Self::read_stream), from the stored [`next_position`](KeptMessage::next_position) of an earlier reader.
    ///
    /// The first read fails with `POSITION_OUT_OF_RANGE` if the stream was restored or created again since. It fails with `NOT_YET` if
    /// the nodes are older than release 0.4.0, and cannot check that.
    pub fn resume_stream(
        &self,
        stream: impl Into<String>,
        position: ResumePosition,
    ) -> StreamReader {
        let mut reader = self.read_stream(stream, StreamPosition::Offset(position.offset()));
        reader.request.stream_id = position.stream_id().unwrap_or_default();
        reader
    }

    /// Reads one page of a stream, with the range of offsets that the stream retains. The request's namespace is filled in.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`, `NOT_A_STREAM`, `POSITION_OUT_OF_RANGE`, `INVALID_FIELD`; and the errors common to all calls: see [`Error`].
    pub async fn read_stream_page(
        &self,
        mut request: v1::ReadStreamRequest,
    ) -> Result<v1::ReadStreamResponse> {
        request.namespace = self.namespace.clone();
        let wait = from_proto(request.wait).unwrap_or_default();
        self.call_waiting(Route::AnyNode, Repeat::Always, wait, request)
            .await
    }

    /// Reads the record that Kafka's clients see at an offset of a partition.
    ///
    /// # Errors
    ///
    /// `MESSAGE_NOT_FOUND`, `NOT_YET` from a node before release 0.5.0; and those of [`read_stream_page`](Self::read_stream_page).
    pub async fn read_record(
        &self,
        stream: impl Into<String>,
        at: v1::PartitionOffset,
    ) -> Result<v1::PeekedMessage> {
        let request = v1::ReadStreamRequest {
            stream: stream.into(),
            start_in_partition: Some(at),
            max_messages: Some(1),
            ..Default::default()
        };
        let page = match self.read_stream_page(request).await {
            Err(error) if error.field() == Some("start") => {
                return Err(not_yet("reading a record by its partition"));
            }
            page => page?,
        };
        let Some(mut record) = page.messages.into_iter().next() else {
            let (reason, text) = (Reason::MessageNotFound, "the record has just been deleted");
            return Err(Error::new(Code::NotFound, reason.as_str(), text));
        };
        record.in_partition = Some(at);
        Ok(record)
    }
}

impl StreamReader {
    /// Makes the reader wait indefinitely for new messages at the end of the stream. Like a worker, it also keeps retrying during an outage.
    #[must_use]
    pub fn follow(mut self) -> Self {
        self.follows = true;
        self
    }

    /// The maximum number of messages that one call fetches: 1..1,000; default 100.
    #[must_use]
    pub fn page_size(mut self, messages: u32) -> Self {
        self.request.max_messages = Some(messages);
        self
    }

    /// Fetches the messages with empty bodies.
    #[must_use]
    pub fn without_bodies(mut self) -> Self {
        self.request.without_bodies = true;
        self
    }

    /// Also fetches where Kafka's clients see each message: `in_partition` in the messages of [`next_page`](Self::next_page).
    #[must_use]
    pub fn with_partitions(mut self) -> Self {
        self.request.with_partitions = true;
        self
    }

    /// The next message. `None` at the end, and after an error. This is cancel safe.
    ///
    /// # Errors
    ///
    /// Those of [`next_page`](Self::next_page).
    pub async fn next(&mut self) -> Option<Result<KeptMessage>> {
        if self.unread.is_empty() && !self.has_failed {
            match self.next_page().await {
                Ok(page) => self.unread = page?.into(),
                Err(error) => {
                    self.has_failed = true;
                    return Some(Err(error));
                }
            }
        }
        let peeked = self.unread.pop_front()?;
        Some(Ok(KeptMessage::new(peeked, &self.request.stream_id)))
    }

    /// The position after the last message that this reader has returned. `None` until a node has answered.
    pub fn next_position(&self) -> Option<ResumePosition> {
        let (next, end) = self.progress?;
        let next = if self.follows { next } else { next.min(end) };
        let offset = self.unread.front().map_or(next, |message| message.offset);
        Some(ResumePosition::new(offset, &self.request.stream_id))
    }

    /// The next messages, at least one. `None` at the end. After a cancellation or an error, call again: no message is missed.
    ///
    /// # Errors
    ///
    /// `POSITION_OUT_OF_RANGE` if retention has trimmed the messages that come next, or the stream was restored: a reader skips nothing
    /// silently. `QUEUE_NOT_FOUND` if the stream was deleted, even if another one has its name now. Those of [`Client::read_stream_page`].
    pub async fn next_page(&mut self) -> Result<Option<Vec<v1::PeekedMessage>>> {
        let mut messages = Vec::from(std::mem::take(&mut self.unread));
        while messages.is_empty() {
            if !self.follows && self.progress.is_some_and(|(next, end)| next >= end) {
                return Ok(None);
            }
            let page = self.fetch_checked().await?;
            messages = self.advance(page);
        }
        Ok(Some(messages))
    }

    /// Fetches a page. When resuming, tries further nodes until one checks the stored stream id: nodes before release 0.4.0 ignore the id.
    async fn fetch_checked(&self) -> Result<v1::ReadStreamResponse> {
        let needs_check = self.progress.is_none() && !self.request.stream_id.is_empty();
        for _ in 0..self.client.shared.pool.len() {
            let page = self.fetch().await?;
            if !needs_check || !page.stream_id.is_empty() {
                return Ok(page);
            }
        }
        let message = "a node before release 0.4.0 cannot check the position: upgrade all nodes, or read from the bare offset";
        Err(Error::new(Code::Unimplemented, "NOT_YET", message))
    }

    async fn fetch(&self) -> Result<v1::ReadStreamResponse> {
        let (mut backoff, mut outage) = (Backoff::default(), Outage::default());
        let queue = self.request.stream.as_str();
        loop {
            let error = match self.client.read_stream_page(self.request.clone()).await {
                // Do not retry a TLS failure before the first page: it indicates a wrong option, not an outage.
                Err(error) if self.progress.is_none() && error.reason() == TLS_FAILED => {
                    return Err(error);
                }
                Err(error) if self.follows && error.is_transient() => error,
                answer => {
                    if let (Ok(_), Some(time)) = (&answer, outage.ended(Instant::now())) {
                        tracing::warn!(queue, outage_ms = millis(time), "reading again");
                    }
                    return answer;
                }
            };
            match outage.failed(Instant::now()) {
                Some(Warning::Began) => tracing::warn!(queue, %error, "cannot read; trying again"),
                Some(Warning::Lasts(time)) => {
                    tracing::warn!(queue, %error, outage_ms = millis(time), "still cannot read");
                }
                None => {}
            }
            tokio::time::sleep(backoff.next(error.retry_after())).await;
        }
    }

    /// Updates the request to continue after `page`, and returns the page's messages.
    fn advance(&mut self, mut page: v1::ReadStreamResponse) -> Vec<v1::PeekedMessage> {
        let end = self.progress.map_or(page.end_offset, |(_, end)| end);
        self.progress = Some((page.next_offset, end));
        self.request.start = Some(StreamPosition::Offset(page.next_offset).into());
        self.request.incarnation = page.incarnation;
        if !page.stream_id.is_empty() {
            self.request.stream_id = page.stream_id;
        }
        match self.follows {
            // Enable waiting only after the first page: retrying a call that waited at `Latest` would skip the messages published meanwhile.
            true => self.request.wait = Some(to_proto(FOLLOW_WAIT)),
            false => page.messages.retain(|message| message.offset < end),
        }
        page.messages
    }
}

impl fmt::Debug for StreamReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StreamReader")
            .field("stream", &self.request.stream)
            .field("follows", &self.follows)
            .finish_non_exhaustive()
    }
}

impl KeptMessage {
    fn new(mut peeked: v1::PeekedMessage, stream_id: &str) -> Self {
        Self {
            next_position: ResumePosition::new(peeked.offset + 1, stream_id),
            message: peeked.message.take().unwrap_or_default().into(),
            rest: peeked,
        }
    }

    /// The payload.
    pub fn body(&self) -> &Bytes {
        self.message.body()
    }

    /// The payload as text.
    ///
    /// # Errors
    ///
    /// It is not UTF-8.
    pub fn text(&self) -> Result<&str, std::str::Utf8Error> {
        self.message.text()
    }

    /// Body, headers and properties.
    pub fn message(&self) -> &Message {
        &self.message
    }

    /// The position after this message. Store it to [continue](Client::resume_stream) later.
    pub fn next_position(&self) -> ResumePosition {
        self.next_position
    }

    /// The message's offset in the stream, counted from 0.
    pub fn offset(&self) -> u64 {
        self.rest.offset
    }

    /// The message's id: unique in the cluster, and increasing within a namespace.
    pub fn message_id(&self) -> u64 {
        self.rest.message_id
    }

    /// When the message was appended to the stream, by the cluster's clock.
    pub fn published_at(&self) -> Option<&Timestamp> {
        self.rest.published_at.as_ref()
    }

    /// The exchange that the message was published to; empty for the default exchange.
    pub fn exchange(&self) -> &str {
        &self.rest.exchange
    }

    /// The routing key that the message was published with.
    pub fn routing_key(&self) -> &str {
        &self.rest.routing_key
    }
}

impl fmt::Debug for KeptMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KeptMessage")
            .field("offset", &self.offset())
            .field("message_id", &self.message_id())
            .field("body_bytes", &self.body().len())
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reader() -> StreamReader {
        let client = Client::connect_lazy("127.0.0.1:1").unwrap();
        client.read_stream("events", StreamPosition::Latest)
    }

    /// Feeds the reader a page with these `offsets`, and returns the offsets of the messages that it keeps.
    fn taken(reader: &mut StreamReader, offsets: std::ops::Range<u64>, end: u64) -> Vec<u64> {
        let message = |offset| v1::PeekedMessage {
            offset,
            ..Default::default()
        };
        let messages = reader.advance(v1::ReadStreamResponse {
            next_offset: offsets.end,
            messages: offsets.map(message).collect(),
            first_offset: 0,
            end_offset: end,
            incarnation: 7,
            ..Default::default()
        });
        messages.iter().map(|message| message.offset).collect()
    }

    #[tokio::test]
    async fn a_reader_ends_where_the_stream_ended_at_its_first_page() {
        let mut reader = reader();
        assert_eq!(taken(&mut reader, 0..2, 3), [0, 1]);
        assert_eq!(taken(&mut reader, 2..4, 9), [2]);
        assert_eq!(reader.next_position().unwrap().to_string(), "3");
        assert!(reader.next().await.is_none());
    }

    #[tokio::test]
    async fn a_follower_waits_only_at_an_offset_of_the_same_stream() {
        let mut reader = reader().follow();
        assert_eq!(reader.request.wait, None);
        assert!(taken(&mut reader, 5..5, 5).is_empty());
        let next = &reader.request;
        assert_eq!(next.start, Some(StreamPosition::Offset(5).into()));
        assert_eq!((next.incarnation, next.wait.is_some()), (7, true));
        assert_eq!(taken(&mut reader, 5..7, 7), [5, 6]);
    }
}
