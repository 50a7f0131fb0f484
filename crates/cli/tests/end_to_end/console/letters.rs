//! Dead letters: those that a page shows are those that its buttons work on.

mod failures;
mod search;
mod single;

use std::time::{Duration, SystemTime};

use serde_json::{Value, json};
use ticketrail_client::{
    Binding, ExchangeSettings, ExchangeType, JobState, Message, OverflowPolicy, Publication,
    QueueSettings, RejectPolicy, Settlement, Target, Wanted,
};

use super::{Shop, each, has, until};

pub(super) async fn all(shop: &Shop) {
    each_part_of_a_choice_narrows_it(shop).await;
    a_choice_that_is_not_understood_is_not_all_letters(shop).await;
    only_what_is_chosen_is_sent_or_deleted(shop).await;
    of_two_jobs_the_one_is_steered_that_is_named(shop).await;
    a_correction_changes_what_it_names_and_begins_no_time_again(shop).await;
    of_two_copies_the_one_is_worked_on_that_is_named(shop).await;
    headers_are_counted_over_pages_up_to_a_bound(shop).await;
    letters_too_large_for_one_look_are_all_found(shop).await;
    failures::all(shop).await;
    single::all(shop).await;
    search::all(shop).await;
}

pub(super) fn parking() -> QueueSettings {
    QueueSettings {
        on_reject: RejectPolicy::Park.into(),
        ..QueueSettings::default()
    }
}

/// A queue that holds `max_messages` messages, and dead-letters older ones.
fn spilling(to: &str, max_messages: u64) -> QueueSettings {
    QueueSettings {
        dead_letter: Some(Target::queue(to).into()),
        max_messages: Some(max_messages),
        overflow: OverflowPolicy::DeadLetterHead.into(),
        ..QueueSettings::default()
    }
}

fn numbered(number: i32) -> Message {
    let message = Message::new(format!("letter {number}."));
    message.header("third", number % 3)
}

fn of_dead(which: Value) -> Value {
    json!({ "queue": "dead", "which": which })
}

/// Waits for a job to end, and returns how many dead letters it moved.
async fn moved(shop: &Shop, job: &Value) -> u64 {
    let now = async || shop.client.job(job["job"].as_u64().unwrap()).await.unwrap();
    until("the end of a job", async || {
        now().await.state() == JobState::Done
    })
    .await;
    now().await.moved
}

/// Takes the next message of a queue, and says why it failed.
async fn fail(shop: &Shop, queue: &str, how: Settlement, reason: &str) {
    let wanted = Wanted::up_to(1).wait(Duration::from_secs(10));
    let wanted = wanted.name("cashier");
    let got = shop.client.receive(queue, wanted).await.unwrap();
    let item = (got[0].receipt().clone(), how, reason);
    shop.client.settle_because(queue, [item]).await.unwrap();
}

async fn each_part_of_a_choice_narrows_it(shop: &Shop) {
    shop.create("dead", QueueSettings::default()).await;
    shop.publish("dead", [numbered(0)]).await; // It is no dead letter.
    for (queue, published, rejected) in [("mail", 30, 30), ("mails", 112, 100)] {
        shop.create(queue, spilling("dead", 100)).await;
        shop.publish(queue, (0..published).map(numbered)).await;
        shop.reject(queue, rejected).await;
    }
    let ids = each(&shop.pages("letters", of_dead(json!({}))), "message_id");
    for (which, count) in [
        (json!({ "reason": "", "source": "" }), 142),
        (json!({ "source": "mail" }), 30),
        (json!({ "source": "mails" }), 112),
        (json!({ "reason": "max_length" }), 12),
        (json!({ "reason": "expired" }), 0),
        (json!({ "reason": "max_deliveries" }), 0),
        (json!({ "reason": "rejected", "source": "mails" }), 100),
        (json!({ "headers": { "third": 0 } }), 48),
        (json!({ "headers": { "third": "1" }, "source": "mail" }), 10),
        (json!({ "headers": { "third": 1, "unknown": 1 } }), 0),
        (json!({ "text": "letter 11." }), 2),
        (json!({ "ids": [ids[140], ids[3], ids[70]] }), 3),
    ] {
        let query = || of_dead(which.clone());
        let listed = shop.pages("letters", query());
        assert_eq!(each(&listed, "body").len(), count, "{which}");
        assert_eq!(
            shop.get("letters/summary", query())["count"],
            count,
            "{which}"
        );
        assert_eq!(
            shop.get("letters/headers", query())["looked_at"],
            count,
            "{which}"
        );
    }
    let groups = &shop.get("letters/summary", of_dead(json!({})))["groups"];
    assert_eq!(each(groups, "count"), [100, 30, 12]);
    assert_eq!(each(groups, "source"), ["mails", "mail", "mails"]);
    assert_eq!(
        each(groups, "reason"),
        ["rejected", "rejected", "max_length"]
    );
}

async fn a_choice_that_is_not_understood_is_not_all_letters(shop: &Shop) {
    for (which, code) in [
        (json!({ "reason": "rejectd" }), 400),
        (json!({ "kind": "nakced" }), 400),
        (json!({ "ids": ["seven"] }), 422),
        (json!({ "sorce": "mail" }), 422),
    ] {
        let asked = json!({ "namespace": "shop", "queue": "dead", "which": which });
        assert_eq!(shop.console.get("letters", &asked).code, 400);
        assert_eq!(shop.console.post("letters/delete", &asked).code, code);
        assert_eq!(shop.console.post("letters/redrive", &asked).code, code);
    }
    assert_eq!(shop.client.jobs().await.unwrap(), []);
}

async fn only_what_is_chosen_is_sent_or_deleted(shop: &Shop) {
    let deleted = shop.post("letters/delete", of_dead(json!({ "reason": "max_length" })));
    assert_eq!(moved(shop, &deleted).await, 12);
    let sent = shop.post(
        "letters/redrive",
        of_dead(json!({ "headers": { "third": 2 } })),
    );
    assert_eq!(moved(shop, &sent).await, 43);
    assert_eq!(
        (shop.ready("mail").await, shop.ready("mails").await),
        (10, 33)
    );
    let undone = shop.post("job", json!({ "job": sent["job"], "change": "undo" }));
    assert_eq!(undone["undone_job"], sent["job"]);
    assert_eq!(moved(shop, &undone).await, 43);
    assert_eq!(shop.ready("dead").await, 131);
}

async fn of_two_jobs_the_one_is_steered_that_is_named(shop: &Shop) {
    shop.create("slow", QueueSettings::default()).await;
    let [older, newer] = ["mail", "mails"].map(|source| {
        let work = json!({
            "queue": "dead", "which": { "source": source }, "to": "slow", "messages_per_second": 0.01,
        });
        let mut job = shop.post("letters/redrive", work);
        assert_eq!(job["to"]["routing_key"], "slow");
        assert_eq!(job["messages_per_second"], 0.01);
        job["job"].take()
    });
    let elsewhere = json!({ "namespace": "default", "job": older, "change": "cancel" });
    shop.console.post("job", &elsewhere).json(404);
    shop.answered(400, "job", json!({ "job": older, "change": "stop" }));
    for (job, change, newest_first) in [
        (&older, "pause", ["running", "paused"]),
        (&newer, "cancel", ["cancelled", "paused"]),
        (&older, "resume", ["cancelled", "running"]),
        (&older, "cancel", ["cancelled", "cancelled"]),
    ] {
        shop.post("job", json!({ "job": job, "change": change }));
        let states = each(&shop.get("jobs", json!({}))["jobs"], "state");
        assert_eq!(states[..2], newest_first, "{change}");
    }
}

async fn a_correction_changes_what_it_names_and_begins_no_time_again(shop: &Shop) {
    shop.create("bills", parking()).await;
    shop.create("bill", QueueSettings::default()).await;
    let long = "x".repeat(300);
    let bill = |body: &str| {
        let names = ["Id", "id", "ids", "no", "note"].into_iter();
        let bill = names.fold(Message::from(body), |bill, name| bill.header(name, 1));
        let bill = bill.content_type("text/plain").priority(7);
        bill.correlation_id("17").reply_to("answers")
    };
    let delayed = bill("delayed").delay(Duration::from_millis(1));
    let timed = bill(&long).deliver_at(SystemTime::now());
    let timed = timed.ttl(Duration::from_secs(3_600));
    for message in [bill("neighbour"), delayed, timed] {
        shop.publish("bills", [message]).await;
        shop.reject("bills", 1).await;
    }
    let letters = || shop.pages("letters", json!({ "queue": "bills" }));
    let ids = each(&letters(), "message_id");
    let wrong = json!({ "queue": "bills", "id": ids[1], "remove_headers": ["no", "not"] });
    assert_eq!(
        shop.answered(400, "letters/replace", wrong)["field"],
        "remove_headers"
    );

    let emptied = json!({ "queue": "bills", "id": ids[1], "body": { "text": "" } });
    let as_before = json!({ "Id": 1, "id": 1, "ids": 1, "no": 1, "note": 1 });
    // The page sends the dead letter's id with its neighbour's offset.
    let misplaced = json!({ "queue": "bills", "id": ids[2], "offset": 0 });
    shop.answered(404, "letters/replace", misplaced);
    let headed = json!({
        "queue": "bills", "id": ids[2], "offset": 2, "to": "bill",
        "headers": { "id": "2", "new": true }, "remove_headers": ["no"],
    });
    let changed = json!({ "Id": 1, "id": 2, "ids": 1, "new": true, "note": 1 });
    for (correction, queue, body, headers) in [
        (emptied, "bills", "", as_before),
        (headed, "bill", long.as_str(), changed),
    ] {
        let old = shop.get(
            "message",
            json!({ "queue": "bills", "id": correction["id"] }),
        );
        let old = &old["message"];
        let id = &shop.post("letters/replace", correction.clone())["message_id"];
        let sent = shop.get("message", json!({ "queue": queue, "id": id }));
        let expected = json!({
            "state": "ready", "body": body, "headers": headers,
            "content_type": "text/plain", "priority": 7, "correlation_id": "17", "reply_to": "answers",
            "ttl_seconds": old["ttl_seconds"], "delay_seconds": old["delay_seconds"], "deliver_at": old["deliver_at"],
            "expires_at": null, "routing_key": "bills",
        });
        has(&sent["message"], expected);
        // A second click.
        shop.answered(404, "letters/replace", correction);
    }
    assert_eq!(each(&letters(), "body"), ["neighbour"]);

    // It dies in another queue, and goes back to that one.
    let to_mail = shop.post("letters/redrive", json!({ "queue": "bills", "to": "mail" }));
    assert_eq!(moved(shop, &to_mail).await, 1);
    shop.reject("mail", 1).await;
    let twice = &shop.pages("letters", of_dead(json!({ "text": "neighbour" })))[0];
    assert_eq!(twice["source_queue"], "mail");
    assert_eq!(each(&twice["deaths"], "is_last"), [false, true]);
    let summary = shop.get("letters/summary", of_dead(json!({ "text": "neighbour" })));
    assert_eq!(each(&summary["groups"], "source"), ["mail"]);
    shop.post(
        "letters/replace",
        json!({ "queue": "dead", "id": twice["message_id"] }),
    );
    assert_eq!(shop.ready("mail").await, 1);
}

async fn of_two_copies_the_one_is_worked_on_that_is_named(shop: &Shop) {
    shop.create("failed", QueueSettings::default()).await;
    let fanout = ExchangeSettings {
        r#type: ExchangeType::Fanout.into(),
        ..ExchangeSettings::default()
    };
    shop.client.create_exchange("events", fanout).await.unwrap();
    for service in ["billing", "shipping"] {
        shop.create(service, spilling("failed", 100)).await;
        let binding = Binding::to_queue("events", service);
        shop.client.create_binding(binding).await.unwrap();
    }
    let event = Publication::to_exchange("events", "paid", "x");
    let id = shop.client.publish([event]).await.unwrap()[0].message_id;
    shop.reject("billing", 1).await;
    shop.reject("shipping", 1).await;
    let letters = || shop.pages("letters", json!({ "queue": "failed" }));

    let unclear = shop.answered(
        400,
        "letters/replace",
        json!({ "queue": "failed", "id": id }),
    );
    assert_eq!(
        each(&unclear["copies"], "source_queue"),
        ["billing", "shipping"]
    );
    // A filter from before the two dead letters arrived matches neither.
    let earlier = json!({ "queue": "failed", "which": { "before": letters()[0]["given_up_at"] } });
    assert_eq!(moved(shop, &shop.post("letters/delete", earlier)).await, 0);
    let first = json!({ "queue": "failed", "which": { "ids": [id], "offsets": [0] } });
    assert_eq!(moved(shop, &shop.post("letters/delete", first)).await, 1);
    shop.answered(
        404,
        "letters/replace",
        json!({ "queue": "failed", "id": id, "offset": 0 }),
    );
    assert_eq!(each(&letters(), "source_queue"), ["shipping"]);
}

async fn headers_are_counted_over_pages_up_to_a_bound(shop: &Shop) {
    shop.create("heap", QueueSettings::default()).await;
    shop.create("flood", spilling("heap", 100)).await;
    // The most frequent value comes last, also by its name.
    let of_customer = |number: i32| Message::new("x").header("customer", number.min(99));
    shop.publish("flood", (0..1_300).map(of_customer)).await;
    let counted = || shop.get("letters/headers", json!({ "queue": "heap" }));
    let all = counted();
    has(&all, json!({ "looked_at": 1_200, "is_all": true }));
    has(
        &all["keys"][0],
        json!({ "key": "customer", "value_count": 100 }),
    );
    let values = all["keys"][0]["values"].as_array().unwrap();
    assert_eq!((values.len(), &values[0]), (50, &json!(["99", 1_101])));
    shop.publish("flood", (0..3_900).map(of_customer)).await;
    has(&counted(), json!({ "looked_at": 5_000, "is_all": false }));
}

/// A node reads 16 MiB for one answer, or for one step of a job.
async fn letters_too_large_for_one_look_are_all_found(shop: &Shop) {
    shop.create("archive", QueueSettings::default()).await;
    shop.create("scans", spilling("archive", 1)).await;
    for number in 0..=20 {
        let scan = Message::new(vec![b'x'; 1_000_000]);
        let scan = scan.header("kind", "scan").header("number", number);
        shop.publish("scans", [scan]).await;
    }
    let with = |headers: Value| json!({ "queue": "archive", "which": { "headers": headers } });
    let all = with(json!({ "kind": "scan" }));
    assert_eq!(shop.get("letters/summary", all.clone())["count"], 20);
    let last = shop.pages("letters", with(json!({ "number": 19 })));
    assert_eq!(each(&last, "offset"), [19]);
    let listed = shop.pages("letters", all.clone());
    assert_eq!(each(&listed, "offset"), Vec::from_iter(0..20));
    assert_eq!(moved(shop, &shop.post("letters/delete", all)).await, 20);
}
