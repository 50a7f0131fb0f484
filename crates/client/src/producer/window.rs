//! What a producer has sent and not seen confirmed: pure bookkeeping, without a clock or a connection.
//!
//! The entries have consecutive sequences. Confirms take them from the front. A refusal stops the sending
//! until everything under way is decided, because the server refuses all that follows a refused message;
//! then either the same message is sent again, or it is given up and a filler, which no queue takes, gets its sequence.
//!
//! After a queue was full, few messages are sent at a time, and more with each accepted one: messages that do not fit would go through
//! the log in vain, at every retry.
//!
//! A sequence never passes from one message to another: a frame of a broken stream may still be on its way, and what it
//! holds would be stored again under another sequence. The filler also decides what became of the refused message, whose
//! refusal is reported only then: one of the two is stored, and the other never.

use std::collections::{BTreeMap, VecDeque};

use crate::error::Error;
use crate::publish::Published;
use ticketrail_api::v1::{self, publish_exception::Kind};

/// How many messages one frame holds at most, as servers allow by default.
const FRAME_MESSAGES_MAX: usize = 100;
/// How many bytes one frame holds, unless a single message is larger.
const FRAME_BYTES_MAX: usize = 192 * 1024;

/// The size of a message without its body that every node is sure to decode. The node itself reports its limits on headers and properties.
const BESIDE_BODY_MAX: usize = 1 << 20;

/// Refusals of one sequence after which no later one can succeed.
const FATAL: [&str; 4] = [
    "PRODUCER_FENCED",
    "UNKNOWN_PRODUCER",
    "SEQUENCE_REUSED",
    "OUT_OF_SEQUENCE",
];

/// The messages of a frame reach more queues together than one publish may.
const TOO_MANY_COPIES: &str = "TOO_MANY_COPIES";

#[derive(Debug)]
struct Entry<R> {
    item: v1::PublishItem,
    bytes: usize,
    reply: R,
    /// The message was sent on a stream that broke: it may have been stored.
    unsure: bool,
    /// Other messages had used up its frame's limit of copies. From then on it is the first of its frame.
    comes_first: bool,
    /// Why the message was given up. `item` is its filler.
    refusal: Option<Error>,
}

impl<R> Entry<R> {
    /// The error for a message so large that a node might not even read it.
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

    /// Puts a filler in the place of the message.
    fn give_up(&mut self, refusal: Error) {
        self.refusal = Some(refusal);
        // No queue has the empty name.
        self.item = v1::PublishItem {
            message: Some(v1::Message::default()),
            ..v1::PublishItem::default()
        };
        self.bytes = 0;
    }

    /// Whether the filler found its sequence taken: the message was stored after all.
    fn came_late(&self, error: &Error) -> bool {
        self.refusal.is_some() && error.reason() == "SEQUENCE_REUSED"
    }

    /// Derives the message's outcome from the outcome of its sequence.
    fn outcome(&mut self, decided: Result<Published, Error>) -> Result<Published, Error> {
        let Some(refusal) = self.refusal.take() else {
            return decided;
        };
        // A duplicate so old that its id is forgotten may be the message itself, not the filler.
        let filled = decided.is_ok_and(|filler| !filler.duplicate || filler.message_id != 0);
        Err(refusal.with_outcome_unknown(!filled))
    }
}

/// `R` is whatever waits for the answer to one message.
#[derive(Debug)]
pub(super) struct Window<R> {
    first: u64,
    entries: VecDeque<Entry<R>>,
    sent: usize,
    sent_bytes: usize,
    refused: Option<Error>,
    decided: u64,
    /// The most messages that may be under way: few after a queue was full.
    under_way_max: usize,
    /// The largest body that the node takes.
    body_max: usize,
    strict: bool,
}

/// What a confirm did.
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

    /// Numbers the messages from the sequence after this one. None may have been sent.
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

    /// Whether messages sent on this stream are still undecided.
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

    /// A new stream, on which bodies have up to `body_max` bytes: everything unconfirmed has to be sent again, and some of it
    /// may have been stored.
    pub(super) fn restart(&mut self, body_max: usize) {
        self.body_max = body_max;
        self.mark_sent_as_unsure();
        self.send_again();
        self.give_up_too_large(0);
    }

    /// Gives up messages that the node might not even read, without sending them. A strict producer ends when it reaches one.
    fn give_up_too_large(&mut self, from: usize) {
        let entries = self.entries.iter_mut().skip(from);
        for entry in entries.filter(|_| !self.strict) {
            if let Some(error) = entry.too_large(self.body_max) {
                entry.give_up(error);
            }
        }
    }

    fn mark_sent_as_unsure(&mut self) {
        // If the first message was denied and no earlier stream carried it, its sequence stays free. So no later message can be stored.
        let is_gap = |first: &Entry<R>| !first.unsure && first.refusal.is_none();
        let is_denied = self.refused.as_ref().is_some_and(Error::is_about_access);
        if is_denied && self.entries.front().is_some_and(is_gap) {
            return;
        }
        let sent = self.entries.iter_mut().take(self.sent);
        sent.for_each(|entry| entry.unsure |= entry.refusal.is_none());
    }

    /// The node confirmed all that it took: what is unconfirmed was surely not stored, and goes elsewhere.
    pub(super) fn not_taken(&mut self) {
        self.send_again();
    }

    /// The error that ends a strict producer whose next message is so large that the node might not even read it.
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
                // The refused message arrived late from a broken stream, so the log accepted this one.
                Ok(_) => behind.unsure |= behind.refusal.is_none(),
                // This message is invalid, whatever becomes of those before it.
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

/// The decisions of one confirm, by sequence.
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
