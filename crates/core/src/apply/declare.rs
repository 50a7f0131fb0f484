//! `Declare`.

use super::Answer;
use super::create_binding::Strictness;
use crate::command::{Creation, Declare};
use crate::data::outcome::Outcome;
use crate::state::State;

impl State {
    pub(super) fn declare(&mut self, command: &Declare) -> Answer {
        let Declare { creation, labels } = command;
        let (namespace, subject) = creation.subject();
        if let Creation::Queue(wanted) = creation {
            if let Ok(id) = self.find_target(namespace, &wanted.queue) {
                return Ok(self.redeclare_queue(id));
            }
        } else if self.find_labelled(namespace, &subject).is_ok() {
            return Ok(Outcome::Declared { created: false });
        }
        match self.create_with_labels(creation, labels, Strictness::Lenient)? {
            Outcome::Done => Ok(Outcome::Declared { created: true }),
            outcome => Ok(outcome),
        }
    }
}
