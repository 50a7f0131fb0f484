use bytes::Bytes;
use ticketrail_core::outcome::SettleException;
use ticketrail_core::{Fate, FateKind, Fence, Offset, Position, SettleFate};
use ticketrail_proto::receipt::Receipt;

use super::*;

fn ack(first: u64, last: u64) -> DeliveryRange<'static> {
    DeliveryRange {
        first_delivery_id: first,
        last_delivery_id: last,
        kind: SettleKind::Ack,
        reason: "",
    }
}

/// Adds a settlement that has only id ranges, and no receipts.
fn gather(settlements: &mut Settlements, ranges: Vec<DeliveryRange<'_>>, gathered: &mut Gathered) {
    let ranges = ranges.into_iter().map(Ok);
    settlements.gather(ranges, std::iter::empty(), "settlement", gathered);
}

fn ids(exception: &Exception) -> (u64, u64) {
    match exception.named {
        Named::Ids(first, last) => (first, last),
        Named::Receipt(_) => panic!("{exception:?}"),
    }
}

/// The exceptions of a single settlement, and how many of its ranges go to the log.
fn alone(settlements: &mut Settlements, ranges: Vec<DeliveryRange<'_>>) -> (Vec<Exception>, usize) {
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

/// A stream that has sent deliveries `1..=count`, with gaps between all their offsets.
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
        fates: Vec::new(),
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
        reason: "",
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

#[test]
fn only_the_first_of_many_fates_are_answered() {
    let (mut settlements, mut gathered) = (scattered(1_500), Gathered::default());
    let reject = DeliveryRange {
        kind: SettleKind::Reject,
        ..ack(1, 1_500)
    };
    gather(&mut settlements, vec![reject], &mut gathered);
    let (batch, ranges) = gathered.into_commands().remove(0);
    let fate = Fate {
        kind: FateKind::Dropped,
        max_deliveries: 0,
        target: None,
    };
    let mut done = settled(vec![]);
    for (range, one) in (0..).zip(ranges) {
        done.fates.push(SettleFate {
            range,
            first_offset: one.first_offset,
            count: 1,
            fate: fate.clone(),
        });
    }
    let fates = settlements.answer(&batch, Some(&done)).fates;
    assert_eq!(fates[999..], [(Named::Ids(1_000, 1_000), fate)]);
}
