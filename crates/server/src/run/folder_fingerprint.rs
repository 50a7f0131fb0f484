//! Detects whether a data folder is the original that the previous process left, rather than a copy or a restored disk snapshot.
//!
//! The folder's contents cannot show that, since a snapshot reproduces them all. So the *fingerprint* uses values that survive neither
//! a copy nor a restore: the kernel's boot id, the mount, three inode numbers, and the change time of the `seal` file. It stays the same
//! when a process or container restarts. It changes after a copy, a remount, or a reboot, during which the machine may have been rolled back.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use ticketrail_proto::peer::Fingerprint;

/// An empty, never modified file whose inode and ctime go into the fingerprint. It exists only while the folder counts as verified.
const SEAL: &str = "seal";

/// Why `folder` may not be the one whose fingerprint was `then`; `None` if it matches. `record` is the file that stored the fingerprint.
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
        () if now.mount != then.mount => Some("its disk was remounted"),
        () if now.files != then.files || was_moved(folder) => {
            Some("its data directory was copied, moved or changed")
        }
        () => None,
    }
}

/// Creates the `seal` file and returns the folder's fingerprint. An existing `seal` has been verified, and is reused: the disk may be full.
pub(super) fn make(folder: &Path, record: &Path) -> io::Result<Fingerprint> {
    if !folder.join(SEAL).exists() {
        File::create(folder.join(SEAL))?;
    }
    fingerprint(folder, record)
}

/// Removes the `seal` file, so that no earlier fingerprint matches any more. This works on a full disk.
pub(super) fn remove(folder: &Path) -> io::Result<()> {
    match fs::remove_file(folder.join(SEAL)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

fn fingerprint(folder: &Path, record: &Path) -> io::Result<Fingerprint> {
    let seal = fs::metadata(folder.join(SEAL))?;
    // Include the inode of `record`: that file changes constantly, so even a tool that copies only changed files recreates it.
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
