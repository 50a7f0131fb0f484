//! A user's broker together with its node's, which no protocol gets.

use std::ops::Deref;

use ticketrail_broker::{AuthorizedBroker, Broker, Valid};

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
}

impl Deref for Handle {
    type Target = AuthorizedBroker;

    fn deref(&self) -> &AuthorizedBroker {
        &self.user
    }
}
