//! Rows of messages: runs, spans, and those that are parked.

use crate::data::history::DeathReason;
use crate::data::id::{BodyRef, MessageId, WallTime, saturating_u32};

/// Neighbouring messages of one queue from one publish: message `k` has `first_message_id + k`
/// and `body.item + k`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Run {
    /// How many messages the run had at first.
    pub count: u32,
    /// Id of the first message.
    pub first_message_id: MessageId,
    /// Where the first message's body is.
    pub body: BodyRef,
    /// When they were published.
    pub published_at: WallTime,
    /// The total stored bytes of all `count` messages.
    pub bytes: u64,
    /// Whether the messages were routed to several queues, which share their bodies.
    pub shared: bool,
}

impl Run {
    /// The id of the run's `k`-th message.
    pub(crate) fn id_at(&self, k: u64) -> MessageId {
        MessageId(self.first_message_id.0.saturating_add(k))
    }

    /// Where the body of the run's `k`-th message is.
    pub(crate) fn body_at(&self, k: u64) -> BodyRef {
        let item = self.body.item.saturating_add(saturating_u32(k));
        BodyRef { item, ..self.body }
    }
}

/// Consecutive runs whose message ids and log positions advance by constant steps. [`RunSeries::run`] returns the `k`-th run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunSeries {
    /// The first run.
    pub first: Run,
    /// How many runs, at least 1.
    pub runs: u32,
    /// The distance between the first ids of consecutive runs; 0 if there is only one run.
    pub id_step: u64,
    /// How many commands apart, within their log entry, the publishes of consecutive runs are; 0 if there is only one run.
    pub place_step: u32,
}

impl RunSeries {
    /// A series of one run.
    #[must_use]
    pub fn one(run: Run) -> Self {
        Self {
            first: run,
            runs: 1,
            id_step: 0,
            place_step: 0,
        }
    }

    /// The `k`-th run.
    #[must_use]
    pub fn run(&self, k: u32) -> Run {
        let mut run = self.first;
        let further = self.id_step.wrapping_mul(u64::from(k));
        run.first_message_id.0 = run.first_message_id.0.wrapping_add(further);
        let place = &mut run.body.position.place;
        *place = place.wrapping_add(self.place_step.wrapping_mul(k));
        run
    }

    /// The number of messages in all runs.
    #[must_use]
    pub fn messages(&self) -> u64 {
        u64::from(self.runs).saturating_mul(u64::from(self.first.count))
    }

    /// Bytes of the first `n` messages. A run's messages share its bytes evenly, and the shares add up to the total.
    #[must_use]
    pub fn bytes_before(&self, n: u64) -> u64 {
        let count = u64::from(self.first.count);
        let (Some(runs), Some(rest)) = (n.checked_div(count), n.checked_rem(count)) else {
            return 0;
        };
        let part = share(self.first.bytes, rest, count);
        self.first.bytes.saturating_mul(runs).saturating_add(part)
    }
}

/// Computes `bytes * part / whole`, rounded down.
pub(crate) fn share(bytes: u64, part: impl Into<u64>, whole: impl Into<u64>) -> u64 {
    let product = u128::from(bytes) * u128::from(part.into());
    product
        .checked_div(u128::from(whole.into()))
        .and_then(|share| u64::try_from(share).ok())
        .unwrap_or(0)
}

/// Neighbouring messages that share a value, as stored in the row of their chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredSpan {
    /// Where the span begins, relative to the chunk's first offset.
    pub at: u8,
    /// The number of messages, at least 1. The span may extend past the end of the chunk.
    pub count: u64,
    /// The shared value; its meaning depends on the row's key.
    pub value: u64,
}

/// A message that was given up and stays in its queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ParkedRow {
    /// Why it was given up.
    pub reason: DeathReason,
    /// When the message was given up. This time goes into its dead-letter history when it is moved.
    pub at: WallTime,
    /// Whether it may be dropped to keep the queue small.
    pub expendable: Expendable,
}

/// Whether a parked message may be dropped. A queue with a limit keeps only the newest [`crate::limits::UNROUTED_LETTERS_MAX`] that are
/// `Yes`. Those do not keep an idle queue, and do not count against the bounds for parked messages while the queue evicts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Expendable {
    /// It is kept.
    #[default]
    No,
    /// It expired or overflowed in a work queue with `rabbitmq_rules` and a limit, in state version 5 or later.
    IfUnrouted,
    /// The same, and it was found to have no route: its dead-letter queue was missing when it was given up, or its exchange routed it nowhere.
    Yes,
}
