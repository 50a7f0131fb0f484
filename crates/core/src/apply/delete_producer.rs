//! `DeleteProducer`.

use super::Answer;
use crate::command::DeleteProducer;
use crate::data::outcome::{Outcome, Rejection};
use crate::state::State;

impl State {
    pub(super) fn delete_producer(&mut self, command: &DeleteProducer) -> Answer {
        let Some(namespace) = self.namespaces.get(&command.namespace) else {
            return Err(Rejection::NamespaceNotFound {
                namespace: command.namespace.clone(),
            });
        };
        let Some(id) = namespace.producer_names.get(&command.name).copied() else {
            return Err(Rejection::ProducerNotFound {
                name: command.name.clone(),
            });
        };
        self.forget_producer(id);
        Ok(Outcome::Done)
    }
}
