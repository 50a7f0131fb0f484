//! One message of any queue: its past, and what an operator does with it.

use std::time::Duration;

use serde_json::{Value, json};
use ticketrail_client::{Client, Message, QueueSettings, Settlement, Wanted};

use super::{Shop, each, fail, has};

/// The first whole number that a browser rounds.
const ROUNDED: i64 = (1 << 53) + 1;

pub(super) async fn all(shop: &Shop) {
    the_tries_of_a_message_are_told_also_after_it_has_left(shop).await;
    a_correction_rounds_no_number(shop).await;
    the_message_that_is_named_is_moved_or_deleted(shop).await;
    only_the_holder_of_a_message_loses_its_leases(shop).await;
}

/// The messages of a queue, each as a page names it.
fn placed(shop: &Shop, queue: &str) -> Vec<Value> {
    let all = shop.pages("messages", json!({ "queue": queue }));
    let place =
        |one: &Value| json!({ "queue": queue, "id": one["message_id"], "offset": one["offset"] });
    all.as_array().unwrap().iter().map(place).collect()
}

fn with(message: &Value, name: &str, value: impl Into<Value>) -> Value {
    let mut message = message.clone();
    message[name] = value.into();
    message
}

async fn the_tries_of_a_message_are_told_also_after_it_has_left(shop: &Shop) {
    shop.create("tills", QueueSettings::default()).await;
    shop.publish("tills", ["first", "second"].map(Message::from))
        .await;
    let at_once = Settlement::Nack(Some(Duration::ZERO));
    fail(shop, "tills", at_once, "no paper").await;
    fail(shop, "tills", at_once, "no ink").await;
    let failed = shop.pages("messages", json!({ "queue": "tills", "failed": true }));
    let failures = json!({ "count": 2, "kind": "nacked", "reason": "no ink" });
    assert_eq!(each(&failed, "failures"), [failures]);

    let by_id = json!({ "id": failed[0]["message_id"] });
    let places = shop.get("message/places", by_id.clone());
    assert_eq!(each(&places["copies"], "queue"), ["tills"]);
    fail(shop, "tills", Settlement::Ack, "").await;
    let places = shop.get("message/places", by_id.clone());
    assert_eq!(places, json!({ "copies": [], "is_all": true }));
    let past = shop.get("message/events", by_id);
    let events = &past["events"];
    let kinds = "delivered failed delivered failed delivered acknowledged";
    assert_eq!(each(events, "kind"), Vec::from_iter(kinds.split(' ')));
    has(&events[1], json!({ "failure_reason": "no paper" }));
    has(
        &events[2],
        json!({ "delivery_count": 2, "consumer_name": "cashier", "queue": "tills" }),
    );
    assert!(past["known_since"].is_string(), "{past}");
}

async fn a_correction_rounds_no_number(shop: &Shop) {
    shop.create("prices", QueueSettings::default()).await;
    let body = format!(r#"{{"id":{ROUNDED},"price":10.50}}"#);
    let price = |next: i64| {
        let price = Message::new(body.clone()).header("serial", ROUNDED);
        price.header("next", next).header("price", "10.50")
    };
    shop.publish("prices", [price(0)]).await;
    let old = placed(shop, "prices").remove(0);
    let texts = &shop.get("message", old.clone())["message"]["header_texts"];
    assert_eq!(each(texts, "text"), ["9007199254740993", "0", "10.50"]);

    // The neighbour of this id is what a browser would make of it.
    let far = shop.answered(404, "message/delete", with(&old, "id", ROUNDED.to_string()));
    let told = far["message"].as_str().unwrap();
    assert!(told.contains("9007199254740993"), "{told}");

    let as_text = with(&old, "id", old["id"].to_string());
    let correction = with(&as_text, "headers", json!({ "next": "9007199254740995" }));
    let new = shop.post("message/replace", correction.clone());
    // A second click.
    shop.answered(404, "message/replace", correction);
    let got = shop.client.receive("prices", Wanted::up_to(2)).await;
    let got = got.unwrap();
    assert_eq!(got.len(), 1);
    assert_eq!(got[0].message(), &price(ROUNDED + 2));
    assert_eq!(got[0].message_id(), new["message_id"]);
}

async fn the_message_that_is_named_is_moved_or_deleted(shop: &Shop) {
    shop.create("desk", QueueSettings::default()).await;
    let small = QueueSettings {
        max_messages: Some(1),
        ..QueueSettings::default()
    };
    shop.create("tray", small).await;
    let bodies = ["held", "moved", "deleted", "left"];
    shop.publish("desk", bodies.map(Message::from)).await;
    shop.client.receive("desk", Wanted::up_to(1)).await.unwrap();
    let all = placed(shop, "desk");
    let to = |place: usize, queue: &str| with(&all[place], "to", queue);

    shop.post("message/move", to(1, "tray"));
    shop.post("message/delete", all[2].clone());
    let misplaced = with(&all[3], "offset", 0);
    for (path, asked, code, reason) in [
        ("delete", all[0].clone(), 409, "MESSAGE_IN_FLIGHT"),
        ("delete", all[2].clone(), 404, "MESSAGE_NOT_FOUND"),
        ("delete", misplaced, 404, "MESSAGE_NOT_FOUND"),
        ("move", to(3, "tray"), 409, "QUEUE_FULL"),
        ("move", to(3, "nowhere"), 404, "QUEUE_NOT_FOUND"),
    ] {
        let refused = shop.answered(code, &format!("message/{path}"), asked);
        assert_eq!(refused["reason"], reason);
    }
    let bodies = |queue| each(&shop.pages("messages", json!({ "queue": queue })), "body");
    assert_eq!(bodies("desk"), ["held", "left"]);
    assert_eq!(bodies("tray"), ["moved"]);
}

async fn only_the_holder_of_a_message_loses_its_leases(shop: &Shop) {
    shop.create("loans", QueueSettings::default()).await;
    shop.publish("loans", ["a", "b", "c"].map(Message::from))
        .await;
    let other = Client::connect(shop.client.endpoints()).await.unwrap();
    let other = other.with_namespace("shop");
    for (client, count) in [(&shop.client, 1), (&other, 2)] {
        let wanted = Wanted::up_to(count).lease(Duration::from_secs(600));
        client.receive("loans", wanted).await.unwrap();
    }
    let last = placed(shop, "loans").remove(2);
    let holders = &shop.get("message", last.clone())["holders"];
    assert_eq!(holders["messages"], 2);

    // The page named somebody else.
    shop.answered(
        409,
        "message/end-lease",
        with(&last, "client", "elsewhere:1"),
    );
    let end = with(&last, "client", holders["client"].clone());
    assert_eq!(shop.post("message/end-lease", end.clone())["ended"], 2);
    shop.answered(409, "message/end-lease", end);
    let all = shop.pages("messages", json!({ "queue": "loans" }));
    assert_eq!(each(&all, "state"), ["in flight", "ready", "ready"]);
}
