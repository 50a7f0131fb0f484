//! Streams and their consumer groups.

use bytes::Bytes;
use ticketrail_core::command::*;
use ticketrail_core::row::*;
use ticketrail_core::*;

use super::rows::{death, queue_row, series, span};
use super::settings;

fn retention() -> QueueSettings {
    QueueSettings {
        kind: QueueKind::Stream,
        max_age_ms: Some(604_800_000),
        max_messages: Some(1_000_000),
        max_bytes: Some(10 << 30),
        ..QueueSettings::default()
    }
}

pub(super) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let namespace = || "shop".to_owned();
    let stream = Command::CreateQueue(CreateQueue {
        namespace: namespace(),
        queue: "events".to_owned(),
        settings: retention(),
    });
    let update = |max_age_ms| {
        Command::UpdateQueue(UpdateQueue {
            namespace: namespace(),
            queue: "events".to_owned(),
            changes: QueueChanges {
                max_age_ms: Some(max_age_ms),
                ..QueueChanges::default()
            },
            revision: None,
        })
    };
    let group = Command::CreateGroup(CreateGroup {
        namespace: namespace(),
        stream: "events".to_owned(),
        group: "billing".to_owned(),
        start: StreamPosition::Earliest,
        settings: settings(),
    });
    let seek = |to| {
        Command::SeekGroup(SeekGroup {
            namespace: namespace(),
            name: join_group("events", "billing"),
            to,
            keeps_pending: false,
        })
    };
    let declaration = Command::NoteDeclaration(CreateQueue {
        namespace: namespace(),
        queue: join_group("events", "billing"),
        settings: settings(),
    });
    let all = [
        ("note_declaration", declaration),
        ("create_stream", stream),
        ("update_stream", update(Some(86_400_000))),
        ("update_stream_without_max_age", update(None)),
        ("create_group", group),
        ("seek_group", seek(StreamPosition::Offset(Offset(18_220)))),
        ("seek_group_to_the_end", seek(StreamPosition::Latest)),
    ];
    all.map(|(name, command)| (name, command, Vec::new()))
        .into()
}

pub(super) fn rows() -> Vec<(&'static str, RowKey, Row)> {
    let (id, at) = (QueueId(20), Offset(1 << 33));
    let stream = QueueRow {
        name: "events".to_owned(),
        settings: retention(),
        stream: Some(StreamRow {
            first_offset: Offset(700),
            end_offset: Offset(9_000),
            freed_below: Offset(600),
            last_cut_time: Some(WallTime(1_800_000_000_005)),
            ..StreamRow::default()
        }),
        ..queue_row()
    };
    let group = QueueRow {
        name: join_group("events", "billing"),
        counters: Counters {
            cut: 14,
            replayed: 15,
            skipped: 16,
            ..queue_row().counters
        },
        cursor: Some(CursorRow {
            stream: id,
            position: Offset(800),
            seen_end: Offset(8_000),
            cut_below: Offset(650),
            first_fence: Fence(12),
            seeking: Some(Offset(750)),
            ..CursorRow::default()
        }),
        ..queue_row()
    };
    let history = History {
        deaths: vec![Death {
            queue: group.name.clone(),
            offset: Some(Offset(720)),
            ..death(DeathReason::Rejected)
        }],
        ..History::default()
    };
    let tuned = Row::Queue(Box::new(QueueRow {
        declarations: vec![QueueSettings::default(), settings()],
        ..group.clone()
    }));
    vec![
        ("tuned_group", RowKey::Queue(QueueId(22)), tuned),
        ("stream", RowKey::Queue(id), Row::Queue(Box::new(stream))),
        (
            "group",
            RowKey::Queue(QueueId(21)),
            Row::Queue(Box::new(group)),
        ),
        ("kept_runs", RowKey::KeptRuns(id, at), Row::Runs(series())),
        (
            "kept_deaths",
            RowKey::KeptDeaths(id, at),
            Row::Deaths(history),
        ),
        (
            "kept_expiry_spans",
            RowKey::KeptExpirySpans(id, at),
            Row::Spans(vec![span(9, 2, 1_800_000_060_000)]),
        ),
    ]
}
