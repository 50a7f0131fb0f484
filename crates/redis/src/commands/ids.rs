//! The ids of entries, which are `TIME-OFFSET` here, and ranges of them.

use std::ops::RangeInclusive;

use bytes::Bytes;
use ticketrail_core::{Offset, TimedOffset, WallTime};
use ticketrail_proto::error::Reason;

use crate::error::Error;

pub(super) const FIRST: TimedOffset = id(0, 0);
pub(super) const ALL: RangeInclusive<TimedOffset> = FIRST..=TimedOffset::MAX;
/// No entry is in this range, so a read of it only checks the key.
pub(super) const NONE: RangeInclusive<TimedOffset> = TimedOffset::MAX..=TimedOffset::MAX;

const INVALID: Error = Error::fixed(
    "ERR Invalid stream ID specified as stream command argument",
    Reason::InvalidField,
);

const fn id(time: u64, offset: u64) -> TimedOffset {
    TimedOffset {
        time: WallTime(time),
        offset: Offset(offset),
    }
}

/// An id in digits. A time alone means its first id.
pub(super) fn exact(word: &[u8]) -> Result<TimedOffset, Error> {
    parse(word, 0).ok_or(INVALID)
}

pub(super) fn all_exact(words: &[Bytes]) -> Result<Vec<TimedOffset>, Error> {
    words.iter().map(|word| exact(word)).collect()
}

/// Like [`exact`], but also `-` and `+`.
pub(super) fn place(word: &[u8]) -> Result<TimedOffset, Error> {
    match word {
        b"-" => Ok(FIRST),
        b"+" => Ok(TimedOffset::MAX),
        _ => exact(word),
    }
}

/// The first place behind an id.
pub(super) fn after(id: TimedOffset) -> TimedOffset {
    id.next().unwrap_or(TimedOffset::MAX)
}

/// The start of a range. With `(` before it, the id is excluded.
pub(super) fn start(word: &[u8]) -> Result<TimedOffset, Error> {
    let Some(excluded) = word.strip_prefix(b"(") else {
        return place(word);
    };
    let next = exact(excluded)?.next();
    next.ok_or_else(|| Error::invalid("invalid start ID for the interval"))
}

pub(super) fn range(first: &[u8], last: &[u8]) -> Result<RangeInclusive<TimedOffset>, Error> {
    let (first, last) = (start(first)?, end(last)?);
    Ok(if first <= last { first..=last } else { NONE })
}

/// The end of a range, where a time alone means its last id.
fn end(word: &[u8]) -> Result<TimedOffset, Error> {
    let Some(excluded) = word.strip_prefix(b"(") else {
        return parse(word, u64::MAX).map_or_else(|| place(word), Ok);
    };
    let TimedOffset { time, offset } = parse(excluded, u64::MAX).ok_or(INVALID)?;
    match (time.0, offset.0) {
        (0, 0) => Err(Error::invalid("invalid end ID for the interval")),
        (time, 0) => Ok(id(time - 1, u64::MAX)),
        (time, offset) => Ok(id(time, offset - 1)),
    }
}

fn parse(word: &[u8], missing_offset: u64) -> Option<TimedOffset> {
    let text = str::from_utf8(word).ok()?;
    Some(match text.split_once('-') {
        Some((time, offset)) => id(time.parse().ok()?, offset.parse().ok()?),
        None => id(text.parse().ok()?, missing_offset),
    })
}
