//! Blocked message keys as JSON, each with the message that blocks it.

use serde_json::{Value, json};
use ticketrail_client::MessageState;
use ticketrail_client::proto::WaitingKey;

use super::message::peeked_json;
use super::time;

/// A key, how many messages wait behind its `head`, and since when.
pub fn json(key: &WaitingKey) -> Value {
    json!({
        "key": key.key,
        "waiting": key.waiting,
        "since": time(key.since.as_ref()),
        "held": is_held(key),
        "head": key.head.as_ref().map(|head| peeked_json(head, false)),
    })
}

/// Whether the key waits for a parked message, which only an operator can release.
pub fn is_held(key: &WaitingKey) -> bool {
    let head = key.head.as_ref();
    head.is_some_and(|head| head.state() == MessageState::Parked)
}
