//! RabbitMQ by lapin: publisher confirms, several connections with a channel for each publisher or consumer,
//! and `multiple` acknowledgements. It also drives Ticketrail's AMQP port.

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use futures::{FutureExt, StreamExt};
use lapin::options::{
    BasicAckOptions, BasicConsumeOptions, BasicPublishOptions, BasicQosOptions,
    ConfirmSelectOptions, ExchangeDeclareOptions, ExchangeDeleteOptions, QueueBindOptions,
    QueueDeclareOptions, QueueDeleteOptions,
};
use lapin::types::{AMQPValue, FieldTable, LongString, ShortString};
use lapin::{
    BasicProperties, Channel, Confirmation, Connection, ConnectionProperties, Consumer,
    ExchangeKind,
};

use super::slots::Slots;
use super::{Address, Broker, Confirm, ExchangeType, Publisher, RECEIVED_MAX, Subscriber};

/// RabbitMQ's number for a message that outlives a restart; quorum queues treat all so.
const PERSISTENT: u8 = 2;

pub(crate) struct Rabbitmq {
    channel: Channel,
    _connection: Connection,
    publishing: Slots<Connection>,
    consuming: Slots<Connection>,
}

async fn connect(endpoint: String) -> Result<Connection> {
    let uri = format!("amqp://guest:guest@{endpoint}/%2f");
    Ok(Connection::connect(&uri, ConnectionProperties::default()).await?)
}

impl Broker for Rabbitmq {
    type Publisher = RabbitmqPublisher;
    type Subscriber = RabbitmqSubscriber;

    const HAS_GROUPS: bool = false;

    async fn connect(endpoints: &[String]) -> Result<Self> {
        let connection = connect(endpoints[0].clone()).await?;
        Ok(Self {
            channel: connection.create_channel().await?,
            _connection: connection,
            // The node that leads the queue: this saves each message a way, as RabbitMQ's guide says.
            publishing: Slots::new(&endpoints[..1]),
            consuming: Slots::new(&endpoints[..1]),
        })
    }

    async fn create_queue(&self, queue: &str) -> Result<()> {
        self.declare(queue, "quorum", "x-quorum-initial-group-size")
            .await
    }

    async fn create_stream(&self, stream: &str) -> Result<()> {
        self.declare(stream, "stream", "x-initial-cluster-size")
            .await
    }

    /// There is nothing to make: each consumer of a stream says where it begins.
    async fn create_group(&self, _: &str, _: &str) -> Result<()> {
        Ok(())
    }

    async fn group_subscriber(
        &self,
        stream: &str,
        _: &str,
        place: usize,
        prefetch: u16,
    ) -> Result<RabbitmqSubscriber> {
        let mut arguments = FieldTable::default();
        let first = AMQPValue::LongString(LongString::from("first"));
        arguments.insert("x-stream-offset".into(), first);
        self.consume(stream, place, prefetch, arguments).await
    }

    async fn delete_queue(&self, queue: &str) -> Result<()> {
        self.channel
            .queue_delete(queue.into(), QueueDeleteOptions::default())
            .await?;
        Ok(())
    }

    async fn create_exchange(
        &self,
        name: &str,
        exchange_type: ExchangeType,
        queues: &[(String, String)],
    ) -> Result<()> {
        let kind = match exchange_type {
            ExchangeType::Fanout => ExchangeKind::Fanout,
            ExchangeType::Topic => ExchangeKind::Topic,
        };
        let durable = ExchangeDeclareOptions {
            durable: true,
            ..Default::default()
        };
        self.channel
            .exchange_declare(name.into(), kind, durable, FieldTable::default())
            .await?;
        for (queue, key) in queues {
            self.channel
                .queue_bind(
                    queue.as_str().into(),
                    name.into(),
                    key.as_str().into(),
                    QueueBindOptions::default(),
                    FieldTable::default(),
                )
                .await?;
        }
        Ok(())
    }

    async fn delete_exchange(&self, name: &str) -> Result<()> {
        self.channel
            .exchange_delete(name.into(), ExchangeDeleteOptions::default())
            .await?;
        Ok(())
    }

    /// A classic queue, on the node of this connection alone: quorum queues know two priorities at most.
    async fn create_priority_queue(&self, queue: &str, priorities: u8) -> Result<()> {
        let mut arguments = FieldTable::default();
        let classic = AMQPValue::LongString(LongString::from("classic"));
        arguments.insert("x-queue-type".into(), classic);
        let highest = AMQPValue::LongInt(i32::from(priorities) - 1);
        arguments.insert("x-max-priority".into(), highest);
        self.channel
            .queue_declare(queue.into(), QueueDeclareOptions::durable(), arguments)
            .await?;
        Ok(())
    }

    async fn leader(&self, _: &str) -> Result<usize> {
        // A queue that was just made is led by the node through which it was made.
        Ok(0)
    }

    async fn publisher(&self, queue: &str, place: usize) -> Result<RabbitmqPublisher> {
        self.publisher_to(&queue.into(), place).await
    }

    async fn publisher_to(&self, address: &Address, place: usize) -> Result<RabbitmqPublisher> {
        let connection = self.publishing.get(place, connect).await?;
        let channel = connection.create_channel().await?;
        channel
            .confirm_select(ConfirmSelectOptions::default())
            .await?;
        Ok(RabbitmqPublisher {
            channel,
            to: address.clone(),
            sent: 0,
        })
    }

    async fn subscriber(
        &self,
        queue: &str,
        place: usize,
        prefetch: u16,
    ) -> Result<RabbitmqSubscriber> {
        self.consume(queue, place, prefetch, FieldTable::default())
            .await
    }
}

impl Rabbitmq {
    /// A queue of this type on three nodes; `members` is the type's name for their number.
    async fn declare(&self, queue: &str, kind: &str, members: &str) -> Result<()> {
        let mut arguments = FieldTable::default();
        arguments.insert(
            "x-queue-type".into(),
            AMQPValue::LongString(LongString::from(kind)),
        );
        arguments.insert(members.into(), AMQPValue::LongInt(3));
        // On the node of this connection, where `leader` says it is.
        let here = AMQPValue::LongString(LongString::from("client-local"));
        arguments.insert("x-queue-leader-locator".into(), here);
        self.channel
            .queue_declare(queue.into(), QueueDeclareOptions::durable(), arguments)
            .await?;
        Ok(())
    }

    async fn consume(
        &self,
        queue: &str,
        place: usize,
        prefetch: u16,
        arguments: FieldTable,
    ) -> Result<RabbitmqSubscriber> {
        let connection = self.consuming.get(place, connect).await?;
        let channel = connection.create_channel().await?;
        channel
            .basic_qos(prefetch, BasicQosOptions::default())
            .await?;
        let tag: ShortString = format!("consumer-{place}").into();
        let consumer = channel
            .basic_consume(queue.into(), tag, BasicConsumeOptions::default(), arguments)
            .await?;
        Ok(RabbitmqSubscriber {
            channel,
            consumer,
            last: None,
        })
    }
}

pub(crate) struct RabbitmqPublisher {
    channel: Channel,
    to: Address,
    sent: usize,
}

impl Publisher for RabbitmqPublisher {
    async fn publish(&mut self, bodies: Vec<Bytes>) -> Result<Confirm> {
        let mut confirms = Vec::with_capacity(bodies.len());
        for body in bodies {
            let mut properties = BasicProperties::default().with_delivery_mode(PERSISTENT);
            if let Some(priority) = self.to.priority(self.sent) {
                properties = properties.with_priority(priority);
            }
            if let Some(ttl) = self.to.ttl(self.sent) {
                let ttl = ttl.as_millis().to_string();
                properties = properties.with_expiration(ttl.into());
            }
            ensure!(
                self.to.delay(self.sent).is_none(),
                "it delays nothing without a plugin"
            );
            let sent = self.channel.basic_publish(
                self.to.exchange_name().into(),
                self.to.key(self.sent).into(),
                // So that what reaches no queue is no success.
                BasicPublishOptions {
                    mandatory: true,
                    ..Default::default()
                },
                &body,
                properties,
            );
            confirms.push(sent.await?);
            self.sent += 1;
        }
        Ok(Box::pin(async move {
            for confirm in confirms {
                let confirmation = confirm.await?;
                ensure!(
                    confirmation == Confirmation::Ack(None),
                    "not stored: {confirmation:?}"
                );
            }
            Ok(())
        }))
    }
}

pub(crate) struct RabbitmqSubscriber {
    channel: Channel,
    consumer: Consumer,
    /// The newest delivery that is not acknowledged.
    last: Option<u64>,
}

impl Subscriber for RabbitmqSubscriber {
    async fn receive(&mut self) -> Result<Vec<Bytes>> {
        let mut bodies = Vec::new();
        let mut delivery = self.consumer.next().await.context("the consumer ended")??;
        loop {
            self.last = Some(delivery.delivery_tag);
            bodies.push(delivery.data.into());
            if bodies.len() >= RECEIVED_MAX {
                break;
            }
            match self.consumer.next().now_or_never() {
                Some(Some(next)) => delivery = next?,
                _ => break,
            }
        }
        Ok(bodies)
    }

    async fn acknowledge(&mut self) -> Result<()> {
        if let Some(last) = self.last.take() {
            let up_to_it = BasicAckOptions { multiple: true };
            self.channel.basic_ack(last, up_to_it).await?;
        }
        Ok(())
    }

    async fn close(self) -> Result<()> {
        Ok(self.channel.close(200, "done".into()).await?)
    }
}
