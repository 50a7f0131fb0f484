//! The node, as the broker's consumers and publishers of a channel see it. At a stop, the connection ends them itself, in order.

use std::future::pending;
use std::sync::Arc;

use futures::future::BoxFuture;
use ticketrail_broker::{Host, MessageLimits};
use ticketrail_gateway::Gateway;
use ticketrail_proto::error::Problem;

pub(crate) struct ChannelHost {
    gateway: Arc<Gateway>,
    drains: bool,
}

impl ChannelHost {
    /// A consumer gets no more messages once the node drains.
    pub(crate) fn of_consumer(gateway: &Arc<Gateway>) -> Arc<dyn Host> {
        let gateway = Arc::clone(gateway);
        Arc::new(Self {
            gateway,
            drains: true,
        })
    }

    /// A publisher goes on while the node drains, since workers publish their results before they acknowledge.
    pub(crate) fn of_publisher(gateway: &Arc<Gateway>) -> Arc<dyn Host> {
        let gateway = Arc::clone(gateway);
        Arc::new(Self {
            gateway,
            drains: false,
        })
    }
}

impl Host for ChannelHost {
    fn draining(self: Arc<Self>) -> BoxFuture<'static, ()> {
        match self.drains {
            true => Arc::clone(&self.gateway).draining(),
            false => Box::pin(pending()),
        }
    }

    /// The connection watches for a lost quorum, once for all of its channels.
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
