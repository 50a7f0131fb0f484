//! Rows of messages: runs, spans, and those that are parked.

use crate::data::history::DeathReason;
use crate::data::id::{BodyRef, MessageId, WallTime};

/// Neighbouring messages of one queue from one publish: message `k` has `first_message_id + k`
/// and `body.item + k`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Run {
    /// How many there were at first.
    pub count: u32,
    /// Id of the first.
    pub first_message_id: MessageId,
    /// Bytes of the first.
    pub body: BodyRef,
    /// When they were published.
    pub published_at: WallTime,
    /// Stored bytes of all `count` together.
    pub bytes: u64,
    /// They were put in several queues at once, which have their bytes in common.
    pub shared: bool,
}

/// Runs that follow each other at equal steps: run `k` is [`RunSeries::run`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunSeries {
    /// The first of them.
    pub first: Run,
    /// How many runs, at least 1.
    pub runs: u32,
    /// From the first id of one to that of the next; 0 if there is but one.
    pub id_step: u64,
    /// From the publish of one to that of the next, in their entry; 0 if there is but one.
    pub place_step: u32,
}

impl RunSeries {
    /// A run alone.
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

    /// Messages of all of them.
    #[must_use]
    pub fn messages(&self) -> u64 {
        u64::from(self.runs).saturating_mul(u64::from(self.first.count))
    }

    /// Bytes of the first `n` messages: each run's are shared evenly, and add up to all.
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

/// `part` of `whole` equal shares of `bytes`, rounded down.
pub(crate) fn share(bytes: u64, part: impl Into<u64>, whole: impl Into<u64>) -> u64 {
    let product = u128::from(bytes) * u128::from(part.into());
    product
        .checked_div(u128::from(whole.into()))
        .and_then(|share| u64::try_from(share).ok())
        .unwrap_or(0)
}

/// Neighbouring messages that have something in common, as the row of their chunk tells them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredSpan {
    /// Where it begins, from the chunk's first offset on.
    pub at: u8,
    /// How many messages, at least 1; they may go on beyond the chunk.
    pub count: u64,
    /// What they have in common; which number that is depends on the row's key.
    pub value: u64,
}

/// A message that was given up and stays in its queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ParkedRow {
    /// Why it was given up.
    pub reason: DeathReason,
    /// When it was given up; becomes the death's time once it moves.
    pub at: WallTime,
}
