//! Shows a client among the workers of the lists that it pops, and of the groups that it reads.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};

use ticketrail_broker::{Action, Answer, AuthorizedBroker, GroupAction, Operation, Popper};
use ticketrail_core::command::ConsumerAction;

use super::link::Link;
use crate::commands::Outcome;
use crate::limits::MOVE_TARGETS_MAX;

/// The lists to which a connection has lately moved elements, the newest last. It stays their worker until it closes, since a job may take long.
#[derive(Default)]
pub(super) struct MoveTargets(Mutex<VecDeque<(String, Popper)>>);

/// Where a client works.
#[derive(Clone, Copy, PartialEq)]
enum Place<'a> {
    List(&'a str),
    /// The list to which it moves an element.
    Target(&'a str),
    Group {
        stream: &'a str,
        group: &'a str,
        consumer: &'a str,
    },
}

impl Link {
    pub(super) fn show_work(
        &self,
        broker: &AuthorizedBroker,
        operations: &[&Operation],
        outcomes: &[Outcome],
    ) {
        let mut taken = Vec::new();
        for (operation, outcome) in operations.iter().zip(outcomes) {
            match outcome {
                Ok(Answer::Popped { name, messages }) => {
                    let count = messages.located().len();
                    add(&mut taken, Place::List(name), count);
                    if let Action::Pop { to: Some(to), .. } = &operation.action
                        && count > 0
                    {
                        add(&mut taken, Place::Target(&to.0), count);
                    }
                }
                Ok(Answer::Held { messages, .. }) => {
                    if let Some(place) = group_of(operation) {
                        let kept = messages.located().iter().filter(|it| it.body.is_some());
                        add(&mut taken, place, kept.count());
                    }
                }
                _ => {}
            }
        }
        for (place, count) in taken {
            if let Some(popper) = self.popper(broker, place) {
                popper.took(count);
                if let Place::Target(list) = place {
                    self.move_targets.keep(list, popper);
                }
            }
        }
    }

    /// Lists the client as a worker of the lists and groups on which it waits to do `attempt`, while the result is kept.
    pub(super) fn show_wait(
        &self,
        broker: &AuthorizedBroker,
        attempt: &[Operation],
    ) -> Vec<Popper> {
        let mut places = Vec::new();
        for operation in attempt {
            if let Action::Pop { others, .. } = &operation.action {
                places.push(Place::List(&operation.name));
                places.extend(others.iter().map(|list| Place::List(list)));
            }
            places.extend(group_of(operation));
        }
        let popper = |place| self.popper(broker, place);
        places.into_iter().filter_map(popper).collect()
    }

    fn popper(&self, broker: &AuthorizedBroker, place: Place<'_>) -> Option<Popper> {
        let namespace = self.database.namespace(broker.caller());
        let client = &self.connection.client_info();
        match place {
            Place::List(list) => broker.popper(namespace, list, client),
            Place::Target(list) => broker.mover(namespace, list, client),
            Place::Group {
                stream,
                group,
                consumer,
            } => broker.named_reader(namespace, (stream, group), consumer, client),
        }
    }
}

impl MoveTargets {
    fn keep(&self, list: &str, popper: Popper) {
        let mut targets = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        targets.retain(|(known, _)| known != list);
        if targets.len() == MOVE_TARGETS_MAX {
            targets.pop_front();
        }
        targets.push_back((list.to_owned(), popper));
    }
}

/// The group and the consumer of an operation that reads or claims entries.
fn group_of(operation: &Operation) -> Option<Place<'_>> {
    match &operation.action {
        Action::Group {
            group,
            action: GroupAction::As { consumer, action },
        } if !matches!(action, ConsumerAction::Join | ConsumerAction::Leave) => {
            Some(Place::Group {
                stream: &operation.name,
                group,
                consumer,
            })
        }
        _ => None,
    }
}

/// Sums up neighbours with one place, so that a pipeline takes each lock once.
fn add<'a>(taken: &mut Vec<(Place<'a>, usize)>, place: Place<'a>, count: usize) {
    match taken.last_mut() {
        Some((last, sum)) if *last == place => *sum += count,
        _ => taken.push((place, count)),
    }
}
