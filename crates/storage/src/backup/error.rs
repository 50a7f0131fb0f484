//! Why a backup cannot be written or used, with what to do.

use std::io;

use crate::error::StorageError;

/// Why a backup cannot be written or used.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// The operating system refused an operation.
    #[error("{operation} `{file}` of the backup: {source}")]
    Io {
        /// What was being done, as a verb phrase.
        operation: &'static str,
        /// File inside the folder.
        file: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// There is something in the folder already.
    #[error(
        "the directory is not empty, it contains `{found}`; name one that is empty or does not exist"
    )]
    NotEmpty {
        /// The name of one entry that was found in the folder.
        found: String,
    },
    /// The files of a backup are there already, without a manifest.
    #[error(
        "the directory is not empty: it holds a backup that is still being written, or was killed; if none runs, remove its files, which \
         are of no use without a `manifest`"
    )]
    Leftover,
    /// There is no manifest.
    #[error(
        "the directory holds no `manifest`: it is not a backup, or is an incomplete one that cannot be restored; take another one"
    )]
    Unfinished,
    /// One of the files is not there.
    #[error(
        "`{file}` of the backup is missing; copy the whole directory again, or use another backup"
    )]
    Missing {
        /// The missing file.
        file: &'static str,
    },
    /// Bytes are not what they were when they were written.
    #[error(
        "`{file}` of the backup is damaged at offset {offset}: {reason}; use another copy of it, or another backup"
    )]
    Damaged {
        /// File inside the folder.
        file: String,
        /// The offset of the damage.
        offset: u64,
        /// Which check failed.
        reason: String,
    },
    /// A file may be intact, but is not the one that the manifest describes.
    #[error(
        "`{file}` of the backup {what}: it was truncated, or is another backup's; copy the whole directory again, or use another backup"
    )]
    NotTheManifests {
        /// File inside the folder.
        file: &'static str,
        /// How the file differs.
        what: String,
    },
    /// The backup was written by a newer version of this software.
    #[error(
        "`{file}` of the backup has format version {found}, this binary supports up to {known}: use a newer one"
    )]
    NewerFormat {
        /// File inside the folder.
        file: String,
        /// Version that the file names.
        found: u32,
        /// Newest version known here.
        known: u32,
    },
}

impl BackupError {
    /// Whether the cause is a full disk.
    pub fn is_disk_full(&self) -> bool {
        matches!(self, Self::Io { source, .. } if crate::disk::is_full(source))
    }

    pub(super) fn io(operation: &'static str, file: &str) -> impl FnOnce(io::Error) -> Self {
        let file = file.to_owned();
        move |source| Self::Io {
            operation,
            file,
            source,
        }
    }

    pub(super) fn damaged(file: &str, offset: u64, reason: &str) -> Self {
        Self::Damaged {
            file: file.to_owned(),
            offset,
            reason: reason.to_owned(),
        }
    }

    /// Converts a storage error about a file of the backup.
    pub(super) fn of(file: &'static str) -> impl FnOnce(StorageError) -> Self {
        move |error| match error {
            StorageError::Io {
                operation, source, ..
            } => Self::io(operation, file)(source),
            StorageError::DataLoss { offset, reason, .. } => Self::damaged(file, offset, &reason),
            StorageError::NewerFormat { found, known, .. } => Self::NewerFormat {
                file: file.to_owned(),
                found,
                known,
            },
            StorageError::ForeignFolder { .. } => Self::NotTheManifests {
                file,
                what: "is of another node or cluster".to_owned(),
            },
            other => Self::io("read", file)(io::Error::other(other)),
        }
    }
}
