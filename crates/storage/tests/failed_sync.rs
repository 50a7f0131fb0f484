//! After a failed sync the system shows bytes that no later sync writes. A start must not take them for durable.
#![allow(clippy::unwrap_used)]

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use bytes::Bytes;
use ticketrail_storage::sim::{Fault, OpKind, SimDisk};
use ticketrail_storage::{
    Disk, DiskFile, DiskLock, Identity, Log, LogConfig, LogWriter, Record, identity,
};

const EIO: i32 = 5;
/// Batches below and above the size that is written past the page cache, and one that fills most of a segment.
const PAYLOADS: [usize; 3] = [1_000, 200 << 10, 700 << 10];

fn config() -> LogConfig {
    LogConfig {
        segment_bytes: 1 << 20,
        cache_bytes: 0,
        ..LogConfig::new(7, 1)
    }
}

fn open(disk: &SimDisk) -> (Log, LogWriter) {
    let (log, writer, _) = Log::open(Arc::new(disk.clone()), config()).unwrap();
    (log, writer)
}

fn record(index: u64, length: usize) -> Record {
    Record {
        group: 0,
        term: 1,
        index,
        payload: vec![index as u8 + 1; length].into(),
    }
}

/// Appends an entry. Returns whether it was confirmed.
fn append(log: &Log, writer: &mut LogWriter, record: Record) -> bool {
    let (told, answer) = std::sync::mpsc::channel();
    log.append(
        vec![record],
        Box::new(move |result| told.send(result.is_ok()).unwrap()),
    );
    assert!(writer.run_once());
    answer.recv().unwrap()
}

fn save_vote(log: &Log, writer: &mut LogWriter, vote: &'static [u8]) -> bool {
    let (told, answer) = std::sync::mpsc::channel();
    log.save_vote(
        Bytes::from_static(vote),
        Box::new(move |result| told.send(result.is_ok()).unwrap()),
    );
    assert!(writer.run_once());
    answer.recv().unwrap()
}

/// One of the next syncs of these files fails.
fn fail_sync(disk: &SimDisk, name_prefix: &str, skip: u64) {
    disk.add_fault(Fault {
        kind: OpKind::Sync,
        name_prefix: name_prefix.to_owned(),
        skip,
        count: 1,
        os_error: EIO,
    });
}

#[test]
fn entries_that_a_start_finds_survive_the_next_power_cut() {
    let mut found_unconfirmed = 0;
    for length in PAYLOADS {
        // With a few entries more, the sync that fails is that of a segment's end.
        for (before, skip) in [(0, 0), (1, 0), (3, 0), (3, 1), (4, 0), (5, 1)] {
            let disk = SimDisk::new(1);
            let (log, mut writer) = open(&disk);
            let mut confirmed = 0;
            while confirmed < before {
                assert!(append(&log, &mut writer, record(confirmed, length)));
                confirmed += 1;
            }
            fail_sync(&disk, "log-", skip);
            while append(&log, &mut writer, record(confirmed, length)) {
                confirmed += 1;
            }
            // The process is started again, on the same machine.
            drop((log, writer));
            disk.kill();
            let (log, mut writer) = open(&disk);
            let found = log.state().durable_index.map_or(0, |last| last + 1);
            assert!(found >= confirmed);
            found_unconfirmed += u64::from(found > confirmed);
            // What it confirms now stands behind what it found.
            assert!(append(&log, &mut writer, record(found, 10)));
            drop((log, writer));
            disk.crash(length as u64 + before);
            let (log, _writer) = open(&disk);
            assert_eq!(
                log.state().durable_index,
                Some(found),
                "{length} bytes after {before} entries"
            );
            for index in 0..found {
                assert_eq!(log.read(index).unwrap().unwrap(), record(index, length));
            }
        }
    }
    assert!(
        found_unconfirmed > 0,
        "void: no start found what had failed"
    );
}

#[test]
fn a_vote_that_a_start_finds_survives_the_next_power_cut() {
    for votes_before in 0..3 {
        let disk = SimDisk::new(1);
        let (log, mut writer) = open(&disk);
        for _ in 0..votes_before {
            assert!(save_vote(&log, &mut writer, b"for node 1"));
        }
        fail_sync(&disk, "vote", 0);
        assert!(!save_vote(&log, &mut writer, b"for node 2"));
        drop((log, writer));
        disk.kill();
        let (log, writer) = open(&disk);
        let found = log.state().vote;
        assert_eq!(found.as_deref(), Some(&b"for node 2"[..]), "void");
        drop((log, writer));
        disk.crash(votes_before);
        let (log, _writer) = open(&disk);
        assert_eq!(log.state().vote, found, "it could vote twice in a term");
    }
}

#[test]
fn a_format_that_is_raised_at_the_second_attempt_is_durable() {
    // The sync of the new file fails, or that of its name.
    for skip in 0..2 {
        let disk = SimDisk::new(1);
        let owner = Identity {
            cluster_id: 7,
            node_id: 1,
        };
        drop(identity::open_as(&disk, owner, 1, 2).unwrap());
        let (log, _writer) = open(&disk);
        let before = disk.unsynced_ops();
        fail_sync(&disk, "", skip);
        assert!(log.raise_format(2).is_err(), "void");
        log.raise_format(2).unwrap();
        assert!(disk.unsynced_ops() <= before, "sync {skip} had failed");
    }
}

#[test]
fn a_start_does_not_go_on_with_an_entry_that_the_system_forgot_meanwhile() {
    let disk = SimDisk::new(1);
    let (log, mut writer) = open(&disk);
    assert!(append(&log, &mut writer, record(0, 1_000)));
    fail_sync(&disk, "log-", 0);
    assert!(!append(&log, &mut writer, record(1, 1_000)));
    drop((log, writer));
    disk.kill();
    let forgetful = Forgetful {
        inner: disk.clone(),
        reads: Arc::default(),
    };
    let refused = Log::open(Arc::new(forgetful), config()).map(drop);
    let refused = format!("{refused:?}");
    assert!(refused.contains("start again"), "{refused}");
    disk.crash(1);
    let (log, _writer) = open(&disk);
    assert_eq!(log.read(0).unwrap().unwrap(), record(0, 1_000));
}

/// A disk, or a file of it, that shows the payload of entry 1 once: then the system has let go of its page.
struct Forgetful<T> {
    inner: T,
    reads: Arc<AtomicU32>,
}

impl Disk for Forgetful<SimDisk> {
    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        let (inner, reads) = (self.inner.open(name)?, Arc::clone(&self.reads));
        Ok(Arc::new(Forgetful { inner, reads }))
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        self.inner.create(name)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.inner.rename(from, to)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.inner.remove(name)
    }

    fn list(&self) -> io::Result<Vec<String>> {
        self.inner.list()
    }

    fn sync_dir(&self) -> io::Result<()> {
        self.inner.sync_dir()
    }

    fn lock(&self) -> io::Result<DiskLock> {
        self.inner.lock()
    }
}

impl DiskFile for Forgetful<Arc<dyn DiskFile>> {
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let read = self.inner.read_at(buf, offset)?;
        let payload = record(1, 1_000).payload;
        if let Some(at) = buf
            .windows(payload.len())
            .position(|some| *some == *payload)
            && self.reads.fetch_add(1, Ordering::Relaxed) > 0
        {
            buf[at..at + payload.len()].fill(0);
        }
        Ok(read)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.inner.write_at(bytes, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.inner.sync_data()
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.inner.set_len(len)
    }

    fn len(&self) -> io::Result<u64> {
        self.inner.len()
    }
}
