//! The real disk.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{DirBuilderExt, FileExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use rustix::fs::{FlockOperation, flock};

use super::direct::Direct;
use super::{Disk, DiskFile, DiskLock, disk_space, extents, in_place, write_in_place};

/// Name of the file whose lock says that a process holds the folder.
pub(super) const LOCK_FILE: &str = "lock";

/// How long to wait for the lock. A tool that inspects a process's open files, such as `lsof`, briefly keeps a file
/// that was just closed, and with it the lock.
const LOCK_WAIT_MAX: Duration = Duration::from_millis(500);
const LOCK_POLL: Duration = Duration::from_millis(5);

/// Creates a folder and its parents where they are missing, closed to all but the owner and the group: bodies and the hashes of
/// passwords will be in it. A folder that exists keeps its mode.
pub fn create_private_folder(folder: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o750).create(folder)
}

/// A [`Disk`] backed by a folder in the real file system.
#[derive(Debug, Clone)]
pub struct OsDisk {
    root: PathBuf,
    /// Kept open, so that no sync fails for lack of file descriptors.
    folder: Arc<File>,
}

impl OsDisk {
    /// Creates the folder, parents included, where it is missing.
    pub fn new(root: impl Into<PathBuf>) -> io::Result<Self> {
        let root = root.into();
        create_private_folder(&root)?;
        // Sync the parent, so that a crash cannot lose the folder's own directory entry and with it all its files.
        if let Some(parent) = root
            .parent()
            .filter(|parent| !parent.as_os_str().is_empty())
        {
            File::open(parent)?.sync_all()?;
        }
        // Try to turn copy-on-write off. A caller that needs to know whether that worked calls `write_in_place` again.
        write_in_place(&root)?;
        let folder = Arc::new(File::open(&root)?);
        Ok(Self { root, folder })
    }

    /// The folder.
    pub fn root(&self) -> &Path {
        &self.root
    }

    pub(super) fn open_options(&self, name: &str, options: &mut OpenOptions) -> io::Result<File> {
        options.read(true).write(true).open(self.root.join(name))
    }
}

impl Disk for OsDisk {
    fn create(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        let file = self.open_options(name, OpenOptions::new().create_new(true))?;
        Ok(Arc::new(OsFile::new(file)))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        let file = self.open_options(name, &mut OpenOptions::new())?;
        Ok(Arc::new(OsFile::new(file)))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        fs::rename(self.root.join(from), self.root.join(to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        fs::remove_file(self.root.join(name))
    }

    fn list(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.root)? {
            let entry = entry?;
            if entry.file_type()?.is_file()
                && let Ok(name) = entry.file_name().into_string()
                && name != LOCK_FILE
            {
                names.push(name);
            }
        }
        names.sort();
        Ok(names)
    }

    fn sync_dir(&self) -> io::Result<()> {
        self.folder.sync_all()
    }

    fn lock(&self) -> io::Result<DiskLock> {
        let file = self.open_options(LOCK_FILE, OpenOptions::new().create(true).truncate(false))?;
        let deadline = Instant::now() + LOCK_WAIT_MAX;
        while let Err(error) = flock(&file, FlockOperation::NonBlockingLockExclusive) {
            if error.kind() != io::ErrorKind::WouldBlock || Instant::now() >= deadline {
                return Err(error.into());
            }
            thread::sleep(LOCK_POLL);
        }
        Ok(DiskLock::new(file))
    }

    fn free_bytes(&self) -> io::Result<Option<u64>> {
        disk_space(&self.root).map(|space| Some(space.free_bytes))
    }
}

struct OsFile {
    file: File,
    direct: Direct,
}

impl OsFile {
    fn new(file: File) -> Self {
        Self {
            file,
            direct: Direct::default(),
        }
    }
}

impl DiskFile for OsFile {
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        read_full(&self.file, buf, offset)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.file.write_all_at(bytes, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        // Close the direct I/O descriptor: an explicit sync means that a log segment is complete, and gets no more small durable writes.
        self.direct.close();
        self.file.sync_data()
    }

    fn write_durable(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        if self.direct.write(&self.file, bytes, offset)? {
            return Ok(());
        }
        self.write_at(bytes, offset)?;
        self.file.sync_data()
    }

    fn has_avoidable_copy_on_write(&self) -> io::Result<bool> {
        in_place::has_avoidable_copy_on_write(&self.file)
    }

    fn shared_ranges(&self, from: u64) -> Vec<Range<u64>> {
        match in_place::may_be_shared(&self.file) {
            true => extents::shared(&self.file, from),
            false => Vec::new(),
        }
    }

    fn reserve(&self, len: u64) -> io::Result<bool> {
        match in_place::keeps_reserved_space(&self.file) {
            true => extents::reserve(&self.file, len),
            false => Ok(false),
        }
    }

    fn reserved_ranges(&self, from: u64) -> Vec<Range<u64>> {
        match in_place::keeps_reserved_space(&self.file) {
            true => extents::reserved(&self.file, from),
            false => Vec::new(),
        }
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }
}

pub(super) fn read_full(file: &File, buf: &mut [u8], offset: u64) -> io::Result<usize> {
    let mut filled = 0;
    while filled < buf.len() {
        match file.read_at(&mut buf[filled..], offset + filled as u64) {
            Ok(0) => break,
            Ok(read) => filled += read,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(filled)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn a_new_folder_is_closed_to_others_and_an_old_one_keeps_its_mode() {
        let old = tempfile::tempdir().unwrap();
        fs::set_permissions(old.path(), fs::Permissions::from_mode(0o755)).unwrap();
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        OsDisk::new(old.path()).unwrap();
        OsDisk::new(old.path().join("data/log")).unwrap();
        assert_eq!(mode(old.path()), 0o755);
        assert_eq!(mode(&old.path().join("data")) & 0o027, 0);
    }
}
