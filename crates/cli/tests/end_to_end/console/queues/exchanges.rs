//! Changing exchanges, bindings and labels. The exchanges of `publishing` are there.

use serde_json::{Value, json};
use ticketrail_client::{Publication, QueueSettings};

use super::publishing::{bind, create, header};
use super::{Shop, each, has};

pub(super) async fn all(shop: &Shop) {
    a_listed_binding_names_itself_exactly(shop);
    what_an_exchange_loses_is_kept_in_one_step(shop).await;
    what_is_there_is_not_changed_to_keep_messages(shop).await;
    an_exchange_is_deleted_with_its_bindings_only_on_request(shop);
    labels_are_set_and_removed_one_by_one(shop);
}

/// A browser has only `text`: it rounds `value`.
fn a_listed_binding_names_itself_exactly(shop: &Shop) {
    create(shop, "serials", "headers", None);
    let values = [
        ("integer", "9007199254740992"),
        ("integer", "9007199254740993"),
        ("text", "9007199254740993"),
        ("real", "0.1"),
        ("time", "2026-01-31T12:00:00.000000001Z"),
        ("bytes", "/wA="),
        ("any", ""),
    ];
    for (kind, text) in values {
        let headers = [header("serial", kind, text)];
        bind(
            shop,
            json!({ "exchange": "serials", "queue": "stock", "headers": headers, "match": "any" }),
        );
    }
    let listed = || shop.get("bindings", json!({ "exchange": "serials" }))["bindings"].take();
    for (kind, text) in values {
        let mut first = listed()[0].take();
        has(&first["headers"][0], json!({ "type": kind, "text": text }));
        first["headers"][0]["value"] = Value::Null;
        shop.post("binding/delete", json!({ "binding": first }));
    }
    assert_eq!(listed(), json!([]));
    let both = json!({ "exchange": "serials", "queue": "stock", "to_exchange": "events" });
    shop.answered(400, "binding/create", json!({ "binding": both }));
    let circle = json!({ "exchange": "events", "to_exchange": "by-key", "routing_key": "#" });
    let refused = shop.answered(409, "binding/create", json!({ "binding": circle }));
    assert_eq!(refused["reason"], "ROUTING_CYCLE");
}

async fn what_an_exchange_loses_is_kept_in_one_step(shop: &Shop) {
    let stray = async || {
        let message = Publication::to_exchange("events", "nothing", "x").optional();
        shop.client.publish([message]).await.unwrap()[0].queues
    };
    assert_eq!((stray().await, stray().await), (0, 0));
    let keep = |preview: bool| {
        let wanted = json!({ "exchange": "events", "name": "rest", "preview": preview });
        shop.post("exchange/keep", wanted)["changes"].take()
    };
    let planned = keep(true);
    assert_eq!(
        each(&planned, "change"),
        ["create", "create", "update", "create"]
    );
    assert_eq!(stray().await, 0);
    assert_eq!(keep(false), planned);
    assert_eq!((stray().await, shop.ready("rest").await), (1, 1));
    assert_eq!(keep(false), json!([]));

    let map = shop.get("topology", json!({}));
    let mut exchanges = map["exchanges"].as_array().unwrap().iter();
    let events = exchanges.find(|one| one["name"] == "events").unwrap();
    has(
        events,
        json!({ "unroutable": 3, "alternate_exchange": "rest" }),
    );
    has(
        &map["bindings"][0],
        json!({ "exchange": "by-key", "to_exchange": "by-header" }),
    );
    has(
        &map,
        json!({ "exchange_count": 6, "binding_count": 6, "more": false }),
    );
    let around = |exchange: &str| shop.get("exchange/neighbours", json!({ "exchange": exchange }));
    assert_eq!(around("rest")["alternate_of"], json!(["events"]));
    assert_eq!(around("by-header")["bound_from"], json!(["by-key"]));
    assert_eq!(around("by-key")["may_lose_at"], json!(["by-header"]));
}

async fn what_is_there_is_not_changed_to_keep_messages(shop: &Shop) {
    let small = QueueSettings {
        max_messages: Some(5),
        ..QueueSettings::default()
    };
    shop.client.create_queue("small", small).await.unwrap();
    let before = shop.client.export_topology().await.unwrap();
    let keep = |exchange: &str, name: &str| json!({ "exchange": exchange, "name": name });
    shop.answered(409, "exchange/keep", keep("events", "other"));
    for name in ["", "literal", "events", "tr.reserved"] {
        shop.answered(400, "exchange/keep", keep("literal", name));
    }
    assert_eq!(shop.client.export_topology().await.unwrap(), before);
    shop.post("exchange/keep", keep("literal", "small"));
    let kept = shop.client.get_queue("small").await.unwrap().settings;
    assert_eq!(kept.unwrap().max_messages, Some(5));
}

fn an_exchange_is_deleted_with_its_bindings_only_on_request(shop: &Shop) {
    let delete = |with: bool| json!({ "exchange": "small", "with_bindings": with });
    shop.answered(409, "exchange/delete", delete(true));
    let none = json!({ "exchange": "literal", "alternate_exchange": null });
    shop.post("exchange/alternate", none);
    shop.answered(409, "exchange/delete", delete(false));
    assert_eq!(
        shop.post("exchange/delete", delete(true))["deleted_bindings"],
        1
    );
    let wrong = json!({ "exchange": "small", "type": "funnel" });
    assert_eq!(
        shop.answered(400, "exchange/create", wrong)["field"],
        "type"
    );
}

fn labels_are_set_and_removed_one_by_one(shop: &Shop) {
    let binding = json!({ "exchange": "rest", "queue": "rest" });
    for (of, path, query, place) in [
        (json!({}), "topology/namespaces", json!({}), "/labels"),
        (
            json!({ "queue": "rest" }),
            "queue",
            json!({ "queue": "rest" }),
            "/queue/labels",
        ),
        (
            json!({ "exchange": "rest" }),
            "exchange",
            json!({ "exchange": "rest" }),
            "/exchange/labels",
        ),
        (
            json!({ "binding": binding }),
            "bindings",
            json!({ "queue": "rest" }),
            "/bindings/0/labels",
        ),
    ] {
        let labels = || {
            shop.get(path, query.clone())
                .pointer(place)
                .unwrap()
                .clone()
        };
        let change = |verb: &str, what: Value| {
            let mut change = of.clone();
            change[verb] = what;
            shop.post("labels", change)["labels"].take()
        };
        assert_eq!(labels(), json!({}), "{of}");
        change("set", json!({ "team": "billing", "tier": "1" }));
        let left = json!({ "team": "billing" });
        assert_eq!(change("remove", json!(["tier"])), left);
        assert_eq!(labels(), left, "{of}");
    }
    shop.answered(
        400,
        "labels",
        json!({ "queue": "rest", "exchange": "rest" }),
    );
}
