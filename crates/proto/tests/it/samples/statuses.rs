//! The statuses of single messages.

use std::num::NonZeroU32;

use bytes::Bytes;
use ticketrail_core::command::*;
use ticketrail_core::*;

use super::ID;

pub(super) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let (queue, offset, fence) = (QueueId(7), Offset(1_000), Fence(2_000));
    let range = SettleRange {
        queue,
        first_offset: offset,
        count: 1,
        first_fence: fence,
        kind: SettleKind::Reject,
        reason: Some(0),
    };
    let settle = Settle {
        session: None,
        owner: None,
        ranges: vec![range],
        reasons: vec!["no stock".to_owned()],
    };
    let output = SettleWithOutput {
        settle,
        bytes: 8,
        result_dropped: false,
    };
    let dropped = SettleWithOutput {
        result_dropped: true,
        ..output.clone()
    };
    let report = ReportProgress {
        queue,
        offset,
        fence,
        progress: progress(),
    };
    let at = MessageAt {
        queue,
        offset,
        message: MessageId(77),
    };
    vec![
        (
            "settle_with_output",
            Command::SettleWithOutput(output),
            vec![Bytes::from_static(b"\x0a\x06line 7")],
        ),
        (
            "settle_with_dropped_result",
            Command::SettleWithOutput(dropped),
            vec![Bytes::from_static(b"\x0a\x062 MiB!")],
        ),
        (
            "report_progress",
            Command::ReportProgress(report),
            Vec::new(),
        ),
        (
            "cancel_message",
            Command::CancelMessage(CancelMessage { at }),
            Vec::new(),
        ),
    ]
}

/// A record for each way to leave a queue, and one of a message that is still there.
pub(super) fn rows() -> Vec<(&'static str, RowKey, Row)> {
    let output = |index| Output {
        index,
        place: 3,
        bytes: NonZeroU32::new(100).unwrap(),
    };
    let to = MovedTo {
        queue: QueueId(8),
        offset: Offset(5),
    };
    let exits = [
        None,
        Some(Exit::Acknowledged(None)),
        Some(Exit::Acknowledged(Some(output(9_001)))),
        Some(Exit::Acknowledged(Some(output(9_000)))),
        Some(Exit::Dropped(DeathReason::Expired)),
        Some(Exit::Deleted),
        Some(Exit::Moved { to, death: None }),
        Some(Exit::Moved {
            to,
            death: Some(DeathReason::Rejected),
        }),
    ];
    let details = StatusDetails {
        deduplication_id: Some(DeduplicationHash::new(ID)),
        other_publishers: [UserId(4), UserId(5)].into(),
        content: None,
        keep_ms: 60_000,
        is_out_of_order: true,
        cancel_requested: true,
        progress: Some(Box::new(progress())),
        failures: Some(Box::new(Failures {
            count: 2,
            kind: FailureKind::Rejected,
            reason: "no stock".to_owned(),
        })),
        traceback: Some(output(8_000)),
    };
    let records = (0..).zip(exits).map(|(k, exit)| {
        let at = WallTime(1_800_000_000_000 + k);
        let record = StatusRecord {
            message_id: MessageId(77 + k),
            publisher: if k == 1 { UserId::NOBODY } else { UserId(3) },
            departure: exit.map(|exit| Departure {
                at,
                until: at.plus_ms(60_000),
                exit,
            }),
            details: (k == 7).then(|| Box::new(details.clone())),
        };
        (Offset(64 + 2 * k), record)
    });
    let key = RowKey::Statuses(QueueId(7), Offset(64));
    let with_content = StatusRecord {
        message_id: MessageId(77),
        publisher: UserId(3),
        departure: None,
        details: Some(Box::new(StatusDetails {
            content: Some(0x1234_5678_9abc_def0),
            ..details.clone()
        })),
    };
    vec![
        ("statuses", key.clone(), Row::Statuses(records.collect())),
        (
            "statuses_with_content",
            key,
            Row::Statuses(vec![(Offset(64), with_content)]),
        ),
    ]
}

fn progress() -> Progress {
    Progress {
        millionths: Some(250_000),
        note: Some("page 12".into()),
    }
}
