//! A node's folders on a real disk, and the thread that writes its log.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::thread::JoinHandle;

use ticketrail_core::{DiskId, STATE_VERSION};
use ticketrail_storage::{
    Disk, DiskLock, Log, LogConfig, OsDisk, Recovery, StorageError, identity,
};

use crate::checkpoint::restore::{CheckpointOpener, SledFolder};
use crate::error::StartError;

/// The name of the marker file that a data folder contains until its restore from a backup has finished.
pub(crate) const UNFINISHED: &str = "restore-unfinished";

/// Where a replica keeps its bytes. The caller holds the folders, and runs and joins the log's
/// writer; the replica takes the log's failure hook.
pub struct Storage {
    /// The log; its writer runs elsewhere.
    pub log: Log,
    /// The checkpoint.
    pub checkpoint: Box<dyn CheckpointOpener>,
    /// The folder of the snapshot files.
    pub snapshots: Arc<dyn Disk>,
}

/// The folders `log` (with identity and vote), `snapshots` and `checkpoint` under a node's data
/// directory. Held until closed.
pub struct Folders {
    log: Log,
    writer: JoinHandle<io::Result<()>>,
    disk_id: DiskId,
    _held: DiskLock,
}

impl Folders {
    /// Opens the folders, creates any that are missing, and starts the log's writer.
    ///
    /// # Errors
    /// When another process has locked the folders, they belong to another node, or synced bytes are damaged.
    pub fn open(
        root: &Path,
        cluster_id: u128,
        node_id: u64,
    ) -> Result<(Self, Storage, Recovery), StartError> {
        Self::open_with(root, LogConfig::new(cluster_id, node_id))
    }

    /// As [`Folders::open`], with settings for the log.
    ///
    /// # Errors
    /// As [`Folders::open`].
    pub fn open_with(
        root: &Path,
        config: LogConfig,
    ) -> Result<(Self, Storage, Recovery), StartError> {
        let real = |folder: &Path| Ok(Arc::new(OsDisk::new(folder)?) as Arc<dyn Disk>);
        Self::open_on(root, config, DiskId(0), &real)
    }

    /// As [`Folders::open_with`], but `disk_of` supplies the disks for log and snapshots, so that tests can inject faults. The
    /// checkpoint always uses sled directly. New folders get the disk id `fresh`.
    ///
    /// # Errors
    /// As [`Folders::open`].
    pub fn open_on(
        root: &Path,
        config: LogConfig,
        fresh: DiskId,
        disk_of: &dyn Fn(&Path) -> io::Result<Arc<dyn Disk>>,
    ) -> Result<(Self, Storage, Recovery), StartError> {
        if root.join(UNFINISHED).exists() {
            return Err(StartError::UnfinishedRestore(root.display().to_string()));
        }
        Self::open_unfinished(root, config, fresh, disk_of)
    }

    /// As [`Folders::open_on`], also while the folder is being restored.
    pub(crate) fn open_unfinished(
        root: &Path,
        config: LogConfig,
        fresh: DiskId,
        disk_of: &dyn Fn(&Path) -> io::Result<Arc<dyn Disk>>,
    ) -> Result<(Self, Storage, Recovery), StartError> {
        let open = |folder: &str| {
            disk_of(&root.join(folder)).map_err(StartError::io("opening a directory"))
        };
        let (disk, snapshots) = (open("log")?, open("snapshots")?);
        let (held, disk_id) = identity::open_as(&*disk, config.owner(), fresh.0, STATE_VERSION)?;
        let (log, writer, recovery) = Log::open(disk, config)?;
        let writer = std::thread::Builder::new()
            .name("log-writer".to_owned())
            .spawn(move || writer.run())
            .map_err(StartError::io("starting the log's writer"))?;
        let storage = Storage {
            log: log.clone(),
            checkpoint: Box::new(SledFolder(root.join("checkpoint"))),
            snapshots,
        };
        let folders = Self {
            log,
            writer,
            disk_id: DiskId(disk_id),
            _held: held,
        };
        Ok((folders, storage, recovery))
    }

    /// The id of the disk, made with the folders.
    #[must_use]
    pub fn disk_id(&self) -> DiskId {
        self.disk_id
    }

    /// Lets the log's writer finish its work, and stops it. Blocks. Call this after the replica has shut down.
    ///
    /// # Errors
    /// When the log had failed.
    pub fn close(self) -> Result<(), StorageError> {
        self.log.close();
        let reason = match self.writer.join() {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "its writer panicked".to_owned(),
        };
        Err(StorageError::Stopped { reason })
    }
}
