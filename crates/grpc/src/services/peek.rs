use std::time::Duration;

use prost::Message as _;
use ticketrail_broker::limits::{ANSWER_BYTES_MAX, ANSWER_SPARE_BYTES};
use ticketrail_broker::{
    MessageFilter, On, PeekFilter, PeekedMessage, PeekedPart, check, corrected_from, death_records,
    read_message,
};
use ticketrail_core::view::{MessageState, Peeked};
use ticketrail_core::{LeaseTime, Offset, QueueId, Right, State};
use ticketrail_proto::error::Problem;
use ticketrail_proto::{public, v1};
use tokio::time::Instant;
use tonic::{Request, Response};

use super::consumer::Consumer;
use crate::call::{AnswerShare, admitted};
use crate::convert::{self, Checked, duration_to_proto};
use crate::limits;

impl Consumer {
    pub(super) async fn peek_page(
        &self,
        request: Request<v1::PeekRequest>,
    ) -> Checked<Response<v1::PeekResponse>> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let name = check::queue_or_group(&request.namespace, &request.queue, &request.group)?;
        let size = convert::page_size(request.page_size, limits::PEEK_PAGE_DEFAULT)?;
        let states = states(&request.states)?;
        let messages = MessageFilter::new(request.filter.clone())?;
        let filter = PeekFilter {
            states: &states,
            messages: &messages,
            dead_letters_only: request.dead_letters_only,
        };
        let tag = tag(&request, &name, &messages);
        let mut from = peek_from(&request, &tag)?;
        // Check the permission before taking a share of the budget for answers.
        let on = On::queue(&request.namespace, &name);
        broker.caller().require(Right::Peek, on).await?;
        let lease_now = broker.replica().with_state(State::lease_now);
        let _from_disk = broker.admission().answer_from_disk(deadline).await?;
        let mut share = broker.admission().answer(deadline).await?;
        let mut page = Page {
            messages: Vec::new(),
            bytes: ANSWER_SPARE_BYTES,
            without_bodies: request.without_bodies,
        };
        let next = loop {
            let count = limits::PEEK_AT_ONCE.min(size - page.messages.len());
            if count == 0 {
                break Some(from);
            }
            let part = broker.peek(&request.namespace, &name, filter, from, count, deadline);
            let PeekedPart {
                queue,
                messages,
                next,
            } = part.await?;
            let is_empty = messages.is_empty();
            let read = self.read(queue, messages, lease_now, &mut page, deadline);
            if let Some(too_much) = read.await? {
                break Some(too_much);
            }
            match next {
                Some(next) if !is_empty => from = next,
                // If nothing matches for a long stretch, the client still sees progress.
                end => break end,
            }
        };
        share.shrink_to(page.bytes);
        let next_page_token = next.map(|from| format!("{tag}:{from}"));
        let answer = v1::PeekResponse {
            messages: page.messages,
            next_page_token: next_page_token.unwrap_or_default(),
        };
        Ok(AnswerShare::with(answer, Some(share)))
    }

    /// Reads messages onto a page; returns the first one that does not fit.
    async fn read(
        &self,
        queue: QueueId,
        messages: Vec<Peeked>,
        lease_now: LeaseTime,
        page: &mut Page,
        deadline: Instant,
    ) -> Checked<Option<Offset>> {
        for peeked in messages {
            let offset = peeked.offset;
            let message = self.0.broker.peeked_message(queue, peeked, deadline);
            if let Some(message) = message.await?
                && !page.add(message, lease_now)?
            {
                return Ok(Some(offset));
            }
        }
        Ok(None)
    }
}

/// The states that are asked for; none is any.
fn states(asked: &[i32]) -> Checked<Vec<MessageState>> {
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
    // The delayed messages of a stream are numbered apart, so one page cannot have both.
    if states.contains(&MessageState::Kept) && states.contains(&MessageState::Delayed) {
        let must =
            "without DELAYED where it has KEPT: a delayed message has no offset in its stream yet";
        return Err(Problem::invalid_field("states", must));
    }
    Ok(states)
}

/// Ties a page token to its queue and filter.
fn tag(request: &v1::PeekRequest, name: &str, messages: &MessageFilter) -> String {
    let mut states = request.states.clone();
    states.sort_unstable();
    states.dedup();
    let mut asked = format!("{:?}/{}", states, request.without_bodies);
    // Without them a token is that of release 0.1.0, so that pages go on while a cluster is upgraded.
    if request.dead_letters_only || request.filter.is_some() {
        let filter = convert::filter_tag(messages);
        asked += &format!("/{}/{filter}", request.dead_letters_only);
    }
    convert::page_tag(&request.namespace, name, &asked)
}

fn peek_from(request: &v1::PeekRequest, tag: &str) -> Checked<Offset> {
    if request.page_token.is_empty() {
        return Ok(Offset(request.from_offset));
    }
    if request.from_offset != 0 {
        return Err(Problem::invalid_field(
            "from_offset",
            "0 together with `page_token`",
        ));
    }
    let from = request.page_token.split_once(':');
    let from = from.filter(|(found, _)| *found == tag);
    let from = from.and_then(|(_, from)| from.parse().ok());
    from.map(Offset).ok_or_else(convert::bad_token)
}

struct Page {
    messages: Vec<v1::PeekedMessage>,
    /// The size of the answer so far.
    bytes: usize,
    without_bodies: bool,
}

impl Page {
    /// Adds a message if it fits, or if the page is empty.
    fn add(&mut self, found: PeekedMessage, lease_now: LeaseTime) -> Checked<bool> {
        let mut message = peeked_to_proto(found, lease_now)?;
        if self.without_bodies
            && let Some(message) = &mut message.message
        {
            message.body = bytes::Bytes::new();
        }
        let bytes = message.encoded_len() + limits::FIELD_BYTES;
        if self.bytes + bytes > ANSWER_BYTES_MAX && !self.messages.is_empty() {
            return Ok(false);
        }
        self.bytes += bytes;
        self.messages.push(message);
        Ok(true)
    }
}

/// A message as a client sees it.
pub(super) fn peeked_to_proto(
    found: PeekedMessage,
    lease_now: LeaseTime,
) -> Checked<v1::PeekedMessage> {
    let PeekedMessage {
        peeked,
        exchange,
        routing_key,
        message,
    } = found;
    let corrected_from = corrected_from(&message);
    let message = read_message(message)?;
    let body_bytes = message.body.len();
    let state = match peeked.state {
        MessageState::Ready => v1::MessageState::Ready,
        MessageState::Delayed => v1::MessageState::Delayed,
        MessageState::InFlight => v1::MessageState::InFlight,
        MessageState::Parked => v1::MessageState::Parked,
        MessageState::Kept => v1::MessageState::Kept,
    };
    let remaining = |due: LeaseTime| Duration::from_millis(due.0.saturating_sub(lease_now.0));
    let deaths = death_records(&peeked.deaths, &exchange, &routing_key);
    Ok(v1::PeekedMessage {
        state: state as i32,
        message_id: peeked.message_id.0,
        offset: peeked.offset.0,
        delivery_count: peeked.delivery_count,
        published_at: Some(convert::timestamp(peeked.published_at)),
        position: Some(convert::commit_position(peeked.body.position)),
        exchange,
        routing_key,
        message: Some(message),
        body_bytes: body_bytes as u64,
        deaths,
        time_remaining: peeked.due.map(|due| duration_to_proto(remaining(due))),
        expires_at: peeked.expires_at.map(convert::timestamp),
        redriven_by: peeked.redriven_by.map_or(0, |job| job.0),
        corrected_from,
        failures: peeked.failures.map(public::failures),
    })
}
