//! Body segments that came with a snapshot and wait for it to be installed.
//!
//! These segments take precedence over older ones, but lack messages that are live only in the old state. So they must not be
//! read before the install. Until then their file names carry the snapshot's last index. After a restart, the caller adopts or
//! discards them, depending on the state that it restored.

use std::sync::Arc;

use super::{BodySegment, file, name};
use crate::disk::{remove_if_present, sync_folder};
use crate::error::StorageError;
use crate::header::Identity;
use crate::log::segment::of_hex;
use crate::log::shared::Shared;

const PREFIX: &str = "body-of-";

/// A body segment that waits for its snapshot to be installed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Incoming {
    /// Last entry of the snapshot.
    pub(crate) snapshot: u64,
    pub(crate) id: u64,
}

impl Incoming {
    pub(super) fn name(self) -> String {
        format!("{PREFIX}{:016x}-{:016x}", self.snapshot, self.id)
    }

    pub(super) fn of_name(name: &str) -> Option<Self> {
        let (snapshot, id) = name.strip_prefix(PREFIX)?.split_once('-')?;
        Some(Self {
            snapshot: of_hex(snapshot)?,
            id: of_hex(id)?,
        })
    }
}

/// Body segments that belong to the log now, but are not read yet.
#[must_use = "they are not read before they are shown"]
pub struct AdoptedBodies {
    shared: Arc<Shared>,
    segments: Vec<BodySegment>,
}

impl AdoptedBodies {
    /// Makes the segments readable. They take precedence over all older ones.
    pub fn show(self) {
        let mut state = self.shared.lock();
        for segment in self.segments {
            state.bodies.add(segment);
        }
    }
}

/// Durably renames the segments that wait for this snapshot to their final names.
pub(crate) fn adopt(
    shared: &Arc<Shared>,
    owner: Identity,
    snapshot: u64,
) -> Result<AdoptedBodies, StorageError> {
    let waiting = shared.lock().incoming.clone();
    let of_it = || waiting.iter().filter(|waits| waits.snapshot == snapshot);
    // All segments are checked before the log adopts any.
    let open = |waits: &Incoming| file::open(&*shared.disk, owner, waits.id, &waits.name());
    let segments = of_it().map(open).collect::<Result<Vec<_>, _>>()?;
    for waits in of_it() {
        let name = name(waits.id);
        let renamed = shared.disk.rename(&waits.name(), &name);
        renamed.map_err(|error| StorageError::io("name", &name, error))?;
    }
    if !segments.is_empty() {
        sync_folder(&*shared.disk)?;
    }
    let mut state = shared.lock();
    state.incoming.retain(|waits| waits.snapshot != snapshot);
    drop(state);
    Ok(AdoptedBodies {
        shared: shared.clone(),
        segments,
    })
}

/// Removes all waiting segments.
pub(crate) fn discard(shared: &Shared) -> Result<(), StorageError> {
    let waiting = shared.lock().incoming.clone();
    for incoming in &waiting {
        remove_if_present(&*shared.disk, &incoming.name())?;
        shared.lock().incoming.retain(|waits| waits != incoming);
    }
    if !waiting.is_empty() {
        sync_folder(&*shared.disk)?;
    }
    Ok(())
}
