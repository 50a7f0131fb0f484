//! Whether a data folder is the very one that the last process left.
//!
//! Nothing in a folder can tell that, since a snapshot has all of it. So the *fingerprint* is made of what no copy takes along and no snapshot
//! outlives: the kernel's boot, the mount, and the inodes and change times of two files. It is equal after the restart of a process or a
//! container. It differs after a copy, a new mount, and a restart of the machine, which may have been put back meanwhile.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use ticketrail_proto::peer::Fingerprint;

/// An empty file that is never written again. It is there while the folder is verified.
const SEAL: &str = "seal";

/// Why a folder may not be the one that had this fingerprint. `record`: the file that kept it.
pub(super) fn doubt(
    folder: &Path,
    record: &Path,
    then: Option<&Fingerprint>,
) -> Option<&'static str> {
    let (Some(then), Ok(now)) = (then, fingerprint(folder, record)) else {
        return Some("its disk was not verified when it last ran");
    };
    match () {
        () if now.machine_boot != then.machine_boot => Some("its machine has restarted"),
        () if now.mount != then.mount => Some("its disk was mounted anew"),
        () if now.files != then.files || was_moved(folder) => {
            Some("its data folder was copied, moved or changed")
        }
        () => None,
    }
}

/// Seals a folder and returns its fingerprint from now on. An existing seal was found intact and is kept: the disk may be full.
pub(super) fn make(folder: &Path, record: &Path) -> io::Result<Fingerprint> {
    if !folder.join(SEAL).exists() {
        File::create(folder.join(SEAL))?;
    }
    fingerprint(folder, record)
}

/// Removes the seal, so that no fingerprint matches any more. This needs no disk space.
pub(super) fn remove(folder: &Path) -> io::Result<()> {
    match fs::remove_file(folder.join(SEAL)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

fn fingerprint(folder: &Path, record: &Path) -> io::Result<Fingerprint> {
    let seal = fs::metadata(folder.join(SEAL))?;
    // The record changes all the time, so a tool that copies only what differs makes it anew.
    let others = [
        fs::metadata(record)?.ino(),
        fs::metadata(folder.join("log"))?.ino(),
    ];
    let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    Ok(Fingerprint {
        machine_boot: boot.trim().to_owned(),
        // Each subvolume of btrfs has a device number of its own.
        mount: mount(Path::new("/sys"), seal.dev()).unwrap_or(seal.dev()),
        files: format!(
            "{} {}.{} {others:?}",
            seal.ino(),
            seal.ctime(),
            seal.ctime_nsec()
        ),
    })
}

/// Identifies a mount of ext4 or XFS by the inode of its folder in `/sys/fs`, which is new at each mount and the same in containers.
///
/// `/sys/dev/block` would name the disk at once, but Podman up to 5.2 hides it.
fn mount(sys: &Path, device: u64) -> Option<u64> {
    let major = (device >> 8) & 0xfff;
    let minor = (device & 0xff) | ((device >> 12) & 0xffff_ff00);
    let number = format!("{major}:{minor}");
    let kinds = ["fs/ext4", "fs/xfs"]
        .into_iter()
        .flat_map(|kind| fs::read_dir(sys.join(kind)));
    let folder = kinds.flatten().flatten().find(|folder| {
        let disk = sys.join("class/block").join(folder.file_name());
        fs::read_to_string(disk.join("dev")).is_ok_and(|its| its.trim() == number)
    })?;
    Some(folder.metadata().ok()?.ino())
}

/// Compares the folder's ctime and mtime. Creating or removing a file sets both. Renaming the folder, or restoring its times, makes
/// them differ.
fn was_moved(folder: &Path) -> bool {
    fs::metadata(folder)
        .is_ok_and(|its| (its.ctime(), its.ctime_nsec()) != (its.mtime(), its.mtime_nsec()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mount_of_a_disk_is_found_without_the_folder_that_podman_hides() {
        let sys = tempfile::tempdir().unwrap();
        let sys = sys.path();
        for (kind, name, number, device) in [
            ("xfs", "dm-0", "253:0\n", 0xfd00),
            ("ext4", "sda1", "8:1\n", 0x801),
            ("ext4", "sdb1", "8:17\n", 0x811),
        ] {
            let (disk, mounted) = (
                sys.join("class/block").join(name),
                sys.join("fs").join(kind).join(name),
            );
            fs::create_dir_all(&disk).unwrap();
            fs::write(disk.join("dev"), number).unwrap();
            assert_eq!(mount(sys, device), None);
            fs::create_dir_all(&mounted).unwrap();
            assert_eq!(mount(sys, device), Some(mounted.metadata().unwrap().ino()));
        }
    }
}
