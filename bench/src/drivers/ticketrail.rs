//! Ticketrail by its own client: an idempotent producer, and a consumer whose acknowledgements go in the
//! background.

use std::time::Duration;

use anyhow::{Context, Result};
use bytes::Bytes;
use futures::FutureExt;
use ticketrail_client::{
    self as client, Binding, Client, ClientOptions, Consumer, ExchangeSettings, Leased, Message,
    Producer, Publication, QueueOptions, QueueSettings, StreamPosition,
};

use super::{Address, Broker, Confirm, ExchangeType, Publisher, RECEIVED_MAX, Subscriber};
use crate::{ca, user};

pub(crate) struct Ticketrail {
    client: Client,
    endpoints: Vec<String>,
}

impl Ticketrail {
    /// For what no other system has.
    pub(crate) fn client(&self) -> &Client {
        &self.client
    }

    /// Gives the same connections in a new namespace.
    pub(crate) async fn create_namespace(&self, name: &str) -> Result<Self> {
        self.client.create_namespace(name).await?;
        Ok(Self {
            client: self.client.with_namespace(name),
            endpoints: self.endpoints.clone(),
        })
    }
}

impl Broker for Ticketrail {
    type Publisher = TicketrailPublisher;
    type Subscriber = TicketrailSubscriber;

    async fn connect(endpoints: &[String]) -> Result<Self> {
        let mut options = ClientOptions::new();
        if endpoints.iter().any(|one| one.starts_with("https://")) {
            options = options.ca_pem(ca::certificate());
        }
        if let Some(login) = user::login() {
            options = options.login(login);
        }
        Ok(Self {
            client: options.connect(endpoints).await?,
            endpoints: endpoints.to_vec(),
        })
    }

    async fn create_queue(&self, queue: &str) -> Result<()> {
        self.client
            .create_queue(queue, QueueSettings::default())
            .await?;
        Ok(())
    }

    async fn delete_queue(&self, queue: &str) -> Result<()> {
        // A queue that holds many is to be purged before it goes.
        self.client.purge_queue(queue, false).await?;
        self.client.delete_queue(queue).await?;
        Ok(())
    }

    async fn create_exchange(
        &self,
        name: &str,
        exchange_type: ExchangeType,
        queues: &[(String, String)],
    ) -> Result<()> {
        let exchange_type = match exchange_type {
            ExchangeType::Fanout => client::ExchangeType::Fanout,
            ExchangeType::Topic => client::ExchangeType::Topic,
        };
        let settings = ExchangeSettings {
            r#type: exchange_type.into(),
            ..ExchangeSettings::default()
        };
        self.client.create_exchange(name, settings).await?;
        for (queue, key) in queues {
            let binding = Binding::to_queue(name, queue).key(key);
            self.client.create_binding(binding).await?;
        }
        Ok(())
    }

    async fn delete_exchange(&self, name: &str) -> Result<()> {
        self.client.delete_exchange(name, true).await?;
        Ok(())
    }

    /// As all its queues do.
    async fn create_priority_queue(&self, queue: &str, _: u8) -> Result<()> {
        self.create_queue(queue).await
    }

    async fn create_deduplicating_queue(&self, queue: &str, window: Duration) -> Result<()> {
        let options = QueueOptions::new().deduplication_window(window);
        self.client.declare_queue(queue, options).await?;
        Ok(())
    }

    async fn create_stream(&self, stream: &str) -> Result<()> {
        let options = QueueOptions::new().keep_forever();
        self.client.declare_stream(stream, options).await?;
        Ok(())
    }

    async fn create_group(&self, stream: &str, group: &str) -> Result<()> {
        let (start, options) = (StreamPosition::Earliest, QueueOptions::new());
        self.client
            .declare_group(stream, group, start, options)
            .await?;
        Ok(())
    }

    async fn group_subscriber(
        &self,
        stream: &str,
        group: &str,
        _: usize,
        prefetch: u16,
    ) -> Result<TicketrailSubscriber> {
        let consumer = self.client.consumer(stream).group(group);
        Ok(TicketrailSubscriber {
            consumer: consumer.prefetch(prefetch.into()).start().await?,
            held: Vec::new(),
        })
    }

    async fn leader(&self, _: &str) -> Result<usize> {
        let cluster = self.client.cluster().await?;
        let leader = cluster
            .nodes
            .iter()
            .find(|node| node.node_id == cluster.leader_node_id)
            .context("no leader")?;
        let place = |endpoint: &String| endpoint.ends_with(&leader.client_address);
        self.endpoints
            .iter()
            .position(place)
            .context("the leader is none of the endpoints")
    }

    async fn publisher(&self, queue: &str, place: usize) -> Result<TicketrailPublisher> {
        self.publisher_to(&queue.into(), place).await
    }

    async fn publisher_to(&self, address: &Address, _: usize) -> Result<TicketrailPublisher> {
        Ok(TicketrailPublisher {
            producer: self.client.producer().start().await?,
            to: address.clone(),
            sent: 0,
        })
    }

    async fn subscriber(
        &self,
        queue: &str,
        _: usize,
        prefetch: u16,
    ) -> Result<TicketrailSubscriber> {
        let consumer = self.client.consumer(queue).prefetch(prefetch.into());
        Ok(TicketrailSubscriber {
            consumer: consumer.start().await?,
            held: Vec::new(),
        })
    }
}

pub(crate) struct TicketrailPublisher {
    producer: Producer,
    to: Address,
    sent: usize,
}

impl TicketrailPublisher {
    fn next(&mut self, body: Bytes) -> Publication {
        let mut message = Message::new(body);
        if let Some(priority) = self.to.priority(self.sent) {
            message = message.priority(priority.into());
        }
        if let Some(ttl) = self.to.ttl(self.sent) {
            message = message.ttl(ttl);
        }
        if let Some(delay) = self.to.delay(self.sent) {
            message = message.delay(delay);
        }
        if let Some(key) = self.to.next_group_key() {
            message = message.group_key(key);
        }
        if let Some(id) = self.to.next_id() {
            message = message.deduplication_id(id);
        }
        let key = self.to.key(self.sent);
        self.sent += 1;
        Publication::to_exchange(self.to.exchange_name(), key, message)
    }
}

impl Publisher for TicketrailPublisher {
    async fn publish(&mut self, bodies: Vec<Bytes>) -> Result<Confirm> {
        let mut confirms = Vec::with_capacity(bodies.len());
        for body in bodies {
            let publication = self.next(body);
            confirms.push(self.producer.send(publication).await?);
        }
        Ok(Box::pin(async move {
            for confirm in confirms {
                confirm.await?;
            }
            Ok(())
        }))
    }
}

pub(crate) struct TicketrailSubscriber {
    consumer: Consumer,
    held: Vec<Leased>,
}

impl Subscriber for TicketrailSubscriber {
    async fn receive(&mut self) -> Result<Vec<Bytes>> {
        let first = self.consumer.next().await.context("the consumer ended")??;
        self.held.push(first);
        while self.held.len() < RECEIVED_MAX
            && let Some(Some(next)) = self.consumer.next().now_or_never()
        {
            self.held.push(next?);
        }
        Ok(self.held.iter().map(|held| held.body().clone()).collect())
    }

    async fn acknowledge(&mut self) -> Result<()> {
        for held in self.held.drain(..) {
            // Not awaited: it travels with others, and the consumer repeats it until it is committed.
            drop(held.ack());
        }
        Ok(())
    }

    async fn close(self) -> Result<()> {
        Ok(self.consumer.close().await?)
    }
}
