//! The consumers of a queue.

use serde_json::{Value, json};
use ticketrail_client::ANONYMOUS;
use ticketrail_client::proto::{QueueConsumer, QueueConsumers};

use super::{hex, seconds, text, time};

/// A consumer as JSON. It is either a streaming consumer, or a program that calls `Receive`.
pub fn json(consumer: &QueueConsumer) -> Value {
    let has_stream = !consumer.session_id.is_empty();
    json!({
        "name": text(&consumer.name),
        "user": text(&consumer.user),
        "kind": kind(consumer),
        "program": text(program(consumer)),
        "user_agent": text(&consumer.program),
        "protocol": text(&consumer.protocol),
        "client": text(&consumer.client),
        "node_id": consumer.node_id,
        "session_id": has_stream.then(|| hex(&consumer.session_id)),
        "since": time(consumer.since.as_ref()),
        "until": time(consumer.until.as_ref()),
        "delivered": consumer.delivered,
        "delivered_per_second": consumer.delivered_per_second,
        "in_flight": consumer.in_flight,
        "prefetch": has_stream.then_some(consumer.prefetch),
    })
}

/// All consumers of one queue, and the one that left last.
pub fn of_queue_json(queue: &QueueConsumers) -> Value {
    json!({
        "stream_count": queue.stream_count,
        "receiver_count": queue.receiver_count,
        "consumers": queue.consumers.iter().map(json).collect::<Vec<_>>(),
        "last": queue.last.as_ref().map(json),
        "oldest_lease_age_seconds": seconds(queue.oldest_lease_age.as_ref()),
    })
}

/// How a consumer gets its messages: `receive` or `stream`. One of a Redis group has a session, and yet asks for each batch.
pub fn kind(consumer: &QueueConsumer) -> &'static str {
    match consumer.session_id.is_empty() || consumer.protocol == "redis" {
        true => "receive",
        false => "stream",
    }
}

/// The consumer's user; empty if that is `anonymous` or unknown.
pub fn logged_in_user(consumer: &QueueConsumer) -> &str {
    match consumer.user.as_str() {
        ANONYMOUS => "",
        user => user,
    }
}

/// The first word of the consumer's user agent. The other words name libraries.
pub fn program(consumer: &QueueConsumer) -> &str {
    let mut words = consumer.program.split_whitespace();
    words.next().unwrap_or_default()
}
