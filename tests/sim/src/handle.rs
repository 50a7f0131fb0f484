//! A user's broker together with its node's, which no protocol gets.

use std::ops::Deref;

use ticketrail_broker::{AuthorizedBroker, Broker, Valid};
use ticketrail_core::{QueueView, State};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

/// Makes the calls of `user`.
#[derive(Clone)]
pub(crate) struct Handle {
    pub(crate) user: AuthorizedBroker,
    pub(crate) node: Broker,
}

impl Handle {
    /// The node itself as the user, with every right.
    pub(crate) fn of_node(node: &Broker) -> Self {
        Self {
            user: node.authorized_for(&node.own_caller()),
            node: node.clone(),
        }
    }

    /// Leaves the checks of a value to the state machine.
    pub(crate) fn valid<T>(&self, value: T) -> Valid<T> {
        self.node.assume_valid(value)
    }

    /// A linearizable read of a queue, or of a group by its joined name.
    pub(crate) async fn read_queue<T>(
        &self,
        namespace: &str,
        name: &str,
        deadline: Instant,
        read: impl FnOnce(&State, QueueView<'_>) -> T,
    ) -> Result<T, Problem> {
        let look = |state: &State| Some(read(state, state.queue(namespace, name)?));
        let found = self.node.read(deadline, look).await?;
        found.ok_or_else(|| Problem::queue_not_found(namespace, name))
    }
}

impl Deref for Handle {
    type Target = AuthorizedBroker;

    fn deref(&self) -> &AuthorizedBroker {
        &self.user
    }
}
