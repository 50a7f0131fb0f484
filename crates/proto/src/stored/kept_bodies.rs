//! The compacted form of an entry, which holds only the messages that are still needed.

use bytes::{BufMut, Bytes, BytesMut};
use prost::Message as _;

use super::bodies::Bodies;
use super::entry::decode_entry;
use super::error::{DecodeError, known_version};
use crate::store::{KeptBodies, KeptRun};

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

/// Returns a payload with only the `wanted` messages, which must be in ascending order. They keep their `place` and `item` indexes,
/// and [`decode_bodies`] finds no others. `payload` may itself be the result of an earlier call.
///
/// # Errors
/// When `payload` is not an entry of a known version, or lacks one of the wanted messages. The caller
/// must then keep the old bytes.
pub fn keep_bodies(payload: Bytes, wanted: &[Items]) -> Result<Bytes, DecodeError> {
    let bodies = decode_bodies(payload)?;
    let mut kept = KeptBodies {
        version: KEPT_VERSION,
        runs: Vec::new(),
    };
    for items in wanted {
        for k in 0..items.count {
            let item = items.first_item.saturating_add(k);
            keep_one(&bodies, items.place, item, &mut kept)?;
        }
    }
    let mut bytes = BytesMut::with_capacity(1 + kept.encoded_len());
    bytes.put_u8(KEPT);
    kept.encode(&mut bytes).expect("a BytesMut grows");
    Ok(bytes.freeze())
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
    Ok(bodies)
}
