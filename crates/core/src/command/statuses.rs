//! Commands about the status of a single message: its progress, its result, and its cancellation.
//!
//! # Status records
//!
//! From version 4 on, a work queue may have a [`crate::StatusRecord`] for each of its offsets. Its *retention* is the longer of the
//! queue's `keep_results_ms` (0 if unset) and the record's own `keep_ms`.
//!
//! * A publish makes a record in each queue with `keep_results_ms`, with the publisher and the message's deduplication id. A later publish
//!   that such a queue leaves out for that id adds its user to the newest record of the newest message with the id, up to
//!   [`crate::limits::OTHER_PUBLISHERS_MAX`] users. From version 5 on, a record with an id also gets the
//!   [digest of its message's content](crate::MessageHeaders::content), and a user is added only for a message with the record's digest.
//! * A message without a record gets one, without a publisher, when a rule below needs it.
//! * When a message leaves its queue, its record loses its progress and its cancel mark, and gets a [`crate::Departure`] until the wall time
//!   plus its retention. With a retention of 0 it is removed instead. A message that is dropped, or leaves as a dead letter, leaves a copy
//!   of its failures in the record. A parked message has not left.
//! * When a message moves, the first target that is a work queue *continues* its record: the new record has the same publishers,
//!   deduplication id, digest and progress, takes over the traceback, and has the old retention as its `keep_ms`. That happens only if the message had
//!   a record, or a retention above 0. Any other work queue with `keep_results_ms` that gets the message makes a new record. If no target is a
//!   work queue, the traceback stays in the old record.
//! * A correction (`takes`) counts as a move to the queues that store the publish's first message, but the progress is dropped. If no queue
//!   stores it, or the correction is for a group, the old message counts as deleted.
//! * Each failed delivery removes the traceback of the one before.
//! * Results and tracebacks count towards the bytes of their namespace while their record exists.
//! * Each entry, when its clocks have moved, forgets the records whose time has come: up to
//!   [`crate::limits::FORGOTTEN_STATUSES_PER_ENTRY_MAX`], by time, queue and offset. An entry is due at once while such records are left, and
//!   else at the earliest of these times, rounded up to a multiple of [`crate::limits::STATUS_TICK_MS`].
//! * A queue with more than [`crate::limits::DELETED_PER_COMMAND_MAX`] records is deleted in parts. A part removes that many, by offset.
//!   These parts come directly before those of the bindings.

use crate::command::{MessageAt, Settle};
use crate::data::id::{Fence, Offset, QueueId};
use crate::data::status::Progress;

/// Settles one lease, as a [`Settle`] would, and stores an *output* with it: the result of an ack, or the traceback of a nack or reject.
/// The output is the command's only message. It is kept only if the settlement acknowledges the message, or fails its delivery.
/// Answer: `Settled`. Requires state version 4.
///
/// These are checked first, in order:
///
/// * `InvalidField`: `settle.ranges` must "be one ack, nack or reject of one message", and `bytes` must "be 1 byte to 1 MiB".
/// * If the queue exists, `queue` must "be a work queue".
/// * If the queue has the message, in any state: for an ack `result` must "be for a queue with keep_results". That is, the message's retention
///   must be above 0.
/// * If the queue has the message: `QuotaFull` if the output is larger than the namespace's room (see [`super::SetQuota`]). An ack frees the
///   bytes of its message first. From version 5 on, `result_dropped` skips this check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SettleWithOutput {
    /// The settlement.
    pub settle: Settle,
    /// The stored size of the output, 1..=[`crate::limits::OUTPUT_BYTES_MAX`].
    pub bytes: u32,
    /// Whether the output only says why the result was dropped. Nodes keep that text short. Requires state version 5.
    pub result_dropped: bool,
}

/// Stores the progress of a leased message in its status record. A field of `progress` that is `None` keeps its value. The lease does not
/// change. Answer: `ProgressReported`; nothing is stored unless `fence` is that of the message's current lease. Requires state version 4.
///
/// `InvalidField`: `progress.fraction` must "be 0 to 1", and `progress.note` must "be up to 4 KiB". If the lease is current, `queue` must
/// "be a work queue". `TooMany` `bytes of progress notes` if a longer note would exceed [`crate::limits::ALL_NOTES_BYTES_MAX`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReportProgress {
    /// The queue's id.
    pub queue: QueueId,
    /// The message's offset.
    pub offset: Offset,
    /// The fencing token of the lease.
    pub fence: Fence,
    /// The new values.
    pub progress: Progress,
}

/// Cancels a message of a work queue. Answer: `Removed`, with one item. Requires state version 4.
///
/// * `Done`: the message was ready or delayed, and is deleted as by [`super::RemoveMessages`].
/// * `InFlight`: the message is leased, and gets a cancel mark. The first mark gives [`crate::Event::CancelRequested`] if a session holds the
///   lease. An ack is then as any other. If the lease ends in any other way, the message is deleted as by `RemoveMessages`, where it would
///   otherwise be put back or given up. Only a reject is recorded as a failure before that. A nack or reject then has the fate
///   [`crate::FateKind::Cancelled`], and is remembered as settled.
/// * `NotFound`: there is no such message in a work queue, or it is parked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CancelMessage {
    /// The message.
    pub at: MessageAt,
}
