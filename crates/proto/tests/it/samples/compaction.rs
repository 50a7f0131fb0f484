//! Compacted streams and their gaps.

use bytes::Bytes;
use ticketrail_core::command::*;
use ticketrail_core::row::*;
use ticketrail_core::*;

use super::rows::{queue_row, span};

const STREAM: QueueId = QueueId(50);
const TIME: WallTime = WallTime(1_800_000_000_000);

pub(super) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let range = |partition, offset, count| RecordRange {
        partition,
        offset,
        count,
    };
    let remove = |cause| {
        Command::RemoveRecords(RemoveRecords {
            stream: STREAM,
            cause,
            ranges: vec![range(0, 0, 1), range(5, 1 << 33, 40)],
        })
    };
    let note = Command::NoteCompaction(NoteCompaction {
        stream: STREAM,
        below: Offset(9_000),
        revisited: Some(TIME),
        has_leftovers: true,
    });
    let tombstone = Command::Publish(Publish {
        namespace: "shop".to_owned(),
        producer: None,
        atomic: false,
        runs: vec![PublishRun {
            exchange: String::new(),
            routing_key: "prices".to_owned(),
            priority: limits::PRIORITY_DEFAULT,
            count: 1,
            bytes: 3,
            mandatory: false,
            timing: Timing::default(),
            options: RunOptions {
                allowance: command::Allowance::HalfIfCompacted,
                ..RunOptions::NONE
            },
        }],
        takes: None,
        request: None,
        keys: vec![Some(KeyHash::new(1 << 60))],
        deduplication_ids: Vec::new(),
        publisher: UserId::ANONYMOUS,
    });
    vec![
        (
            "remove_records",
            remove(RemovalCause::Compaction),
            Vec::new(),
        ),
        (
            "remove_records_for_retention",
            remove(RemovalCause::Retention),
            Vec::new(),
        ),
        ("note_compaction", note, Vec::new()),
        (
            "publish_tombstone",
            tombstone,
            vec![Bytes::from_static(b"key")],
        ),
    ]
}

pub(super) fn rows() -> Vec<(&'static str, RowKey, Row)> {
    let counters = Counters {
        compacted: 18,
        ..queue_row().counters
    };
    let stream = QueueRow {
        name: "prices".to_owned(),
        counters,
        stream: Some(StreamRow {
            end_offset: Offset(9_000),
            aborted: 30,
            compacted: Compacted {
                below: Offset(8_000),
                at: Some(WallTime(TIME.0 + 5)),
                revisit: Some((Offset(7_000), TIME)),
            },
            ..StreamRow::default()
        }),
        ..queue_row()
    };
    let group = QueueRow {
        name: join_group("prices", "billing"),
        counters,
        cursor: Some(CursorRow {
            stream: STREAM,
            seen_aborted: 20,
            gaps: 38,
            ..CursorRow::default()
        }),
        ..queue_row()
    };
    // A gap before the first piece, and another between it and the partition's end.
    let at = Offset(1 << 33);
    let pieces = vec![
        Piece {
            offset: 907,
            stream_offset: at,
            count: 3,
            max_time_ms: 1_800_000_000_000,
            is_batch: true,
            transaction: None,
        },
        Piece {
            offset: 950,
            stream_offset: at.plus(90),
            max_time_ms: i64::MIN,
            ..Piece::default()
        },
    ];
    vec![
        (
            "compacted_stream",
            RowKey::Queue(STREAM),
            Row::Queue(stream.into()),
        ),
        (
            "group_before_gaps",
            RowKey::Queue(QueueId(51)),
            Row::Queue(group.into()),
        ),
        (
            "pieces_with_gaps",
            RowKey::Pieces(STREAM, 5, 900),
            Row::Pieces(pieces),
        ),
        (
            "gap_spans",
            RowKey::GapSpans(STREAM, at),
            Row::Spans(vec![span(9, 2, 0)]),
        ),
    ]
}
