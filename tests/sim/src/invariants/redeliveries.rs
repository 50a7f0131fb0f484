//! Every delivery of a message but the first has `delivered_before`, and the first has not. A node that lags may hand out the first
//! one late, so only the numbers are compared.

use std::collections::{BTreeMap, BTreeSet};

use ticketrail_core::MessageId;

use super::Violation;

/// The grants in the log, and the deliveries of messages that are in one queue only.
#[derive(Default)]
pub struct Redeliveries {
    grants: BTreeMap<MessageId, u32>,
    unmarked: BTreeSet<MessageId>,
}

impl Redeliveries {
    /// The log leases a message.
    pub fn granted(&mut self, id: MessageId) {
        *self.grants.entry(id).or_default() += 1;
    }

    /// A message came to a client.
    ///
    /// # Errors
    /// `delivered_before` is wrong.
    pub fn delivered(&mut self, id: MessageId, delivered_before: bool) -> Result<(), Violation> {
        if delivered_before && self.grants.get(&id) <= Some(&1) {
            return Err(format!(
                "message {id} has `delivered_before` the first time"
            ));
        }
        if !delivered_before && !self.unmarked.insert(id) {
            return Err(format!(
                "message {id} came again without `delivered_before`"
            ));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_that_is_missing_or_early_is_told() {
        let (mut redeliveries, id) = (Redeliveries::default(), MessageId(1));
        redeliveries.granted(id);
        assert!(redeliveries.delivered(id, true).is_err());
        redeliveries.granted(id);
        assert!(redeliveries.delivered(id, true).is_ok());
        assert!(redeliveries.delivered(id, false).is_ok());
        assert!(redeliveries.delivered(id, false).is_err());
    }
}
