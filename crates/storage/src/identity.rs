//! The identity file and the lock of a folder. They keep out other nodes and a second process. The file's format version also
//! keeps out older software that would misread the data.

use std::io;

use crate::disk::{
    Disk, DiskLock, list_files, open_file, read_up_to, remove_file, replace_file, sync_folder,
};
use crate::error::StorageError;
use crate::header::{self, HEADER_BYTES, Identity, Magic};
use crate::vote::{self, VoteFile};

const FILE: &str = "identity";
const NEW_FILE: &str = "identity.new";
const MAGIC: Magic = Magic(b"TRIDENT\n");

/// The format version that every new folder starts with.
pub const FIRST_FORMAT: u32 = 1;

/// Locks the folder for this process, and assigns it to `owner` if it is empty. Refuses a folder that belongs to another node or
/// cluster, or that has files but no identity file.
pub fn open(disk: &dyn Disk, owner: Identity) -> Result<DiskLock, StorageError> {
    open_as(disk, owner, 0, FIRST_FORMAT).map(|(lock, _)| lock)
}

/// Like [`open`], but stores the given disk id in an empty folder, and refuses a folder whose format is newer than `format_max`.
/// Also returns the folder's disk id, or 0 if it was created without one. That id distinguishes a node that lost its disk
/// from one that was only offline.
pub fn open_as(
    disk: &dyn Disk,
    owner: Identity,
    fresh_disk_id: u128,
    format_max: u32,
) -> Result<(DiskLock, u128), StorageError> {
    let lock = lock(disk)?;
    let disk_id = match read_whole(disk)? {
        Some(found) => {
            owner.must_be(found.owner)?;
            header::check_version(FILE, found.format, format_max)?;
            found.disk_id
        }
        None => {
            let fresh = IdentityFile {
                owner,
                disk_id: fresh_disk_id,
                format: FIRST_FORMAT,
            };
            write(disk, &fresh)?;
            fresh_disk_id
        }
    };
    Ok((lock, disk_id))
}

fn lock(disk: &dyn Disk) -> Result<DiskLock, StorageError> {
    disk.lock().map_err(|error| match error.kind() {
        io::ErrorKind::WouldBlock => StorageError::Locked,
        _ => StorageError::io("lock", "lock", error),
    })
}

/// Who owns the folder; `None` when it is new.
pub fn read(disk: &dyn Disk) -> Result<Option<Identity>, StorageError> {
    Ok(read_whole(disk)?.map(|found| found.owner))
}

/// Whether this folder's node has ever voted or followed a leader. Until then, no other node relies on its data.
///
/// # Errors
/// `Locked` if a process is using the folder; `DataLoss` if the folder is damaged.
pub fn has_taken_part(disk: &dyn Disk) -> Result<bool, StorageError> {
    let _lock = lock(disk)?;
    has_voted(disk)
}

fn has_voted(disk: &dyn Disk) -> Result<bool, StorageError> {
    let Some(found) = read_whole(disk)? else {
        return Ok(false);
    };
    let others = others(disk)?;
    if !others.iter().any(|name| name == vote::FILE) {
        // A folder that has other files but no vote file is damaged. Treat it as having voted, so that startup reports the damage.
        return Ok(!others.is_empty());
    }
    let (_, found) = VoteFile::open(disk, found.owner)?;
    Ok(found.vote.is_some())
}

/// Clears the folder and reassigns it to `owner`, provided that its node has never voted or followed a leader. The disk id is kept.
///
/// # Errors
/// `ForeignFolder` if the folder's node has voted or followed a leader; `Locked` if a process is using the folder.
pub fn hand_over(disk: &dyn Disk, owner: Identity) -> Result<(), StorageError> {
    let _lock = lock(disk)?;
    let Some(found) = read_whole(disk)? else {
        return Ok(());
    };
    if has_voted(disk)? {
        return owner.must_be(found.owner);
    }
    // Remove the vote file last, so that after a crash the folder still shows that its node never voted.
    let mut names = others(disk)?;
    names.sort_by_key(|name| name == vote::FILE);
    for name in names {
        remove_file(disk, &name)?;
    }
    write(disk, &IdentityFile { owner, ..found })
}

/// All files but the identity.
fn others(disk: &dyn Disk) -> Result<Vec<String>, StorageError> {
    let mut names = list_files(disk)?;
    names.retain(|name| name != FILE);
    Ok(names)
}

/// Durably raises the folder's format version, before data in that format is written. From then on, older software refuses the
/// folder without modifying it.
pub(crate) fn raise_format(disk: &dyn Disk, format: u32) -> Result<(), StorageError> {
    match read_whole(disk)? {
        // The file's name may not be durable yet, if an earlier attempt failed to sync the folder.
        Some(found) if found.format >= format => sync_folder(disk),
        Some(found) => write(disk, &IdentityFile { format, ..found }),
        None => Err(StorageError::damaged(FILE, 0, "missing")),
    }
}

struct IdentityFile {
    owner: Identity,
    disk_id: u128,
    format: u32,
}

fn read_whole(disk: &dyn Disk) -> Result<Option<IdentityFile>, StorageError> {
    let names = list_files(disk)?;
    if !names.iter().any(|name| name == FILE) {
        // The identity file is created first. So if it is missing, any file other than its temporary copy means damage.
        return match names.iter().find(|name| *name != NEW_FILE) {
            None => Ok(None),
            Some(other) => Err(StorageError::damaged(
                FILE,
                0,
                format!("missing, though the directory holds `{other}`"),
            )),
        };
    }
    let file = open_file(disk, FILE)?;
    let bytes =
        read_up_to(&*file, 0, HEADER_BYTES).map_err(|e| StorageError::io("read", FILE, e))?;
    let (format, owner, extra) = header::decode_any(MAGIC, FILE, &bytes)?;
    let mut disk_id = [0; 16];
    disk_id.copy_from_slice(&extra[..16]);
    Ok(Some(IdentityFile {
        owner,
        disk_id: u128::from_le_bytes(disk_id),
        format,
    }))
}

fn write(disk: &dyn Disk, identity: &IdentityFile) -> Result<(), StorageError> {
    let disk_id = identity.disk_id.to_le_bytes();
    let bytes = header::encode_as(identity.format, MAGIC, identity.owner, &disk_id);
    replace_file(disk, FILE, NEW_FILE, &bytes).map_err(|e| StorageError::io("write", FILE, e))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::sim::SimDisk;

    const OWNER: Identity = Identity {
        cluster_id: 7,
        node_id: 1,
    };

    #[test]
    fn a_folder_is_handed_over_until_its_node_has_voted() {
        let disk = SimDisk::new(1);
        let (lock, disk_id) = open_as(&disk, OWNER, 77, 1).unwrap();
        assert!(matches!(has_taken_part(&disk), Err(StorageError::Locked)));
        drop(lock);
        VoteFile::create(&disk, OWNER).unwrap();
        disk.create("log-0000000000000001").unwrap();
        assert!(!has_taken_part(&disk).unwrap());
        let other = Identity {
            cluster_id: 8,
            node_id: 3,
        };
        hand_over(&disk, other).unwrap();
        assert_eq!(disk.list().unwrap(), [FILE]);
        let (lock, kept) = open_as(&disk, other, 78, 1).unwrap();
        assert_eq!((disk_id, kept), (77, 77));
        drop(lock);
        VoteFile::create(&disk, other).unwrap();
        let (mut votes, _) = VoteFile::open(&disk, other).unwrap();
        votes.save(&bytes::Bytes::from_static(b"vote")).unwrap();
        assert!(has_taken_part(&disk).unwrap());
        let refused = hand_over(&disk, OWNER).unwrap_err();
        assert!(matches!(refused, StorageError::ForeignFolder { .. }));
    }

    #[test]
    fn a_new_folder_becomes_its_first_owners_and_nobody_elses() {
        let disk = SimDisk::new(1);
        drop(open(&disk, OWNER).unwrap());
        assert_eq!(read(&disk).unwrap(), Some(OWNER));
        drop(open(&disk, OWNER).unwrap());
        for other in [
            Identity {
                cluster_id: 8,
                ..OWNER
            },
            Identity {
                node_id: 2,
                ..OWNER
            },
        ] {
            assert!(matches!(
                open(&disk, other),
                Err(StorageError::ForeignFolder { .. })
            ));
        }
    }

    #[test]
    fn a_folder_keeps_the_disk_id_that_it_was_made_with() {
        let disk = SimDisk::new(1);
        let open = |fresh| open_as(&disk, OWNER, fresh, 1).unwrap().1;
        assert_eq!(open(77), 77);
        assert_eq!(open(78), 77);
        let older = SimDisk::new(2);
        drop(super::open(&older, OWNER).unwrap());
        assert_eq!(open_as(&older, OWNER, 79, 1).unwrap().1, 0);
    }

    #[test]
    fn software_that_does_not_know_a_raised_format_is_refused_and_the_rest_stays() {
        for crash in 0..8 {
            let disk = SimDisk::new(crash);
            drop(open_as(&disk, OWNER, 77, 1).unwrap());
            raise_format(&disk, 3).unwrap();
            raise_format(&disk, 2).unwrap();
            disk.crash(crash);
            let refused = open_as(&disk, OWNER, 0, 2).unwrap_err();
            let text = refused.to_string();
            assert!(
                text.contains("format 3") && text.contains("up to 2"),
                "{text}"
            );
            assert_eq!(open_as(&disk, OWNER, 0, 3).unwrap().1, 77);
        }
    }

    #[test]
    fn two_holders_are_refused() {
        let disk = SimDisk::new(1);
        let held = open(&disk, OWNER).unwrap();
        assert!(matches!(open(&disk, OWNER), Err(StorageError::Locked)));
        drop(held);
        open(&disk, OWNER).unwrap();
    }

    #[test]
    fn a_lost_identity_is_not_made_anew_over_old_bytes() {
        let disk = SimDisk::new(1);
        drop(open(&disk, OWNER).unwrap());
        disk.create("log-0000000000000001").unwrap();
        disk.remove(FILE).unwrap();
        assert!(open(&disk, OWNER).unwrap_err().is_data_loss());
    }

    #[test]
    fn every_flipped_byte_is_noticed() {
        let disk = SimDisk::new(1);
        drop(open(&disk, OWNER).unwrap());
        for offset in 0..HEADER_BYTES as u64 {
            assert!(disk.flip(FILE, offset, 0x40));
            assert!(open(&disk, OWNER).is_err(), "a flip at {offset} passed");
            assert!(disk.flip(FILE, offset, 0x40));
        }
        open(&disk, OWNER).unwrap();
    }
}
