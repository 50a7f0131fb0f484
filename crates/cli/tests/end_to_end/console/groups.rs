//! What an action does to each group of a stream.

use std::time::Duration;

use serde_json::{Value, json};
use ticketrail_client::{Message, Settlement, Wanted};

use super::{Shop, has};

/// `sales` has five messages. `billing` has parked the first and finished the second, and `audit` has got none.
pub(super) async fn all(shop: &Shop) {
    let retention = json!({ "max_messages": 100 });
    shop.post(
        "queue/create",
        json!({ "queue": "sales", "stream": true, "settings": retention }),
    );
    shop.publish("sales", ["a", "b", "c", "d", "e"].map(Message::from))
        .await;
    for group in ["audit", "billing"] {
        let settings = json!({ "on_reject": "park" });
        shop.post(
            "group/create",
            json!({ "queue": "sales", "group": group, "start": "earliest", "settings": settings }),
        );
    }
    next(shop, "billing", Settlement::Reject).await;
    next(shop, "billing", Settlement::Ack).await;
    what_would_be_deleted_is_counted_for_each_group(shop);
    one_message_is_corrected_or_skipped_for_one_group(shop).await;
    for queue in ["sales", "sales.dead"] {
        shop.client.delete_queue(queue).await.unwrap();
    }
}

/// Settles the group's next message, and returns its body.
async fn next(shop: &Shop, group: &str, how: Settlement) -> Vec<u8> {
    let got = shop.client.receive("sales", Wanted::up_to(1).group(group));
    let got = got.await.unwrap().remove(0);
    shop.client
        .settle("sales", [(got.receipt().clone(), how)])
        .await
        .unwrap();
    got.body().to_vec()
}

fn what_would_be_deleted_is_counted_for_each_group(shop: &Shop) {
    let unfinished = |audit: u64, billing: u64| {
        json!([["audit", [audit, "exact"]], ["billing", [billing, "exact"]]])
    };
    let whole = shop.get("stream/unfinished", json!({ "queue": "sales" }));
    assert_eq!(whole["groups"], unfinished(5, 4));
    let losses = |group: &str, name: &str, value: u64| {
        let change = json!({ "queue": "sales", "group": group, "settings": { name: value }, "preview": true });
        shop.post("queue/settings", change)["losses"].take()
    };
    let cut = json!({ "messages": [3, "exact"], "groups": unfinished(3, 2) });
    has(&losses("", "max_messages", 2)[0], cut);
    assert_eq!(losses("", "max_messages", 5), json!([]));
    let unused = json!({ "group": "billing", "messages": [4, "exact"] });
    has(&losses("billing", "idle_expiry_seconds", 60)[0], unused);
}

/// Names the first message of a queue or a group, with a correction.
fn first(shop: &Shop, queue: &str, group: &str) -> Value {
    let page = shop.get("messages", json!({ "queue": queue, "group": group }));
    let (id, offset) = (
        &page["messages"][0]["message_id"],
        &page["messages"][0]["offset"],
    );
    json!({ "queue": queue, "group": group, "id": id, "offset": offset, "body": { "text": "right" } })
}

async fn one_message_is_corrected_or_skipped_for_one_group(shop: &Shop) {
    let parked = first(shop, "sales", "billing");
    assert_eq!(shop.get("message", parked.clone())["is_dead_letter"], true);
    let new = shop.post("letters/replace", parked.clone());
    assert_eq!(next(shop, "billing", Settlement::Ack).await, b"right");
    let past = shop.get("message/events", json!({ "id": parked["id"] }));
    let mut events = past["events"].as_array().unwrap().iter();
    assert!(
        events.any(|event| event["replaced_by"] == new["message_id"]),
        "{past}"
    );

    next(
        shop,
        "billing",
        Settlement::Nack(Some(Duration::from_secs(600))),
    )
    .await;
    shop.post("message/delete", first(shop, "sales", "billing"));
    assert_eq!(first(shop, "sales", "billing")["offset"], 3);

    shop.post("queue/create", json!({ "queue": "sales.dead" }));
    let settings = json!({ "dead_letter": { "exchange": "", "routing_key": "sales.dead" } });
    shop.post(
        "queue/settings",
        json!({ "queue": "sales", "group": "billing", "settings": settings }),
    );
    assert_eq!(next(shop, "billing", Settlement::Reject).await, b"d");
    shop.post("letters/replace", first(shop, "sales.dead", ""));
    assert_eq!(next(shop, "billing", Settlement::Ack).await, b"right");

    for body in [b"a", b"b", b"c", b"d", b"e"] {
        assert_eq!(next(shop, "audit", Settlement::Ack).await, body);
    }
}
