//! Jobs: operations on dead letters that span many commands. The leader proposes each step ([`crate::command::AdvanceJob`]). A step must
//! start at the job's stored position, so nothing is done twice, and a new leader resumes where the last one stopped.

use alloc::string::String;
use alloc::vec::Vec;

use crate::data::id::{JobId, Offset, QueueId, WallTime};
use crate::data::settings::{DeadLetter, Rate};

/// A job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobRow {
    /// Its namespace.
    pub namespace: String,
    /// The queue whose dead letters the job processes; for an undo, the queue that they return to.
    pub queue: QueueId,
    /// The name that this queue had.
    pub queue_name: String,
    /// What the job does with the dead letters.
    pub task: JobTask,
    /// Selects the letters; opaque to the state machine.
    pub filter: Vec<u8>,
    /// The job's rate.
    pub rate: Option<Rate>,
    /// Whether it runs.
    pub state: JobState,
    /// The first place that the job has not examined yet.
    pub next: JobPlace,
    /// The offset of the queue's first dead letter when the job started. An undo uses neither this field nor `end`.
    pub begin: Offset,
    /// Messages from this offset on are not touched.
    pub end: Offset,
    /// The number of dead letters that the job has moved or deleted.
    pub moved: u64,
    /// The number of dead letters that the job selected but had to skip.
    pub left: u64,
    /// Name of the queue that had no capacity for the next letter.
    pub waits_for: Option<String>,
    /// When it began.
    pub created_at: WallTime,
    /// When it ended.
    pub ended_at: Option<WallTime>,
}

/// What a job does with dead letters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JobTask {
    /// Sends the dead letters back to their source queues, or to another target.
    Redrive {
        /// The target; `None` sends each dead letter to the queue that last gave it up.
        to: Option<DeadLetter>,
    },
    /// Deletes the dead letters.
    Delete,
    /// Moves back the messages that another job redrove.
    Undo {
        /// The job to undo.
        job: JobId,
    },
}

/// Whether a job runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum JobState {
    /// The job is running.
    #[default]
    Running,
    /// The job waits to be resumed.
    Paused,
    /// The job has finished.
    Done,
    /// The job was cancelled.
    Cancelled,
}

/// How far a job has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct JobPlace {
    /// The queue.
    pub queue: QueueId,
    /// The offset in that queue.
    pub offset: Offset,
}

impl JobRow {
    /// Whether the job is in a final state: done or cancelled.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        matches!(self.state, JobState::Done | JobState::Cancelled)
    }
}
