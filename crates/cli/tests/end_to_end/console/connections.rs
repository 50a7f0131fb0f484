//! The connections of clients are listed, and one is closed.

use serde_json::{Value, json};
use ticketrail_client::{Client, Publication, QueueSettings};

use super::{Shop, has, until};

pub(super) async fn all(shop: &Shop) {
    shop.create("visits", QueueSettings::default()).await;
    // It has a connection of its own, unlike the clients of `shop`, which share theirs with the console.
    let endpoint = shop.client.endpoints().next().unwrap();
    let visitor = Client::connect_lazy(endpoint).unwrap();
    let visitor = visitor.with_namespace("shop");
    let visit = Publication::to_queue("visits", "hello");
    visitor.publish([visit]).await.unwrap();

    until("the visitor", async || listed(shop).is_some()).await;
    let found = listed(shop).unwrap();
    has(&found, json!({ "node_id": 1, "protocol": "grpc" }));
    let close = |code: u16, node: u64, address: &str| {
        let connection = json!({ "node": node, "address": address });
        shop.answered(code, "connections/close", connection)
    };
    let address = found["address"].as_str().unwrap();
    assert_eq!(close(503, 9, address)["reason"], "NODE_UNREACHABLE");
    assert_eq!(close(400, 1, "nowhere")["field"], "address");
    assert_eq!(close(200, 1, "127.0.0.1:1")["closed"], 0);
    assert_eq!(close(200, 1, address)["closed"], 1);
    until("the end of the connection", async || listed(shop).is_none()).await;
}

/// The connection that has published to `visits` in `shop`.
fn listed(shop: &Shop) -> Option<Value> {
    let answer = shop.get("connections", json!({}));
    assert_eq!(answer["silent_node_ids"], json!([]));
    let mut all = answer["connections"].as_array().unwrap().iter();
    let found = all.find(|one| {
        let last = &one["destinations"][0];
        last["namespace"] == "shop" && last["queue"] == "visits"
    });
    found.cloned()
}
