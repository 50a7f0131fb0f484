//! A consistent copy of the replica to read from: a snapshot file of the newest checkpoint, the
//! places of the bodies that are live in it, and a hold on them. Made by the checkpoint's worker on
//! request, for a peer that lags and for a backup.

use std::sync::{Arc, Mutex, MutexGuard};

use ticketrail_core::State;
use ticketrail_core::archive::{ArchiveRow, PackRow};
use tokio::sync::oneshot;

use super::files::StoredSnapshot;
use super::hold::Hold;

/// Maximum export requests that may wait at a time.
const WAITING_MAX: usize = 16;

/// A consistent copy of the replica: a snapshot file, the places of its live bodies, and a hold on them.
pub(crate) struct Export {
    pub(crate) file: StoredSnapshot,
    pub(crate) bodies: Arc<ExportedBodies>,
    /// Keeps the live bodies, and the log entries after the snapshot, on disk.
    pub(crate) hold: Hold,
}

/// Where the live bodies of an export are.
pub(crate) struct ExportedBodies {
    /// The ranges of log entries that contain live bodies, as (first index, last index), ascending. All other bodies are dead.
    pub(crate) live: Vec<(u64, u64)>,
    /// The same, without what the archive has of streams.
    pub(crate) local: Vec<(u64, u64)>,
    pub(crate) archive: Option<ArchiveRow>,
    /// Each with its first index.
    pub(crate) packs: Vec<(u64, PackRow)>,
}

impl ExportedBodies {
    pub(crate) fn of(state: &State) -> Self {
        let live = state.live_bodies();
        Self {
            local: match state.packed_end() {
                0 => live.clone(),
                end => state.local_bodies(end),
            },
            live,
            archive: state.archive().cloned(),
            packs: state.packs_from(0).collect(),
        }
    }
}

/// Why an export was not made.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ExportError {
    /// Nothing was applied yet.
    #[error("this node has no state yet")]
    Empty,
    /// Too many export requests are waiting, or a peer's snapshot is about to be installed.
    #[error("too many readers are waiting for a snapshot of this node")]
    Busy,
    /// The replica stops or failed.
    #[error("the replica stopped")]
    Stopped,
}

pub(crate) type Exported = Result<Export, ExportError>;

/// A requested export. Dropping this value cancels the request.
pub(crate) struct PendingExport(oneshot::Receiver<Exported>);

impl PendingExport {
    /// Waits for the export. Cancel safe; must not be called again once it has returned.
    pub(crate) async fn exported(&mut self) -> Exported {
        (&mut self.0).await.unwrap_or(Err(ExportError::Stopped))
    }
}

/// The callers that wait for an export.
#[derive(Default)]
pub(crate) struct Exports {
    waiting: Mutex<Waiting>,
}

#[derive(Default)]
struct Waiting {
    answers: Vec<oneshot::Sender<Exported>>,
    closed: bool,
}

impl Exports {
    fn lock(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock().expect("no panic under this lock")
    }

    /// Asks for an export of the state as it is now or later.
    pub(crate) fn ask(&self) -> Result<PendingExport, ExportError> {
        let (answer, exported) = oneshot::channel();
        let mut waiting = self.lock();
        waiting.answers.retain(|answer| !answer.is_closed());
        if waiting.closed {
            return Err(ExportError::Stopped);
        }
        if waiting.answers.len() >= WAITING_MAX {
            return Err(ExportError::Busy);
        }
        waiting.answers.push(answer);
        Ok(PendingExport(exported))
    }

    /// Whether any caller waits for an export.
    pub(crate) fn is_wanted(&self) -> bool {
        self.lock().answers.iter().any(|answer| !answer.is_closed())
    }

    /// Takes the waiting callers, so that they can be answered.
    pub(crate) fn take(&self) -> Vec<oneshot::Sender<Exported>> {
        std::mem::take(&mut self.lock().answers)
    }

    /// Refuses all further exports.
    pub(crate) fn close(&self) {
        let mut waiting = self.lock();
        waiting.closed = true;
        waiting.answers.clear();
    }
}
