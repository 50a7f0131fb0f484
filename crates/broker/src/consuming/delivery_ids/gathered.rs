//! Batches settlements into commands, and maps each range of a command back to the client's delivery ids or receipts.

use std::mem;

use bytes::Bytes;
use ticketrail_core::command::SettleRange;
use ticketrail_core::limits as core;
use ticketrail_core::outcome::SettleException;
use ticketrail_core::{Fate, Offset, SettleFate, SettleStatus};
use ticketrail_proto::error::Problem;

use super::frames::{Exception, Named};
use crate::consuming::reasons::FailureReasons;
use crate::input::limits;

/// Settlements that go to the log together.
#[derive(Debug, Default)]
pub(crate) struct Gathered {
    pub(super) settlements: usize,
    pub(super) ranges: Vec<SettleRange>,
    /// The failure reasons that the ranges refer to by index.
    pub(super) reasons: FailureReasons,
    /// Messages in the ranges.
    pub(crate) messages: u64,
    pub(super) redelivered: bool,
    pub(super) batch: Batch,
    pub(super) outputs: Outputs,
}

/// Settlements with a result or a traceback. They are not gathered with others, so that all keep their order.
#[derive(Debug, Default)]
pub(crate) struct Outputs {
    pub(crate) each: Vec<GatheredOutput>,
    /// The size of all outputs.
    pub(crate) bytes: usize,
    /// It has a part for each output.
    pub(crate) batch: Batch,
}

/// One lease, and the encoded output that ends it.
#[derive(Debug)]
pub(crate) struct GatheredOutput {
    pub(crate) range: SettleRange,
    pub(crate) stored: Bytes,
}

/// What is needed to answer the settlements of one command.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    /// The last settlement that this command completes; 0 if another command must follow.
    pub(super) through: u64,
    /// Settlement errors that were found before the command was proposed.
    pub(super) known: Vec<Exception>,
    /// For each range of the command, the client's settlement and deliveries that it came from.
    pub(super) parts: Vec<Part>,
}

/// Maps one range of a command back to the client's settlement and deliveries.
#[derive(Debug)]
pub(super) struct Part {
    pub(super) settlement: u64,
    pub(super) first_offset: u64,
    pub(super) named: PartNamed,
}

#[derive(Debug)]
pub(super) enum PartNamed {
    /// The id of the first delivery; the other ids are consecutive.
    FirstId(u64),
    /// One receipt per delivery.
    Receipts(Vec<Bytes>),
}

impl Gathered {
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.settlements == 0
    }

    /// Whether the batch has reached a limit, and must take no more settlements.
    pub(crate) fn is_full(&self) -> bool {
        self.settlements >= limits::SETTLEMENTS_TOGETHER_MAX
            || self.ranges.len() >= core::SETTLE_RANGES_MAX
            || self.outputs.each.len() >= limits::SETTLE_ITEMS_MAX
            || self.outputs.bytes >= limits::OUTPUTS_WAITING_BYTES_MAX
            // Limit the errors found so far too, since the answer lists every one.
            || self.batch.known.len() >= core::SETTLE_RANGES_MAX
            || self.messages >= limits::SETTLEMENT_MESSAGES_MAX
    }

    /// Whether a settlement with outputs, or one without, may follow those that are gathered.
    pub(crate) fn takes(&self, has_outputs: bool) -> bool {
        let is_same_kind = match has_outputs {
            true => self.ranges.is_empty(),
            false => self.outputs.each.is_empty(),
        };
        is_same_kind && !self.is_full()
    }

    /// Whether the current settlement exceeds its limits. The argument is the (ranges, messages) count from before it was added.
    pub(super) fn has_too_much_since(&self, (ranges, messages): (usize, u64)) -> bool {
        self.ranges.len() - ranges > limits::SETTLEMENT_RUNS_MAX
            || self.messages - messages > limits::SETTLEMENT_MESSAGES_MAX
    }

    /// Whether any of the settled messages had been delivered before, to any consumer.
    pub(crate) fn has_redelivered(&self) -> bool {
        self.redelivered
    }

    /// Takes the failure reasons that the ranges refer to. Call it after the last settlement has been added.
    pub(crate) fn take_reasons(&mut self) -> FailureReasons {
        mem::take(&mut self.reasons)
    }

    /// Takes the outputs, if there are any. Their answer then completes the settlements.
    pub(crate) fn take_outputs(&mut self) -> Option<Outputs> {
        if self.outputs.each.is_empty() {
            return None;
        }
        self.outputs.batch.through = mem::take(&mut self.batch.through);
        Some(mem::take(&mut self.outputs))
    }

    /// Splits the settlements into commands of the permitted size; none if nothing was gathered. A command without ranges
    /// need not go to the log.
    pub(crate) fn into_commands(self) -> Vec<(Batch, Vec<SettleRange>)> {
        let (mut ranges, mut batch) = (self.ranges, self.batch);
        let mut commands = Vec::new();
        while ranges.len() > core::SETTLE_RANGES_MAX {
            let rest = ranges.split_off(core::SETTLE_RANGES_MAX);
            let parts = batch.parts.split_off(core::SETTLE_RANGES_MAX);
            let first = Batch {
                parts: mem::replace(&mut batch.parts, parts),
                ..Batch::default()
            };
            commands.push((first, mem::replace(&mut ranges, rest)));
        }
        if batch.through > 0 || !ranges.is_empty() || !batch.known.is_empty() {
            commands.push((batch, ranges));
        }
        commands
    }
}

impl Batch {
    /// Records that the log has refused the output with this index.
    pub(crate) fn refuse_part(&mut self, index: u32, problem: Problem) {
        let part = &self.parts[index as usize];
        let named = part.names(Offset(part.first_offset), 1).into_iter();
        let is_told = self.known.len() < limits::SETTLEMENT_PROBLEMS_TOLD_MAX;
        self.known.extend(named.map(|named| Exception {
            settlement: part.settlement,
            named,
            status: SettleStatus::Invalid,
            problem: is_told.then(|| problem.clone()),
        }));
    }

    pub(super) fn refused(&self, exception: &SettleException) -> Vec<Exception> {
        let Some(part) = self.parts.get(exception.range as usize) else {
            return Vec::new();
        };
        let told = |named| Exception {
            settlement: part.settlement,
            named,
            status: exception.status,
            problem: None,
        };
        let names = part.names(exception.first_offset, exception.count);
        names.into_iter().map(told).collect()
    }

    pub(super) fn fates(&self, run: &SettleFate) -> impl Iterator<Item = (Named, Fate)> {
        let part = self.parts.get(run.range as usize);
        let names = part.map_or_else(Vec::new, |part| part.names(run.first_offset, run.count));
        names.into_iter().map(|named| (named, run.fate.clone()))
    }
}

impl Part {
    /// The delivery ids or receipts by which the client identified these messages of the range.
    fn names(&self, first_offset: Offset, count: u32) -> Vec<Named> {
        let skipped = first_offset.0 - self.first_offset;
        match &self.named {
            PartNamed::FirstId(id) => {
                let first = id + skipped;
                vec![Named::Ids(first, first + u64::from(count) - 1)]
            }
            PartNamed::Receipts(receipts) => {
                let receipts = receipts.iter().skip(skipped as usize).take(count as usize);
                receipts.cloned().map(Named::Receipt).collect()
            }
        }
    }
}
