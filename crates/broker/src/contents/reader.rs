//! Scans a queue in order for matching messages. All code that shows or processes dead letters reads them here.
//! The state is locked only briefly each time, and the log is read only when the content of a message is needed.

use std::collections::VecDeque;
use std::time::Duration;

use ticketrail_core::command::{DELAY_QUEUE_PREFIX, Letter, MessageAt};
use ticketrail_core::filter::Fields;
use ticketrail_core::{
    DeadLetter, ExchangeType, JobId, MessageState, Offset, Peeked, QueueId, State,
};
use ticketrail_proto::error::Problem;
use ticketrail_proto::stored::{decode_message, field_values, header_value_of};
use ticketrail_proto::v1;
use ticketrail_raft::Replica;
use tokio::task::yield_now;
use tokio::time::Instant;

use super::death_headers;
use super::filter::MessageFilter;
use crate::bodies::{Bodies, Browser, NotRead, Unreadable};
use crate::input::limits::HEADER_VALUE_BYTES_MAX;
use crate::input::timing::timing;
use crate::publishing::extra_routing;

/// How many messages are examined per lock of the state. No entry is applied meanwhile.
pub(crate) const LOOK_MESSAGES: usize = 256;
/// The maximum number of batches of `LOOK_MESSAGES` per call: about 100,000 messages.
pub(crate) const CALL_LOOKS: usize = 400;
/// How long the leader waits for a disk read for one queue before it turns to other queues. The read continues in the background.
pub(crate) const TURN_WAIT_MAX: Duration = Duration::from_millis(100);
/// The maximum bytes of log entries that one reader reads, not counting the last entry.
pub(crate) const READ_BYTES_MAX: usize = 16 << 20;
/// A reader yields to other tasks after this many bytes.
pub(crate) const TURN_BYTES: usize = 256 << 10;
/// How many of a namespace's exchanges are checked to see if any routes by headers. With more exchanges, headers are assumed to be needed.
pub(crate) const EXCHANGES_LOOKED_MAX: usize = 1_000;

/// A bounded scan of a queue for the messages that match a filter.
pub(crate) struct Reader<'a> {
    replica: &'a Replica,
    browser: Browser<'a>,
    queue: QueueId,
    filter: PeekFilter<'a>,
    looked: VecDeque<Peeked>,
    /// The first offset that has not been examined yet.
    next: Option<Offset>,
    end: Offset,
    looks_left: usize,
    look_messages: usize,
    /// The byte count at which the reader next yields to other tasks.
    turn_at: usize,
    is_late: bool,
}

/// Which messages of a queue are looked at.
#[derive(Clone, Copy, Debug)]
pub struct PeekFilter<'a> {
    /// Only messages in one of these states; empty means any state.
    pub states: &'a [MessageState],
    /// Only messages that match this filter.
    pub messages: &'a MessageFilter,
    /// Only dead letters.
    pub dead_letters_only: bool,
}

/// One result of a scan.
pub(crate) enum Found {
    /// The message matches.
    Fits(Peeked),
    /// This node cannot read the message to see whether it matches.
    Unreadable(Peeked, Unreadable),
}

/// The parts of a message that an exchange needs for routing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct RoutingParts {
    /// Whether the message's original routing key is needed.
    pub(crate) routing_key: bool,
    pub(crate) headers: bool,
    /// Whether headers may add routing keys or a delay.
    pub(crate) extra: bool,
    /// Whether filters may read the message.
    pub(crate) fields: bool,
    /// The redrive whose target the message goes to. Without one, it goes to its queue's dead-letter exchange.
    pub(crate) redrive: Option<JobId>,
}

impl<'a> Reader<'a> {
    /// Starts at an offset of a queue. Examines a limited number of batches, and waits for the disk until `reads_until`.
    pub(crate) fn new(
        browsed: &'a Bodies,
        queue: QueueId,
        filter: PeekFilter<'a>,
        from: Offset,
        looks: usize,
        reads_until: Instant,
    ) -> Self {
        Self {
            replica: &browsed.replica,
            browser: browsed.browser(reads_until),
            queue,
            filter,
            looked: VecDeque::new(),
            next: Some(from),
            end: Offset(u64::MAX),
            looks_left: looks,
            look_messages: LOOK_MESSAGES,
            turn_at: TURN_BYTES,
            is_late: false,
        }
    }

    /// Stops the scan before `end`.
    pub(crate) fn until(self, end: Offset) -> Self {
        Self { end, ..self }
    }

    /// Hints that the caller wants at most this many messages.
    pub(crate) fn for_few(mut self, messages: usize) -> Self {
        let filter = self.filter;
        // If every examined message will match, there is no need to examine more.
        if filter.messages.fits_all() && (filter.states.is_empty() || !filter.dead_letters_only) {
            self.look_messages = messages.clamp(1, LOOK_MESSAGES);
        }
        self
    }

    /// Returns the next message; `None` at the end, or at this reader's limit. [`Self::rest`] says which.
    pub(crate) async fn next(&mut self) -> Option<Found> {
        loop {
            let read = self.browser.bytes();
            if read >= READ_BYTES_MAX || self.is_late {
                return None;
            }
            if read >= self.turn_at {
                self.turn_at = read + TURN_BYTES;
                yield_now().await;
            }
            let Some(message) = self.looked.pop_front() else {
                if !self.look() {
                    return None;
                }
                yield_now().await;
                continue;
            };
            if !self.filter.messages.fits(&message) {
                continue;
            }
            match self.fits_content(&message).await {
                Ok(true) => return Some(Found::Fits(message)),
                Ok(false) => {}
                Err(NotRead::Late | NotRead::Unavailable(_)) => self.end_before(message),
                Err(NotRead::Unreadable(unreadable)) => {
                    return Some(Found::Unreadable(message, unreadable));
                }
            }
        }
    }

    /// The offset at which to continue after the last message found; `None` at the end.
    pub(crate) fn rest(&self) -> Option<Offset> {
        let looked = self.looked.front();
        looked.map(|message| message.offset).or(self.next)
    }

    /// Whether the scan ended because a disk read timed out.
    pub(crate) fn is_late(&self) -> bool {
        self.is_late
    }

    /// Like [`Self::rest`], but fails if a disk timeout prevented any progress past `from`. The client would otherwise retry for ever.
    pub(crate) fn rest_behind(&self, from: Offset) -> Result<Option<Offset>, Problem> {
        match self.is_late && self.rest() == Some(from) {
            true => Err(NotRead::Late.into_problem()),
            false => Ok(self.rest()),
        }
    }

    /// Skips the messages before an offset.
    pub(crate) fn skip_to(&mut self, offset: Offset) {
        self.looked.retain(|message| message.offset >= offset);
        if self.looked.is_empty() {
            let next = self.next.map(|next| next.max(offset));
            self.next = next.filter(|next| *next < self.end);
        }
    }

    /// Builds the `Letter` for a found message, with the routing data in `asked`. Returns `None` if the message is gone or the disk read
    /// timed out; after a timeout, `rest` points at this message.
    pub(crate) async fn letter(
        &mut self,
        found: &Peeked,
        asked: RoutingParts,
    ) -> Result<Option<Letter>, Unreadable> {
        let mut letter = letter(MessageAt {
            queue: self.queue,
            offset: found.offset,
            message: found.message_id,
        });
        if asked == RoutingParts::default() {
            return Ok(Some(letter));
        }
        let browser = &mut self.browser;
        let stored = match browser.message(self.queue, found.offset, found.body).await {
            Ok(Some(stored)) => stored,
            Ok(None) => return Ok(None),
            Err(NotRead::Unreadable(unreadable)) => return Err(unreadable),
            Err(NotRead::Late | NotRead::Unavailable(_)) => {
                self.end_before(found.clone());
                return Ok(None);
            }
        };
        if asked.routing_key {
            letter.routing_key = stored.published_to().1;
        }
        if asked.extra
            && let Ok(message) = decode_message(stored.message.clone())
        {
            let add = |state: &State| add_extra(&mut letter, found, &message, state);
            self.replica.with_state(add);
        }
        let message = asked.fields.then(|| decode_message(stored.message.clone()));
        if asked.headers {
            let exchange = stored.published_to().0;
            letter.headers = browser.headers(found.body);
            // Letters go into the log at each try. No binding has such a long value, so only the header's presence matters.
            for (_, value) in &mut letter.headers {
                if value.len() > 2 * HEADER_VALUE_BYTES_MAX {
                    *value = Vec::new();
                }
            }
            let tells_deaths = |state: &State| {
                let queue = state.queue_by_id(letter.at.queue);
                queue.is_some_and(|queue| queue.settings.rabbitmq_rules)
            };
            if self.replica.with_state(tells_deaths) {
                death_headers::add(&mut letter.headers, &found.deaths, &exchange);
            }
        }
        if let Some(message) = message {
            let message = with_death_headers(message.unwrap_or_default(), &letter);
            let field = |field: &_| field_values(&message, field);
            let read = |state: &State| state.letter_fields(&letter, asked.redrive, &field);
            letter.fields = self.replica.with_state(read);
        }
        Ok(Some(letter))
    }

    fn end_before(&mut self, late: Peeked) {
        self.looked.push_front(late);
        self.is_late = true;
    }

    /// Fetches the next batch of messages from the state. Returns `false` if none are left, or the batch limit is reached.
    fn look(&mut self) -> bool {
        self.next = self
            .next
            .and_then(|next| self.filter.messages.first_from(next));
        let Some(from) = self.next.filter(|_| self.looks_left > 0) else {
            return false;
        };
        self.looks_left -= 1;
        let (queue, filter, end) = (self.queue, self.filter, self.end);
        let look = |state: &State| filter.look(state, queue, from, self.look_messages);
        let (looked, next) = self.replica.with_state(look);
        let looked = looked.into_iter();
        self.looked = looked.take_while(|message| message.offset < end).collect();
        self.next = next.filter(|next| *next < end);
        true
    }

    async fn fits_content(&mut self, message: &Peeked) -> Result<bool, NotRead> {
        let filter = self.filter.messages;
        if !filter.asks_for_content() {
            return Ok(true);
        }
        let (offset, body) = (message.offset, message.body);
        let Some(stored) = self.browser.message(self.queue, offset, body).await? else {
            return Ok(false);
        };
        let message = decode_message(stored.message.clone());
        let message = message.map_err(|error| {
            NotRead::Unreadable(Unreadable {
                index: body.position.index,
                why: error.to_string(),
            })
        })?;
        Ok(filter.fits_content(&message))
    }
}

/// Adds what the message's own headers and time to live mean on its way to its queue's dead-letter exchange.
fn add_extra(letter: &mut Letter, found: &Peeked, message: &v1::Message, state: &State) {
    let Some(queue) = state.queue_by_id(letter.at.queue) else {
        return;
    };
    let Some(target) = &queue.settings.dead_letter else {
        return;
    };
    let came_by = found.deaths.last().and_then(|last| last.left_by.as_ref());
    let new_key = target.routing_key.as_ref();
    let key = new_key.or(came_by.map(|route| &route.routing_key));
    let key = key.unwrap_or(&letter.routing_key);
    let keeps_keys = new_key.is_none() && *key == letter.routing_key;
    let route = (target.exchange.as_str(), key.as_str());
    letter.routing = extra_routing::of_letter(state, queue.namespace, route, keeps_keys, message);
    // A dead letter has lost its time to live, also if it was delayed afterwards.
    if queue.name.starts_with(DELAY_QUEUE_PREFIX) && found.deaths.len() <= 1 {
        let timing = timing(message.properties.as_ref());
        letter.ttl_ms = timing.ok().and_then(|timing| timing.ttl_ms);
    }
}

/// Filters see the headers that RabbitMQ adds to a dead letter, as bindings do.
fn with_death_headers(mut message: v1::Message, letter: &Letter) -> v1::Message {
    let added = letter
        .headers
        .iter()
        .filter(|(key, _)| key.starts_with("x-") && key.contains("-death-"));
    let added = added.map(|(key, value)| v1::Header {
        key: key.clone(),
        value: header_value_of(value),
        ..Default::default()
    });
    // Filters take the first header of a name.
    message.headers.splice(..0, added);
    message
}

/// A letter without routing key or headers, for when no exchange needs them.
pub(crate) fn letter(at: MessageAt) -> Letter {
    Letter {
        at,
        routing_key: String::new(),
        headers: Vec::new(),
        fields: Fields::new(),
        routing: None,
        ttl_ms: None,
    }
}

impl PeekFilter<'_> {
    /// Returns the candidates from an offset on, not yet matched against the message filter, and the offset at which to continue.
    fn look(
        &self,
        state: &State,
        queue: QueueId,
        from: Offset,
        limit: usize,
    ) -> (Vec<Peeked>, Option<Offset>) {
        let is_asked = |message: &Peeked| self.is_asked(message.state);
        if self.dead_letters_only {
            let (mut found, next) = state.dead_letters(queue, from, limit, LOOK_MESSAGES);
            found.retain(is_asked);
            return (found, next);
        }
        let peek = |only| state.peek(queue, only, from, limit);
        let mut found = match self.states {
            [] => peek(None),
            states => states.iter().flat_map(|only| peek(Some(*only))).collect(),
        };
        found.sort_unstable_by_key(|message| message.offset);
        found.dedup_by_key(|message| message.offset);
        let is_all = found.len() < limit;
        found.truncate(limit);
        let last = found.last().filter(|_| !is_all);
        let next = last.map(|message| message.offset.plus(1));
        found.retain(|message| !state.is_deleted(queue, message.offset));
        (found, next)
    }

    fn is_asked(&self, state: MessageState) -> bool {
        self.states.is_empty() || self.states.contains(&state)
    }
}

impl RoutingParts {
    /// What is needed to route dead letters to `target`.
    pub(crate) fn on_the_way_to(target: &DeadLetter, state: &State, namespace: &str) -> Self {
        if target.to_queue().is_some() {
            return Self::default();
        }
        let mut exchanges = state.exchanges(namespace, None);
        let first = Vec::from_iter(exchanges.by_ref().take(EXCHANGES_LOOKED_MAX));
        let has_more = exchanges.next().is_some();
        let fields = has_more || first.iter().any(|exchange| exchange.has_filters);
        Self {
            routing_key: target.routing_key.is_none(),
            headers: fields || first.iter().any(|it| it.kind == ExchangeType::Headers),
            fields,
            redrive: None,
            extra: false,
        }
    }
}
