//! Leases the topic's records, whose keys the leader must load for that. It fails some, so that later ones of their keys must wait.

use ticketrail_broker::Urgency;
use ticketrail_broker::internals::{FailureReasons, lease, settle_leases};
use ticketrail_core::command::{SettleKind, SettleRange};
use ticketrail_proto::v1;

use super::super::messages::span;
use super::{Client, NAMESPACE, TOPIC, WORKERS};

/// Never returns.
pub(super) async fn run(mut client: Client) {
    loop {
        client
            .pause(10, if client.stopped() { 50 } else { 600 })
            .await;
        client.made += 1;
        let request = v1::ReceiveRequest {
            namespace: NAMESPACE.to_owned(),
            queue: TOPIC.to_owned(),
            group: WORKERS.to_owned(),
            max_messages: Some(20),
            wait: Some(span(400)),
            receive_attempt_id: format!("{}-{}", client.id, client.made),
            key_prefetch: Some(1),
            ..Default::default()
        };
        let (_, deliveries) = client
            .on_any_node(|broker, by| async move { lease(&broker, request, by).await })
            .await;
        let (history, mut ranges) = (&client.history, Vec::new());
        for got in deliveries.iter() {
            history.check_bytes(got.message_id, &got.message);
            history.must(history.topic(|topic| topic.keys.delivered(got.offset)));
            history.count(|counts| counts.records_leased += 1);
        }
        for got in deliveries {
            let kind = if !client.stopped() && client.dice.percent(10) {
                SettleKind::Nack {
                    delay_ms: Some(500),
                }
            } else {
                history.topic(|topic| topic.keys.acknowledges(got.offset));
                SettleKind::Ack
            };
            ranges.push(SettleRange {
                queue: got.queue,
                first_offset: got.offset,
                count: 1,
                first_fence: got.fence,
                kind,
                reason: None,
            });
        }
        if !ranges.is_empty() {
            let settled = client.call(|broker, by| async move {
                let reasons = FailureReasons::default();
                settle_leases(&broker, ranges, &reasons, Urgency::Now, by).await
            });
            settled.await;
        }
    }
}
