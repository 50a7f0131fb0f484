//! The messages that publishers make.

use std::time::Duration;

use ticketrail_broker::{MessageLimits, NewMessage, PublishBatch, Trace};
use ticketrail_core::WallTime;
use ticketrail_core::command::Timing;
use ticketrail_core::limits::{PRIORITY_DEFAULT, PRIORITY_MAX};
use ticketrail_proto::public::timestamp;
use ticketrail_proto::v1;

use super::super::network::Wall;
use super::routing::{CHANGING, ROUTING_KEY};
use super::{Client, WORK};

/// The longest that a message waits for its time: much less than a simulation takes.
const DELAY_MS_MAX: u64 = 2_000;

impl Client {
    /// Messages that nobody made before. All are as release 0.1.0 knew them, or some have a priority, some a time, and some go to
    /// one of these exchanges.
    pub(super) fn messages(&mut self, most: u64, exchanges: Option<&[&str]>) -> Vec<NewMessage> {
        let count = self.dice.between(1, most);
        let messages: Vec<NewMessage> = (0..count).map(|_| self.message(exchanges)).collect();
        self.history.publish_tried(&messages);
        messages
    }

    fn message(&mut self, exchanges: Option<&[&str]>) -> NewMessage {
        let (mut exchange, mut priority) = ("", PRIORITY_DEFAULT);
        let mut timing = Timing::default();
        if let Some(exchanges) = exchanges {
            if !exchanges.is_empty() && self.dice.percent(40) {
                exchange = *self.dice.pick(exchanges);
            }
            if self.dice.percent(40) {
                priority = self.dice.below(u64::from(PRIORITY_MAX) + 1) as u8;
            }
            timing = self.timing();
        }
        self.made += 1;
        let filler = self.dice.between(1, 300) as usize;
        let body = format!("{}-{}-{}", self.id, self.made, "x".repeat(filler));
        let properties = v1::Properties {
            priority: (priority != PRIORITY_DEFAULT).then_some(priority.into()),
            ttl: timing.ttl_ms.map(span),
            delay: (timing.delay_ms > 0).then(|| span(timing.delay_ms)),
            deliver_at: timing.deliver_at.map(timestamp),
            ..v1::Properties::default()
        };
        let has_any = properties != v1::Properties::default();
        let message = v1::Message {
            body: body.into(),
            properties: has_any.then_some(properties),
            ..v1::Message::default()
        };
        let routing_key = match exchange {
            "" => WORK,
            _ => ROUTING_KEY,
        };
        let mandatory = !CHANGING.contains(&exchange) || self.dice.percent(50);
        checked(exchange, routing_key, mandatory, &message)
    }

    /// Some expire soon, some wait, and some do both.
    fn timing(&mut self) -> Timing {
        let ttl_ms = self.dice.between(200, 5_000);
        let ttl_ms = self.dice.percent(8).then_some(ttl_ms);
        let wait = self.dice.below(DELAY_MS_MAX);
        let (mut delay_ms, mut deliver_at) = (0, None);
        match self.dice.below(20) {
            0 | 1 => delay_ms = wait,
            // Perhaps it is past: whose clock is right is not known to clients.
            2 => deliver_at = Some(WallTime(Wall::EPOCH_MS + self.history.now_ms() + wait)),
            _ => {}
        }
        Timing {
            ttl_ms,
            delay_ms,
            deliver_at,
        }
    }
}

/// A message for a queue, made as a node does it.
pub(super) fn to_queue(queue: &str, message: &v1::Message) -> NewMessage {
    checked("", queue, true, message)
}

pub(super) fn checked(
    exchange: &str,
    key: &str,
    mandatory: bool,
    message: &v1::Message,
) -> NewMessage {
    let (exchange, key) = (exchange.to_owned(), key.to_owned());
    let new = NewMessage::new(
        exchange,
        key,
        mandatory,
        message,
        &Trace::default(),
        usize::MAX,
    );
    new.expect("the simulator's messages are in their bounds")
}

pub(super) fn batch_of<'a>(
    namespace: &'a str,
    producer: Option<&v1::ProducerSequence>,
    request_id: &'a str,
    messages: Vec<NewMessage>,
) -> PublishBatch<'a> {
    let (items, limits) = (messages.into_iter().map(Ok), MessageLimits::default());
    let batch = PublishBatch::new(namespace, producer, request_id, items, &limits);
    batch.expect("the simulator's batches are in their bounds")
}

pub(super) fn span(ms: u64) -> prost_types::Duration {
    let span = prost_types::Duration::try_from(Duration::from_millis(ms));
    span.expect("seconds fit")
}
