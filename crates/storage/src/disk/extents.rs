//! Which parts of a file it shares with a snapshot or a copy (`cp` makes such copies on XFS and btrfs). Writing over them takes fresh space.

use std::fs::File;
use std::ops::Range;
use std::os::fd::AsRawFd;

/// As `linux/fs.h` and `linux/fiemap.h` have them.
const FS_IOC_FIEMAP: u64 = 0xc020_660b;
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

/// The shared ranges from an offset on, as far as the file system tells of them.
pub(super) fn shared(file: &File, mut from: u64) -> Vec<Range<u64>> {
    let mut shared = Vec::new();
    loop {
        let mut map = Map {
            start: from,
            length: u64::MAX - from,
            extent_count: AT_ONCE as u32,
            ..Map::default()
        };
        // SAFETY: the descriptor is open, and `map` has space for as many extents as it says.
        if unsafe { libc::ioctl(file.as_raw_fd(), FS_IOC_FIEMAP as _, &raw mut map) } != 0 {
            return shared;
        }
        for extent in map.extents.iter().take(map.mapped_extents as usize) {
            let end = extent.logical + extent.length;
            if extent.flags & FIEMAP_EXTENT_SHARED != 0 {
                shared.push(extent.logical.max(from)..end);
            }
            from = end;
        }
        if map.mapped_extents < map.extent_count {
            return shared;
        }
    }
}
