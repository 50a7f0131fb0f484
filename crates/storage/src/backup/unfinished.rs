//! Cleans up after an unfinished backup, whose files are useless and may have filled the disk.

use std::fs;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use crate::disk::{Disk, DiskFile};

/// A guard that, when dropped, removes the files that this backup created. Other files stay: another backup may share the folder.
pub(super) struct Unfinished {
    pub(super) disk: Arc<dyn Disk>,
    files: Vec<&'static str>,
    /// The folder, if this backup created it.
    made: Option<PathBuf>,
}

impl Unfinished {
    pub(super) fn new(disk: Arc<dyn Disk>, made: Option<PathBuf>) -> Self {
        let files = Vec::new();
        Self { disk, files, made }
    }

    pub(super) fn create(&mut self, name: &'static str) -> io::Result<Arc<dyn DiskFile>> {
        let file = self.disk.create(name)?;
        self.files.push(name);
        Ok(file)
    }

    pub(super) fn rename(&mut self, from: &'static str, to: &'static str) -> io::Result<()> {
        self.disk.rename(from, to)?;
        self.files.retain(|name| *name != from);
        self.files.push(to);
        Ok(())
    }

    /// Keeps all files, because the backup is complete.
    pub(super) fn keep(&mut self) {
        self.files.clear();
        self.made = None;
    }
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        // Remove the newest file first, so that a manifest never outlives its files. After an error, the rest stays for the caller to find.
        for name in self.files.iter().rev() {
            if self.disk.remove(name).is_err() {
                return;
            }
        }
        if let Some(folder) = &self.made {
            let _ = fs::remove_dir(folder);
        }
    }
}
