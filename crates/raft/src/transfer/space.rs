//! Whether a snapshot fits this node's disk. A fetch that fills the disk makes the whole cluster refuse publishes, and then fails anyway.

use std::sync::atomic::Ordering;

use ticketrail_core::State;
use ticketrail_proto::peer::OpenedSnapshot;
use ticketrail_storage::Log;

use super::fetch::{FetchError, Fetcher};
use crate::runtime::Runtime;
use crate::state::disk_space::checkpoint_space;

/// The disk space that a fetch takes, and that its install gives back.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Need {
    file_bytes: u64,
    pub(super) body_bytes: u64,
    freed_bytes: u64,
}

impl Need {
    pub(super) fn of(snapshot: &OpenedSnapshot, last_kept: Option<u64>, freed_bytes: u64) -> Self {
        Self {
            file_bytes: snapshot.file_bytes,
            body_bytes: last_kept.map_or(snapshot.body_bytes, |_| snapshot.later_body_bytes),
            freed_bytes,
        }
    }

    pub(super) fn bytes(self) -> u64 {
        self.file_bytes.saturating_add(self.body_bytes)
    }

    /// How much more than `free` the fetch needs once `on_disk` bytes of it have arrived. It must leave room for the checkpoint after
    /// the install, and `reserve` for publishes.
    fn missing(self, free: u64, on_disk: u64, reserve: u64) -> u64 {
        let to_come = self.bytes().saturating_sub(on_disk);
        let leaving = |left: u64| to_come.saturating_add(left).saturating_sub(free);
        let to_fit = leaving(checkpoint_space(self.file_bytes));
        // If publishes are refused anyway, waiting protects nothing.
        if to_fit == 0 && free.saturating_add(on_disk) < reserve {
            return 0;
        }
        // What the install frees counts, or a node whose disk is full of consumed messages could never get rid of them.
        to_fit.max(leaving(reserve.saturating_sub(self.freed_bytes)))
    }
}

impl Fetcher {
    /// How many more bytes must be free for the rest of a fetch. 0 if the disk cannot be measured.
    pub(crate) async fn missing_bytes<R: Runtime>(&self, need: Need, on_disk: u64) -> u64 {
        let free = self.free_bytes::<R>().await;
        // The cluster may need this node for its majority. Refused publishes are better than no service at all.
        if self.is_leader_stalled.load(Ordering::Relaxed) {
            return need.missing(free, on_disk, 0);
        }
        // Unused segments count as free space for publishes, but bodies are not written to them.
        let floor = self.free_bytes_min.load(Ordering::Relaxed);
        let reserve = floor.saturating_sub(self.log.spare_bytes());
        need.missing(free, on_disk, reserve)
    }

    pub(super) async fn check_space<R: Runtime>(
        &self,
        need: Need,
        on_disk: u64,
    ) -> Result<(), FetchError> {
        match self.missing_bytes::<R>(need, on_disk).await {
            0 => Ok(()),
            missing_bytes => Err(FetchError::NoSpace {
                need,
                missing_bytes,
            }),
        }
    }

    /// Only the snapshot's state tells exactly what a fetch needs. So its file is fetched if that alone fits.
    pub(super) async fn check_space_for_file<R: Runtime>(
        &self,
        expected: Need,
    ) -> Result<(), FetchError> {
        if self.free_bytes::<R>().await >= checkpoint_space(expected.file_bytes) {
            return Ok(());
        }
        self.check_space::<R>(expected, 0).await
    }

    async fn free_bytes<R: Runtime>(&self) -> u64 {
        let log = self.log.clone();
        let free = R::blocking(move || log.free_bytes()).await;
        free.ok().flatten().unwrap_or(u64::MAX)
    }
}

/// The size of this node's files in which a snapshot's state needs nothing.
pub(super) fn freed_by(state: &State, log: &Log) -> u64 {
    let segments = log.segments().into_iter().filter(|segment| segment.sealed);
    let segments = segments.filter_map(|segment| Some((segment.indexes?, segment.bytes)));
    let bodies = log.body_segments().into_iter();
    let bodies = bodies.map(|bodies| ((bodies.first_index, bodies.last_index), bodies.bytes));
    segments
        .chain(bodies)
        .filter(|((first, last), _)| !state.body_is_live(*first, *last))
        .map(|(_, bytes)| bytes)
        .sum()
}

pub(crate) fn shortage_text(missing_bytes: u64) -> String {
    let mib = missing_bytes.div_ceil(1 << 20);
    format!("the snapshot does not fit the disk: {mib} MiB more must be free")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fetch_must_fit_and_leave_the_reserve() {
        let snapshot = OpenedSnapshot {
            file_bytes: 1 << 20,
            body_bytes: 1_000 << 20,
            later_body_bytes: 200 << 20,
            ..OpenedSnapshot::default()
        };
        let missing_mib = |last_kept, [free, on_disk, freed]: [u64; 3]| {
            let need = Need::of(&snapshot, last_kept, freed << 20);
            need.missing(free << 20, on_disk << 20, 500 << 20) >> 20
        };
        assert_eq!(missing_mib(None, [600, 0, 0]), 901);
        assert_eq!(missing_mib(Some(7), [701, 0, 0]), 0);
        assert_eq!(missing_mib(Some(7), [600, 0, 0]), 101);
        assert_eq!(missing_mib(Some(7), [450, 150, 0]), 101);
        assert_eq!(missing_mib(Some(7), [600, 0, 101]), 0);
        // The checkpoint is written before anything is freed.
        assert_eq!(missing_mib(Some(7), [200, 0, 9_000]), 21);
        // Publishes are refused already.
        assert_eq!(missing_mib(Some(7), [400, 0, 0]), 0);
        assert_eq!(missing_mib(Some(7), [200, 0, 0]), 501);
    }
}
