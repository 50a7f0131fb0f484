//! Jobs: work on dead letters that takes many commands. The leader proposes the steps ([`crate::command::AdvanceJob`]); since
//! the place of each is checked here, nothing is done twice, and a new leader resumes where the last one stopped.

use alloc::string::String;
use alloc::vec::Vec;

use crate::data::id::{JobId, Offset, QueueId, WallTime};
use crate::data::settings::{DeadLetter, Rate};

/// A job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobRow {
    /// Its namespace.
    pub namespace: String,
    /// The queue whose letters it works on; for an undo the one that they go back to.
    pub queue: QueueId,
    /// The name that this queue had.
    pub queue_name: String,
    /// What is done.
    pub task: JobTask,
    /// Selects the letters; opaque to the state machine.
    pub filter: Vec<u8>,
    /// The job's rate.
    pub rate: Option<Rate>,
    /// Whether it runs.
    pub state: JobState,
    /// The first place that the job has not examined yet.
    pub next: JobPlace,
    /// The first letter that its queue had when it began. For an undo, neither this nor `end` has a meaning.
    pub begin: Offset,
    /// Messages from this offset on are not touched.
    pub end: Offset,
    /// Letters that it moved, or deleted.
    pub moved: u64,
    /// Letters that were chosen and left alone.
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
    /// Sends them back, or elsewhere.
    Redrive {
        /// `None` = each to the queue that gave it up last.
        to: Option<DeadLetter>,
    },
    /// Removes them.
    Delete,
    /// Takes back what another job sent.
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
    /// Whether nothing can change it any more.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        matches!(self.state, JobState::Done | JobState::Cancelled)
    }
}
