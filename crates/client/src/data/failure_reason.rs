//! Why the work on a message failed, as it travels with a settlement.

use ticketrail_api::REASON_BYTES_MAX;

use super::settlement::Settlement;

/// A reason that the cluster takes with its settlement. The default is none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct FailureReason(Box<str>);

impl FailureReason {
    /// As much of `text` as the cluster keeps, for a nack or a reject. Other settlements get none, because the cluster would refuse them.
    pub(crate) fn new(settlement: Settlement, text: &str) -> Self {
        match settlement {
            Settlement::Nack(_) | Settlement::Reject => Self(shortened(text).into()),
            _ => Self::default(),
        }
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }
}

/// The first [`REASON_BYTES_MAX`] bytes, without a character that does not fit as a whole.
fn shortened(text: &str) -> &str {
    let mut ends = (0..=REASON_BYTES_MAX.min(text.len())).rev();
    ends.find_map(|end| text.get(..end)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn only_a_failure_has_a_reason() {
        for (settlement, sent) in [
            (Settlement::Nack(None), "no gas"),
            (Settlement::Reject, "no gas"),
            (Settlement::Ack, ""),
            (Settlement::ReleaseAfter(Duration::ZERO), ""),
        ] {
            assert_eq!(FailureReason::new(settlement, "no gas").as_str(), sent);
        }
    }

    #[test]
    fn a_long_reason_is_cut_between_characters() {
        let reason = FailureReason::new(Settlement::Reject, &"€".repeat(100));
        assert_eq!(reason.as_str(), "€".repeat(85));
    }
}
