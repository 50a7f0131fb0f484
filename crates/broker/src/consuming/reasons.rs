//! The reasons that consumers give for failed work. A range of a settlement names its reason by an index, so equal texts go into the log once.

use std::collections::BTreeMap;
use std::sync::Arc;

use ticketrail_core::command::{Settle, SettleRange};
use ticketrail_core::{SessionId, failure};

/// The distinct failure reasons of a set of settle ranges.
#[derive(Clone, Debug, Default)]
pub struct FailureReasons {
    texts: Vec<Arc<str>>,
    indexes: BTreeMap<Arc<str>, u16>,
}

impl FailureReasons {
    /// Adds a reason, truncated to the stored size, and returns its index for [`SettleRange::reason`]. Returns `None` for an empty text, and
    /// for a new text once all 65,536 indexes are used.
    pub fn add(&mut self, reason: &str) -> Option<u16> {
        if reason.is_empty() {
            return None;
        }
        let reason = failure::shortened(reason);
        if let Some(index) = self.indexes.get(reason) {
            return Some(*index);
        }
        let index = u16::try_from(self.texts.len()).ok()?;
        let reason = Arc::from(reason);
        self.texts.push(Arc::clone(&reason));
        self.indexes.insert(reason, index);
        Some(index)
    }

    pub(super) fn len(&self) -> usize {
        self.texts.len()
    }

    /// Builds the settle command for `ranges`, with only the reasons that those ranges refer to.
    pub(crate) fn command(
        &self,
        session: Option<SessionId>,
        mut ranges: Vec<SettleRange>,
    ) -> Settle {
        let mut named = Self::default();
        for range in &mut ranges {
            let text = |index| self.texts.get(usize::from(index));
            range.reason = range.reason.and_then(text).and_then(|text| named.add(text));
        }
        Settle {
            session,
            owner: None,
            ranges,
            reasons: named.texts.iter().map(ToString::to_string).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_cut_at_a_character_and_then_kept_once() {
        let mut reasons = FailureReasons::default();
        let long = format!("x{}", "ä".repeat(200));
        let longer = format!("{long} and more");
        let indexes = ["", "no stock", &long, "no stock", &longer].map(|text| reasons.add(text));
        assert_eq!(indexes, [None, Some(0), Some(1), Some(0), Some(1)]);
        assert_eq!(reasons.texts[1].len(), 255);
    }
}
