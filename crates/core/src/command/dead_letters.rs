//! Commands that work on dead letters.

use alloc::string::String;
use alloc::vec::Vec;

use crate::data::exchange::Headers;
use crate::data::id::{JobId, MessageId, Offset, QueueId};
use crate::data::job::{JobPlace, JobTask};
use crate::data::settings::Rate;

/// Sends dead letters on that are parked because their target is an exchange: they know neither key nor headers, which somebody has read
/// for them. Each one that is parked and whose queue still has such a target goes to all queues that the exchange leads to, with one line of history
/// more, or stays: where it leads to none, or one of them has no capacity. One whose last consumer is longer ago than its last visit to such a queue is
/// not sent there again; if that leaves none, it is dropped: see [`crate::History::round`]. Up to [`crate::data::limits::MOVED_PER_COMMAND_MAX`], else
/// `InvalidField`. Answer: `Moved`. Like all that follows up to exchanges only from version 2 on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForwardDeadLetters {
    /// Which ones.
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

/// A message in its place. It is another one, or gone, if the id does not fit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageAt {
    /// The incarnation of its queue.
    pub queue: QueueId,
    /// Its offset there.
    pub offset: Offset,
    /// Its id.
    pub message: MessageId,
}

/// Begins work on the dead letters of a queue: those that another queue gave up last, or this one if nobody sent them back, and those that are parked in it.
/// Which of them is said step by step, by whoever can read them: `AdvanceJob`. What comes to the queue from now on is not touched. No queue:
/// `QueueNotFound`, also for the one that they are to go to, or `ExchangeNotFound`; that it is the queue itself: `InvalidField`. An undo of what is no
/// redrive: `JobNotFound`; if that still runs or is paused, it is cancelled. As many as may run: `TooMany`. Answer: `Job`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartJob {
    /// The queue's namespace.
    pub namespace: String,
    /// The queue's name. For an undo it must be that of the job which is undone.
    pub queue: String,
    /// What is to be done.
    pub task: JobTask,
    /// Which letters, for those who choose them: nobody here looks into it. Up to [`crate::data::limits::JOB_FILTER_BYTES_MAX`] bytes.
    pub filter: Vec<u8>,
    /// How fast, for those who make the steps.
    pub rate: Option<Rate>,
}

/// Does a part of a job: `letters`, in their order, up to [`crate::data::limits::MOVED_PER_COMMAND_MAX`]. It must be running and stand at `from`, else
/// `JobElsewhere`: another one did this part already. A letter is left alone that is not there any more, that somebody holds, or that has nowhere to go.
/// One whose target has no capacity ends the step, and the job goes on there. Answer: `Moved`.
///
/// * Redriven letters go to the end of the queue that gave them up last, or to where the job says, and keep their history; what is parked and has no
///   other place to go is ready again in its old one, as if it had never been granted, with a history. They count as new for everything else. In a
///   queue that gives up the oldest messages to keep its limit it waits for capacity, or it would be the first to go.
/// * Deleted ones are gone.
/// * An undo takes those back that the other job moved and that were never granted since: to the end of its queue, or parked as they were. They have their
///   [`crate::Failures`] again, which a redrive takes away.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdvanceJob {
    /// Which.
    pub job: JobId,
    /// Where it stands.
    pub from: JobPlace,
    /// Where it stands after this; none if that was all.
    pub to: Option<JobPlace>,
    /// The letters in between that were chosen.
    pub letters: Vec<Letter>,
}

/// Pauses a job, lets it go on, or cancels it. `JobNotFound`; `JobEnded` if there is nothing to change any more. What it did stays.
/// Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeJob {
    /// Its namespace.
    pub namespace: String,
    /// Which.
    pub job: JobId,
    /// What becomes of it.
    pub change: JobChange,
}

/// What becomes of a job that has not ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobChange {
    /// It waits.
    Pause,
    /// It goes on.
    Resume,
    /// It ends.
    Cancel,
}
