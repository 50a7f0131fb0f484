//! Policies, and the settings of the queues that follow them.

use serde_json::{Value, json};
use ticketrail_client::{Message, QueueKind, QueueSettings, StreamPosition};

use super::http::HOST;
use super::{Shop, each, has};

pub(super) async fn all(shop: &Shop) {
    a_preview_counts_what_a_policy_deletes(shop).await;
    an_edit_concerns_only_the_own_settings(shop).await;
    a_deleted_policy_takes_its_values_back(shop).await;
    the_form_offers_what_the_cluster_accepts(shop);
    shop.client.delete_queue("ruled").await.unwrap();
}

fn policy(applies_to: &str, settings: Value) -> Value {
    json!({ "name": applies_to, "pattern": "^ruled$", "applies_to": applies_to, "settings": settings })
}

async fn kept(shop: &Shop) -> u64 {
    shop.client.queue_stats("ruled").await.unwrap().kept
}

async fn a_preview_counts_what_a_policy_deletes(shop: &Shop) {
    let settings = QueueSettings {
        kind: QueueKind::Stream.into(),
        max_messages: Some(100),
        ..QueueSettings::default()
    };
    shop.create("ruled", settings).await;
    shop.publish("ruled", vec![Message::new("event"); 5]).await;
    let mut short = policy("streams", json!({ "max_messages": 3, "max_bytes": null }));
    (short["labels"], short["preview"]) = (json!({ "team": "shop" }), true.into());
    let effect = json!({ "matched_queues": 1, "changed_queues": 1, "deleted_messages": 2 });
    has(&shop.post("policy/set", short.clone())["effect"], effect);
    assert_eq!(kept(shop).await, 5);
    assert_eq!(shop.get("policies", json!({}))["policies"], json!([]));

    short["preview"] = false.into();
    shop.post("policy/set", short.clone());
    super::until("the lower retention", async || kept(shop).await == 3).await;
    let listed = json!({ "settings": { "max_messages": 3 }, "labels": { "team": "shop" } });
    has(&shop.get("policies", json!({}))["policies"][0], listed);
    assert_eq!(shop.twins.policies().await.unwrap(), []);

    for (key, field) in [("pattern", "policy.pattern"), ("applies_to", "applies_to")] {
        let mut wrong = short.clone();
        wrong[key] = "*".into();
        assert_eq!(shop.answered(400, "policy/set", wrong)["field"], field);
    }
}

async fn an_edit_concerns_only_the_own_settings(shop: &Shop) {
    // The policy's retention wins, so a lower one of the stream's own deletes nothing.
    let lower = json!({ "queue": "ruled", "settings": { "max_messages": 1 }, "preview": true });
    let told = shop.post("queue/settings", lower);
    let change = json!([{ "name": "max_messages", "before": "100", "after": "1" }]);
    assert_eq!(told["changes"][0]["settings"], change);
    assert_eq!(told["losses"], json!([]));

    let (start, settings) = (StreamPosition::Earliest, QueueSettings::default());
    let created = shop.client.create_group("ruled", "audit", start, settings);
    created.await.unwrap();
    let values = json!({ "lease_seconds": 90, "messages_per_second": 5 });
    shop.post("policy/set", policy("groups", values));
    let edit = json!({ "queue": "ruled", "group": "audit", "settings": { "lease_seconds": 45 } });
    let told = shop.post("queue/settings", edit);
    assert_eq!(
        each(&told["changes"][0]["settings"], "name"),
        ["lease_duration"]
    );
    let group = shop.get("group", json!({ "queue": "ruled", "group": "audit" }));
    let sources = json!({ "lease_seconds": "own", "messages_per_second": "policy" });
    has(&group["policy"]["sources"], sources);
    assert_eq!(
        each(&group["policy"]["values"], "status"),
        ["overridden", "applied"]
    );
    let own = json!({ "lease_seconds": 45.0, "messages_per_second": null });
    has(&group["policy"]["own_settings"], own);
}

async fn a_deleted_policy_takes_its_values_back(shop: &Shop) {
    for name in ["groups", "streams"] {
        for preview in [true, false] {
            let told = shop.post("policy/delete", json!({ "name": name, "preview": preview }));
            assert_eq!(told["existed"], true);
            assert_eq!(told["effect"]["changed_queues"], 1);
        }
    }
    let stream = shop.client.get_queue("ruled").await.unwrap();
    assert_eq!(stream.policy, None);
    assert_eq!(stream.settings.unwrap().max_messages, Some(100));
}

fn the_form_offers_what_the_cluster_accepts(shop: &Shop) {
    let asked = shop
        .console
        .ask("GET /assets/setting-table.js", &[HOST], "");
    let script = asked.text(200);
    let table = script.lines().next().unwrap();
    let table = table.trim_start_matches("export const SETTINGS = ");
    let table: Vec<Value> = serde_json::from_str(table.trim_end_matches(';')).unwrap();
    for setting in table {
        let value = match setting["kind"].as_str() {
            None => setting["kind"][1].clone(),
            Some("flag") => json!(true),
            Some("target") => json!({ "routing_key": "dead" }),
            Some("backoff") => json!({ "base_seconds": 1 }),
            Some(_) => json!(30),
        };
        let name = setting["name"].as_str().unwrap();
        for owner in setting["owners"].as_array().unwrap() {
            let scope = format!("{}s", owner.as_str().unwrap());
            let mut wanted = policy(&scope, json!({ name: value }));
            (wanted["namespace"], wanted["preview"]) = ("shop".into(), true.into());
            let is_accepted = shop.console.post("policy/set", &wanted).code == 200;
            assert_eq!(setting["in_policies"], is_accepted, "{name} of {scope}");
        }
    }
}
