use super::*;
use crate::data::convert;
use bytes::Bytes;
use std::time::Duration;

fn delivery(delivery_id: u64, receipt: &str) -> v1::Delivery {
    v1::Delivery {
        delivery_id,
        receipt: Bytes::copy_from_slice(receipt.as_bytes()),
        ..Default::default()
    }
}

fn opened(deliveries: &[(u64, &str)]) -> Ledger {
    let mut ledger = Ledger::default();
    ledger.stream_opened(false);
    give(&mut ledger, deliveries);
    ledger
}

fn give(ledger: &mut Ledger, deliveries: &[(u64, &str)]) {
    let deliveries = deliveries
        .iter()
        .map(|(id, receipt)| delivery(*id, receipt));
    deliver(ledger, deliveries);
}

fn deliver(ledger: &mut Ledger, deliveries: impl IntoIterator<Item = v1::Delivery>) {
    let now = Instant::now();
    let deliveries = deliveries.into_iter().map(|one| Delivery::new(one, now));
    ledger.deliver(deliveries.collect(), now);
}

fn ack(ledger: &mut Ledger, taken: &(Key, Delivery)) -> oneshot::Receiver<Result<SettleOutcome>> {
    let (reply, answer) = oneshot::channel();
    let receipt = taken.1.receipt().clone();
    let asker = Asker::Caller(reply);
    ledger.settle_soon(PendingSettlement::new(
        taken.0,
        receipt,
        Settlement::Ack,
        asker,
    ));
    answer
}

fn frame(ledger: &mut Ledger) -> Vec<(u64, u64)> {
    let ranges = ledger.next_frame();
    ranges
        .iter()
        .map(|range| (range.first_delivery_id, range.last_delivery_id))
        .collect()
}

fn settled(through_settlement: u64, exceptions: &[(u64, u64, u64)]) -> v1::ConsumeSettled {
    let exceptions = exceptions
        .iter()
        .map(|&(settlement, first, last)| v1::SettleException {
            settlement,
            first_delivery_id: first,
            last_delivery_id: last,
            outcome: SettleOutcome::LeaseLost.into(),
            ..Default::default()
        });
    v1::ConsumeSettled {
        through_settlement,
        exceptions: exceptions.collect(),
        ..Default::default()
    }
}

#[test]
fn answers_are_cumulative_and_exceptions_find_their_delivery() {
    let mut ledger = opened(&[(1, "a"), (2, "b"), (3, "c")]);
    let taken: Vec<_> = std::iter::from_fn(|| ledger.take()).collect();
    let mut a = ack(&mut ledger, &taken[0]);
    let mut b = ack(&mut ledger, &taken[1]);
    assert_eq!(frame(&mut ledger), [(1, 2)]);
    let mut c = ack(&mut ledger, &taken[2]);
    assert_eq!(frame(&mut ledger), [(3, 3)]);
    ledger.settled(settled(2, &[(1, 2, 2)]));
    assert_eq!(a.try_recv().unwrap().unwrap(), SettleOutcome::Ok);
    assert_eq!(b.try_recv().unwrap().unwrap(), SettleOutcome::LeaseLost);
    assert_eq!(c.try_recv().unwrap().unwrap(), SettleOutcome::Ok);
    assert!(!ledger.is_waiting() && ledger.leases.iter().next().is_none());
}

#[test]
fn after_a_broken_stream_the_unanswered_goes_by_receipt() {
    let mut ledger = opened(&[(1, "a"), (2, "b")]);
    let a = ledger.take().unwrap();
    let _answer = ack(&mut ledger, &a);
    frame(&mut ledger);
    ledger.stream_broke();
    let call = ledger.next_call().unwrap();
    assert_eq!(
        call.items,
        [(a.1.receipt().clone(), Settlement::Ack, String::new())]
    );
}

#[test]
fn a_reason_goes_with_its_settlement_on_the_stream_and_again_by_receipt() {
    let mut ledger = opened(&[(1, "a")]);
    let (key, delivery) = ledger.take().unwrap();
    let receipt = delivery.receipt().clone();
    let reject = PendingSettlement::new(key, receipt, Settlement::Reject, Asker::None);
    ledger.settle_soon(reject.because("no gas"));
    assert_eq!(ledger.next_frame()[0].failure_reason, "no gas");
    ledger.stream_broke();
    assert_eq!(ledger.next_call().unwrap().items[0].2, "no gas");
}

#[test]
fn a_resumed_session_gives_known_leases_new_places_and_shows_them_once() {
    let mut ledger = opened(&[(1, "a"), (2, "b"), (3, "c")]);
    let a = ledger.take().unwrap();
    ledger.stream_broke();
    ledger.stream_opened(true);
    give(&mut ledger, &[(1, "b"), (2, "a"), (3, "new")]);
    let rest: Vec<_> = std::iter::from_fn(|| ledger.take()).collect();
    let receipts: Vec<_> = rest
        .iter()
        .map(|(_, one)| one.receipt().as_bytes().clone())
        .collect();
    assert_eq!(receipts, ["b", "c", "new"]);
    let _answer = ack(&mut ledger, &a);
    assert_eq!(frame(&mut ledger), [(2, 2)]);
}

#[test]
fn without_its_session_the_buffer_is_dropped_and_the_taken_goes_by_receipt() {
    let mut ledger = opened(&[(1, "a"), (2, "b")]);
    let a = ledger.take().unwrap();
    ledger.stream_broke();
    ledger.stream_opened(false);
    assert!(ledger.take().is_none());
    let _answer = ack(&mut ledger, &a);
    assert!(frame(&mut ledger).is_empty());
    assert_eq!(ledger.next_call().unwrap().items.len(), 1);
    give(&mut ledger, &[(1, "b")]);
    assert!(
        ledger.take().is_some(),
        "a new grant of the same message is shown"
    );
}

#[test]
fn a_settled_lease_that_is_sent_again_is_settled_again_and_not_shown() {
    let mut ledger = opened(&[(1, "a")]);
    let a = ledger.take().unwrap();
    let _answer = ack(&mut ledger, &a);
    frame(&mut ledger);
    ledger.settled(settled(1, &[]));
    ledger.stream_broke();
    ledger.stream_opened(true);
    give(&mut ledger, &[(1, "a"), (2, "b")]);
    assert_eq!(ledger.take().unwrap().1.receipt().as_bytes(), "b");
    assert!(ledger.take().is_none());
    assert_eq!(frame(&mut ledger), [(1, 1)]);
}

#[test]
fn a_call_that_reached_nobody_keeps_its_lease_and_settles_on_the_next_stream() {
    let mut ledger = opened(&[(1, "a")]);
    let a = ledger.take().unwrap();
    ledger.stream_broke();
    let mut answer = ack(&mut ledger, &a);
    let call = ledger.next_call().unwrap();
    ledger.call_again(call.number);
    assert!(answer.try_recv().is_err(), "nothing is known yet");
    ledger.stream_opened(true);
    give(&mut ledger, &[(1, "a"), (2, "b")]);
    assert_eq!(ledger.take().unwrap().1.receipt().as_bytes(), "b");
    assert!(ledger.take().is_none(), "done work is not handed out");
    assert!(ledger.next_call().is_none());
    assert_eq!(frame(&mut ledger), [(1, 1)]);
    ledger.settled(settled(1, &[]));
    assert_eq!(answer.try_recv().unwrap().unwrap(), SettleOutcome::Ok);
}

#[test]
fn the_outcomes_of_a_call_find_who_asked() {
    let mut ledger = opened(&[(1, "a"), (2, "b")]);
    let taken: Vec<_> = std::iter::from_fn(|| ledger.take()).collect();
    ledger.stream_broke();
    let mut a = ack(&mut ledger, &taken[0]);
    let mut b = ack(&mut ledger, &taken[1]);
    let call = ledger.next_call().unwrap();
    let outcomes = [SettleOutcome::Ok, SettleOutcome::LeaseLost];
    let answers = outcomes.into_iter().map(Settled::without_fate);
    ledger.called(call.number, Ok(answers.collect()));
    assert_eq!(a.try_recv().unwrap().unwrap(), SettleOutcome::Ok);
    assert_eq!(b.try_recv().unwrap().unwrap(), SettleOutcome::LeaseLost);
}

#[test]
fn a_call_that_is_under_way_at_the_end_is_not_forgotten() {
    let mut ledger = opened(&[(1, "a")]);
    let a = ledger.take().unwrap();
    ledger.stream_broke();
    let _answer = ack(&mut ledger, &a);
    let call = ledger.next_call().unwrap();
    let left = ledger.take_all();
    assert_eq!(left.len(), 1);
    assert_eq!(left[0].receipt, *a.1.receipt());
    // The call's result arrives after `take_all`, and is ignored.
    ledger.called(
        call.number,
        Ok(vec![Settled::without_fate(SettleOutcome::Ok)]),
    );
    assert!(ledger.take_all().is_empty());
}

#[test]
fn lost_leases_are_not_shown_and_settle_by_receipt() {
    let mut ledger = opened(&[(1, "a"), (2, "b")]);
    let a = ledger.take().unwrap();
    ledger.lost(&[1, 2], false);
    assert!(ledger.take().is_none());
    let _answer = ack(&mut ledger, &a);
    assert!(frame(&mut ledger).is_empty());
    assert_eq!(ledger.next_call().unwrap().items.len(), 1);
}

#[test]
fn an_extended_delivery_can_still_be_settled() {
    let mut ledger = opened(&[(1, "a")]);
    let a = ledger.take().unwrap();
    ledger.extend_all(std::time::Duration::from_secs(1));
    assert_eq!(frame(&mut ledger), [(1, 1)]);
    let _answer = ack(&mut ledger, &a);
    assert_eq!(frame(&mut ledger), [(1, 1)]);
    ledger.settled(settled(2, &[]));
    assert!(ledger.leases.iter().next().is_none());
}

#[tokio::test(start_paused = true)]
async fn a_slow_worker_without_extensions_keeps_what_it_has_not_begun() {
    const LEASE: Duration = Duration::from_secs(30);
    let mut ledger = Ledger::default();
    ledger.stream_opened(false);
    ledger.leases().set_duration(LEASE);
    let deliveries = ["a", "b", "c"].into_iter().zip(1..).map(|(receipt, id)| {
        let lease_remaining = Some(convert::to_proto(LEASE));
        v1::Delivery {
            lease_remaining,
            ..delivery(id, receipt)
        }
    });
    deliver(&mut ledger, deliveries);
    for frame_number in 1..=3 {
        let taken = ledger.take().unwrap();
        let (lost, _) = ledger.leases().watch(taken.0);
        tokio::time::advance(LEASE - Duration::from_secs(2)).await;
        ledger.leases().overdue(Instant::now());
        assert!(!lost.is_cancelled(), "message {frame_number}");
        let _answer = ack(&mut ledger, &taken);
        frame(&mut ledger);
        ledger.settled(settled(frame_number, &[]));
    }
}

#[test]
fn a_message_for_later_comes_at_once_where_no_release_waits_yet() {
    let mut ledger = opened(&[(1, "a"), (2, "b")]);
    let later = Settlement::ReleaseAfter(Duration::from_secs(60));
    let release = |ledger: &mut Ledger| {
        let (key, delivery) = ledger.take().unwrap();
        let receipt = delivery.receipt().clone();
        ledger.settle_soon(PendingSettlement::new(key, receipt, later, Asker::Worker));
    };
    release(&mut ledger);
    assert!(ledger.next_frame()[0].delay.is_some());
    let refused = v1::SettleException {
        settlement: 1,
        first_delivery_id: 1,
        last_delivery_id: 1,
        outcome: SettleOutcome::Invalid.into(),
        ..Default::default()
    };
    ledger.settled(v1::ConsumeSettled {
        through_settlement: 1,
        exceptions: vec![refused],
        ..Default::default()
    });
    let call = ledger.next_call().unwrap();
    assert_eq!(call.items[0].1, Settlement::Release);
    ledger.called(
        call.number,
        Ok(vec![Settled::without_fate(SettleOutcome::Ok)]),
    );
    release(&mut ledger);
    assert!(ledger.next_frame()[0].delay.is_none());
    ledger.settled(settled(2, &[]));
    assert_eq!(ledger.summary().postponed, 2);
}

#[test]
fn the_buffer_goes_back_on_request() {
    let mut ledger = opened(&[(1, "a"), (2, "b"), (3, "c")]);
    let _taken = ledger.take();
    ledger.release_buffer();
    let ranges = ledger.next_frame();
    assert_eq!(
        (ranges[0].first_delivery_id, ranges[0].last_delivery_id),
        (2, 3)
    );
    assert_eq!(ranges[0].kind(), v1::SettleKind::Release);
}

#[test]
fn a_key_that_is_freed_during_the_search_begins_with_its_first_message() {
    let keyed = |(id, group_key): (u64, &str)| v1::Delivery {
        message: Some(v1::Message {
            properties: Some(v1::Properties {
                group_key: group_key.to_owned(),
                ..Default::default()
            }),
            ..Default::default()
        }),
        ..delivery(id, &id.to_string())
    };
    let mut ledger = opened(&[]);
    let deliveries = [(1, "busy"), (2, "freed"), (3, "freed")].map(keyed);
    deliver(&mut ledger, deliveries);
    let looks = std::cell::Cell::new(0);
    let (_, taken) = ledger
        .take_where(|_| looks.replace(looks.get() + 1) >= 2)
        .unwrap();
    assert_eq!(taken.receipt().as_bytes(), "2");
}
