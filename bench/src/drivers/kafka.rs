//! Kafka's protocol by librdkafka: its default producers, and consumers whose commits go in the background.
//!
//! A stream is a topic with a partition for each publisher and member. A queue is a topic with one partition.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use futures::{FutureExt, StreamExt};
use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, TopicReplication, TopicResult};
use rdkafka::client::{Client, DefaultClientContext};
use rdkafka::consumer::{Consumer, StreamConsumer};
use rdkafka::error::KafkaError;
use rdkafka::producer::{BaseRecord, DeliveryResult, Producer, ProducerContext, ThreadedProducer};
use rdkafka::{ClientConfig, ClientContext, Message, Offset, TopicPartitionList};
use tokio::net::TcpStream;
use tokio::sync::{Mutex, mpsc};
use tokio::task::{block_in_place, spawn_blocking};

use super::{Broker, Confirm, Publisher, RECEIVED_MAX, Subscriber};
use crate::loads::{BODY_BYTES, CLIENTS, PREFETCH};

const WAIT_MAX: Duration = Duration::from_secs(15);
const ASK_EVERY: Duration = Duration::from_millis(100);

pub(crate) struct Kafka {
    config: ClientConfig,
    admin: AdminClient<DefaultClientContext>,
    /// The members of the one group that no subscriber has taken yet.
    members: Mutex<Vec<StreamConsumer>>,
}

impl Kafka {
    async fn create_topic(&self, name: &str, partitions: usize) -> Result<()> {
        let topic = NewTopic::new(name, partitions.try_into()?, TopicReplication::Fixed(3));
        let topics = [topic.set("retention.ms", "-1")];
        let created = self.admin.create_topics(&topics, &AdminOptions::new());
        check(created.await?)?;
        // Kafka answers before its brokers know the topic.
        for partition in 0..partitions.try_into()? {
            retry(|| {
                Ok(self
                    .admin
                    .inner()
                    .fetch_watermarks(name, partition, WAIT_MAX)?)
            })?;
        }
        Ok(())
    }

    fn consumer(&self, group: &str, prefetch: u16) -> Result<StreamConsumer> {
        let fetch_bytes = usize::from(prefetch) * BODY_BYTES;
        let mut config = self.config.clone();
        config
            .set("group.id", group)
            .set("auto.offset.reset", "earliest")
            // With the default of 5 s, a measurement might contain no commit.
            .set("auto.commit.interval.ms", "100")
            .set("max.partition.fetch.bytes", fetch_bytes.to_string())
            // The library stops fetching for a second when its queue is full, so the queue takes a whole replay.
            .set("queued.min.messages", "1000000")
            .set("queued.max.messages.kbytes", "1048576");
        Ok(config.create()?)
    }

    fn check_members(&self, group: &str) -> Result<()> {
        let list = self.admin.inner().fetch_group_list(Some(group), WAIT_MAX)?;
        let mut groups = list.groups().iter();
        let is_complete = groups.any(|it| it.state() == "Stable" && it.members().len() == CLIENTS);
        ensure!(is_complete, "not all members joined `{group}`");
        Ok(())
    }
}

impl Broker for Kafka {
    type Publisher = KafkaPublisher;
    type Subscriber = KafkaSubscriber;

    async fn connect(endpoints: &[String]) -> Result<Self> {
        // The library itself would keep trying.
        TcpStream::connect(endpoints.first().context("no endpoint")?).await?;
        let mut config = ClientConfig::new();
        config
            .set("bootstrap.servers", endpoints.join(","))
            .set("socket.nagle.disable", "true");
        Ok(Self {
            admin: config.create()?,
            config,
            members: Mutex::default(),
        })
    }

    async fn create_queue(&self, queue: &str) -> Result<()> {
        self.create_topic(queue, 1).await
    }

    async fn delete_queue(&self, queue: &str) -> Result<()> {
        let deleted = self.admin.delete_topics(&[queue], &AdminOptions::new());
        check(deleted.await?)
    }

    async fn create_stream(&self, stream: &str) -> Result<()> {
        self.create_topic(stream, CLIENTS).await
    }

    /// All members join here, so that no load measures the rebalance. A member fetches nothing before its first `receive`.
    async fn create_group(&self, stream: &str, group: &str) -> Result<()> {
        for _ in 0..CLIENTS {
            let member = self.consumer(group, PREFETCH)?;
            member.subscribe(&[stream])?;
            self.members.lock().await.push(member);
        }
        retry(|| self.check_members(group))
    }

    async fn group_subscriber(
        &self,
        _: &str,
        _: &str,
        _: usize,
        _: u16,
    ) -> Result<KafkaSubscriber> {
        let member = self.members.lock().await.pop();
        Ok(KafkaSubscriber(
            member.context("the group has no more members")?,
        ))
    }

    async fn leader(&self, _: &str) -> Result<usize> {
        bail!("the protocol does not tell which node leads the log")
    }

    async fn publisher(&self, topic: &str, place: usize) -> Result<KafkaPublisher> {
        let partitions = fetch_partition_count(self.admin.inner(), topic)?;
        // Not idempotent: such a producer spins while a batch waits for the one in flight, and takes the CPUs from the nodes.
        let mut config = self.config.clone();
        if partitions == 1 {
            // The paced messages of a queue go one by one, as they do by gRPC.
            config.set("linger.ms", "0");
        }
        let producer: ThreadedProducer<Reports> = config.create_with_context(Reports)?;
        // It learns the topic now, and not at its first message.
        fetch_partition_count(producer.client(), topic)?;
        Ok(KafkaPublisher {
            producer,
            topic: topic.to_owned(),
            partition: (place % partitions).try_into()?,
        })
    }

    /// It commits, but joins no group: a queue has one subscriber.
    async fn subscriber(&self, queue: &str, _: usize, prefetch: u16) -> Result<KafkaSubscriber> {
        let consumer = self.consumer(queue, prefetch)?;
        // It connects to the topic's node now.
        let (first, _) = block_in_place(|| consumer.fetch_watermarks(queue, 0, WAIT_MAX))?;
        let mut partitions = TopicPartitionList::new();
        partitions.add_partition_offset(queue, 0, Offset::Offset(first))?;
        consumer.assign(&partitions)?;
        Ok(KafkaSubscriber(consumer))
    }
}

pub(crate) struct KafkaPublisher {
    producer: ThreadedProducer<Reports>,
    topic: String,
    partition: i32,
}

impl Publisher for KafkaPublisher {
    async fn publish(&mut self, bodies: Vec<Bytes>) -> Result<Confirm> {
        let (failed, mut failures) = mpsc::channel(1);
        let failed = Arc::new(failed);
        for body in &bodies {
            let record =
                BaseRecord::<(), [u8], _>::with_opaque_to(&self.topic, Arc::clone(&failed));
            let record = record.partition(self.partition).payload(&body[..]);
            self.producer.send(record).map_err(|(error, _)| error)?;
        }
        Ok(Box::pin(async move {
            failures
                .recv()
                .await
                .map_or(Ok(()), |error| Err(error.into()))
        }))
    }
}

pub(crate) struct KafkaSubscriber(StreamConsumer);

impl Subscriber for KafkaSubscriber {
    async fn receive(&mut self) -> Result<Vec<Bytes>> {
        // The library's stream never yields while it has records, which would starve the other tasks.
        tokio::task::yield_now().await;
        let mut records = self.0.stream();
        let first = records.next().await.context("the consumer ended")?;
        let waiting = std::iter::from_fn(|| records.next().now_or_never().flatten());
        std::iter::once(first)
            .chain(waiting)
            .take(RECEIVED_MAX)
            .map(|record| {
                Ok(Bytes::copy_from_slice(
                    record?.payload().unwrap_or_default(),
                ))
            })
            .collect()
    }

    /// The library's next commit covers all that was received.
    async fn acknowledge(&mut self) -> Result<()> {
        Ok(())
    }

    async fn close(self) -> Result<()> {
        Ok(spawn_blocking(move || drop(self)).await?)
    }
}

/// The records of one `publish` share a channel. It gets their first error, and closes with their last delivery report.
struct Reports;

impl ClientContext for Reports {}

impl ProducerContext for Reports {
    type DeliveryOpaque = Arc<mpsc::Sender<KafkaError>>;

    fn delivery(&self, report: &DeliveryResult<'_>, failed: Self::DeliveryOpaque) {
        if let Err((error, _)) = report {
            let _ = failed.try_send(error.clone());
        }
    }
}

fn fetch_partition_count(client: &Client<impl ClientContext>, topic: &str) -> Result<usize> {
    retry(|| {
        let metadata = client.fetch_metadata(Some(topic), WAIT_MAX)?;
        let found = metadata.topics().iter().find(|one| one.error().is_none());
        let found = found.with_context(|| format!("topic `{topic}` not found"))?;
        Ok(found.partitions().len())
    })
}

/// Repeats a blocking call until it succeeds, for at most [`WAIT_MAX`].
fn retry<T>(call: impl Fn() -> Result<T>) -> Result<T> {
    let begun = Instant::now();
    block_in_place(|| {
        loop {
            match call() {
                Err(_) if begun.elapsed() < WAIT_MAX => std::thread::sleep(ASK_EVERY),
                last => return last,
            }
        }
    })
}

fn check(results: Vec<TopicResult>) -> Result<()> {
    match results.into_iter().find_map(Result::err) {
        Some((topic, code)) => bail!("topic `{topic}`: {code}"),
        None => Ok(()),
    }
}
