//! Files that are written together: all or none.
//!
//! Each file is written and synced under a temporary name in its target folder. The files get their final names only when all are written.
//! So a running node never reads half a file, and a full disk changes nothing.

use std::fs::{self, File, Metadata, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, fchown};
use std::path::{Path, PathBuf};

use ticketrail_tls::text;

use crate::failure::{Failure, Result};
use crate::show::quoted;

/// The size limit for reading a file, far above the size of any configuration or certificate file.
const FILE_MIB_MAX: u64 = 4;

/// Who may read a new file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Readers {
    /// Anyone whom the umask allows.
    Anybody,
    /// Only the file's owner, from the moment the file is created.
    Owner,
}

/// A set of files that are written all or none. It has no `Debug`, since the texts contain keys.
#[derive(Default)]
pub(crate) struct FileSet {
    changes: Vec<Change>,
}

struct Change {
    path: PathBuf,
    text: String,
    before: Before,
}

enum Before {
    Absent(Readers),
    Text(String),
}

/// A complete file under a temporary name, removed on drop.
struct Staged(PathBuf);

impl FileSet {
    /// Adds a file that must not be there yet.
    pub(crate) fn create(&mut self, path: &Path, text: String, readers: Readers) {
        self.changes.push(Change {
            path: path.to_owned(),
            text,
            before: Before::Absent(readers),
        });
    }

    /// Adds a new text for a file that is there. The file keeps its owner and its mode, and a link to it stays a link.
    pub(crate) fn replace(&mut self, path: &Path, text: String) -> Result {
        let real = fs::canonicalize(path).map_err(|error| failed(path, &error))?;
        match self.changes.iter_mut().find(|change| change.path == real) {
            Some(change) => change.text = text,
            None => self.changes.push(Change {
                before: Before::Text(read(path)?),
                path: real,
                text,
            }),
        }
        Ok(())
    }

    /// The text that replaces a file, if there is one.
    pub(crate) fn replacement(&self, path: &Path) -> Option<&str> {
        let real = fs::canonicalize(path).ok()?;
        let change = self.changes.iter().find(|change| change.path == real)?;
        Some(&change.text)
    }

    /// The text that `path` will have after this set is written: its pending replacement, or else its current contents.
    pub(crate) fn read(&self, path: &Path) -> Result<String> {
        let replacement = self.replacement(path);
        replacement.map_or_else(|| read(path), |text| Ok(text.to_owned()))
    }

    /// Writes the files and moves them into place, in the order they were added. If one fails, the earlier ones are rolled back.
    pub(crate) fn write(self) -> Result {
        let new = || self.changes.iter().filter(|change| change.is_new());
        if let Some(there) = new().find(|change| is_there(&change.path)) {
            return Err(failed(&there.path, &io::ErrorKind::AlreadyExists.into()));
        }
        for folder in new().map(|change| folder_of(&change.path)) {
            fs::create_dir_all(folder).map_err(|error| Failure::local(folder.display(), error))?;
        }
        let stage = |change: &Change| {
            let staged = change.stage(&change.text);
            staged.map_err(|error| failed(&change.path, &error))
        };
        let staged = self.changes.iter().map(stage);
        let staged = staged.collect::<Result<Vec<Staged>>>()?;
        for (place, (change, staged)) in self.changes.iter().zip(&staged).enumerate() {
            if let Err(error) = change.put(staged) {
                return Err(take_back(&self.changes[..place], &change.path, &error));
            }
        }
        drop(staged);
        for change in &self.changes {
            sync_folder_of(&change.path);
        }
        Ok(())
    }
}

/// Creates or replaces a single file in one step. Only its owner can read it afterwards.
pub(crate) fn write_private(path: &Path, text: &str) -> io::Result<()> {
    let staged = Staged::write(path, text, Readers::Owner, None)?;
    fs::rename(&staged.0, path)?;
    sync_folder_of(path);
    Ok(())
}

/// Joins `folder` and `name`, but omits the leading `./` if the folder is `.`.
pub(crate) fn in_folder(folder: &Path, name: &str) -> PathBuf {
    match folder.as_os_str() == "." {
        true => PathBuf::from(name),
        false => folder.join(name),
    }
}

pub(crate) fn folder_of(path: &Path) -> &Path {
    let folder = path.parent().filter(|one| !one.as_os_str().is_empty());
    folder.unwrap_or(Path::new("."))
}

/// Whether the path exists. A dangling symlink counts, too.
pub(crate) fn is_there(path: &Path) -> bool {
    path.symlink_metadata().is_ok()
}

/// Quotes a path for the shell.
pub(crate) fn quoted_path(path: &Path) -> String {
    quoted(&path.display().to_string())
}

impl Change {
    fn is_new(&self) -> bool {
        matches!(self.before, Before::Absent(_))
    }

    fn stage(&self, text: &str) -> io::Result<Staged> {
        match self.before {
            Before::Absent(readers) => Staged::write(&self.path, text, readers, None),
            Before::Text(_) => {
                let old = fs::metadata(&self.path)?;
                Staged::write(&self.path, text, Readers::Owner, Some(old))
            }
        }
    }

    fn put(&self, staged: &Staged) -> io::Result<()> {
        if !self.is_new() {
            return fs::rename(&staged.0, &self.path);
        }
        // Use a hard link: unlike a rename, it never overwrites a file that was created in the meantime.
        match fs::hard_link(&staged.0, &self.path) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => {
                // Fall back to a rename: FAT and some shared folders of virtual machines have no hard links.
                File::create_new(&self.path)?;
                fs::rename(&staged.0, &self.path).inspect_err(|_| {
                    let _ = fs::remove_file(&self.path);
                })
            }
            linked => linked,
        }
    }

    fn take_back(&self) -> io::Result<()> {
        match &self.before {
            Before::Absent(_) => fs::remove_file(&self.path),
            Before::Text(text) => self.put(&self.stage(text)?),
        }
    }
}

impl Staged {
    /// Writes and syncs a file beside `path`. It gets the owner and the mode of `old`, if that is given.
    fn write(path: &Path, text: &str, readers: Readers, old: Option<Metadata>) -> io::Result<Self> {
        let path = path.with_file_name(format!(".ticketrail-{:016x}.tmp", rand::random::<u64>()));
        let mode = match readers {
            Readers::Anybody => 0o666,
            Readers::Owner => 0o600,
        };
        let mut file = OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(mode)
            .open(&path)?;
        let staged = Self(path);
        if let Some(old) = old {
            // Keep the owner, or the service could not read a file that root has renewed.
            let new = file.metadata()?;
            if (old.uid(), old.gid()) != (new.uid(), new.gid()) {
                fchown(&file, Some(old.uid()), Some(old.gid())).map_err(|error| {
                    io::Error::other(format!(
                        "the new file cannot get the owner and the group of this one ({error}): run the command as root"
                    ))
                })?;
            }
            file.set_permissions(old.permissions())?;
        }
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        Ok(staged)
    }
}

impl Drop for Staged {
    fn drop(&mut self) {
        // Ignore errors: the temporary file no longer exists if it was renamed.
        let _ = fs::remove_file(&self.0);
    }
}

fn take_back(done: &[Change], path: &Path, error: &io::Error) -> Failure {
    let stays = |change: &&Change| change.take_back().is_err();
    let stayed = done.iter().rev().filter(stays);
    let stayed: Vec<String> = stayed.map(|change| quoted_path(&change.path)).collect();
    match stayed.is_empty() {
        true => failed(path, error),
        false => Failure::Local(format!(
            "{}: {error}; these files were written before it, and could not be rolled back: {}",
            path.display(),
            stayed.join(" ")
        )),
    }
}

fn read(path: &Path) -> Result<String> {
    let read = File::open(path).and_then(|file| text::read(file, FILE_MIB_MAX));
    read.map_err(|error| failed(path, &error))
}

fn failed(path: &Path, error: &io::Error) -> Failure {
    match error.kind() {
        io::ErrorKind::AlreadyExists => Failure::Refused(format!(
            "`{}` already exists, and was not changed: it may belong to a node; remove it, or name another directory with --to",
            path.display()
        )),
        io::ErrorKind::ResourceBusy => Failure::local(
            path.display(),
            "it is mounted, so it cannot be replaced: mount its directory, or run the command outside of the container",
        ),
        _ => Failure::local(path.display(), error),
    }
}

fn sync_folder_of(path: &Path) {
    // Ignore errors: some file systems cannot sync a folder, and the file is in place anyway.
    let _ = File::open(folder_of(path)).and_then(|folder| folder.sync_all());
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    fn names(folder: &Path) -> Vec<String> {
        let entries = fs::read_dir(folder).unwrap();
        let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        let mut names: Vec<String> = names.collect();
        names.sort();
        names
    }

    #[test]
    fn a_file_keeps_its_mode_and_a_link_stays_a_link() {
        let folder = tempfile::tempdir().unwrap();
        let [file, link, key] = ["file", "link", "key"].map(|name| folder.path().join(name));
        fs::write(&file, "old").unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o440)).unwrap();
        symlink(&file, &link).unwrap();

        let mut files = FileSet::default();
        files.replace(&link, "new".to_owned()).unwrap();
        files.create(&key, "secret".to_owned(), Readers::Owner);
        assert_eq!(files.read(&file).unwrap(), "new");
        files.write().unwrap();

        assert!(link.is_symlink());
        assert_eq!(fs::read_to_string(&file).unwrap(), "new");
        let mode = |path| fs::metadata(path).unwrap().mode() & 0o777;
        assert_eq!((mode(&file), mode(&key)), (0o440, 0o600));
        assert_eq!(names(folder.path()), ["file", "key", "link"]);
    }

    #[test]
    fn a_file_that_fails_takes_those_before_it_back() {
        let folder = tempfile::tempdir().unwrap();
        let [old, new] = ["old", "new"].map(|name| folder.path().join(name));
        fs::write(&old, "before").unwrap();

        let mut files = FileSet::default();
        files.replace(&old, "after".to_owned()).unwrap();
        // Add the same path twice: the second creation finds an existing file, as if another process had just written it.
        files.create(&new, "first".to_owned(), Readers::Anybody);
        files.create(&new, "second".to_owned(), Readers::Anybody);
        let said = files.write().unwrap_err().lines().remove(0);

        assert!(said.contains("already exists"), "{said}");
        assert_eq!(fs::read_to_string(&old).unwrap(), "before");
        assert_eq!(names(folder.path()), ["old"]);
    }
}
