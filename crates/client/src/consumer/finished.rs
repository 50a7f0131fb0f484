//! Remembers the most recently confirmed settlements.
//!
//! If a settlement commits just after its session has moved to a new stream, the node delivers that lease again on the new stream, ahead of
//! newer ones. This record detects such repeats. To keep settling cheap, its lookup index exists only for a while after a move.

use std::collections::{HashMap, VecDeque};

use crate::data::delivery::Receipt;
use crate::data::settlement::Settlement;

/// How many settlements are remembered: as many as a consumer can hold.
const FINISHED_MAX: usize = 10_000;
/// How many deliveries are checked for repeats after the session moves to a new stream: twice as many as a consumer can hold.
const LOOKUPS_MAX: usize = 2 * FINISHED_MAX;

#[derive(Debug, Default)]
pub(super) struct Finished {
    /// The receipts, concatenated. They are copies: a slice would keep its whole frame alive.
    receipts: VecDeque<u8>,
    /// The settlements, each with the length of its receipt.
    settlements: VecDeque<(usize, Settlement)>,
    index: Option<Index>,
}

#[derive(Debug)]
struct Index {
    settlements: HashMap<Box<[u8]>, Settlement>,
    lookups_left: usize,
}

impl Finished {
    pub(super) fn add(&mut self, receipt: &Receipt, settlement: Settlement) {
        if self.settlements.len() == FINISHED_MAX
            && let Some((length, _)) = self.settlements.pop_front()
        {
            self.receipts.drain(..length);
        }
        let receipt: &[u8] = receipt.as_bytes();
        self.receipts.extend(receipt);
        self.settlements.push_back((receipt.len(), settlement));
        if let Some(index) = &mut self.index {
            index.settlements.insert(receipt.into(), settlement);
        }
    }

    /// Builds the index. Call it when the session has moved to another stream.
    pub(super) fn expect_repeats(&mut self) {
        let mut bytes = self.receipts.iter().copied();
        let with_receipt = |&(length, settlement): &(usize, Settlement)| {
            (bytes.by_ref().take(length).collect(), settlement)
        };
        self.index = Some(Index {
            settlements: self.settlements.iter().map(with_receipt).collect(),
            lookups_left: LOOKUPS_MAX,
        });
    }

    /// The earlier settlement of this receipt, if its delivery is a repeat.
    pub(super) fn of(&mut self, receipt: &[u8]) -> Option<Settlement> {
        self.index.take_if(|index| index.lookups_left == 0);
        let index = self.index.as_mut()?;
        index.lookups_left -= 1;
        index.settlements.get(receipt).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_newest_settlements_are_remembered() {
        let mut finished = Finished::default();
        for number in 0..=FINISHED_MAX {
            finished.add(&Receipt::from_bytes(number.to_string()), Settlement::Ack);
        }
        finished.expect_repeats();
        assert_eq!(finished.of(b"0"), None);
        assert_eq!(finished.of(b"1"), Some(Settlement::Ack));
        assert_eq!(finished.of(b"10000"), Some(Settlement::Ack));
        assert_eq!(finished.settlements.len(), FINISHED_MAX);
    }

    #[test]
    fn what_is_settled_after_a_move_is_known_until_the_index_goes() {
        let mut finished = Finished::default();
        finished.expect_repeats();
        finished.add(&Receipt::from_bytes("late"), Settlement::Release);
        for _ in 0..LOOKUPS_MAX {
            assert_eq!(finished.of(b"late"), Some(Settlement::Release));
        }
        assert_eq!(finished.of(b"new"), None);
        assert!(finished.index.is_none());
    }
}
