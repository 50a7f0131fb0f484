//! Kafka's record batches, in its format 2. A batch is stored as its producer sent it, so this is a stored format, too.
//! It is *thinned* once records are removed from its stream. The others keep their items, which are their offsets from its first one.
//!
//! [`Batch`] reads the header, `compression` unpacks the rest, and `records` reads that. `message` converts between records and our
//! messages, and `writer` makes a batch of messages.

mod compression;
mod message;
mod records;
#[cfg(test)]
mod tests;
mod writer;

use bytes::{BufMut as _, Bytes};

pub use self::message::{key_of, value_of};
pub use self::records::{Record, Records};
pub use self::writer::{BatchWriter, write_marker};

/// The most that any batch may unpack to. It can never be lowered, since stored batches must stay readable.
pub const UNPACKED_BYTES_MAX: usize = 64 << 20;

// Where the fields of the header begin.
const LENGTH: usize = 8;
const LEADER_EPOCH: usize = 12;
const MAGIC: usize = 16;
const CRC: usize = 17;
const ATTRIBUTES: usize = 21;
const LAST_OFFSET_DELTA: usize = 23;
const BASE_TIME: usize = 27;
const MAX_TIME: usize = 35;
const PRODUCER_ID: usize = 43;
const PRODUCER_EPOCH: usize = 51;
const BASE_SEQUENCE: usize = 53;
const COUNT: usize = 57;
const HEADER_BYTES: usize = 61;

// The bits of the attributes.
const CODEC: u16 = 0b111;
const APPEND_TIME: u16 = 1 << 3;
const TRANSACTIONAL: u16 = 1 << 4;
const CONTROL: u16 = 1 << 5;

/// A record batch whose header is whole and consistent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Batch(Bytes);

/// The fields by which an idempotent producer's batch is recognised.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchProducer {
    /// The producer's id.
    pub id: u64,
    /// Its epoch.
    pub epoch: u16,
    /// The sequence of the first record.
    pub first_sequence: u32,
}

/// What is wrong with a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BatchError {
    /// It was damaged on its way.
    #[error("the record batch fails its checksum")]
    Checksum,
    /// It has a format of Kafka before 0.11.
    #[error(
        "the records have format {0}; configure the client for Kafka 0.11 or later, which has format 2"
    )]
    Format(u8),
    /// Its codec is unknown.
    #[error("the record batch has the unknown compression type {0}; use gzip, snappy, lz4 or zstd")]
    Codec(u16),
    /// It unpacks to more than these bytes.
    #[error("the record batch unpacks to more than {0} bytes; lower the producer's `batch.size`")]
    TooLarge(usize),
    /// It contradicts itself.
    #[error("the record batch is malformed: {0}")]
    Malformed(&'static str),
}

impl Batch {
    /// Checks the header of exactly one batch, but not its checksum.
    ///
    /// # Errors
    /// The first thing that is wrong.
    pub fn new(bytes: Bytes) -> Result<Self, BatchError> {
        if let Some(magic) = bytes.get(MAGIC).filter(|magic| **magic != 2) {
            return Err(BatchError::Format(*magic));
        }
        require(bytes.len() >= HEADER_BYTES, "it ends within its header")?;
        let batch = Self(bytes);
        let length = u32::from_be_bytes(batch.field(LENGTH)) as usize;
        require(
            length == batch.0.len() - LEADER_EPOCH,
            "a partition must get exactly one batch, of the length that it states",
        )?;
        Ok(batch)
    }

    /// Checks the checksum and the header of a batch that a producer has sent. Returns the producer, if that is idempotent.
    ///
    /// # Errors
    /// The first thing that is wrong.
    pub fn check(&self) -> Result<Option<BatchProducer>, BatchError> {
        if u32::from_be_bytes(self.field(CRC)) != crc32c::crc32c(&self.0[ATTRIBUTES..]) {
            return Err(BatchError::Checksum);
        }
        require(
            self.attributes() & !(CODEC | APPEND_TIME | TRANSACTIONAL) == 0,
            "it has attributes that only a broker may set",
        )?;
        require(
            self.count() > 0 && !self.is_thinned(),
            "its count of records does not fit its last offset",
        )?;
        let Ok(id) = i64::from_be_bytes(self.field(PRODUCER_ID)).try_into() else {
            return Ok(None);
        };
        let epoch = i16::from_be_bytes(self.field(PRODUCER_EPOCH)).try_into();
        match (
            epoch,
            i32::from_be_bytes(self.field(BASE_SEQUENCE)).try_into(),
        ) {
            (Ok(epoch), Ok(first_sequence)) => Ok(Some(BatchProducer {
                id,
                epoch,
                first_sequence,
            })),
            _ => Err(BatchError::Malformed(
                "it has a producer id, but no epoch or no sequence",
            )),
        }
    }

    /// The batch as it is stored.
    #[must_use]
    pub fn bytes(&self) -> &Bytes {
        &self.0
    }

    /// The number of records that the header states.
    #[must_use]
    pub fn count(&self) -> u32 {
        u32::from_be_bytes(self.field(COUNT))
    }

    /// The number of offsets from its first one to its last record.
    #[must_use]
    pub fn offsets(&self) -> u32 {
        u32::from_be_bytes(self.field(LAST_OFFSET_DELTA)).wrapping_add(1)
    }

    /// Whether some of these offsets have no record.
    #[must_use]
    pub fn is_thinned(&self) -> bool {
        self.count() != self.offsets()
    }

    /// Whether its producer has sent it as part of a transaction.
    #[must_use]
    pub fn is_transactional(&self) -> bool {
        self.attributes() & TRANSACTIONAL != 0
    }

    /// Whether the records are compressed.
    #[must_use]
    pub fn is_compressed(&self) -> bool {
        self.attributes() & CODEC != 0
    }

    /// Unpacks the records. That takes no time unless they are compressed.
    ///
    /// # Errors
    /// They are damaged, or larger than `bytes_max`.
    pub fn unpack(&self, bytes_max: usize) -> Result<Records, BatchError> {
        let time = |at| i64::from_be_bytes(self.field(at));
        Ok(Records {
            bytes: compression::unpack(
                self.attributes() & CODEC,
                self.0.slice(HEADER_BYTES..),
                bytes_max,
            )?,
            count: self.count(),
            offsets: self.offsets(),
            base_time_ms: time(BASE_TIME),
            append_time_ms: (self.attributes() & APPEND_TIME != 0).then(|| time(MAX_TIME)),
        })
    }

    /// A copy in which this time takes the place of the producer's times.
    #[must_use]
    pub fn with_append_time(&self, time_ms: i64) -> Self {
        let mut bytes = self.0.to_vec();
        (&mut bytes[ATTRIBUTES..]).put_u16(self.attributes() | APPEND_TIME);
        (&mut bytes[MAX_TIME..]).put_i64(time_ms);
        seal(&mut bytes);
        Self(bytes.into())
    }

    /// A copy with only the `wanted` ones of its `records`, each as it was, and with the same codec. `None` if there is none.
    ///
    /// # Errors
    /// The records are malformed.
    pub fn thinned(
        &self,
        records: &Records,
        mut wanted: impl FnMut(u32) -> bool,
    ) -> Result<Option<Self>, BatchError> {
        let (mut kept, mut count, mut last, mut max_time_ms) = (Vec::new(), 0, None, i64::MIN);
        records.each(|record| {
            if wanted(record.item) {
                kept.put_slice(record.encoded);
                (count, last) = (count + 1, Some(record.item));
                max_time_ms = max_time_ms.max(record.time_ms);
            }
        })?;
        let Some(last) = last.filter(|_| count < self.count()) else {
            return Ok(last.map(|_| self.clone()));
        };
        let mut bytes = self.0[..HEADER_BYTES].to_vec();
        (&mut bytes[LAST_OFFSET_DELTA..]).put_u32(last);
        (&mut bytes[MAX_TIME..]).put_i64(max_time_ms);
        (&mut bytes[COUNT..]).put_u32(count);
        compression::pack(self.attributes() & CODEC, &kept, &mut bytes)
            .expect("writing to memory cannot fail");
        seal(&mut bytes);
        Ok(Some(Self(bytes.into())))
    }

    /// Writes the batch for a consumer. The checksum covers neither the offset nor the leader's epoch.
    pub fn write_at(&self, first_offset: u64, leader_epoch: i32, out: &mut Vec<u8>) {
        out.put_u64(first_offset);
        out.put_slice(&self.0[LENGTH..LEADER_EPOCH]);
        out.put_i32(leader_epoch);
        out.put_slice(&self.0[MAGIC..]);
    }

    fn attributes(&self) -> u16 {
        u16::from_be_bytes(self.field(ATTRIBUTES))
    }

    fn field<const N: usize>(&self, at: usize) -> [u8; N] {
        *self.0[at..]
            .first_chunk()
            .expect("`new` has checked the header's length")
    }
}

/// Sets the length and the checksum of a batch.
fn seal(batch: &mut [u8]) {
    let (length, crc) = (
        batch.len() - LEADER_EPOCH,
        crc32c::crc32c(&batch[ATTRIBUTES..]),
    );
    (&mut batch[LENGTH..]).put_u32(length as u32);
    (&mut batch[CRC..]).put_u32(crc);
}

fn require(holds: bool, otherwise: &'static str) -> Result<(), BatchError> {
    holds.then_some(()).ok_or(BatchError::Malformed(otherwise))
}
