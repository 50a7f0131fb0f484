//! Shows the messages of a queue without leasing them.

use std::future::ready;

use bytes::Bytes;
use prost::Message as _;
use ticketrail_core::view::Peeked;
use ticketrail_core::{LeaseTime, MessageId, MessageState, Offset, QueueId, Right, State};
use ticketrail_proto::error::Problem;
use ticketrail_proto::settings::duration;
use ticketrail_proto::{public, v1};
use tokio::time::Instant;

use super::group_type::refuse_positions;
use super::partition_offsets::PARTITION_OFFSET_BYTES;
use super::reader::{CALL_LOOKS, Found, PeekFilter, Reader};
use crate::bodies::Copied;
use crate::broker::Broker;
use crate::broker::authorized::AuthorizedBroker;
use crate::consuming::public::{arrived_by, corrected_from, death_records};
use crate::contents::filter::MessageFilter;
use crate::input::limits::{ANSWER_BYTES_MAX, ANSWER_SPARE_BYTES, FIELD_BYTES};
use crate::input::message::read_message;
use crate::input::names::QueueRef;
use crate::input::valid::{PageSize, Valid};
use crate::overload::Share;
use crate::runtime::half_way;

/// Messages that a `Peek` looks up at a time.
const PEEK_AT_ONCE: usize = 16;

/// Asks for a page of messages.
#[derive(Debug)]
pub struct PeekQuery<'a> {
    /// The queue or group.
    pub queue: QueueRef<'a>,
    /// The maximum number of messages.
    pub size: PageSize,
    /// Only messages in one of these states; empty: in any.
    pub states: Valid<Vec<MessageState>>,
    /// Only messages that match this filter.
    pub filter: MessageFilter,
    /// Only dead letters.
    pub dead_letters_only: bool,
    /// The offset at which to begin.
    pub from: Offset,
    /// Leaves the bodies out.
    pub without_bodies: bool,
}

/// Messages that fit into one answer.
#[derive(Debug)]
pub struct PeekPage {
    /// The matching messages, ordered by offset.
    pub messages: Vec<v1::PeekedMessage>,
    /// The offset at which to continue; `None` at the end.
    pub next: Option<Offset>,
    /// The page's share of the memory budget. Hold it until the client has received the messages.
    pub share: Option<Share>,
}

impl Valid<Vec<MessageState>> {
    /// Validates the states that a peek asks for, given as [`v1::MessageState`] numbers.
    ///
    /// # Errors
    /// A state is unknown, or two of the states cannot be combined.
    pub fn states(asked: &[i32]) -> Result<Self, Problem> {
        let mut states = Vec::new();
        for (place, &state) in asked.iter().enumerate() {
            let state = match v1::MessageState::try_from(state) {
                Ok(v1::MessageState::Ready) => MessageState::Ready,
                Ok(v1::MessageState::Delayed) => MessageState::Delayed,
                Ok(v1::MessageState::InFlight) => MessageState::InFlight,
                Ok(v1::MessageState::Parked) => MessageState::Parked,
                Ok(v1::MessageState::Kept) => MessageState::Kept,
                Ok(v1::MessageState::Unspecified) | Err(_) => {
                    let must = format!("READY, DELAYED, IN_FLIGHT, PARKED or KEPT, it is {state}");
                    return Err(Problem::invalid_field(format!("states[{place}]"), must));
                }
            };
            states.push(state);
        }
        states.sort_unstable();
        states.dedup();
        // A stream numbers its delayed messages separately from its kept ones, so one page cannot list both.
        if states.contains(&MessageState::Kept) && states.contains(&MessageState::Delayed) {
            let must = "without DELAYED where it has KEPT: a delayed message has no offset in its stream yet";
            return Err(Problem::invalid_field("states", must));
        }
        Ok(Self(states))
    }
}

/// The result of one bounded scan of a queue.
#[derive(Clone, Debug)]
pub struct PeekedPart {
    /// The matching messages, ordered by offset.
    pub messages: Vec<Peeked>,
    /// The offset at which to continue; `None` at the end. More may follow even if `messages` is short or empty.
    pub next: Option<Offset>,
}

/// A message that was read without a lease.
#[derive(Clone, Debug)]
pub struct PeekedMessage {
    /// The message's location and state.
    pub(crate) peeked: Peeked,
    /// The exchange that the message was published to; empty for the default exchange.
    pub exchange: String,
    /// The routing key that the message was published with.
    pub routing_key: String,
    /// The encoded `store.v1.StoredMessage`.
    pub message: Bytes,
    /// The lease time from which the remaining lease or delay is measured.
    lease_now: LeaseTime,
    /// Its place for Kafka's clients, if that was looked up.
    pub(crate) in_partition: Option<v1::PartitionOffset>,
}

impl PeekedMessage {
    /// The message's offset in its queue.
    #[must_use]
    pub fn offset(&self) -> Offset {
        self.peeked.offset
    }

    /// The message's id.
    #[must_use]
    pub fn id(&self) -> MessageId {
        self.peeked.message_id
    }

    /// The message as a client sees it.
    ///
    /// # Errors
    /// The stored bytes are no message.
    pub fn into_public(self, without_body: bool) -> Result<v1::PeekedMessage, Problem> {
        let (peeked, lease_now) = (self.peeked, self.lease_now);
        let corrected_from = corrected_from(&self.message);
        let mut message = read_message(self.message)?;
        let body_bytes = message.body.len();
        if without_body {
            message.body = Bytes::new();
        }
        let state = match peeked.state {
            MessageState::Ready => v1::MessageState::Ready,
            MessageState::Delayed => v1::MessageState::Delayed,
            MessageState::InFlight => v1::MessageState::InFlight,
            MessageState::Parked => v1::MessageState::Parked,
            MessageState::Kept => v1::MessageState::Kept,
        };
        let remaining = |due: LeaseTime| duration(due.0.saturating_sub(lease_now.0));
        let deaths = death_records(&peeked.deaths, &self.exchange, &self.routing_key);
        Ok(v1::PeekedMessage {
            state: state as i32,
            message_id: peeked.message_id.0,
            offset: peeked.offset.0,
            delivery_count: peeked.delivery_count,
            published_at: Some(public::timestamp(peeked.published_at)),
            position: Some(public::commit_position(peeked.body.position)),
            exchange: self.exchange,
            routing_key: self.routing_key,
            message: Some(message),
            body_bytes: body_bytes as u64,
            deaths,
            time_remaining: peeked
                .due
                .filter(|due| *due != LeaseTime::NEVER)
                .map(remaining),
            expires_at: peeked.expires_at.map(public::timestamp),
            redriven_by: peeked.redriven_by.map_or(0, |job| job.0),
            corrected_from,
            failures: peeked.failures.map(public::failures),
            arrived_by: arrived_by(&peeked.deaths),
            in_partition: self.in_partition,
        })
    }

    pub(crate) fn of(peeked: Peeked, copied: Copied) -> Self {
        Self {
            peeked,
            exchange: copied.exchange,
            routing_key: copied.routing_key,
            message: copied.message,
            lease_now: LeaseTime(0),
            in_partition: None,
        }
    }
}

impl AuthorizedBroker {
    /// A page of the messages of a queue. It skips a bounded number of messages that do not match, and changes nothing.
    ///
    /// # Errors
    /// No such namespace or queue; no leader in time; bytes that cannot be read here.
    pub async fn peek(&self, query: PeekQuery<'_>, deadline: Instant) -> Result<PeekPage, Problem> {
        let (namespace, name) = (query.queue.namespace(), &*query.queue.joined());
        let filter = PeekFilter {
            states: &query.states,
            messages: &query.filter,
            dead_letters_only: query.dead_letters_only,
        };
        // Check the permission before taking a share of the budget for answers.
        self.require(Right::Peek, namespace, name).await?;
        // This also covers the message that has been read while the page waits for its share.
        let _from_disk = self.admission().answer_from_disk(deadline).await?;
        let mut share: Option<Share> = None;
        let (mut messages, mut bytes, mut from) = (Vec::new(), ANSWER_SPARE_BYTES, query.from);
        let mut id = None;
        let next = 'page: loop {
            let count = PEEK_AT_ONCE.min(query.size.get() - messages.len());
            if count == 0 {
                break Some(from);
            }
            let queue = self.read_queue(Right::Peek, namespace, name, deadline, |_, view| {
                refuse_positions(&view).map(|()| view.id)
            });
            let (queue, broker) = (queue.await??, self.broker());
            id = Some(queue);
            let part = broker.scan(queue, filter, from, count, deadline).await?;
            let is_empty = part.messages.is_empty();
            for peeked in part.messages {
                let Some(found) = broker.peeked_message(queue, peeked, deadline).await? else {
                    continue;
                };
                let message = found.into_public(query.without_bodies)?;
                let with_it = bytes + message.encoded_len() + PARTITION_OFFSET_BYTES + FIELD_BYTES;
                if with_it > ANSWER_BYTES_MAX && !messages.is_empty() {
                    break 'page Some(Offset(message.offset));
                }
                bytes = with_it;
                if share.is_none() {
                    let size = ready(Ok(bytes));
                    share = self.admission().answer_of_size(size, deadline).await?;
                }
                messages.push(message);
            }
            match part.next {
                Some(next) if !is_empty => from = next,
                // Also end the page after a scan without matches, so that the client sees progress.
                end => break end,
            }
        };
        if let Some(id) = id {
            self.add_partitions(id, &mut messages).await;
        }
        if let Some(share) = &mut share {
            share.shrink_to(bytes);
        }
        Ok(PeekPage {
            messages,
            next,
            share,
        })
    }

    async fn add_partitions(&self, queue: QueueId, messages: &mut [v1::PeekedMessage]) {
        // A delayed message has no offset in its stream yet.
        let is_kept = |message: &v1::PeekedMessage| message.state() == v1::MessageState::Kept;
        let kept = Vec::from_iter(messages.iter_mut().filter(|message| is_kept(message)));
        let offsets = Vec::from_iter(kept.iter().map(|message| message.offset));
        let places = self.broker().partition_offsets(queue, &offsets).await;
        for (message, place) in kept.into_iter().zip(places) {
            message.in_partition = place;
        }
    }
}

impl Broker {
    /// Returns up to `limit` matching messages from an offset on, and skips a bounded number of others. Their bytes are not returned.
    ///
    /// # Errors
    /// Bytes that cannot be read here, where the filter asks for them.
    pub async fn scan(
        &self,
        queue: QueueId,
        filter: PeekFilter<'_>,
        from: Offset,
        limit: usize,
        deadline: Instant,
    ) -> Result<PeekedPart, Problem> {
        let until = half_way(deadline);
        let reader = Reader::new(self.browsed(), queue, filter, from, CALL_LOOKS, until);
        let mut reader = reader.for_few(limit);
        let mut messages = Vec::new();
        while messages.len() < limit {
            match reader.next().await {
                Some(Found::Fits(message)) => messages.push(message),
                Some(Found::Unreadable(_, unreadable)) => return Err(unreadable.into_problem()),
                None => break,
            }
        }
        let next = reader.rest_behind(from)?;
        Ok(PeekedPart { messages, next })
    }

    /// Reads the bytes of a peeked message; `None` if it is gone by now. The caller's right must already have been checked.
    ///
    /// # Errors
    /// This node cannot read the bytes, or the read timed out.
    pub(crate) async fn peeked_message(
        &self,
        queue: QueueId,
        peeked: Peeked,
        deadline: Instant,
    ) -> Result<Option<PeekedMessage>, Problem> {
        let (offset, body) = (peeked.offset, peeked.body);
        let found = self
            .browsed()
            .message(queue, offset, body, half_way(deadline));
        let found = found.await?;
        let lease_now = self.replica().with_state(State::lease_now);
        Ok(found.map(|copied| PeekedMessage {
            lease_now,
            ..PeekedMessage::of(peeked, copied)
        }))
    }
}
