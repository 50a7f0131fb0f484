//! Transactions that stay open between calls.

use bytes::Bytes;
use ticketrail_core::command::*;
use ticketrail_core::*;

use super::kafka::{member, produce};

const PRODUCER: ProducerEpoch = ProducerEpoch {
    id: 1 << 50,
    epoch: 7,
};
const ORIGIN: RequestOrigin = RequestOrigin {
    connection: 0xfeed,
    connected_at: 77,
    serial: 12,
};

pub(super) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let init = InitTransactional {
        id: id(),
        new_id: 1 << 51,
        current: Some(PRODUCER),
        timeout_ms: 60_000,
        origin: ORIGIN,
    };
    let add = AddToTransaction {
        id: id(),
        producer: PRODUCER,
        origin: ORIGIN,
        partitions: [
            ("events".to_owned(), vec![5, 0]),
            ("prices".to_owned(), vec![1]),
        ]
        .into(),
        announces_positions: true,
    };
    let position = NewPosition {
        partition: 5,
        offset: 900,
        metadata: "note".to_owned(),
        epoch: Some(0),
    };
    let positions = AddPositions {
        id: id(),
        producer: PRODUCER,
        origin: ORIGIN,
        group: "billing".to_owned(),
        member: Some(member()),
        positions: [("events".to_owned(), vec![position])].into(),
        idle_expiry_ms: Some(604_800_000),
    };
    let end = EndTransaction {
        id: id(),
        producer: PRODUCER,
        origin: ORIGIN,
        commits: true,
    };
    let abort = AbortTransaction {
        id: id(),
        began_index: 6_000,
    };
    let mut batch = produce("events", &["one", "two"]);
    if let Command::Produce(it) = &mut batch.command {
        (it.lacks_key, it.only_tombstones) = (true, true);
        it.transaction = Some(InTransaction {
            name: id().name,
            sent_after: 7,
        });
    }
    let others = [
        ("init_transactional", Command::InitTransactional(init)),
        ("add_to_transaction", Command::AddToTransaction(add)),
        ("add_positions", Command::AddPositions(positions)),
        ("end_transaction", Command::EndTransaction(end)),
        ("abort_transaction", Command::AbortTransaction(abort)),
    ];
    let mut all = vec![("produce_in_transaction", batch.command, batch.messages)];
    all.extend(others.map(|(name, command)| (name, command, Vec::new())));
    all
}

pub(super) fn rows() -> Vec<(&'static str, RowKey, Row)> {
    let (stream, at) = (QueueId(20), Offset(1 << 33));
    let written = Written {
        first: 900,
        stream_offset: at,
        remove_from: 902,
        remove_below: 910,
    };
    let position = PendingPosition {
        offset: 800,
        metadata: "note".to_owned(),
        epoch: Some(0),
        added_at: 6_002,
    };
    let transaction = OpenTransaction {
        began_at: WallTime(1_800_000_000_001),
        began_index: 6_000,
        deadline: LeaseTime(160_000),
        is_aborting: true,
        partitions: [((stream, 0), None), ((stream, 6), Some(written))].into(),
        takes_positions: true,
        awaits_positions: true,
        positions: [((QueueId(40), 5), position)].into(),
    };
    let last = |serial| LastRequest {
        connection: ORIGIN.connection,
        serial,
        index: 5_990 + serial,
    };
    let row = TransactionalRow {
        producer: PRODUCER,
        previous: Some(ProducerEpoch {
            epoch: 6,
            ..PRODUCER
        }),
        timeout_ms: 60_000,
        used_at: WallTime(1_800_000_000_000),
        last_init: last(1),
        last_request: last(10),
        last_positions: last(12),
        aborted_at: 6,
        has_committed: Some(false),
        transaction: Some(Box::new(transaction)),
    };
    let piece = |step: u64, transaction| Piece {
        offset: 900 + step,
        stream_offset: at.plus(step),
        count: 2,
        max_time_ms: 1_800_000_000_000,
        is_batch: true,
        transaction,
    };
    let pieces = vec![piece(0, Some(900)), piece(2, None), piece(4, Some(900))];
    vec![
        (
            "transactional",
            RowKey::Transactional(id().into()),
            Row::Transactional(row.into()),
        ),
        (
            "pieces_of_a_transaction",
            RowKey::Pieces(stream, 6, 900),
            Row::Pieces(pieces),
        ),
    ]
}

fn id() -> TransactionalId {
    TransactionalId {
        namespace: "shop".to_owned(),
        user: UserId(6),
        name: "billing-0".to_owned(),
    }
}
