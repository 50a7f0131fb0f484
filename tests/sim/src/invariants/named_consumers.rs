//! A stream's entry has one body, is new to one read only, is delivered at last, and is not delivered after its ack was confirmed.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::Violation;

/// What the clients of a stream with one group were told, by offset.
#[derive(Default)]
pub struct NamedConsumers {
    bodies: BTreeMap<u64, Bytes>,
    delivered: BTreeSet<u64>,
    read_as_new: BTreeSet<u64>,
    /// The confirmed acks, in their order.
    pub(crate) acked: Vec<u64>,
}

impl NamedConsumers {
    /// An entry was confirmed, or delivered.
    ///
    /// # Errors
    /// Its offset had another body.
    pub fn seen(&mut self, offset: u64, body: &Bytes) -> Result<(), Violation> {
        match self.bodies.insert(offset, body.clone()) {
            Some(other) if other != *body => {
                Err(format!("entry {offset} is {other:?} and {body:?}"))
            }
            _ => Ok(()),
        }
    }

    /// An entry came in a call that began after so many acks.
    ///
    /// # Errors
    /// It is among them, or is new for the second time.
    pub fn delivered(&mut self, offset: u64, is_new: bool, acks: usize) -> Result<(), Violation> {
        self.delivered.insert(offset);
        if self.acked[..acks].contains(&offset) {
            return Err(format!("entry {offset} is delivered after its ack"));
        }
        if is_new && !self.read_as_new.insert(offset) {
            return Err(format!("entry {offset} is read as new twice"));
        }
        Ok(())
    }

    /// The group has nothing left.
    ///
    /// # Errors
    /// A confirmed entry never came to a consumer.
    pub fn drained(&self) -> Result<(), Violation> {
        match self.bodies.keys().find(|it| !self.delivered.contains(*it)) {
            None => Ok(()),
            Some(offset) => Err(format!("entry {offset} is lost to its group")),
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_that_changes_is_lost_or_comes_again_is_told() {
        let mut group = NamedConsumers::default();
        group.seen(0, &Bytes::from_static(b"a")).unwrap();
        assert!(group.seen(0, &Bytes::from_static(b"b")).is_err());
        assert!(group.drained().is_err());
        group.delivered(0, true, 0).unwrap();
        group.drained().unwrap();
        assert!(group.delivered(0, true, 0).is_err());
        group.acked.push(0);
        group.delivered(0, false, 0).unwrap();
        assert!(group.delivered(0, false, 1).is_err());
    }
}
