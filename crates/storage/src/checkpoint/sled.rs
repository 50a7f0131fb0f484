//! The checkpoint store backed by sled. No other module uses sled.
//!
//! It uses one tree, one writer, and one atomic flush per write. It uses neither merge operators, nor flushes in the background,
//! which abort the process on an error, nor batches, which leave each emptied leaf in memory and on disk for ever. Panics inside sled become errors.

use std::io;
use std::mem::ManuallyDrop;
use std::path::Path;
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;

use super::panics::caught;
use super::rows::{self, Tally};
use super::{Changes, CheckpointError, CheckpointStore};

/// Rows per leaf. A leaf is rewritten whole when one row changes. Compared with sled's default of 1,024, a checkpoint of 100,000
/// queues costs a third if 100 of them changed, and 1.3 times as much if 10,000 did.
const LEAF_FANOUT: usize = 256;
/// The size of sled's cache (its default is 512 MiB). Regardless of this size, every written leaf stays in memory, at 200 bytes per row.
/// Reopening the database would free that memory, but each open runs `sync` for the whole machine.
const CACHE_BYTES: usize = 32 << 20;
/// Never. With `None`, each dropped iterator flushes, also inside `open`. If that fails, sled hides the error and the next flush hangs.
const FLUSH_EVERY_MS: Option<usize> = Some(usize::MAX);
const META_KEY: &[u8] = b"m";
/// Rows live under this prefix, so that no key of the caller can be the meta's.
const ROW_PREFIX: u8 = b'r';
/// How long an open waits for a lock that an earlier handle of this process has not let go.
const LOCK_WAIT_MAX: Duration = Duration::from_secs(5);
/// How long closing is waited for.
const CLOSE_WAIT_MAX: Duration = Duration::from_secs(5);
const LOCK_POLL: Duration = Duration::from_millis(5);
/// How many rows `clear` removes between two flushes.
const CLEARED_ROWS_MAX: usize = 4_096;

/// A checkpoint store backed by a sled database in one folder.
pub struct SledCheckpoint {
    db: Option<sled::Db<LEAF_FANOUT>>,
    /// A write began and has not come to its end.
    is_unfinished: bool,
}

impl SledCheckpoint {
    /// Opens or creates the folder.
    ///
    /// # Errors
    /// Whatever sled says, panics included: then set the folder aside and rebuild.
    pub fn open(folder: &Path) -> Result<Self, CheckpointError> {
        let config = sled::Config::new()
            .path(folder)
            .cache_capacity_bytes(CACHE_BYTES)
            // Much of a checkpoint is digests, which do not compress. The default of 3 takes long to find that out.
            .zstd_compression_level(1)
            .flush_every_ms(FLUSH_EVERY_MS);
        let db = open_when_free(&config)?;
        let checkpoint = Self {
            db: Some(db),
            is_unfinished: false,
        };
        checkpoint.load_meta()?;
        Ok(checkpoint)
    }

    fn db(&self) -> &sled::Db<LEAF_FANOUT> {
        self.db
            .as_ref()
            .expect("the database is only taken out by drop")
    }

    fn stored_meta(&self) -> Result<Option<sled::InlineArray>, CheckpointError> {
        guarded("read", || self.db().get(META_KEY))
    }

    /// Stores or removes a value, and returns the one before. The change is not on disk before the next flush.
    fn set(
        &self,
        key: &[u8],
        value: Option<&[u8]>,
    ) -> Result<Option<sled::InlineArray>, CheckpointError> {
        guarded("write", || match value {
            Some(value) => self.db().insert(key, value),
            None => self.db().remove(key),
        })
    }

    /// Writes everything that was set since the last flush, atomically.
    fn flush(&self) -> Result<(), CheckpointError> {
        guarded("flush", || self.db().flush().map(|_| ()))
    }

    fn remove_some_rows(&self) -> Result<bool, CheckpointError> {
        let keys: Vec<_> = guarded("read", || {
            let keys = self.db().scan_prefix([ROW_PREFIX]).keys();
            keys.take(CLEARED_ROWS_MAX).collect()
        })?;
        for key in &keys {
            self.set(key, None)?;
        }
        self.flush()?;
        Ok(!keys.is_empty())
    }
}

impl CheckpointStore for SledCheckpoint {
    fn load_meta(&self) -> Result<Option<Bytes>, CheckpointError> {
        self.stored_meta()?
            .map(|stored| Ok(rows::unseal_meta(&stored)?.1))
            .transpose()
    }

    fn for_each_row(&self, visit: &mut dyn FnMut(&[u8], &[u8])) -> Result<(), CheckpointError> {
        let meta = self.stored_meta()?;
        let mut tally = Tally::default();
        let mut iterator = self.db().scan_prefix([ROW_PREFIX]);
        // The visitor runs outside the guard: its panics are not the store's.
        while let Some((key, stored)) = guarded("read", || iterator.next().transpose())? {
            let key = key.get(1..).unwrap_or_default();
            tally.add(key, &stored);
            visit(key, rows::unseal(key, &stored)?);
        }
        rows::check_tally(meta.as_deref(), tally)
    }

    fn write(&mut self, changes: &Changes, meta: Bytes) -> Result<(), CheckpointError> {
        self.is_unfinished = true;
        // The metadata is missing until the end: if a step fails, the store is still flushed on close, and that partial write must fail its check.
        let mut tally = rows::tally_of(self.set(META_KEY, None)?.as_deref())?;
        for (key, value) in changes.iter() {
            let stored = value.map(|value| rows::seal(key, value));
            if let Some(old) = self.set(&[&[ROW_PREFIX], key].concat(), stored.as_deref())? {
                tally.remove(key, &old);
            }
            if let Some(stored) = &stored {
                tally.add(key, stored);
            }
        }
        self.set(META_KEY, Some(&rows::seal_meta(tally, &meta)))?;
        self.flush()?;
        self.is_unfinished = false;
        Ok(())
    }

    fn clear(&mut self) -> Result<(), CheckpointError> {
        // Remove the metadata first: rows left behind by a crash then fail the tally check, and are never mistaken for a valid state.
        self.is_unfinished = true;
        self.set(META_KEY, None)?;
        self.flush()?;
        while self.remove_some_rows()? {}
        self.is_unfinished = false;
        Ok(())
    }
}

impl Drop for SledCheckpoint {
    fn drop(&mut self) {
        let Some(db) = self.db.take() else { return };
        let db = ManuallyDrop::new(db);
        let (closing, closed) = mpsc::sync_channel::<()>(0);
        let work = move || {
            // Ignore an error: all completed writes are already flushed.
            drop(guarded("close", || close(db)));
            drop(closing);
        };
        // Close on another thread, because a flush hangs after a failed one. The folder then stays locked, which the next open reports.
        let waiting = thread::Builder::new().name("sled-closing".to_owned());
        drop(waiting.spawn(work));
        if !self.is_unfinished {
            // No message is ever sent: this returns when sled has closed, or at the timeout.
            let _ = closed.recv_timeout(CLOSE_WAIT_MAX);
        }
    }
}

/// Dropping sled's last handle flushes, and aborts the process if that fails. So a database that has failed stays open,
/// and a healthy one is dropped only when nothing is left to write.
fn close(db: ManuallyDrop<sled::Db<LEAF_FANOUT>>) -> io::Result<()> {
    // Ask before and after: sled can forget an error once, and a flush does not report a leaf that it could not move.
    db.check_error()?;
    while db.flush()?.objects_flushed > 0 {}
    db.check_error()?;
    drop(ManuallyDrop::into_inner(db));
    Ok(())
}

/// Opens sled, retrying while the folder is locked. A recently dropped handle may still hold the lock, since its thread is not joined.
fn open_when_free(config: &sled::Config) -> Result<sled::Db<LEAF_FANOUT>, CheckpointError> {
    let deadline = Instant::now() + LOCK_WAIT_MAX;
    loop {
        match guarded("open", || config.open::<LEAF_FANOUT>()) {
            Err(CheckpointError::Io { source, .. })
                if source.kind() == io::ErrorKind::WouldBlock && Instant::now() < deadline =>
            {
                thread::sleep(LOCK_POLL);
            }
            opened => return opened,
        }
    }
}

fn guarded<T>(
    operation: &'static str,
    act: impl FnOnce() -> io::Result<T>,
) -> Result<T, CheckpointError> {
    match caught(act) {
        Ok(Ok(value)) => Ok(value),
        Ok(Err(source)) => Err(CheckpointError::Io { operation, source }),
        Err(panic) => {
            let text = panic.downcast_ref::<String>().cloned();
            let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
            Err(CheckpointError::Panicked {
                operation,
                message: text.unwrap_or_else(|| "no message".to_owned()),
            })
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;

    use rustix::process::{Resource, getrlimit, setrlimit};

    use super::*;
    use crate::checkpoint::{conformance, set_aside};

    #[test]
    fn it_conforms() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("checkpoint");
        conformance::run(|| Box::new(SledCheckpoint::open(&path).unwrap()));
    }

    /// Bit flips to try per file. A one-off run with 1,000 made 4,012 damaged folders; none returned a wrong row or crashed the process.
    const FLIPS_PER_FILE: usize = 10;

    /// The files of a closed checkpoint.
    fn files(folder: &Path) -> Vec<std::path::PathBuf> {
        let mut found = Vec::new();
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                found.extend(files(&path));
            } else {
                found.push(path);
            }
        }
        found.sort();
        found
    }

    fn copy_as_if_killed(from: &Path, to: &Path) {
        for file in files(from) {
            let copy = to.join(file.strip_prefix(from).unwrap());
            std::fs::create_dir_all(copy.parent().unwrap()).unwrap();
            std::fs::copy(file, copy).unwrap();
        }
    }

    fn rows() -> Vec<(Vec<u8>, Vec<u8>)> {
        let row = |key| (vec![key], vec![key; 50]);
        (1..200).map(row).collect()
    }

    fn write_rows(checkpoint: &mut SledCheckpoint) {
        let changes = rows().into_iter().map(|(key, value)| (key, Some(value)));
        checkpoint
            .write(&changes.collect(), Bytes::from_static(b"meta"))
            .unwrap();
    }

    fn filled(path: &Path) -> Vec<(Vec<u8>, Vec<u8>)> {
        write_rows(&mut SledCheckpoint::open(path).unwrap());
        rows()
    }

    type Content = (Option<Bytes>, Vec<(Vec<u8>, Vec<u8>)>);

    /// Opens the checkpoint at `path` and reads all its contents.
    fn read_all(path: &Path) -> Result<Content, CheckpointError> {
        // Each damaged database keeps its files open.
        let mut files = getrlimit(Resource::Nofile);
        files.current = files.maximum;
        let _ = setrlimit(Resource::Nofile, files);
        let checkpoint = SledCheckpoint::open(path)?;
        let mut rows = Vec::new();
        checkpoint.for_each_row(&mut |key, value| rows.push((key.to_vec(), value.to_vec())))?;
        Ok((checkpoint.load_meta()?, rows))
    }

    #[test]
    fn a_folder_that_is_garbage_cut_or_flipped_is_an_error_or_empty_never_wrong() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("checkpoint");
        let rows = filled(&path);
        let originals: Vec<_> = files(&path)
            .into_iter()
            .map(|file| (file.clone(), std::fs::read(&file).unwrap()))
            .collect();
        let (mut errors, mut unharmed, mut empty) = (0, 0, 0);
        for (file, bytes) in &originals {
            let damages = [
                vec![0xa5; bytes.len()],
                bytes[..bytes.len() / 2].to_vec(),
                Vec::new(),
            ];
            let flips = (0..FLIPS_PER_FILE).map(|at| {
                let mut flipped = bytes.clone();
                let position = at * bytes.len() / FLIPS_PER_FILE;
                if let Some(byte) = flipped.get_mut(position) {
                    *byte ^= 1 << (at % 8);
                }
                flipped
            });
            let damages = damages.into_iter().chain(flips);
            for damage in damages.filter(|damage| damage != bytes) {
                std::fs::write(file, damage).unwrap();
                match read_all(&path) {
                    Err(_) => errors += 1,
                    Ok((None, found)) => {
                        assert!(found.is_empty());
                        empty += 1;
                    }
                    Ok((Some(meta), found)) => {
                        assert_eq!((meta, found), (Bytes::from_static(b"meta"), rows.clone()));
                        unharmed += 1;
                    }
                }
                std::fs::remove_dir_all(&path).unwrap();
                for (file, bytes) in &originals {
                    std::fs::create_dir_all(file.parent().unwrap()).unwrap();
                    std::fs::write(file, bytes).unwrap();
                }
            }
        }
        println!("{errors} refused, {empty} empty, {unharmed} unharmed");
        assert!(errors > 0);
        assert_eq!(read_all(&path).unwrap().1, rows);
    }

    /// Each flush moves leaves from the end of a file into its gaps, and so reads them.
    #[test]
    fn a_damaged_leaf_in_a_file_with_gaps_is_an_error_and_no_hang() {
        const ROWS: u32 = 10_000;
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("checkpoint");
        let mut checkpoint = SledCheckpoint::open(&path).unwrap();
        let key = |number: u32| number.to_be_bytes().to_vec();
        for half in [0..ROWS / 2, ROWS / 2..ROWS] {
            let rows = half.map(|number| (key(number), Some(vec![1])));
            checkpoint.write(&rows.collect(), Bytes::new()).unwrap();
        }
        let removed = (0..ROWS / 2).map(|number| (key(number), None::<Bytes>));
        checkpoint.write(&removed.collect(), Bytes::new()).unwrap();

        let mut errors = 0;
        for tenth in 5..10 {
            let killed = folder.path().join(format!("killed-{tenth}"));
            copy_as_if_killed(&path, &killed);
            let leaves = files(&killed.join("slabs")).into_iter();
            let largest = leaves.max_by_key(|file| file.metadata().unwrap().len());
            let largest = largest.unwrap();
            let mut bytes = std::fs::read(&largest).unwrap();
            let position = bytes.len() * tenth / 10;
            bytes[position] ^= 1;
            std::fs::write(largest, bytes).unwrap();

            let (sender, result) = mpsc::channel();
            thread::spawn(move || sender.send(read_all(&killed)));
            match result.recv_timeout(Duration::from_secs(60)).unwrap() {
                Ok((_, rows)) => assert_eq!(rows.len(), ROWS as usize / 2),
                Err(_) => errors += 1,
            }
        }
        assert!(errors > 0);
    }

    #[test]
    fn a_part_of_a_write_is_not_there_before_its_flush_and_never_taken_for_a_state() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("checkpoint");
        let rows = filled(&path);
        let checkpoint = SledCheckpoint::open(&path).unwrap();
        checkpoint.set(META_KEY, None).unwrap();
        let new = rows::seal(&[1], b"new");
        checkpoint.set(&[ROW_PREFIX, 1], Some(&new)).unwrap();

        let killed = folder.path().join("killed");
        copy_as_if_killed(&path, &killed);
        let whole = (Some(Bytes::from_static(b"meta")), rows);
        assert_eq!(read_all(&killed).unwrap(), whole);
        drop(checkpoint);
        let read = read_all(&path);
        assert!(
            matches!(read, Err(CheckpointError::Damaged { .. })),
            "{read:?}"
        );
    }

    /// The environment variable that passes the checkpoint folder to a child process, which writes to it and then aborts.
    const DIES_AFTER_A_WRITE: &str = "TICKETRAIL_TEST_DIES_AFTER_A_WRITE";

    #[test]
    fn a_write_outlives_the_process_that_dies_right_behind_it() {
        if let Some(path) = std::env::var_os(DIES_AFTER_A_WRITE) {
            let mut checkpoint = SledCheckpoint::open(Path::new(&path)).unwrap();
            write_rows(&mut checkpoint);
            // Abort without running destructors, since dropping the store would flush it.
            std::process::abort();
        }
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("checkpoint");
        let this = thread::current().name().unwrap().to_owned();
        let died = std::process::Command::new(std::env::current_exe().unwrap())
            .args(["--exact", &this])
            .env(DIES_AFTER_A_WRITE, &path)
            .output()
            .unwrap();
        assert_eq!(died.status.signal(), Some(libc::SIGABRT), "{died:?}");
        let expected = (Some(Bytes::from_static(b"meta")), rows());
        assert_eq!(read_all(&path).unwrap(), expected);
    }

    #[test]
    fn removed_rows_leave_no_leaves_behind() {
        const ROWS: u32 = 1_000;
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("checkpoint");
        let key = |number: u32| number.to_be_bytes().to_vec();
        let mut checkpoint = SledCheckpoint::open(&path).unwrap();
        // Like the ids of queues and of audit entries, keys only grow.
        for first in (ROWS..=20 * ROWS).step_by(ROWS as usize) {
            let removed = (first - ROWS..first).map(|number| (key(number), None));
            let added = (first..first + ROWS).map(|number| (key(number), Some(vec![1])));
            let changes = removed.chain(added).collect();
            checkpoint.write(&changes, Bytes::new()).unwrap();
        }
        drop(checkpoint);

        let checkpoint = SledCheckpoint::open(&path).unwrap();
        let mut rows = 0;
        checkpoint.for_each_row(&mut |_, _| rows += 1).unwrap();
        let leaves_read = checkpoint.db().stats().cache.cache_misses;
        assert_eq!(rows, ROWS);
        assert!(leaves_read <= 10, "{leaves_read}");
    }

    #[test]
    fn a_folder_set_aside_makes_way_for_a_new_one() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("checkpoint");
        for _ in 0..6 {
            filled(&path);
            assert!(set_aside(&path).unwrap().exists());
            assert!(!path.exists());
        }
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 4);
    }
}
