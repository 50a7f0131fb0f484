//! What the log's bytes look like.
//!
//! A segment is a header sector followed by batches, each starting on a sector:
//!
//! ```text
//! batch  = magic crc kind body_bytes epoch offset sequence mark(epoch offset) committed purged(index term) start vote_seq count
//! record = crc payload_bytes kind group epoch term index payload
//! ```
//!
//! Every checksum is a CRC-32C seeded with cluster, node and segment epoch, over every other byte of the header or record: bytes
//! that a recycled segment still holds from its earlier life, or that came from another node, never pass. A batch header also names
//! its own place and the position that the last completed sync had reached: the *mark* by which recovery tells a torn tail from damage.

use super::footer::FooterEntry;
use super::{LogPosition, Record};
use crate::disk::AlignedBytes;
use crate::header::{Identity, u32_at, u64_at};

/// Batches start on multiples of this, so that no write shares a sector with an earlier one.
pub(crate) const ALIGN_BYTES: u64 = 512;
/// Length of a batch header.
pub(crate) const BATCH_HEADER_BYTES: usize = 112;
/// Length of a record without its payload.
pub(crate) const RECORD_HEADER_BYTES: usize = 40;

const BATCH_MAGIC: u32 = u32::from_le_bytes(*b"TRB1");
const NONE: u64 = u64::MAX;

/// A place in the log's files, in the order in which they are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Position {
    pub(crate) epoch: u64,
    pub(crate) offset: u64,
}

/// The kinds of batches, each with the code that is stored on disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BatchKind {
    /// A batch of records. It may have none if only the watermarks in its header changed.
    Data = 0,
    /// An empty batch, written when the log is idle. The synced position in its header proves that the previous batch was synced.
    Marker = 1,
    /// The index footer, the last batch of a segment.
    Seal = 2,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct BatchHeader {
    pub(crate) kind: BatchKind,
    pub(crate) body_bytes: u32,
    pub(crate) position: Position,
    pub(crate) sequence: u64,
    pub(crate) mark: Position,
    pub(crate) record_count: u32,
    pub(crate) watermarks: Watermarks,
}

/// Log state that is repeated in every batch header, so that no old batch has to be kept to recover it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Watermarks {
    pub(crate) committed: Option<u64>,
    pub(crate) purged: Option<LogPosition>,
    /// First index that the log must still hold; `None` when it holds none and nothing was purged.
    pub(crate) start_index: Option<u64>,
    pub(crate) vote_sequence: u64,
}

/// The kinds of records, each with the code that is stored on disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RecordKind {
    Entry = 1,
    /// Everything from this index on is no longer in the log.
    Truncate = 2,
    /// The index of the segment (see `footer`); only in a `Seal` batch. Code 3 was a footer that no release wrote.
    Footer = 4,
}

/// A record as it lies in a batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FoundRecord {
    pub(crate) kind: RecordKind,
    pub(crate) group: u32,
    pub(crate) term: u64,
    pub(crate) index: u64,
    /// Where the record starts in the bytes that were parsed.
    pub(crate) start: usize,
    /// The record's length, including its header.
    pub(crate) length: usize,
}

impl FoundRecord {
    /// The footer entry for this record. `base` is the segment offset at which the parsed bytes begin.
    pub(crate) fn entry(&self, base: u64) -> FooterEntry {
        FooterEntry {
            index: self.index,
            term: self.term,
            offset: (base + self.start as u64) as u32,
            length: self.length as u32,
        }
    }

    pub(crate) fn payload_range(&self) -> std::ops::Range<usize> {
        self.start + RECORD_HEADER_BYTES..self.start + self.length
    }
}

/// Seed of every checksum in a segment.
pub(crate) fn seed(owner: Identity, epoch: u64) -> u32 {
    let mut bytes = [0; 32];
    bytes[..16].copy_from_slice(&owner.cluster_id.to_le_bytes());
    bytes[16..24].copy_from_slice(&owner.node_id.to_le_bytes());
    bytes[24..].copy_from_slice(&epoch.to_le_bytes());
    crc32c::crc32c(&bytes)
}

pub(crate) fn align_up(bytes: u64) -> u64 {
    bytes.div_ceil(ALIGN_BYTES) * ALIGN_BYTES
}

/// The bytes that a batch with a body of `body_bytes` takes in a segment, including header and padding.
pub(crate) fn batch_bytes(body_bytes: u64) -> u64 {
    align_up(BATCH_HEADER_BYTES as u64 + body_bytes)
}

/// The size of a segment's final batch (its seal) if that holds a footer of `footer_bytes`.
pub(crate) fn seal_bytes(footer_bytes: usize) -> u64 {
    batch_bytes((RECORD_HEADER_BYTES + footer_bytes) as u64)
}

/// Appends a standalone record to `bytes`, as body segments store them: outside any batch, with group 0 and term 0.
pub(crate) fn write_record(
    bytes: &mut Vec<u8>,
    crc_seed: u32,
    epoch: u64,
    kind: RecordKind,
    index: u64,
    payload: &[u8],
) {
    let head = RecordHead {
        group: 0,
        term: 0,
        index,
    };
    bytes.extend_from_slice(&record_header(crc_seed, epoch, kind, head, payload));
    bytes.extend_from_slice(payload);
}

struct RecordHead {
    group: u32,
    term: u64,
    index: u64,
}

fn record_header(
    crc_seed: u32,
    epoch: u64,
    kind: RecordKind,
    of: RecordHead,
    payload: &[u8],
) -> [u8; RECORD_HEADER_BYTES] {
    let mut head = [0; RECORD_HEADER_BYTES];
    head[4..8].copy_from_slice(&(payload.len() as u32).to_le_bytes());
    head[8..12].copy_from_slice(&(kind as u32).to_le_bytes());
    head[12..16].copy_from_slice(&of.group.to_le_bytes());
    head[16..24].copy_from_slice(&epoch.to_le_bytes());
    head[24..32].copy_from_slice(&of.term.to_le_bytes());
    head[32..40].copy_from_slice(&of.index.to_le_bytes());
    let crc = crc32c::crc32c_append(crc32c::crc32c_append(crc_seed, &head[4..]), payload);
    head[..4].copy_from_slice(&crc.to_le_bytes());
    head
}

/// Builds one batch in a reused buffer.
#[derive(Default)]
pub(crate) struct BatchBuilder {
    bytes: AlignedBytes,
    record_count: u32,
}

impl BatchBuilder {
    pub(crate) fn is_empty(&self) -> bool {
        self.record_count == 0
    }

    pub(crate) fn body_bytes(&self) -> u64 {
        self.bytes.len().saturating_sub(BATCH_HEADER_BYTES) as u64
    }

    /// Adds a record; returns its place relative to the start of the batch.
    pub(crate) fn push(
        &mut self,
        crc_seed: u32,
        epoch: u64,
        kind: RecordKind,
        record: &Record,
    ) -> usize {
        if self.bytes.is_empty() {
            self.bytes.resize(BATCH_HEADER_BYTES);
        }
        let start = self.bytes.len();
        let head = RecordHead {
            group: record.group,
            term: record.term,
            index: record.index,
        };
        let head = record_header(crc_seed, epoch, kind, head, &record.payload);
        self.bytes.extend_from_slice(&head);
        self.bytes.extend_from_slice(&record.payload);
        self.record_count += 1;
        start
    }

    /// Fills in the size and record count of `header`, passes the encoded batch to `write`, and resets the builder.
    pub(crate) fn finish<T>(
        &mut self,
        crc_seed: u32,
        mut header: BatchHeader,
        write: impl FnOnce(&[u8]) -> T,
    ) -> T {
        if self.bytes.is_empty() {
            self.bytes.resize(BATCH_HEADER_BYTES);
        }
        header.body_bytes = self.body_bytes() as u32;
        header.record_count = self.record_count;
        let head = encode_header(crc_seed, &header);
        self.bytes[..BATCH_HEADER_BYTES].copy_from_slice(&head);
        self.bytes
            .resize(align_up(self.bytes.len() as u64) as usize);
        let result = write(&self.bytes);
        self.bytes.resize(0);
        self.record_count = 0;
        result
    }
}

fn encode_header(crc_seed: u32, header: &BatchHeader) -> [u8; BATCH_HEADER_BYTES] {
    let watermarks = &header.watermarks;
    let mut bytes = [0; BATCH_HEADER_BYTES];
    bytes[..4].copy_from_slice(&BATCH_MAGIC.to_le_bytes());
    bytes[8..12].copy_from_slice(&(header.kind as u32).to_le_bytes());
    bytes[12..16].copy_from_slice(&header.body_bytes.to_le_bytes());
    let numbers = [
        header.position.epoch,
        header.position.offset,
        header.sequence,
        header.mark.epoch,
        header.mark.offset,
        watermarks.committed.unwrap_or(NONE),
        watermarks.purged.map_or(NONE, |purged| purged.index),
        watermarks.purged.map_or(NONE, |purged| purged.term),
        watermarks.start_index.unwrap_or(NONE),
        watermarks.vote_sequence,
        u64::from(header.record_count),
    ];
    for (slot, number) in numbers.iter().enumerate() {
        bytes[16 + slot * 8..24 + slot * 8].copy_from_slice(&number.to_le_bytes());
    }
    let crc = crc32c::crc32c_append(crc_seed, &bytes[8..]);
    bytes[4..8].copy_from_slice(&crc.to_le_bytes());
    bytes
}

/// Decodes the header of a batch that should lie at offset `at` of a segment. Returns `None` unless it is intact, of this
/// epoch, and names that offset.
pub(crate) fn decode_header(
    crc_seed: u32,
    epoch: u64,
    batch: &[u8],
    at: u64,
) -> Option<BatchHeader> {
    let bytes = batch.get(..BATCH_HEADER_BYTES)?;
    if u32_at(bytes, 0) != BATCH_MAGIC
        || crc32c::crc32c_append(crc_seed, &bytes[8..]) != u32_at(bytes, 4)
    {
        return None;
    }
    let kind = match u32_at(bytes, 8) {
        0 => BatchKind::Data,
        1 => BatchKind::Marker,
        2 => BatchKind::Seal,
        _ => return None,
    };
    let number = |slot: usize| u64_at(bytes, 16 + slot * 8);
    let optional = |slot: usize| Some(number(slot)).filter(|number| *number != NONE);
    let header = BatchHeader {
        kind,
        body_bytes: u32_at(bytes, 12),
        position: Position {
            epoch: number(0),
            offset: number(1),
        },
        sequence: number(2),
        mark: Position {
            epoch: number(3),
            offset: number(4),
        },
        record_count: number(10) as u32,
        watermarks: Watermarks {
            committed: optional(5),
            purged: optional(6).map(|index| LogPosition {
                index,
                term: number(7),
            }),
            start_index: optional(8),
            vote_sequence: number(9),
        },
    };
    (header.position == Position { epoch, offset: at } && header.mark <= header.position)
        .then_some(header)
}

/// Whether the bytes at `at` begin like a batch of this epoch, intact or not.
pub(crate) fn looks_like_a_batch(epoch: u64, segment: &[u8], at: u64) -> bool {
    let head = segment.get(at as usize..at as usize + BATCH_HEADER_BYTES);
    head.is_some_and(|head| u32_at(head, 0) == BATCH_MAGIC && u64_at(head, 16) == epoch)
}

/// Decodes the batch at offset `at` of a segment, with all its records; `None` if the header or any record is invalid.
pub(crate) fn decode_batch(
    crc_seed: u32,
    epoch: u64,
    batch: &[u8],
    at: u64,
) -> Option<(BatchHeader, Vec<FoundRecord>)> {
    let header = decode_header(crc_seed, epoch, batch, at)?;
    let mut next = BATCH_HEADER_BYTES;
    let end = next + header.body_bytes as usize;
    let mut records = Vec::with_capacity(header.record_count.min(1 << 16) as usize);
    while next < end {
        let record = decode_record(crc_seed, epoch, batch.get(..end)?, next)?;
        next += record.length;
        records.push(record);
    }
    (records.len() == header.record_count as usize).then_some((header, records))
}

/// The record at `at`; `None` unless it is whole and of this epoch.
pub(crate) fn decode_record(
    crc_seed: u32,
    epoch: u64,
    bytes: &[u8],
    at: usize,
) -> Option<FoundRecord> {
    let head = bytes.get(at..at + RECORD_HEADER_BYTES)?;
    let length = RECORD_HEADER_BYTES + u32_at(head, 4) as usize;
    let whole = bytes.get(at..at + length)?;
    if crc32c::crc32c_append(crc_seed, &whole[4..]) != u32_at(whole, 0) || u64_at(head, 16) != epoch
    {
        return None;
    }
    Some(FoundRecord {
        kind: record_kind(u32_at(head, 8))?,
        group: u32_at(head, 12),
        term: u64_at(head, 24),
        index: u64_at(head, 32),
        start: at,
        length,
    })
}

fn record_kind(code: u32) -> Option<RecordKind> {
    match code {
        1 => Some(RecordKind::Entry),
        2 => Some(RecordKind::Truncate),
        4 => Some(RecordKind::Footer),
        _ => None,
    }
}
