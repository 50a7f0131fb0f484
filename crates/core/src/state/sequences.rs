//! What partitions remember of their idempotent producers. [`BatchSequence`] has the rules.

use alloc::collections::BTreeSet;
use alloc::vec;

use crate::collections::tracked::Tracked;
use crate::command::BatchSequence;
use crate::context::ApplyContext;
use crate::data::id::WallTime;
use crate::data::limits::{
    EXPIRIES_PER_ENTRY_MAX, SEQUENCE_BATCHES, SEQUENCE_MEMORY_MS, SEQUENCE_USE_STEP_MS,
    SEQUENCES_MAX,
};
use crate::data::outcome::Rejection;
use crate::data::partitions::{SequenceKey, SequenceLosses, SequenceRow, SequencedBatch};
use crate::data::version::FORGOTTEN_PRODUCERS;

#[derive(Default)]
pub(crate) struct Sequences {
    pub(crate) rows: Tracked<SequenceKey, SequenceRow>,
    by_use: BTreeSet<(WallTime, SequenceKey)>,
    pub(crate) losses: SequenceLosses,
}

impl Sequences {
    /// Returns the offset of a batch that is stored already, or `None` for the producer's next one.
    pub(crate) fn check(
        &self,
        key: SequenceKey,
        claim: &BatchSequence,
        count: u32,
        stream_created_at: Option<WallTime>,
        now: WallTime,
    ) -> Result<Option<u64>, Rejection> {
        let recreated_at = self.losses.stream_deleted_at.min(stream_created_at);
        let lost_through = self.losses.forgotten_through.max(recreated_at);
        let batches = match self.rows.get(&key) {
            None if Some(claim.began_at(now)) <= lost_through => return Ok(None),
            None if claim.first_sequence > 0 => return Err(Rejection::UnknownProducer),
            Some(row) if claim.epoch < row.epoch => {
                return Err(Rejection::ProducerFenced {
                    current_epoch: row.epoch,
                });
            }
            Some(row) if claim.epoch == row.epoch => row.batches.as_slice(),
            _ => &[],
        };
        let is_same = |batch: &&SequencedBatch| {
            (batch.first_sequence, batch.count) == (claim.first_sequence, count)
        };
        if let Some(stored) = batches.iter().find(is_same) {
            return Ok(Some(stored.offset));
        }
        let expected = batches.last().map_or(0, |last| {
            last.first_sequence.wrapping_add(last.count) % (1 << 31)
        });
        match claim.first_sequence == expected {
            true => Ok(None),
            false => Err(Rejection::OutOfSequence {
                expected: expected.into(),
            }),
        }
    }

    pub(crate) fn remember(
        &mut self,
        key: SequenceKey,
        epoch: u32,
        batch: SequencedBatch,
        context: &ApplyContext,
    ) {
        let now = context.wall_now;
        let used_at = WallTime(now.0 - now.0 % SEQUENCE_USE_STEP_MS);
        let Some(row) = self.rows.get_mut(&key) else {
            if self.rows.len() >= SEQUENCES_MAX {
                self.forget_first(context);
            }
            self.by_use.insert((used_at, key));
            self.rows.insert(
                key,
                SequenceRow {
                    epoch,
                    used_at,
                    batches: vec![batch],
                },
            );
            return;
        };
        let kept = if row.epoch == epoch {
            SEQUENCE_BATCHES - 1
        } else {
            0
        };
        row.batches.drain(..row.batches.len().saturating_sub(kept));
        row.batches.reserve_exact(1);
        row.batches.push(batch);
        if row.used_at != used_at {
            self.by_use.remove(&(row.used_at, key));
            self.by_use.insert((used_at, key));
        }
        (row.epoch, row.used_at) = (epoch, used_at);
    }

    /// Notes the sequence of a refused batch of an unknown producer. Its next batch could otherwise pass for the first one.
    pub(crate) fn expect(
        &mut self,
        key: SequenceKey,
        claim: &BatchSequence,
        context: &ApplyContext,
    ) {
        if context.has(FORGOTTEN_PRODUCERS) && self.rows.get(&key).is_none() {
            let empty = SequencedBatch {
                first_sequence: claim.first_sequence,
                count: 0,
                offset: 0,
            };
            self.remember(key, claim.epoch, empty, context);
        }
    }

    pub(crate) fn forget_due(&mut self, context: &ApplyContext) {
        let now = context.wall_now;
        for _ in 0..EXPIRIES_PER_ENTRY_MAX {
            match self.by_use.first() {
                Some((used_at, _)) if used_at.plus_ms(SEQUENCE_MEMORY_MS) <= now => {
                    self.forget_first(context)
                }
                _ => return,
            }
        }
    }

    fn forget_first(&mut self, context: &ApplyContext) {
        let Some((used_at, key)) = self.by_use.pop_first() else {
            return;
        };
        self.rows.remove(&key);
        if context.has(FORGOTTEN_PRODUCERS) {
            let last_use = used_at.plus_ms(SEQUENCE_USE_STEP_MS).min(context.wall_now);
            self.losses.forgotten_through = self.losses.forgotten_through.max(Some(last_use));
        }
    }

    pub(crate) fn note_deleted_stream(&mut self, context: &ApplyContext) {
        if context.has(FORGOTTEN_PRODUCERS) {
            self.losses.stream_deleted_at = Some(context.wall_now);
        }
    }

    pub(crate) fn load(&mut self, key: SequenceKey, row: SequenceRow) -> bool {
        self.by_use.insert((row.used_at, key));
        self.rows.load(key, row)
    }
}
