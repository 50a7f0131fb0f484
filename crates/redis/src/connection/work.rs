//! Shows a client that pops among the workers of its lists.

use ticketrail_broker::{Answer, AuthorizedBroker, Popper, Wanted};

use super::link::Link;
use crate::commands::Outcome;

impl Link {
    pub(super) fn show_work(&self, broker: &AuthorizedBroker, outcomes: &[Outcome]) {
        // Neighbours with one name are summed up, so that a pipeline takes each lock once.
        let mut popped: Vec<(&str, usize)> = Vec::new();
        for outcome in outcomes {
            if let Ok(Answer::Popped { name, messages }) = outcome {
                match popped.last_mut() {
                    Some((last, sum)) if last == name => *sum += messages.located().len(),
                    _ => popped.push((name, messages.located().len())),
                }
            }
        }
        for (name, count) in popped {
            if let Some(popper) = self.popper(broker, name) {
                popper.took(count);
            }
        }
    }

    /// Lists the client as a worker of the lists on which it waits, while the result is kept.
    pub(super) fn show_wait(&self, broker: &AuthorizedBroker, wanted: &[Wanted]) -> Vec<Popper> {
        let popper = |wanted: &Wanted| match wanted {
            Wanted::Element(list) => self.popper(broker, list),
            // The state knows the consumers of a group.
            Wanted::Lease(_) | Wanted::Delivery { .. } | Wanted::Message { .. } => None,
        };
        wanted.iter().filter_map(popper).collect()
    }

    fn popper(&self, broker: &AuthorizedBroker, list: &str) -> Option<Popper> {
        broker.popper(&self.namespace, list, &self.connection.client_info())
    }
}
