//! What readers see of transactions that stay open between calls. `transactional_ids` and `transactional_positions` have the other rules.

use std::vec;
use std::vec::Vec;

use crate::TransactionalRefusal::*;
use crate::command::*;
use crate::stories::compaction::*;
use crate::stories::groups::{catch_up, delete};
use crate::stories::partitions::*;
use crate::stories::script::*;
use crate::stories::streams::*;
use crate::*;

pub(super) const TIMEOUT_MS: u64 = 5_000;

/// Makes the requests of a producer on one connection.
#[derive(Clone)]
pub(super) struct Producer {
    pub(super) id: TransactionalId,
    pub(super) own: ProducerEpoch,
    origin: RequestOrigin,
    sequences: [u32; 2],
}

impl Producer {
    /// One that is not initialised yet.
    pub(super) fn new(script: &Script, name: &str) -> Self {
        let mut new = Self {
            id: TransactionalId {
                namespace: "default".into(),
                user: UserId::ANONYMOUS,
                name: name.into(),
            },
            own: ProducerEpoch::default(),
            origin: RequestOrigin::default(),
            sequences: [0; 2],
        };
        new.reconnect(script);
        new
    }

    pub(super) fn start(script: &mut Script, name: &str) -> Self {
        let mut new = Self::new(script, name);
        let init = new.init(None);
        new.own = script.initialise(init);
        new
    }

    /// One whose transaction has written `count` records to a partition.
    pub(super) fn writing(script: &mut Script, name: &str, partition: u32, count: u32) -> Self {
        let mut new = Self::start(script, name);
        script.run_all([new.add(&[partition]), new.write(partition, count)]);
        new
    }

    pub(super) fn reconnect(&mut self, script: &Script) {
        let connected_at = script.state.applied_index();
        self.origin = RequestOrigin {
            connection: connected_at,
            connected_at,
            serial: 0,
        };
    }

    pub(super) fn next_origin(&mut self) -> RequestOrigin {
        self.origin.serial += 1;
        self.origin
    }

    pub(super) fn init(&mut self, current: Option<ProducerEpoch>) -> InitTransactional {
        InitTransactional {
            id: self.id.clone(),
            new_id: self.origin.connection,
            current,
            timeout_ms: TIMEOUT_MS,
            origin: self.next_origin(),
        }
    }

    /// Without partitions, it announces positions.
    pub(super) fn add(&mut self, partitions: &[u32]) -> Command {
        Command::AddToTransaction(AddToTransaction {
            id: self.id.clone(),
            producer: self.own,
            origin: self.next_origin(),
            partitions: [("s".into(), partitions.to_vec())].into(),
            announces_positions: partitions.is_empty(),
        })
    }

    pub(super) fn write(&mut self, partition: u32, count: u32) -> Command {
        let first_sequence = self.sequences[partition as usize];
        self.sequences[partition as usize] += count;
        Command::Produce(Produce {
            sequence: Some(BatchSequence {
                user: self.id.user,
                producer: self.own.id,
                epoch: self.own.epoch,
                first_sequence,
            }),
            transaction: Some(InTransaction {
                name: self.id.name.clone(),
                sent_after: u64::MAX,
            }),
            ..batch(partition, count)
        })
    }

    pub(super) fn end(&mut self, commits: bool) -> Command {
        Command::EndTransaction(EndTransaction {
            id: self.id.clone(),
            producer: self.own,
            origin: self.next_origin(),
            commits,
        })
    }

    pub(super) fn is_open(&self, script: &Script) -> bool {
        let row = script.state.transactional(&self.id);
        row.is_some_and(|row| row.open().is_some())
    }
}

impl Script {
    pub(super) fn initialise(&mut self, init: InitTransactional) -> ProducerEpoch {
        match self.run(Command::InitTransactional(init)) {
            Outcome::ProducerInitialized(producer) => producer,
            other => panic!("{other:?}"),
        }
    }

    fn stable_ends(&self) -> [u64; 2] {
        [0, 1].map(|k| self.state.partition(STREAM, k).unwrap().stable_end)
    }

    fn stream(&self) -> StreamView {
        self.queue("s").stream.unwrap()
    }
}

/// Two partitions, and the group `g`, which leases.
fn with_group(settings: QueueSettings) -> Script {
    let mut script = topic(2, settings);
    script.run(group("g", StreamPosition::Earliest, impatient()));
    script
}

#[test]
fn readers_wait_at_the_first_open_record_until_the_commit() {
    let mut script = with_group(for_ever());
    script.produce(batch(0, 1));
    script.pass(7);
    let mut producer = Producer::writing(&mut script, "a", 0, 2);
    script.produce(batch(1, 1));
    assert_eq!((script.offsets(), script.stable_ends()), (vec![0], [1, 1]));
    let stream = script.stream();
    assert_eq!(
        (stream.end_offset, stream.held_back, stream.held_since),
        (Offset(1), 3, Some(WallTime(7)))
    );
    script.run(attach(&of_s("g"), 1, 9));
    assert_eq!(script.events, ["s1 gets 0@1 x1"]);

    script.run(producer.end(true));
    assert_eq!(
        script.events,
        ["s1 gets 1-2@2 x1", "s1 gets 3@4 x1", "q1 ready"]
    );
    assert_eq!((script.kept(), script.stable_ends()), ((0, 4), [3, 1]));
}

#[test]
fn a_commit_waits_behind_an_earlier_open_transaction() {
    let mut script = with_group(for_ever());
    let mut first = Producer::writing(&mut script, "a", 0, 1);
    let mut second = Producer::writing(&mut script, "b", 1, 2);
    script.run(second.end(true));
    assert_eq!((script.kept(), script.stable_ends()), ((0, 0), [0, 2]));
    script.run(first.end(false));
    assert_eq!(script.read("g", 9), [1, 2]);
}

#[test]
fn an_abort_removes_only_its_own_records_and_no_group_counts_them() {
    let mut script = with_group(for_ever());
    let mut producer = Producer::writing(&mut script, "a", 0, 1);
    script.run_all([producer.end(true), producer.add(&[0, 1])]);
    script.run(producer.write(0, 2));
    script.produce(batch(0, 1));
    script.run_all([producer.write(0, 1), producer.write(1, 1)]);
    script.run(producer.end(false));
    assert_eq!((script.offsets(), script.live()), (vec![0, 3], 2));
    assert_eq!((script.stream().aborted, script.stable_ends()), (4, [5, 1]));
    script.work(&of_s("g"), 2, SettleKind::Ack, "");
    let view = script.queue(&of_s("g"));
    assert_eq!((view.counters.published, view.group.unwrap().lag), (2, 0));
}

#[test]
fn nothing_removes_a_message_behind_the_readable_end() {
    let settings = QueueSettings {
        max_messages: Some(1),
        ..compacted()
    };
    let mut script = topic(2, settings);
    let mut producer = Producer::writing(&mut script, "a", 0, 3);
    assert_eq!(script.compact(&[(0, 0, 3)]), 0);
    script.run_all([trim(0, 3), purge("s", false)]);
    assert_eq!((script.live(), script.partitions()[0]), (3, (0, 3)));
    script.run(producer.end(true));
    assert_eq!(script.offsets(), [2]);
}

#[test]
fn a_batch_needs_an_open_transaction_that_has_its_partition() {
    let mut script = topic(2, for_ever());
    let mut producer = Producer::new(&script, "a");
    assert_eq!(script.refused(producer.write(0, 1)), UnknownProducer.into());
    let mut producer = Producer::start(&mut script, "a");
    let write = producer.write(1, 1);
    assert_eq!(script.refused(write.clone()), NotOpen.into());
    assert!(matches!(
        script.refused(producer.add(&[0, 2])),
        Rejection::PartitionNotFound { .. }
    ));
    script.run(producer.add(&[0]));
    assert_eq!(script.refused(write), NotAdded.into());
}

#[test]
fn an_end_may_be_repeated_but_not_reversed() {
    for commits in [true, false] {
        let mut script = topic(2, for_ever());
        let mut producer = Producer::start(&mut script, "a");
        assert_eq!(script.refused(producer.end(commits)), NotOpen.into());
        script.run_all([producer.add(&[0]), producer.end(commits)]);
        producer.reconnect(&script);
        assert_eq!(script.run(producer.end(commits)), Outcome::Done);
        assert_eq!(script.refused(producer.end(!commits)), NotOpen.into());
    }
}

#[test]
fn a_transaction_ends_beside_a_full_quota_or_without_its_stream() {
    for commits in [true, false] {
        for trouble in [super::quotas::set(None, Some(1), None), delete("s")] {
            let mut script = topic(2, for_ever());
            let mut producer = Producer::writing(&mut script, "a", 0, 1);
            script.run_all([trouble]);
            assert_eq!(script.run(producer.end(commits)), Outcome::Done);
            assert_eq!(script.state.unfinished_transactions().count(), 0);
        }
    }
}

#[test]
fn a_forgotten_transaction_times_out_and_fences_its_producer() {
    let mut script = with_group(for_ever());
    let mut producer = Producer::writing(&mut script, "a", 0, 2);
    script.produce(batch(0, 1));
    script.run(attach(&of_s("g"), 1, 9));
    script.pass(TIMEOUT_MS - 1);
    script.run(producer.add(&[1]));
    assert_eq!(script.pass(1), ["s1 gets 2@1 x1", "q1 ready"]);
    assert_eq!(script.refused(producer.end(true)), Fenced.into());
    let again = Command::InitTransactional(producer.init(Some(producer.own)));
    assert_eq!(script.refused(again), Fenced.into());
}

#[test]
fn one_entry_times_out_a_bounded_number() {
    let mut script = topic(2, for_ever());
    for k in 0..=limits::TIMEOUTS_PER_ENTRY_MAX {
        Producer::writing(&mut script, &std::format!("{k}"), 0, 1);
    }
    script.pass(TIMEOUT_MS);
    assert_eq!(script.state.unfinished_transactions().count(), 1);
    assert_eq!((catch_up(&mut script), script.live()), (1, 0));
}

#[test]
fn an_operator_aborts_only_the_transaction_that_was_listed() {
    let mut script = topic(2, for_ever());
    let mut producer = Producer::writing(&mut script, "a", 0, 1);
    let abort_listed = |script: &Script| {
        let (id, row) = script.state.unfinished_transactions().next().unwrap();
        Command::AbortTransaction(AbortTransaction {
            id: id.clone(),
            began_index: row.open().unwrap().began_index,
        })
    };
    let late = abort_listed(&script);
    script.run_all([producer.end(true), producer.add(&[0]), producer.write(0, 1)]);
    assert_eq!(script.refused(late), NotOpen.into());
    script.run(abort_listed(&script));
    assert_eq!((script.offsets(), script.kept()), (vec![0], (0, 2)));
    assert_eq!(script.refused(producer.end(true)), Fenced.into());
}

/// A transaction whose records alternate with those of others in partition 0. Its abort takes three entries.
fn with_long_transaction() -> (Script, Producer, Vec<u64>) {
    let mut script = with_group(for_ever());
    let mut producer = Producer::start(&mut script, "a");
    script.run(producer.add(&[0]));
    let count = limits::ABORTED_PIECES_PER_ENTRY_MAX as u64 + 100;
    script.run_all((0..count).flat_map(|_| [producer.write(0, 1), Command::Produce(batch(0, 1))]));
    (script, producer, (0..count).map(|k| 2 * k + 1).collect())
}

#[test]
fn a_long_abort_holds_readers_and_its_producer_until_its_end() {
    let (mut script, mut producer, others) = with_long_transaction();
    assert_eq!(script.run(producer.end(false)), Outcome::Done);
    assert_eq!((script.kept(), script.stable_ends()), ((0, 0), [0, 0]));
    script.restart();
    // The timers of this entry take the second step.
    assert_eq!(
        script.run(producer.add(&[1])),
        Outcome::Rejected(StillAborting.into())
    );
    assert_eq!((script.kept(), script.counts(&of_s("g"))), ((0, 0), [0; 4]));
    assert_eq!(catch_up(&mut script), 1);
    assert_eq!(script.offsets(), others);
    assert_eq!(script.queue(&of_s("g")).ready, others.len() as u64);
    assert_eq!(script.run(producer.add(&[1])), Outcome::Done);
}

#[test]
fn a_restored_backup_has_no_open_transaction_and_no_id() {
    let (mut script, _, others) = with_long_transaction();
    Producer::start(&mut script, "idle");
    script.state.take_over(2, 1).unwrap();
    script.state = State::restore(script.state.rows()).unwrap();
    assert_eq!(script.offsets(), others);
    assert_eq!(script.queue(&of_s("g")).ready, others.len() as u64);
    assert_eq!(script.state.transactional_count(), 0);
}
