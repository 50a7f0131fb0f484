//! Checks whether a folder is empty, ignoring entries that the file system creates, such as `lost+found`.

use std::ffi::OsStr;
use std::path::Path;
use std::{fs, io};

/// Folders that file systems and their tools keep at the top of a disk: ext4, snapper on btrfs, ZFS.
const OF_THE_FILE_SYSTEM: [&str; 3] = ["lost+found", ".snapshots", ".zfs"];

/// Whether an entry of this name is the file system's own. It is never counted, read, changed or removed.
pub fn is_of_the_file_system(name: &OsStr) -> bool {
    OF_THE_FILE_SYSTEM.iter().any(|own| name == *own)
}

/// Returns the name of any one entry in the folder, or `None` if it is empty. Entries such as `lost+found` are ignored.
pub fn something_in(folder: &Path) -> io::Result<Option<String>> {
    for entry in fs::read_dir(folder)? {
        let name = entry?.file_name();
        if !is_of_the_file_system(&name) {
            return Ok(Some(name.to_string_lossy().into_owned()));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_top_of_a_fresh_disk_is_empty() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("lost+found")).unwrap();
        assert_eq!(something_in(folder.path()).unwrap(), None);
        fs::write(folder.path().join(".mine"), "").unwrap();
        assert_eq!(something_in(folder.path()).unwrap().unwrap(), ".mine");
    }
}
