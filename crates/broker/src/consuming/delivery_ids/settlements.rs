//! Settlements of a stream: from delivery ids and receipts to ranges of leases, and back. What is wrong in one of them is told with the
//! answers to the others.

use std::mem;

use bytes::Bytes;
use ticketrail_core::command::{SettleKind, SettleRange};
use ticketrail_core::outcome::SettleException;
use ticketrail_core::{Position, QueueId, SettleStatus, limits as core};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::receipt::Receipt;

use super::held::{DeliveryRun, Held};
use crate::consuming::settle::Settled;
use crate::input::limits;

/// What a stream has sent, and how far its settlements are.
#[derive(Debug)]
pub struct Settlements {
    queue: QueueId,
    /// The deliveries.
    pub held: Held,
    /// Settlements that came.
    came: u64,
    /// Settlements that are answered.
    through: u64,
}

/// Deliveries that are settled in the same way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeliveryRange {
    /// The first.
    pub first_delivery_id: u64,
    /// The last; of one alone the first again.
    pub last_delivery_id: u64,
    /// How their leases end or go on.
    pub kind: SettleKind,
}

/// A delivery that is settled by its receipt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReceiptItem {
    /// The receipt, as its client gave it.
    pub receipt: Bytes,
    /// What it says.
    pub lease: Receipt,
    /// How the lease ends or goes on.
    pub kind: SettleKind,
}

/// By what a client names deliveries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Named {
    /// By the first and the last of their numbers.
    Ids(u64, u64),
    /// By a receipt.
    Receipt(Bytes),
}

/// A part of a settlement that is wrong in itself, and why.
pub type Wrong = (Named, Problem);

/// Settlements that go to the log together.
#[derive(Debug, Default)]
pub struct Gathered {
    settlements: usize,
    ranges: Vec<SettleRange>,
    /// Messages in the ranges.
    messages: u64,
    redelivered: bool,
    batch: Batch,
}

/// What is needed to answer the settlements of one command.
#[derive(Debug, Default)]
pub struct Batch {
    /// The last settlement that is through with this command; 0 where a later one must follow.
    through: u64,
    /// What is known without the log.
    known: Vec<Exception>,
    /// For each range of the command: what it stands for.
    parts: Vec<Part>,
}

/// What a range of a command stands for.
#[derive(Debug)]
struct Part {
    settlement: u64,
    first_offset: u64,
    named: PartNamed,
}

#[derive(Debug)]
enum PartNamed {
    /// The id of the first delivery; the others follow.
    FirstId(u64),
    /// A receipt for each.
    Receipts(Vec<Bytes>),
}

/// What became of the settlements of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    /// All settlements up to this one are through; they are counted from 1.
    pub through_settlement: u64,
    /// Deliveries whose settlement was not OK.
    pub exceptions: Vec<Exception>,
    /// Commit position; `None` where there was nothing to ask the log.
    pub position: Option<Position>,
}

/// Deliveries whose settlement was not OK.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exception {
    /// The settlement that named them.
    pub settlement: u64,
    /// Which.
    pub named: Named,
    /// What.
    pub status: SettleStatus,
    /// What is wrong with the settlement, where it is `Invalid`; the first ones of many are told.
    pub problem: Option<Problem>,
}

impl Settlements {
    /// Of a stream on this queue.
    #[must_use]
    pub fn new(queue: QueueId) -> Self {
        Self {
            queue,
            held: Held::default(),
            came: 0,
            through: 0,
        }
    }

    /// Adds a settlement of ranges and receipts, which are read one after the other; their protocol calls it `field`. What is wrong is told in the
    /// answer, and the rest is done.
    pub fn gather(
        &mut self,
        ranges: impl ExactSizeIterator<Item = Result<DeliveryRange, Wrong>>,
        items: impl ExactSizeIterator<Item = Result<ReceiptItem, Wrong>>,
        field: &str,
        gathered: &mut Gathered,
    ) {
        self.came += 1;
        gathered.settlements += 1;
        gathered.batch.through = self.came;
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

    /// Notes what is wrong, for the answer.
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
        range: &DeliveryRange,
        is_full: bool,
        gathered: &mut Gathered,
    ) -> Result<(), Problem> {
        if is_full {
            let must = "without so many repetitions of the same deliveries";
            return Err(Problem::invalid_field("first_delivery_id", must));
        }
        let runs = self.runs(range);
        let runs = runs.ok_or_else(|| unknown_delivery(range, self.held.next_id()))?;
        forgotten(range, &runs, self.came, &mut gathered.batch.known);
        for run in &runs {
            let named = PartNamed::FirstId(run.first_id);
            self.add(run, range.kind, named, gathered);
        }
        Ok(())
    }

    fn add(&self, run: &DeliveryRun, kind: SettleKind, named: PartNamed, gathered: &mut Gathered) {
        gathered.batch.parts.push(Part {
            settlement: self.came,
            first_offset: run.first_offset.0,
            named,
        });
        gathered.messages += run.count;
        gathered.redelivered |= run.redelivered;
        gathered.ranges.push(SettleRange {
            queue: self.queue,
            first_offset: run.first_offset,
            count: u32::try_from(run.count).unwrap_or(u32::MAX),
            first_fence: run.first_fence,
            kind,
        });
    }

    /// Adds a delivery that is settled by its receipt, together with the one before it where they are neighbours.
    fn add_item(&mut self, item: ReceiptItem, gathered: &mut Gathered) {
        let ReceiptItem {
            receipt,
            lease,
            kind,
        } = item;
        // It may have come on an earlier stream, by a Receive, or out of a queue that had the name before: then nothing is known of it here.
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
            && (last.queue, last.kind) == (lease.queue, kind)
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
        self.add(&run, kind, named, gathered);
        if let Some(range) = gathered.ranges.last_mut() {
            range.queue = lease.queue;
        }
    }

    /// The leases of a range; `None` when one of its deliveries was never sent.
    fn runs(&mut self, range: &DeliveryRange) -> Option<Vec<DeliveryRun>> {
        let (first, last) = (range.first_delivery_id, range.last_delivery_id);
        self.held.leases(first, last, ends(range.kind))
    }

    /// The answer to the settlements of a command; `settled` is `None` where it had nothing to ask.
    pub fn answer(&mut self, batch: &Batch, settled: Option<&Settled>) -> Answer {
        self.through = self.through.max(batch.through);
        let refused = settled.into_iter().flat_map(|settled| &settled.exceptions);
        let refused = refused.flat_map(|exception| batch.refused(exception));
        Answer {
            through_settlement: self.through,
            exceptions: refused.chain(batch.known.iter().cloned()).collect(),
            position: settled.map(|settled| settled.position),
        }
    }
}

/// Whether a settlement ends a lease.
fn ends(kind: SettleKind) -> bool {
    !matches!(kind, SettleKind::Extend { .. })
}

/// What is wrong with a settlement of so many ranges and items.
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

impl Gathered {
    /// No more settlements are to be added.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.settlements >= limits::SETTLEMENTS_TOGETHER_MAX
            || self.ranges.len() >= core::SETTLE_RANGES_MAX
            // The answer names each of them.
            || self.batch.known.len() >= core::SETTLE_RANGES_MAX
            || self.messages >= limits::SETTLEMENT_MESSAGES_MAX
    }

    /// One settlement alone has named more than it may.
    fn has_too_much_since(&self, (ranges, messages): (usize, u64)) -> bool {
        self.ranges.len() - ranges > limits::SETTLEMENT_RUNS_MAX
            || self.messages - messages > limits::SETTLEMENT_MESSAGES_MAX
    }

    /// Whether they name a message that was delivered before, to whomever.
    #[must_use]
    pub fn has_redelivered(&self) -> bool {
        self.redelivered
    }

    /// As commands of the size that one may have; none where no settlement was gathered. One without ranges
    /// has nothing to ask.
    #[must_use]
    pub fn into_commands(self) -> Vec<(Batch, Vec<SettleRange>)> {
        let Self {
            settlements,
            mut ranges,
            mut batch,
            messages: _,
            redelivered: _,
        } = self;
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
        if settlements > 0 {
            commands.push((batch, ranges));
        }
        commands
    }
}

impl Batch {
    fn refused(&self, exception: &SettleException) -> Vec<Exception> {
        let Some(part) = self.parts.get(exception.range as usize) else {
            return Vec::new();
        };
        let told = |named| Exception {
            settlement: part.settlement,
            named,
            status: exception.status,
            problem: None,
        };
        let skipped = exception.first_offset.0 - part.first_offset;
        let count = u64::from(exception.count);
        match &part.named {
            PartNamed::FirstId(id) => {
                let first = id + skipped;
                vec![told(Named::Ids(first, first + count - 1))]
            }
            PartNamed::Receipts(receipts) => {
                let receipts = receipts.iter().skip(skipped as usize).take(count as usize);
                receipts.cloned().map(Named::Receipt).map(told).collect()
            }
        }
    }
}

/// The deliveries of a range that are in none of the runs.
fn forgotten(
    range: &DeliveryRange,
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

fn unknown_delivery(range: &DeliveryRange, next: u64) -> Problem {
    let (first, last) = (range.first_delivery_id, range.last_delivery_id);
    let known = match next {
        1 => "none was sent yet".to_owned(),
        next => format!("1..={} were sent", next - 1),
    };
    let field = "first_delivery_id";
    let message = format!("`{field}`: deliveries {first}..={last} are not on this stream; {known}");
    Problem::new(Reason::UnknownDelivery, message.clone()).field(field, message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_core::{Fence, Offset};

    fn ack(first: u64, last: u64) -> DeliveryRange {
        DeliveryRange {
            first_delivery_id: first,
            last_delivery_id: last,
            kind: SettleKind::Ack,
        }
    }

    /// Adds a settlement of ranges alone.
    fn gather(settlements: &mut Settlements, ranges: Vec<DeliveryRange>, gathered: &mut Gathered) {
        let ranges = ranges.into_iter().map(Ok);
        settlements.gather(ranges, std::iter::empty(), "settlement", gathered);
    }

    fn ids(exception: &Exception) -> (u64, u64) {
        match exception.named {
            Named::Ids(first, last) => (first, last),
            Named::Receipt(_) => panic!("{exception:?}"),
        }
    }

    /// What a settlement alone was told, and how many ranges of it go to the log.
    fn alone(settlements: &mut Settlements, ranges: Vec<DeliveryRange>) -> (Vec<Exception>, usize) {
        let mut gathered = Gathered::default();
        gather(settlements, ranges, &mut gathered);
        let mut asked = 0;
        let told = gathered.into_commands().into_iter().map(|(batch, ranges)| {
            asked += ranges.len();
            settlements
                .answer(&batch, Some(&settled(vec![])))
                .exceptions
        });
        (told.flatten().collect(), asked)
    }

    /// Ids 1..=count, of which no two are neighbours in their queue.
    fn scattered(count: u64) -> Settlements {
        let mut settlements = Settlements::new(QueueId(9));
        for k in 0..count {
            settlements.held.sent(Offset(2 * k), Fence(k + 1), 1);
        }
        settlements
    }

    fn settled(exceptions: Vec<SettleException>) -> Settled {
        Settled {
            position: Position { index: 5, place: 0 },
            exceptions,
        }
    }

    #[test]
    fn frames_go_together_and_exceptions_come_back_by_id() {
        let mut settlements = Settlements::new(QueueId(9));
        for k in 0..10 {
            settlements.held.sent(Offset(100 + k), Fence(50 + k), 1);
        }
        let mut gathered = Gathered::default();
        gather(&mut settlements, vec![ack(1, 4)], &mut gathered);
        gather(&mut settlements, vec![ack(7, 7), ack(8, 10)], &mut gathered);
        let mut commands = gathered.into_commands();
        let (batch, ranges) = commands.pop().unwrap();
        assert!(commands.is_empty());
        let found: Vec<_> = ranges
            .iter()
            .map(|r| (r.first_offset.0, r.count, r.first_fence.0))
            .collect();
        assert_eq!(found, [(100, 4, 50), (106, 1, 56), (107, 3, 57)]);
        let lost = SettleException {
            range: 2,
            first_offset: Offset(108),
            count: 2,
            status: SettleStatus::LeaseLost,
        };
        let told = settlements.answer(&batch, Some(&settled(vec![lost])));
        assert_eq!(told.through_settlement, 2);
        let exception = &told.exceptions[0];
        assert_eq!((exception.settlement, ids(exception)), (2, (9, 10)));
        assert_eq!(exception.status, SettleStatus::LeaseLost);
    }

    #[test]
    fn a_redelivered_message_is_told_from_its_neighbours() {
        let mut settlements = Settlements::new(QueueId(9));
        for (k, delivery_count) in [(0, 1), (1, 2), (2, 1)] {
            let (offset, fence) = (Offset(k), Fence(k + 1));
            settlements.held.sent(offset, fence, delivery_count);
        }
        let mut has_redelivered = |range| {
            let mut gathered = Gathered::default();
            gather(&mut settlements, vec![range], &mut gathered);
            gathered.has_redelivered()
        };
        assert!(!has_redelivered(ack(1, 1)));
        assert!(has_redelivered(ack(2, 3)));
        assert!(!has_redelivered(ack(3, 3)));
    }

    #[test]
    fn a_large_frame_is_several_commands_and_through_with_the_last() {
        let count = core::SETTLE_RANGES_MAX as u64 + 5;
        let mut settlements = scattered(count);
        let mut gathered = Gathered::default();
        gather(&mut settlements, vec![ack(1, count)], &mut gathered);
        assert!(gathered.is_full());
        let commands = gathered.into_commands();
        assert_eq!(
            commands
                .iter()
                .map(|(_, ranges)| ranges.len())
                .collect::<Vec<_>>(),
            [10_000, 5]
        );
        let through: Vec<_> = commands
            .iter()
            .map(|(batch, _)| {
                settlements
                    .answer(batch, Some(&settled(vec![])))
                    .through_settlement
            })
            .collect();
        assert_eq!(through, [0, 1]);
        let last = SettleException {
            range: 4,
            first_offset: Offset(2 * (count - 1)),
            count: 1,
            status: SettleStatus::NotFound,
        };
        assert_eq!(ids(&commands[1].0.refused(&last)[0]), (count, count));
    }

    #[test]
    fn what_is_forgotten_is_told_and_what_was_never_sent_is_refused() {
        let mut settlements = scattered(5_000);
        for id in 1..=5_000 {
            settlements.held.leases(id, id, true);
        }
        let mut gathered = Gathered::default();
        gather(&mut settlements, vec![ack(900, 910)], &mut gathered);
        let (batch, ranges) = gathered.into_commands().pop().unwrap();
        assert_eq!(ranges.len(), 6, "905..=910 are remembered");
        let told = settlements.answer(&batch, Some(&settled(vec![])));
        let exception = &told.exceptions[0];
        assert_eq!(ids(exception), (900, 904));
        assert_eq!(exception.status, SettleStatus::NotFound);

        let (told, asked) = alone(&mut settlements, vec![ack(5_001, 5_001), ack(4_999, 4_999)]);
        assert_eq!((told.len(), ids(&told[0]), asked), (1, (5_001, 5_001), 1));
        let problem = told[0].problem.clone().unwrap();
        assert_eq!(problem.reason(), Reason::UnknownDelivery);
        let field = "`settlement.ranges[0].first_delivery_id`";
        assert!(problem.message().starts_with(field), "{problem}");
    }

    #[test]
    fn receipts_settle_what_came_on_this_stream_and_on_others() {
        let mut settlements = Settlements::new(QueueId(9));
        for k in 0..4 {
            settlements.held.sent(Offset(10 + k), Fence(50 + k), 1);
        }
        let item = |queue, offset, fence| ReceiptItem {
            receipt: Bytes::from(format!("{offset}")),
            lease: Receipt {
                queue: QueueId(queue),
                offset: Offset(offset),
                fence: Fence(fence),
                queue_tag: 0,
            },
            kind: SettleKind::Ack,
        };
        let of_former_queue = item(2, 4, 50);
        let items = vec![
            item(9, 11, 51),
            item(9, 12, 52),
            item(9, 3, 7),
            of_former_queue,
        ];
        let mut gathered = Gathered::default();
        let items = items.into_iter().map(Ok);
        settlements.gather(std::iter::empty(), items, "settlement", &mut gathered);
        assert_eq!(settlements.held.unsettled(), 2);
        let (batch, ranges) = gathered.into_commands().pop().unwrap();
        let found: Vec<_> = ranges.iter().map(|r| (r.first_offset.0, r.count)).collect();
        assert_eq!(found, [(11, 2), (3, 1), (4, 1)]);
        let lost = SettleException {
            range: 0,
            first_offset: Offset(12),
            count: 1,
            status: SettleStatus::LeaseLost,
        };
        let told = settlements.answer(&batch, Some(&settled(vec![lost])));
        let receipt = Named::Receipt(Bytes::from_static(b"12"));
        assert_eq!(told.exceptions[0].named, receipt);
    }

    #[test]
    fn a_settlement_of_nothing_is_wrong_and_answered() {
        let mut settlements = scattered(1);
        let (told, asked) = alone(&mut settlements, vec![]);
        assert_eq!((told.len(), asked), (1, 0));
        assert_eq!(told[0].status, SettleStatus::Invalid);
    }

    #[test]
    fn what_is_wrong_is_answered_before_it_is_too_much_for_an_answer() {
        let mut settlements = scattered(1);
        let mut gathered = Gathered::default();
        let never_sent = vec![ack(2, 2); core::SETTLE_RANGES_MAX / 2];
        gather(&mut settlements, never_sent.clone(), &mut gathered);
        assert!(!gathered.is_full());
        gather(&mut settlements, never_sent, &mut gathered);
        assert!(gathered.is_full());
    }

    #[test]
    fn repetitions_of_a_long_run_are_bounded_too() {
        let mut settlements = Settlements::new(QueueId(9));
        for k in 0..50_000 {
            settlements.held.sent(Offset(k), Fence(k + 1), 1);
        }
        let range = DeliveryRange {
            kind: SettleKind::Extend { lease_ms: 1_000 },
            ..ack(1, 50_000)
        };
        assert_eq!(alone(&mut settlements, vec![range, range]).0, vec![]);
        let (told, _) = alone(&mut settlements, vec![range; 4]);
        assert_eq!(told.len(), 1);
        assert_eq!(told[0].status, SettleStatus::Invalid);
    }

    #[test]
    fn repetitions_are_bounded() {
        let mut settlements = scattered(1_000);
        let range = DeliveryRange {
            kind: SettleKind::Extend { lease_ms: 1_000 },
            ..ack(1, 1_000)
        };
        let (told, asked) = alone(&mut settlements, vec![range; 10_000]);
        assert!(asked <= limits::SETTLEMENT_RUNS_MAX + 1_000);
        let explained = told.iter().filter(|told| told.problem.is_some());
        assert_eq!(explained.count(), limits::SETTLEMENT_PROBLEMS_TOLD_MAX);
    }
}
