//! One text, looked for in all namespaces but those of playgrounds.

use serde_json::{Value, json};
use ticketrail_client::{
    Client, ExchangeSettings, ExchangeType, Labels, Message, Publication, QueueSettings, Settlement,
};

use super::{Shop, each, fail, has, parking};

const NEEDLE: &str = "Needle-4711";

pub(super) async fn all(shop: &Shop) {
    let labels = Labels::from([("tr.playground".to_owned(), "played".to_owned())]);
    let twins = &shop.twins;
    let created = twins.create_namespace_with_labels("played", labels);
    created.await.unwrap();
    twins.create_namespace("branch").await.unwrap();
    let others = ["played", "branch"].map(|name| twins.with_namespace(name));
    for client in &others {
        hide_a_needle(client).await;
    }

    a_text_is_found_in_all_namespaces_but_those_of_playgrounds(shop).await;
    an_id_leads_to_the_last_event_of_its_message(shop).await;
    a_text_that_cannot_be_searched_is_refused(shop);

    for client in others {
        client.delete_queue("hay").await.unwrap();
        client.delete_exchange("Needles", true).await.unwrap();
        client.delete_namespace(client.namespace()).await.unwrap();
    }
}

async fn hide_a_needle(client: &Client) {
    let created = client.create_queue("hay", QueueSettings::default());
    created.await.unwrap();
    let fanout = ExchangeSettings {
        r#type: ExchangeType::Fanout.into(),
        ..ExchangeSettings::default()
    };
    client.create_exchange("Needles", fanout).await.unwrap();
    let needle = Publication::to_queue("hay", Message::new("x").header("tool", NEEDLE));
    client.publish([needle]).await.unwrap();
}

async fn a_text_is_found_in_all_namespaces_but_those_of_playgrounds(shop: &Shop) {
    shop.create("sewing", parking()).await;
    let needles = (0..60).map(|number| Message::new(format!("{number}: {NEEDLE}.")));
    shop.publish("sewing", needles).await;
    fail(shop, "sewing", Settlement::Reject, "too blunt").await;

    let mut query = json!({ "q": NEEDLE.to_lowercase() });
    let (mut matches, mut searched) = (Vec::<Value>::new(), 0);
    loop {
        let page = shop.get("search", query.clone());
        matches.extend_from_slice(page["matches"].as_array().unwrap());
        searched += page["searched"].as_u64().unwrap();
        if page["next_page_token"] == "" {
            has(&page, json!({ "remaining": 0, "remaining_queues": 0 }));
            break;
        }
        assert_ne!(page["remaining_queues"], 0, "{page}");
        query["page_token"] = page["next_page_token"].clone();
    }
    // The queue `heap` alone has this many messages.
    assert!(searched > 5_100, "{searched}");
    assert_eq!(matches.len(), 61);
    has(
        &matches[0],
        json!({ "namespace": "branch", "queue": "hay", "part": "header", "excerpt": "tool=Needle-4711" }),
    );
    has(
        &matches[1],
        json!({ "namespace": "shop", "state": "parked", "dead_letter": true, "excerpt": "0: Needle-4711." }),
    );
    assert_eq!(matches[1]["failures"]["reason"], "too blunt");

    let named = shop.get("search/exchanges", json!({ "q": "nEEdle" }));
    assert_eq!(each(&named["exchanges"], "namespace"), ["branch"]);
    assert_eq!(named["is_all"], true);
}

async fn an_id_leads_to_the_last_event_of_its_message(shop: &Shop) {
    let ready = shop.pages("messages", json!({ "queue": "sewing", "state": "ready" }));
    let by_id = json!({ "id": ready[0]["message_id"] });
    let never_delivered = shop.get("search/id", by_id.clone());
    assert_eq!(never_delivered, json!({ "found": null, "is_all": true }));
    fail(shop, "sewing", Settlement::Ack, "").await;
    let found = &shop.get("search/id", by_id)["found"];
    assert_eq!(found["namespace"], "shop");
    has(
        &found["event"],
        json!({ "kind": "acknowledged", "queue": "sewing" }),
    );
}

fn a_text_that_cannot_be_searched_is_refused(shop: &Shop) {
    for (query, field) in [
        (json!({ "q": "" }), "q"),
        (json!({ "q": "x".repeat(1_025) }), "q"),
        (json!({ "q": "x", "page_token": "another" }), "page_token"),
    ] {
        assert_eq!(shop.console.get("search", &query).json(400)["field"], field);
    }
}
