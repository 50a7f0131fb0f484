//! The interface to the disk, which tests and the simulator replace.
//!
//! One [`Disk`] is one folder with flat names. [`OsDisk`] is the real one; [`sim::SimDisk`] is a seeded one in memory which
//! can crash, fail and lie; `PowerCutDisk` (feature `power-cut`) is the real one that forgets what was not synced.

mod aligned;
mod direct;
mod empty;
mod extents;
mod in_place;
mod os;
#[cfg(feature = "power-cut")]
mod power_cut;
mod shortage;
pub mod sim;
mod small_file;
mod space;

use std::io;
use std::ops::Range;
use std::sync::Arc;

use crate::error::StorageError;

pub(crate) use aligned::AlignedBytes;
pub use empty::{is_of_the_file_system, something_in};
pub use in_place::write_in_place;
pub use os::{OsDisk, create_private_folder};
#[cfg(feature = "power-cut")]
pub use power_cut::PowerCutDisk;
pub use shortage::{is_out_of_files, is_shortage};
pub use small_file::write_small_file;
pub use space::{DiskSpace, disk_space, is_full};

/// A folder of files. Names are plain file names; nothing from a user ever becomes one.
pub trait Disk: Send + Sync + 'static {
    /// Creates an empty file; fails with `AlreadyExists` when the name is taken. Durable after [`Disk::sync_dir`].
    fn create(&self, name: &str) -> io::Result<Arc<dyn DiskFile>>;
    /// Opens an existing file for reading and writing.
    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>>;
    /// Renames, replacing what `to` names. Durable after [`Disk::sync_dir`].
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;
    /// Removes a file. Durable after [`Disk::sync_dir`].
    fn remove(&self, name: &str) -> io::Result<()>;
    /// Names of all files, sorted.
    fn list(&self) -> io::Result<Vec<String>>;
    /// Makes creations, renames and removals durable.
    fn sync_dir(&self) -> io::Result<()>;
    /// Locks the folder for this process. Fails with `WouldBlock` if another process holds the lock.
    fn lock(&self) -> io::Result<DiskLock>;
    /// Bytes that can still be written to files of this folder; `None` where that is not known.
    fn free_bytes(&self) -> io::Result<Option<u64>> {
        Ok(None)
    }
}

/// The largest size at which [`DiskFile::write_durable`] bypasses the page cache, and so delays other syncs the least.
pub(crate) const DURABLE_BYTES: usize = direct::BYTES_MAX;

/// An open file. All methods may be called from several threads.
pub trait DiskFile: Send + Sync {
    /// Reads until `buf` is full or the file ends; returns how many bytes were read.
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize>;
    /// Writes all of `bytes`, growing the file where needed. Durable after [`DiskFile::sync_data`].
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
    /// Makes what was written, and the length, durable (fdatasync).
    fn sync_data(&self) -> io::Result<()>;
    /// Writes all of `bytes` and returns when they are durable. Earlier unsynced writes may stay unsynced. Writes of up
    /// to [`DURABLE_BYTES`] delay other syncs on the same disk the least.
    fn write_durable(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.write_at(bytes, offset)?;
        self.sync_data()
    }
    /// Whether the file is copied on write, although a new file would be overwritten in place.
    fn has_avoidable_copy_on_write(&self) -> io::Result<bool> {
        Ok(false)
    }
    /// The ranges from an offset on that are shared with a snapshot or a copy. Overwriting them takes fresh space, once.
    fn shared_ranges(&self, _from: u64) -> Vec<Range<u64>> {
        Vec::new()
    }
    /// Preallocates the first `len` bytes without writing them; new bytes read as zeros. Durable after [`DiskFile::sync_data`].
    /// Returns `false` and does nothing if the file system cannot guarantee preallocated space.
    fn reserve(&self, _len: u64) -> io::Result<bool> {
        Ok(false)
    }
    /// The preallocated, never written ranges from an offset on. The first sync of a write there must also sync the file system's journal.
    fn reserved_ranges(&self, _from: u64) -> Vec<Range<u64>> {
        Vec::new()
    }
    /// Cuts or grows (with zeros) the file.
    fn set_len(&self, len: u64) -> io::Result<()>;
    /// Length in bytes.
    fn len(&self) -> io::Result<u64>;
    /// Whether the file holds no bytes.
    fn is_empty(&self) -> io::Result<bool> {
        Ok(self.len()? == 0)
    }
}

/// An exclusive lock on a folder, released on drop.
pub struct DiskLock {
    _holder: Box<dyn Send + Sync>,
}

impl DiskLock {
    pub(crate) fn new(holder: impl Send + Sync + 'static) -> Self {
        Self {
            _holder: Box::new(holder),
        }
    }
}

impl std::fmt::Debug for DiskLock {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("DiskLock")
    }
}

/// Reads exactly `len` bytes, or fewer where the file ends.
pub(crate) fn read_up_to(file: &dyn DiskFile, offset: u64, len: usize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; len];
    let read = file.read_at(&mut bytes, offset)?;
    bytes.truncate(read);
    Ok(bytes)
}

pub(crate) fn list_files(disk: &dyn Disk) -> Result<Vec<String>, StorageError> {
    disk.list().map_err(|e| StorageError::io("list", ".", e))
}

pub(crate) fn open_file(disk: &dyn Disk, name: &str) -> Result<Arc<dyn DiskFile>, StorageError> {
    disk.open(name)
        .map_err(|e| StorageError::io("open", name, e))
}

pub(crate) fn remove_file(disk: &dyn Disk, name: &str) -> Result<(), StorageError> {
    disk.remove(name)
        .map_err(|e| StorageError::io("remove", name, e))
}

pub(crate) fn remove_if_present(disk: &dyn Disk, name: &str) -> Result<(), StorageError> {
    match remove_file(disk, name) {
        Err(StorageError::Io { source, .. }) if source.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

pub(crate) fn sync_folder(disk: &dyn Disk) -> Result<(), StorageError> {
    disk.sync_dir()
        .map_err(|e| StorageError::io("sync", ".", e))
}

/// Creates an empty file, after removing any file that an interrupted attempt left under that name.
pub(crate) fn create_anew(disk: &dyn Disk, name: &str) -> io::Result<Arc<dyn DiskFile>> {
    if disk.list()?.iter().any(|existing| existing == name) {
        disk.remove(name)?;
    }
    disk.create(name)
}

/// Writes a whole file durably. It gets the name `temp` first, so that a crash leaves either the old file or the new one.
pub(crate) fn replace_file(disk: &dyn Disk, name: &str, temp: &str, data: &[u8]) -> io::Result<()> {
    let file = create_anew(disk, temp)?;
    file.write_at(data, 0)?;
    file.sync_data()?;
    disk.rename(temp, name)?;
    disk.sync_dir()
}
