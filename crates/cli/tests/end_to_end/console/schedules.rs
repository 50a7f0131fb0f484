//! Schedules, and the status of a message.

use std::time::Duration;

use serde_json::{Value, json};
use ticketrail_client::proto::{ApplyTopologyRequest, DeclaredSchedule, Topology};
use ticketrail_client::{Message, QueueOptions, ScheduleOptions, Wanted};

use super::{Shop, each, has};

const DAY: Duration = Duration::from_secs(86_400);

pub(super) async fn all(shop: &Shop) {
    let settings = QueueOptions::new().keep_results(DAY);
    shop.create("reports", settings.into()).await;
    // This one fails while the other parts run.
    let doomed = shop.client.declare_queue("doomed", QueueOptions::new());
    doomed.await.unwrap();
    let ticks = json!({ "name": "ticks", "every": "1s", "queue": "doomed" });
    shop.post("schedule/create", ticks);
    shop.client.delete_queue("doomed").await.unwrap();

    a_job_is_followed_and_another_cancelled(shop).await;
    a_refusal_names_its_field(shop);
    an_edit_keeps_what_the_form_does_not_show(shop).await;
    a_schedule_is_paused_run_and_deleted(shop).await;
    a_failing_schedule_needs_attention(shop);
    many_schedules_come_in_pages(shop).await;
    shop.client.delete_queue("reports").await.unwrap();
}

async fn a_job_is_followed_and_another_cancelled(shop: &Shop) {
    let jobs = ["first", "second"].map(|id| Message::new("shop 7").deduplication_id(id));
    shop.publish("reports", jobs).await;
    let wanted = Wanted::up_to(1).name("ada");
    let got = shop.client.receive("reports", wanted).await.unwrap();
    let receipt = got[0].receipt();
    let reported = shop.client.report_progress(receipt, 0.25, "page 1");
    reported.await.unwrap();
    let first = json!({ "queue": "reports", "deduplication_id": "first" });
    let running = shop.get("message/status", first);
    let progress = json!({ "fraction": 0.25, "note": "page 1" });
    let fields = json!({ "words": "in flight", "consumer_name": "ada", "progress": progress });
    has(&running, fields);

    shop.client.ack_with_result(receipt, "42").await.unwrap();
    let by_id = json!({ "queue": "reports", "id": running["message_id"] });
    let done = shop.get("message/status", by_id.clone());
    has(&done["result"], json!({ "body": "42", "body_bytes": 2 }));
    assert_eq!(shop.post("message/cancel", by_id)["status"], "done");
    let second = json!({ "queue": "reports", "deduplication_id": "second" });
    assert_eq!(shop.post("message/cancel", second)["status"], "cancelled");
    assert_eq!(shop.ready("reports").await, 0);
    for id in [json!("first"), Value::Null] {
        let wrong = json!({ "queue": "reports", "id": id });
        assert_eq!(shop.answered(400, "message/cancel", wrong)["field"], "id");
    }
}

fn a_refusal_names_its_field(shop: &Shop) {
    for (mut form, field) in [
        (json!({ "cron": "0 0 30 2 *" }), "settings.cron"),
        (json!({ "cron": "@daily", "zone": "Mars" }), "settings.zone"),
        (json!({ "cron": "" }), "cron"),
        (json!({ "every": "5" }), "every"),
        (json!({ "every": "5ms" }), "settings.every"),
    ] {
        (form["name"], form["queue"]) = ("wrong".into(), "reports".into());
        assert_eq!(shop.answered(400, "schedule/create", form)["field"], field);
    }
    let listed = shop.pages("schedules", json!({}));
    assert_eq!(each(&listed, "name"), ["ticks"]);
}

async fn an_edit_keeps_what_the_form_does_not_show(shop: &Shop) {
    let message = Message::new("a\r\nb").header("serial", i64::MAX);
    let message = message.reply_to("answers");
    let options = ScheduleOptions::every(DAY).queue("reports");
    let created = shop
        .client
        .create_schedule("daily", options.message(message.clone()));
    created.await.unwrap();
    let stored = async || {
        let found = shop.client.get_schedule("daily").await.unwrap();
        Message::from(found.settings.unwrap().message.unwrap())
    };
    let shown = shop.get("schedule", json!({ "name": "daily" }));
    assert_eq!(shown["when"], "every 1d");
    let headers = &shown["settings"]["message"]["header_texts"];
    let mut form = json!({
        "name": "daily", "etag": shown["etag"], "cron": "0 2 29 2 *", "zone": "Europe/Zurich", "queue": "reports", "on_missed": "all",
    });
    let changed = shop.post("schedule/update", form.clone());
    assert_eq!(changed["when"], "0 2 29 2 * (Europe/Zurich)");
    assert_eq!(changed["settings"]["on_missed"], "all");
    assert_eq!(stored().await.body(), message.body());

    form["message"] = json!({ "body": { "text": "new" }, "headers": headers });
    let stale = shop.answered(409, "schedule/update", form.clone());
    assert_eq!(stale["reason"], "ETAG_MISMATCH");
    form["etag"] = changed["etag"].clone();
    shop.post("schedule/update", form);
    let now = stored().await;
    assert_eq!(now.text(), Ok("new"));
    assert_eq!(now.header_integer("serial"), Some(i64::MAX));
    assert_eq!(now.properties().unwrap().reply_to, "answers");
}

async fn a_schedule_is_paused_run_and_deleted(shop: &Shop) {
    let daily = || json!({ "name": "daily" });
    let of_queue = shop.get("queue/schedules", json!({ "queue": "reports" }));
    assert_eq!(of_queue, json!({ "names": ["daily"], "is_all": true }));
    assert_eq!(shop.post("schedule/pause", daily())["paused"], true);
    let id = shop.post("schedule/run", daily())["message_id"].take();
    assert_eq!(shop.ready("reports").await, 1);
    let resumed = shop.post("schedule/resume", daily());
    assert_eq!(resumed["paused"], false);
    let words = format!("published message {id} (manual run)");
    assert_eq!(resumed["history"][0]["words"], words);
    shop.post("schedule/delete", daily());
    shop.answered(404, "schedule/run", daily());
}

fn a_failing_schedule_needs_attention(shop: &Shop) {
    let line = shop.console.get("live", &json!({})).event(|look| {
        let mut lines = look["needs"]["lines"].as_array()?.iter();
        lines.find(|line| line["kind"] == "schedule").cloned()
    });
    has(&line, json!({ "namespace": "shop", "schedule": "ticks" }));
    assert!(line["sentence"].to_string().contains("Create it"), "{line}");
}

async fn many_schedules_come_in_pages(shop: &Shop) {
    let schedules = (0..120).map(|number| DeclaredSchedule {
        name: format!("shop-{number:03}"),
        settings: Some(ScheduleOptions::every(DAY).queue("reports").into()),
    });
    let request = ApplyTopologyRequest {
        topology: Some(Topology {
            schedules: schedules.collect(),
            ..Topology::default()
        }),
        ..ApplyTopologyRequest::default()
    };
    shop.client.apply_topology(request).await.unwrap();
    // This also empties the console's cache.
    shop.post("schedule/delete", json!({ "name": "shop-000" }));
    let first = shop.get("schedules", json!({}));
    assert_eq!(each(&first["schedules"], "name").len(), 100);
    assert_eq!(each(&shop.pages("schedules", json!({})), "name").len(), 120);
    let failing = shop.pages("schedules", json!({ "failing": true }));
    assert_eq!(each(&failing, "name"), ["ticks"]);
    shop.post("schedule/delete", json!({ "name": "ticks" }));
}
