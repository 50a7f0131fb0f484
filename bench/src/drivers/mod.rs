//! How each system's client library publishes and consumes. One thin trait, so that all systems are put
//! under the same loads by the same code; what differs is what each library's manual recommends.

mod address;
mod floor;
mod kafka;
mod nats;
mod rabbitmq;
mod redis;
mod slots;
mod sqs;
mod ticketrail;
mod unary;

use std::future::{Future, ready};
use std::time::Duration;

use anyhow::{Result, anyhow};
use bytes::Bytes;
use futures::future::BoxFuture;

pub(crate) use address::Address;
pub(crate) use floor::Floor;
pub(crate) use kafka::Kafka;
pub(crate) use nats::Nats;
pub(crate) use rabbitmq::Rabbitmq;
pub(crate) use redis::{Redis, RedisLists, RedisWait};
pub(crate) use sqs::Sqs;
pub(crate) use ticketrail::Ticketrail;
pub(crate) use unary::{Grpc, Unary};

/// Becomes ready when the messages of one call of [`Publisher::publish`] are confirmed.
pub(crate) type Confirm = BoxFuture<'static, Result<()>>;

/// Which of its queues an exchange sends a message to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ExchangeType {
    /// All of them.
    Fanout,
    /// Those whose pattern fits the message's key.
    Topic,
}

/// Connections to a system.
pub(crate) trait Broker: Sized + Send + Sync + 'static {
    type Publisher: Publisher;
    type Subscriber: Subscriber;

    /// Whether several subscribers can share what a stream gives. Otherwise each reads all of it.
    const HAS_GROUPS: bool = true;

    /// Uses these endpoints and no others; fails if the first of them does not answer.
    fn connect(endpoints: &[String]) -> impl Future<Output = Result<Self>> + Send;

    /// Makes a durable queue, on as many nodes as the system has.
    fn create_queue(&self, queue: &str) -> impl Future<Output = Result<()>> + Send;

    fn delete_queue(&self, queue: &str) -> impl Future<Output = Result<()>> + Send;

    /// Makes a durable exchange that is bound to queues, each named with its key. Not every system has such.
    fn create_exchange(
        &self,
        _name: &str,
        _exchange_type: ExchangeType,
        _queues: &[(String, String)],
    ) -> impl Future<Output = Result<()>> + Send {
        ready(Err(anyhow!("it has no exchanges")))
    }

    /// Deletes an exchange with its bindings.
    fn delete_exchange(&self, _name: &str) -> impl Future<Output = Result<()>> + Send {
        ready(Err(anyhow!("it has no exchanges")))
    }

    /// Makes a durable queue that gives messages by their priorities, of which there are so many from 0 on. Not every system
    /// has such.
    fn create_priority_queue(
        &self,
        _queue: &str,
        _priorities: u8,
    ) -> impl Future<Output = Result<()>> + Send {
        ready(Err(anyhow!("it has no priorities")))
    }

    /// Makes a durable queue that remembers the id of each message for this long. Not every system has such.
    fn create_deduplicating_queue(
        &self,
        _queue: &str,
        _window: Duration,
    ) -> impl Future<Output = Result<()>> + Send {
        ready(Err(anyhow!("it has no deduplication")))
    }

    /// Makes a stream that keeps all messages. It is published to and deleted as a queue is.
    fn create_stream(&self, _stream: &str) -> impl Future<Output = Result<()>> + Send {
        ready(Err(anyhow!("it has no streams")))
    }

    /// Makes a group that begins at the stream's first message.
    fn create_group(&self, _stream: &str, _group: &str) -> impl Future<Output = Result<()>> + Send {
        ready(Err(anyhow!("it has no streams")))
    }

    /// As [`subscriber`](Broker::subscriber), in a group of a stream.
    fn group_subscriber(
        &self,
        _stream: &str,
        _group: &str,
        _place: usize,
        _prefetch: u16,
    ) -> impl Future<Output = Result<Self::Subscriber>> + Send {
        ready(Err(anyhow!("it has no streams")))
    }

    /// The place among the endpoints of the node that leads this queue, which was made through this object.
    fn leader(&self, queue: &str) -> impl Future<Output = Result<usize>> + Send;

    /// The publisher with this number, from 0.
    fn publisher(
        &self,
        queue: &str,
        place: usize,
    ) -> impl Future<Output = Result<Self::Publisher>> + Send;

    /// The same for what is more than a queue.
    fn publisher_to(
        &self,
        _address: &Address,
        _place: usize,
    ) -> impl Future<Output = Result<Self::Publisher>> + Send {
        ready(Err(anyhow!(
            "it has neither exchanges, nor priorities, nor times"
        )))
    }

    /// The subscriber with this number, from 0, which has at most `prefetch` unacknowledged messages.
    fn subscriber(
        &self,
        queue: &str,
        place: usize,
        prefetch: u16,
    ) -> impl Future<Output = Result<Self::Subscriber>> + Send;
}

pub(crate) trait Publisher: Send + 'static {
    /// Hands these messages to the library.
    fn publish(&mut self, bodies: Vec<Bytes>) -> impl Future<Output = Result<Confirm>> + Send;
}

pub(crate) trait Subscriber: Send + 'static {
    /// Waits for a message; gives those that are there, at most [`RECEIVED_MAX`], or with Redis the prefetch.
    fn receive(&mut self) -> impl Future<Output = Result<Vec<Bytes>>> + Send;

    /// Acknowledges what [`receive`](Subscriber::receive) gave, in the background where the library can.
    fn acknowledge(&mut self) -> impl Future<Output = Result<()>> + Send;

    /// Returns when all acknowledgements are sent.
    fn close(self) -> impl Future<Output = Result<()>> + Send;
}

/// Messages that are acknowledged together, where a system can.
const RECEIVED_MAX: usize = 100;
