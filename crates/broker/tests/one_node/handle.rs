//! A user's broker together with its node's, which no protocol gets.

use std::ops::Deref;

use ticketrail_broker::{Broker, OnBehalf, Valid};

/// Makes the calls of `user`.
#[derive(Clone)]
pub(crate) struct Handle {
    pub(crate) user: OnBehalf,
    pub(crate) node: Broker,
}

impl Handle {
    /// The node itself as the user, with every right.
    pub(crate) fn of_node(node: &Broker) -> Self {
        Self {
            user: node.on_behalf_of(&node.own_caller()),
            node: node.clone(),
        }
    }

    /// Leaves the checks of a value to the state machine.
    pub(crate) fn valid<T>(&self, value: T) -> Valid<T> {
        self.node.assume_valid(value)
    }
}

impl Deref for Handle {
    type Target = OnBehalf;

    fn deref(&self) -> &OnBehalf {
        &self.user
    }
}
