//! Backups: validating one, and creating a new cluster from it.
//!
//! A backup is a replica's export ([`crate::Archiver::export`]): a snapshot file and its live bodies. `contents` reads and
//! verifies it. `restore` turns it into the data folder of a new cluster's only member. Other nodes then join as usual, so the
//! cluster has a single origin even if a restore is interrupted or repeated.

mod contents;
mod from_archive;
mod restore;

use std::io;

use ticketrail_storage::{BackupError, StorageError};

pub use contents::{BackupContents, check_backup};
pub use from_archive::{Download, PointRestore, restore_point};
pub use restore::{Expired, FirstMember, Inherited, restore_backup};

use crate::bucket::ArchiveError;
use crate::error::StartError;

/// Why a backup failed verification, or could not be restored.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The backup's files cannot be used.
    #[error(transparent)]
    Backup(#[from] BackupError),
    /// The bucket failed, or lacks a part of the restore point.
    #[error("{}{}", .0, match .0 {
        ArchiveError::Missing(_) | ArchiveError::Damaged(_) => ": put it back from a copy of the bucket, or choose an older restore point with --at",
        _ => "",
    })]
    Archive(#[from] ArchiveError),
    /// The claim could not be written.
    #[error(
        "{0}; a restore writes a claim to the bucket, which keeps the old cluster from deleting what the new one needs. With --detach it only reads"
    )]
    Claim(ArchiveError),
    /// The operator has stopped it.
    #[error("stopped: nothing was restored")]
    Stopped,
    /// The files are intact, but do not contain a valid copy of a cluster.
    #[error("the backup is not a copy of a cluster: {0}; use another one")]
    Broken(String),
    /// The backup was written by a newer version of this software.
    #[error(
        "the state in the backup has version {found}, this binary supports up to {known}: use a newer one"
    )]
    NewerState {
        /// Version of the state.
        found: u32,
        /// Newest version known here.
        known: u32,
    },
    /// The new cluster has the same id as the backed-up one, so the two could be confused.
    #[error(
        "the backup is of cluster {0:032x}, and the new cluster must have another id, so that their nodes and receipts are not mistaken \
         for each other's: leave out `cluster_id`, or give another one"
    )]
    SameCluster(u128),
    /// The backup is of another shard than the node: of this one, or else of `main`.
    #[error("{}", match .0 {
        Some(name) => format!("the backup is of shard `{name}`: restore it for a node with the setting `shard = \"{name}\"`"),
        None => "the backup is of the shard `main`: restore it for a node without the setting `shard`".to_owned(),
    })]
    OtherShard(Option<String>),
    /// There is something in the data folder.
    #[error(
        "the data directory `{folder}` is not empty, it contains `{found}`; name one that is empty or does not exist"
    )]
    NotEmpty {
        /// The data folder.
        folder: String,
        /// The name of one file or folder found in the data folder.
        found: String,
    },
    /// An I/O operation on the data folder failed.
    #[error("{doing}: {source}; fix that, and restore again into an empty data directory")]
    Io {
        /// What was being done.
        doing: &'static str,
        /// What went wrong.
        source: io::Error,
    },
    /// The storage layer failed in the data folder.
    #[error("{0}; fix that, and restore again into an empty data directory")]
    Storage(#[from] StorageError),
    /// The node's folders could not be opened.
    #[error("{0}; fix that, and restore again into an empty data directory")]
    Folders(#[from] StartError),
}

fn while_doing(doing: &'static str) -> impl FnOnce(io::Error) -> RestoreError {
    move |source| RestoreError::Io { doing, source }
}
