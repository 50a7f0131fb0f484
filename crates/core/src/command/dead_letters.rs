//! Commands that work on dead letters.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use crate::command::ExtraRouting;
use crate::data::exchange::Headers;
use crate::data::filter::Fields;
use crate::data::id::{JobId, MessageId, Offset, QueueId};
use crate::data::job::{JobPlace, JobTask};
use crate::data::settings::Rate;

/// Forwards dead letters that were parked because their dead-letter target is an exchange. Routing needs their routing key and headers,
/// which the state does not store, so the proposer supplies both. If a letter is still parked and its queue still targets an exchange, it
/// goes to all queues that the exchange routes to, with a new history entry. It stays parked if there are no such queues, or one is full.
/// To prevent loops, it skips the queues that it has left since a consumer last failed it, and is dropped if none remains: see
/// [`crate::History::round`]. More than [`crate::data::limits::MOVED_PER_COMMAND_MAX`] letters are rejected with `InvalidField`.
/// Answer: `Moved`. Requires state version 2, like the other commands in this module.
///
/// From version 5 on:
///
/// * Under `rabbitmq_rules`, a letter stays only if all its targets are full. Otherwise each full one reports its copy as dropped for
///   `MaxLength`, in an event only: the copy never entered it.
/// * A letter that may be [dropped](crate::row::Expendable) is marked if it has no route, and loses the mark if it waits for a full target.
/// * A letter in a [delay queue](super::delay_queue_of) is no dead letter. It moves without a new entry in its history, skips no queue, and
///   is dropped if it has no route. If it has a history, the delay queue joins its `round`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForwardDeadLetters {
    /// The letters to forward.
    pub letters: Vec<Letter>,
}

/// A dead letter selected for moving, with the data needed to route it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Letter {
    /// The message's queue, offset and id.
    pub at: MessageAt,
    /// The routing key that the message was published with; may be empty if the target has a key of its own.
    pub routing_key: String,
    /// The message's headers, if an exchange may need them for routing.
    pub headers: Headers,
    /// What the filters on its route read: see [`crate::State::letter_fields`]. If one reads another field, the letter stays for a later try.
    pub fields: Fields,
    /// Only `ForwardDeadLetters` reads this and `ttl_ms`, from state version 5 on. The further keys apply while the letter goes by the key
    /// that it was published with, and its target has no key. A letter that leaves a delay queue is not delayed again. One that needs a
    /// missing delay queue stays parked.
    pub routing: Option<Box<ExtraRouting>>,
    /// The message's own time to live, which begins when it leaves a delay queue for a work queue.
    pub ttl_ms: Option<u64>,
}

/// Identifies a message by queue, offset and id. The id detects that the message is gone, or that its offset now holds another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageAt {
    /// The id of the message's queue. A recreated queue has a different one.
    pub queue: QueueId,
    /// The message's offset in that queue.
    pub offset: Offset,
    /// The message's id.
    pub message: MessageId,
}

/// Starts a job on a queue's dead letters: its parked messages, those last dead-lettered by another queue, and those last dead-lettered by
/// this queue and not redriven since. A node that can read the letters selects them in steps (`AdvanceJob`). Later arrivals are not touched.
/// Fails with `QueueNotFound` or `ExchangeNotFound` if the queue or target is missing, `InvalidField` if the target is the queue itself,
/// `JobNotFound` for an undo of anything but a redrive, and `TooMany` at [`crate::Cap::Jobs`]. If the state has
/// [`crate::limits::JOBS_MAX`] jobs or more, it forgets the oldest one that has ended.
/// Undoing a running or paused redrive also cancels it. Answer: `Job`.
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
    /// The job's rate limit, which is enforced by the node that proposes the job's steps.
    pub rate: Option<Rate>,
}

/// Performs one step of a job: processes `letters` in order, up to [`crate::data::limits::MOVED_PER_COMMAND_MAX`]. The job must be running
/// and at `from`; otherwise the step was already done, and fails with `JobElsewhere`. A letter is skipped if it is gone, is leased, or has
/// no destination. A letter whose target is full ends the step, and the job resumes at that letter. Answer: `Moved`.
///
/// * Redriven letters keep their history, and otherwise count as new. They go to the end of the job's target, or else of the queue that last
///   dead-lettered them. A parked letter without a target becomes ready at its old position. If its queue evicts the oldest messages when
///   full, the letter waits for capacity, since it would be evicted first. It also waits under `rabbitmq_rules`.
/// * From version 5 on, a redrive with a target also moves a ready message of a work queue that has no history. It gets none,
///   and counts as published now.
/// * A delete job removes the letters.
/// * An undo takes back the letters that the redrive moved, unless they were delivered since. They go to the end of the job's queue, or are
///   parked as before. They regain their [`crate::Failures`], which a redrive clears. A released or recalled delivery counts from version 4
///   on. A delivery in a delay queue that the letter has since left does not count; if it failed, the letter keeps that newer failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdvanceJob {
    /// The job.
    pub job: JobId,
    /// The job's scan position before this step.
    pub from: JobPlace,
    /// The job's scan position after this step; `None` if this is the last step.
    pub to: Option<JobPlace>,
    /// The selected dead letters between `from` and `to`.
    pub letters: Vec<Letter>,
}

/// Pauses, resumes or cancels a job, without undoing its work so far. Fails with `JobNotFound`, or with `JobEnded` if the job has ended.
/// Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeJob {
    /// The job's namespace.
    pub namespace: String,
    /// The job.
    pub job: JobId,
    /// The change to make.
    pub change: JobChange,
}

/// A change to the state of a job that has not ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobChange {
    /// Pauses the job.
    Pause,
    /// Resumes the job.
    Resume,
    /// Cancels the job.
    Cancel,
}
