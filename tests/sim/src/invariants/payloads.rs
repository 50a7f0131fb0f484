//! What is read as the body of a committed entry is that entry's: no segment is recycled or rewritten
//! under whoever reads it.

use std::collections::BTreeMap;

use bytes::Bytes;
use ticketrail_proto::batch::{Batch, UNPACKED_BYTES_MAX};
use ticketrail_proto::stored::{Bodies, decode_bodies};

use super::Violation;

/// The payloads of the committed log.
#[derive(Default)]
pub struct Payloads {
    /// Empty: an entry of Raft's own.
    committed: BTreeMap<u64, Bytes>,
}

impl Payloads {
    /// An entry was applied for the first time anywhere.
    pub fn committed(&mut self, index: u64, payload: Bytes) {
        self.committed.insert(index, payload);
    }

    /// Whether compaction has changed an entry that was read as these bytes.
    #[must_use]
    pub fn is_compacted(&self, index: u64, read: &Bytes) -> bool {
        self.committed.get(&index) != Some(read)
    }

    /// These bytes were read as the body of an entry; compaction may have left messages out.
    ///
    /// # Errors
    /// They are another's.
    pub fn check(&self, index: u64, read: &Bytes) -> Result<(), Violation> {
        match self.committed.get(&index) {
            Some(payload) if payload.is_empty() || payload == read => Ok(()),
            Some(payload) if is_part(payload, read) => Ok(()),
            Some(_) => Err(format!("entry {index} has other bytes")),
            None => Err(format!("entry {index} was never committed")),
        }
    }
}

/// Whether what was read has messages or batches of this payload at their places, and none other there.
fn is_part(payload: &Bytes, read: &Bytes) -> bool {
    let (Ok(whole), Ok(part)) = (decode_bodies(payload.clone()), decode_bodies(read.clone()))
    else {
        return false;
    };
    let has_messages = part
        .iter()
        .all(|(place, item, kept)| match whole.get(place, item) {
            Some(published) => published == kept,
            None => message_at(&whole, place, item).as_ref() == Some(kept.message),
        });
    let has_batches = part.batches().all(|(place, stream, kept)| {
        let sent = whole.batch(place).filter(|(name, _)| *name == stream);
        sent.and_then(|(_, sent)| thinned_like(&sent, &kept)) == Some(kept)
    });
    has_messages && has_batches && !part.is_empty()
}

/// The batch `sent`, with only the items that `kept` has.
fn thinned_like(sent: &Batch, kept: &Batch) -> Option<Batch> {
    let (records, items) = (sent.unpack(UNPACKED_BYTES_MAX).ok()?, items_of(kept)?);
    sent.thinned(&records, |item| items.contains(&item)).ok()?
}

fn items_of(batch: &Batch) -> Option<Vec<u32>> {
    let items = batch.unpack(UNPACKED_BYTES_MAX).ok()?.items().ok()?;
    Some(items.into_iter().flatten().collect())
}

/// A message of a publish, or a record of a batch in the form of a message.
#[must_use]
pub fn message_at(bodies: &Bodies, place: u32, item: u32) -> Option<Bytes> {
    let Some((_, batch)) = bodies.batch(place) else {
        return Some(bodies.get(place, item)?.message.clone());
    };
    let messages = batch.unpack(UNPACKED_BYTES_MAX).ok()?.messages().ok()?;
    let place = items_of(&batch)?.iter().position(|it| *it == item)?;
    messages.into_iter().nth(place)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn other_bytes_are_told() {
        let mut payloads = Payloads::default();
        payloads.committed(7, Bytes::from_static(b"seven"));
        payloads.committed(8, Bytes::new());
        payloads.check(7, &Bytes::from_static(b"seven")).unwrap();
        payloads.check(8, &Bytes::from_static(b"\0")).unwrap();
        assert!(payloads.check(7, &Bytes::from_static(b"eight")).is_err());
        assert!(payloads.check(9, &Bytes::from_static(b"nine")).is_err());
    }
}
