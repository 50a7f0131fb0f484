//! The snapshot files of a replica: the two newest are kept.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard};

use ticketrail_core::{PageRef, Row, RowKey, State};
use ticketrail_proto::stored::{decode_row, decode_row_key};
use ticketrail_storage::disk::is_shortage;
use ticketrail_storage::snapshot::{self, Manifest, Snapshot, SnapshotName, SnapshotWriter};
use ticketrail_storage::{Disk, DiskFile, Identity, Log};

use crate::config::GROUP;
use crate::state::offloaded::Offloaded;
use crate::state::rows::{Reading, StateAndRows};
use crate::types::{LogId, SnapshotMeta, term_of};
use crate::wire::codec;

/// The name of the temporary file into which a peer's snapshot is received.
const INCOMING: &str = "incoming-snapshot";

/// A file whose presence says that the state on this node's disk is wrong.
const WRONG: &str = "state-is-wrong";

/// A snapshot file, verified when it was written or found.
#[derive(Clone)]
pub(crate) struct StoredSnapshot {
    disk: Arc<dyn Disk>,
    owner: Identity,
    name: SnapshotName,
    meta: SnapshotMeta,
    /// Of a peer's snapshot: the last entry whose bodies this node did not fetch, since it has them.
    last_kept: Option<u64>,
}

impl StoredSnapshot {
    pub(crate) fn meta(&self) -> &SnapshotMeta {
        &self.meta
    }

    /// The last entry that it covers.
    pub(crate) fn last_index(&self) -> Option<u64> {
        self.meta.last_log_id.map(|id| id.index)
    }

    /// Makes the log continue after this snapshot. A log that lacks the snapshot's last entry is emptied, except for the bodies up
    /// to `last_kept`. Its other entries are covered by the snapshot, or were never committed.
    pub(crate) fn purge(&self, log: &Log) {
        if let Some(last) = self.meta.last_log_id {
            // Ignore the result: a failed purge stops the log, which reports that through its failure hook.
            log.purge_keeping(last.index, term_of(&last), self.last_kept, Box::new(|_| {}));
        }
    }

    /// Whether this is a peer's snapshot that keeps this node's bodies, and the log reaches as far as they do.
    pub(crate) fn was_fetched_for(&self, log: &Log) -> bool {
        self.last_kept.is_some() && self.last_kept <= log.state().durable_index
    }

    /// Opens the file for reading its raw bytes.
    pub(crate) fn raw(&self) -> io::Result<Arc<dyn DiskFile>> {
        self.disk.open(&self.name.file_name())
    }

    /// Reads the snapshot's state and rows.
    pub(crate) fn read(&self) -> io::Result<StateAndRows> {
        let file = snapshot::open(&*self.disk, self.owner, &self.name)?;
        let mut rows = Vec::new();
        let mut reading = Reading::default();
        file.for_each_row(&mut |key, value| {
            reading.row(key, value);
            rows.push((key.to_vec(), value.to_vec()));
        })?;
        Ok((reading.state()?, rows))
    }

    /// Reads where the pages of its state are.
    pub(crate) fn pages(&self) -> io::Result<Vec<PageRef>> {
        let mut pages = Vec::new();
        snapshot::open(&*self.disk, self.owner, &self.name)?.for_each_row(&mut |key, row| {
            if let Ok(RowKey::Page(..)) = decode_row_key(key)
                && let Ok(Row::Page(page)) = decode_row(row)
            {
                pages.push(page.stored);
            }
        })?;
        Ok(pages)
    }
}

/// The folder of snapshot files.
pub(crate) struct SnapshotFiles {
    disk: Arc<dyn Disk>,
    owner: Identity,
    /// Newest first, at most two.
    files: Mutex<Vec<StoredSnapshot>>,
    /// Held while a snapshot file is written, since all unfinished files use the same temporary name.
    writing: Mutex<()>,
    pub(crate) offloaded: Arc<Offloaded>,
}

impl SnapshotFiles {
    /// Finds the intact snapshot files; damaged ones are logged and skipped. A partly received file is removed, since its
    /// transfer cannot resume after a restart.
    pub(crate) fn open(disk: Arc<dyn Disk>, owner: Identity) -> io::Result<Self> {
        remove_incoming(&*disk)?;
        let mut files = Vec::new();
        for name in snapshot::list(&*disk, GROUP)? {
            let file = match snapshot::open(&*disk, owner, &name) {
                Ok(file) => file,
                Err(error) if is_shortage(&error) => return Err(error.into()),
                Err(error) => {
                    tracing::error!(%error, "a snapshot file is skipped");
                    continue;
                }
            };
            let (meta, last_kept) = codec::meta_keeping_from(&file.manifest().meta)?;
            files.push(StoredSnapshot {
                disk: disk.clone(),
                owner,
                name,
                meta,
                last_kept,
            });
            if files.len() == snapshot::KEPT {
                break;
            }
        }
        Ok(Self {
            offloaded: Arc::new(Offloaded::open(disk.clone())?),
            disk,
            owner,
            files: Mutex::new(files),
            writing: Mutex::new(()),
        })
    }

    fn files(&self) -> MutexGuard<'_, Vec<StoredSnapshot>> {
        self.files.lock().expect("no panic under this lock")
    }

    /// Creates the file that receives a peer's snapshot, replacing any earlier one.
    pub(crate) fn incoming(&self) -> io::Result<Incoming> {
        self.drop_incoming()?;
        Ok(Incoming {
            disk: self.disk.clone(),
            file: self.disk.create(INCOMING)?,
            bytes: 0,
        })
    }

    /// Removes the temporary file for a peer's snapshot, if there is one.
    pub(crate) fn drop_incoming(&self) -> io::Result<()> {
        remove_incoming(&*self.disk)
    }

    /// Writes down, durably, that the state on this node's disk is wrong.
    pub(crate) fn mark_wrong(&self) -> io::Result<()> {
        if !self.is_marked_wrong()? {
            self.disk.create(WRONG)?.sync_data()?;
        }
        self.disk.sync_dir()
    }

    /// Whether the state on this disk is marked as wrong.
    pub(crate) fn is_marked_wrong(&self) -> io::Result<bool> {
        Ok(self.disk.list()?.iter().any(|name| name == WRONG))
    }

    /// Removes the `WRONG` marker file, after the diverged state has been replaced.
    pub(crate) fn unmark(&self) -> io::Result<()> {
        self.disk.remove(WRONG)?;
        self.disk.sync_dir()
    }

    /// Whether the snapshot file came from this folder, even if it has been removed since.
    pub(crate) fn is_of(&self, file: &StoredSnapshot) -> bool {
        Arc::ptr_eq(&self.disk, &file.disk)
    }

    /// Removes all files: their state was proved wrong.
    pub(crate) fn discard(&self) -> io::Result<()> {
        let _writing = self.writing.lock().expect("no panic under this lock");
        for name in snapshot::list(&*self.disk, GROUP)? {
            self.disk.remove(&name.file_name())?;
        }
        self.disk.sync_dir()?;
        self.files().clear();
        Ok(())
    }

    /// Removes a fetched snapshot that will not be installed. The file goes first, durably, because a restart would install it.
    /// Its bodies follow. `last_index` identifies the file if no bodies wait for it.
    pub(crate) fn discard_fetched(&self, log: &Log, last_index: Option<u64>) -> io::Result<()> {
        for last_index in [last_index, log.bodies_wait_for()].into_iter().flatten() {
            self.remove(last_index)?;
        }
        log.discard_bodies().map_err(io::Error::other)?;
        self.drop_incoming()
    }

    /// Removes the files that end at `last_index`. Lists the folder, since a file that could not be synced or read is not in `self.files`.
    fn remove(&self, last_index: u64) -> io::Result<()> {
        let _writing = self.writing.lock().expect("no panic under this lock");
        let names = snapshot::list(&*self.disk, GROUP)?.into_iter();
        for name in names.filter(|name| name.last_index == last_index) {
            self.disk.remove(&name.file_name())?;
        }
        self.disk.sync_dir()?;
        self.files()
            .retain(|file| file.last_index() != Some(last_index));
        Ok(())
    }

    /// The newest file that covers nothing beyond this entry.
    pub(crate) fn newest_upto(&self, last: Option<LogId>) -> Option<StoredSnapshot> {
        let files = self.files();
        let within = |file: &&StoredSnapshot| file.meta.last_log_id <= last;
        files.iter().find(within).cloned()
    }

    /// The last entry that the newest file covers.
    pub(crate) fn newest_index(&self) -> Option<u64> {
        self.files().first()?.last_index()
    }

    pub(crate) fn newest(&self) -> Option<StoredSnapshot> {
        self.files().first().cloned()
    }

    /// The second newest file. The log is purged only up to it, so that damage to the newest file loses nothing.
    pub(crate) fn older(&self) -> Option<StoredSnapshot> {
        self.files().get(1).cloned()
    }

    /// The oldest file from which the log continues.
    pub(crate) fn oldest_usable(&self, log: &Log) -> Option<StoredSnapshot> {
        let purged = log.state().purged.map(|purged| purged.index);
        let files = self.files();
        files.iter().rfind(|it| it.last_index() >= purged).cloned()
    }

    /// Writes a file, synced and read back; `fill` pushes the rows.
    pub(crate) fn write(
        &self,
        meta: SnapshotMeta,
        machine_version: u32,
        fill: impl FnOnce(&mut SnapshotWriter<'_>) -> io::Result<()>,
    ) -> io::Result<StoredSnapshot> {
        self.write_keeping(meta, None, machine_version, fill)
    }

    /// As [`Self::write`], for a peer's snapshot whose install must keep the bodies up to entry `last_kept`.
    pub(crate) fn write_keeping(
        &self,
        meta: SnapshotMeta,
        last_kept: Option<u64>,
        machine_version: u32,
        fill: impl FnOnce(&mut SnapshotWriter<'_>) -> io::Result<()>,
    ) -> io::Result<StoredSnapshot> {
        let manifest = Manifest {
            group: GROUP,
            last_index: meta.last_log_id.map_or(0, |id| id.index),
            last_term: meta.last_log_id.map_or(0, |id| term_of(&id)),
            machine_version,
            meta: codec::meta_keeping_to(meta.last_log_id, &meta.last_membership, last_kept),
        };
        let _writing = self.writing.lock().expect("no panic under this lock");
        let mut writer = SnapshotWriter::create(&*self.disk, self.owner, &manifest)?;
        fill(&mut writer)?;
        let name = writer.finish()?;
        let stored = StoredSnapshot {
            disk: self.disk.clone(),
            owner: self.owner,
            name,
            meta,
            last_kept,
        };
        let mut files = self.files();
        // The list mirrors the folder, which keeps the two newest files by name.
        files.retain(|file| file.name != stored.name);
        files.push(stored.clone());
        files.sort_unstable_by_key(|file| std::cmp::Reverse(file.name));
        files.truncate(snapshot::KEPT);
        Ok(stored)
    }
}

fn remove_incoming(disk: &dyn Disk) -> io::Result<()> {
    match disk.list()?.iter().any(|name| name == INCOMING) {
        true => disk.remove(INCOMING),
        false => Ok(()),
    }
}

/// A snapshot file being received from a peer, as a byte-for-byte copy of the peer's file.
pub(crate) struct Incoming {
    disk: Arc<dyn Disk>,
    file: Arc<dyn DiskFile>,
    bytes: u64,
}

impl Incoming {
    /// How many bytes were received.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(crate) fn push(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write_at(bytes, self.bytes)?;
        self.bytes += bytes.len() as u64;
        Ok(())
    }

    /// Verifies the received file: its frames were written by node `writer`, and its rows form a valid state. Returns that state, too.
    pub(crate) fn check(
        self,
        snapshot_files: &SnapshotFiles,
        writer: u64,
    ) -> io::Result<(Checked, State)> {
        let writer = Identity {
            node_id: writer,
            ..snapshot_files.owner
        };
        let file = snapshot::open_foreign(&*self.disk, writer, INCOMING)?;
        let meta = codec::meta_from(&file.manifest().meta)?;
        let mut reading = Reading::default();
        file.for_each_row(&mut |key, value| reading.row(key, value))?;
        let state = reading.state()?;
        let broken = |what: &str| io::Error::new(io::ErrorKind::InvalidData, what);
        if state
            .cluster_id()
            .is_some_and(|id| id != snapshot_files.owner.cluster_id)
        {
            return Err(broken("the state is another cluster's"));
        }
        if meta
            .last_log_id
            .is_none_or(|id| id.index < state.applied_index())
        {
            return Err(broken("the state goes beyond its last entry"));
        }
        Ok((Checked { file, meta }, state))
    }
}

/// A snapshot file from a peer that was received completely and verified.
pub(crate) struct Checked {
    file: Snapshot,
    meta: SnapshotMeta,
}

impl Checked {
    pub(crate) fn meta(&self) -> &SnapshotMeta {
        &self.meta
    }

    /// The state machine version of the snapshot's state.
    pub(crate) fn version(&self) -> u32 {
        self.file.manifest().machine_version
    }

    /// Rewrites the received file durably, under this node's identity. The file records `last_kept`, so that a start can complete the install.
    pub(crate) fn keep(
        self,
        snapshot_files: &SnapshotFiles,
        last_kept: Option<u64>,
    ) -> io::Result<StoredSnapshot> {
        let version = self.version();
        let stored = snapshot_files.write_keeping(self.meta, last_kept, version, |writer| {
            let mut pushed = Ok(());
            self.file.for_each_row(&mut |key, row| {
                if pushed.is_ok() {
                    pushed = writer.push(key, row);
                }
            })?;
            Ok(pushed?)
        })?;
        snapshot_files.disk.remove(INCOMING)?;
        Ok(stored)
    }
}

/// Pushes rows that are in memory.
pub(crate) fn push_all(
    rows: &[(Vec<u8>, Vec<u8>)],
) -> impl FnOnce(&mut SnapshotWriter<'_>) -> io::Result<()> {
    |writer| {
        rows.iter()
            .try_for_each(|(key, row)| Ok(writer.push(key, row)?))
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_storage::sim::SimDisk;

    use super::*;

    #[test]
    fn what_a_peer_had_begun_to_send_does_not_stay() {
        let disk = SimDisk::new(1);
        let owner = Identity {
            cluster_id: 7,
            node_id: 1,
        };
        let snapshot_files = SnapshotFiles::open(Arc::new(disk.clone()), owner).unwrap();
        let begin = || {
            snapshot_files
                .incoming()
                .unwrap()
                .push(&[7; 1_000])
                .unwrap()
        };
        begin();
        assert_eq!(disk.used_bytes(), 1_000);
        snapshot_files.drop_incoming().unwrap();
        assert_eq!(disk.used_bytes(), 0);
        // A partial file left by a crash is removed when the folder is opened again.
        begin();
        SnapshotFiles::open(Arc::new(disk.clone()), owner).unwrap();
        assert_eq!(disk.used_bytes(), 0);
    }
}
