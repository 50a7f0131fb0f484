//! Compaction and aborts that leave a gap between any two messages, and a transaction with the most partitions.

use ticketrail_core::command::*;
use ticketrail_core::*;

use crate::bench::*;
use crate::commands::*;

const PRODUCER: ProducerEpoch = ProducerEpoch { id: 7, epoch: 0 };

/// The compacted stream `s`, with the group `g` that leases.
fn compacted(shape: &'static str, partitions: u32) -> Bench {
    let mut bench = Bench::new(shape);
    let create = create_queue("s", |settings| {
        *settings = QueueSettings::default();
        (settings.kind, settings.compact) = (QueueKind::Stream, true);
        settings.partitions = Some(partitions.into());
    });
    let group = Command::CreateGroup(CreateGroup {
        namespace: NAMESPACE.into(),
        stream: "s".into(),
        group: "g".into(),
        start: StreamPosition::Earliest,
        settings: QueueSettings::default(),
    });
    bench.apply("declare", [create, group]);
    bench
}

fn id() -> TransactionalId {
    TransactionalId {
        namespace: NAMESPACE.into(),
        user: UserId::ANONYMOUS,
        name: "t".into(),
    }
}

fn origin(serial: u64) -> RequestOrigin {
    RequestOrigin {
        connection: 1,
        connected_at: 0,
        serial,
    }
}

/// One record. With a sequence, it is part of the transaction.
fn produce(partition: u32, sequence: Option<u32>) -> Command {
    Command::Produce(Produce {
        namespace: NAMESPACE.into(),
        stream: "s".into(),
        partition,
        count: 1,
        bytes: 100,
        max_time_ms: 0,
        has_keys: true,
        lacks_key: false,
        only_tombstones: false,
        sequence: sequence.map(|first_sequence| BatchSequence {
            user: UserId::ANONYMOUS,
            producer: PRODUCER.id,
            epoch: PRODUCER.epoch,
            first_sequence,
        }),
        transaction: sequence.map(|_| id().name).map(|name| InTransaction {
            name,
            sent_after: u64::MAX,
        }),
    })
}

fn begin(bench: &mut Bench, partitions: u32) {
    let init = Command::InitTransactional(InitTransactional {
        id: id(),
        new_id: PRODUCER.id,
        current: None,
        timeout_ms: 1_000,
        origin: origin(1),
    });
    let add = Command::AddToTransaction(AddToTransaction {
        id: id(),
        producer: PRODUCER,
        origin: origin(2),
        partitions: [("s".into(), (0..partitions).collect())].into(),
        announces_positions: true,
    });
    bench.apply("begin", [init, add]);
}

fn check_and_delete(mut bench: Bench, kept: u64) {
    let ready = bench.queue(&join_group("s", "g")).ready;
    assert_eq!((bench.live(), ready), (kept, kept));
    bench.look("s");
    bench.purge_and_delete("s");
    bench.report();
}

#[test]
fn every_other_message_is_compacted() {
    let mut bench = compacted("gaps by compaction", 1);
    bench.apply("produce", (0..size()).map(|_| produce(0, None)));
    let stream = bench.queue("s").id;
    let ranges = (0..size() / 2).map(|k| RecordRange {
        partition: 0,
        offset: 2 * k,
        count: 1,
    });
    let ranges: Vec<_> = ranges.collect();
    let removals = ranges.chunks(limits::REMOVED_RANGES_MAX).map(|ranges| {
        Command::RemoveRecords(RemoveRecords {
            stream,
            cause: RemovalCause::Compaction,
            ranges: ranges.to_vec(),
        })
    });
    bench.apply("remove", removals);
    bench.hold("look whether due", |state| {
        state.due_compaction(stream, WallTime(limits::COMPACTION_HEAD_MS))
    });
    check_and_delete(bench, size().div_ceil(2));
}

#[test]
fn every_other_message_is_aborted() {
    for (shape, partitions) in [("an abort", 1), ("a wide abort", most_partitions())] {
        let (mut bench, count) = (compacted(shape, partitions), size() as u32 / 2);
        begin(&mut bench, partitions);
        let pair = |k| [Some(k / partitions), None].map(|it| produce(k % partitions, it));
        bench.apply("produce", (0..count).flat_map(pair));
        bench.checkpoint();
        bench.pass("time out", 1_000);
        check_and_delete(bench, count.into());
    }
}

#[test]
fn the_most_partitions_and_positions_are_committed() {
    let partitions = most_partitions();
    let mut bench = compacted("a wide commit", partitions);
    begin(&mut bench, partitions);
    bench.apply("produce", (0..partitions).map(|k| produce(k, Some(0))));
    let positions = (0..partitions).map(|partition| NewPosition {
        partition,
        offset: 1,
        metadata: String::new(),
        epoch: None,
    });
    let add = Command::AddPositions(AddPositions {
        id: id(),
        producer: PRODUCER,
        origin: origin(3),
        group: "k".into(),
        member: None,
        positions: [("s".into(), positions.collect())].into(),
        idle_expiry_ms: None,
    });
    bench.apply("add positions", [add]);
    bench.checkpoint();
    let end = Command::EndTransaction(EndTransaction {
        id: id(),
        producer: PRODUCER,
        origin: origin(4),
        commits: true,
    });
    bench.apply("commit", [end]);
    check_and_delete(bench, partitions.into());
}

fn most_partitions() -> u32 {
    limits::TRANSACTION_PARTITIONS_MAX.min(size() as usize / 10) as u32
}
