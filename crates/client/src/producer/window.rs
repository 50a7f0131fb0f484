//! A producer's window of unconfirmed messages: pure bookkeeping, without a clock or a connection.
//!
//! The entries have consecutive sequences, and confirms remove them from the front. A refusal pauses sending until every message in flight
//! is answered, because the server refuses everything after a refused message. The refused message is then either resent, or abandoned
//! and replaced by a *filler*: an empty message that goes to no queue and only uses up the sequence.
//!
//! After a queue was full, only a few messages are sent at a time, and the limit grows with each accepted one. Otherwise every retry
//! would write messages to the log only to have them refused.
//!
//! Messages are never renumbered: a frame from a broken stream may still arrive, and a renumbered message would then be stored twice.
//! For the same reason, a refusal is reported only once the filler is answered: the cluster stores either the original message
//! or its filler, never both.

use std::collections::{BTreeMap, VecDeque};

use crate::error::Error;
use crate::publish::Published;
use ticketrail_api::v1::{self, publish_exception::Kind};

/// How many messages one frame holds at most, as servers allow by default.
const FRAME_MESSAGES_MAX: usize = 100;
/// How many bytes one frame holds, unless a single message is larger.
const FRAME_BYTES_MAX: usize = 192 * 1024;

/// The size of a message, excluding its body, that every node can decode. The node itself enforces its limits on headers and properties.
const BESIDE_BODY_MAX: usize = 1 << 20;

/// The refusal reasons that end a producer, because no later message could succeed either.
const FATAL: [&str; 4] = [
    "PRODUCER_FENCED",
    "UNKNOWN_PRODUCER",
    "SEQUENCE_REUSED",
    "OUT_OF_SEQUENCE",
];

/// The refusal reason for a frame whose messages, taken together, are routed to more queues than one publish allows.
const TOO_MANY_COPIES: &str = "TOO_MANY_COPIES";

#[derive(Debug)]
struct Entry<R> {
    item: v1::PublishItem,
    bytes: usize,
    reply: R,
    /// The message was sent on a stream that broke: it may have been stored.
    unsure: bool,
    /// Whether the message must start a new frame, because earlier messages in its frame once caused it to fail with `TOO_MANY_COPIES`.
    comes_first: bool,
    /// The error, if the message was abandoned. `item` is then an empty filler that only uses up the sequence number.
    refusal: Option<Error>,
}

impl<R> Entry<R> {
    /// Returns an error if the message is so large that a node might fail to decode it.
    fn too_large(&self, body_max: usize) -> Option<Error> {
        let message = self.item.message.as_ref();
        let body = message.map_or(0, |message| message.body.len());
        let others = self.bytes - body;
        let (field, must) = if body > body_max {
            let must = format!("be up to {body_max} bytes, it has {body}");
            ("message.body", must)
        } else if others > BESIDE_BODY_MAX {
            let must =
                format!("have up to {BESIDE_BODY_MAX} bytes beside its body, it has {others}");
            ("message", must)
        } else {
            return None;
        };
        Some(Error::invalid("INVALID_FIELD", format!("`{field}` must {must}")).with_field(field))
    }

    /// Abandons the message, replacing it with an empty filler that only uses up its sequence number.
    fn give_up(&mut self, refusal: Error) {
        self.refusal = Some(refusal);
        // The empty routing key matches no queue, so the filler is stored nowhere.
        self.item = v1::PublishItem {
            message: Some(v1::Message::default()),
            ..v1::PublishItem::default()
        };
        self.bytes = 0;
    }

    /// Whether an abandoned message was stored after all, as shown by its empty filler failing with `SEQUENCE_REUSED`.
    fn came_late(&self, error: &Error) -> bool {
        self.refusal.is_some() && error.reason() == "SEQUENCE_REUSED"
    }

    /// Returns the result for the caller: `decided`, or the original refusal if the message was replaced by an empty filler.
    fn outcome(&mut self, decided: Result<Published, Error>) -> Result<Published, Error> {
        let Some(refusal) = self.refusal.take() else {
            return decided;
        };
        // A duplicate with id 0 is too old to identify. It may be the original message rather than its filler, so the outcome is unknown.
        let filled = decided.is_ok_and(|filler| !filler.duplicate || filler.message_id != 0);
        Err(refusal.with_outcome_unknown(!filled))
    }
}

/// A producer's unconfirmed messages, in sequence order. `R` is the handle that receives one message's result.
#[derive(Debug)]
pub(super) struct Window<R> {
    first: u64,
    entries: VecDeque<Entry<R>>,
    sent: usize,
    sent_bytes: usize,
    refused: Option<Error>,
    decided: u64,
    /// The maximum number of messages in flight. It drops when a queue is full, and grows with each accepted message.
    under_way_max: usize,
    /// The largest body that the node takes.
    body_max: usize,
    strict: bool,
}

/// What the producer should do after processing a confirm.
#[derive(Debug)]
pub(super) enum Progress {
    /// Sending may continue.
    Going,
    /// The server cannot take the first message now: send it again later.
    Later(Error),
    /// No message of this producer can be stored any more.
    Fatal(Error),
}

impl<R> Window<R> {
    /// The first message will have the sequence `first`. Strict means that a refusal ends the producer.
    pub(super) fn new(first: u64, strict: bool) -> Self {
        Self {
            first,
            entries: VecDeque::new(),
            sent: 0,
            sent_bytes: 0,
            refused: None,
            decided: first - 1,
            under_way_max: usize::MAX,
            body_max: usize::MAX,
            strict,
        }
    }

    /// Starts the numbering after `last_sequence`. Must be called before any message is sent.
    pub(super) fn continue_after(&mut self, last_sequence: u64) {
        self.first = self.first.max(last_sequence + 1);
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// The oldest unconfirmed message, behind which all others wait.
    pub(super) fn oldest(&self) -> Option<&v1::PublishItem> {
        self.entries.front().map(|entry| &entry.item)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Whether any message sent on this stream is still waiting for its answer.
    pub(super) fn is_waiting(&self) -> bool {
        self.sent > 0
    }

    pub(super) fn push(&mut self, item: v1::PublishItem, reply: R) {
        // The server counts the encoded size against a stream's credit.
        let message = item.message.as_ref().map_or(0, prost::Message::encoded_len);
        let bytes = message + item.routing_key.len() + item.exchange.len();
        self.entries.push_back(Entry {
            item,
            bytes,
            reply,
            unsure: false,
            comes_first: false,
            refusal: None,
        });
        self.give_up_too_large(self.entries.len() - 1);
    }

    /// Resets the window for a new stream, whose node accepts bodies of up to `body_max` bytes. All unconfirmed messages will be resent;
    /// those already sent are marked as possibly stored.
    pub(super) fn restart(&mut self, body_max: usize) {
        self.body_max = body_max;
        self.mark_sent_as_unsure();
        self.send_again();
        self.give_up_too_large(0);
    }

    /// Abandons, without sending them, the oversized messages from index `from` on. A strict producer instead ends when it reaches one.
    fn give_up_too_large(&mut self, from: usize) {
        let entries = self.entries.iter_mut().skip(from);
        for entry in entries.filter(|_| !self.strict) {
            if let Some(error) = entry.too_large(self.body_max) {
                entry.give_up(error);
            }
        }
    }

    fn mark_sent_as_unsure(&mut self) {
        // Nothing is in doubt if the first message was denied access and no earlier stream sent it: its sequence gap blocks all later ones.
        let is_gap = |first: &Entry<R>| !first.unsure && first.refusal.is_none();
        let is_denied = self.refused.as_ref().is_some_and(Error::is_about_access);
        if is_denied && self.entries.front().is_some_and(is_gap) {
            return;
        }
        let sent = self.entries.iter_mut().take(self.sent);
        sent.for_each(|entry| entry.unsure |= entry.refusal.is_none());
    }

    /// Queues the unconfirmed messages for resending, when they are known not to be stored because the node confirmed all that it accepted.
    pub(super) fn not_taken(&mut self) {
        self.send_again();
    }

    /// Returns an error if the next message to send is too large for the node. That error ends a strict producer.
    pub(super) fn too_large(&self) -> Option<Error> {
        let first = self.entries.front().filter(|_| self.sent == 0);
        first.and_then(|first| first.too_large(self.body_max))
    }

    fn send_again(&mut self) {
        self.sent = 0;
        self.sent_bytes = 0;
        self.refused = None;
        self.decided = self.first - 1;
    }

    /// How many messages the next frame would hold within the credit.
    pub(super) fn sendable(&self, credit_messages: usize, credit_bytes: usize) -> usize {
        if self.refused.is_some() {
            return 0;
        }
        let messages = credit_messages
            .min(self.under_way_max)
            .saturating_sub(self.sent)
            .min(FRAME_MESSAGES_MAX);
        let mut frame_bytes = 0;
        let fits = |(place, entry): &(usize, &Entry<R>)| {
            frame_bytes += entry.bytes;
            let alone = *place == 0;
            let in_frame = alone || frame_bytes <= FRAME_BYTES_MAX;
            let in_credit = self.sent_bytes + frame_bytes <= credit_bytes;
            let is_read = entry.too_large(self.body_max).is_none();
            is_read && in_frame && (in_credit || (alone && self.sent == 0))
        };
        self.entries
            .iter()
            .skip(self.sent)
            .take(messages)
            .enumerate()
            .take_while(fits)
            .count()
    }

    /// Takes the next `count` messages, which `sendable` has counted.
    pub(super) fn take_frame(&mut self, count: usize) -> v1::PublishBatch {
        let first_sequence = self.first + self.sent as u64;
        let entries = self.entries.iter().skip(self.sent).take(count);
        let mut bytes = 0;
        let items = entries
            .inspect(|entry| bytes += entry.bytes)
            .map(|entry| entry.item.clone())
            .collect();
        self.sent += count;
        self.sent_bytes += bytes;
        v1::PublishBatch {
            first_sequence,
            items,
        }
    }

    /// Removes the messages that a confirm decides, and passes each outcome to `answer`.
    pub(super) fn confirm(
        &mut self,
        confirm: v1::PublishConfirm,
        mut answer: impl FnMut(R, Result<Published, Error>),
    ) -> Progress {
        let last_sent = self.first + self.sent as u64 - 1;
        let through = confirm.through_sequence.min(last_sent);
        let mut decisions = Decisions::new(confirm);
        let first_decided = self.decided + 1;
        self.decided = self.decided.max(through);

        while self.sent > 0 && self.first <= through && self.refused.is_none() {
            match decisions.of(self.first) {
                Err(error) if !self.entries[0].came_late(&error) => self.refused = Some(error),
                decided => {
                    let mut entry = self.pop();
                    self.first += 1;
                    self.under_way_max = self.under_way_max.saturating_add(1);
                    let outcome = entry.outcome(decided);
                    answer(entry.reply, outcome);
                }
            }
        }
        for sequence in first_decided.max(self.first + 1)..=through {
            let behind = &mut self.entries[(sequence - self.first) as usize];
            match decisions.of(sequence) {
                // Accepted despite an earlier refusal: a copy of the refused message arrived late from a broken stream and closed the gap.
                Ok(_) => behind.unsure |= behind.refusal.is_none(),
                // Abandon an invalid message now: it would fail again whatever happens to the earlier ones.
                Err(error) if error.field().is_some() && !self.strict => behind.give_up(error),
                Err(_) => {}
            }
        }
        if self.decided < last_sent {
            return Progress::Going;
        }
        match self.refused.take() {
            None => Progress::Going,
            Some(error) => self.rewind(error),
        }
    }

    /// Handles the refusal of the window's first message, once all sent messages are decided.
    fn rewind(&mut self, error: Error) -> Progress {
        self.send_again();
        if error.is_retryable() {
            if error.waits_for_room() {
                self.under_way_max = 1;
            }
            return Progress::Later(error);
        }
        let may_give_up =
            !self.strict && !FATAL.contains(&error.reason()) && !error.is_about_access();
        let is_crowded = error.reason() == TOO_MANY_COPIES;
        match self.entries.front_mut() {
            Some(first) if is_crowded && !first.comes_first => first.comes_first = true,
            Some(first) if may_give_up && first.refusal.is_none() => first.give_up(error),
            _ => return Progress::Fatal(error),
        }
        Progress::Going
    }

    /// Fails all messages. The outcome is unknown only for those that were sent and got no answer.
    pub(super) fn fail(
        &mut self,
        error: &Error,
        mut answer: impl FnMut(R, Result<Published, Error>),
    ) {
        self.mark_sent_as_unsure();
        for entry in self.entries.drain(..) {
            let error = entry.refusal.unwrap_or_else(|| error.clone());
            answer(entry.reply, Err(error.with_outcome_unknown(entry.unsure)));
        }
    }

    fn pop(&mut self) -> Entry<R> {
        let entry = self
            .entries
            .pop_front()
            .expect("only entries that were sent are decided");
        self.sent -= 1;
        self.sent_bytes -= entry.bytes;
        entry
    }
}

/// The per-message results in one confirm frame, looked up by sequence.
struct Decisions {
    ranges: VecDeque<v1::ConfirmedRange>,
    exceptions: BTreeMap<u64, Kind>,
}

impl Decisions {
    fn new(confirm: v1::PublishConfirm) -> Self {
        let exceptions = confirm.exceptions.into_iter();
        Self {
            ranges: confirm.ranges.into(),
            exceptions: exceptions
                .filter_map(|one| Some((one.sequence, one.kind?)))
                .collect(),
        }
    }

    fn of(&mut self, sequence: u64) -> Result<Published, Error> {
        match self.exceptions.remove(&sequence) {
            Some(Kind::Refusal(refusal)) => Err(Error::from(&refusal)),
            Some(Kind::Result(result)) => Ok(Published {
                message_id: result.message_id,
                queues: result.queues,
                duplicate: result.duplicate,
                sequence,
                position: None,
            }),
            None => Ok(self.in_range(sequence)),
        }
    }

    fn in_range(&mut self, sequence: u64) -> Published {
        let over =
            |range: &v1::ConfirmedRange| range.first_sequence + u64::from(range.count) <= sequence;
        while self.ranges.front().is_some_and(over) {
            self.ranges.pop_front();
        }
        match self.ranges.front() {
            Some(range) if range.first_sequence <= sequence => Published {
                message_id: range.first_message_id + (sequence - range.first_sequence),
                queues: range.queues,
                duplicate: false,
                sequence,
                position: range.position,
            },
            _ => Published {
                sequence,
                ..Default::default()
            },
        }
    }
}

#[cfg(test)]
mod tests;
