//! Lease holders as JSON.

use serde_json::{Value, json};
use ticketrail_client::proto::LeaseHolder;

use super::{hex, seconds};

/// A holder of leases on messages of `queue`, as JSON.
pub fn json(queue: &str, holder: &LeaseHolder) -> Value {
    json!({
        "queue": queue,
        "holder": id(holder),
        "who": who(holder),
        "name": (!holder.name.is_empty()).then_some(&holder.name),
        "client": (!holder.client.is_empty()).then_some(&holder.client),
        "messages": holder.messages,
        "held_for_seconds": seconds(holder.held_for.as_ref()),
        "lease_remaining_seconds": seconds(holder.lease_remaining.as_ref()),
    })
}

/// The session id in hex, or else the id of the receive attempt. `None` if the cluster has forgotten the holder.
pub fn id(holder: &LeaseHolder) -> Option<String> {
    let attempt = &holder.receive_attempt_id;
    if !holder.session_id.is_empty() {
        return Some(hex(&holder.session_id));
    }
    let id = match str::from_utf8(attempt) {
        Ok(text) => text.to_owned(),
        Err(_) => hex(attempt),
    };
    (!id.is_empty()).then_some(id)
}

/// How a holder got its messages.
pub fn who(holder: &LeaseHolder) -> &'static str {
    match holder.session_id.is_empty() {
        true => "receive",
        false => "consumer",
    }
}
