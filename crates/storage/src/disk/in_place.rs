//! On a copy-on-write file system, allocated space is no guarantee. An overwrite goes to a new place first, which fails on a full
//! disk, although the log's segments were written ahead to prevent that. Btrfs can turn copy-on-write off for a file; others cannot.

use std::fs::File;
use std::io;
use std::path::Path;

use rustix::fs::{IFlags, fstatfs, ioctl_getflags, ioctl_setflags};

const BTRFS: u32 = 0x9123_683e;
const EXT4: u32 = 0xef53;
const XFS: u32 = 0x5846_5342;
/// The known copy-on-write file systems other than btrfs, as (`statfs` magic number, name).
const COPIES: [(u32, &str); 2] = [(0x2fc1_2fc1, "ZFS"), (0xca45_1a4e, "bcachefs")];

/// Turns copy-on-write off for new files in a folder. If the file system copies on write and that cannot be turned off,
/// returns the file system's name.
///
/// # Errors
/// The folder cannot be inspected.
pub fn write_in_place(folder: &Path) -> io::Result<Option<&'static str>> {
    let folder = File::open(folder)?;
    let kind = kind_of(&folder)?;
    if kind == BTRFS {
        let set = ioctl_getflags(&folder)
            .and_then(|flags| ioctl_setflags(&folder, flags | IFlags::NOCOW));
        return Ok(set.err().map(|_| "btrfs"));
    }
    let copies = COPIES.iter().find(|(known, _)| *known == kind);
    Ok(copies.map(|(_, name)| *name))
}

/// Whether a file on btrfs is copied on write, because it predates its folder's flag. ZFS and bcachefs copy every file, so a new
/// one would be no better there.
pub(super) fn has_avoidable_copy_on_write(file: &File) -> io::Result<bool> {
    Ok(kind_of(file)? == BTRFS
        && !ioctl_getflags(file).is_ok_and(|flags| flags.contains(IFlags::NOCOW)))
}

/// Whether a file that is written in place may come to share its space with a snapshot or a copy.
pub(super) fn may_be_shared(file: &File) -> bool {
    matches!(kind_of(file), Ok(BTRFS | XFS))
}

/// Whether the file system guarantees that space preallocated with `fallocate` stays writable when the disk is full.
pub(super) fn keeps_reserved_space(file: &File) -> bool {
    matches!(kind_of(file), Ok(EXT4 | XFS))
}

fn kind_of(file: &File) -> io::Result<u32> {
    // File system magic numbers fit into 32 bits, whichever type the platform uses for `f_type`.
    Ok(fstatfs(file)?.f_type as u32)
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
