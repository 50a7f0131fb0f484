//! Translates a stream's settlements from delivery ids and receipts to ranges of leases, and their results back.
//! Invalid parts are reported in the same answer as the results of the valid ones.

use std::collections::BTreeSet;

use bytes::Bytes;
use ticketrail_core::command::{SettleKind, SettleRange};
use ticketrail_core::{QueueId, SettleStatus, limits as core};
use ticketrail_proto::error::{Problem, Reason};

use super::frames::{Answer, DeliveryRange, Exception, Named, ReceiptItem, Wrong};
use super::gathered::{Batch, Gathered, GatheredOutput, Part, PartNamed};
use super::held::{DeliveryRun, Held};
use crate::consuming::settle::Settled;
use crate::input::limits;

/// Tracks the deliveries sent on a `Consume` stream, and the progress of their settlements.
#[derive(Debug)]
pub(crate) struct Settlements {
    queue: QueueId,
    pub(crate) held: Held,
    /// The number of settlements received.
    came: u64,
    /// The number of settlements answered.
    through: u64,
}

impl Settlements {
    /// Creates the empty record of a stream on this queue.
    pub(crate) fn new(queue: QueueId) -> Self {
        Self {
            queue,
            held: Held::default(),
            came: 0,
            through: 0,
        }
    }

    /// Adds one settlement to `gathered`. `field` is its path in errors. Invalid parts are reported in the answer, and the others are
    /// settled.
    pub(crate) fn gather<'a>(
        &mut self,
        ranges: impl ExactSizeIterator<Item = Result<DeliveryRange<'a>, Wrong>>,
        items: impl ExactSizeIterator<Item = Result<ReceiptItem<'a>, Wrong>>,
        field: &str,
        gathered: &mut Gathered,
    ) {
        self.begin(gathered);
        if let Some(problem) = wrong_size(ranges.len(), items.len(), field) {
            return self.refuse((Named::Ids(0, 0), problem), gathered);
        }
        let already = (gathered.ranges.len(), gathered.messages);
        for (place, range) in ranges.enumerate() {
            let added = range.and_then(|range| {
                let is_full = gathered.has_too_much_since(already);
                self.add_range(&range, is_full, gathered)
                    .map_err(|problem| {
                        let named = Named::Ids(range.first_delivery_id, range.last_delivery_id);
                        (named, problem.inside(&format!("{field}.ranges[{place}]")))
                    })
            });
            if let Err(wrong) = added {
                self.refuse(wrong, gathered);
            }
        }
        for item in items {
            match item {
                Ok(item) => self.add_item(item, gathered),
                Err(wrong) => self.refuse(wrong, gathered),
            }
        }
    }

    /// Like [`Self::gather`], for a settlement with outputs: (delivery id, kind, failure reason, bytes to store). Their deliveries
    /// count as unsettled until [`Self::stored`], since the log may refuse an output.
    pub(crate) fn gather_outputs(
        &mut self,
        outputs: impl ExactSizeIterator<Item = Result<(u64, SettleKind, String, Bytes), Wrong>>,
        gathered: &mut Gathered,
    ) {
        self.begin(gathered);
        if !(1..=limits::SETTLE_ITEMS_MAX).contains(&outputs.len()) {
            let must = format!(
                "1..{} outputs, it has {}",
                limits::SETTLE_ITEMS_MAX,
                outputs.len()
            );
            return self.refuse(
                (
                    Named::Ids(0, 0),
                    Problem::invalid_field("outputs.outputs", must),
                ),
                gathered,
            );
        }
        for (place, output) in outputs.enumerate() {
            let added = output.and_then(|(id, kind, reason, stored)| {
                let range = DeliveryRange {
                    first_delivery_id: id,
                    last_delivery_id: id,
                    kind,
                    reason: &reason,
                };
                self.add_output(&range, stored, gathered)
                    .map_err(|problem| {
                        (
                            Named::Ids(id, id),
                            problem.inside(&format!("outputs.outputs[{place}].settlement")),
                        )
                    })
            });
            if let Err(wrong) = added {
                self.refuse(wrong, gathered);
            }
        }
    }

    fn add_output(
        &mut self,
        range: &DeliveryRange<'_>,
        stored: Bytes,
        gathered: &mut Gathered,
    ) -> Result<(), Problem> {
        let id = range.first_delivery_id;
        let runs = self.held.leases(id, id, false);
        let runs = runs.ok_or_else(|| unknown_delivery(range, self.held.next_id()))?;
        forgotten(range, &runs, self.came, &mut gathered.batch.known);
        if let Some(run) = runs.first() {
            gathered.redelivered |= run.redelivered;
            let (range, part) = self.range_of(
                run,
                range.kind,
                gathered.reasons.add(range.reason),
                PartNamed::FirstId(id),
            );
            gathered.outputs.batch.parts.push(part);
            gathered.outputs.bytes += stored.len();
            gathered.outputs.each.push(GatheredOutput { range, stored });
        }
        Ok(())
    }

    /// Records that the deliveries of these outputs are settled, except those that the log has refused.
    pub(crate) fn stored(&mut self, batch: &Batch) {
        let refused = BTreeSet::from_iter(batch.known.iter().filter_map(|it| match it.named {
            Named::Ids(id, _) => Some(id),
            Named::Receipt(_) => None,
        }));
        for part in &batch.parts {
            if let PartNamed::FirstId(id) = part.named
                && !refused.contains(&id)
            {
                self.held.leases(id, id, true);
            }
        }
    }

    fn begin(&mut self, gathered: &mut Gathered) {
        self.came += 1;
        gathered.settlements += 1;
        gathered.batch.through = self.came;
    }

    /// Records an invalid part of a settlement, to be reported in the answer.
    fn refuse(&self, (named, problem): Wrong, gathered: &mut Gathered) {
        let known = &mut gathered.batch.known;
        known.push(Exception {
            settlement: self.came,
            named,
            status: SettleStatus::Invalid,
            problem: (known.len() < limits::SETTLEMENT_PROBLEMS_TOLD_MAX).then_some(problem),
        });
    }

    fn add_range(
        &mut self,
        range: &DeliveryRange<'_>,
        is_full: bool,
        gathered: &mut Gathered,
    ) -> Result<(), Problem> {
        if is_full {
            let must = "free of excessive repetitions of the same deliveries";
            return Err(Problem::invalid_field("first_delivery_id", must));
        }
        let runs = self.runs(range);
        let runs = runs.ok_or_else(|| unknown_delivery(range, self.held.next_id()))?;
        forgotten(range, &runs, self.came, &mut gathered.batch.known);
        for run in &runs {
            let reason = gathered.reasons.add(range.reason);
            let named = PartNamed::FirstId(run.first_id);
            self.add(run, range.kind, reason, named, gathered);
        }
        Ok(())
    }

    fn add(
        &self,
        run: &DeliveryRun,
        kind: SettleKind,
        reason: Option<u16>,
        named: PartNamed,
        gathered: &mut Gathered,
    ) {
        let (range, part) = self.range_of(run, kind, reason, named);
        gathered.batch.parts.push(part);
        gathered.ranges.push(range);
        gathered.messages += run.count;
        gathered.redelivered |= run.redelivered;
    }

    fn range_of(
        &self,
        run: &DeliveryRun,
        kind: SettleKind,
        reason: Option<u16>,
        named: PartNamed,
    ) -> (SettleRange, Part) {
        let range = SettleRange {
            queue: self.queue,
            first_offset: run.first_offset,
            count: u32::try_from(run.count).unwrap_or(u32::MAX),
            first_fence: run.first_fence,
            kind,
            reason,
        };
        let part = Part {
            settlement: self.came,
            first_offset: run.first_offset.0,
            named,
        };
        (range, part)
    }

    /// Adds a delivery that is settled by receipt. Extends the previous range if the leases are consecutive.
    fn add_item(&mut self, item: ReceiptItem<'_>, gathered: &mut Gathered) {
        let ReceiptItem {
            receipt,
            lease,
            kind,
            reason,
        } = item;
        let reason = gathered.reasons.add(reason);
        // The delivery is unknown here if it came on an earlier stream, by `Receive`, or from a deleted queue of the same name.
        let known = match ends(kind) && lease.queue == self.queue {
            true => self.held.settled_by_receipt(lease.fence),
            false => None,
        };
        gathered.redelivered |= known.is_none_or(|run| run.redelivered);
        if let Some(last) = gathered.ranges.last_mut()
            && let Some(Part {
                settlement,
                named: PartNamed::Receipts(receipts),
                ..
            }) = gathered.batch.parts.last_mut()
            && *settlement == self.came
            && (last.queue, last.kind, last.reason) == (lease.queue, kind, reason)
            && last.first_offset.plus(u64::from(last.count)) == lease.offset
            && last.first_fence.0.checked_add(u64::from(last.count)) == Some(lease.fence.0)
        {
            last.count += 1;
            gathered.messages += 1;
            return receipts.push(receipt);
        }
        let run = DeliveryRun {
            first_id: 0,
            count: 1,
            first_offset: lease.offset,
            first_fence: lease.fence,
            redelivered: false,
        };
        let named = PartNamed::Receipts(vec![receipt]);
        self.add(&run, kind, reason, named, gathered);
        if let Some(range) = gathered.ranges.last_mut() {
            range.queue = lease.queue;
        }
    }

    /// The leases of a range; `None` when one of its deliveries was never sent.
    fn runs(&mut self, range: &DeliveryRange<'_>) -> Option<Vec<DeliveryRun>> {
        let (first, last) = (range.first_delivery_id, range.last_delivery_id);
        self.held.leases(first, last, ends(range.kind))
    }

    /// Builds the client's answer for one command's settlements. `settled` is `None` if nothing had to go to the log.
    pub(crate) fn answer(&mut self, batch: &Batch, settled: Option<&Settled>) -> Answer {
        self.through = self.through.max(batch.through);
        let refused = settled.into_iter().flat_map(|settled| &settled.exceptions);
        let refused = refused.flat_map(|exception| batch.refused(exception));
        let fates = settled.into_iter().flat_map(|settled| &settled.fates);
        let fates = fates.flat_map(|run| batch.fates(run));
        Answer {
            through_settlement: self.through,
            exceptions: refused.chain(batch.known.iter().cloned()).collect(),
            fates: fates.take(core::SETTLE_FATES_MAX).collect(),
            position: settled.map(|settled| settled.position),
        }
    }
}

/// Whether a settlement ends a lease.
fn ends(kind: SettleKind) -> bool {
    !matches!(kind, SettleKind::Extend { .. })
}

/// The error, if any, for a settlement with this number of ranges and items.
fn wrong_size(ranges: usize, items: usize, field: &str) -> Option<Problem> {
    let (ranges_max, items_max) = (core::SETTLE_RANGES_MAX, limits::SETTLE_ITEMS_MAX);
    let (name, must) = if ranges > ranges_max {
        (
            "ranges",
            format!("up to {ranges_max} ranges, it has {ranges}"),
        )
    } else if items > items_max {
        ("items", format!("up to {items_max} items, it has {items}"))
    } else if ranges + items == 0 {
        ("ranges", "given, or `items`".to_owned())
    } else {
        return None;
    };
    Some(Problem::invalid_field(format!("{field}.{name}"), must))
}

/// Adds `NotFound` exceptions to `forgotten` for the delivery ids in `range` that no run covers.
fn forgotten(
    range: &DeliveryRange<'_>,
    runs: &[DeliveryRun],
    settlement: u64,
    forgotten: &mut Vec<Exception>,
) {
    let mut next = range.first_delivery_id;
    let ends = runs
        .iter()
        .map(|run| (run.first_id, run.first_id + run.count));
    for (first, end) in ends.chain([(range.last_delivery_id + 1, 0)]) {
        if next < first {
            forgotten.push(Exception {
                settlement,
                named: Named::Ids(next, first - 1),
                status: SettleStatus::NotFound,
                problem: None,
            });
        }
        next = end;
    }
}

fn unknown_delivery(range: &DeliveryRange<'_>, next: u64) -> Problem {
    let (first, last) = (range.first_delivery_id, range.last_delivery_id);
    let known = match next {
        1 => "none was sent yet".to_owned(),
        next => format!("1..={} were sent", next - 1),
    };
    let field = "first_delivery_id";
    let message = format!(
        "`{field}`: deliveries {first}..={last} do not belong to this subscription; {known}"
    );
    Problem::new(Reason::UnknownDelivery, message.clone()).field(field, message)
}

#[cfg(test)]
mod tests;
