//! `CreateLabelled`.

use super::Answer;
use super::create_binding::Strictness;
use crate::command::{CreateLabelled, Creation};
use crate::data::labels::Labels;
use crate::state::State;

impl State {
    pub(super) fn create_labelled(&mut self, command: &CreateLabelled) -> Answer {
        self.create_with_labels(&command.creation, &command.labels, Strictness::OfExchange)
    }

    pub(super) fn create_with_labels(
        &mut self,
        creation: &Creation,
        labels: &Labels,
        strictness: Strictness,
    ) -> Answer {
        let (namespace, subject) = creation.subject();
        let before = self.labels_by_name(namespace, &subject).unwrap_or_default();
        let after = before.changed(labels, &[]);
        self.check_labels(namespace, "labels", &before, &after)?;
        let outcome = match creation {
            Creation::Namespace(creation) => self.create_namespace(creation),
            Creation::Queue(creation) => self.create_queue(creation),
            Creation::Exchange(creation) => self.create_exchange(creation),
            Creation::Binding(creation) => self.create_binding(creation, strictness),
        }?;
        match self.find_labelled(namespace, &subject) {
            Ok(of) => self.set_labels(namespace, of, after),
            Err(_) => self.context.halt("what was made with labels is not there"),
        }
        Ok(outcome)
    }
}
