//! `UpdateLabels`.

use super::Answer;
use crate::command::UpdateLabels;
use crate::data::cap::Cap;
use crate::data::labels::Labels;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::row::LabelsOf;
use crate::state::State;

impl State {
    pub(super) fn update_labels(&mut self, command: &UpdateLabels) -> Answer {
        let of = self.find_labelled(&command.namespace, &command.subject)?;
        let before = self.labels(&of);
        let after = before.changed(&command.set, &command.remove);
        self.check_labels(&command.namespace, "set", &before, &after)?;
        self.set_labels(&command.namespace, of, after);
        Ok(Outcome::Done)
    }

    /// Replaces the labels of an object. Those of a queue may change its policy.
    pub(super) fn set_labels(&mut self, namespace: &str, of: LabelsOf, labels: Labels) {
        let queue = match of {
            LabelsOf::Queue(id) if self.labels(&of) != labels => Some(id),
            _ => None,
        };
        self.labels.set(namespace, of, labels);
        if let Some(id) = queue {
            self.follow_policy(id);
        }
    }

    /// Checks that replacing a resource's labels `before` with `after` stays within the per-resource and cluster-wide limits.
    pub(super) fn check_labels(
        &self,
        namespace: &str,
        field: &'static str,
        before: &Labels,
        after: &Labels,
    ) -> Result<(), Rejection> {
        if let Some(must) = after.wrong() {
            return Err(Rejection::InvalidField { field, must });
        }
        let growth = after.weight().saturating_sub(before.weight());
        self.check_share(Cap::LabelBytes, namespace, growth)
    }
}
