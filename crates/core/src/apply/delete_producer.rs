//! `DeleteProducer`.

use super::Answer;
use crate::command::DeleteProducer;
use crate::data::outcome::{Outcome, Rejection};
use crate::state::State;

impl State {
    pub(super) fn delete_producer(&mut self, command: &DeleteProducer) -> Answer {
        let namespace = self.find_namespace(&command.namespace)?;
        let Some(id) = namespace.producer_names.get(&command.name).copied() else {
            return Err(Rejection::ProducerNotFound {
                name: command.name.clone(),
            });
        };
        self.forget_producer(id);
        Ok(Outcome::Done)
    }
}
