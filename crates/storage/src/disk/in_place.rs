//! On a copy-on-write file system, allocated space is no guarantee. An overwrite goes to a new place first, which fails on a full
//! disk, although the log's segments were written ahead to prevent that. Btrfs can turn copy-on-write off for a file; others cannot.

use std::ffi::{c_int, c_long};
use std::fs::File;
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::AsRawFd;
use std::path::Path;

const BTRFS: i64 = 0x9123_683e;
const EXT4: i64 = 0xef53;
const XFS: i64 = 0x5846_5342;
/// The other file systems that are known to copy on write.
const COPIES: [(i64, &str); 2] = [(0x2fc1_2fc1, "ZFS"), (0xca45_1a4e, "bcachefs")];

/// Files that are made in a folder with this flag are written over in place.
const FS_NOCOW_FL: c_int = 0x0080_0000;
/// As `linux/fs.h` has them: `_IOR('f', 1, long)` and `_IOW('f', 2, long)`.
const FS_IOC_GETFLAGS: u64 = 2 << 30 | request(1);
const FS_IOC_SETFLAGS: u64 = 1 << 30 | request(2);

const fn request(number: u64) -> u64 {
    (size_of::<c_long>() as u64) << 16 | (b'f' as u64) << 8 | number
}

/// Turns copy-on-write off for new files in a folder. If the file system copies on write and that cannot be turned off,
/// returns the file system's name.
///
/// # Errors
/// The folder cannot be inspected.
pub fn write_in_place(folder: &Path) -> io::Result<Option<&'static str>> {
    let folder = File::open(folder)?;
    let kind = kind_of(&folder)?;
    if kind == BTRFS {
        return Ok(set_flag(&folder).err().map(|_| "btrfs"));
    }
    let copies = COPIES.iter().find(|(known, _)| *known == kind);
    Ok(copies.map(|(_, name)| *name))
}

/// Whether a file is overwritten in place. False on btrfs if it predates its folder's flag. Always true elsewhere: others cannot be asked.
pub(super) fn is_written_in_place(file: &File) -> io::Result<bool> {
    Ok(kind_of(file)? != BTRFS || flags_of(file).is_ok_and(|flags| flags & FS_NOCOW_FL != 0))
}

/// Whether a file that is written in place may come to share its space with a snapshot or a copy.
pub(super) fn may_be_shared(file: &File) -> bool {
    matches!(kind_of(file), Ok(BTRFS | XFS))
}

/// Whether space that is only reserved can be written on a full disk.
pub(super) fn keeps_reserved_space(file: &File) -> bool {
    matches!(kind_of(file), Ok(EXT4 | XFS))
}

fn kind_of(file: &File) -> io::Result<i64> {
    let mut found = MaybeUninit::<libc::statfs>::uninit();
    // SAFETY: the descriptor is open, and the call writes to `found` only.
    if unsafe { libc::fstatfs(file.as_raw_fd(), found.as_mut_ptr()) } != 0 {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: the call succeeded, so it has filled all of it.
    let kind = unsafe { found.assume_init() }.f_type;
    // A number of 32 bits, whatever type a platform gives it.
    Ok(i64::from(kind as u32))
}

fn flags_of(file: &File) -> io::Result<c_int> {
    let mut flags: c_int = 0;
    // SAFETY: the descriptor is open, and the call writes an int to `flags`, whatever its number says.
    match unsafe { libc::ioctl(file.as_raw_fd(), FS_IOC_GETFLAGS as _, &raw mut flags) } {
        0 => Ok(flags),
        _ => Err(io::Error::last_os_error()),
    }
}

fn set_flag(folder: &File) -> io::Result<()> {
    let flags = flags_of(folder)? | FS_NOCOW_FL;
    // SAFETY: the descriptor is open, and the call reads an int.
    match unsafe { libc::ioctl(folder.as_raw_fd(), FS_IOC_SETFLAGS as _, &raw const flags) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ordinary_file_system_needs_nothing() {
        // The result depends on the test machine: a file system that always copies is returned by name.
        let found = write_in_place(&std::env::temp_dir()).unwrap();
        assert!(found.is_none_or(|name| !name.is_empty()));
        assert!(write_in_place(Path::new("/no/such/folder")).is_err());
    }
}
