//! The gateway as the [`Host`] of the broker's consumers and publishers.

use std::sync::Arc;

use futures::future::BoxFuture;
use ticketrail_broker::{Host, MessageLimits};
use ticketrail_proto::error::Problem;

use super::Gateway;

impl Host for Gateway {
    fn draining(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move { self.stopping.drains().await })
    }

    fn interrupted(self: Arc<Self>) -> BoxFuture<'static, Problem> {
        Box::pin(async move {
            tokio::select! {
                biased;
                () = self.stopping.ends() => self.cut_off(),
                () = self.quorum_loss.begins() => self.lost_quorum(),
            }
        })
    }

    fn drained(&self) -> Problem {
        self.shutting_down()
    }

    fn message_limits(&self) -> MessageLimits {
        self.limits
    }
}
