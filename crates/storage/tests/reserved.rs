//! Segments that are only reserved while batches are large, in a real folder.
#![allow(clippy::unwrap_used)]

use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use ticketrail_storage::{Disk, Log, LogConfig, OsDisk, Record};

const SEGMENT_BYTES: u64 = 2 << 20;
const LARGE: usize = 300 << 10;

fn config() -> LogConfig {
    LogConfig {
        segment_bytes: SEGMENT_BYTES,
        cache_bytes: 0,
        ..LogConfig::new(7, 1)
    }
}

/// Appends an entry that is a batch by itself, and remembers it.
fn append(log: &Log, written: &mut Vec<Bytes>, bytes: usize) {
    let index = written.len() as u64;
    let payload = Bytes::from(vec![index as u8 | 1; bytes]);
    written.push(payload.clone());
    let record = Record {
        group: 0,
        term: 1,
        index,
        payload,
    };
    let (told, hear) = mpsc::channel();
    let done = Box::new(move |result| told.send(result).unwrap());
    log.append(vec![record], done);
    hear.recv().unwrap().unwrap();
}

/// The reserved bytes of the newest segment, which is the one made ahead unless the next is being made.
fn reserved_bytes(disk: &OsDisk) -> u64 {
    let is_segment = |name: &String| name.starts_with("log-0");
    let newest = disk.list().unwrap().into_iter().rfind(is_segment).unwrap();
    let ranges = disk.open(&newest).unwrap().reserved_ranges(0);
    ranges.iter().map(|range| range.end - range.start).sum()
}

fn can_reserve(disk: &OsDisk) -> bool {
    let can = disk.create("probe").unwrap().reserve(4_096).unwrap();
    disk.remove("probe").unwrap();
    can
}

#[test]
#[ignore = "needs ext4 or XFS"]
fn zeros_are_written_ahead_of_small_batches_only_and_over_no_entry() {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let disk = OsDisk::new(folder.path()).unwrap();
    assert!(
        can_reserve(&disk),
        "the target folder is on neither ext4 nor XFS"
    );
    let (log, writer, _) = Log::open(Arc::new(disk.clone()), config()).unwrap();
    let writer = thread::spawn(move || writer.run());
    let mut written = Vec::new();
    for _ in 0..2 {
        while written.is_empty() || reserved_bytes(&disk) < SEGMENT_BYTES / 2 {
            append(&log, &mut written, LARGE);
            assert!(written.len() < 1_000, "no segment was only reserved");
        }
        // So that the active segment is a reserved one: the zeros must spare the entries in it.
        (0..7).for_each(|_| append(&log, &mut written, LARGE));
        (0..100).for_each(|_| append(&log, &mut written, 700));
        let limit = Instant::now() + Duration::from_secs(20);
        while reserved_bytes(&disk) > 0 {
            assert!(Instant::now() < limit, "the zeros were not written");
            thread::sleep(Duration::from_millis(10));
        }
    }
    log.close();
    writer.join().unwrap().unwrap();
    drop(log);

    let (log, _writer, recovery) = Log::open(Arc::new(disk), config()).unwrap();
    assert!(recovery.cut.is_empty());
    let found = log.read_range(0..u64::MAX, usize::MAX).unwrap();
    assert!(found.iter().map(|record| &record.payload).eq(&written));
}
