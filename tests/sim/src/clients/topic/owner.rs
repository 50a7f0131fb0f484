//! Creates, enlarges and trims the topic, publishes ordinary messages to it, and reads old records again.

use ticketrail_broker::{StartPosition, Valid};
use ticketrail_core::{QueueChanges, QueueKind, QueueSettings, StreamPosition};

use super::super::messages::{batch_of, to_queue};
use super::super::plain_settings;
use super::{Client, NAMESPACE, PARTITIONS_MAX, TOPIC, WORKERS};
use crate::invariants::Positions;
use crate::names;

pub(super) async fn run(client: &mut Client) {
    let mut rounds = 0;
    while !client.stopped() || client.partition_count() < PARTITIONS_MAX {
        client.pause(50, 500).await;
        rounds += 1;
        match client.dice.below(4) {
            _ if rounds == 4 => client.enlarge(PARTITIONS_MAX).await,
            0 => client.publish_clicks().await,
            1 => client.trim_partitions().await,
            _ => {
                let mut from = client.some_offsets().await;
                client.fetch_records(&mut from).await;
            }
        }
    }
}

impl Client {
    pub(super) async fn create_topic(&mut self) {
        while !self.history.has_streams() {
            self.pause(50, 100).await;
        }
        self.on_any_node(|broker, by| async move {
            let stream = broker.valid(QueueSettings {
                kind: QueueKind::Stream,
                ..QueueSettings::default()
            });
            let group = broker.valid(QueueSettings {
                lease_ms: 1_000,
                ..plain_settings()
            });
            let start = StartPosition::At(StreamPosition::Earliest);
            broker
                .create_namespace(names::namespace(NAMESPACE), Valid::no_labels(), by)
                .await?;
            broker
                .create_queue(
                    names::name(NAMESPACE, TOPIC),
                    stream,
                    Valid::no_labels(),
                    by,
                )
                .await?;
            broker
                .create_group(names::group(NAMESPACE, TOPIC, WORKERS), start, group, by)
                .await
        })
        .await;
        self.publish_clicks().await;
        while !self.history.has_partitions() {
            self.pause(50, 100).await;
        }
        self.enlarge(PARTITIONS_MAX / 2).await;
    }

    async fn enlarge(&mut self, count: u32) {
        self.on_any_node(move |broker, by| async move {
            let changes = broker.valid(QueueChanges {
                partitions: Some(Some(count.into())),
                ..QueueChanges::default()
            });
            broker
                .update_queue(names::queue(NAMESPACE, TOPIC), changes, None, by)
                .await
        })
        .await;
        self.history.topic(|topic| topic.partition_count = count);
    }

    /// Tries once, since a repetition could store them twice.
    async fn publish_clicks(&mut self) {
        let messages: Vec<_> = (0..3).map(|_| to_queue(TOPIC, &self.click())).collect();
        self.history.publish_tried(&messages);
        let batch = batch_of(NAMESPACE, None, "", messages);
        self.call(|broker, by| async move { broker.publish(batch, by).await })
            .await;
    }

    /// An offset in each partition, often in the middle of a batch.
    async fn some_offsets(&mut self) -> Positions {
        let views = self.read_offsets().await;
        let offsets = views
            .iter()
            .map(|view| self.dice.between(view.start, view.end));
        (0..).zip(offsets).collect()
    }

    async fn trim_partitions(&mut self) {
        let (offsets, mut starts) = (self.some_offsets().await, Vec::new());
        for (&number, &start) in &offsets {
            self.history.partition(number, |it| it.trim_tried = start);
            starts.push((number, Some(start)));
        }
        let trimmed = self.on_any_node(|broker, by| async move {
            let offsets = broker.offsets(by).await?;
            offsets.trim(NAMESPACE, TOPIC, &starts).await
        });
        for (told, (number, start)) in trimmed.await.into_iter().zip(offsets) {
            if told.as_ref().ok() != Some(&start) {
                self.history.violation(format!(
                    "a trim of partition {number} to {start} is answered {told:?}"
                ));
            }
            self.history
                .partition(number, |it| it.confirmed.start = start);
        }
    }
}
