//! Commands of schedules. All of them require state version 4.
//!
//! The state machine knows no calendar. A schedule's row has its `next` occurrence, and each [`AdvanceSchedule`] deals with that one and
//! names the following one. So every occurrence before `next` was published or skipped, exactly once.
//!
//! A command that names an existing schedule fails first with `NamespaceNotFound` or `ScheduleNotFound`. A change of the settings or of
//! `paused` sets the revision to the entry's index, or raises it by 1 if that is more.

use alloc::boxed::Box;

use crate::command::Publish;
use crate::data::id::WallTime;
use crate::data::schedule::{ScheduleName, ScheduleSettings};

/// Makes a schedule. Answer: `Schedule`, with `changed` false if it exists with equal settings. The checks are, in order:
///
/// * `InvalidName` for `name`; `NamespaceNotFound`.
/// * `InvalidField`: `settings.recurrence` must "be an expression and a zone of 1 to 255 bytes, or an interval of 1 s to 1 year",
///   `settings.routing_key` must "be up to 255 bytes", and `settings.message` must "be up to 64 KiB".
/// * `ScheduleExists` if it exists with other settings. If they are equal, nothing more is checked.
/// * `QueueNotFound` or `ExchangeNotFound` for the target. If that is a stream, `settings.skip_overlapping` must "not be set for a stream".
/// * `TooMany` `bytes of scheduled messages`, `TooMany` `schedules`, and `QuotaExceeded`: a schedule counts towards `max_routes`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateSchedule {
    /// Its name.
    pub schedule: ScheduleName,
    /// Its settings.
    pub settings: Box<ScheduleSettings>,
    /// Its first occurrence.
    pub first: WallTime,
}

/// Replaces the settings of a schedule. Answer: `Schedule`, with `changed` false if they are equal. Fails with `RevisionMismatch`, and then
/// as [`CreateSchedule`] does for the fields, the target and the bytes of the message. Equal settings skip the last two checks.
///
/// Last, it fails with `ScheduleElsewhere` if `first` would become `next`, but is not after the latest occurrence in the history: that time
/// would be published twice. The caller then computes `first` again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateSchedule {
    /// Its name.
    pub schedule: ScheduleName,
    /// Its new settings.
    pub settings: Box<ScheduleSettings>,
    /// The first occurrence of the new recurrence. It becomes `next` only if the recurrence changes, and `next` is not due yet: an
    /// occurrence whose time has come must still be published or skipped.
    pub first: WallTime,
    /// The revision that the schedule must have, if any.
    pub revision: Option<u64>,
}

/// Pauses or resumes a schedule. Resuming sets `resumed_at` to the wall time. Answer: `Schedule`, with `changed` false if it was so already.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PauseSchedule {
    /// Its name.
    pub schedule: ScheduleName,
    /// Whether it is to be paused.
    pub paused: bool,
}

/// Removes a schedule. Its messages stay. Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteSchedule {
    /// Its name.
    pub schedule: ScheduleName,
}

/// Publishes or skips the `next` occurrence of a schedule, and sets the following one. Only the leader proposes it. Answer: `Advanced`.
///
/// Fails with `ScheduleElsewhere` unless the schedule has this `revision`, is not paused, has `due` as its `next`, and the last occurrence of
/// the step is not after the wall time. Then with `InvalidField`: `step` must "skip 1 or more occurrences from `due` on", or its publish is
/// checked as by [`RunSchedule`] and must have no `request` (`publish.request` must "not be set"); and `next` must "be after the step".
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdvanceSchedule {
    /// Its name.
    pub schedule: ScheduleName,
    /// The revision from which the leader has computed this step.
    pub revision: u64,
    /// The occurrence with which the step begins.
    pub due: WallTime,
    /// What becomes of it.
    pub step: ScheduleStep,
    /// The occurrence after the step; `None` if there is none.
    pub next: Option<WallTime>,
}

/// What an [`AdvanceSchedule`] does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScheduleStep {
    /// Publishes one occurrence, or records why that was not possible: see [`crate::SkipReason`]. With `skip_overlapping`, it is skipped while
    /// a copy in the row's `previous` is ready, delayed or leased. From version 5 on, the reason is `PreviousFailing` if such a copy has a failed
    /// delivery, or a parked message holds its key.
    Publish(Box<Publish>),
    /// Skips occurrences.
    Skip {
        /// Their number.
        count: u64,
        /// The last of them.
        last: WallTime,
        /// Whether they fell into a pause. Otherwise they were missed.
        paused: bool,
    },
}

/// Publishes a schedule's message now, even if it is paused or its previous message is not done. `next` and the counts stay. Answer:
/// `Published`. A message that is stored enters the history, and becomes the previous one.
///
/// Fails with `RevisionMismatch`, then with `InvalidField`: `publish` must "be one mandatory message in the schedule's namespace", atomic and
/// without a producer, `takes` or a deduplication id. Then it fails as a [`Publish`] does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunSchedule {
    /// Its name.
    pub schedule: ScheduleName,
    /// The revision from which `publish` was made.
    pub revision: u64,
    /// The message. Its `request` makes the command safe to repeat.
    pub publish: Box<Publish>,
}
