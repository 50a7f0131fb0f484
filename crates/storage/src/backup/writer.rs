//! Writing a backup, piece by piece as it comes.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::disk::{Disk, DiskFile, OsDisk, something_in};
use crate::header::{self, Identity};
use crate::log::LogPosition;
use crate::snapshot::{self, Snapshot};

use super::manifest::Seal;
use super::unfinished::Unfinished;
use super::{
    BODIES, BODIES_MAGIC, BODY_BYTES_MAX, Backup, BackupError, BackupManifest, MANIFEST,
    NEW_MANIFEST, PIECE_BYTES, STATE, record_head,
};

/// Writes one backup. Dropped unfinished, it removes what it has written.
pub struct BackupWriter {
    files: Unfinished,
    owner: Identity,
    last: LogPosition,
    state: Output,
    bodies: Output,
    body_count: u64,
    last_body: Option<u64>,
}

/// A file of the backup that is being appended to.
struct Output {
    name: &'static str,
    file: Arc<dyn DiskFile>,
    seal: Seal,
    buffer: Vec<u8>,
}

impl BackupWriter {
    /// Starts a backup in a folder that is empty or does not exist yet. `owner` identifies the cluster and the node that is backed up.
    /// `last` is the last log entry that the backup covers.
    ///
    /// # Errors
    /// `NotEmpty`, `Leftover`; `Io`.
    pub fn create_in(
        folder: &Path,
        owner: Identity,
        last: LogPosition,
    ) -> Result<Self, BackupError> {
        Self::check_folder(folder)?;
        let made = (!folder.exists()).then(|| folder.to_owned());
        let disk = OsDisk::new(folder).map_err(BackupError::io("create the directory", "."))?;
        Self::create_on(Arc::new(disk), made, owner, last)
    }

    /// Whether a backup may go into a folder.
    ///
    /// # Errors
    /// `NotEmpty`, `Leftover`; `Io`.
    pub fn check_folder(folder: &Path) -> Result<(), BackupError> {
        let has = |name| folder.join(name).is_file();
        match something_in(folder) {
            Ok(None) => Ok(()),
            Ok(Some(_)) if has(STATE) && has(BODIES) && !has(MANIFEST) => {
                Err(BackupError::Leftover)
            }
            Ok(Some(found)) => Err(BackupError::NotEmpty { found }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(error) => Err(BackupError::io("list", ".")(error)),
        }
    }

    #[cfg(test)]
    pub(super) fn create(
        disk: Arc<dyn Disk>,
        owner: Identity,
        last: LogPosition,
    ) -> Result<Self, BackupError> {
        Self::create_on(disk, None, owner, last)
    }

    fn create_on(
        disk: Arc<dyn Disk>,
        made: Option<PathBuf>,
        owner: Identity,
        last: LogPosition,
    ) -> Result<Self, BackupError> {
        let mut files = Unfinished::new(disk, made);
        let state = Output::new(&mut files, STATE)?;
        let mut bodies = Output::new(&mut files, BODIES)?;
        bodies.push(&header::encode(BODIES_MAGIC, owner, &[]))?;
        Ok(Self {
            files,
            owner,
            last,
            state,
            bodies,
            body_count: 0,
            last_body: None,
        })
    }

    /// Appends the next bytes of the node's snapshot file.
    ///
    /// # Errors
    /// `Io`.
    pub fn push_state(&mut self, bytes: &[u8]) -> Result<(), BackupError> {
        self.state.push(bytes)
    }

    /// Reads back the snapshot file, once all of it has been pushed.
    ///
    /// # Errors
    /// `Io`; `Damaged` or a similar error if it is no snapshot file of the owner.
    pub fn state(&mut self) -> Result<Snapshot, BackupError> {
        self.state.write()?;
        snapshot::open_foreign(&*self.files.disk, self.owner, STATE).map_err(BackupError::of(STATE))
    }

    /// Appends the payload of an entry. Indexes must increase.
    ///
    /// # Errors
    /// `Io`, also for an index that does not grow or lies beyond the last entry, or a payload that is too long.
    pub fn push_body(&mut self, index: u64, payload: &[u8]) -> Result<(), BackupError> {
        let grows = self.last_body.is_none_or(|last| last < index) && index <= self.last.index;
        if !grows || payload.len() > BODY_BYTES_MAX {
            let reason = format!("the body of entry {index} is too long, or out of order");
            let error = io::Error::new(io::ErrorKind::InvalidInput, reason);
            return Err(BackupError::io("write", BODIES)(error));
        }
        self.bodies.push(&record_head(self.owner, index, payload))?;
        self.bodies.push(payload)?;
        self.body_count += 1;
        self.last_body = Some(index);
        Ok(())
    }

    /// Syncs the backup's files, verifies them by reading them back, and only then writes the manifest.
    ///
    /// # Errors
    /// `Io`; `Damaged` or a similar error if the data that is read back is not a valid backup. On any error, the files are removed.
    pub fn finish(mut self, taken_at_ms: u64) -> Result<BackupManifest, BackupError> {
        self.state.sync()?;
        self.bodies.sync()?;
        let manifest = BackupManifest {
            owner: self.owner,
            last: self.last,
            taken_at_ms,
            body_count: self.body_count,
            state: self.state.seal,
            bodies: self.bodies.seal,
        };
        let written = Backup::of(self.files.disk.clone(), manifest);
        written.state()?;
        let mut bodies = written.bodies()?;
        while bodies.next()?.is_some() {}
        let mut seal = || -> io::Result<()> {
            let file = self.files.create(NEW_MANIFEST)?;
            file.write_at(&manifest.encode(), 0)?;
            file.sync_data()?;
            self.files.rename(NEW_MANIFEST, MANIFEST)?;
            self.files.disk.sync_dir()
        };
        seal().map_err(BackupError::io("write", MANIFEST))?;
        self.files.keep();
        Ok(manifest)
    }
}

impl Output {
    fn new(files: &mut Unfinished, name: &'static str) -> Result<Self, BackupError> {
        let file = files
            .create(name)
            .map_err(BackupError::io("create", name))?;
        Ok(Self {
            name,
            file,
            seal: Seal::default(),
            buffer: Vec::new(),
        })
    }

    fn push(&mut self, bytes: &[u8]) -> Result<(), BackupError> {
        self.buffer.extend_from_slice(bytes);
        if self.buffer.len() >= PIECE_BYTES {
            self.write()?;
        }
        Ok(())
    }

    fn write(&mut self) -> Result<(), BackupError> {
        let written = self.file.write_at(&self.buffer, self.seal.bytes);
        written.map_err(BackupError::io("write", self.name))?;
        self.seal.add(&self.buffer);
        self.buffer.clear();
        Ok(())
    }

    fn sync(&mut self) -> Result<(), BackupError> {
        self.write()?;
        let synced = self.file.sync_data();
        synced.map_err(BackupError::io("sync", self.name))
    }
}
