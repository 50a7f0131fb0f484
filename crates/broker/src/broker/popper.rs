//! Shows a client that pops, or reads a group under a name, among the workers. The state knows no connection of either.

use ticketrail_core::{QueueView, Right, State, join_group};

use super::authorized::AuthorizedBroker;
use crate::access::Resource;
use crate::consuming::requests::ClientInfo;
use crate::consuming::workers::Worker;
use crate::consuming::workers::guards::StreamGuard;
use crate::input::limits::CONSUMER_NAME_BYTES_MAX;
use crate::input::names::QueueRef;
use crate::input::namespace::namespace_or_default;

/// Counts as one call of `Receive` until it is dropped.
pub struct Popper(StreamGuard);

impl AuthorizedBroker {
    /// Lists the client as a worker of a list. `None` if there is no such list, or the caller may not consume it.
    #[must_use]
    pub fn popper(&self, namespace: &str, list: &str, client: &ClientInfo) -> Option<Popper> {
        self.list_worker(Right::Consume, (namespace, list), "", client, is_list)
    }

    /// Like [`Self::popper`], for a client that waits for the messages of a work queue or a group.
    #[must_use]
    pub fn poller(&self, queue: QueueRef<'_>, client: &ClientInfo) -> Option<Popper> {
        let names = (queue.namespace(), &*queue.joined());
        let delivers = |view: &QueueView<'_>| view.stream.is_none();
        self.list_worker(Right::Consume, names, "", client, delivers)
    }

    /// Lists the client as a worker of the list to which it has moved an element. `None` if anybody has ever pushed to that list:
    /// only one that is filled by moves alone holds the jobs that their workers have begun.
    #[must_use]
    pub fn mover(&self, namespace: &str, list: &str, client: &ClientInfo) -> Option<Popper> {
        let holds_jobs = |view: &QueueView<'_>| is_list(view) && view.counters.published == 0;
        self.list_worker(Right::Publish, (namespace, list), "", client, holds_jobs)
    }

    /// Lists the client as a named consumer of a group. `None` if there is no such group, or the caller may not consume it.
    #[must_use]
    pub fn named_reader(
        &self,
        namespace: &str,
        (stream, group): (&str, &str),
        consumer: &str,
        client: &ClientInfo,
    ) -> Option<Popper> {
        if !(1..=CONSUMER_NAME_BYTES_MAX).contains(&consumer.len()) {
            return None;
        }
        let joined = join_group(stream, group);
        let leases = |view: &QueueView<'_>| view.group.is_some_and(|group| !group.has_positions);
        self.list_worker(
            Right::Consume,
            (namespace, joined.as_str()),
            consumer,
            client,
            leases,
        )
    }

    /// `consumer` is empty unless the worker is a named consumer.
    fn list_worker(
        &self,
        right: Right,
        (namespace, queue): (&str, &str),
        consumer: &str,
        client: &ClientInfo,
        fits: fn(&QueueView<'_>) -> bool,
    ) -> Option<Popper> {
        let namespace = namespace_or_default(namespace);
        let find = |state: &State| Some(state.queue(namespace, queue).filter(fits)?.id);
        let id = self.replica().with_state(find)?;
        let may = self.caller().may(right, Resource::queue(namespace, queue));
        let deliverer = &self.broker().parts.deliverer;
        may.then(|| {
            let worker = Worker {
                is_named: !consumer.is_empty(),
                ..deliverer.new_worker(consumer, self.caller(), client)
            };
            Popper(StreamGuard::new(deliverer, id, 0, worker))
        })
    }
}

impl Popper {
    /// Adds elements to the worker's count of messages.
    pub fn took(&self, elements: usize) {
        self.0.took(elements);
    }
}

fn is_list(view: &QueueView<'_>) -> bool {
    view.stream.is_none() && view.group.is_none()
}
