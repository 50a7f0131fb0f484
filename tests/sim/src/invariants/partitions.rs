//! Each offset of a partition has one record, and a batch stays at its offset byte for byte. An idempotent batch is stored once, and no
//! batch is stored before the one that its producer sent earlier. Only trims remove records.

use std::collections::{BTreeMap, BTreeSet};

use bytes::{Buf, Bytes};
use ticketrail_core::PartitionView;
use ticketrail_proto::batch::{Batch, BatchError, UNPACKED_BYTES_MAX};

use super::Violation;

/// The bytes of a batch's offset and length, which the length does not count.
const PREFIX_BYTES: usize = 12;

/// The batches that producers have made. No two are equal.
#[derive(Default)]
pub struct Batches {
    predecessors: BTreeMap<Bytes, Option<Bytes>>,
    stored: BTreeSet<Bytes>,
}

impl Batches {
    /// A producer is about to send `batch` after `previous`.
    pub fn tried(&mut self, batch: Bytes, previous: Option<Bytes>) {
        self.predecessors.insert(batch, previous);
    }

    /// The log stores a batch. Returns whether it has done so before.
    ///
    /// # Errors
    /// Nobody sent it, its predecessor is missing, or it is idempotent and stored already.
    pub fn stored(&mut self, batch: &Batch) -> Result<bool, Violation> {
        let is_again = !self.stored.insert(batch.bytes().clone());
        let wrong = match self.predecessors.get(batch.bytes()) {
            None => "was sent by nobody",
            Some(Some(previous)) if !self.stored.contains(previous) => {
                "overtook the one sent before it"
            }
            _ if is_again && batch.check() != Ok(None) => "is idempotent, and stored twice",
            _ => return Ok(is_again),
        };
        Err(format!("a batch {wrong}: {:?}", values(batch)))
    }
}

/// One partition, as the log has it and as clients were told.
#[derive(Default)]
pub struct Partition {
    /// The value of each record, by offset.
    values: Vec<Bytes>,
    batches: BTreeMap<u64, Batch>,
    /// The highest start that a client has asked for.
    pub trim_tried: u64,
    /// A read that begins now must find at least these offsets.
    pub confirmed: PartitionView,
}

impl Partition {
    /// The offset of the log's next record.
    #[must_use]
    pub fn end(&self) -> u64 {
        self.values.len() as u64
    }

    /// The log stores records, which may be a batch.
    ///
    /// # Errors
    /// Their offset is taken, or leaves a gap.
    pub fn stored(
        &mut self,
        offset: u64,
        values: Vec<Bytes>,
        batch: Option<Batch>,
    ) -> Result<(), Violation> {
        if offset != self.end() {
            return Err(format!(
                "it ends at {}, and records get offset {offset}",
                self.end()
            ));
        }
        self.values.extend(values);
        self.batches.extend(batch.map(|batch| (offset, batch)));
        Ok(())
    }

    /// A producer was told the offset of its batch.
    ///
    /// # Errors
    /// The log has something else there.
    pub fn produced(&mut self, offset: u64, sent: &Bytes) -> Result<(), Violation> {
        let batch = self
            .batches
            .get(&offset)
            .filter(|batch| batch.bytes() == sent);
        let batch = batch.ok_or_else(|| format!("a confirmed batch is not at offset {offset}"))?;
        self.confirmed.end = self.confirmed.end.max(offset + u64::from(batch.count()));
        Ok(())
    }

    /// A node tells the offsets. `before` is [`Self::confirmed`] from before the call began.
    ///
    /// # Errors
    /// They are older than that, or further than any client has moved them.
    pub fn check_view(&self, before: PartitionView, view: PartitionView) -> Result<(), Violation> {
        let (starts, ends) = (before.start..=self.trim_tried, before.end..=self.end());
        match starts.contains(&view.start) && ends.contains(&view.end) {
            true => Ok(()),
            false => Err(format!(
                "it is told as {view:?}, but starts in {starts:?} and ends in {ends:?}"
            )),
        }
    }

    /// A client fetched these batches from the offset `next`. Returns where it goes on.
    ///
    /// # Errors
    /// They are damaged, leave out or repeat an offset, or differ from the log.
    pub fn fetched(&mut self, mut next: u64, mut batches: Bytes) -> Result<u64, Violation> {
        while let Some(mut prefix) = batches.get(..PREFIX_BYTES) {
            let (first, length) = (prefix.get_u64(), prefix.get_u32() as usize);
            let bytes = batches.split_to(batches.len().min(PREFIX_BYTES + length));
            let read = Batch::new(bytes.clone()).and_then(|it| Ok((it.offsets(), values(&it)?)));
            let (offsets, got) = read.map_err(|error| format!("at offset {first}, {error}"))?;
            let end = first + u64::from(offsets);
            // A batch may have lost its first records to a trim.
            let start = end - got.len() as u64;
            let is_as_sent = |(_, sent): (&u64, &Batch)| match start == first {
                true => sent.bytes()[PREFIX_BYTES..] == bytes[PREFIX_BYTES..],
                false => first < self.trim_tried,
            };
            if !(start..end).contains(&next)
                || self.values.get(start as usize..end as usize) != Some(&got[..])
                || !self.batches.range(first..end).all(is_as_sent)
            {
                return Err(format!(
                    "a fetch of offset {next} gets other records than the log has: {bytes:?}"
                ));
            }
            next = end;
        }
        self.confirmed.end = self.confirmed.end.max(next);
        Ok(next)
    }
}

fn values(batch: &Batch) -> Result<Vec<Bytes>, BatchError> {
    if !batch.is_thinned() {
        batch.check()?;
    }
    let mut values = Vec::new();
    let records = batch.unpack(UNPACKED_BYTES_MAX)?;
    records.each(|record| values.push(Bytes::copy_from_slice(record.value.unwrap_or_default())))?;
    Ok(values)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use ticketrail_proto::batch::{BatchProducer, BatchWriter};
    use ticketrail_proto::v1;

    use super::*;

    fn batch(value: &'static str, producer: Option<u64>) -> Batch {
        let mut out = Vec::new();
        let mut writer = BatchWriter::new(0, &mut out);
        let message = v1::Message {
            body: value.into(),
            ..v1::Message::default()
        };
        writer.push(&message, 0, usize::MAX, &mut out);
        writer.finish(
            producer.map(|id| BatchProducer {
                id,
                epoch: 0,
                first_sequence: 0,
            }),
            &mut out,
        );
        Batch::new(out.into()).unwrap()
    }

    #[test]
    fn a_batch_that_overtakes_and_an_idempotent_one_that_is_stored_twice_are_told() {
        let (plain, idempotent) = (batch("a", None), batch("b", Some(7)));
        let is_well = |log: &[&Batch]| {
            let mut batches = Batches::default();
            batches.tried(plain.bytes().clone(), None);
            batches.tried(idempotent.bytes().clone(), Some(plain.bytes().clone()));
            log.iter().all(|batch| batches.stored(batch).is_ok())
        };
        assert!(is_well(&[&plain, &idempotent, &plain]));
        assert!(!is_well(&[&plain, &idempotent, &idempotent]));
        assert!(!is_well(&[&idempotent]));
        assert!(!is_well(&[&batch("c", None)]));
    }

    #[test]
    fn other_bytes_and_wrong_offsets_are_told() {
        let (mut partition, sent) = (Partition::default(), batch("a", Some(7)));
        partition
            .stored(0, vec!["a".into()], Some(sent.clone()))
            .unwrap();
        assert!(partition.stored(0, vec!["b".into()], None).is_err());
        assert!(partition.produced(1, sent.bytes()).is_err());
        partition.produced(0, sent.bytes()).unwrap();
        for (start, end, is_well) in [(0, 1, true), (0, 0, false), (1, 1, false), (0, 2, false)] {
            let checked = partition.check_view(
                partition.confirmed,
                PartitionView {
                    start,
                    stable_end: end,
                    end,
                },
            );
            assert_eq!(checked.is_ok(), is_well);
        }
        assert_eq!(partition.fetched(0, sent.bytes().clone()), Ok(1));
        assert!(partition.fetched(1, sent.bytes().clone()).is_err());
        assert!(
            partition
                .fetched(0, batch("a", None).bytes().clone())
                .is_err()
        );
    }
}
