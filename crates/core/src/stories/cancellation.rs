//! Cancelling a message in each of its states, and each way in which the lease of a cancelled message ends.

use std::vec;
use std::vec::Vec;

use super::deduplication::{ids_in_words, until_done, with_ids};
use super::keys::{ACK, NACK, NOTHING, REJECT, holding, keyed, nack_for};
use super::keys_prefetch::attach_several;
use super::results::{report, reported};
use super::statuses::{publish_delayed, with_results};
use super::transactions::transaction;
use crate::command::*;
use crate::stories::script::*;
use crate::*;

const RELEASE: SettleKind = SettleKind::Release { delay_ms: 0 };

impl Script {
    /// Cancels a message of queue 1, in which the ids follow the offsets.
    fn cancel_at(&mut self, offset: u64) -> Removal {
        let at = MessageAt {
            queue: QueueId(1),
            offset: Offset(offset),
            message: MessageId(offset + 1),
        };
        match self.run(Command::CancelMessage(CancelMessage { at })) {
            Outcome::Removed { outcomes } => outcomes[0],
            other => panic!("{other:?}"),
        }
    }
}

/// Session 1 holds the three messages of `q`, and the second one is cancelled.
fn with_cancelled_lease(settings: QueueSettings) -> Script {
    let mut script = Script::newest_with(with_results(settings));
    script.run(publish("q", 3));
    script.run(attach("q", 1, 3));
    script.run(prefetch(1, 0));
    assert_eq!(script.cancel_at(1), Removal::InFlight);
    script
}

#[test]
fn a_waiting_message_is_removed_and_one_that_has_ended_stays() {
    let mut script = Script::newest_with(with_results(impatient()));
    script.run(publish("q", 4));
    script.run(publish_delayed("q", 500));
    for kind in [ACK, REJECT, nack_for(500)] {
        script.work("q", 1, kind, "why");
    }
    let (done, not_found) = (Removal::Done, Removal::NotFound);
    let removals = [0, 1, 2, 3, 4, 4, 5].map(|at| script.cancel_at(at));
    assert_eq!(
        removals,
        [not_found, not_found, done, done, done, not_found, not_found]
    );
    assert_eq!(script.status("q", 1), "#1 done");
    assert_eq!(script.status("q", 3), "#3 cancelled");
    assert_eq!(script.counts("q")[..3], [0; 3]);
}

#[test]
fn a_worker_is_told_once_and_may_still_acknowledge() {
    let mut script = with_cancelled_lease(impatient());
    assert_eq!(script.events, ["s1 should stop 1"]);
    assert_eq!(script.cancel_at(1), Removal::InFlight);
    assert_eq!(script.events, NOTHING);
    assert_eq!(script.status("q", 2), "#2 attempt 1 in q 1, cancelled");
    assert_eq!(script.run(report(1, 2, None, None)), reported(true, true));
    script.end("q", 1, ACK);
    assert_eq!(script.status("q", 2), "#2 done");
}

#[test]
fn a_cancelled_message_is_removed_however_else_its_lease_ends() {
    let endings: [fn(&mut Script); 7] = [
        |script| drop(script.settle(vec![range(0, 3, 1, NACK)])),
        |script| drop(script.settle(vec![range(0, 3, 1, RELEASE)])),
        |script| drop(script.pass(limits::LEASE_MS_DEFAULT)),
        |script| drop(script.run(detach(1, true))),
        |script| {
            script.run(detach(1, false));
            script.pass(limits::SESSION_GRACE_MS);
        },
        |script| {
            script.run(Command::EndLeases(EndLeases {
                namespace: "default".into(),
                queue: "q".into(),
                holder: None,
            }));
        },
        |script| script.state.take_over(8, 1).unwrap(),
    ];
    for end in endings {
        let mut script = with_cancelled_lease(impatient());
        script.restart();
        end(&mut script);
        assert_eq!(script.status("q", 2), "#2 cancelled");
        assert_eq!(script.counts("q"), [2, 0, 0, 0]);
    }
}

#[test]
fn a_nack_or_reject_tells_the_fate_and_is_safe_to_repeat() {
    let retried = FateKind::Retried { delay_ms: 0 };
    for (kind, others) in [(NACK, retried), (REJECT, FateKind::DeadLettered)] {
        let mut script = with_cancelled_lease(QueueSettings {
            dead_letter: Some(DeadLetter::queue("dead")),
            ..impatient()
        });
        script.run(create("dead", impatient()));
        let Outcome::Settled { fates, .. } = script.run(settle(vec![range(0, 3, 1, kind)])) else {
            panic!("not settled");
        };
        let fates: Vec<_> = fates.iter().map(|it| it.fate.kind).collect();
        assert_eq!(fates, [others, FateKind::Cancelled, others]);
        assert_eq!(
            script.settle(vec![range(1, 1, 2, kind)]),
            ["1 AlreadySettled"]
        );
        assert_eq!(script.status("q", 2), "#2 cancelled");
    }
}

#[test]
fn a_cancelled_message_does_not_hold_its_key() {
    let mut script = Script::newest_with(holding(impatient()));
    script.run(keyed("q", "aa"));
    script.receive("q", 1, "first");
    script.cancel_at(0);
    script.end("q", 0, REJECT);
    assert_eq!(script.drain("q"), [1]);
}

#[test]
fn a_cancelled_follower_is_removed_when_it_is_recalled() {
    let mut script = Script::newest_with(impatient());
    script.run(keyed("q", "aaa"));
    script.run(attach_several("q", 1, 9, 3));
    script.run(prefetch(1, 0));
    script.cancel_at(1);
    let Outcome::Settled { fates, .. } = script.run(settle(vec![range(0, 1, 1, NACK)])) else {
        panic!("not settled");
    };
    assert_eq!(fates.len(), 1, "only the nacked message has a fate");
    assert_eq!(script.key_counts("q"), [1, 1, 0]);
    assert_eq!(script.drain("q"), [0, 2]);
}

#[test]
fn a_transaction_may_use_the_room_and_the_id_of_a_cancelled_message() {
    for kind in [NACK, RELEASE, REJECT] {
        for settings in [impatient(), until_done(impatient())] {
            let mut script = Script::newest_with(QueueSettings {
                max_messages: Some(1),
                ..settings
            });
            script.store_all(with_ids("q", [7]));
            script.receive("q", 1, "first");
            script.cancel_at(0);
            let again = transaction(&[(0, kind)], with_ids("q", [7]));
            match script.run(Command::Transact(again)) {
                Outcome::Transacted { accepted, .. } => assert_eq!(ids_in_words(&accepted), "2"),
                other => panic!("{other:?}"),
            }
        }
    }
}
