//! Reads the unpacked records of a batch. No length or count in them is trusted.

use std::ops::Range;

use bytes::Bytes;

use super::{BatchError, require};

/// The unpacked records of a batch.
#[derive(Debug)]
pub struct Records {
    pub(super) bytes: Bytes,
    pub(super) count: u32,
    pub(super) offsets: u32,
    pub(super) base_time_ms: i64,
    pub(super) append_time_ms: Option<i64>,
}

/// One record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Record<'a> {
    /// Its place in the batch, from 0.
    pub item: u32,
    /// Its time in ms since 1970, or -1 for none.
    pub time_ms: i64,
    /// Its key.
    pub key: Option<&'a [u8]>,
    /// Its value.
    pub value: Option<&'a [u8]>,
    /// The number of its headers.
    pub header_count: u32,
    /// Its size, with key and headers.
    pub bytes: usize,
    headers: &'a [u8],
    /// All of it, with its length.
    pub(super) encoded: &'a [u8],
}

impl Records {
    /// Passes each record to `each`.
    ///
    /// # Errors
    /// A record is malformed or out of order, or there are more or fewer than the header states.
    pub fn each<'a>(&'a self, mut each: impl FnMut(Record<'a>)) -> Result<(), BatchError> {
        let (rest, mut next) = (&mut &self.bytes[..], 0);
        for left in (0..self.count).rev() {
            require(!rest.is_empty(), "it has fewer records than it states")?;
            let record = self.record(rest).ok_or(BatchError::Malformed(
                "a record has a wrong length, or a header's name is not UTF-8",
            ))?;
            require(
                (next..self.offsets.saturating_sub(left)).contains(&record.item),
                "the offsets of its records do not count up from 0",
            )?;
            next = record.item + 1;
            each(record);
        }
        require(rest.is_empty(), "it has more records than it states")
    }

    /// The items that have a record, as ranges.
    ///
    /// # Errors
    /// As [`Self::each`].
    pub fn items(&self) -> Result<Vec<Range<u32>>, BatchError> {
        let mut all: Vec<Range<u32>> = Vec::new();
        if self.count == self.offsets {
            all.push(0..self.count);
            return Ok(all);
        }
        self.each(|Record { item, .. }| match all.last_mut() {
            Some(last) if last.end == item => last.end += 1,
            _ => all.push(item..item + 1),
        })?;
        Ok(all)
    }

    fn record<'a>(&self, rest: &mut &'a [u8]) -> Option<Record<'a>> {
        let from = *rest;
        let whole = nullable(rest)??;
        let encoded = &from[..from.len() - rest.len()];
        // The first byte has attributes, of which there are none.
        let rest = &mut whole.get(1..)?;
        let time_ms = self.base_time_ms.wrapping_add(varint(rest, 10)?);
        let record = Record {
            time_ms: self.append_time_ms.unwrap_or(time_ms),
            item: varint(rest, 5)?.try_into().ok()?,
            key: nullable(rest)?,
            value: nullable(rest)?,
            header_count: varint(rest, 5)?.try_into().ok()?,
            bytes: whole.len(),
            headers: rest,
            encoded,
        };
        for _ in 0..record.header_count {
            header(rest)?;
        }
        rest.is_empty().then_some(record)
    }
}

impl<'a> Record<'a> {
    /// Its headers, whose names may repeat.
    pub fn headers(&self) -> impl Iterator<Item = (&'a str, Option<&'a [u8]>)> + use<'a> {
        let mut rest = self.headers;
        std::iter::from_fn(move || header(&mut rest))
    }
}

fn header<'a>(rest: &mut &'a [u8]) -> Option<(&'a str, Option<&'a [u8]>)> {
    Some((str::from_utf8(nullable(rest)??).ok()?, nullable(rest)?))
}

/// Bytes behind their length, where -1 is null. The outer `None` means malformed.
fn nullable<'a>(rest: &mut &'a [u8]) -> Option<Option<&'a [u8]>> {
    match varint(rest, 5)? {
        -1 => Some(None),
        length => rest.split_off(..usize::try_from(length).ok()?).map(Some),
    }
}

/// A number in zigzag encoding. Consumers fail at one that is longer than its type allows.
fn varint(rest: &mut &[u8], bytes_max: u32) -> Option<i64> {
    let mut value = 0_u64;
    for k in 0..bytes_max {
        let byte = *rest.split_off_first()?;
        value |= u64::from(byte & 0x7f) << (7 * k);
        if byte < 0x80 {
            return Some((value >> 1) as i64 ^ -((value & 1) as i64));
        }
    }
    None
}
