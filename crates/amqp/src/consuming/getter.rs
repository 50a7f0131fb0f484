//! Gets without a channel, for the HTTP API. Their messages stay leased until the end, and then all have one verdict.

use std::time::Duration;

use ticketrail_broker::{AuthorizedBroker, Consumer, ConsumerEnd, ConsumerEvent};
use ticketrail_proto::v1;
use ticketrail_rabbitmq::QueueType;

use super::open::attach_getter;
use super::subscription::Verdict;
use crate::exception::Exception;
use crate::message::{self, Outgoing};
use crate::topology::Topology;

/// Dropping it without [`Self::end`] counts as a broken connection, which requeues its messages.
pub(crate) struct Getter {
    consumer: Box<Consumer>,
    shows_count: bool,
    /// The ids of deliveries count from 1, so this is also the last id.
    delivered: u64,
}

impl Getter {
    pub(crate) async fn open(
        topology: &Topology,
        broker: &AuthorizedBroker,
        queue: &str,
    ) -> Result<Self, Exception> {
        let (consumer, info) = attach_getter(topology, broker, queue, false).await?;
        let is_quorum = info.rules.queue_type == Some(QueueType::Quorum);
        Ok(Self {
            shows_count: is_quorum || consumer.load().unwrap_or_default().has_delivery_limit,
            consumer,
            delivered: 0,
        })
    }

    /// Asks for one message. Returns what has come, and how many messages are still ready.
    pub(crate) async fn get(&mut self) -> Result<(Vec<Outgoing>, u64), Exception> {
        self.consumer.fetch();
        let mut messages = Vec::new();
        loop {
            match self.consumer.next().await {
                ConsumerEvent::Deliveries(batch) => {
                    for delivery in batch.decode()? {
                        self.delivered = delivery.delivery_id;
                        messages.push(message::delivered(delivery, self.shows_count));
                    }
                }
                ConsumerEvent::Fetched { ready } => return Ok((messages, ready)),
                ConsumerEvent::Ended(ConsumerEnd::Closed) => return Ok((messages, 0)),
                ConsumerEvent::Ended(
                    ConsumerEnd::Cancelled(problem) | ConsumerEnd::Failed(problem),
                ) => return Err(problem.into()),
                _ => {}
            }
        }
    }

    /// Settles all messages, and ends the session. Without a verdict, they return to their queue and no delivery counts.
    pub(crate) async fn end(mut self, verdict: Option<Verdict>) {
        if let Some(verdict) = verdict
            && self.delivered > 0
        {
            let (kind, delay) = verdict.settlement(Duration::ZERO);
            let all = v1::SettleRange {
                first_delivery_id: 1,
                last_delivery_id: self.delivered,
                kind,
                delay,
                ..Default::default()
            };
            self.consumer.settle(&[all], &[], None);
        }
        self.consumer.drain(true);
        loop {
            let event = self.consumer.next().await;
            if let ConsumerEvent::Drained { .. } | ConsumerEvent::Ended(_) = event {
                return;
            }
        }
    }
}
