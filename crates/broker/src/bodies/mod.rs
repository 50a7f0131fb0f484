//! Fetches a message's bytes from the log entry that published it. For normal traffic that entry is still in memory (`recent`);
//! for a backlog it is read back from the disk (`cold`), or else from the archive (`archived`). Nothing here blocks a runtime thread on the disk.
//!
//! Start at [`Bodies`]. `throttle` limits how fast a backlog is read while `contention` finds that it delays publishes.
//! `text_search` finds the messages that contain a text. `batches` turns Kafka's record batches into messages.

mod archived;
mod batches;
mod cold;
mod contention;
mod recent;
mod text_search;
mod throttle;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ticketrail_core::exchange::Headers;
use ticketrail_core::{BodyRef, Grant, MessageHeaders, Offset, PartitionRun, Position, QueueId};
use ticketrail_proto::batch::UNPACKED_BYTES_MAX;
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::stored::{self, Bodies as EntryBodies, Items, StoredBody};
use ticketrail_raft::{ArchiveError, Replica};
use tokio::time::{Instant, timeout_at};

pub(crate) use self::archived::Archived;
pub(crate) use self::batches::with_records;
use self::cold::Cold;
pub(crate) use self::recent::RecentEntries;
pub(crate) use self::text_search::{Scanner, Scanners};
pub(crate) use self::throttle::{BacklogThrottle, Cost};
use crate::runtime::Enclose;

/// The cache size for decoded new entries that consumers get. The cache for entries from the disk has the same size.
pub(crate) const DELIVERED_BYTES_MAX: usize = 32 * 1024 * 1024;
/// The cache size for browsing a queue. The cache is separate, so that browsing does not evict what is being delivered.
pub(crate) const BROWSED_BYTES_MAX: usize = 8 * 1024 * 1024;
/// The key in the metadata of an `OVERLOADED` that is only about archived messages.
pub const ARCHIVE_KEY: &str = "archive";
/// The retry delay for a client whose read from the disk timed out.
const LATE_RETRY_AFTER: Duration = Duration::from_secs(1);

/// Finds the bytes of messages, in memory or on the disk.
pub(crate) struct Bodies {
    pub(crate) replica: Replica,
    recent: Arc<RecentEntries>,
    cold: Cold,
    archived: Arc<Archived>,
    /// The record batches that were last turned into messages.
    unpacked: Arc<RecentEntries<Position>>,
    pub(crate) scanners: Scanners,
}

/// The messages of an entry of the log.
#[derive(Clone)]
pub(crate) struct Entry {
    pub(crate) messages: Arc<EntryBodies>,
    /// Whether the entry was read from the disk.
    pub(crate) is_cold: bool,
    pub(crate) bytes: usize,
    /// Set if `messages` are only the records of the batch at this place in the entry.
    batch_place: Option<u32>,
    /// Whether the entry may have live messages that are not here, but in the archive.
    is_partial: bool,
}

/// Why a message was not read.
#[derive(Debug)]
pub(crate) enum NotRead {
    /// The disk has not answered yet.
    Late,
    /// The archive has failed. Even a missing object may come back, so no message is given up for this.
    Unavailable(ArchiveError),
    /// The message will never be readable.
    Unreadable(Unreadable),
}

/// A copy of a published message. The bytes are copied because a slice would keep the whole log entry in memory.
pub(crate) struct Copied {
    pub(crate) exchange: String,
    pub(crate) routing_key: String,
    pub(crate) message: Bytes,
}

/// The error for a message whose bytes should exist but cannot be read on this node.
#[derive(Debug)]
pub(crate) struct Unreadable {
    /// The index of the log entry that contains the message.
    pub(crate) index: u64,
    pub(crate) why: String,
}

/// Reads messages one by one. Caches the last log entry, since consecutive messages usually share an entry.
pub(crate) struct Browser<'a> {
    bodies: &'a Bodies,
    last: Option<(u64, Entry)>,
    /// The total size of the log entries read so far.
    bytes: usize,
    /// Whether any entry was read from the disk.
    is_cold: bool,
    /// The deadline for reads from the disk.
    until: Instant,
}

impl Bodies {
    /// Creates the reader. Its cache of entries read from the disk gets the same size limit as `recent`.
    pub(crate) fn new(
        replica: Replica,
        enclose: &Enclose,
        recent: Arc<RecentEntries>,
        archived: Arc<Archived>,
    ) -> Self {
        Self {
            archived,
            cold: Cold::new(replica.clone(), Arc::clone(enclose), recent.bytes_max()),
            unpacked: Arc::new(RecentEntries::new(recent.bytes_max() / 2)),
            scanners: Scanners::default(),
            replica,
            recent,
        }
    }

    /// Returns a reader for many messages, which waits for the disk no longer than `until`.
    pub(crate) fn browser(&self, until: Instant) -> Browser<'_> {
        Browser {
            bodies: self,
            last: None,
            bytes: 0,
            is_cold: false,
            until,
        }
    }

    /// Returns an entry with `count` messages from `body` on, if they are available without waiting.
    pub(crate) fn at_hand(&self, body: BodyRef, count: u32) -> Option<Entry> {
        let (at, entry) = (body.position, self.stored_at_hand(body, count)?);
        let Some((stream, batch)) = entry.messages.batch(at.place) else {
            return Some(entry);
        };
        self.unpacked.get(at).or_else(|| {
            let records = batches::unpack_small(&batch, batches::SMALL_BYTES_MAX)?;
            self.unpacked
                .keep_records(at, stream, &records, entry.is_cold)
                .ok()
        })
    }

    fn stored_at_hand(&self, body: BodyRef, count: u32) -> Option<Entry> {
        let index = body.position.index;
        if let Some(entry) = self.recent.get(index) {
            return Some(entry);
        }
        let Some(payload) = self.replica.cached_body(index) else {
            let local = self.cold.at_hand(index);
            if !self.replica.archiver().was_offloaded() {
                return local;
            }
            let local = local
                .map(Entry::of_archive)
                .filter(|it| it.has(body, count));
            return local.or_else(|| {
                self.archived
                    .at_hand(&self.archived.pack_of(index)?, body, count)
            });
        };
        // Decoding cannot fail, since it succeeded when the entry was applied.
        let entry = Entry::decode(payload, false).ok()?;
        self.recent.keep(index, entry.clone());
        Some(entry)
    }

    /// The entry that holds a grant's messages; `None` when none of them is in the queue any
    /// more: they were settled, or the queue was deleted or purged, since they were granted.
    pub(crate) async fn entry(
        &self,
        grant: &Grant,
        until: Instant,
    ) -> Result<Option<Entry>, NotRead> {
        match self.read(grant.body, grant.count, until).await {
            Err(_) if !self.any_is_live(grant) => Ok(None),
            read => read.map(Some),
        }
    }

    /// One message, copied; `None` when it is not in the queue any more.
    pub(crate) async fn message(
        &self,
        queue: QueueId,
        offset: Offset,
        body: BodyRef,
        until: Instant,
    ) -> Result<Option<Copied>, Problem> {
        let mut browser = self.browser(until);
        let stored = browser.message(queue, offset, body).await;
        let stored = stored.map_err(NotRead::into_problem)?;
        Ok(stored.map(Copied::of))
    }

    /// Returns one message of an entry; `None` if it has left the queue. The bytes of such a message may have been
    /// removed from the entry.
    pub(crate) fn pick<'a>(
        &self,
        entry: &'a EntryBodies,
        queue: QueueId,
        offset: Offset,
        body: BodyRef,
    ) -> Result<Option<StoredBody<'a>>, Problem> {
        let found = self.find(entry, queue, offset, body);
        found.map_err(Unreadable::into_problem)
    }

    fn find<'a>(
        &self,
        entry: &'a EntryBodies,
        queue: QueueId,
        offset: Offset,
        body: BodyRef,
    ) -> Result<Option<StoredBody<'a>>, Unreadable> {
        match entry.get(body.position.place, body.item) {
            Some(stored) => Ok(Some(stored)),
            None if !self.is_live(queue, offset) => Ok(None),
            None => Err(Unreadable {
                index: body.position.index,
                why: "no such message in the entry".to_owned(),
            }),
        }
    }

    /// Reads an entry with `count` messages from `body` on, from the disk or the archive if need be.
    pub(crate) async fn read(
        &self,
        body: BodyRef,
        count: u32,
        until: Instant,
    ) -> Result<Entry, NotRead> {
        let (at, entry) = (body.position, self.read_stored(body, count, until).await?);
        let Some((stream, batch)) = entry.messages.batch(at.place) else {
            return Ok(entry);
        };
        if let Some(unpacked) = self.at_hand(body, count) {
            return Ok(unpacked);
        }
        let (stream, is_cold, cache) =
            (stream.to_owned(), entry.is_cold, Arc::clone(&self.unpacked));
        // The job itself uses the cache. So it serves the jobs that queue behind it, and a caller that has given up and tries again.
        let unpacked = self.replica.unpack(batches::weight(&batch), move || {
            cache.get(at).map_or_else(
                || cache.keep_records(at, &stream, &batch.unpack(UNPACKED_BYTES_MAX)?, is_cold),
                Ok,
            )
        });
        let unpacked = Box::pin(timeout_at(until, unpacked))
            .await
            .ok()
            .and_then(Result::ok);
        unpacked
            .ok_or(NotRead::Late)?
            .map_err(|error| NotRead::unreadable(at.index, error))
    }

    /// Like [`Self::read`], without unpacking record batches.
    pub(crate) async fn read_stored(
        &self,
        body: BodyRef,
        count: u32,
        until: Instant,
    ) -> Result<Entry, NotRead> {
        if let Some(entry) = self.stored_at_hand(body, count) {
            return Ok(entry);
        }
        let index = body.position.index;
        let from_disk = async || {
            let read = timeout_at(until, self.cold.read(index)).await;
            let read = read.map_err(|_| NotRead::Late)?;
            read.map_err(|why| NotRead::Unreadable(Unreadable { index, why }))
        };
        let read = from_disk().await;
        // Asked only now, since the bodies may have left the disk during the read.
        if matches!(read, Err(NotRead::Late)) || !self.replica.archiver().was_offloaded() {
            return read;
        }
        let read = read.map(Entry::of_archive);
        if read.as_ref().is_ok_and(|entry| entry.has(body, count)) {
            return read;
        }
        let Some(pack) = self.archived.pack_of(index) else {
            // They may have come back since the entry was cached.
            self.cold.forget(index);
            return from_disk().await;
        };
        let archived = Box::pin(timeout_at(until, self.archived.read(&pack, body, count))).await;
        let late = |_| Err(ArchiveError::Bucket("it did not answer in time".to_owned()));
        let archived = archived
            .unwrap_or_else(late)
            .map_err(NotRead::Unavailable)?;
        archived.map_or(read, Ok)
    }

    /// Whether this node may have to ask the archive for the bodies of this entry.
    pub(crate) fn may_be_archived(&self, index: u64) -> bool {
        self.archived.pack_of(index).is_some()
    }

    pub(crate) fn is_live(&self, queue: QueueId, offset: Offset) -> bool {
        self.replica
            .with_state(|state| state.is_live(queue, offset))
    }

    /// Whether a stream still has all messages of a run. If not, their bytes may be gone.
    pub(crate) fn are_live(&self, stream: QueueId, run: PartitionRun) -> bool {
        let mut offsets = (0..run.count).map(|k| run.stream_offset.plus(k.into()));
        self.replica
            .with_state(|state| offsets.all(|offset| state.is_live(stream, offset)))
    }

    fn any_is_live(&self, grant: &Grant) -> bool {
        let offsets = (0..grant.count).map(|k| grant.first_offset.plus(u64::from(k)));
        self.replica.with_state(|state| {
            offsets
                .into_iter()
                .any(|offset| state.is_live(grant.queue, offset))
        })
    }
}

impl Copied {
    pub(crate) fn of(stored: StoredBody<'_>) -> Self {
        let (exchange, routing_key) = stored.published_to();
        Self {
            exchange,
            routing_key,
            message: Bytes::copy_from_slice(stored.message),
        }
    }
}

impl Entry {
    fn decode(payload: Bytes, is_cold: bool) -> Result<Self, String> {
        let bytes = payload.len();
        let messages = stored::decode_bodies(payload).map_err(|error| error.to_string())?;
        Ok(Self {
            messages: Arc::new(messages),
            is_cold,
            bytes,
            batch_place: None,
            is_partial: false,
        })
    }

    /// The encoded message, which must be in this entry.
    pub(crate) fn message(&self, body: BodyRef) -> Result<Bytes, NotRead> {
        let stored = self.messages.get(body.position.place, body.item);
        let missing = || NotRead::unreadable(body.position.index, "no such message in the entry");
        stored.map(|it| it.message.clone()).ok_or_else(missing)
    }

    /// Marks an entry that is in a pack.
    fn of_archive(self) -> Self {
        Self {
            is_partial: true,
            ..self
        }
    }

    /// Whether no other source has more of `count` messages from `body` on, given that this is of the right entry.
    pub(crate) fn has(&self, body: BodyRef, count: u32) -> bool {
        let (place, first_item) = (body.position.place, body.item);
        !self.is_partial
            || stored::has_items(
                &self.messages,
                Items {
                    place,
                    first_item,
                    count,
                },
            )
    }
}

impl Browser<'_> {
    /// A message as it was published; `None` when it is not in the queue any more.
    pub(crate) async fn message(
        &mut self,
        queue: QueueId,
        offset: Offset,
        body: BodyRef,
    ) -> Result<Option<StoredBody<'_>>, NotRead> {
        let index = body.position.index;
        if self
            .last
            .as_ref()
            .is_none_or(|(last, entry)| *last != index || !entry.covers(body, 1))
        {
            let entry = match self.bodies.read(body, 1, self.until).await {
                Err(_) if !self.bodies.is_live(queue, offset) => return Ok(None),
                read => read?,
            };
            self.bytes = self.bytes.saturating_add(entry.bytes);
            self.is_cold |= entry.is_cold;
            self.last = Some((index, entry));
        }
        let Some((_, entry)) = &self.last else {
            return Ok(None);
        };
        let found = self.bodies.find(&entry.messages, queue, offset, body);
        found.map_err(NotRead::Unreadable)
    }

    /// The headers of the message that was just read, in the form that exchanges match on.
    pub(crate) fn headers(&self, body: BodyRef) -> Headers {
        let entry = self.last.as_ref().map(|(_, entry)| &entry.messages);
        let headers = entry.map(|entry| entry.headers(body.position.place, body.item));
        headers.unwrap_or_default()
    }

    /// Whether any entry was read from the disk.
    pub(crate) fn is_cold(&self) -> bool {
        self.is_cold
    }

    /// The total size of the log entries read so far.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }
}

impl NotRead {
    pub(crate) fn unreadable(index: u64, why: impl ToString) -> Self {
        let why = why.to_string();
        Self::Unreadable(Unreadable { index, why })
    }

    /// Converts this into an error for a client.
    pub(crate) fn into_problem(self) -> Problem {
        match self {
            Self::Unreadable(unreadable) => unreadable.into_problem(),
            Self::Late => Problem::new(
                Reason::Overloaded,
                "the disk of this node did not read the messages in time; try again, or use another node",
            )
            .retry_after(LATE_RETRY_AFTER),
            Self::Unavailable(why) => {
                // The cause may name the bucket, which only administrators see.
                tracing::debug!(error = %why, "archived messages cannot be read");
                let message = match why {
                    ArchiveError::Missing(_) | ArchiveError::Damaged(_) => {
                        "these messages are in the archive, whose object for them is missing or damaged; an administrator can check it: ticketrail archive verify"
                    }
                    _ => "these messages are in the archive, which this node cannot read now; try again, and see `ticketrail archive status`",
                };
                let problem = Problem::new(Reason::Overloaded, message).with(ARCHIVE_KEY, "unavailable");
                problem.retry_after(LATE_RETRY_AFTER)
            }
        }
    }
}

impl Unreadable {
    /// Logs the failure on this node, and converts it into an error for a client.
    pub(crate) fn into_problem(self) -> Problem {
        let Self { index, why } = self;
        tracing::error!(
            index,
            error = %why,
            "a message's bytes cannot be read from the log"
        );
        Problem::new(
            Reason::Corrupt,
            format!(
                "the bytes of log entry {index} cannot be read on this node ({why}); use another node and replace this one's disk"
            ),
        )
    }
}
