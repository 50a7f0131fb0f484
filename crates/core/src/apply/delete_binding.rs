//! `DeleteBinding`.

use super::Answer;
use crate::command::DeleteBinding;
use crate::data::outcome::Outcome;
use crate::state::State;

impl State {
    pub(super) fn delete_binding(&mut self, command: &DeleteBinding) -> Answer {
        let (id, number) = self.find_binding(&command.namespace, &command.binding)?;
        self.remove_binding(id, number);
        Ok(Outcome::Done)
    }
}
