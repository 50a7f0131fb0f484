//! Reading a stream without a group: no lease, and nothing in the log. Any node answers from its own state and disk.
//!
//! Old messages are read through the browsing cache, so they evict nothing that consumers need. They are throttled like backlogs.

use std::time::Duration;

use ticketrail_core::{
    MessageState, Offset, Peeked, QueueId, Right, StreamPosition, StreamView, TimedOffset,
};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1;
use tokio::task::yield_now;
use tokio::time::{Instant, sleep_until};

use super::position::StartPosition;
use crate::access::resource::Resource;
use crate::bodies::{Copied, Cost, NotRead};
use crate::broker::authorized::AuthorizedBroker;
use crate::consuming::deliver::answer_bytes;
use crate::contents::peek::PeekedMessage;
use crate::contents::reader::{LOOK_MESSAGES, READ_BYTES_MAX, TURN_BYTES};
use crate::hub::queue_signal::QueueSignal;
use crate::input::check;
use crate::input::limits::{
    ANSWER_BYTES_MAX, ANSWER_SPARE_BYTES, READ_MESSAGES_DEFAULT, READ_MESSAGES_MAX,
    RECEIVE_WAIT_MAX, SMALL_ANSWER_BYTES_MAX,
};
use crate::input::namespace::namespace_or_default;
use crate::overload::Share;
use crate::runtime::half_way;

/// How many deleted messages are passed per lock of the state.
const DELETED_PASSED_MAX: u64 = 10_000;
const RECORD_FIELD: &str = "start_in_partition";

/// A checked [`v1::ReadStreamRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadStream<'a> {
    namespace: &'a str,
    stream: &'a str,
    /// The incarnation that the stream must have.
    incarnation: Option<QueueId>,
    /// The id that the stream must have.
    stream_id: Option<u64>,
    start: StartPosition,
    /// The record at which to begin. It replaces `start` once this node has caught up.
    record: Option<v1::PartitionOffset>,
    with_partitions: bool,
    max_messages: usize,
    wait: Duration,
}

impl<'a> ReadStream<'a> {
    /// Checks a request and fills in its defaults.
    ///
    /// # Errors
    /// The first field that is invalid.
    pub fn new(request: &'a v1::ReadStreamRequest) -> Result<Self, Problem> {
        check::queue(&request.namespace, &request.stream, "stream")?;
        let most = request.max_messages.unwrap_or(READ_MESSAGES_DEFAULT);
        let start = match (request.start, request.start_in_partition) {
            (start, None) => StartPosition::new(start, "start")?,
            (None, Some(_)) => StartPosition::At(StreamPosition::Earliest),
            (Some(_), Some(_)) => {
                return Err(Problem::invalid_field(
                    RECORD_FIELD,
                    "left out if `start` is given",
                ));
            }
        };
        Ok(Self {
            namespace: &request.namespace,
            stream: &request.stream,
            start,
            record: request.start_in_partition,
            with_partitions: request.with_partitions,
            max_messages: check::within(most, 1..=READ_MESSAGES_MAX, "max_messages")? as usize,
            wait: check::duration(request.wait.as_ref(), RECEIVE_WAIT_MAX, "wait")?,
            incarnation: (request.incarnation != 0).then_some(QueueId(request.incarnation)),
            stream_id: stream_id(&request.stream_id)?,
        })
    }

    /// How long the read waits for a message at the end of the stream.
    #[must_use]
    pub fn wait(&self) -> Duration {
        self.wait
    }
}

/// Messages of a stream that fit into one answer.
#[derive(Debug)]
pub struct StreamPage {
    /// The stream's incarnation.
    pub stream: QueueId,
    /// Its id: see [`ticketrail_core::State::stream_id`].
    pub stream_id: u64,
    /// The messages in offset order. Only deleted and removed ones are left out.
    pub messages: Vec<PeekedMessage>,
    /// The offset at which the next read begins.
    pub next_offset: Offset,
    /// The offset of the stream's oldest retained message at the time of the read.
    pub first_offset: Offset,
    /// The stream's readable end at the time of the read.
    pub end_offset: Offset,
    /// The offset of its newest message then, or `end_offset` if it had none.
    pub last_offset: Offset,
    /// The page's permit from the response memory budget. Hold it until the client has received the messages.
    pub share: Option<Share>,
}

impl AuthorizedBroker {
    /// Reads messages from a stream, seeing everything confirmed before the call. At the end of the stream, waits up to `wait`
    /// for new messages, unless this node is stopping.
    ///
    /// # Errors
    /// The caller lacks or has lost the `peek` right; no such namespace or stream, or the stream has another incarnation; `start` is out of
    /// range; no leader in time; overloaded by other responses or by a slow disk.
    pub async fn read_stream(
        &self,
        request: ReadStream<'_>,
        deadline: Instant,
    ) -> Result<StreamPage, Problem> {
        let resource = Resource::name(request.namespace, request.stream);
        self.caller().require(Right::Peek, resource).await?;
        tokio::select! {
            biased;
            refusal = self.caller().lost(Right::Peek, resource) => Err(refusal),
            page = self.read_page(request, deadline) => page,
        }
    }

    async fn read_page(
        &self,
        mut request: ReadStream<'_>,
        deadline: Instant,
    ) -> Result<StreamPage, Problem> {
        let until = deadline.min(Instant::now() + request.wait);
        self.log().read_barrier(deadline).await?;
        if let Some(at) = request.record {
            let (namespace, stream) = (request.namespace, request.stream);
            let offset = self.with_stream(namespace, stream, |it| it.record(at, RECORD_FIELD))?;
            request.start = StartPosition::At(StreamPosition::Offset(offset));
        }
        let page = self.empty_page(&request)?;
        request.incarnation = Some(page.stream);
        if request.start == StartPosition::At(StreamPosition::Latest) {
            request.start = StartPosition::At(StreamPosition::Offset(page.next_offset));
        }
        loop {
            let mut page = self.wait_for_messages(&request, until).await?;
            if page.is_at_end() {
                return Ok(page);
            }
            let from = page.next_offset;
            self.fill(&mut page, request.max_messages, deadline).await?;
            if !page.messages.is_empty() {
                if request.with_partitions {
                    let offsets = Vec::from_iter(page.messages.iter().map(|it| it.offset().0));
                    let places = self.broker().partition_offsets(page.stream, &offsets).await;
                    for (message, place) in page.messages.iter_mut().zip(places) {
                        message.in_partition = place;
                    }
                }
                return Ok(page);
            }
            if page.next_offset > from {
                request.start = StartPosition::At(StreamPosition::Offset(page.next_offset));
            }
            // The page had only deleted messages, or retention has just removed its first one. The next iteration reports that, or finds
            // the new beginning.
            if Instant::now() >= deadline {
                return Err(NotRead::Late.into_problem());
            }
            yield_now().await;
        }
    }

    /// The page at `start`, before any message is read.
    fn empty_page(&self, request: &ReadStream<'_>) -> Result<StreamPage, Problem> {
        let now = self.log().wall_now();
        self.with_stream(request.namespace, request.stream, |stream| {
            if request.incarnation.is_some_and(|id| id != stream.id) {
                return Err(created_again(request));
            }
            let StreamView {
                first_offset,
                end_offset,
                ..
            } = stream.kept;
            let stream_id = stream.state.stream_id(stream.id);
            if request.stream_id.is_some_and(|id| id != stream_id) {
                let problem = Problem::position_of_another_stream(first_offset.0, end_offset.0);
                return Err(problem.with("stream_id", format!("{stream_id:016x}")));
            }
            let all = TimedOffset::default()..=TimedOffset::MAX;
            let newest = stream.state.stream_range(stream.id, all, true, 1).pop();
            Ok(StreamPage {
                last_offset: newest.map_or(end_offset, |it| it.at.offset),
                stream_id,
                stream: stream.id,
                messages: Vec::new(),
                next_offset: stream.offset(request.start, now)?,
                first_offset,
                end_offset,
                share: None,
            })
        })
    }

    /// Returns the empty page as soon as there is a message to read, time is up, or the node stops.
    async fn wait_for_messages(
        &self,
        request: &ReadStream<'_>,
        until: Instant,
    ) -> Result<StreamPage, Problem> {
        let mut page = self.empty_page(request)?;
        if !page.is_at_end() || Instant::now() >= until {
            return Ok(page);
        }
        let signal = QueueSignal::of(&self.log().hub, page.stream);
        loop {
            let notified = signal.notified();
            page = self.empty_page(request)?;
            if !page.is_at_end() {
                return Ok(page);
            }
            tokio::select! {
                biased;
                () = sleep_until(until) => return Ok(page),
                () = self.broker().drain_begun() => return Ok(page),
                () = notified => {}
            }
        }
    }

    /// Reads messages into `page`, subject to the response memory budgets and to the rate limit for backlogs.
    async fn fill(
        &self,
        page: &mut StreamPage,
        most: usize,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let (admission, until) = (self.admission(), half_way(deadline));
        let Some(first) = self.look_ahead(page, 1).pop() else {
            return Ok(());
        };
        let mut from_disk = match self.replica().cached_body(first.body.position.index) {
            Some(_) => None,
            None => Some(admission.answer_from_disk(until).await?),
        };
        // A page without a share ends early, so only its first message can make it large.
        let (bodies, stream) = (self.broker().browsed(), page.stream);
        let size = async {
            let found = bodies
                .message(stream, first.offset, first.body, until)
                .await?;
            Ok::<_, Problem>(found.map_or(0, |copied| copied.message.len()))
        };
        let mut share = admission.answer_of_size(size, until).await?;
        let bytes_max = match share {
            Some(_) => ANSWER_BYTES_MAX,
            None => SMALL_ANSWER_BYTES_MAX,
        };
        let (bytes, is_cold) = self.read_bodies(page, most, bytes_max, until).await?;
        for share in from_disk.iter_mut().chain(&mut share) {
            share.shrink_to(bytes);
        }
        page.share = share;
        if is_cold {
            let cost = Cost::of(page.messages.iter().map(|kept| &kept.message));
            let rate = admission.config().backlog_bytes_per_second;
            if let Some(due) =
                self.log()
                    .hub
                    .throttle
                    .pause(page.stream, cost, rate, Instant::now())
            {
                sleep_until(due.min(until)).await;
            }
        }
        Ok(())
    }

    /// Adds messages to `page` until one does not fit, was removed by retention, or is unreadable (the next call reports that error).
    /// Returns (the response size in bytes, whether any message came from disk).
    async fn read_bodies(
        &self,
        page: &mut StreamPage,
        most: usize,
        bytes_max: usize,
        until: Instant,
    ) -> Result<(usize, bool), Problem> {
        let mut browser = self.broker().browsed().browser(until);
        let (mut bytes, mut turn_at) = (ANSWER_SPARE_BYTES, TURN_BYTES);
        let mut looked = Vec::new().into_iter();
        while page.messages.len() < most && !page.is_at_end() && browser.bytes() < READ_BYTES_MAX {
            if looked.len() == 0 {
                looked = self
                    .look_ahead(page, most - page.messages.len())
                    .into_iter();
            }
            let Some(peeked) = looked.next() else { break };
            let copied = match browser
                .message(page.stream, peeked.offset, peeked.body)
                .await
            {
                Ok(Some(stored)) => Copied::of(stored),
                Err(not_read) if page.messages.is_empty() => return Err(not_read.into_problem()),
                Ok(None) | Err(_) => break,
            };
            let published = copied.exchange.len() + copied.routing_key.len();
            let with_it = bytes + answer_bytes(&copied.message, published, &peeked.deaths);
            if with_it > bytes_max && !page.messages.is_empty() {
                break;
            }
            (bytes, page.next_offset) = (with_it, peeked.offset.plus(1));
            page.messages.push(PeekedMessage::of(peeked, copied));
            if browser.bytes() >= turn_at {
                turn_at = browser.bytes() + TURN_BYTES;
                yield_now().await;
            }
        }
        Ok((bytes, browser.is_cold()))
    }

    /// Peeks at up to `most` messages that follow `page`. Returns none if retention has removed the next message.
    /// First moves the page past gaps and deleted messages, or past a part of them if they are very many.
    fn look_ahead(&self, page: &mut StreamPage, most: usize) -> Vec<Peeked> {
        self.replica().with_state(|state| {
            let (stream, only) = (page.stream, Some(MessageState::Kept));
            for _ in 0..DELETED_PASSED_MAX {
                page.next_offset = state
                    .past_gap(stream, page.next_offset)
                    .min(page.end_offset);
                if page.is_at_end() || !state.is_deleted(stream, page.next_offset) {
                    break;
                }
                page.next_offset = page.next_offset.plus(1);
            }
            let mut found = state.peek(stream, only, page.next_offset, most.min(LOOK_MESSAGES));
            if page.is_at_end()
                || found
                    .first()
                    .is_some_and(|first| first.offset != page.next_offset)
            {
                found.clear();
            }
            found.retain(|one| !state.is_deleted(stream, one.offset));
            found
        })
    }
}

impl StreamPage {
    fn is_at_end(&self) -> bool {
        self.next_offset >= self.end_offset
    }
}

fn created_again(request: &ReadStream<'_>) -> Problem {
    let (namespace, stream) = (namespace_or_default(request.namespace), request.stream);
    let message = format!(
        "stream `{stream}` of namespace `{namespace}` was deleted and created again, so its offsets have restarted; read it without `incarnation`"
    );
    Problem::new(Reason::QueueNotFound, message)
        .with("namespace", namespace)
        .with("queue", stream)
}

fn stream_id(text: &str) -> Result<Option<u64>, Problem> {
    if text.is_empty() {
        return Ok(None);
    }
    let id = u64::from_str_radix(text, 16)
        .ok()
        .filter(|_| text.len() == 16);
    let must = "the 16 hexadecimal digits that an earlier read returned";
    id.map(Some)
        .ok_or_else(|| Problem::invalid_field("stream_id", must))
}
