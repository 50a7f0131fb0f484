//! Shows a client that pops among the workers of its list. A pop has no session, so the state does not know of it.

use ticketrail_core::{Right, State};

use super::authorized::AuthorizedBroker;
use crate::access::Resource;
use crate::consuming::requests::ClientInfo;
use crate::consuming::workers::guards::StreamGuard;
use crate::input::namespace::namespace_or_default;

/// Counts as one call of `Receive` until it is dropped.
pub struct Popper(StreamGuard);

impl AuthorizedBroker {
    /// Lists the client as a worker of a list. `None` if there is no such list, or the caller may not consume it.
    #[must_use]
    pub fn popper(&self, namespace: &str, list: &str, client: &ClientInfo) -> Option<Popper> {
        let namespace = namespace_or_default(namespace);
        let find = |state: &State| {
            let view = state.queue(namespace, list)?;
            (view.stream.is_none() && view.group.is_none()).then_some(view.id)
        };
        let queue = self.replica().with_state(find)?;
        let may = self
            .caller()
            .may(Right::Consume, Resource::name(namespace, list));
        let deliverer = &self.broker().parts.deliverer;
        may.then(|| {
            Popper(StreamGuard::new(
                deliverer,
                queue,
                0,
                deliverer.new_worker("", self.caller(), client),
            ))
        })
    }
}

impl Popper {
    /// Adds elements to the worker's count of messages.
    pub fn took(&self, elements: usize) {
        self.0.took(elements);
    }
}
