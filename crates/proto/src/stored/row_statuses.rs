//! Rows of a checkpoint with status records, in columns.

use std::num::{NonZeroU32, NonZeroU128};

use ticketrail_core::{
    DeduplicationHash, Departure, Exit, FailureKind, Failures, MessageId, Offset, Output,
    StatusDetails, StatusRecord, UserId, WallTime,
};

use super::error::DecodeError;
use super::parts::{id128, id128_from, progress, progress_from, queue_offset, queue_offset_from};
use super::row_columns::{differences, next_delta, sums};
use super::row_parts::{reason, reason_from};
use crate::store::{self, StatusExit, StatusesRow};

pub(super) fn statuses(all: &[(Offset, StatusRecord)]) -> StatusesRow {
    let records = || all.iter().map(|(_, record)| record);
    let departures = || records().filter_map(|record| record.departure);
    let mut row = StatusesRow {
        offsets: differences(all.iter().map(|(offset, _)| offset.0)),
        message_ids: differences(records().map(|record| record.message_id.0)),
        publishers: differences(records().map(|record| record.publisher.0)),
        left_at_ms: differences(departures().map(|departure| departure.at.0)),
        until_ms: differences(departures().map(|departure| departure.until.0)),
        ..StatusesRow::default()
    };
    let mut index = 0;
    for (number, record) in (0..).zip(records()) {
        let exit = record.departure.map(|departure| departure.exit);
        let kind = match exit {
            None => StatusExit::Unspecified,
            Some(Exit::Acknowledged(None)) => StatusExit::Acknowledged,
            Some(Exit::Acknowledged(Some(result))) => {
                row.result_indexes
                    .push(next_delta(&mut index, result.index));
                row.result_places.push(result.place);
                row.result_bytes.push(result.bytes.get());
                StatusExit::Result
            }
            Some(Exit::Dropped(_)) => StatusExit::Dropped,
            Some(Exit::Deleted) => StatusExit::Deleted,
            Some(Exit::Moved { to, death }) => {
                row.moves.push(queue_offset(to));
                death.map_or(StatusExit::Moved, |_| StatusExit::DeadLettered)
            }
        };
        row.exits.push(kind as i32);
        let death = exit.and_then(Exit::death);
        row.deaths.extend(death.map(|death| reason(death) as i32));
        let more = record.details.as_deref();
        row.details.extend(more.map(|more| details(number, more)));
    }
    row
}

pub(super) fn statuses_from(row: StatusesRow) -> Result<Vec<(Offset, StatusRecord)>, DecodeError> {
    let field = "StatusesRow";
    read(row).ok_or(DecodeError::OutOfRange { field })
}

fn read(row: StatusesRow) -> Option<Vec<(Offset, StatusRecord)>> {
    let count = row.exits.len();
    let mut publishers = sums(&row.publishers, count)?;
    let mut message_ids = sums(&row.message_ids, count)?;
    let departed = row.exits.iter().filter(|exit| **exit != 0).count();
    let mut times = sums(&row.left_at_ms, departed)?.zip(sums(&row.until_ms, departed)?);
    let indexes = sums(&row.result_indexes, row.result_bytes.len())?;
    let mut results = indexes.zip(&row.result_places).zip(&row.result_bytes);
    let mut moves = row.moves.iter().copied().map(queue_offset_from);
    let mut deaths = row.deaths.iter().map_while(|it| reason_from(*it).ok());
    let mut all = Vec::with_capacity(count);
    for (offset, exit) in sums(&row.offsets, count)?.zip(&row.exits) {
        let exit = match StatusExit::try_from(*exit).ok()? {
            StatusExit::Unspecified => None,
            StatusExit::Acknowledged => Some(Exit::Acknowledged(None)),
            StatusExit::Result => {
                let ((index, &place), &bytes) = results.next()?;
                Some(Exit::Acknowledged(Some(output(index, place, bytes)?)))
            }
            StatusExit::Dropped => Some(Exit::Dropped(deaths.next()?)),
            StatusExit::Deleted => Some(Exit::Deleted),
            StatusExit::Moved => Some(Exit::Moved {
                to: moves.next()?,
                death: None,
            }),
            StatusExit::DeadLettered => Some(Exit::Moved {
                to: moves.next()?,
                death: Some(deaths.next()?),
            }),
        };
        let departure = exit.and_then(|exit| {
            let (at, until) = times.next()?;
            let (at, until) = (WallTime(at), WallTime(until));
            Some(Departure { at, until, exit })
        });
        let record = StatusRecord {
            message_id: MessageId(message_ids.next()?),
            publisher: UserId(publishers.next()?),
            departure,
            details: None,
        };
        all.push((Offset(offset), record));
    }
    for stored in row.details {
        let (_, record) = all.get_mut(stored.record as usize)?;
        record.details = Some(Box::new(details_from(stored)?));
    }
    Some(all)
}

fn output(index: u64, place: u32, bytes: u32) -> Option<Output> {
    let bytes = NonZeroU32::new(bytes)?;
    Some(Output {
        index,
        place,
        bytes,
    })
}

fn details(record: u32, details: &StatusDetails) -> store::StatusDetails {
    store::StatusDetails {
        record,
        deduplication_id: details.deduplication_id.map(|hash| id128(hash.get())),
        other_publishers: details.other_publishers.iter().map(|it| it.0).collect(),
        content: details.content,
        keep_ms: details.keep_ms,
        is_out_of_order: details.is_out_of_order,
        cancel_requested: details.cancel_requested,
        progress: details.progress.as_deref().map(progress),
        failures: details.failures.as_deref().map(failures),
        traceback: details.traceback.map(|output| store::OutputAt {
            index: output.index,
            place: output.place,
            bytes: output.bytes.get(),
        }),
    }
}

fn details_from(stored: store::StatusDetails) -> Option<StatusDetails> {
    let hash = |id| NonZeroU128::new(id128_from(id)).map(DeduplicationHash);
    let traceback = |at: store::OutputAt| output(at.index, at.place, at.bytes);
    Some(StatusDetails {
        deduplication_id: optional(stored.deduplication_id, hash)?,
        other_publishers: stored.other_publishers.into_iter().map(UserId).collect(),
        content: stored.content,
        keep_ms: stored.keep_ms,
        is_out_of_order: stored.is_out_of_order,
        cancel_requested: stored.cancel_requested,
        progress: stored.progress.map(progress_from).map(Box::new),
        failures: optional(stored.failures, failures_from)?.map(Box::new),
        traceback: optional(stored.traceback, traceback)?,
    })
}

/// Converts a field that may be absent. Returns `None` if it is present and invalid.
fn optional<S, T>(stored: Option<S>, convert: impl FnOnce(S) -> Option<T>) -> Option<Option<T>> {
    stored.map_or(Some(None), |stored| convert(stored).map(Some))
}

fn failures(failures: &Failures) -> store::StatusFailures {
    store::StatusFailures {
        count: failures.count,
        kind: match failures.kind {
            FailureKind::Nacked => 0,
            FailureKind::Rejected => 1,
            FailureKind::LeaseExpired => 2,
            FailureKind::ConsumerLost => 3,
        },
        reason: failures.reason.clone(),
    }
}

fn failures_from(stored: store::StatusFailures) -> Option<Failures> {
    Some(Failures {
        count: stored.count,
        kind: match stored.kind {
            0 => FailureKind::Nacked,
            1 => FailureKind::Rejected,
            2 => FailureKind::LeaseExpired,
            3 => FailureKind::ConsumerLost,
            _ => return None,
        },
        reason: stored.reason,
    })
}
