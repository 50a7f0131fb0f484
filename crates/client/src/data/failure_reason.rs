//! The failure reason that is sent along with a nack or a reject.

use ticketrail_api::REASON_BYTES_MAX;

use super::settlement::Settlement;

/// A failure reason in a form that the cluster accepts with a settlement. The default is empty.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct FailureReason(Box<str>);

impl FailureReason {
    /// Truncates `text` to the cluster's limit, for a nack or a reject. Other settlements get an empty reason, as the cluster refuses any other.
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

/// Truncates `text` to at most [`REASON_BYTES_MAX`] bytes, at a character boundary.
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
