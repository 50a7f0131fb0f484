//! Queues, their messages and settings, and the exchanges that lead to them.

mod exchanges;
mod file;
mod publishing;

use std::process::Stdio;
use std::time::Duration;

use serde_json::{Value, json};
use ticketrail_client::{
    Binding, Client, ExchangeSettings, ExchangeType, Message, QueueSettings, Target, Wanted,
};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;

use super::http::Served;
use super::letters::parking;
use super::{Shop, each, has};
use crate::dev::{Dev, base_port};

const HOUR: Duration = Duration::from_secs(3_600);

pub(super) async fn all(shop: &Shop) {
    messages_are_listed_by_pages_states_and_text(shop).await;
    a_message_that_is_not_at_its_offset_is_only_offered(shop);
    a_form_is_published_as_it_was_filled_in(shop).await;
    a_button_is_for_one_queue(shop).await;
    a_setting_changes_alone_and_not_in_a_preview(shop).await;
    exchanges_and_queues_show_their_own_bindings(shop).await;
}

/// On the console of `ticketrail console`.
#[tokio::test(flavor = "multi_thread")]
async fn forms_publish_and_change_the_topology() {
    let folder = tempfile::tempdir().unwrap();
    let dev = Dev::with_nodes(folder.path(), base_port(), 1);
    let twins = Client::connect([&dev.endpoints]).await.unwrap();
    twins.create_namespace("shop").await.unwrap();
    let shop = Shop {
        console: console_of_the_program(&dev).await,
        client: twins.with_namespace("shop"),
        twins,
    };
    publishing::all(&shop).await;
    exchanges::all(&shop).await;
    a_preview_tells_the_deliveries_in_force(&shop).await;
    a_queue_is_created_purged_and_deleted_as_asked(&shop).await;
    file::all(&shop, &dev).await;
    let untouched = shop.twins.export_topology().await.unwrap();
    assert_eq!(untouched, Default::default());
    shop.console.stop().await;
}

async fn console_of_the_program(dev: &Dev) -> Served {
    let command = dev.command(&["console", "--output", "json", "--listen", "127.0.0.1:0"]);
    let mut command = Command::from(command);
    let command = command.stdout(Stdio::piped()).kill_on_drop(true);
    let mut process = command.spawn().unwrap();
    let mut lines = BufReader::new(process.stdout.take().unwrap()).lines();
    let told: Value = serde_json::from_str(&lines.next_line().await.unwrap().unwrap()).unwrap();
    Served::of(process, told["address"].as_str().unwrap())
}

/// The default of `max_deliveries` follows the dead-letter target, and the cluster does not tell a default from the same number.
async fn a_preview_tells_the_deliveries_in_force(shop: &Shop) {
    let late = || json!({ "exchange": "", "routing_key": "late" });
    let never = "no limit";
    for (chosen, had_target, wanted, told, in_force) in [
        (
            None,
            false,
            json!({ "dead_letter": late() }),
            Some((never, "10")),
            10,
        ),
        (
            Some(0),
            false,
            json!({ "dead_letter": late() }),
            Some((never, "10")),
            10,
        ),
        (
            None,
            false,
            json!({ "dead_letter": late(), "max_deliveries": 0 }),
            None,
            0,
        ),
        (Some(3), false, json!({ "dead_letter": late() }), None, 3),
        (
            None,
            true,
            json!({ "dead_letter": null }),
            Some(("10", never)),
            0,
        ),
        (
            Some(3),
            true,
            json!({ "max_deliveries": null }),
            Some(("3", "10")),
            10,
        ),
        (
            Some(10),
            false,
            json!({ "max_deliveries": null }),
            Some(("10", never)),
            0,
        ),
    ] {
        let settings = QueueSettings {
            max_deliveries: chosen,
            dead_letter: had_target.then(|| Target::queue("late").into()),
            ..QueueSettings::default()
        };
        shop.client.create_queue("tries", settings).await.unwrap();
        let change = |preview: bool| {
            let change = json!({ "queue": "tries", "settings": wanted, "preview": preview });
            shop.post("queue/settings", change)["changes"][0]["settings"].take()
        };
        let preview = change(true);
        let mut lines = preview.as_array().unwrap().iter();
        let line = lines.find(|line| line["name"] == "max_deliveries");
        let expected = told.map(
            |(before, after)| json!({ "name": "max_deliveries", "before": before, "after": after }),
        );
        assert_eq!(line, expected.as_ref(), "{chosen:?}, {wanted}");
        change(false);
        let now = shop.client.get_queue("tries").await.unwrap().settings;
        assert_eq!(now.unwrap().max_deliveries, Some(in_force), "{wanted}");
        shop.client.delete_queue("tries").await.unwrap();
    }
}

async fn a_queue_is_created_purged_and_deleted_as_asked(shop: &Shop) {
    let new = |settings: Value| json!({ "queue": "mails", "settings": settings });
    let wrong = shop.answered(400, "queue/create", new(json!({ "overflow": "burst" })));
    assert_eq!(wrong["field"], "overflow");
    for existed in [false, true] {
        let created = shop.post("queue/create", new(json!({ "max_messages": 7 })));
        assert_eq!(created["already_existed"], existed);
    }
    let created = shop.client.get_queue("mails").await.unwrap();
    assert_eq!(created.settings.unwrap().max_messages, Some(7));

    let both = || [Message::new("now"), Message::new("later").delay(HOUR)];
    shop.publish("mails", both()).await;
    let all = json!({ "queue": "mails", "include_delayed": true });
    assert_eq!(shop.post("queue/purge", all)["purged"], 2);
    shop.publish("mails", both()).await;
    let delete = |if_empty: bool| json!({ "queue": "mails", "only_if_empty": if_empty });
    let kept = shop.answered(409, "queue/delete", delete(true));
    assert_eq!(kept["reason"], "QUEUE_NOT_EMPTY");
    let binding = Binding::to_queue("events", "mails").key("mail");
    shop.client.create_binding(binding).await.unwrap();
    let gone = json!({ "deleted_messages": 2, "deleted_bindings": 1 });
    assert_eq!(shop.post("queue/delete", delete(false)), gone);
}

async fn messages_are_listed_by_pages_states_and_text(shop: &Shop) {
    shop.create("orders", parking()).await;
    let bodies: Vec<String> = (0..120).map(|n| format!("order {n}")).collect();
    shop.publish("orders", bodies.iter().cloned().map(Message::new))
        .await;
    shop.reject("orders", 3).await;
    let held = shop.client.receive("orders", Wanted::up_to(2).lease(HOUR));
    held.await.unwrap();
    shop.publish("orders", [Message::new("later").delay(HOUR)])
        .await;
    let listed = |state: &str, text: &str| {
        let query = json!({ "queue": "orders", "state": state, "text": text });
        each(&shop.pages("messages", query), "body")
    };
    assert_eq!(listed("", "").len(), 121);
    assert_eq!(listed("", "order"), bodies);
    assert_eq!(listed("parked", ""), bodies[..3]);
    assert_eq!(listed("in flight", ""), bodies[3..5]);
    assert_eq!(listed("ready", ""), bodies[5..]);
    assert_eq!(listed("delayed", ""), ["later"]);
    assert_eq!(listed("ready", "order 4"), bodies[40..50]);
    let letters = shop.pages("letters", json!({ "queue": "orders" }));
    assert_eq!(each(&letters, "body"), bodies[..3]);

    let shown = shop.get("queue", json!({ "queue": "orders" }));
    let counts = json!({ "ready": 115, "parked": 3, "in_flight": 2, "delayed": 1 });
    has(&shown["queue"]["stats"], counts);
    assert_eq!(each(&shown["holders"], "messages"), [2]);
}

fn a_message_that_is_not_at_its_offset_is_only_offered(shop: &Shop) {
    let id = &shop.pages("messages", json!({ "queue": "orders" }))[70]["message_id"];
    let at = |offset| json!({ "namespace": "shop", "queue": "orders", "id": id, "offset": offset });
    let shown = shop.get("message", at(70));
    assert_eq!(shown["message"]["body"], "order 70");
    assert_eq!(shown["route"]["queues"], json!(["orders"]));
    for offset in [69, 71, 9_999] {
        let missing = shop.console.get("message", &at(offset)).json(404);
        assert_eq!(each(&missing["copies"], "offset"), [70], "at {offset}");
    }
    let twin = json!({ "namespace": "default", "queue": "orders", "id": id, "offset": 0 });
    let missing = shop.console.get("message", &twin).json(404);
    assert_eq!(missing["reason"], "MESSAGE_NOT_FOUND");
}

async fn a_form_is_published_as_it_was_filled_in(shop: &Shop) {
    shop.create("order", QueueSettings::default()).await;
    let headers = json!({ "text": "7", "whole": -7, "real": 0.5, "truth": true });
    let form = json!({
        "routing_key": "order", "body": { "base64": "/wD+" },
        "headers": headers, "content_type": "image/png", "priority": 0,
    });
    let id = &shop.post("publish", form)["message_id"];
    let plain = |body: Value| json!({ "routing_key": "order", "body": body });
    let long = format!(" {}\n", "€".repeat(300));
    let long_id = &shop.post("publish", plain(json!({ "text": long })))["message_id"];
    let wrong = shop.answered(400, "publish", plain(json!({ "base64": "?" })));
    assert_eq!(wrong["field"], "body");

    let listed = shop.pages("messages", json!({ "queue": "order" }));
    let expected = json!({
        "message_id": id, "body": "/wD+", "body_encoding": "base64", "body_bytes": 3,
        "headers": headers, "content_type": "image/png", "priority": 0,
    });
    has(&listed[0], expected);
    assert_eq!(listed[1]["body"], format!(" {}", "€".repeat(199)));
    let whole = shop.get("message", json!({ "queue": "order", "id": long_id }));
    assert_eq!(whole["message"]["body"], long);
}

async fn a_button_is_for_one_queue(shop: &Shop) {
    let order = || json!({ "queue": "order" });
    for (button, is_paused) in [("queue/pause", true), ("queue/resume", false)] {
        shop.post(button, order());
        assert_eq!(shop.get("queue", order())["queue"]["paused"], is_paused);
    }
    // A purge leaves delayed messages.
    shop.publish("order", [Message::new("later").delay(HOUR)])
        .await;
    assert_eq!(shop.post("queue/purge", order())["purged"], 2);
    assert_eq!(shop.post("queue/delete", order())["deleted_messages"], 1);
    let gone = shop.answered(404, "queue/purge", order());
    has(
        &gone,
        json!({ "reason": "QUEUE_NOT_FOUND", "outcome_unknown": false }),
    );
    shop.post("queue/create", order());
    assert_eq!(shop.ready("order").await, 0);
    assert_eq!(shop.ready("orders").await, 115);
    shop.answered(409, "queue/create", json!({ "queue": "orders" }));
}

async fn a_setting_changes_alone_and_not_in_a_preview(shop: &Shop) {
    shop.create("tuned", QueueSettings::default()).await;
    let now = || shop.get("queue", json!({ "queue": "tuned" }))["queue"]["settings"].take();
    let backoff = json!({
        "base_seconds": 2.0, "factor": 3.0, "max_seconds": 50.0, "jitter_percent": 10,
        "first_at_once": false,
    });
    let mut expected = now();
    for (name, value) in [
        ("lease_seconds", json!(1.5)),
        ("max_deliveries", json!(3)),
        ("on_reject", json!("park")),
        (
            "dead_letter",
            json!({ "exchange": "", "routing_key": "order" }),
        ),
        ("message_ttl_seconds", json!(600.0)),
        ("max_messages", json!(10)),
        ("max_bytes", json!(5_000_000)),
        ("overflow", json!("dead_letter_head")),
        ("overflow", json!("drop_head")),
        ("overflow", json!("reject_publish")),
        ("messages_per_second", json!(0.5)),
        ("idle_expiry_seconds", json!(7_200.0)),
        ("retry_backoff", backoff),
        ("single_active_consumer", json!(true)),
        ("on_reject", json!("drop")),
        ("message_ttl_seconds", Value::Null),
        ("max_messages", Value::Null),
    ] {
        let change = |preview: bool| {
            let wanted =
                json!({ "queue": "tuned", "settings": { name: value }, "preview": preview });
            shop.post("queue/settings", wanted)
        };
        let told = change(true);
        assert_eq!(each(&told["changes"], "queue"), ["tuned"], "{name}");
        assert_eq!(
            each(&told["changes"][0]["settings"], "name").len(),
            1,
            "{told}"
        );
        assert_eq!(now(), expected, "{name}");
        assert_eq!(change(false), told);
        expected[name] = value;
        assert_eq!(now(), expected, "{name}");
    }
    let half_wrong = json!({ "max_messages": 5, "overflow": "burst" });
    let wanted = json!({ "queue": "tuned", "settings": half_wrong });
    assert_eq!(
        shop.answered(400, "queue/settings", wanted)["field"],
        "overflow"
    );
    assert_eq!(now(), expected);
}

async fn exchanges_and_queues_show_their_own_bindings(shop: &Shop) {
    for (client, name, kind) in [
        (&shop.client, "log", ExchangeType::Headers),
        (&shop.client, "logs", ExchangeType::Topic),
        (&shop.twins, "logs", ExchangeType::Fanout),
    ] {
        let mut settings = ExchangeSettings::default();
        settings.set_type(kind);
        client.create_exchange(name, settings).await.unwrap();
    }
    let either = Binding::to_queue("log", "order").any_header();
    let either = either.header("level", 3).header("paid", true);
    for binding in [either, Binding::to_queue("logs", "orders").key("*.error")] {
        shop.client.create_binding(binding).await.unwrap();
    }
    let topology = shop.get("topology", json!({}));
    assert_eq!(each(&topology["exchanges"], "type"), ["headers", "topic"]);
    assert_eq!(each(&topology["bindings"], "match"), ["any", "all"]);
    let logs = shop.get("exchange", json!({ "exchange": "logs" }));
    assert_eq!(each(&logs["bindings"], "queue"), ["orders"]);
    let order = shop.get("queue", json!({ "queue": "order" }));
    assert_eq!(each(&order["bindings"], "exchange"), ["log"]);

    let way = shop.post(
        "route",
        json!({ "exchange": "logs", "routing_key": "kern.error" }),
    );
    assert_eq!(way["queues"], json!(["orders"]));
    // A binding that fits twice is one hop.
    let message = json!({
        "exchange": "log", "routing_key": "", "headers": { "level": 3, "paid": true },
        "body": { "text": "x" },
    });
    let way = shop.post("route", message.clone());
    has(&way, json!({ "queues": ["order"], "step_count": 1 }));
    assert_eq!(shop.post("publish", message)["queues"], 1);
    assert_eq!(shop.ready("order").await, 1);
}
