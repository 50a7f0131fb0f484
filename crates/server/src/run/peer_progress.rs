//! The file `past` in the data folder. It stores the folder's fingerprint (`folder_fingerprint`), the entries that the other members
//! are known to have acknowledged, and which absent members the cluster stopped waiting for.
//!
//! The file is overwritten in place and not synced. Stale content is still valid, and if it is unreadable, the node asks its peers.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, JoinHandle};
use std::time::UNIX_EPOCH;

use prost::Message;
use ticketrail_core::digest;
use ticketrail_proto::peer::PastRecord;
use ticketrail_raft::{Past, Replica};

use super::folder_fingerprint;
use crate::config::ServerConfig;
use crate::limits;

const FILE: &str = "past";

/// Reads the file `past`. Call this before anything else changes the data folder. If the folder's fingerprint does not match, its `seal`
/// file is removed at once, since later writes would erase the evidence of the mismatch.
pub(super) fn read(config: &ServerConfig, cluster_id: u128) -> Past {
    let (folder, path) = (&config.data_dir, config.data_dir.join(FILE));
    let mut past = Past {
        catch_up: config.catch_up,
        trust_disk: config.trust_disk == Some(true),
        wait_max: config
            .trust_disk
            .is_none()
            .then_some(limits::VOTERS_WAIT_MAX),
        started_at: UNIX_EPOCH.elapsed().unwrap_or_default(),
        accept_loss: config.accept_loss,
        ..Past::default()
    };
    // The file is missing if the folder is new, or comes from a release that did not write it.
    if !path.exists() {
        return past;
    }
    let record = fs::read(&path)
        .ok()
        .and_then(|bytes| decode(&bytes, cluster_id))
        .unwrap_or_default();
    past.doubt = folder_fingerprint::doubt(folder, &path, record.fingerprint.as_ref());
    past.acknowledged = record.acknowledged;
    past.absences = record.absences;
    if past.doubt.is_some() {
        // Ignore errors: `ProgressKeeper` retries the removal, and reports a failure.
        let _ = folder_fingerprint::remove(folder);
    }
    past
}

/// Keeps the file `past` up to date from a background thread, and writes it one last time when dropped.
pub(super) struct ProgressKeeper {
    stop: mpsc::SyncSender<()>,
    thread: Option<JoinHandle<()>>,
}

impl ProgressKeeper {
    pub(super) fn start(folder: &Path, cluster_id: u128, replica: Replica) -> io::Result<Self> {
        let mut writer = Writer {
            folder: folder.to_owned(),
            cluster_id,
            replica,
            file: None,
            written: None,
            has_failed: false,
        };
        // Write once before the node serves, so that the fingerprint is stored even if the process is killed right away.
        writer.run_once();
        let (stop, stopped) = mpsc::sync_channel(1);
        let thread = thread::Builder::new()
            .name("past".to_owned())
            .spawn(move || {
                while stopped.recv_timeout(limits::PAST_WRITE_EVERY)
                    == Err(RecvTimeoutError::Timeout)
                {
                    writer.run_once();
                }
                writer.run_once();
            })?;
        Ok(Self {
            stop,
            thread: Some(thread),
        })
    }
}

impl Drop for ProgressKeeper {
    fn drop(&mut self) {
        // An error means that the writer has already ended.
        let _ = self.stop.send(());
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

struct Writer {
    folder: PathBuf,
    cluster_id: u128,
    replica: Replica,
    file: Option<File>,
    written: Option<PastRecord>,
    has_failed: bool,
}

impl Writer {
    fn run_once(&mut self) {
        let written = self.write();
        if let (Err(error), false) = (&written, self.has_failed) {
            tracing::warn!(%error, "the file `{FILE}` cannot be written; it is tried again");
        }
        self.has_failed = written.is_err();
    }

    fn write(&mut self) -> io::Result<()> {
        let path = self.folder.join(FILE);
        let is_verified = self.replica.is_disk_verified();
        if !is_verified {
            folder_fingerprint::remove(&self.folder)?;
        }
        let file = match &self.file {
            Some(file) => file,
            None => {
                let file = File::options()
                    .write(true)
                    .create(true)
                    .truncate(false)
                    .open(&path)?;
                // Make the file's name durable: without the file, the folder would be mistaken for one from an older release.
                File::open(&self.folder)?.sync_all()?;
                self.file.insert(file)
            }
        };
        let fingerprint = match self
            .written
            .as_ref()
            .and_then(|written| written.fingerprint.clone())
        {
            _ if !is_verified => None,
            Some(fingerprint) => Some(fingerprint),
            None => Some(folder_fingerprint::make(&self.folder, &path)?),
        };
        let record = PastRecord {
            fingerprint,
            acknowledged: self.replica.acknowledged(),
            absences: self.replica.absences(),
        };
        if self.written.as_ref() != Some(&record) {
            file.write_all_at(&encode(&record, self.cluster_id), 0)?;
            self.written = Some(record);
        }
        Ok(())
    }
}

/// Encodes a checksum (seeded with the cluster id), the length and the record. In the file, leftovers of an older, longer record may follow.
fn encode(record: &PastRecord, cluster_id: u128) -> Vec<u8> {
    let bytes = record.encode_length_delimited_to_vec();
    [
        &digest::bytes(cluster_id as u64, &bytes).to_le_bytes(),
        &bytes[..],
    ]
    .concat()
}

fn decode(bytes: &[u8], cluster_id: u128) -> Option<PastRecord> {
    let (checksum, all) = bytes.split_first_chunk()?;
    let mut rest = all;
    let record = PastRecord::decode_length_delimited(&mut rest).ok()?;
    let found = digest::bytes(cluster_id as u64, &all[..all.len() - rest.len()]);
    (found == u64::from_le_bytes(*checksum)).then_some(record)
}

#[cfg(test)]
mod tests {
    use ticketrail_proto::peer::Acknowledged;

    use super::*;

    #[test]
    fn a_record_that_is_damaged_or_of_another_cluster_accuses_nobody() {
        let acknowledged = vec![Acknowledged {
            node_id: 2,
            term: 3,
            index: 40,
            committed_index: 39,
        }];
        let record = PastRecord {
            acknowledged,
            ..PastRecord::default()
        };
        let bytes = encode(&record, 7);
        assert_eq!(decode(&[&bytes[..], b"older"].concat(), 7), Some(record));
        assert_eq!(decode(&bytes, 8), None);
        for place in 0..bytes.len() {
            let mut damaged = bytes.clone();
            damaged[place] ^= 1;
            assert_eq!(decode(&damaged, 7), None);
        }
    }
}
