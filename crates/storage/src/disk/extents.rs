//! The extents of a file: which it shares with a snapshot or a copy (`cp` makes such copies on XFS and btrfs), and which are only reserved.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::fd::AsRawFd;

/// These constants come from `linux/fs.h` and `linux/fiemap.h`.
const FS_IOC_FIEMAP: u64 = 0xc020_660b;
const FIEMAP_EXTENT_UNWRITTEN: u32 = 0x0800;
const FIEMAP_EXTENT_SHARED: u32 = 0x2000;

/// Extents that one call asks for.
const AT_ONCE: usize = 32;

/// `struct fiemap`.
#[repr(C)]
#[derive(Default)]
struct Map {
    start: u64,
    length: u64,
    flags: u32,
    mapped_extents: u32,
    extent_count: u32,
    reserved: u32,
    extents: [Extent; AT_ONCE],
}

/// `struct fiemap_extent`.
#[repr(C)]
#[derive(Default)]
struct Extent {
    logical: u64,
    physical: u64,
    length: u64,
    reserved64: [u64; 2],
    flags: u32,
    reserved: [u32; 3],
}

/// Allocates the first `len` bytes. Returns `false` if the file system does not support that.
#[cfg(target_os = "linux")]
pub(super) fn reserve(file: &File, len: u64) -> io::Result<bool> {
    use rustix::fs::{FallocateFlags, fallocate};
    use rustix::io::{Errno, retry_on_intr};

    match retry_on_intr(|| fallocate(file, FallocateFlags::empty(), 0, len)) {
        Ok(()) => Ok(true),
        Err(Errno::OPNOTSUPP | Errno::NOSYS) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

#[cfg(not(target_os = "linux"))]
pub(super) fn reserve(_: &File, _: u64) -> io::Result<bool> {
    Ok(false)
}

/// The byte ranges, starting at `from`, that the file shares with a snapshot or a copy. Overwriting them needs new disk space.
pub(super) fn shared(file: &File, from: u64) -> Vec<Range<u64>> {
    with_flag(file, from, FIEMAP_EXTENT_SHARED)
}

/// The byte ranges, starting at `from`, that are allocated but were never written.
pub(super) fn reserved(file: &File, from: u64) -> Vec<Range<u64>> {
    // Clip the ranges to the file's length: XFS also preallocates space past the end of a growing file.
    let len = file.metadata().map_or(0, |metadata| metadata.len());
    let ranges = with_flag(file, from, FIEMAP_EXTENT_UNWRITTEN).into_iter();
    let within = ranges.map(|range| range.start..range.end.min(len));
    within.filter(|range| !range.is_empty()).collect()
}

/// The ranges with this flag, as far as the file system reports them.
fn with_flag(file: &File, mut from: u64, flag: u32) -> Vec<Range<u64>> {
    let mut found = Vec::new();
    loop {
        let mut map = Map {
            start: from,
            length: u64::MAX - from,
            extent_count: AT_ONCE as u32,
            ..Map::default()
        };
        // SAFETY: the descriptor is open, and `map` has space for as many extents as it says.
        if unsafe { libc::ioctl(file.as_raw_fd(), FS_IOC_FIEMAP as _, &raw mut map) } != 0 {
            return found;
        }
        for extent in map.extents.iter().take(map.mapped_extents as usize) {
            let end = extent.logical + extent.length;
            if extent.flags & flag != 0 {
                found.push(extent.logical.max(from)..end);
            }
            from = end;
        }
        if map.mapped_extents < map.extent_count {
            return found;
        }
    }
}
