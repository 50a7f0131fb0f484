//! When this node last served a complete backup. Without monitoring, nobody notices that backups have stopped until one
//! is needed.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};

/// The file whose timestamp is that of the last backup, so that the time survives a restart.
const FILE: &str = "last-backup";

/// The time at which this node last served a complete backup.
#[derive(Debug)]
pub(crate) struct LastBackup {
    file: PathBuf,
    at: Mutex<Option<SystemTime>>,
}

impl LastBackup {
    /// Reads the time from the data folder.
    pub(crate) fn of(data_dir: &Path) -> Self {
        let file = data_dir.join(FILE);
        let at = fs::metadata(&file).and_then(|found| found.modified()).ok();
        Self {
            file,
            at: Mutex::new(at),
        }
    }

    /// Records that a backup has just been sent completely.
    pub(crate) fn note(&self) {
        let now = SystemTime::now();
        *self.at.lock().unwrap_or_else(PoisonError::into_inner) = Some(now);
        if let Err(error) = File::create(&self.file).and_then(|file| file.set_modified(now)) {
            tracing::warn!(%error, "the time of the last backup cannot be saved");
        }
    }

    /// The time of the last backup in seconds since 1970; `None` if there was none.
    pub(crate) fn seconds(&self) -> Option<f64> {
        let at = *self.at.lock().unwrap_or_else(PoisonError::into_inner);
        let since = at?.duration_since(UNIX_EPOCH).ok()?;
        Some(since.as_secs_f64())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_backup_is_known_after_a_restart() {
        let folder = tempfile::tempdir().unwrap();
        let before = LastBackup::of(folder.path());
        assert_eq!(before.seconds(), None);
        before.note();
        let after = LastBackup::of(folder.path()).seconds().unwrap();
        assert!((after - before.seconds().unwrap()).abs() < 1.0);
    }
}
