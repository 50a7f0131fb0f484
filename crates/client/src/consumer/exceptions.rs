//! A node's reports on single deliveries whose settlement did not simply succeed.

use ticketrail_api::v1::{self, SettleOutcome};

use crate::error::{Error, Result};

/// The per-delivery settlement exceptions that the node has reported for frames that are not fully answered yet.
#[derive(Debug, Default)]
pub(super) struct Exceptions(Vec<v1::SettleException>);

impl Exceptions {
    pub(super) fn add(&mut self, exceptions: Vec<v1::SettleException>) {
        self.0.extend(exceptions);
    }

    /// The outcome of this delivery in the given settlement frame. No exception means success.
    pub(super) fn outcome(&self, frame: u64, delivery_id: u64) -> Result<SettleOutcome> {
        let named = |exception: &&v1::SettleException| {
            let last = exception.last_delivery_id.max(exception.first_delivery_id);
            exception.settlement == frame
                && (exception.first_delivery_id..=last).contains(&delivery_id)
        };
        let Some(exception) = self.0.iter().find(named) else {
            return Ok(SettleOutcome::Ok);
        };
        match exception.outcome() {
            SettleOutcome::Invalid => Err(refused(exception.refusal.as_ref())),
            outcome => Ok(outcome),
        }
    }

    /// Forgets the exceptions of earlier frames, which are all answered.
    pub(super) fn forget_before(&mut self, frame: u64) {
        self.0.retain(|exception| exception.settlement >= frame);
    }

    pub(super) fn clear(&mut self) {
        self.0.clear();
    }
}

fn refused(refusal: Option<&v1::Refusal>) -> Error {
    let unsaid = || Error::invalid("INVALID_FIELD", "the settlement is invalid");
    refusal.map_or_else(unsaid, Error::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_settlement_that_is_wrong_is_told_with_its_reason() {
        let wrong = |reason: Option<&str>| {
            let refusal = reason.map(|reason| v1::Refusal {
                reason: reason.to_owned(),
                ..Default::default()
            });
            v1::SettleException {
                settlement: 1,
                first_delivery_id: 2,
                last_delivery_id: 3,
                outcome: SettleOutcome::Invalid.into(),
                refusal,
                ..Default::default()
            }
        };
        for (said, told) in [
            (Some("UNKNOWN_DELIVERY"), "UNKNOWN_DELIVERY"),
            (None, "INVALID_FIELD"),
        ] {
            let exceptions = Exceptions(vec![wrong(said)]);
            assert_eq!(exceptions.outcome(1, 1).unwrap(), SettleOutcome::Ok);
            assert_eq!(exceptions.outcome(2, 3).unwrap(), SettleOutcome::Ok);
            assert_eq!(exceptions.outcome(1, 3).unwrap_err().reason(), told);
        }
    }
}
