//! Readers get exactly the records of committed transactions, so a transaction is whole or absent. No request takes effect once a later
//! transaction of its producer has begun. Compaction keeps each key's last value, and removes a tombstone only after all that it replaces.
//!
//! A transaction is known by a number, which grows for each producer.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::Bytes;

use super::Violation;

/// A stream and a partition.
pub type Place = (&'static str, u32);

/// A record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Written {
    /// The transaction that its producer sent it in.
    pub transaction: u64,
    /// Its key.
    pub key: Bytes,
    /// No other record has this value. None: a tombstone.
    pub value: Option<Bytes>,
}

/// The records of transactions, as the log has them.
#[derive(Default)]
pub struct Committed {
    records: BTreeMap<(Place, u64), Written>,
    /// The last transaction of each producer that any request has taken effect for.
    newest: BTreeMap<String, u64>,
    committed: BTreeSet<u64>,
    /// Transactions whose records a reader has passed over, so they must be aborted.
    passed: BTreeSet<u64>,
    leased: BTreeSet<Bytes>,
}

impl Committed {
    /// Whether a later transaction of the producer has begun.
    #[must_use]
    pub fn is_late(&self, producer: &str, transaction: u64) -> bool {
        self.newest
            .get(producer)
            .is_some_and(|newest| transaction < *newest)
    }

    /// A request takes effect.
    ///
    /// # Errors
    /// It is late.
    pub fn accepted(&mut self, producer: &str, transaction: u64) -> Result<(), Violation> {
        if self.is_late(producer, transaction) {
            return Err(format!(
                "a request of transaction {transaction} changes a later one"
            ));
        }
        self.newest.insert(producer.to_owned(), transaction);
        Ok(())
    }

    /// The log stores a record.
    pub fn stored(&mut self, place: Place, offset: u64, record: Written) {
        self.records.insert((place, offset), record);
    }

    /// The log commits a transaction. Returns whether that is news.
    ///
    /// # Errors
    /// A reader has passed over some of it.
    pub fn commit(&mut self, transaction: u64) -> Result<bool, Violation> {
        match self.passed.contains(&transaction) {
            true => Err(format!("transaction {transaction} is torn")),
            false => Ok(self.committed.insert(transaction)),
        }
    }

    /// A reader of committed records got these, by offset, and goes on at the end of `offsets`.
    ///
    /// # Errors
    /// One is not committed or not in the log, or one is missing that no compaction explains.
    pub fn fetched(
        &mut self,
        place: Place,
        offsets: Range<u64>,
        got: &BTreeMap<u64, Written>,
        is_compacted: bool,
    ) -> Result<(), Violation> {
        for (offset, record) in got {
            if self.records.get(&(place, *offset)) != Some(record) || !self.is_committed(record) {
                return Err(format!(
                    "{place:?} shows {record:?} at offset {offset}, where no such record is committed"
                ));
            }
        }
        for offset in offsets.filter(|offset| !got.contains_key(offset)) {
            let record = self.records.get(&(place, offset));
            let record = record.ok_or_else(|| format!("{place:?} has no offset {offset}"))?;
            let may_be_gone = record.value.is_none()
                || (self.committed_in(place, offset + 1)).any(|(_, it)| it.key == record.key);
            if !self.is_committed(record) {
                self.passed.insert(record.transaction);
            } else if !(is_compacted && may_be_gone) {
                return Err(format!("{place:?} has lost {record:?} at offset {offset}"));
            }
        }
        Ok(())
    }

    /// A compacted partition has records at these offsets. Returns how many keys are gone with their tombstones.
    ///
    /// # Errors
    /// A key has lost its last value, or shows a value whose tombstone is gone.
    pub fn check_kept(&self, place: Place, kept: &BTreeSet<u64>) -> Result<u64, Violation> {
        let (mut last, mut shown) = (BTreeMap::new(), BTreeMap::new());
        for (offset, record) in self.committed_in(place, 0) {
            last.insert(&record.key, record.value.as_ref());
            if kept.contains(&offset) {
                shown.insert(&record.key, record.value.as_ref());
            }
        }
        for (key, value) in &last {
            let shown = shown.get(key).copied().flatten();
            if shown != *value {
                return Err(format!(
                    "{place:?} shows {shown:?} for the key {key:?}, whose last value is {value:?}"
                ));
            }
        }
        Ok((last.len() - shown.len()) as u64)
    }

    /// A record came to the worker of a group that leases.
    ///
    /// # Errors
    /// It is not committed.
    pub fn leased(&mut self, value: Bytes) -> Result<(), Violation> {
        let mut records = self.records.values();
        if !records.any(|it| it.value.as_ref() == Some(&value) && self.is_committed(it)) {
            return Err(format!("{value:?} is leased, and not committed"));
        }
        self.leased.insert(value);
        Ok(())
    }

    /// Whether that worker has got all committed records of a partition.
    #[must_use]
    pub fn are_all_leased(&self, place: Place) -> bool {
        self.committed_in(place, 0)
            .all(|(_, record)| record.value.iter().all(|it| self.leased.contains(it)))
    }

    fn is_committed(&self, record: &Written) -> bool {
        self.committed.contains(&record.transaction)
    }

    fn committed_in(&self, place: Place, from: u64) -> impl Iterator<Item = (u64, &Written)> {
        let records = self.records.range((place, from)..=(place, u64::MAX));
        records
            .filter(|(_, record)| self.is_committed(record))
            .map(|((_, offset), record)| (*offset, record))
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    const PLACE: Place = ("s", 0);

    /// The key `a` has the values 0 and 1. The key `b` has the value 2, and then a tombstone. The value 4 is not committed.
    fn log() -> Committed {
        let mut log = Committed::default();
        for (offset, key) in (0_u64..).zip(["a", "a", "b", "b", "a"]) {
            let record = Written {
                transaction: offset / 4,
                key: key.into(),
                value: (offset != 3).then(|| offset.to_string().into()),
            };
            log.stored(PLACE, offset, record);
        }
        log.commit(0).unwrap();
        log
    }

    fn fetch(log: &mut Committed, offsets: &[u64], is_compacted: bool) -> bool {
        let got = offsets
            .iter()
            .map(|at| (*at, log.records[&(PLACE, *at)].clone()));
        let got = got.collect();
        log.fetched(PLACE, 0..5, &got, is_compacted).is_ok()
    }

    #[test]
    fn an_aborted_read_a_torn_transaction_and_a_late_request_are_told() {
        let mut log = log();
        assert!(!fetch(&mut log, &[0, 1, 2, 3, 4], false));
        assert!(!fetch(&mut log, &[1, 2, 3], false));
        assert!(log.leased("4".into()).is_err());
        assert!(fetch(&mut log, &[0, 1, 2, 3], false));
        assert!(log.commit(1).is_err());
        log.accepted("p", 2).unwrap();
        assert!(log.accepted("p", 1).is_err());
    }

    #[test]
    fn a_lost_last_value_and_a_tombstone_that_goes_first_are_told() {
        let mut log = log();
        assert!(fetch(&mut log, &[1], true));
        assert!(!fetch(&mut log, &[0], true));
        assert_eq!(log.check_kept(PLACE, &[1, 3].into()), Ok(0));
        assert_eq!(log.check_kept(PLACE, &[1].into()), Ok(1));
        assert!(log.check_kept(PLACE, &[0, 3].into()).is_err());
        assert!(log.check_kept(PLACE, &[1, 2].into()).is_err());
    }
}
