//! Publishing from a form, and where a message would go.

use std::time::{Duration, SystemTime};

use serde_json::{Value, json};
use ticketrail_client::prost_types::Timestamp;
use ticketrail_client::{Bytes, HeaderValue, Message, Wanted};

use super::{HOUR, Shop, each, has};

pub(super) async fn all(shop: &Shop) {
    for queue in ["billing", "stock"] {
        shop.post("queue/create", json!({ "queue": queue }));
    }
    create(shop, "events", "topic", None);
    bind(
        shop,
        json!({ "exchange": "events", "queue": "billing", "routing_key": "*.paid" }),
    );
    bind(
        shop,
        json!({ "exchange": "events", "queue": "stock", "routing_key": "order.#" }),
    );
    a_message_is_stored_once_with_its_types(shop).await;
    times_are_those_of_the_form(shop);
    what_is_wrong_in_a_form_is_named(shop).await;
    a_dead_end_is_explained(shop);
}

pub(super) fn create(shop: &Shop, name: &str, kind: &str, alternate: Option<&str>) {
    let new = json!({ "exchange": name, "type": kind, "alternate_exchange": alternate });
    assert_eq!(shop.post("exchange/create", new)["already_existed"], false);
}

pub(super) fn bind(shop: &Shop, binding: Value) {
    let created = shop.post("binding/create", json!({ "binding": binding }));
    assert_eq!(created["already_existed"], false);
}

pub(super) fn header(key: &str, kind: &str, text: &str) -> Value {
    json!({ "key": key, "type": kind, "text": text })
}

fn form(fields: Value) -> Value {
    let mut form = json!({ "routing_key": "stock", "body": { "text": "x" } });
    for (name, value) in fields.as_object().unwrap() {
        form[name] = value.clone();
    }
    form
}

async fn a_message_is_stored_once_with_its_types(shop: &Shop) {
    let paid = form(json!({
        "exchange": "events", "routing_key": "order.paid", "request_id": "first",
        "priority": 9, "content_type": "text/plain", "ttl_seconds": 3_600,
        "headers": [
            header("serial", "integer", "9007199254740993"), header("price", "text", "10.50"),
            header("share", "real", "0.1"), header("gift", "boolean", "true"),
            header("mark", "bytes", "/wA="), header("due", "time", "1970-01-01T00:01:00Z"),
        ],
    }));
    let (first, again) = (
        shop.post("publish", paid.clone()),
        shop.post("publish", paid),
    );
    has(&first, json!({ "queues": 2, "duplicate": false }));
    has(
        &again,
        json!({ "message_id": first["message_id"], "duplicate": true }),
    );
    let due = Timestamp {
        seconds: 60,
        nanos: 0,
    };
    let expected = Message::new("x")
        .header("serial", (1_i64 << 53) + 1)
        .header("price", "10.50")
        .header("share", 0.1)
        .header("gift", true)
        .header("mark", HeaderValue::Bytes(Bytes::from_static(&[255, 0])))
        .header("due", HeaderValue::Time(due));
    let expected = expected.priority(9).content_type("text/plain").ttl(HOUR);
    for told in [&first, &again] {
        assert_eq!(told["route"]["queues"], json!(["billing", "stock"]));
    }
    for queue in ["billing", "stock"] {
        let got = shop.client.receive(queue, Wanted::up_to(9)).await.unwrap();
        assert_eq!(got.len(), 1, "{queue}");
        assert_eq!(got[0].message(), &expected);
        shop.client.ack(queue, [got[0].receipt()]).await.unwrap();
    }
}

fn times_are_those_of_the_form(shop: &Shop) {
    let in_two_hours = Timestamp::from(SystemTime::now() + 2 * HOUR).to_string();
    shop.post("publish", form(json!({ "delay_seconds": 3_600 })));
    shop.post("publish", form(json!({ "deliver_at": in_two_hours })));
    let delayed = shop.pages("messages", json!({ "queue": "stock", "state": "delayed" }));
    let hours = each(&delayed, "time_remaining_seconds")
        .into_iter()
        .map(|left| {
            Duration::from_secs_f64(left.as_f64().unwrap())
                .div_duration_f64(HOUR)
                .round()
        });
    assert_eq!(hours.collect::<Vec<_>>(), [1.0, 2.0]);
}

async fn what_is_wrong_in_a_form_is_named(shop: &Shop) {
    let before = shop.client.queue_stats("stock").await.unwrap().published;
    for (fields, field) in [
        (
            json!({ "headers": [header("n", "integer", "1e3")] }),
            "headers",
        ),
        (json!({ "headers": [header("n", "any", "")] }), "headers"),
        (json!({ "delay_seconds": -1 }), "delay_seconds"),
        (json!({ "delay_seconds": 1e18 }), "delay"),
        (json!({ "ttl_seconds": 1e300 }), "ttl_seconds"),
        (json!({ "deliver_at": "noon" }), "deliver_at"),
        (json!({ "priority": 32 }), "priority"),
    ] {
        let refused = shop.answered(400, "publish", form(fields));
        assert!(
            refused["field"].as_str().unwrap().ends_with(field),
            "{refused}"
        );
    }
    let nowhere = form(json!({ "exchange": "events", "routing_key": "nothing" }));
    assert_eq!(
        shop.answered(409, "publish", nowhere)["reason"],
        "UNROUTABLE"
    );
    let after = shop.client.queue_stats("stock").await.unwrap().published;
    assert_eq!(after, before);
}

fn a_dead_end_is_explained(shop: &Shop) {
    let way = |exchange: &str, key: &str, headers: Value| {
        let thought = json!({ "exchange": exchange, "routing_key": key, "headers": headers });
        shop.post("route", thought)
    };
    assert_eq!(
        way("events", "order.paid", json!([]))["dead_end"],
        Value::Null
    );
    assert_eq!(way("", "stok", json!([]))["nearest"]["queue"], "stock");
    let misspelt = way("events", "bill.payd", json!([]));
    assert_eq!(misspelt["nearest"]["routing_key"], "*.paid");
    assert_eq!(misspelt["dead_end"]["meant_key"], "bill.paid");
    let missing = json!({ "exchange": "events", "queue": "billing", "routing_key": "bill.payd" });
    has(&misspelt["dead_end"]["missing"], missing);

    create(shop, "by-header", "headers", None);
    let serial = |kind| json!([header("serial", kind, "9007199254740993")]);
    bind(
        shop,
        json!({ "exchange": "by-header", "queue": "stock", "headers": serial("integer") }),
    );
    assert_eq!(
        way("by-header", "", serial("integer"))["queues"],
        json!(["stock"])
    );
    let as_text = way("by-header", "", serial("text"));
    assert_eq!(as_text["dead_end"]["mistyped_header"], "serial");
    assert_eq!(as_text["nearest"]["headers"][0]["text"], "9007199254740993");

    create(shop, "by-key", "direct", Some("events"));
    bind(
        shop,
        json!({ "exchange": "by-key", "to_exchange": "by-header", "routing_key": "on" }),
    );
    let further =
        json!({ "exchange": "by-header", "lacks_headers": true, "passed_alternate": "events" });
    has(&way("by-key", "on", json!([]))["dead_end"], further);
    create(shop, "literal", "direct", None);
    bind(
        shop,
        json!({ "exchange": "literal", "queue": "stock", "routing_key": "order.*" }),
    );
    let literal = way("literal", "order.paid", json!([]));
    assert_eq!(literal["dead_end"]["literal_pattern"], "order.*");
}
