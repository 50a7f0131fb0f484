//! Small durable writes that bypass the page cache, so that one call both writes and syncs. With three nodes on one disk, that
//! saves 30 us per sync and 18 us of CPU per node over write and fdatasync. Bulk writes in pieces of this size also delay other
//! syncs on the disk by half a millisecond instead of tens.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::{Mutex, MutexGuard, PoisonError};

use super::aligned::{AlignedBytes, is_aligned};

/// The largest write that uses direct I/O. Larger writes are faster through the page cache: about 50% faster at 512 KiB.
pub(super) const BYTES_MAX: usize = 128 << 10;

/// A second descriptor, for direct I/O, of a file that is already open.
#[derive(Default)]
pub(super) struct Direct(Mutex<DirectFile>);

#[derive(Default)]
enum DirectFile {
    /// Not tried yet, or closed.
    #[default]
    Unknown,
    /// Direct I/O is not possible with this file system, or with the disk's block size.
    None,
    Open(File),
}

impl Direct {
    /// Closes the descriptor until the next write.
    pub(super) fn close(&self) {
        let mut way = self.way();
        if matches!(*way, DirectFile::Open(_)) {
            *way = DirectFile::Unknown;
        }
    }

    fn way(&self) -> MutexGuard<'_, DirectFile> {
        // A poisoned lock is harmless, since every value of `DirectFile` is valid.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes and syncs with direct I/O. Returns `false`, having written nothing, if direct I/O is not possible for this write.
    pub(super) fn write(&self, file: &File, bytes: &[u8], offset: u64) -> io::Result<bool> {
        if bytes.len() > BYTES_MAX {
            return Ok(false);
        }
        let mut way = self.way();
        if matches!(*way, DirectFile::Unknown) {
            *way = reopen(file).map_or(DirectFile::None, DirectFile::Open);
        }
        let DirectFile::Open(file) = &*way else {
            return Ok(false);
        };
        let mut copy = AlignedBytes::default();
        let aligned = match is_aligned(bytes) {
            true => bytes,
            false => {
                copy.extend_from_slice(bytes);
                &copy
            }
        };
        match file.write_all_at(aligned, offset) {
            Ok(()) => Ok(true),
            // `EINVAL` means that the write is not aligned to the disk's block size. Nothing was written.
            Err(error) if error.raw_os_error() == Some(libc::EINVAL) => {
                *way = DirectFile::None;
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }
}

/// Opens a file again by its descriptor, as its name may have changed.
#[cfg(target_os = "linux")]
fn reopen(file: &File) -> io::Result<File> {
    use std::os::fd::AsRawFd;
    use std::os::unix::fs::OpenOptionsExt;

    let path = format!("/proc/self/fd/{}", file.as_raw_fd());
    let flags = libc::O_DIRECT | libc::O_DSYNC;
    File::options().write(true).custom_flags(flags).open(path)
}

#[cfg(not(target_os = "linux"))]
fn reopen(_: &File) -> io::Result<File> {
    Err(io::ErrorKind::Unsupported.into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::aligned::MEMORY_ALIGN;
    use crate::disk::{DURABLE_BYTES, Disk, OsDisk};

    /// A direct write leaves nothing to sync in the page cache: only the disk's confirmation makes it durable.
    #[cfg(target_os = "linux")]
    #[test]
    #[ignore = "needs a file system with O_DIRECT, such as ext4 or XFS"]
    fn what_goes_past_the_page_cache_is_synced_by_the_write() {
        use std::os::fd::AsRawFd;

        // The build folder is on a disk; /tmp may not be.
        let program = std::env::current_exe().unwrap();
        let file = tempfile::tempfile_in(program.parent().unwrap()).unwrap();
        let direct = Direct::default();
        assert!(direct.write(&file, &[1; MEMORY_ALIGN], 0).unwrap());
        let DirectFile::Open(file) = &*direct.way() else {
            panic!("it was written that way");
        };
        let told = format!("/proc/self/fdinfo/{}", file.as_raw_fd());
        let told = std::fs::read_to_string(told).unwrap();
        let flags = told.lines().find_map(|line| line.strip_prefix("flags:"));
        let flags = i32::from_str_radix(flags.unwrap().trim(), 8).unwrap();
        assert_eq!(flags & libc::O_DSYNC, libc::O_DSYNC, "{told}");
    }

    #[test]
    fn durable_writes_of_any_size_and_place_are_read_among_the_others() {
        let folder = tempfile::tempdir().unwrap();
        let disk = OsDisk::new(folder.path()).unwrap();
        let file = disk.create("file").unwrap();
        let mut expected = vec![0_u8; 3 * DURABLE_BYTES];
        file.write_durable(&expected, 0).unwrap();
        disk.rename("file", "renamed").unwrap();
        // Writes as (offset, length). The unaligned `(9, 77)` cannot use direct I/O, and turns it off for all later writes.
        let writes = [
            (0, 512),
            (512, 4096),
            (4608, DURABLE_BYTES),
            (1_024, 512),
            (9, 77),
            (512, 512),
        ];
        for (value, (at, length)) in (1_u8..).zip(writes) {
            file.write_at(&[value], (at + length) as u64).unwrap();
            file.write_durable(&vec![value; length], at as u64).unwrap();
            expected[at..=at + length].fill(value);
            let mut read = vec![0; expected.len()];
            assert_eq!(file.read_at(&mut read, 0).unwrap(), expected.len());
            assert!(read == expected, "after {length} bytes at {at}");
        }
    }
}
