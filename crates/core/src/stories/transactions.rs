//! Transactions, one story for each rule.

use std::format;
use std::string::String;
use std::vec;
use std::vec::Vec;

use super::deduplication::{ids_in_words, plain, until_done, with_ids, with_keys, with_queue};
use super::streams::{for_ever, group, of_s};
use crate::command::SettleKind::{Ack, Reject};
use crate::command::*;
use crate::limits::{KEYS_MAX, LEASE_MS_DEFAULT, TRANSACTION_MEMORY_MS, TRANSACTIONS_MAX};
use crate::stories::script::*;
use crate::*;

const NACK: SettleKind = SettleKind::Nack { delay_ms: None };
const RELEASE: SettleKind = SettleKind::Release { delay_ms: 0 };

/// A transaction that publishes, and settles the first leases of these offsets in queue 1. Assumes that they were leased in offset order.
pub(super) fn transaction(settlements: &[(u64, SettleKind)], publish: Publish) -> Transact {
    let one = |(offset, kind): &(u64, SettleKind)| range(*offset, 1, offset + 1, *kind);
    Transact {
        namespace: "default".into(),
        request: None,
        settle: Settle {
            session: None,
            owner: None,
            ranges: settlements.iter().map(one).collect(),
            reasons: Vec::new(),
        },
        publish,
    }
}

fn named(id: u128, transaction: Transact) -> Transact {
    Transact {
        request: Some(PublishRequest { id, digest: 1 }),
        ..transaction
    }
}

fn to(runs: &[(&str, u32)]) -> Publish {
    publish_runs(runs).publish().unwrap().clone()
}

fn holding(max_messages: u64, settings: QueueSettings) -> QueueSettings {
    QueueSettings {
        max_messages: Some(max_messages),
        ..settings
    }
}

/// Queue `q` has leased these messages. Queue `out` is empty.
fn leased(settings: QueueSettings, messages: Publish) -> Script {
    let mut script = with_queue(settings);
    script.run(create("out", QueueSettings::default()));
    script.store_all(messages);
    script.receive("q", 1_000, "first");
    script
}

impl Script {
    /// Runs the transaction, and returns the message ids or the errors as text. Asserts that a refused transaction changes nothing.
    fn commit(&mut self, transaction: Transact) -> String {
        let before = self.state.rows();
        match self.run(Command::Transact(transaction)) {
            Outcome::Transacted {
                accepted,
                duplicate,
            } => {
                let when = if duplicate { "before" } else { "done" };
                format!("{when} {}", ids_in_words(&accepted)).trim().into()
            }
            Outcome::TransactionRefused { settlements, items } => {
                assert_eq!(before[1..], self.state.rows()[1..]);
                let settlements = settlements.iter();
                let settlements = settlements.map(|it| format!("{} {:?}", it.range, it.status));
                let items = items.iter().map(|it| {
                    let words = format!("item {} {:?}", it.item, it.rejection);
                    words.split(" {").next().unwrap().into()
                });
                settlements.chain(items).collect::<Vec<_>>().join(", ")
            }
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn it_settles_and_publishes_on_queues_and_streams_and_hands_out_afterwards() {
    let mut script = leased(impatient(), plain("q", 3));
    script.run(create("s", for_ever()));
    script.run(attach("out", 1, 9));
    let mut output = to(&[("out", 2), ("s", 1), ("out", 1)]);
    output.runs[2].timing.delay_ms = 1_000;
    let mut all = transaction(&[(0, Ack), (1, NACK), (2, Reject)], output);
    all.settle.ranges[1].reason = Some(0);
    all.settle.reasons = vec!["timeout".into()];
    assert_eq!(script.commit(all), "done 4 5 6 7");
    assert_eq!(
        script.trace[..2],
        ["q1 0 Acknowledged", "q1 1 Nacked `timeout`"]
    );
    assert_eq!(script.trace.last().unwrap(), "q2 0-1 #4 to s1 x1");
    assert_eq!(script.counts("q"), [1, 0, 0, 0]);
    assert_eq!(script.counts("out"), [0, 1, 2, 0]);
    assert_eq!(script.queue("s").counters.published, 1);
}

#[test]
fn it_may_only_settle_or_only_publish() {
    let mut script = leased(impatient(), plain("q", 1));
    assert_eq!(script.commit(transaction(&[(0, Ack)], to(&[]))), "done");
    assert_eq!(script.commit(transaction(&[], plain("out", 1))), "done 2");
}

#[test]
fn it_settles_in_a_group() {
    let mut script = Script::newest();
    script.run(create("s", for_ever()));
    script.run(group("g", StreamPosition::Earliest, impatient()));
    script.store_all(plain("s", 1));
    let queue = script.receive(&of_s("g"), 1, "a")[0].queue;
    let mut again = transaction(&[(0, Ack)], plain("s", 1));
    again.settle.ranges[0].queue = queue;
    assert_eq!(script.commit(again.clone()), "done 2");
    assert_eq!(script.commit(again), "0 AlreadySettled");
}

#[test]
fn a_lost_lease_a_full_queue_and_a_wrong_name_change_nothing_and_are_all_named() {
    let mut script = leased(impatient(), plain("q", 2));
    script.run(create("full", holding(1, impatient())));
    script.settle(vec![range(1, 1, 2, RELEASE)]);
    script.receive("q", 1, "another");
    let output = to(&[("out", 1), ("full", 2), ("misspelt", 1)]);
    let wrong = transaction(&[(0, Ack), (1, Ack), (5, Ack)], output);
    let told = "1 LeaseLost, 2 NotFound, item 2 QueueFull, item 3 Unroutable";
    assert_eq!(script.commit(named(1, wrong)), told);
    let right = transaction(&[(0, Ack)], plain("out", 1));
    assert_eq!(script.commit(named(1, right)), "done 3");
}

#[test]
fn without_a_request_no_kind_of_settlement_can_be_repeated() {
    let parks = QueueSettings {
        on_reject: OnReject::Park,
        ..impatient()
    };
    let kinds = [
        (impatient(), Ack, "0 AlreadySettled"),
        (impatient(), Reject, "0 AlreadySettled"),
        (parks, Reject, "0 LeaseLost"),
        (impatient(), NACK, "0 LeaseLost"),
        (impatient(), RELEASE, "0 LeaseLost"),
    ];
    for (settings, kind, told) in kinds {
        let mut script = leased(settings, plain("q", 1));
        let once = transaction(&[(0, kind)], plain("out", 1));
        assert_eq!(script.commit(once.clone()), "done 2");
        assert_eq!(script.commit(once), told);
    }
}

#[test]
fn a_late_ack_or_reject_counts_until_the_message_is_granted_again() {
    let mut script = leased(impatient(), plain("q", 3));
    script.pass(LEASE_MS_DEFAULT);
    script.receive("q", 1, "again");
    let late = transaction(&[(0, Ack), (1, NACK)], plain("out", 1));
    assert_eq!(script.commit(late), "0 LeaseLost, 1 LeaseLost");
    let late = transaction(&[(1, Ack), (2, Reject)], plain("out", 1));
    assert_eq!(script.commit(late), "done 4");
    assert_eq!(script.counts("q"), [0, 0, 1, 0]);
}

#[test]
fn a_late_ack_counts_for_what_its_lapse_parked_but_not_for_what_was_rejected() {
    let settings = QueueSettings {
        max_deliveries: Some(1),
        on_reject: OnReject::Park,
        ..impatient()
    };
    let mut script = leased(settings, plain("q", 2));
    script.settle(vec![range(1, 1, 2, Reject)]);
    script.pass(LEASE_MS_DEFAULT);
    let both = transaction(&[(0, Ack), (1, Ack)], to(&[]));
    assert_eq!(script.commit(both), "1 LeaseLost");
    assert_eq!(script.commit(transaction(&[(0, Ack)], to(&[]))), "done");
    assert_eq!(script.counts("q"), [0, 0, 0, 1]);
}

#[test]
fn a_request_is_answered_as_the_first_time_for_five_minutes_of_lease_time() {
    let mut script = leased(impatient(), plain("q", 1));
    let once = named(1, transaction(&[(0, Ack)], with_ids("out", [7, 7, 0])));
    assert_eq!(script.commit(once.clone()), "done 2 =2 3");
    let an_hour_without_leader = Stamps {
        lease_now: LeaseTime(0),
        wall_now: WallTime(3_600_000),
    };
    script.entry(an_hour_without_leader, vec![]);
    script.pass(TRANSACTION_MEMORY_MS - 1);
    assert_eq!(script.commit(once.clone()), "before 2 =2 3");
    let mut other = once.clone();
    other.request = Some(PublishRequest { id: 1, digest: 2 });
    let reused = script.refused(Command::Transact(other));
    assert_eq!(reused, Rejection::RequestReused);
    script.pass(1);
    assert_eq!(script.commit(once), "0 AlreadySettled");
    assert_eq!(script.counts("out"), [2, 0, 0, 0]);
}

#[test]
fn requests_are_apart_from_those_to_publish_and_have_a_bound_of_their_own() {
    let mut script = with_queue(QueueSettings::default());
    let one = |id: usize| named(id as u128, transaction(&[], plain("q", 1)));
    let all = (0..TRANSACTIONS_MAX).map(one).map(Command::Transact);
    script.entry(Stamps::default(), all.collect());
    let too_many = Rejection::TooMany {
        what: "requests",
        limit: TRANSACTIONS_MAX as u64,
    };
    let next = one(TRANSACTIONS_MAX);
    assert_eq!(script.refused(Command::Transact(next.clone())), too_many);
    assert_eq!(script.commit(one(0)), "before 1");
    let request = one(0).request;
    let id = script.store_all(Publish {
        request,
        ..plain("q", 1)
    });
    assert_eq!(id, format!("{}", TRANSACTIONS_MAX + 1));
    script.pass(TRANSACTION_MEMORY_MS);
    assert!(script.commit(next).starts_with("done"));
    let rows = script.state.rows();
    let chunks = rows
        .iter()
        .filter(|(key, _)| matches!(key, RowKey::Transactions(_)));
    assert_eq!(chunks.count(), 1);
}

#[test]
fn the_messages_may_use_the_capacity_that_the_settlements_free() {
    let parks = QueueSettings {
        on_reject: OnReject::Park,
        ..impatient()
    };
    let kinds = [
        (impatient(), Ack, "done 2"),
        (impatient(), Reject, "done 2"),
        (dead_to("out", 1), NACK, "done 2"),
        (impatient(), NACK, "item 0 QueueFull"),
        (parks, Reject, "item 0 QueueFull"),
    ];
    for (settings, kind, told) in kinds {
        let mut script = leased(holding(1, settings), plain("q", 1));
        assert_eq!(
            script.commit(transaction(&[(0, kind)], plain("q", 1))),
            told
        );
    }
}

#[test]
fn a_dead_letter_of_a_settlement_takes_its_capacity_first() {
    let mut script = leased(dead_to("dead", 9), plain("q", 1));
    script.run(create("dead", holding(2, impatient())));
    let with = |count| transaction(&[(0, Reject)], plain("dead", count));
    assert_eq!(script.commit(with(2)), "item 1 QueueFull");
    assert_eq!(script.commit(with(1)), "done 2");
}

#[test]
fn a_job_may_publish_its_successor_under_its_own_id() {
    let kinds = [
        (9, Ack, "done 2"),
        (9, Reject, "done 2"),
        (1, NACK, "done 2"),
        (9, NACK, "done =1"),
        (1, RELEASE, "done =1"),
    ];
    for (deliveries, kind, told) in kinds {
        let settings = until_done(dead_to("missing", deliveries));
        let mut script = leased(settings, with_ids("q", [7]));
        let next = transaction(&[(0, kind)], with_ids("q", [7]));
        assert_eq!(script.commit(next), told);
        assert_eq!(script.state.deduplication_ids(), 1);
    }
}

#[test]
fn the_messages_may_use_the_keys_that_the_settlements_free() {
    let most = KEYS_MAX;
    let mut script = leased(impatient(), with_keys("q", (1..=most).chain([1])));
    let with =
        |offset, keys: &[u64]| transaction(&[(offset, Ack)], with_keys("q", keys.iter().copied()));
    assert_eq!(script.commit(with(0, &[most + 1])), "item 0 TooManyKeys");
    assert_eq!(script.commit(with(1, &[most + 1, 2])), "item 1 TooManyKeys");
    assert!(script.commit(with(1, &[most + 1])).starts_with("done"));
}

#[test]
fn what_a_failure_recalls_cannot_be_acknowledged_behind_it() {
    let mut script = with_queue(impatient());
    script.store_all(with_keys("q", [1, 1, 1]));
    let Command::Receive(mut all) = receive("q", 3, "a") else {
        unreachable!("a receive is one");
    };
    all.key_prefetch = 3;
    script.run(Command::Receive(all));
    for failure in [NACK, Reject] {
        let wrong = transaction(&[(0, failure), (1, Ack)], to(&[]));
        assert_eq!(script.commit(wrong), "1 LeaseLost");
    }
    let right = transaction(&[(0, Ack), (1, NACK), (2, RELEASE)], to(&[]));
    assert_eq!(script.commit(right), "done");
    assert_eq!(script.counts("q"), [2, 0, 0, 0]);
}

#[test]
fn wrong_shapes_are_named() {
    let mut script = leased(impatient(), plain("q", 2));
    let namespace = "other".into();
    script.run(Command::CreateNamespace(CreateNamespace { namespace }));
    type Change = fn(&mut Transact);
    let wrong: [(Change, &str); 8] = [
        (
            |it| it.settle.session = Some(SessionId(1)),
            "settle.session",
        ),
        (|it| *it = transaction(&[], to(&[])), "settle.ranges"),
        (|it| it.settle.ranges[0].count = 2, "settle.ranges"),
        (
            |it| it.settle.ranges[0].kind = SettleKind::Extend { lease_ms: 1 },
            "settle.ranges",
        ),
        (
            |it| it.settle.ranges.push(range(0, 1, 9, NACK)),
            "settle.ranges",
        ),
        (
            |it| (it.namespace, it.publish.namespace) = ("other".into(), "other".into()),
            "settle.ranges",
        ),
        (|it| it.publish.atomic = false, "publish"),
        (|it| it.publish.runs[0].count = 1_001, "runs"),
    ];
    for (change, named) in wrong {
        let mut wrong = transaction(&[(0, Ack)], plain("out", 1));
        change(&mut wrong);
        let rejection = script.refused(Command::Transact(wrong));
        assert!(matches!(rejection, Rejection::InvalidField { field, .. } if field == named));
    }
    let early = Command::Transact(transaction(&[], plain("q", 1)));
    Script::with_queues(&["q"]).refused(early);
}
