//! Dead letters by the reasons of their consumers.

use serde_json::json;
use ticketrail_client::{Message, QueueSettings, Settlement};

use super::{Shop, each, fail, has, moved, spilling};

pub(super) async fn all(shop: &Shop) {
    letters_are_grouped_by_why_they_failed(shop).await;
    the_choice_of_a_group_means_that_group_alone(shop).await;
}

async fn letters_are_grouped_by_why_they_failed(shop: &Shop) {
    shop.create("unpaid", QueueSettings::default()).await;
    let once = QueueSettings {
        max_deliveries: Some(1),
        ..spilling("unpaid", 100)
    };
    shop.create("cards", once).await;
    let unknown = [1, 2, 2, 2, 3].map(|order| format!("order {order} is unknown"));
    let failures = unknown
        .iter()
        .map(|reason| (Settlement::Nack(None), reason.as_str()))
        .chain([(Settlement::Nack(None), "timeout"); 3])
        .chain([(Settlement::Nack(None), ""); 2])
        .chain([(Settlement::Reject, "timeout")]);
    for (how, reason) in failures {
        shop.publish("cards", [Message::new("x")]).await;
        fail(shop, "cards", how, reason).await;
    }

    let summary = shop.get("letters/summary", json!({ "queue": "unpaid" }));
    has(
        &summary,
        json!({ "count": 11, "group_count": 4, "sources": ["cards"] }),
    );
    let groups = &summary["groups"];
    assert_eq!(each(groups, "count"), [5, 3, 2, 1]);
    assert_eq!(
        each(groups, "pattern"),
        ["order * is unknown", "timeout", "", "timeout"]
    );
    assert_eq!(
        each(groups, "kind"),
        ["nacked", "nacked", "nacked", "rejected"]
    );
    let most_frequent = json!({ "reason": "order 2 is unknown", "count": 3 });
    assert_eq!(groups[0]["failures"][0], most_frequent);
    assert_eq!(groups[2]["failures"], json!([]));
    assert_eq!(summary["last_time"], groups[3]["last_time"]);
    let brief = shop.get("letters/brief", json!({ "queue": "unpaid" }));
    assert_eq!(brief, json!({ "count": 11, "main": groups[0] }));
}

async fn the_choice_of_a_group_means_that_group_alone(shop: &Shop) {
    let of = |which| json!({ "queue": "unpaid", "which": which });
    let groups = || shop.get("letters/summary", of(json!({})))["groups"].take();
    let before = groups();
    for group in before.as_array().unwrap() {
        let listed = shop.pages("letters", of(group["which"].clone()));
        assert_eq!(each(&listed, "body").len(), group["count"], "{group}");
        assert_eq!(listed[0]["failures"]["kind"], group["kind"]);
    }
    let one_text = of(json!({ "failure": "order 2 is unknown" }));
    assert_eq!(shop.get("letters/summary", one_text)["count"], 3);

    let without_reason = shop.post("letters/delete", of(before[2]["which"].clone()));
    assert_eq!(moved(shop, &without_reason).await, 2);
    let timed_out = shop.post("letters/redrive", of(before[1]["which"].clone()));
    assert_eq!(moved(shop, &timed_out).await, 3);
    assert_eq!(shop.ready("cards").await, 3);
    assert_eq!(groups(), json!([before[0], before[3]]));

    // It has a history, but is no dead letter any more.
    let sent_back = &shop.pages("messages", json!({ "queue": "cards" }))[0];
    let still_dead = &shop.pages("letters", of(json!({})))[0];
    for (queue, one, is_dead) in [("cards", sent_back, false), ("unpaid", still_dead, true)] {
        let asked = json!({ "queue": queue, "id": one["message_id"] });
        assert_eq!(shop.get("message", asked)["is_dead_letter"], is_dead);
    }
}
