//! Small files that are replaced as a whole.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

/// Creates or replaces the file `name` in `folder`, and blocks until that is durable. A crash leaves either the old content or the new.
///
/// Two writes of the same file must not overlap, since they share a temporary file.
pub fn write_small_file(folder: &Path, name: &str, content: &[u8]) -> io::Result<()> {
    let unfinished = folder.join(format!("{name}-unfinished"));
    let mut file = File::create(&unfinished)?;
    file.write_all(content)?;
    file.sync_all()?;
    // Closed first, so that one free file descriptor is enough.
    drop(file);
    fs::rename(unfinished, folder.join(name))?;
    File::open(folder)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_replaced_as_a_whole_or_not_at_all() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        let content = || fs::read_to_string(folder.join("note")).unwrap();
        write_small_file(folder, "note", b"the first").unwrap();
        fs::write(folder.join("note-unfinished"), "left by a crash").unwrap();
        write_small_file(folder, "note", b"second").unwrap();
        assert_eq!(content(), "second");
        assert_eq!(fs::read_dir(folder).unwrap().count(), 1);

        fs::create_dir(folder.join("note-unfinished")).unwrap();
        write_small_file(folder, "note", b"third").unwrap_err();
        assert_eq!(content(), "second");
    }
}
