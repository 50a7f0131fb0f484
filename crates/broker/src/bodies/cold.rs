//! Reads log entries that are no longer in memory. Background threads read and decode one *piece* (a contiguous part of a file) at a time
//! into a separate cache, so that reading a backlog does not evict new entries.
//!
//! A request for an entry shortly after a cached piece counts as sequential, and reads a larger piece each time. At the largest size, the
//! next piece is read while the current one is in use. This needs no state per reader, so read-ahead works for any number of readers,
//! even stateless calls. With too many readers, pieces are evicted before the next request, and reads become small again.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::Shared;
use ticketrail_raft::{Replica, Stretch};

use super::Entry;
use crate::runtime::{Enclose, lock};

/// The smallest and the largest size of a disk read with read-ahead.
const PIECE_BYTES_MIN: usize = 32 << 10;
const PIECE_BYTES_MAX: usize = 512 << 10;
/// The factor by which each sequential read is larger than the previous one.
const PIECE_GROWTH: usize = 4;
/// A reader that skips more than about this many bytes gets no read-ahead.
const GAP_BYTES_MAX: u64 = 128 << 10;
/// The approximate memory overhead of a decoded entry, excluding its payload.
const ENTRY_BYTES: usize = 512;

/// The result of a disk read: the entries before the first unreadable one, or an error if the very first entry is unreadable.
type Read = Result<Arc<[Entry]>, String>;

/// Reads entries from the disk, with read-ahead, and caches them.
pub(super) struct Cold {
    replica: Replica,
    enclose: Enclose,
    pieces: Mutex<Pieces>,
}

/// The cached pieces and the reads in progress. All callers that want an entry wait for the same read.
#[derive(Default)]
struct Pieces {
    by_entry: BTreeMap<u64, Arc<Piece>>,
    oldest_first: VecDeque<Arc<Piece>>,
    bytes: usize,
    bytes_max: usize,
}

/// The log entries that a single disk read fetches.
struct Piece {
    /// The indexes of its entries, ascending; at least one.
    indexes: Vec<u64>,
    /// The bytes that this piece counts towards the cache limit.
    bytes: usize,
    /// The size limit that was requested for this read.
    asked_bytes: usize,
    is_entered: AtomicBool,
    read: Shared<oneshot::Receiver<Read>>,
}

impl Cold {
    pub(super) fn new(replica: Replica, enclose: Enclose, bytes_max: usize) -> Self {
        let pieces = Mutex::new(Pieces {
            bytes_max,
            ..Pieces::default()
        });
        Self {
            replica,
            enclose,
            pieces,
        }
    }

    /// Returns an entry if it has already been read.
    pub(super) fn at_hand(&self, index: u64) -> Option<Entry> {
        let piece = lock(&self.pieces).by_entry.get(&index).cloned()?;
        let entries = piece.read.clone().now_or_never()?.ok()?.ok()?;
        self.take(&piece, &entries, index)
    }

    /// Drops an entry from the cache.
    pub(super) fn forget(&self, index: u64) {
        let mut pieces = lock(&self.pieces);
        if let Some(piece) = pieces.by_entry.get(&index).cloned() {
            pieces.forget(&piece);
        }
    }

    /// Reads an entry, however long the disk takes. The read continues if the caller gives up, so a retry can use it.
    pub(super) async fn read(&self, index: u64) -> Result<Entry, String> {
        loop {
            let piece = self.piece_with(index).ok_or("no file holds it")?;
            let read = piece.read.clone().await;
            let read = read.unwrap_or_else(|_| Err("its read was interrupted".to_owned()));
            if let Ok(entries) = &read
                && let Some(entry) = self.take(&piece, entries, index)
            {
                return Ok(entry);
            }
            // The failure may be due to another entry in the piece. Evict the piece and retry from this entry, unless it was the first.
            lock(&self.pieces).forget(&piece);
            if piece.indexes.first() == Some(&index) {
                return Err(read.err().unwrap_or_default());
            }
        }
    }

    fn piece_with(&self, index: u64) -> Option<Arc<Piece>> {
        let asked_bytes = {
            let pieces = lock(&self.pieces);
            if let Some(piece) = pieces.by_entry.get(&index) {
                return Some(Arc::clone(piece));
            }
            pieces.bytes_to_ask(index)
        };
        let stretch = self.replica.locate_bodies(index, asked_bytes)?;
        let is_there = stretch.indexes().next() == Some(index);
        is_there.then(|| self.begin(stretch, asked_bytes))
    }

    fn take(&self, piece: &Piece, entries: &[Entry], index: u64) -> Option<Entry> {
        let entry = entries.get(piece.indexes.binary_search(&index).ok()?)?;
        if piece.asked_bytes == PIECE_BYTES_MAX
            && !piece.is_entered.swap(true, Ordering::Relaxed)
            && let Some(last) = piece.indexes.last()
            && let Some(next) = self.replica.locate_bodies(last + 1, PIECE_BYTES_MAX)
            // Do not read ahead into a very large entry; it is read only on request.
            && next.bytes() <= 2 * PIECE_BYTES_MAX
        {
            self.begin(next, PIECE_BYTES_MAX);
        }
        Some(entry.clone())
    }

    /// Starts reading a range of the log, unless a cached piece already contains its first entry.
    fn begin(&self, stretch: Stretch, asked_bytes: usize) -> Arc<Piece> {
        let indexes: Vec<u64> = stretch.indexes().collect();
        let mut pieces = lock(&self.pieces);
        if let Some(known) = indexes.first().and_then(|first| pieces.by_entry.get(first)) {
            return Arc::clone(known);
        }
        let (mut done, read) = oneshot::channel();
        let piece = Arc::new(Piece {
            bytes: stretch.bytes() + indexes.len() * ENTRY_BYTES,
            indexes,
            asked_bytes,
            is_entered: AtomicBool::new(false),
            read: read.shared(),
        });
        pieces.keep(&piece);
        drop(pieces);
        let replica = self.replica.clone();
        // The read task ends as soon as neither the cache nor a reader holds the piece.
        let task = async move {
            let read = tokio::select! {
                biased;
                () = done.cancellation() => return,
                read = replica.read_bodies(stretch, read_and_decode) => read,
            };
            drop(done.send(read.unwrap_or_else(|error| Err(error.to_string()))));
        };
        tokio::spawn((self.enclose)(task.boxed()));
        piece
    }
}

/// Reads and decodes entries, blocking the thread. An error in an entry after the first is only reported when that entry is requested.
fn read_and_decode(stretch: Stretch) -> Read {
    let records = stretch.read().or_else(|_| stretch.first_only().read());
    let mut entries = Vec::new();
    for record in records.map_err(|error| error.to_string())? {
        match Entry::decode(record.payload, true) {
            Ok(entry) => entries.push(entry),
            Err(why) if entries.is_empty() => return Err(why),
            Err(_) => break,
        }
    }
    Ok(entries.into())
}

impl Pieces {
    /// How many bytes to read when this entry is requested; 0: that entry alone.
    fn bytes_to_ask(&self, index: u64) -> usize {
        let Some((before, piece)) = self.by_entry.range(..index).next_back() else {
            return 0;
        };
        // Estimate the gap's size from the average entry size of the preceding piece.
        let ends = piece.indexes.first().zip(piece.indexes.last());
        let span = ends.map_or(1, |(first, last)| last - first + 1);
        let gap_bytes = (index - before - 1).saturating_mul(piece.bytes as u64) / span;
        match gap_bytes <= GAP_BYTES_MAX {
            true => (piece.asked_bytes * PIECE_GROWTH).clamp(PIECE_BYTES_MIN, PIECE_BYTES_MAX),
            false => 0,
        }
    }

    /// Caches a piece. Even one that is larger than the whole cache stays until the next one comes.
    fn keep(&mut self, piece: &Arc<Piece>) {
        while self.bytes + piece.bytes > self.bytes_max
            && let Some(oldest) = self.oldest_first.front().cloned()
        {
            self.forget(&oldest);
        }
        for index in &piece.indexes {
            self.by_entry
                .entry(*index)
                .or_insert_with(|| Arc::clone(piece));
        }
        self.bytes += piece.bytes;
        self.oldest_first.push_back(Arc::clone(piece));
    }

    fn forget(&mut self, piece: &Arc<Piece>) {
        let is_it = |other: &Arc<Piece>| Arc::ptr_eq(other, piece);
        let Some(at) = self.oldest_first.iter().position(is_it) else {
            return;
        };
        self.oldest_first.remove(at);
        self.bytes -= piece.bytes;
        for index in &piece.indexes {
            if self.by_entry.get(index).is_some_and(is_it) {
                self.by_entry.remove(index);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates requests for these entries of 1 KiB each. Returns (number of disk reads, total KiB read).
    fn reads(wanted: impl Iterator<Item = u64>) -> (usize, usize) {
        let mut pieces = Pieces {
            bytes_max: 8 << 20,
            ..Pieces::default()
        };
        let (mut reads, mut kib) = (0, 0);
        for index in wanted {
            if pieces.by_entry.contains_key(&index) {
                continue;
            }
            let asked_bytes = pieces.bytes_to_ask(index);
            let entries = (asked_bytes >> 10).max(1);
            pieces.keep(&Arc::new(Piece {
                indexes: (index..).take(entries).collect(),
                bytes: entries << 10,
                asked_bytes,
                is_entered: AtomicBool::new(false),
                read: oneshot::channel().1.shared(),
            }));
            assert!(pieces.by_entry.len() << 10 <= pieces.bytes_max);
            (reads, kib) = (reads + 1, kib + entries);
        }
        (reads, kib)
    }

    #[test]
    fn readers_at_several_places_are_each_read_ahead_for() {
        let (alone, _) = reads(0..10_000);
        assert_eq!(alone, 23);
        let by_turns = (0..10_000).flat_map(|k| [k, 900_000 + k, 50_000 + k]);
        assert_eq!(reads(by_turns).0, 3 * alone);
    }

    #[test]
    fn nothing_is_read_ahead_for_who_jumps() {
        assert_eq!(reads((0..100).map(|k| k * 1_000)), (100, 100));
    }
}
