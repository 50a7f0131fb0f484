//! Unary calls on one connection, and Ticketrail's by bare gRPC.
//!
//! The client library is not used, since it adds an id to each publish and receive. SQS's calls have none, and would get less work.

use std::future::Future;
use std::time::Duration;

use anyhow::{Result, ensure};
use bytes::Bytes;
use ticketrail_proto::v1;
use ticketrail_proto::v1::consumer_service_client::ConsumerServiceClient;
use ticketrail_proto::v1::publisher_service_client::PublisherServiceClient;
use tonic::transport::{Channel, Endpoint};

/// Each receive is a long poll of this length.
pub(super) const WAIT: Duration = Duration::from_secs(20);

/// A connection to one queue. A call fails unless all its messages succeed.
pub(crate) trait Unary: Send + 'static {
    type Receipt: Send;

    /// The bodies must be text.
    fn send(&mut self, bodies: Vec<Bytes>) -> impl Future<Output = Result<()>> + Send;

    /// Waits for at least one message, and leases up to `messages_max`.
    fn receive(
        &mut self,
        messages_max: usize,
    ) -> impl Future<Output = Result<Vec<Self::Receipt>>> + Send;

    fn delete(&mut self, receipts: Vec<Self::Receipt>) -> impl Future<Output = Result<()>> + Send;
}

pub(crate) struct Grpc {
    publisher: PublisherServiceClient<Channel>,
    consumer: ConsumerServiceClient<Channel>,
    queue: String,
}

impl Grpc {
    pub(crate) async fn connect(endpoint: &str, queue: &str) -> Result<Self> {
        let endpoint = Endpoint::from_shared(endpoint.to_owned())?;
        let channel = endpoint.connect().await?;
        Ok(Self {
            publisher: PublisherServiceClient::new(channel.clone()),
            consumer: ConsumerServiceClient::new(channel),
            queue: queue.to_owned(),
        })
    }
}

impl Unary for Grpc {
    type Receipt = Bytes;

    async fn send(&mut self, bodies: Vec<Bytes>) -> Result<()> {
        let item = |body| v1::PublishItem {
            routing_key: self.queue.clone(),
            message: Some(v1::Message {
                body,
                ..Default::default()
            }),
            ..Default::default()
        };
        let request = v1::PublishRequest {
            items: bodies.into_iter().map(item).collect(),
            ..Default::default()
        };
        self.publisher.publish(request).await?;
        Ok(())
    }

    async fn receive(&mut self, messages_max: usize) -> Result<Vec<Bytes>> {
        let request = v1::ReceiveRequest {
            queue: self.queue.clone(),
            max_messages: Some(messages_max.try_into()?),
            wait: WAIT.try_into().ok(),
            ..Default::default()
        };
        let response = self.consumer.receive(request).await?.into_inner();
        let deliveries = response.deliveries.into_iter();
        Ok(deliveries.map(|delivery| delivery.receipt).collect())
    }

    async fn delete(&mut self, receipts: Vec<Bytes>) -> Result<()> {
        let item = |receipt| v1::SettleItem {
            receipt,
            kind: v1::SettleKind::Ack.into(),
            ..Default::default()
        };
        let request = v1::SettleRequest {
            queue: self.queue.clone(),
            items: receipts.into_iter().map(item).collect(),
            ..Default::default()
        };
        let results = self.consumer.settle(request).await?.into_inner().results;
        let is_ok = |result: &v1::SettleResult| result.outcome() == v1::SettleOutcome::Ok;
        ensure!(results.iter().all(is_ok), "{results:?}");
        Ok(())
    }
}
