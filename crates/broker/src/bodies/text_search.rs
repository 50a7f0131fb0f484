//! Finds the messages in the log that contain a search text.
//!
//! A scanner reads a short range of the log at a time on a blocking thread, and decodes only entries that have record batches or
//! whose raw bytes may match. It records
//! the result for every message in the range, whatever its queue. Entries never change, so the node keeps these results for the search's
//! next call. The log is therefore read only once, even if thousands of queues share its entries.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use ticketrail_core::{BodyRef, Position};
use ticketrail_proto::batch::UNPACKED_BYTES_MAX;
use ticketrail_proto::error::Problem;
use ticketrail_proto::stored::{
    Bodies, StoredBody, decode_bodies, decode_message, may_have_batches,
};
use ticketrail_raft::{Replica, Stretch};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, timeout_at};

use super::{Entry, NotRead, Unreadable};
use crate::input::limits::SEARCHES_MAX;
use crate::input::search_text::SearchText;
use crate::runtime::lock;

/// The size of one read. Scanning that much takes about 0.1 ms of CPU time.
const STRETCH_BYTES: usize = 128 << 10;
/// The maximum number of bitmap words plus matches that a scanner stores (about 2 MiB). Beyond that, it discards them and starts over.
const NOTES_MAX: usize = 65_536;
/// The retry delay for a search that found no free scanner.
const BUSY_RETRY_AFTER: Duration = Duration::from_secs(1);

/// The scanners of a node. Their number bounds the searches that run at once.
pub(crate) struct Scanners {
    places: Semaphore,
    /// The results of recent searches as (search text, results), oldest first.
    kept: Mutex<VecDeque<(String, Notes)>>,
}

/// Scans the log for the text of one search, and remembers the matches.
pub(crate) struct Scanner<'a> {
    scanners: &'a Scanners,
    replica: &'a Replica,
    text: Arc<SearchText>,
    notes: Notes,
    _place: SemaphorePermit<'a>,
}

#[derive(Default)]
struct Notes {
    /// A sparse bitmap of the scanned log entries. Entry `i` is bit `i % 64` of the word under the key `i / 64`.
    scanned: BTreeMap<u64, u64>,
    matches: BTreeSet<BodyRef>,
}

/// Entries that were scanned together, and their matches.
#[derive(Default)]
struct Scanned {
    indexes: Vec<u64>,
    matches: Vec<BodyRef>,
}

impl Default for Scanners {
    fn default() -> Self {
        Self {
            places: Semaphore::new(SEARCHES_MAX),
            kept: Mutex::default(),
        }
    }
}

impl Scanners {
    /// Acquires a scanner for one call of a search.
    ///
    /// # Errors
    /// `OVERLOADED` if no scanner becomes free before `until`.
    pub(crate) async fn take<'a>(
        &'a self,
        replica: &'a Replica,
        text: Arc<SearchText>,
        until: Instant,
    ) -> Result<Scanner<'a>, Problem> {
        let Ok(Ok(place)) = timeout_at(until, self.places.acquire()).await else {
            let what = format!("{SEARCHES_MAX} searches at a time");
            return Err(Problem::overloaded(what, BUSY_RETRY_AFTER));
        };
        let mut kept = lock(&self.kept);
        let known = kept.iter().position(|(of, _)| of == text.as_str());
        let notes = known.and_then(|at| kept.remove(at));
        Ok(Scanner {
            scanners: self,
            replica,
            text,
            notes: notes.map(|(_, notes)| notes).unwrap_or_default(),
            _place: place,
        })
    }

    /// The number of searches that run now.
    pub(crate) fn in_use(&self) -> usize {
        SEARCHES_MAX - self.places.available_permits()
    }
}

impl Scanner<'_> {
    /// Whether the log entry with this index has already been scanned.
    pub(crate) fn knows(&self, index: u64) -> bool {
        let word = self.notes.scanned.get(&(index / 64));
        word.is_some_and(|word| (word >> (index % 64)) & 1 == 1)
    }

    /// Finds the first match among `count` consecutive messages of `part`, or else of a scanned entry. Returns its position relative to `first`.
    pub(crate) fn first_match(
        &self,
        part: Option<&Entry>,
        first: BodyRef,
        count: u32,
    ) -> Option<u32> {
        if let Some(entry) = part {
            let mut window = Vec::new();
            return (0..count).find(|nth| {
                let stored = entry.messages.get(first.position.place, first.item + nth);
                stored.is_some_and(|stored| is_match(&self.text, stored, &mut window))
            });
        }
        let next = self.notes.matches.range(first..).next()?;
        let is_neighbour = next.position == first.position && next.item - first.item < count;
        is_neighbour.then(|| next.item - first.item)
    }

    /// Scans a log entry, and any following entries that the same disk read fetches.
    pub(crate) async fn scan(&mut self, index: u64, until: Instant) -> Result<(), NotRead> {
        let scanned = match self.replica.cached_body(index) {
            Some(payload) if may_have_batches(&payload) => {
                let text = Arc::clone(&self.text);
                let scan = self.replica.unpack(UNPACKED_BYTES_MAX, move || {
                    Scanned::of([(index, payload)], &text)
                });
                timeout_at(until, scan)
                    .await
                    .ok()
                    .and_then(Result::ok)
                    .ok_or(NotRead::Late)?
            }
            Some(payload) => Scanned::of([(index, payload)], &self.text),
            None => {
                let read = timeout_at(until, self.read(index)).await;
                read.map_err(|_| NotRead::Late)?
            }
        };
        let scanned = scanned.map_err(|why| NotRead::Unreadable(Unreadable { index, why }))?;
        let notes = &mut self.notes;
        if notes.scanned.len() + notes.matches.len() > NOTES_MAX {
            *notes = Notes::default();
        }
        for index in scanned.indexes {
            *notes.scanned.entry(index / 64).or_default() |= 1 << (index % 64);
        }
        notes.matches.extend(scanned.matches);
        Ok(())
    }

    /// Saves the scan results for the next call of the same search.
    pub(crate) fn keep(self) {
        let mut kept = lock(&self.scanners.kept);
        kept.push_back((self.text.as_str().to_owned(), self.notes));
        if kept.len() > SEARCHES_MAX {
            kept.pop_front();
        }
    }

    async fn read(&self, index: u64) -> Result<Scanned, String> {
        let stretch = self.replica.locate_bodies(index, STRETCH_BYTES);
        let stretch = stretch.filter(|stretch| stretch.indexes().next() == Some(index));
        let text = Arc::clone(&self.text);
        let scan = move |stretch: Stretch| {
            // The damage may be in a later entry of the stretch, so retry with the first entry alone.
            let records = stretch.read().or_else(|_| stretch.first_only().read());
            let records = records.map_err(|error| error.to_string())?.into_iter();
            Scanned::of(records.map(|record| (record.index, record.payload)), &text)
        };
        let stretch = stretch.ok_or("no file holds it")?;
        let read = self.replica.read_bodies(stretch, scan).await;
        read.unwrap_or_else(|error| Err(error.to_string()))
    }
}

impl Scanned {
    /// Scans entries for the text. Fails only if the first entry does not decode; a later corrupt entry is skipped until it is requested.
    fn of(
        entries: impl IntoIterator<Item = (u64, Bytes)>,
        text: &SearchText,
    ) -> Result<Self, String> {
        let (mut scanned, mut window) = (Self::default(), Vec::new());
        for (index, payload) in entries {
            if may_have_batches(&payload) || text.may_be_in(&payload, &mut window) {
                let bodies = match decode_bodies(payload) {
                    Ok(bodies) => bodies,
                    Err(error) if scanned.indexes.is_empty() => return Err(error.to_string()),
                    Err(_) => continue,
                };
                scanned.add(index, &bodies, text, &mut window);
                for (place, stream, batch) in bodies.batches() {
                    let records = batch
                        .unpack(UNPACKED_BYTES_MAX)
                        .and_then(|records| Bodies::of_records(place, stream, &records));
                    scanned.add(
                        index,
                        &records.map_err(|error| error.to_string())?,
                        text,
                        &mut window,
                    );
                }
            }
            scanned.indexes.push(index);
        }
        Ok(scanned)
    }

    fn add(&mut self, index: u64, bodies: &Bodies, text: &SearchText, window: &mut Vec<u8>) {
        for (place, item, stored) in bodies.iter() {
            if is_match(text, stored, window) {
                let position = Position { index, place };
                self.matches.push(BodyRef { position, item });
            }
        }
    }
}

fn is_match(text: &SearchText, stored: StoredBody<'_>, window: &mut Vec<u8>) -> bool {
    let mut has_needle = |bytes: &[u8]| text.may_be_in(bytes, window);
    if !has_needle(stored.message) && !has_needle(stored.routing_key.as_bytes()) {
        return false;
    }
    let (_, routing_key) = stored.published_to();
    // Treat a message that does not decode as a match, so that the search counts it as unreadable when it tries to show it.
    let message = decode_message(stored.message.clone()).ok();
    message.is_none_or(|message| text.find(&routing_key, &message).is_some())
}
