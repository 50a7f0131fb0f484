//! Partitions, and the sequences of their producers.

use std::vec;
use std::vec::Vec;

use crate::command::*;
use crate::stories::script::*;
use crate::stories::streams::*;
use crate::*;

/// The stream `s` with this many partitions.
pub(super) fn topic(partitions: u64, settings: QueueSettings) -> Script {
    Script::with_stream(
        QueueSettings {
            partitions: Some(partitions),
            ..settings
        },
        &[],
    )
}

pub(super) fn batch(partition: u32, count: u32) -> Produce {
    Produce {
        namespace: "default".into(),
        stream: "s".into(),
        partition,
        count,
        bytes: 100,
        max_time_ms: 0,
        has_keys: false,
        lacks_key: false,
        only_tombstones: false,
        sequence: None,
        transaction: None,
    }
}

pub(super) fn trim(partition: u32, start: u64) -> Command {
    Command::TrimPartitions(TrimPartitions {
        namespace: "default".into(),
        stream: "s".into(),
        starts: vec![(partition, start)],
    })
}

fn sequenced(epoch: u32, first_sequence: u32) -> Command {
    let sequence = Some(BatchSequence {
        user: UserId::ANONYMOUS,
        producer: 7,
        epoch,
        first_sequence,
    });
    Command::Produce(Produce {
        sequence,
        ..batch(0, 2)
    })
}

fn resize(partitions: u64) -> Command {
    update(
        "s",
        QueueChanges {
            partitions: Some(Some(partitions)),
            ..QueueChanges::default()
        },
    )
}

impl Script {
    pub(super) fn produce(&mut self, batch: Produce) -> u64 {
        match self.run(Command::Produce(batch)) {
            Outcome::Produced { offset, .. } => offset,
            other => panic!("{other:?}"),
        }
    }

    /// The start and the end of each partition.
    pub(super) fn partitions(&self) -> Vec<(u64, u64)> {
        (0..)
            .map_while(|k| self.state.partition(QueueId(1), k))
            .map(|it| (it.start, it.end))
            .collect()
    }
}

#[test]
fn a_stream_is_one_partition_until_it_is_enlarged() {
    let mut script = Script::with_stream(keeping(None, Some(8), None), &[]);
    script.run(publish("s", 10));
    assert_eq!(script.partitions(), [(2, 10)]);
    assert!(matches!(
        script.refused(Command::Produce(batch(1, 3))),
        Rejection::PartitionNotFound { .. }
    ));
    script.run(resize(2));
    assert_eq!(
        [script.produce(batch(1, 3)), script.produce(batch(0, 1))],
        [0, 10]
    );
    assert_eq!(script.partitions(), [(6, 11), (0, 3)]);
    assert!(matches!(
        script.refused(resize(1)),
        Rejection::InvalidField {
            field: "settings.partitions",
            ..
        }
    ));
}

#[test]
fn a_trim_frees_only_what_no_partition_keeps() {
    let mut script = topic(2, for_ever());
    for partition in [0, 1, 0] {
        script.produce(batch(partition, 5));
    }
    script.run(trim(0, 7));
    assert_eq!(
        (script.partitions(), script.kept()),
        (vec![(7, 10), (0, 5)], (5, 15))
    );
    script.run(trim(1, 99));
    assert_eq!(
        (script.partitions(), script.kept()),
        (vec![(7, 10), (5, 5)], (12, 15))
    );
    let [run] = script.state.partition_runs(QueueId(1), 0, 7..10, 1_000, 9)[..] else {
        panic!()
    };
    assert_eq!(
        (run.offset, run.count, run.body.unwrap().item, run.is_batch),
        (7, 3, 2, true)
    );
}

#[test]
fn the_index_is_freed_with_its_messages_and_keeps_the_end() {
    let mut script = topic(2, keeping(None, Some(10), None));
    script.produce(batch(1, 4));
    let batches = 3 * limits::PIECE_CHUNK as u64;
    (0..batches).for_each(|k| assert_eq!(script.produce(batch(0, 1)), k));
    assert_eq!(script.partitions(), [(batches - 10, batches), (4, 4)]);
    assert_eq!(
        script
            .state
            .rows()
            .iter()
            .filter(|(_, row)| matches!(row, Row::Pieces(_)))
            .count(),
        2
    );
}

#[test]
fn the_search_by_time_allows_for_times_that_go_back() {
    let mut script = topic(1, for_ever());
    for max_time_ms in [10, 90, 20, 50] {
        script.produce(Produce {
            max_time_ms,
            ..batch(0, 2)
        });
    }
    let find = |from, time_ms| {
        script
            .state
            .partition_offset_at_time(QueueId(1), 0, from, time_ms)
    };
    assert_eq!(
        [find(0, 10), find(0, 20), find(4, 21), find(4, 51)],
        [Some(0), Some(2), Some(6), None]
    );
}

#[test]
fn an_idempotent_producer_stores_each_batch_once_and_in_order() {
    let mut script = topic(1, for_ever());
    assert_eq!(script.refused(sequenced(0, 2)), Rejection::UnknownProducer);
    for (sequence, duplicate) in [(0, false), (2, false), (0, true), (4, false)] {
        assert_eq!(
            script.run(sequenced(0, sequence)),
            Outcome::Produced {
                offset: sequence.into(),
                duplicate
            }
        );
    }
    assert_eq!(
        script.refused(sequenced(0, 8)),
        Rejection::OutOfSequence { expected: 6 }
    );
    assert_eq!(
        script.refused(sequenced(1, 6)),
        Rejection::OutOfSequence { expected: 0 }
    );
    script.run(sequenced(1, 0));
    assert_eq!(
        script.refused(sequenced(0, 6)),
        Rejection::ProducerFenced { current_epoch: 1 }
    );
    assert_eq!(script.partitions(), [(0, 8)]);
}

#[test]
fn sequences_wrap() {
    let mut script = topic(1, for_ever());
    script.run(sequenced(0, 0));
    let mut rows = script.state.rows();
    for (_, row) in &mut rows {
        if let Row::Sequence(row) = row {
            row.batches[0].first_sequence = i32::MAX as u32;
        }
    }
    script.state = State::restore(rows).unwrap();
    assert_eq!(
        script.run(sequenced(0, 1)),
        Outcome::Produced {
            offset: 2,
            duplicate: false
        }
    );
}

#[test]
fn each_epoch_ends_where_its_backup_did() {
    let mut script = topic(2, for_ever());
    for (count, now_ms) in [(10, 1_735_689_605_000), (3, 0)] {
        script.produce(batch(1, count));
        script.state.take_over(count.into(), 1).unwrap();
        script.state.date_epoch(WallTime(now_ms));
        script.state = State::restore(script.state.rows()).unwrap();
    }
    script.produce(batch(1, 7));
    let ends = [0, 4, 5, 6, 7].map(|epoch| script.state.end_of_epoch(QueueId(1), 1, epoch));
    let known = [(0, 10), (0, 10), (5, 13), (6, 20)].map(Some);
    assert_eq!((&ends[..4], ends[4]), (&known[..], None));
}

#[test]
fn only_a_producer_that_may_have_been_forgotten_begins_anywhere() {
    let mut script = topic(1, for_ever());
    let by = |began_at: WallTime, first_sequence| {
        Command::Produce(Produce {
            sequence: Some(BatchSequence {
                user: UserId::ANONYMOUS,
                producer: began_at.0 << BatchSequence::SERIAL_BITS,
                epoch: 0,
                first_sequence,
            }),
            ..batch(0, 1)
        })
    };
    let old = script.state.wall_now();
    script.run(by(old, 0));
    let new = old.plus_ms(limits::SEQUENCE_MEMORY_MS + 1);
    let stamps = Stamps {
        lease_now: script.state.lease_now(),
        wall_now: new,
    };
    script.entry(stamps, vec![]);
    script.state = State::restore(script.state.rows()).unwrap();
    assert_eq!(script.state.sequences(), 0);
    assert_eq!(script.refused(by(new, 1)), Rejection::UnknownProducer);
    // The node that gave out this id has a clock ahead of the leader's.
    let ahead = by(new.plus_ms(1_000), 1);
    assert_eq!(script.refused(ahead), Rejection::UnknownProducer);
    script.run(by(old, 1));
    let expected = Rejection::OutOfSequence { expected: 2 };
    assert_eq!(script.refused(by(old, 3)), expected);
}
