//! The compacted form of an entry, which holds only the messages that are still needed.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::{BufMut, Bytes, BytesMut};
use prost::Message as _;
use ticketrail_core::version::COMPACTION;

use super::bodies::Bodies;
use super::entry::decode_entry;
use super::error::{DecodeError, known_version};
use crate::batch::{Batch, UNPACKED_BYTES_MAX};
use crate::store::{KeptBatch, KeptBodies, KeptRun};

/// The first byte of a compacted payload, as written by `keep_bodies`.
const KEPT: u8 = 2;
/// The version of `store.v1.KeptBodies` that this program writes, and the highest that it reads.
const KEPT_VERSION: u32 = 1;

/// A range of consecutive messages in one publish of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Items {
    /// The index of the publish among its entry's commands.
    pub place: u32,
    /// The index of the range's first message in the publish.
    pub first_item: u32,
    /// How many, at least 1.
    pub count: u32,
}

/// Decodes the message bodies of an entry's payload, whether whole or compacted.
///
/// # Errors
/// When the bytes are not an entry of a known version.
pub fn decode_bodies(payload: Bytes) -> Result<Bodies, DecodeError> {
    match payload.first() {
        Some(&KEPT) => decode_kept(payload.slice(1..)),
        _ => decode_entry(payload).map(|stored| stored.bodies),
    }
}

/// Checks that an entry's payload, whether whole or compacted, has all `wanted` messages.
///
/// # Errors
/// When `payload` is not an entry of a known version, or lacks one of them.
pub fn check_items(payload: Bytes, wanted: &[Items]) -> Result<(), DecodeError> {
    let bodies = decode_bodies(payload)?;
    for wanted in wanted.chunk_by(|one, next| one.place == next.place) {
        let place = wanted[0].place;
        let thinned = bodies.batch(place).filter(|(_, it)| it.is_thinned());
        let present = thinned.map(|(_, it)| it.unpack(UNPACKED_BYTES_MAX)?.items());
        let present = present.map(Result::unwrap_or_default);
        let is_there = |item: &u32| match &present {
            Some(ranges) => is_among(ranges, *item),
            None => bodies.contains(place, *item),
        };
        if let Some(item) = each_item(wanted).find(|item| !is_there(item)) {
            return Err(DecodeError::MissingBody { place, item });
        }
    }
    Ok(())
}

/// Whether a payload may have record batches, without decoding it. Their records can be compressed, so its bytes need not contain their text.
#[must_use]
pub fn may_have_batches(payload: &[u8]) -> bool {
    // The field `has_batches` of an `Entry` or of `KeptBodies`.
    payload.ends_with(&[15 << 3, 1])
}

/// Returns a payload with only the `wanted` messages, which must be in ascending order. They keep their `place` and `item` indexes,
/// and [`decode_bodies`] finds no others. Before the state `version` in which all nodes can read a thinned batch, one may be kept whole.
/// `payload` may itself be the result of an earlier call.
///
/// # Errors
/// When `payload` is not an entry of a known version, or lacks one of the wanted messages. The caller
/// must then keep the old bytes.
pub fn keep_bodies(payload: Bytes, wanted: &[Items], version: u32) -> Result<Bytes, DecodeError> {
    keep_from(&decode_bodies(payload)?, wanted, version)
}

/// Like [`keep_bodies`], for a decoded payload.
///
/// # Errors
/// When one of the wanted messages is missing.
pub fn keep_from(bodies: &Bodies, wanted: &[Items], version: u32) -> Result<Bytes, DecodeError> {
    let mut kept = KeptBodies::default();
    for wanted in wanted.chunk_by(|one, next| one.place == next.place) {
        match bodies.batch(wanted[0].place) {
            Some((stream, batch)) if version >= COMPACTION => {
                keep_batch(stream, &thin(&batch, wanted)?, wanted[0].place, &mut kept);
            }
            Some((stream, batch)) => keep_records(stream, &batch, wanted, &mut kept)?,
            None => keep_all(bodies, wanted, &mut kept)?,
        }
    }
    Ok(encode_kept(kept))
}

/// Whether a record batch loses the records that are not wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Thinning {
    /// It does.
    Allowed,
    /// Its stream may still have them. Readers take a batch that a node has for complete, and do not ask the archive.
    Forbidden,
}

/// Like [`keep_bodies`], for an entry that is in a pack, and may therefore lack wanted messages. `None` if it has none of them.
///
/// # Errors
/// When `payload` is not an entry of a known version, or one of its batches is damaged.
pub fn keep_present(
    payload: Bytes,
    wanted: &[Items],
    thinning: Thinning,
) -> Result<Option<Bytes>, DecodeError> {
    let (bodies, mut kept) = (decode_bodies(payload)?, KeptBodies::default());
    for wanted in wanted.chunk_by(|one, next| one.place == next.place) {
        let place = wanted[0].place;
        match (bodies.batch(place), thinning) {
            (Some((stream, batch)), Thinning::Allowed) => {
                keep_batch(stream, &thin(&batch, wanted)?, place, &mut kept);
            }
            (Some((stream, batch)), Thinning::Forbidden) => {
                keep_batch(stream, &batch, place, &mut kept)
            }
            (None, _) => each_item(wanted)
                .filter(|item| bodies.get(place, *item).is_some())
                .try_for_each(|item| keep_one(&bodies, place, item, &mut kept))?,
        }
    }
    let is_empty = kept.runs.is_empty() && kept.batches.is_empty();
    Ok((!is_empty).then(|| encode_kept(kept)))
}

/// Whether an entry has these messages, or their record batch.
#[must_use]
pub fn has_items(bodies: &Bodies, items: Items) -> bool {
    bodies.batch(items.place).is_some()
        || each_item(&[items]).all(|item| bodies.get(items.place, item).is_some())
}

/// Joins parts of one entry into a payload. Where several have a message or a batch, the first one counts.
#[must_use]
pub fn merge_bodies(parts: &[&Bodies]) -> Bytes {
    let (mut messages, mut batches) = (BTreeMap::new(), BTreeMap::new());
    for part in parts.iter().rev() {
        messages.extend(part.iter().map(|(place, item, _)| ((place, item), *part)));
        batches.extend(
            part.batches()
                .map(|(place, stream, batch)| (place, (stream, batch))),
        );
    }
    let mut kept = KeptBodies::default();
    messages.retain(|(place, _), _| !batches.contains_key(place));
    for ((place, item), part) in messages {
        keep_one(part, place, item, &mut kept).expect("the part has listed it");
    }
    for (place, (stream, batch)) in batches {
        keep_batch(stream, &batch, place, &mut kept);
    }
    encode_kept(kept)
}

fn encode_kept(mut kept: KeptBodies) -> Bytes {
    kept.version = KEPT_VERSION;
    let mut bytes = BytesMut::with_capacity(1 + kept.encoded_len());
    bytes.put_u8(KEPT);
    kept.encode(&mut bytes).expect("a BytesMut grows");
    bytes.freeze()
}

fn thin(batch: &Batch, wanted: &[Items]) -> Result<Batch, DecodeError> {
    let ranges = wanted.iter();
    let ranges =
        Vec::from_iter(ranges.map(|it| it.first_item..it.first_item.saturating_add(it.count)));
    if !batch.is_thinned() && ranges.first() == Some(&(0..batch.count())) && ranges.len() == 1 {
        return Ok(batch.clone());
    }
    let records = batch.unpack(UNPACKED_BYTES_MAX).ok();
    let present = records.as_ref().and_then(|it| it.items().ok());
    let missing = |item| DecodeError::MissingBody {
        place: wanted[0].place,
        item,
    };
    let present = present.unwrap_or_default();
    if let Some(item) = each_item(wanted).find(|item| !is_among(&present, *item)) {
        return Err(missing(item));
    }
    let thinned = records.and_then(|it| batch.thinned(&it, |item| is_among(&ranges, item)).ok()?);
    thinned.ok_or_else(|| missing(wanted[0].first_item))
}

fn is_among(ascending: &[Range<u32>], item: u32) -> bool {
    let next = ascending.partition_point(|range| range.end <= item);
    ascending.get(next).is_some_and(|range| range.start <= item)
}

fn keep_batch(stream: &str, batch: &Batch, place: u32, kept: &mut KeptBodies) {
    kept.batches.push(KeptBatch {
        place,
        stream: stream.to_owned(),
        batch: batch.bytes().clone(),
    });
    kept.has_batches = true;
}

/// For state version 4. Keeps a batch whole while its stream may still have it, which is so until its last record is cut. After that, a few dead letters are kept
/// as single messages.
fn keep_records(
    stream: &str,
    batch: &Batch,
    wanted: &[Items],
    kept: &mut KeptBodies,
) -> Result<(), DecodeError> {
    let (place, last) = (wanted[0].place, each_item(wanted).next_back().unwrap_or(0));
    if last >= batch.count() {
        return Err(DecodeError::MissingBody { place, item: last });
    }
    let size = |bodies: &Bodies| {
        each_item(wanted)
            .filter_map(|item| bodies.get(place, item))
            .map(|body| body.message.len())
            .sum::<usize>()
    };
    if last + 1 < batch.count()
        && let Ok(records) = batch.unpack(UNPACKED_BYTES_MAX)
        && let Ok(bodies) = Bodies::of_records(place, stream, &records)
        && size(&bodies) < batch.bytes().len()
    {
        let before = kept.runs.len();
        keep_all(&bodies, wanted, kept)?;
        // A slice would keep all unpacked records in memory, for each batch of the entry.
        let messages = kept.runs[before..]
            .iter_mut()
            .flat_map(|run| &mut run.messages);
        messages.for_each(|message| *message = Bytes::copy_from_slice(message));
    } else {
        keep_batch(stream, batch, place, kept);
    }
    Ok(())
}

/// Keeps messages of one publish.
fn keep_all(bodies: &Bodies, wanted: &[Items], kept: &mut KeptBodies) -> Result<(), DecodeError> {
    each_item(wanted).try_for_each(|item| keep_one(bodies, wanted[0].place, item, kept))
}

fn each_item(wanted: &[Items]) -> impl DoubleEndedIterator<Item = u32> {
    wanted
        .iter()
        .flat_map(|items| (0..items.count).map(|k| items.first_item.saturating_add(k)))
}

fn keep_one(
    bodies: &Bodies,
    place: u32,
    item: u32,
    kept: &mut KeptBodies,
) -> Result<(), DecodeError> {
    let found = bodies.get(place, item);
    let body = found.ok_or(DecodeError::MissingBody { place, item })?;
    let goes_on = kept.runs.last_mut().filter(|run| {
        let next = u64::from(run.first_item) + run.messages.len() as u64;
        run.place == place
            && next == u64::from(item)
            && (run.exchange.as_str(), run.routing_key.as_str())
                == (body.exchange, body.routing_key)
    });
    match goes_on {
        Some(run) => run.messages.push(body.message.clone()),
        None => kept.runs.push(KeptRun {
            place,
            first_item: item,
            exchange: body.exchange.to_owned(),
            routing_key: body.routing_key.to_owned(),
            messages: vec![body.message.clone()],
        }),
    }
    Ok(())
}

/// Decodes what [`keep_bodies`] wrote after the first byte.
fn decode_kept(bytes: Bytes) -> Result<Bodies, DecodeError> {
    let kept = KeptBodies::decode(bytes).map_err(DecodeError::malformed("KeptBodies"))?;
    let version = kept.version;
    known_version("KeptBodies", "KeptBodies.version", version, KEPT_VERSION)?;
    let mut bodies = Bodies::default();
    for run in kept.runs {
        if !bodies.add_kept(run) {
            return Err(DecodeError::OutOfRange {
                field: "KeptBodies.runs",
            });
        }
    }
    for batch in kept.batches {
        bodies.add_batch(batch.place, &batch.stream, batch.batch);
    }
    Ok(bodies)
}
