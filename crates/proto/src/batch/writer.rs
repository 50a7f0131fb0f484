//! Writes our messages as a record batch, without compression.

use bytes::BufMut as _;
use prost::encoding::{encode_varint, encoded_len_varint};

use super::message::{headers_of, key_of, value_of};
use super::{BatchProducer, CONTROL, HEADER_BYTES, TRANSACTIONAL, seal};
use crate::v1;

/// The control record that aborts a transaction: a key of 4 zeros, a value of 6, and no headers.
const ABORT_RECORD: [u8; 17] = [32, 0, 0, 0, 8, 0, 0, 0, 0, 12, 0, 0, 0, 0, 0, 0, 0];
/// Leaves room for the records that follow, within the 31 bits that Kafka's clients read.
const OFFSET_DELTA_MAX: u32 = 1 << 30;

/// A batch that is being appended to a buffer. Each call must get the same buffer.
#[derive(Debug)]
pub struct BatchWriter {
    /// Where the batch begins in the buffer.
    start: usize,
    first_offset: u64,
    leader_epoch: i32,
    /// The offset that the next record gets, counted from the first.
    offsets: u32,
    last_offset_delta: Option<u32>,
    count: u32,
    /// The first and the greatest time.
    times: Option<(i64, i64)>,
}

impl BatchWriter {
    /// Begins a batch at an offset.
    pub fn new(first_offset: u64, out: &mut Vec<u8>) -> Self {
        let start = out.len();
        out.put_bytes(0, HEADER_BYTES);
        Self {
            start,
            first_offset,
            leader_epoch: -1,
            offsets: 0,
            last_offset_delta: None,
            count: 0,
            times: None,
        }
    }

    /// Gives the batch a leader epoch.
    #[must_use]
    pub fn in_epoch(self, leader_epoch: i32) -> Self {
        Self {
            leader_epoch,
            ..self
        }
    }

    /// Adds a message at the next offset, unless the buffer would grow beyond `len_max`. Returns whether it did.
    pub fn push(
        &mut self,
        message: &v1::Message,
        time_ms: i64,
        len_max: usize,
        out: &mut Vec<u8>,
    ) -> bool {
        let (base_time, max_time) = self.times.unwrap_or((time_ms, time_ms));
        let headers = headers_of(message);
        let (key, value) = (nullable(key_of(message)), nullable(value_of(message)));
        let number = |number: i64| (number, &[][..]);
        // After its length, a record is numbers, each of which may have bytes behind it. The first is its attributes.
        let fields = [
            number(0),
            number(time_ms.wrapping_sub(base_time)),
            number(self.offsets.into()),
            key,
            value,
            number(headers.len() as i64),
        ];
        let pairs = headers
            .iter()
            .flat_map(|(name, value)| [name.as_bytes(), value]);
        let fields = fields.into_iter().chain(pairs.map(Some).map(nullable));
        let size = |(number, bytes): (i64, &[u8])| encoded_len_varint(zigzag(number)) + bytes.len();
        let length: usize = fields.clone().map(size).sum();
        if out.len() + size(number(length as i64)) + length > len_max {
            return false;
        }
        for (number, bytes) in [number(length as i64)].into_iter().chain(fields) {
            encode_varint(zigzag(number), out);
            out.put_slice(bytes);
        }
        self.times = Some((base_time, max_time.max(time_ms)));
        (self.offsets, self.count) = (self.offsets + 1, self.count + 1);
        self.last_offset_delta = Some(self.offsets - 1);
        true
    }

    /// Lets the next record have this offset, as in a compacted topic. Returns false if that is too far for one batch.
    #[must_use]
    pub fn skip_to(&mut self, offset: u64) -> bool {
        let delta = u32::try_from(offset - self.first_offset).ok();
        let delta = delta.filter(|delta| *delta <= OFFSET_DELTA_MAX);
        self.offsets = delta.unwrap_or(self.offsets);
        delta.is_some()
    }

    /// Ends the batch.
    pub fn finish(self, producer: Option<BatchProducer>, out: &mut Vec<u8>) {
        self.write_header(0, producer, out);
    }

    /// Removes a batch without records instead.
    fn write_header(&self, attributes: u16, producer: Option<BatchProducer>, out: &mut Vec<u8>) {
        let Some(last_offset_delta) = self.last_offset_delta else {
            return out.truncate(self.start);
        };
        let (base_time, max_time) = self.times.unwrap_or((-1, -1));
        let mut header = &mut out[self.start..];
        header.put_u64(self.first_offset);
        header.put_u32(0);
        header.put_i32(self.leader_epoch);
        header.put_u8(2);
        // The checksum.
        header.put_u32(0);
        header.put_u16(attributes);
        header.put_u32(last_offset_delta);
        header.put_i64(base_time);
        header.put_i64(max_time);
        header.put_u64(producer.map_or(u64::MAX, |it| it.id));
        header.put_u16(producer.map_or(u16::MAX, |it| it.epoch));
        header.put_u32(producer.map_or(u32::MAX, |it| it.first_sequence));
        header.put_u32(self.count);
        seal(&mut out[self.start..]);
    }
}

/// Writes a transaction's marker at the last offset of a gap, which consumers skip. Without one, their position would stay before the gap.
pub fn write_marker(offset: u64, leader_epoch: i32, out: &mut Vec<u8>) {
    let mut marker = BatchWriter::new(offset, out).in_epoch(leader_epoch);
    out.put_slice(&ABORT_RECORD);
    (marker.last_offset_delta, marker.count) = (Some(0), 1);
    let nobody = BatchProducer {
        id: 0,
        epoch: 0,
        first_sequence: u32::MAX,
    };
    marker.write_header(TRANSACTIONAL | CONTROL, Some(nobody), out);
}

fn nullable(bytes: Option<&[u8]>) -> (i64, &[u8]) {
    bytes.map_or((-1, &[]), |bytes| (bytes.len() as i64, bytes))
}

fn zigzag(number: i64) -> u64 {
    (number << 1 ^ number >> 63) as u64
}
