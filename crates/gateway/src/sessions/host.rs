//! The node, as the broker's consumers and publishers of one connection see it. At a stop, the connection ends them itself, in order.

use std::future::pending;
use std::sync::Arc;

use futures::future::BoxFuture;
use ticketrail_broker::{Host, MessageLimits};
use ticketrail_proto::error::Problem;

use crate::gateway::Gateway;

/// The [`Host`] for a protocol whose connection has many consumers or publishers.
pub struct ConnectionHost {
    gateway: Arc<Gateway>,
    drains: bool,
}

impl ConnectionHost {
    /// A consumer gets no more messages once the node drains.
    pub fn of_consumer(gateway: &Arc<Gateway>) -> Arc<dyn Host> {
        let gateway = Arc::clone(gateway);
        Arc::new(Self {
            gateway,
            drains: true,
        })
    }

    /// A publisher goes on while the node drains, since workers publish their results before they acknowledge.
    pub fn of_publisher(gateway: &Arc<Gateway>) -> Arc<dyn Host> {
        let gateway = Arc::clone(gateway);
        Arc::new(Self {
            gateway,
            drains: false,
        })
    }
}

impl Host for ConnectionHost {
    fn draining(self: Arc<Self>) -> BoxFuture<'static, ()> {
        match self.drains {
            true => Arc::clone(&self.gateway).draining(),
            false => Box::pin(pending()),
        }
    }

    /// The connection watches for a lost quorum, once for all of them.
    fn interrupted(self: Arc<Self>) -> BoxFuture<'static, Problem> {
        Box::pin(pending())
    }

    fn drained(&self) -> Problem {
        self.gateway.drained()
    }

    fn message_limits(&self) -> MessageLimits {
        self.gateway.limits
    }
}
