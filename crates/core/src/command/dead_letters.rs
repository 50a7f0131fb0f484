//! Commands that work on dead letters.

use alloc::string::String;
use alloc::vec::Vec;

use crate::data::exchange::Headers;
use crate::data::id::{JobId, MessageId, Offset, QueueId};
use crate::data::job::{JobPlace, JobTask};
use crate::data::settings::Rate;

/// Forwards dead letters that are parked because their target is an exchange: the state has neither their key nor their headers, so
/// the proposer supplies both. Each letter that is parked, and whose queue still has such a target, goes to all queues that the
/// exchange leads to, with one more line of history. It stays if there is no such queue, or if one has no capacity. It skips the
/// queues that it has left since a consumer last gave it up; if none remains, it is dropped: see [`crate::History::round`].
/// Up to [`crate::data::limits::MOVED_PER_COMMAND_MAX`] letters, else `InvalidField`. Answer: `Moved`. From version 2 on, like the
/// other commands here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForwardDeadLetters {
    /// The letters to forward.
    pub letters: Vec<Letter>,
}

/// A message that somebody chose to be moved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Letter {
    /// Where it is.
    pub at: MessageAt,
    /// The key that it was published with; empty where that does not matter.
    pub routing_key: String,
    /// Its headers, where an exchange may look at them.
    pub headers: Headers,
}

/// Identifies a message by its place. If the id does not match, the message is gone or the place holds another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageAt {
    /// The incarnation of its queue.
    pub queue: QueueId,
    /// Its offset there.
    pub offset: Offset,
    /// Its id.
    pub message: MessageId,
}

/// Starts a job on the dead letters of a queue: those that another queue gave up last, or this one if they were not redriven, and
/// those parked in it. A node that can read the letters selects them step by step: `AdvanceJob`. Later arrivals are not touched.
/// A missing queue or target: `QueueNotFound` or `ExchangeNotFound`. The queue itself as target: `InvalidField`. An undo of anything
/// but a redrive: `JobNotFound`; a redrive that still runs or is paused is cancelled. Too many jobs: `TooMany`. Answer: `Job`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartJob {
    /// The queue's namespace.
    pub namespace: String,
    /// The queue's name. For an undo it must be that of the job which is undone.
    pub queue: String,
    /// What is to be done.
    pub task: JobTask,
    /// Selects the letters; opaque to the state machine. Up to [`crate::data::limits::JOB_FILTER_BYTES_MAX`] bytes.
    pub filter: Vec<u8>,
    /// The job's rate, for the node that proposes its steps.
    pub rate: Option<Rate>,
}

/// Does one step of a job: `letters`, in order, up to [`crate::data::limits::MOVED_PER_COMMAND_MAX`]. The job must be running and at
/// `from`, else `JobElsewhere`: this step was already done. A letter is skipped if it is gone, is leased, or has nowhere to go.
/// A letter whose target has no capacity ends the step, and the job resumes at that letter. Answer: `Moved`.
///
/// * Redriven letters keep their history, and otherwise count as new. They go to the end of the job's target, or else of the queue that
///   gave them up last. A parked letter without a target becomes ready in its old place. If its queue evicts the oldest messages to keep a
///   limit, the letter waits for capacity, since it would be evicted first.
/// * Deleted ones are gone.
/// * An undo takes those back that the other job moved and that were never granted since: to the end of its queue, or parked as they were. They have their
///   [`crate::Failures`] again, which a redrive takes away.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdvanceJob {
    /// The job.
    pub job: JobId,
    /// The job's place before this step.
    pub from: JobPlace,
    /// The job's place after this step; none if this is the last step.
    pub to: Option<JobPlace>,
    /// The letters in between that were chosen.
    pub letters: Vec<Letter>,
}

/// Pauses, resumes or cancels a job. `JobNotFound`; `JobEnded` if it can no longer change. Its work so far is not undone.
/// Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeJob {
    /// Its namespace.
    pub namespace: String,
    /// The job.
    pub job: JobId,
    /// The change to make.
    pub change: JobChange,
}

/// What becomes of a job that has not ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobChange {
    /// Pauses the job.
    Pause,
    /// Resumes the job.
    Resume,
    /// Cancels the job.
    Cancel,
}
