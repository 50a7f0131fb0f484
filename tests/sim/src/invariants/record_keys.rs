//! A group that leases gets a record only when it is done with the earlier ones of its key. The keys are taken from the records, so this
//! also checks those that the leader has loaded.

use std::collections::BTreeMap;

use ticketrail_core::Offset;

use super::Violation;

/// The keys of the records that are not acknowledged, cut or deleted. An empty key is none.
#[derive(Default)]
pub struct RecordKeys(BTreeMap<Offset, Vec<u8>>);

impl RecordKeys {
    /// The log stores a record.
    pub fn stored(&mut self, offset: Offset, key: &[u8]) {
        self.0.insert(offset, key.to_vec());
    }

    /// The stream has cut all before this offset.
    pub fn cut(&mut self, first_kept: Offset) {
        self.0 = self.0.split_off(&first_kept);
    }

    /// A trim has deleted a record that the stream still keeps.
    pub fn deleted(&mut self, offset: Offset) {
        self.0.remove(&offset);
    }

    /// A record came to a worker that takes one of each key at a time.
    ///
    /// # Errors
    /// An earlier one of its key is pending.
    pub fn delivered(&self, offset: Offset) -> Result<(), Violation> {
        let key = self.0.get(&offset).filter(|key| !key.is_empty());
        match self
            .0
            .range(..offset)
            .find(|(_, other)| Some(*other) == key)
        {
            Some((earlier, _)) => Err(format!(
                "record {offset} is leased before record {earlier} of its key is done"
            )),
            None => Ok(()),
        }
    }

    /// A worker is about to acknowledge a record.
    pub fn acknowledges(&mut self, offset: Offset) {
        self.0.remove(&offset);
    }

    /// Whether workers have got all that was not cut.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.0.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_that_overtakes_one_of_its_key_is_told() {
        let mut keys = RecordKeys::default();
        for (offset, key) in (0..).zip([b"a", b"a", b"b", b"a"]) {
            keys.stored(Offset(offset), key);
        }
        assert!(keys.delivered(Offset(2)).is_ok());
        keys.cut(Offset(1));
        assert!(keys.delivered(Offset(3)).is_err());
        keys.acknowledges(Offset(1));
        assert!(keys.delivered(Offset(3)).is_ok());
        assert!(!keys.is_done());
    }
}
