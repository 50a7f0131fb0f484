//! What an action does to each group of a stream.

use serde_json::json;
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
    shop.client.delete_queue("sales").await.unwrap();
}

/// Settles the group's next message, and tells its body.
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
