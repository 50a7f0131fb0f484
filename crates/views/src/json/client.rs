//! The connections of clients.

use serde_json::{Value, json};
use ticketrail_client::proto::Client;

use super::{duration, hex};

/// A client's connection to `node`, with what it publishes to and consumes.
pub fn json(node: u64, client: &Client) -> Value {
    let connected_for = duration(client.connected_for.as_ref());
    let consumers = client.consumers.iter().map(|one| {
        json!({
            "namespace": one.namespace,
            "queue": one.queue,
            "group": Some(&one.group).filter(|group| !group.is_empty()),
            "session_id": hex(&one.session_id),
            "prefetch": one.prefetch,
            "messages": one.messages,
            "active": one.active,
        })
    });
    let destinations = client.destinations.iter().map(|one| {
        let named = |name: &str| (!name.is_empty()).then(|| name.to_owned());
        json!({
            "namespace": one.namespace,
            "queue": named(&one.queue),
            "exchange": named(&one.exchange),
            "messages": one.messages,
            "idle_for_seconds": duration(one.idle_for.as_ref()).map(|time| time.as_secs_f64()),
        })
    });
    json!({
        "node_id": node,
        "address": client.address,
        "protocol": (!client.protocol.is_empty()).then_some(&client.protocol),
        "user": (!client.user.is_empty()).then_some(&client.user),
        "connected_for_seconds": connected_for.map(|time| time.as_secs_f64()),
        "program": client.program,
        "calls": client.calls,
        "publishes": client.publishes,
        "destinations": destinations.collect::<Vec<_>>(),
        "consumers": consumers.collect::<Vec<_>>(),
    })
}
