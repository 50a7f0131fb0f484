//! Work on dead letters that takes many commands: what it is, and how far. Whoever leads makes its steps ([`crate::command::AdvanceJob`]); since
//! the place of each is checked here, nothing is done twice, and another leader goes on where the last one stood.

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
    /// Which letters: nobody here looks into it.
    pub filter: Vec<u8>,
    /// How fast.
    pub rate: Option<Rate>,
    /// Whether it runs.
    pub state: JobState,
    /// What is not looked at yet begins here.
    pub next: JobPlace,
    /// The first letter that its queue had when it began. Of an undo neither this nor the next one says anything.
    pub begin: Offset,
    /// What came to the queue from here on is not touched.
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
        /// That one.
        job: JobId,
    },
}

/// Whether a job runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum JobState {
    /// It does.
    #[default]
    Running,
    /// It waits until somebody lets it go on.
    Paused,
    /// It is done.
    Done,
    /// Somebody ended it.
    Cancelled,
}

/// Where a job stands.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct JobPlace {
    /// In this queue.
    pub queue: QueueId,
    /// At this offset.
    pub offset: Offset,
}

impl JobRow {
    /// Whether nothing can change it any more.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        matches!(self.state, JobState::Done | JobState::Cancelled)
    }
}
