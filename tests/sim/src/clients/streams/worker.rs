//! Works in a group, by long polls or as a consumer. It fails some messages, rejects some and forgets some; at the end it catches up.

use std::time::Duration;

use ticketrail_broker::Urgency;
use ticketrail_broker::internals::{self, Delivery, FailureReasons, attach, settle_leases};
use ticketrail_core::command::{SettleKind, SettleRange};
use ticketrail_core::join_group;
use ticketrail_proto::v1;
use tokio::sync::mpsc;

use super::super::consumer::{News, ON_THE_WAY_MAX, pump};
use super::super::messages::span;
use super::{Client, NAMESPACE, STREAM};

pub(super) async fn run(mut client: Client, group: &str) {
    while !client.stopped() {
        client.pause(10, 300).await;
        match client.dice.percent(25) {
            true => client.consume_in(group).await,
            false => client.receive_in(group).await,
        }
    }
    while client.lag_of(group).await != Some(0) {
        client.receive_in(group).await;
        client.pause(10, 50).await;
    }
}

impl Client {
    async fn receive_in(&mut self, group: &str) {
        self.made += 1;
        let request = v1::ReceiveRequest {
            namespace: NAMESPACE.to_owned(),
            queue: STREAM.to_owned(),
            group: group.to_owned(),
            max_messages: Some(self.dice.between(1, 30) as u32),
            wait: Some(span(self.dice.below(400))),
            receive_attempt_id: format!("{}-{}", self.id, self.made),
            key_prefetch: Some(self.dice.between(1, 4) as u32),
            ..Default::default()
        };
        let received = self.ask(
            |broker, by| async move { internals::lease(&broker, request, by).await },
            &[],
        );
        if let Some((_, deliveries)) = received.await {
            self.work_on(&deliveries).await;
        }
    }

    /// One session, which goes without a word when nothing has come for a while, and now and then before.
    async fn consume_in(&mut self, group: &str) {
        let request = v1::ConsumeOpen {
            namespace: NAMESPACE.to_owned(),
            queue: STREAM.to_owned(),
            group: group.to_owned(),
            prefetch: Some(self.dice.between(1, 20) as u32),
            key_prefetch: Some(self.dice.between(1, 4) as u32),
            ..Default::default()
        };
        let consumer = self.ask(
            |broker, by| async move { attach(&broker, request, by).await },
            &[],
        );
        let consumer = consumer.await;
        let node = self.node.and_then(|id| self.network.node(id));
        let (Some(consumer), Some(node)) = (consumer, node) else {
            return;
        };
        let (news, mut coming) = mpsc::channel(ON_THE_WAY_MAX);
        drop(node.life.spawn(pump(consumer, news)));
        while !self.stopped() && self.dice.percent(90) {
            match tokio::time::timeout(Duration::from_secs(1), coming.recv()).await {
                Ok(Some(News::Deliveries(deliveries))) => self.work_on(&deliveries).await,
                Ok(Some(News::Ended) | None) | Err(_) => return,
            }
        }
    }

    /// What it is told does not matter: the invariants hold the log to what it got.
    async fn work_on(&mut self, deliveries: &[Delivery]) {
        let mut ranges = Vec::new();
        for delivery in deliveries {
            self.history.delivered_in_group(delivery);
            ranges.extend(self.fate().map(|kind| SettleRange {
                queue: delivery.queue,
                first_offset: delivery.offset,
                count: 1,
                first_fence: delivery.fence,
                kind,
                reason: None,
            }));
        }
        self.pause(0, 200).await;
        if !ranges.is_empty() {
            self.ask(
                |broker, by| async move {
                    settle_leases(
                        &broker,
                        ranges,
                        &FailureReasons::default(),
                        Urgency::Now,
                        by,
                    )
                    .await
                },
                &[],
            )
            .await;
        }
    }

    /// None: it forgets the message.
    fn fate(&mut self) -> Option<SettleKind> {
        let delay_ms = Some(self.dice.below(500));
        match self.dice.below(100) {
            _ if self.stopped() => Some(SettleKind::Ack),
            0..=2 => None,
            3..=9 => Some(SettleKind::Nack { delay_ms }),
            10..=15 => Some(SettleKind::Reject),
            _ => Some(SettleKind::Ack),
        }
    }

    async fn lag_of(&mut self, group: &str) -> Option<u64> {
        let name = join_group(STREAM, group);
        let view = self.ask(
            |broker, by| async move {
                let group = broker.read_queue(NAMESPACE, &name, by, |_, view| view.group);
                group.await
            },
            &[],
        );
        view.await.flatten().map(|group| group.lag)
    }
}
