//! Loads a replica's state at startup: from the checkpoint, or else from the newest intact snapshot file, or else as an empty state.

use std::io;
use std::path::PathBuf;

use ticketrail_core::State;
use ticketrail_storage::checkpoint::{self, CheckpointError, CheckpointStore, SledCheckpoint};
use ticketrail_storage::disk::is_shortage;
use ticketrail_storage::{Log, LogState, disk_space};

use crate::error::StartError;
use crate::snapshot::files::SnapshotFiles;
use crate::state::rows::Reading;
use crate::types::{LogId, SnapshotMeta, term_of};
use crate::wire::codec;

/// Opens a checkpoint store, and sets a broken one aside.
pub trait CheckpointOpener: Send + 'static {
    /// Opens the store, or creates an empty one.
    fn open(&mut self) -> Result<Box<dyn CheckpointStore>, CheckpointError>;
    /// Moves the store aside for an operator to inspect. Returns its new location.
    fn set_aside(&mut self) -> io::Result<String>;
    /// Discards a store that is not worth inspecting.
    fn discard(&mut self) -> io::Result<()> {
        self.set_aside().map(drop)
    }
    /// The free space for the store at this moment, if known.
    fn free_bytes(&self) -> Option<u64> {
        None
    }
}

/// A sled checkpoint in a folder.
pub(crate) struct SledFolder(pub(crate) PathBuf);

impl CheckpointOpener for SledFolder {
    fn open(&mut self) -> Result<Box<dyn CheckpointStore>, CheckpointError> {
        Ok(Box::new(SledCheckpoint::open(&self.0)?))
    }

    fn set_aside(&mut self) -> io::Result<String> {
        Ok(checkpoint::set_aside(&self.0)?.display().to_string())
    }

    fn discard(&mut self) -> io::Result<()> {
        checkpoint::discard(&self.0)
    }

    fn free_bytes(&self) -> Option<u64> {
        let space = disk_space(self.0.parent()?);
        space.ok().map(|space| space.free_bytes)
    }
}

pub(crate) struct Restored {
    pub(crate) state: State,
    pub(crate) meta: SnapshotMeta,
    pub(crate) checkpoint: Box<dyn CheckpointStore>,
    /// Whether the state came from a snapshot file. If so, the checkpoint is rewritten once the durable log has reached that
    /// state.
    pub(crate) rewrite: bool,
}

/// Whether the checkpoint holds the newest state on this disk.
enum Checkpoint {
    Whole(Box<Restored>),
    /// A snapshot file is newer than the checkpoint: it was fetched from a peer, and its install was interrupted.
    Behind(Box<dyn CheckpointStore>),
}

/// Restores the newest state on disk, and checks that the log continues from it without a gap.
pub(crate) fn restore(
    opener: &mut dyn CheckpointOpener,
    snapshot_files: &SnapshotFiles,
    log: &Log,
) -> Result<Restored, StartError> {
    let newest = snapshot_files.newest_index();
    let restored = match from_checkpoint(opener, newest, &log.state()) {
        Ok(Checkpoint::Whole(restored)) => *restored,
        Ok(Checkpoint::Behind(checkpoint)) => {
            let restored = from_snapshot(checkpoint, snapshot_files, log)?;
            continue_log_after(restored.meta.last_log_id, snapshot_files, log);
            restored
        }
        // Running out of a resource such as disk space does not mean that the checkpoint is broken, so keep it.
        Err(reason) if is_shortage(&reason) => {
            return Err(StartError::Io {
                doing: "opening the checkpoint",
                source: io::Error::other(reason),
            });
        }
        Err(reason) => {
            tracing::error!(
                reason,
                "the checkpoint is set aside; the state comes from a snapshot file and the log"
            );
            set_aside(opener)?;
            let restored = from_snapshot(open_empty(opener)?, snapshot_files, log)?;
            // Any other file that is ahead of the log means that entries are lost, which the check below reports.
            let last = restored.meta.last_log_id;
            let file = snapshot_files.newest_upto(last);
            if file.is_some_and(|file| file.was_fetched_for(log)) {
                continue_log_after(last, snapshot_files, log);
            }
            restored
        }
    };
    if log.bodies_wait_for().is_some() {
        // Fetched bodies are still waiting to be installed, but belong to a snapshot other than the restored state. Discard them.
        snapshot_files
            .discard_fetched(log, None)
            .map_err(bodies_failed)?;
    }
    check_against_log(restored.meta.last_log_id, &log.state())?;
    Ok(restored)
}

fn bodies_failed(source: io::Error) -> StartError {
    StartError::Io {
        doing: "taking or removing the bodies that came with a snapshot",
        source,
    }
}

/// Completes the interrupted install of the snapshot that ends at `last`, if the log lacks that entry.
fn continue_log_after(last: Option<LogId>, snapshot_files: &SnapshotFiles, log: &Log) {
    let (Some(last), Some(file)) = (last, snapshot_files.newest_upto(last)) else {
        return;
    };
    if log.term_of(last.index) != Some(term_of(&last)) {
        tracing::warn!(index = last.index, "the log continues after a snapshot");
        file.purge(log);
    }
}

fn from_checkpoint(
    opener: &mut dyn CheckpointOpener,
    newest: Option<u64>,
    log: &LogState,
) -> Result<Checkpoint, String> {
    let checkpoint = opener.open().map_err(|error| error.to_string())?;
    let meta = match checkpoint.load_meta().map_err(|error| error.to_string())? {
        Some(bytes) => codec::meta_from(&bytes).map_err(|error| error.to_string())?,
        None => SnapshotMeta::default(),
    };
    let applied = meta.last_log_id.map(|id| id.index);
    if newest > applied {
        return Ok(Checkpoint::Behind(checkpoint));
    }
    if log
        .purged
        .is_some_and(|purged| applied < Some(purged.index))
    {
        return Err(format!(
            "it ends at entry {applied:?}, before the log's first"
        ));
    }
    let mut reading = Reading::default();
    let read = checkpoint.for_each_row(&mut |key, value| reading.row(key, value));
    read.map_err(|error| error.to_string())?;
    let state = reading.state().map_err(|error| error.to_string())?;
    if Some(state.applied_index()).filter(|index| *index > 0) > applied {
        return Err(format!("its rows go beyond entry {applied:?}"));
    }
    Ok(Checkpoint::Whole(Box::new(Restored {
        state,
        meta,
        checkpoint,
        rewrite: false,
    })))
}

pub(crate) fn set_aside(opener: &mut dyn CheckpointOpener) -> Result<(), StartError> {
    let aside = opener.set_aside();
    let aside = aside.map_err(StartError::io("setting the checkpoint aside"))?;
    tracing::warn!(aside, "the checkpoint was set aside");
    Ok(())
}

fn open_empty(opener: &mut dyn CheckpointOpener) -> Result<Box<dyn CheckpointStore>, StartError> {
    opener.open().map_err(|error| StartError::Io {
        doing: "opening an empty checkpoint",
        source: io::Error::other(error.to_string()),
    })
}

fn from_snapshot(
    checkpoint: Box<dyn CheckpointStore>,
    snapshot_files: &SnapshotFiles,
    log: &Log,
) -> Result<Restored, StartError> {
    let (state, meta) = read_newest(snapshot_files)?;
    if let Some(last) = meta.last_log_id {
        // If the snapshot's install was interrupted, its fetched bodies still have to be added to the log.
        let bodies = log.adopt_bodies(last.index).map_err(io::Error::other);
        bodies.map_err(bodies_failed)?.show();
    }
    Ok(Restored {
        state,
        rewrite: meta.last_log_id.is_some(),
        meta,
        checkpoint,
    })
}

fn read_newest(snapshot_files: &SnapshotFiles) -> Result<(State, SnapshotMeta), StartError> {
    for file in [snapshot_files.newest(), snapshot_files.older()]
        .into_iter()
        .flatten()
    {
        match file.read() {
            Ok((state, _)) => return Ok((state, file.meta().clone())),
            Err(source) if is_shortage(&source) => {
                let doing = "reading a snapshot file";
                return Err(StartError::Io { doing, source });
            }
            Err(error) => tracing::error!(%error, "a snapshot file is skipped"),
        }
    }
    Ok((State::new(), SnapshotMeta::default()))
}

/// Refuses a gap between state and log. A gap means that durable entries are gone, which an operator must see. openraft would
/// hide it by purging, silently in release builds.
fn check_against_log(applied: Option<LogId>, log: &LogState) -> Result<(), StartError> {
    let applied = applied.map(|id| id.index);
    if let Some(purged) = log.purged.filter(|purged| applied < Some(purged.index)) {
        return Err(StartError::StateLost {
            purged: purged.index,
            applied,
        });
    }
    match applied {
        Some(applied) if log.last.is_none_or(|last| last.index < applied) => {
            Err(StartError::LogLost {
                applied,
                last: log.last.map(|last| last.index),
            })
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bytes::Bytes;
    use ticketrail_storage::sim::SimDisk;
    use ticketrail_storage::snapshot;
    use ticketrail_storage::{
        Identity, LogConfig, LogWriter, MemoryCheckpoint, Record, StorageError,
    };

    use super::*;
    use crate::config::GROUP;
    use crate::snapshot::files::push_all;
    use crate::types::{StoredMembership, log_id};

    struct Memory(MemoryCheckpoint);

    impl CheckpointOpener for Memory {
        fn open(&mut self) -> Result<Box<dyn CheckpointStore>, CheckpointError> {
            Ok(Box::new(self.0.clone()))
        }

        fn set_aside(&mut self) -> io::Result<String> {
            self.0.clear().map_err(io::Error::other)?;
            Ok("nowhere".to_owned())
        }
    }

    struct Disks {
        snapshot_files: SnapshotFiles,
        /// Where the snapshot files are.
        files: Arc<SimDisk>,
        log: Log,
        writer: LogWriter,
        checkpoint: MemoryCheckpoint,
    }

    /// Simulated disks with a log of entries 0 to `last`, purged up to index `purged`.
    fn disks(last: u64, purged: Option<u64>) -> Disks {
        let owner = Identity {
            cluster_id: 1,
            node_id: 1,
        };
        let (log, mut writer, _) =
            Log::open(Arc::new(SimDisk::new(1)), LogConfig::new(1, 1)).unwrap();
        let payload = Bytes::from_static(&[0]);
        let record = |index| Record {
            group: 0,
            term: 1,
            index,
            payload: payload.clone(),
        };
        log.append(
            (0..=last).map(record).collect(),
            Box::new(|done| done.unwrap()),
        );
        if let Some(upto) = purged {
            log.purge(upto, 1, Box::new(|done| done.unwrap()));
        }
        while writer.run_once() {}
        let files = Arc::new(SimDisk::new(2));
        let snapshot_files = SnapshotFiles::open(files.clone(), owner).unwrap();
        Disks {
            snapshot_files,
            files,
            log,
            writer,
            checkpoint: MemoryCheckpoint::new(),
        }
    }

    /// A state after entry `index`, and its rows.
    fn rows_at(index: u64) -> Vec<(Vec<u8>, Vec<u8>)> {
        let mut state = State::new();
        state.skip(index);
        crate::state::rows::encode_all(&state)
    }

    fn meta_at(index: u64) -> SnapshotMeta {
        let last_membership = StoredMembership::default();
        SnapshotMeta {
            last_log_id: Some(log_id(1, index)),
            last_membership,
        }
    }

    fn save(checkpoint: &mut MemoryCheckpoint, index: u64) {
        let rows = rows_at(index)
            .into_iter()
            .map(|(key, row)| (key, Some(row)));
        let meta = meta_at(index);
        checkpoint
            .write(
                &rows.collect(),
                codec::meta_to(meta.last_log_id, &meta.last_membership),
            )
            .unwrap();
    }

    fn start(disks: &Disks) -> Result<Option<u64>, StartError> {
        let mut opener = Memory(disks.checkpoint.clone());
        let restored = restore(&mut opener, &disks.snapshot_files, &disks.log)?;
        let applied = restored.meta.last_log_id.map(|id| id.index);
        assert_eq!(restored.state.applied_index(), applied.unwrap_or(0));
        Ok(applied)
    }

    #[test]
    fn a_new_node_starts_empty_and_an_old_one_from_its_checkpoint() {
        let mut disks = disks(9, None);
        assert_eq!(start(&disks).unwrap(), None);
        save(&mut disks.checkpoint, 7);
        assert_eq!(start(&disks).unwrap(), Some(7));
        drop(disks.writer);
    }

    #[test]
    fn an_empty_state_with_a_purged_log_is_refused() {
        let disks = disks(9, Some(4));
        let refused = start(&disks).unwrap_err();
        assert!(
            matches!(
                refused,
                StartError::StateLost {
                    purged: 4,
                    applied: None
                }
            ),
            "{refused}"
        );
        drop(disks.writer);
    }

    #[test]
    fn a_state_ahead_of_the_log_is_refused() {
        let mut disks = disks(9, None);
        save(&mut disks.checkpoint, 12);
        let refused = start(&disks).unwrap_err();
        let expected = matches!(
            refused,
            StartError::LogLost {
                applied: 12,
                last: Some(9)
            }
        );
        assert!(expected, "{refused}");
        drop(disks.writer);
    }

    #[test]
    fn a_damaged_checkpoint_gives_way_to_the_snapshot_file() {
        let mut disks = disks(9, Some(4));
        save(&mut disks.checkpoint, 8);
        disks
            .snapshot_files
            .write(meta_at(6), 1, push_all(&rows_at(6)))
            .unwrap();
        assert!(
            disks.checkpoint.flip(None, 3, 1),
            "the meta is there to be damaged"
        );
        assert_eq!(start(&disks).unwrap(), Some(6));
        drop(disks.writer);
    }

    #[test]
    fn a_damaged_newest_snapshot_file_gives_way_to_the_older_one_and_the_log() {
        let disks = disks(9, Some(4));
        for last in [5, 8] {
            let rows = rows_at(last);
            disks
                .snapshot_files
                .write(meta_at(last), 1, push_all(&rows))
                .unwrap();
        }
        let mut names = snapshot::list(&*disks.files, GROUP).unwrap().into_iter();
        let mut damage_next = || {
            let name = names.next().unwrap().file_name();
            let middle = disks.files.bytes_of(&name).unwrap().len() / 2;
            assert!(disks.files.flip(&name, middle as u64, 1));
        };
        damage_next();
        assert_eq!(start(&disks).unwrap(), Some(5));
        let log = disks.log.state();
        assert_eq!((log.first_index, log.last.map(|id| id.index)), (5, Some(9)));
        // With both snapshot files damaged, the purged log alone cannot rebuild the state.
        damage_next();
        let refused = start(&disks).unwrap_err();
        assert!(
            matches!(refused, StartError::StateLost { purged: 4, .. }),
            "{refused}"
        );
        drop(disks.writer);
    }

    #[test]
    fn an_install_that_was_cut_off_is_brought_to_its_end() {
        // The snapshot file arrived, but the log was not purged. The log either ends before the snapshot does, or conflicts with it.
        for (term, last) in [(1, 12), (2, 8)] {
            let mut disks = disks(9, None);
            save(&mut disks.checkpoint, 5);
            let meta = SnapshotMeta {
                last_log_id: Some(log_id(term, last)),
                ..SnapshotMeta::default()
            };
            let rows = rows_at(last);
            disks
                .snapshot_files
                .write(meta, 1, push_all(&rows))
                .unwrap();
            assert_eq!(start(&disks).unwrap(), Some(last));
            let log = disks.log.state();
            assert_eq!(log.last.map(|id| (id.term, id.index)), Some((term, last)));
            assert_eq!(log.first_index, last + 1);
            let stale = disks.log.read_body(7);
            assert!(matches!(stale, Err(StorageError::NoSuchEntry { .. })));
            drop(disks.writer);
        }
    }

    #[test]
    fn a_damaged_checkpoint_does_not_keep_an_install_from_its_end() {
        // The log ends before the snapshot does, conflicts with it, or has lost entries that the install would keep.
        for (term, last, last_kept) in [(1, 12, 5), (2, 8, 5), (1, 12, 10)] {
            let mut disks = disks(9, None);
            save(&mut disks.checkpoint, 5);
            assert!(disks.checkpoint.flip(None, 3, 1));
            let meta = SnapshotMeta {
                last_log_id: Some(log_id(term, last)),
                ..SnapshotMeta::default()
            };
            let rows = rows_at(last);
            disks
                .snapshot_files
                .write_keeping(meta, Some(last_kept), 1, push_all(&rows))
                .unwrap();
            let started = start(&disks);
            if last_kept > 9 {
                assert!(matches!(started, Err(StartError::LogLost { .. })));
                continue;
            }
            assert_eq!(started.unwrap(), Some(last));
            assert_eq!(disks.log.term_of(last), Some(term));
            assert!(disks.log.read_body(5).is_ok() && disks.log.read_body(6).is_err());
        }
    }

    /// Simulates a fetched but not yet installed snapshot that ends at `last`, with one body for entry 20.
    fn fetch(disks: &Disks, last: u64) {
        let mut bodies = disks.log.body_writer().unwrap();
        bodies.push(20, b"fetched").unwrap();
        bodies.finish_for_snapshot(last).unwrap();
        let rows = rows_at(last);
        disks
            .snapshot_files
            .write(meta_at(last), 1, push_all(&rows))
            .unwrap();
    }

    #[test]
    fn bodies_that_came_with_a_snapshot_go_where_its_state_goes() {
        for (last, expected) in [(12, "fetched"), (4, "own")] {
            let mut disks = disks(9, None);
            save(&mut disks.checkpoint, 5);
            let mut own = disks.log.body_writer().unwrap();
            own.push(20, b"own").unwrap();
            own.finish().unwrap();
            fetch(&disks, last);
            assert_eq!(start(&disks).unwrap(), Some(last.max(5)));
            assert_eq!(disks.log.bodies_wait_for(), None);
            assert_eq!(&disks.log.read_body(20).unwrap()[..], expected.as_bytes());
            drop(disks.writer);
        }
    }

    #[test]
    fn what_was_fetched_in_vain_goes_with_its_file() {
        let mut disks = disks(9, None);
        save(&mut disks.checkpoint, 5);
        fetch(&disks, 12);
        // Raft must not see the fetched snapshot before it is installed.
        let newest = |upto| disks.snapshot_files.newest_upto(Some(log_id(1, upto)));
        assert!(newest(11).is_none());
        assert_eq!(newest(12).and_then(|file| file.last_index()), Some(12));
        disks
            .snapshot_files
            .discard_fetched(&disks.log, None)
            .unwrap();
        assert_eq!(disks.log.bodies_wait_for(), None);
        assert!(disks.snapshot_files.newest().is_none());
        assert_eq!(start(&disks).unwrap(), Some(5));
        // A snapshot without bodies is identified by its last index.
        let rows = rows_at(12);
        let file = push_all(&rows);
        disks.snapshot_files.write(meta_at(12), 1, file).unwrap();
        disks
            .snapshot_files
            .discard_fetched(&disks.log, Some(12))
            .unwrap();
        assert_eq!(start(&disks).unwrap(), Some(5));
        drop(disks.writer);
    }

    #[test]
    fn a_log_that_goes_on_from_the_snapshot_keeps_its_tail() {
        let mut disks = disks(9, None);
        save(&mut disks.checkpoint, 5);
        disks
            .snapshot_files
            .write(meta_at(7), 1, push_all(&rows_at(7)))
            .unwrap();
        assert_eq!(start(&disks).unwrap(), Some(7));
        let log = disks.log.state();
        assert_eq!((log.first_index, log.last.map(|id| id.index)), (0, Some(9)));
        drop(disks.writer);
    }

    #[test]
    fn a_checkpoint_from_before_the_purge_gives_way_to_the_snapshot_file() {
        let mut disks = disks(9, Some(4));
        save(&mut disks.checkpoint, 2);
        disks
            .snapshot_files
            .write(meta_at(6), 1, push_all(&rows_at(6)))
            .unwrap();
        assert_eq!(start(&disks).unwrap(), Some(6));
        drop(disks.writer);
    }
}
