//! Shows operators what a client does: where it pushes to, which queues are full, and from which lists it pops.

use ticketrail_broker::{
    Action, Answer, AuthorizedBroker, Operation, Popper, Wanted, namespace_or_default,
};
use ticketrail_proto::error::Reason;

use super::link::Link;
use crate::commands::Outcome;

impl Link {
    pub(super) fn show_work(
        &self,
        broker: &AuthorizedBroker,
        operations: &[&Operation],
        outcomes: &[Outcome],
    ) {
        let (mut pushed, mut popped) = (Vec::new(), Vec::new());
        for (Operation { name, action }, outcome) in operations.iter().zip(outcomes) {
            match (action, outcome) {
                (Action::Push { messages, .. }, _) if !messages.is_empty() => {
                    add(&mut pushed, name, messages.len());
                    if matches!(outcome, Err(problem) if problem.reason() == Reason::QueueFull) {
                        let namespace = namespace_or_default(&self.namespace);
                        let full = &self.gateway.calls.full_queues;
                        full.add(namespace, Some(name), messages.len() as u64);
                    }
                }
                (_, Ok(Answer::Popped { name, messages })) => {
                    add(&mut popped, name, messages.located().len());
                }
                _ => {}
            }
        }
        if let Some(client) = &self.connection.client {
            for (name, count) in pushed {
                client.sends_to(&self.namespace, name, count);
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

/// Sums up neighbours with one name, so that a pipeline takes each lock once.
fn add<'a>(counts: &mut Vec<(&'a str, usize)>, name: &'a str, count: usize) {
    match counts.last_mut() {
        Some((last, sum)) if *last == name => *sum += count,
        _ => counts.push((name, count)),
    }
}
