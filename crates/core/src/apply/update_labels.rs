//! `UpdateLabels`.

use super::Answer;
use crate::command::UpdateLabels;
use crate::data::labels::Labels;
use crate::data::limits::ALL_LABELS_BYTES_MAX;
use crate::data::outcome::{Outcome, Rejection};
use crate::state::State;

impl State {
    pub(super) fn update_labels(&mut self, command: &UpdateLabels) -> Answer {
        let of = self.find_labelled(&command.namespace, &command.subject)?;
        let before = self.labels(&of);
        let after = before.changed(&command.set, &command.remove);
        self.check_labels("set", &before, &after)?;
        self.labels.set(of, after);
        Ok(Outcome::Done)
    }

    /// Checks that replacing a resource's labels `before` with `after` stays within the per-resource and cluster-wide limits.
    pub(super) fn check_labels(
        &self,
        field: &'static str,
        before: &Labels,
        after: &Labels,
    ) -> Result<(), Rejection> {
        if let Some(must) = after.wrong() {
            return Err(Rejection::InvalidField { field, must });
        }
        if self.labels.weight() + after.weight() > ALL_LABELS_BYTES_MAX + before.weight() {
            return Err(Rejection::TooMany {
                what: "bytes of labels",
                limit: ALL_LABELS_BYTES_MAX as u64,
            });
        }
        Ok(())
    }
}
