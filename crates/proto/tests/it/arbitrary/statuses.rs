//! Any command or row for the statuses of single messages.

use std::num::NonZeroU32;

use proptest::collection::vec;
use proptest::option::of;
use proptest::prelude::*;
use proptest::sample::select;
use ticketrail_core::command::*;
use ticketrail_core::*;

use super::rows::reason;
use super::{deduplication_hash, message_at, name, settle};

/// A settlement and its output.
pub(crate) fn output() -> BoxedStrategy<(Command, Vec<Vec<u8>>)> {
    let parts = (settle(), any::<(u32, bool)>(), vec(any::<u8>(), 0..40));
    let command = |(settle, (bytes, result_dropped), output)| {
        (
            Command::SettleWithOutput(SettleWithOutput {
                settle,
                bytes,
                result_dropped,
            }),
            vec![output],
        )
    };
    parts.prop_map(command).boxed()
}

pub(super) fn command() -> BoxedStrategy<Command> {
    let report = (place(), any::<u64>(), progress()).prop_map(
        |(MovedTo { queue, offset }, fence, progress)| {
            Command::ReportProgress(ReportProgress {
                queue,
                offset,
                fence: Fence(fence),
                progress,
            })
        },
    );
    let cancel = message_at().prop_map(|at| Command::CancelMessage(CancelMessage { at }));
    prop_oneof![report, cancel].boxed()
}

pub(super) fn place() -> impl Strategy<Value = MovedTo> {
    any::<(u64, u64)>().prop_map(|(queue, offset)| MovedTo {
        queue: QueueId(queue),
        offset: Offset(offset),
    })
}

pub(super) fn row() -> BoxedStrategy<Row> {
    let exit = prop_oneof![
        of(output_at()).prop_map(Exit::Acknowledged),
        reason().prop_map(Exit::Dropped),
        Just(Exit::Deleted),
        (place(), of(reason())).prop_map(|(to, death)| Exit::Moved { to, death }),
    ];
    let departure = (any::<[u64; 2]>(), exit).prop_map(|([at, until], exit)| Departure {
        at: WallTime(at),
        until: WallTime(until),
        exit,
    });
    let record = (any::<[u64; 3]>(), of(departure), of(details())).prop_map(
        |([offset, id, user], departure, details)| {
            let record = StatusRecord {
                message_id: MessageId(id),
                publisher: UserId(user),
                departure,
                details: details.map(Box::new),
            };
            (Offset(offset), record)
        },
    );
    vec(record.boxed(), 0..6).prop_map(Row::Statuses).boxed()
}

fn progress() -> impl Strategy<Value = Progress> {
    (any::<Option<u32>>(), of(name())).prop_map(|(millionths, note)| Progress {
        millionths,
        note: note.map(Into::into),
    })
}

fn output_at() -> impl Strategy<Value = Output> {
    any::<(u64, u32, u32)>().prop_map(|(index, place, bytes)| Output {
        index,
        place,
        bytes: NonZeroU32::MIN | bytes,
    })
}

fn details() -> BoxedStrategy<StatusDetails> {
    use FailureKind::*;
    let kind = select(vec![Nacked, Rejected, LeaseExpired, ConsumerLost]);
    let failures = (any::<u32>(), kind, name()).prop_map(|(count, kind, reason)| Failures {
        count,
        kind,
        reason,
    });
    let users = vec(any::<u64>().prop_map(UserId), 0..3);
    let parts = (
        of(deduplication_hash()),
        users,
        any::<(u64, bool, bool, Option<u64>)>(),
        of(progress()),
        of(failures),
        of(output_at()),
    );
    let details = parts.prop_map(
        |(deduplication_id, users, plain, progress, failures, traceback)| StatusDetails {
            deduplication_id,
            other_publishers: users.into(),
            content: plain.3,
            keep_ms: plain.0,
            is_out_of_order: plain.1,
            cancel_requested: plain.2,
            progress: progress.map(Box::new),
            failures: failures.map(Box::new),
            traceback,
        },
    );
    details.boxed()
}
