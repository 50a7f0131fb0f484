//! What users see in a closed cluster, each beside the other.

use serde_json::{Value, json};
use ticketrail_client::proto::new_secret::Kind;
use ticketrail_client::proto::{Right, SetQuotaRequest};

use super::{Browser, Cluster, create};
use crate::console::http::Served;
use crate::console::{each, has, until};

const SETTINGS: &str = "%7B%22exchange%22:%22default%22,%22rate%22:1,%22workers%22:[],%22ttl_ms%22:null,%22limit%22:null,\
    %22overflow%22:%22reject%22,%22prefetch%22:1%7D";

pub(super) async fn all(cluster: &Cluster, console: &Served) {
    let admin = Browser::bearer(console, &cluster.admin_token);
    let alice = Browser::of_alice(console);
    the_charts_begin_before_the_login(cluster, console).await;
    nothing_of_one_user_is_shown_to_another(&admin, &alice);
    a_playground_is_its_owners(&admin, &alice);
    administrators_see_users_acts_and_refusals(&admin, &alice);
    a_quota_is_shown_with_its_use(cluster, &admin).await;
    a_full_quota_is_named(cluster, &alice).await;
    alice.post("logout", json!({})).json(200);
}

async fn the_charts_begin_before_the_login(cluster: &Cluster, console: &Served) {
    // With a new user each time, since the console may not have recorded anything yet.
    until("a new user sees the past", async || {
        let token = create(
            &cluster.admin,
            "paged",
            Kind::Token(true),
            Right::Watch,
            "orders",
        )
        .await;
        let paged = Browser::bearer(console, &token);
        let first = paged.get("live").event(Some);
        assert_ne!(first["at"], 0, "a look was sent before one was made");
        let oldest = paged.get("history").json(200)["samples"][0].clone();
        cluster.admin.delete_user("paged").await.unwrap();
        // The message in `salaries` is not counted.
        oldest[0].as_u64() < first["at"].as_u64() && oldest[1] == 1
    })
    .await;
}

/// The queues of the first look that has any.
fn queues(browser: &Browser) -> Value {
    let has_any = |queues: &Value| queues[0].is_object();
    let mut looks = browser.get("live");
    looks.event(|look| Some(look["queues"].clone()).filter(has_any))
}

fn nothing_of_one_user_is_shown_to_another(admin: &Browser, alice: &Browser) {
    let all = queues(admin);
    assert_eq!(each(&all, "name"), ["orders", "salaries"]);
    assert_eq!(each(&queues(alice), "name"), ["orders"]);
    let history = format!("history?id={}", all[1]["id"]);
    assert_eq!(alice.get(&history).json(200)["samples"], json!([]));

    // The first answer is still in the cache.
    let salaries = "queue?namespace=default&queue=salaries";
    admin.get(salaries).json(200);
    assert_eq!(alice.get(salaries).json(403)["reason"], "NOT_ALLOWED");

    for page in ["queue", "consumers", "topology", "topology/namespaces"] {
        let path = format!("{page}?namespace=default&queue=orders");
        let told = alice.get(&path).json(200).to_string();
        assert!(!told.contains("salaries"), "{told}");
    }
    let orders = json!({ "namespace": "default", "queue": "orders" });
    let refused = alice.post("queue/purge", orders).json(403);
    let sentence = refused["message"].as_str().unwrap();
    assert!(
        sentence.contains("user allow alice operate orders"),
        "{sentence}"
    );
    let messages = "messages?namespace=default&queue=orders";
    assert_eq!(alice.get(messages).code, 403);
}

fn a_playground_is_its_owners(admin: &Browser, alice: &Browser) {
    let path = format!("playground?settings={SETTINGS}");
    assert_eq!(alice.get(&path).json(403)["reason"], "NOT_ALLOWED");
    let mut playing = admin.get(&path);
    let id = playing.event(|told| told["events"][0][1]["id"].as_u64());
    alice
        .post("playground/priority", json!({ "id": id }))
        .json(404);
    admin
        .post("playground/priority", json!({ "id": id }))
        .json(200);
}

fn administrators_see_users_acts_and_refusals(admin: &Browser, alice: &Browser) {
    let users = admin.get("users?user=ALI").json(200);
    assert_eq!(each(&users["users"], "name"), ["alice"]);
    let user = &users["users"][0];
    has(
        &user["permissions"][0],
        json!({ "right": "publish", "name": "orders" }),
    );
    has(
        &user["secrets"][0],
        json!({ "kind": "password", "last_host": "127.0.0.1" }),
    );

    let salaries = json!({ "namespace": "default", "queue": "salaries" });
    admin.post("queue/purge", salaries).json(200);
    let acts = admin.get("audit?action=PurgeQueue&name=sal*").json(200);
    assert_eq!(each(&acts["entries"], "user"), ["admin"]);
    assert_eq!(
        admin.get("audit?user=alice").json(200)["entries"],
        json!([])
    );
    assert_eq!(
        admin.get("audit?since=yesterday").json(400)["field"],
        "since"
    );

    let refusals = admin.get("refusals?user=alice").json(200);
    let wanted = each(&refusals["refusals"], "wanted");
    assert!(
        wanted.iter().any(|one| one["right"] == "operate"),
        "{refusals}"
    );
    for path in [
        "users?user=ALI",
        "audit",
        "refusals?user=alice",
        "connections",
        "caps",
    ] {
        assert_eq!(alice.get(path).code, 403, "{path}");
    }
    assert_eq!(admin.get("caps").json(200)["caps"][0]["cap"], "queues");
    let connection = json!({ "node": 1, "address": "127.0.0.1:1" });
    assert_eq!(alice.post("connections/close", connection).code, 403);
}

async fn a_quota_is_shown_with_its_use(cluster: &Cluster, admin: &Browser<'_>) {
    let quota = || admin.get("topology/namespaces").json(200)["quota"].take();
    assert_eq!(quota(), Value::Null);
    let request = SetQuotaRequest {
        namespace: "default".to_owned(),
        max_queues: Some(5),
        ..SetQuotaRequest::default()
    };
    cluster.admin.set_quota(request).await.unwrap();
    assert_eq!(quota()["queues"], json!({ "used": 2, "max": 5 }));
}

async fn a_full_quota_is_named(cluster: &Cluster, alice: &Browser<'_>) {
    let used = cluster.admin.queue_stats("orders").await.unwrap().bytes;
    let limit = |max_bytes| SetQuotaRequest {
        namespace: "default".to_owned(),
        max_bytes: Some(max_bytes),
        ..SetQuotaRequest::default()
    };
    cluster.admin.set_quota(limit(used * 3 / 2)).await.unwrap();
    let line = alice.get("live").event(|look| {
        let mut lines = look["needs"]["lines"].as_array()?.iter();
        lines.find(|line| line["kind"] == "quota").cloned()
    });
    has(&line, json!({ "namespace": "default", "weight": "grave" }));
    cluster.admin.set_quota(limit(0)).await.unwrap();
}
