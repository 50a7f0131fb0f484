//! Lines that are put aside, and leases that are ended.

use serde_json::{Value, json};
use ticketrail_client::proto::{ApplyTopologyRequest, DeclaredQueue, Topology};
use ticketrail_client::{Message, QueueSettings, Wanted};

use super::{Shop, each, has};

pub(super) async fn all(shop: &Shop) {
    shop.create("nightly", QueueSettings::default()).await;
    shop.publish("nightly", ["a", "b", "c"].map(Message::from))
        .await;
    a_line_stays_aside_when_a_topology_is_applied(shop).await;
    a_wrong_line_or_end_is_refused_by_its_field(shop).await;
    only_the_leases_of_the_chosen_holder_end(shop).await;
    shop.client.delete_queue("nightly").await.unwrap();
}

async fn a_line_stays_aside_when_a_topology_is_applied(shop: &Shop) {
    shop.client.pause_queue("nightly").await.unwrap();
    let daily = json!({ "from": "22:00", "until": "06:00", "zone": "Europe/Zurich" });
    let aside = json!({ "note": "fills at night", "daily": daily });
    let line = json!({ "queue": "nightly", "kind": "paused", "aside": aside });
    shop.post("needs/aside", line.clone());
    let declared = DeclaredQueue {
        name: "nightly".to_owned(),
        ..DeclaredQueue::default()
    };
    let request = ApplyTopologyRequest {
        topology: Some(Topology {
            queues: vec![declared],
            ..Topology::default()
        }),
        ..ApplyTopologyRequest::default()
    };
    shop.client.apply_topology(request).await.unwrap();
    let labels = async || shop.client.get_queue("nightly").await.unwrap().labels;
    assert!(labels().await.contains_key("tr.aside.paused"));
    shop.console.get("live", &json!({})).event(|look| {
        let mut lines = look["needs"]["lines"].as_array()?.iter();
        let is_it = |line: &Value| line["queue"] == "nightly" && line["aside"] == aside;
        lines.any(is_it).then_some(())
    });
    shop.post("needs/back", line);
    assert!(labels().await.is_empty());
    shop.client.resume_queue("nightly").await.unwrap();
}

async fn a_wrong_line_or_end_is_refused_by_its_field(shop: &Shop) {
    for (kind, aside, field) in [
        ("cluster", json!({}), "kind"),
        ("unroutable", json!({}), "exchange"),
        ("grows", json!({ "until": "2001-01-01T06:00:00Z" }), "until"),
        ("grows", json!({ "note": "x".repeat(201) }), "note"),
    ] {
        let line = json!({ "queue": "nightly", "kind": kind, "aside": aside });
        assert_eq!(shop.answered(400, "needs/aside", line)["field"], field);
    }
    let gone = json!({ "queue": "no such", "kind": "grows", "aside": {} });
    shop.answered(404, "needs/aside", gone);
    let queue = shop.client.get_queue("nightly").await.unwrap();
    assert!(queue.labels.is_empty());
}

async fn only_the_leases_of_the_chosen_holder_end(shop: &Shop) {
    for (name, messages) in [("first", 1), ("second", 2)] {
        let wanted = Wanted::up_to(messages).name(name).attempt_id(name);
        shop.client.receive("nightly", wanted).await.unwrap();
    }
    let told = shop.get("consumers", json!({ "queue": "nightly" }));
    let mut names = each(&told["workers"]["consumers"], "name");
    names.sort_by_key(Value::to_string);
    assert_eq!(names, ["first", "second"]);
    has(&told, json!({ "holder_count": 2 }));
    assert!(told["workers"]["oldest_lease_age_seconds"].is_number());

    let refused = shop.answered(400, "leases/end", json!({ "queue": "nightly" }));
    assert_eq!(refused["field"], "holder");
    for (holder, ended) in [("second", 2), ("second", 0), ("", 0)] {
        let whose = json!({ "queue": "nightly", "holder": holder });
        assert_eq!(shop.post("leases/end", whose)["ended"], ended);
    }
    assert_eq!(shop.ready("nightly").await, 2);
    let everybody = json!({ "queue": "nightly", "everybody": true });
    assert_eq!(shop.post("leases/end", everybody)["ended"], 1);
}
