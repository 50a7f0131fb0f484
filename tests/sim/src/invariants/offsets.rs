//! The offsets of a stream have no gaps, and each names one message: in the log, on every node, and in every group.

use std::collections::{BTreeMap, BTreeSet};

use ticketrail_core::{MessageId, Offset};

use super::Violation;

/// Which message of one stream was seen at which offset, by anybody.
#[derive(Default)]
pub struct Offsets {
    ids: BTreeMap<Offset, MessageId>,
    offsets: BTreeMap<MessageId, Offset>,
    confirmed: BTreeSet<MessageId>,
    confirmed_end: Offset,
}

impl Offsets {
    /// Somebody saw a message at an offset.
    ///
    /// # Errors
    /// Somebody else saw another one there, or this one elsewhere.
    pub fn seen(&mut self, offset: Offset, id: MessageId) -> Result<(), Violation> {
        let there = *self.ids.entry(offset).or_insert(id);
        if there != id {
            return Err(format!("offset {offset} has messages {there} and {id}"));
        }
        match *self.offsets.entry(id).or_insert(offset) {
            first if first == offset => Ok(()),
            first => Err(format!("message {id} has offsets {first} and {offset}")),
        }
    }

    /// Somebody read the stream from one offset on, and was told to go on at another.
    ///
    /// # Errors
    /// What it got has a gap, or is not what others saw.
    pub fn read(
        &mut self,
        from: Offset,
        messages: &[(Offset, MessageId)],
        next: Offset,
    ) -> Result<(), Violation> {
        let offsets: Vec<u64> = messages.iter().map(|(offset, _)| offset.0).collect();
        if next < from || !offsets.iter().copied().eq(from.0..next.0) {
            return Err(format!(
                "a read from offset {from} up to {next} has the offsets {offsets:?}"
            ));
        }
        let mut messages = messages.iter();
        messages.try_for_each(|(offset, id)| self.seen(*offset, *id))
    }

    /// A client was told that the stream has this message.
    pub fn confirmed(&mut self, id: MessageId) {
        self.confirmed.insert(id);
        if let Some(offset) = self.offsets.get(&id) {
            self.confirmed_end = self.confirmed_end.max(offset.plus(1));
        }
    }

    /// A read that begins now must find that the stream ends here or later.
    #[must_use]
    pub fn confirmed_end(&self) -> Offset {
        self.confirmed_end
    }

    /// What was confirmed has an offset below `end`, or is among the `delayed`. A message that is cut by the entry that brings
    /// it is never seen, and neither is its offset.
    ///
    /// # Errors
    /// More messages are missing than that explains.
    pub fn check_confirmed(&self, end: Offset, delayed: u64) -> Result<(), Violation> {
        let is_missing = |id: &&MessageId| self.offsets.get(id).is_none_or(|at| *at >= end);
        let missing: Vec<_> = self.confirmed.iter().filter(is_missing).collect();
        let unseen = end.0 - self.ids.range(..end).count() as u64;
        match missing.len() as u64 <= unseen + delayed {
            true => Ok(()),
            false => Err(format!(
                "confirmed messages of a stream are lost: {missing:?} have no offset, {delayed} are delayed, {unseen} were never seen"
            )),
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn read(from: u64, messages: &[(u64, u64)], next: u64) -> Result<(), Violation> {
        let mut offsets = Offsets::default();
        offsets.seen(Offset(1), MessageId(11)).unwrap();
        let messages = messages.iter().map(|&(at, id)| (Offset(at), MessageId(id)));
        offsets.read(Offset(from), &messages.collect::<Vec<_>>(), Offset(next))
    }

    #[test]
    fn a_gap_and_an_offset_with_two_meanings_are_told() {
        read(0, &[(0, 10), (1, 11), (2, 15)], 3).unwrap();
        read(3, &[], 3).unwrap();
        assert!(read(0, &[(0, 10), (2, 15)], 3).is_err());
        assert!(read(0, &[(1, 11)], 2).is_err());
        assert!(read(0, &[(0, 10)], 2).is_err());
        assert!(read(3, &[], 2).is_err());
        assert!(read(1, &[(1, 12)], 2).is_err());
        assert!(read(2, &[(2, 11)], 3).is_err());
    }

    #[test]
    fn a_confirmed_message_without_an_offset_is_told() {
        let mut offsets = Offsets::default();
        offsets.seen(Offset(0), MessageId(10)).unwrap();
        offsets.confirmed(MessageId(10));
        offsets.check_confirmed(Offset(1), 0).unwrap();
        assert!(offsets.check_confirmed(Offset(0), 0).is_err());
        offsets.confirmed(MessageId(11));
        assert!(offsets.check_confirmed(Offset(1), 0).is_err());
        offsets.check_confirmed(Offset(1), 1).unwrap();
        offsets.check_confirmed(Offset(2), 0).unwrap();
    }
}
