//! RabbitMQ's headers that route a message: `CC` and `BCC` add routing keys, and `x-delay` holds it at each delayed exchange on its way.
//! They apply when a message is published, and again when it is a dead letter.

use std::collections::BTreeSet;

use bytes::Buf as _;
use ticketrail_core::command::{CreateQueue, ExtraRouting, delay_queue_of};
use ticketrail_core::limits::{DELAY_MS_MAX, EXTRA_ROUTES_MAX};
use ticketrail_core::version::RUN_OPTIONS;
use ticketrail_core::{Command, DeadLetter, Labels, QueueSettings, Right, State};
use ticketrail_proto::error::Problem;
use ticketrail_proto::settings::duration;
use ticketrail_proto::stored::{field_values, header_value_bytes};
use ticketrail_proto::v1;
use ticketrail_proto::v1::header_value::Value;
use tokio::time::Instant;

use super::targets::require_queues;
use crate::broker::authorized::AuthorizedBroker;
use crate::input::limits::ROUTING_KEY_BYTES_MAX;
use crate::log::Log;

/// The headers that [`AuthorizedBroker::route_by_headers`] reads.
pub const ROUTING_HEADERS: [&str; 3] = [CC, BCC, DELAY];

const CC: &str = "CC";
const BCC: &str = "BCC";
const DELAY: &str = "x-delay";
/// The label of an exchange that delays messages.
const DELAYED_LABEL: (&str, &str) = ("tr.amqp.delayed", "true");
/// How long an empty delay queue stays, so that one of a deleted exchange does not stay for ever.
const DELAY_QUEUE_IDLE_MS: u64 = 24 * 60 * 60 * 1_000;

impl AuthorizedBroker {
    /// How [`ROUTING_HEADERS`] route a message. Removes `BCC`. If `x-delay` delays the message, it is negated, so that it does so only once.
    ///
    /// # Errors
    /// One of these headers is invalid; the caller may not publish with one of the keys; a delay queue cannot be created.
    pub async fn route_by_headers(
        &self,
        namespace: &str,
        item: &mut v1::PublishItem,
        deadline: Instant,
    ) -> Result<Option<Box<ExtraRouting>>, Problem> {
        let Some(message) = &mut item.message else {
            return Ok(None);
        };
        let (mut more_keys, blind) = (keys(message, CC)?, keys(message, BCC)?);
        message.headers.retain(|header| header.key != BCC);
        more_keys.extend(blind.iter().cloned());
        if more_keys.len() > EXTRA_ROUTES_MAX {
            return Err(wrong(
                CC,
                format!("up to {EXTRA_ROUTES_MAX} keys, with `BCC`"),
            ));
        }
        if item.exchange.is_empty() {
            require_queues(self.caller(), namespace, &more_keys).await?;
        }
        let route = (item.exchange.as_str(), item.routing_key.as_str());
        let look = |state: &State| delayed_by(state, namespace, route, &more_keys, message);
        let mut delayed_by = self.log().replica.with_state(look);
        let mut delay_ms = 0;
        if !delayed_by.is_empty() {
            // A publish that will be refused must create no delay queue.
            self.require(Right::Publish, namespace, &item.exchange)
                .await?;
            delay_ms = take_delay(message)?;
            let properties = message.properties.get_or_insert_default();
            // The queues that know a deduplication id are found only at a publish. So such a message is routed now, and waits in them.
            if !properties.deduplication_id.is_empty() || !self.is_upgraded_to(RUN_OPTIONS) {
                properties.delay = Some(duration(delay_ms));
                (delayed_by, delay_ms) = (Vec::new(), 0);
            } else if !blind.is_empty() {
                return Err(wrong(BCC, "absent from a delayed message; use `CC`"));
            }
            create_delay_queues(self.log(), namespace, &delayed_by, deadline).await?;
        }
        Ok(boxed(ExtraRouting {
            more_keys,
            delayed_by,
            delay_ms,
        }))
    }
}

/// How its headers route a dead letter that leaves by this exchange and routing key. `CC` applies only if it `keeps_keys`.
pub(crate) fn of_letter(
    state: &State,
    namespace: &str,
    route: (&str, &str),
    keeps_keys: bool,
    message: &v1::Message,
) -> Option<Box<ExtraRouting>> {
    let mut more_keys = keys(message, CC).unwrap_or_default();
    more_keys.truncate(if keeps_keys { EXTRA_ROUTES_MAX } else { 0 });
    let delay_ms = delay(message).ok().flatten().unwrap_or(0);
    let delayed_by = match delay_ms {
        0 => Vec::new(),
        _ => delayed_by(state, namespace, route, &more_keys, message),
    };
    boxed(ExtraRouting {
        delay_ms: if delayed_by.is_empty() {
            0
        } else {
            delay_ms.min(DELAY_MS_MAX)
        },
        more_keys,
        delayed_by,
    })
}

/// Whether an exchange with these labels delays messages.
pub(crate) fn is_delaying(labels: &Labels) -> bool {
    labels.iter().any(|label| label == DELAYED_LABEL)
}

/// Creates the delay queues that these exchanges lack. That needs no permission: they belong to their exchanges.
pub(crate) async fn create_delay_queues(
    log: &Log,
    namespace: &str,
    exchanges: &[String],
    deadline: Instant,
) -> Result<(), Problem> {
    for exchange in BTreeSet::from_iter(exchanges) {
        let queue = delay_queue_of(exchange);
        if (log.replica).with_state(|state| state.queue(namespace, &queue).is_some()) {
            continue;
        }
        let settings = QueueSettings {
            rabbitmq_rules: true,
            message_ttl_ms: Some(1),
            dead_letter: Some(DeadLetter {
                exchange: exchange.clone(),
                routing_key: None,
            }),
            idle_expiry_ms: Some(DELAY_QUEUE_IDLE_MS),
            ..QueueSettings::default()
        };
        let namespace = namespace.to_owned();
        let command = Command::CreateQueue(CreateQueue {
            namespace,
            queue,
            settings,
        });
        log.submit(&command, deadline).await?;
    }
    Ok(())
}

fn boxed(extra: ExtraRouting) -> Option<Box<ExtraRouting>> {
    (extra != ExtraRouting::default()).then(|| Box::new(extra))
}

/// The delayed exchanges that a message reaches first, if it has an `x-delay` that is positive or invalid.
fn delayed_by(
    state: &State,
    namespace: &str,
    (exchange, key): (&str, &str),
    more_keys: &[String],
    message: &v1::Message,
) -> Vec<String> {
    if exchange.is_empty() || matches!(delay(message), Ok(None)) {
        return Vec::new();
    }
    let headers = || {
        let bytes = |header: &v1::Header| header.value.as_ref().and_then(header_value_bytes);
        let all = message.headers.iter();
        all.map(|header| (header.key.clone(), bytes(header).unwrap_or_default()))
            .collect()
    };
    state.first_exchanges_with(
        (namespace, exchange),
        (key, more_keys),
        (&headers, &|field| field_values(message, field)),
        is_delaying,
    )
}

/// As in RabbitMQ's plugin, the number may be a string, and only a positive one delays.
fn delay(message: &v1::Message) -> Result<Option<u64>, Problem> {
    let ms = match value(message, DELAY) {
        None => return Ok(None),
        Some(Value::Integer(ms)) => Some(*ms as f64),
        Some(Value::Real(ms)) => Some(*ms),
        Some(Value::Text(ms)) => ms.parse().ok(),
        Some(_) => None,
    };
    let ms = ms.ok_or_else(|| wrong(DELAY, "a number of milliseconds"))?;
    Ok((ms >= 1.0).then_some(ms as u64))
}

/// Returns the delay, and negates its header.
fn take_delay(message: &mut v1::Message) -> Result<u64, Problem> {
    let delay_ms = delay(message)?.unwrap_or(0);
    if delay_ms > DELAY_MS_MAX {
        return Err(wrong(DELAY, "at most 1 year"));
    }
    let header = message
        .headers
        .iter_mut()
        .find(|header| header.key == DELAY);
    match header.and_then(|header| header.value.as_mut()?.value.as_mut()) {
        Some(Value::Integer(ms)) => *ms = -*ms,
        Some(Value::Real(ms)) => *ms = -*ms,
        Some(Value::Text(ms)) => *ms = format!("-{delay_ms}"),
        _ => {}
    }
    Ok(delay_ms)
}

/// The routing keys in a header. A list is stored in AMQP's encoding: its size, and then the letter `S`, the length and the bytes of each.
fn keys(message: &v1::Message, header: &str) -> Result<Vec<String>, Problem> {
    let must = || wrong(header, "a list of routing keys");
    let mut list = match value(message, header) {
        None => return Ok(Vec::new()),
        Some(Value::Bytes(bytes)) => bytes.get(4..).ok_or_else(must)?,
        Some(_) => return Err(must()),
    };
    let mut keys = Vec::new();
    while let Ok(letter) = list.try_get_u8() {
        let length = list.try_get_u32().ok().map(|length| length as usize);
        let length = length.filter(|length| letter == b'S' && *length <= ROUTING_KEY_BYTES_MAX);
        let (key, rest) = length
            .and_then(|at| list.split_at_checked(at))
            .ok_or_else(must)?;
        keys.push(str::from_utf8(key).map_err(|_| must())?.to_owned());
        list = rest;
    }
    Ok(keys)
}

/// The value of a header; `None` also for AMQP's null.
fn value<'a>(message: &'a v1::Message, key: &str) -> Option<&'a Value> {
    let header = message.headers.iter().find(|header| header.key == key)?;
    let header = Some(header).filter(|header| header.type_label != "V")?;
    header.value.as_ref()?.value.as_ref()
}

fn wrong(header: &str, must: impl Into<String>) -> Problem {
    Problem::invalid_field(format!("headers.{header}"), must.into())
}
