//! Who may use a transactional id, and why no late or repeated request changes another transaction.

use std::format;
use std::string::String;
use std::vec::Vec;

use crate::TransactionalRefusal::*;
use crate::command::*;
use crate::stories::partitions::*;
use crate::stories::script::*;
use crate::stories::streams::*;
use crate::stories::transactional::*;
use crate::*;

fn two_partitions() -> Script {
    topic(2, for_ever())
}

#[test]
fn a_new_producer_fences_the_old_one_and_aborts_its_transaction() {
    let mut script = two_partitions();
    let mut old = Producer::writing(&mut script, "a", 0, 2);
    let new = Producer::start(&mut script, "a");
    assert_eq!((new.own.id, new.own.epoch), (old.own.id, 1));
    assert_eq!((script.kept(), script.live()), ((0, 2), 0));
    old.reconnect(&script);
    let init = Command::InitTransactional(old.init(Some(old.own)));
    for command in [old.add(&[0]), old.write(0, 1), old.end(true), init] {
        assert_eq!(script.refused(command), Fenced.into());
    }
}

#[test]
fn the_same_name_of_another_user_is_another_id() {
    let mut script = two_partitions();
    let ours = Producer::writing(&mut script, "a", 0, 1);
    let mut theirs = Producer::new(&script, "a");
    theirs.id.user = UserId(9);
    assert_eq!(script.initialise(theirs.init(None)).epoch, 0);
    theirs.own = ours.own;
    assert_eq!(script.refused(theirs.end(false)), UnknownProducer.into());
    assert!(ours.is_open(&script));
}

#[test]
fn a_wrong_name_timeout_or_namespace_is_refused() {
    let mut script = two_partitions();
    let mut refused = |name: &str, namespace: &str, timeout_ms| {
        let mut init = Producer::new(&script, name).init(None);
        (init.id.namespace, init.timeout_ms) = (namespace.into(), timeout_ms);
        format!("{:?}", script.refused(Command::InitTransactional(init)))
    };
    let long = "a".repeat(limits::TRANSACTIONAL_ID_BYTES_MAX + 1);
    for name in ["", "\n", &long] {
        assert!(refused(name, "none", 0).starts_with("InvalidName"));
    }
    for timeout_ms in [0, limits::TRANSACTION_TIMEOUT_MS_MAX + 1] {
        assert!(refused("a", "none", timeout_ms).starts_with("InvalidField"));
    }
    assert!(refused("a", "none", 1).starts_with("NamespaceNotFound"));
}

#[test]
fn a_producer_may_ask_twice_for_its_next_epoch_until_it_uses_it() {
    let mut script = two_partitions();
    let mut producer = Producer::start(&mut script, "a");
    let old = Some(producer.own);
    producer.own = script.initialise(producer.init(old));
    producer.reconnect(&script);
    assert_eq!(script.initialise(producer.init(old)), producer.own);
    script.run(producer.add(&[0]));
    let again = Command::InitTransactional(producer.init(old));
    assert_eq!(script.refused(again), Fenced.into());
}

#[test]
fn the_last_epoch_is_left_for_a_timeout_and_then_the_producer_id_changes() {
    for times_out in [false, true] {
        let mut script = two_partitions();
        let mut old = Producer::start(&mut script, "a");
        old.own.epoch = limits::PRODUCER_EPOCH_MAX - 1;
        let mut rows = script.state.rows();
        for (_, row) in &mut rows {
            if let Row::Transactional(row) = row {
                row.producer = old.own;
            }
        }
        script.state = State::restore(rows).unwrap();
        script.run_all([old.add(&[0]), old.write(0, 1)]);
        if times_out {
            script.pass(TIMEOUT_MS);
            assert_eq!(script.refused(old.end(true)), Fenced.into());
        }
        let new = Producer::start(&mut script, "a");
        assert!(new.own.id != old.own.id && new.own.epoch == 0);
        assert_eq!(script.refused(old.end(true)), UnknownProducer.into());
        assert_eq!(script.live(), 0);
    }
}

#[test]
fn an_idle_id_is_forgotten_and_one_with_a_transaction_is_not() {
    let mut script = two_partitions();
    let busy = Producer::writing(&mut script, "busy", 0, 1);
    Producer::start(&mut script, "idle");
    for (early_ms, count) in [(1, 2), (0, 1)] {
        let stamps = Stamps {
            lease_now: script.state.lease_now(),
            wall_now: WallTime(limits::SEQUENCE_MEMORY_MS - early_ms),
        };
        script.entry(stamps, Vec::new());
        assert_eq!(script.state.transactional_count(), count);
    }
    assert!(busy.is_open(&script));
}

#[test]
fn a_new_id_displaces_the_one_that_is_idle_longest() {
    let mut script = two_partitions();
    let busy = Producer::writing(&mut script, "busy", 0, 1);
    let mut oldest = Producer::start(&mut script, "oldest");
    script.pass(1);
    for k in 1..limits::TRANSACTIONAL_IDS_MAX {
        Producer::start(&mut script, &format!("{k}"));
    }
    let count = script.state.transactional_count();
    assert_eq!(count, limits::TRANSACTIONAL_IDS_MAX);
    assert_eq!(script.refused(oldest.add(&[0])), UnknownProducer.into());
    assert!(busy.is_open(&script));
}

#[test]
fn open_transactions_are_capped_in_bytes_until_one_ends() {
    let mut script = topic(500, for_ever());
    let [mut large, mut small] = ["a", "b"].map(|name| Producer::start(&mut script, name));
    script.run_all([large.add(&Vec::from_iter(0..500))]);
    let (what, limit) = (
        Cap::TransactionBytes.name(),
        limits::ALL_TRANSACTIONS_BYTES_MAX as u64,
    );
    script.restart();
    assert_eq!(
        script.refused(small.add(&[0])),
        Rejection::TooMany { what, limit }
    );
    script.run_all([large.add(&[7]), large.end(true), small.add(&[0])]);
}

#[test]
fn the_partitions_of_one_transaction_are_bounded() {
    let mut script = topic(limits::PARTITIONS_MAX.into(), for_ever());
    script.run(create("t", for_ever()));
    let mut producer = Producer::start(&mut script, "a");
    let Command::AddToTransaction(mut other) = producer.add(&[0]) else {
        unreachable!()
    };
    other.partitions = [(String::from("t"), [0].into())].into();
    script.run_all([Command::AddToTransaction(other)]);
    let all = Vec::from_iter(0..limits::TRANSACTION_PARTITIONS_MAX as u32);
    assert!(matches!(
        script.refused(producer.add(&all)),
        Rejection::TooMany {
            what: "partitions of one transaction",
            ..
        }
    ));
}

#[test]
fn a_late_end_does_not_end_the_next_transaction() {
    for (commits, reconnects) in [(true, true), (true, false), (false, true), (false, false)] {
        let mut script = two_partitions();
        let mut producer = Producer::writing(&mut script, "a", 0, 1);
        let late = producer.end(commits);
        if reconnects {
            producer.reconnect(&script);
        }
        script.run_all([producer.end(commits), producer.add(&[0])]);
        assert_eq!(script.refused(late), OldRequest.into());
        assert!(producer.is_open(&script));
    }
}

#[test]
fn a_late_or_repeated_add_begins_no_transaction() {
    let mut script = two_partitions();
    let mut producer = Producer::start(&mut script, "a");
    let late = producer.add(&[0]);
    producer.reconnect(&script);
    let add = producer.add(&[0]);
    script.run_all([add.clone(), add.clone(), producer.end(true)]);
    for command in [late, add] {
        assert_eq!(script.refused(command), OldRequest.into());
    }
}

#[test]
fn a_late_batch_is_not_stored_in_the_next_transaction() {
    let mut script = two_partitions();
    let mut producer = Producer::start(&mut script, "a");
    let write = producer.write(0, 1);
    script.run_all([producer.add(&[0]), write.clone(), producer.end(false)]);
    script.run(producer.add(&[0]));
    let reused = Rejection::SequenceReused { sequence: 0 };
    assert_eq!(script.refused(write), reused);

    // A client that gives a batch up asks for a new epoch.
    let given_up = producer.write(0, 1);
    producer.own = script.initialise(producer.init(Some(producer.own)));
    script.run(producer.add(&[0]));
    assert_eq!(script.refused(given_up), Fenced.into());
    assert_eq!(script.live(), 0);
}

#[test]
fn a_batch_from_before_an_abort_is_refused_though_it_has_the_next_sequence() {
    let mut script = two_partitions();
    let mut producer = Producer::writing(&mut script, "a", 0, 1);
    let Command::Produce(batch) = producer.write(0, 1) else {
        unreachable!();
    };
    let sent_after = |sent_after| {
        let name = "a".into();
        Command::Produce(Produce {
            transaction: Some(InTransaction { name, sent_after }),
            ..batch.clone()
        })
    };
    let before = script.state.applied_index();
    script.run(producer.end(false));
    script.run(producer.add(&[0]));
    assert_eq!(script.refused(sent_after(before)), OldRequest.into());
    let outcome = script.run(sent_after(before + 1));
    assert!(matches!(outcome, Outcome::Produced { offset: 1, .. }));
}

#[test]
fn after_an_abort_only_the_same_batch_is_a_duplicate() {
    let mut script = two_partitions();
    let mut producer = Producer::writing(&mut script, "a", 0, 1);
    let write = producer.write(0, 1);
    script.run_all([producer.end(false), producer.add(&[0]), write.clone()]);
    let (offset, duplicate) = (1, true);
    assert_eq!(
        script.run(write.clone()),
        Outcome::Produced { offset, duplicate }
    );
    let Command::Produce(mut other) = write else {
        unreachable!();
    };
    other.max_time_ms += 1;
    let reused = Rejection::SequenceReused { sequence: 1 };
    assert_eq!(script.refused(Command::Produce(other)), reused);
}

#[test]
fn a_late_or_repeated_init_fences_nobody() {
    let mut script = two_partitions();
    let late = Producer::new(&script, "a").init(None);
    script.pass(1);
    let mut producer = Producer::new(&script, "a");
    let init = producer.init(None);
    producer.own = script.initialise(init.clone());
    script.run(producer.add(&[0]));
    assert_eq!(script.initialise(init), producer.own);
    let late = Command::InitTransactional(late);
    assert_eq!(script.refused(late), OldRequest.into());
    assert!(producer.is_open(&script));
}
