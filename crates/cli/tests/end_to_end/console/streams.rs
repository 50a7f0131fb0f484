//! What a page reads for as long as it is open: all queues as they change, and its playground.

use futures::future::try_join_all;
use serde_json::{Value, json};
use ticketrail_client::proto::{
    ApplyTopologyRequest, DeclaredExchange, DeclaredQueue, ListConsumersRequest, Topology,
};
use ticketrail_client::{Binding, ExchangeSettings, ExchangeType, QueueSettings};

use super::http::{Answer, Served};
use super::{Shop, each, has, until};

/// More items than fit one page of any list.
const MANY: usize = 510;

pub(super) async fn all(shop: &Shop) {
    playgrounds_take_away_what_they_made_and_nothing_else(shop).await;
    what_people_made_is_neither_hidden_nor_deleted(shop).await;
    a_playground_has_bounds(shop);
    a_playground_routes_what_people_send_and_its_workers_have_names(shop).await;
    lists_go_on_behind_their_first_page(shop).await;
    queues_of_one_name_are_told_apart_as_they_change(shop).await;
}

fn settings(exchange: &str) -> Value {
    json!({ "exchange": exchange, "rate": 5, "workers": [], "overflow": "reject", "prefetch": 1 })
}

/// The event that a playground sends once its queues exist.
fn began(page: &mut Answer) -> Value {
    page.event(|told| {
        let mut events = told["events"].as_array()?.iter();
        Some(events.find(|event| event[0] == "began")?[1].clone())
    })
}

async fn playgrounds_take_away_what_they_made_and_nothing_else(shop: &Shop) {
    // Somebody has named this one so.
    shop.client
        .create_namespace("playground-00000000")
        .await
        .unwrap();
    let namespaces = async || {
        let all = shop.client.list_namespaces().await.unwrap();
        Vec::from_iter(all.into_iter().map(|namespace| namespace.name))
    };
    let queues = async |playground: &Value| {
        let its = shop
            .client
            .with_namespace(playground["namespace"].as_str().unwrap());
        let all = its.list_queues().await.unwrap();
        Vec::from_iter(all.into_iter().map(|queue| queue.name))
    };
    let before = (
        namespaces().await,
        shop.client.export_topology().await.unwrap(),
    );
    let console = Served::start(&shop.client, "127.0.0.1:0", None).await;
    let open = || console.get("playground", &json!({ "settings": settings("topic") }));
    let (mut page, mut other_page) = (open(), open());
    let (one, other) = (began(&mut page), began(&mut other_page));

    let turned = json!({ "id": one["id"], "settings": settings("fanout") });
    console.post("playground/settings", &turned).json(200);
    assert_eq!(began(&mut page)["exchange"], "news");
    assert_eq!(queues(&one).await, ["dead", "mail", "search"]);

    drop(page);
    let is_gone = async || {
        namespaces()
            .await
            .iter()
            .all(|name| one["namespace"] != *name)
    };
    until("the end of a playground", is_gone).await;
    console.post("playground/settings", &turned).json(404);
    assert_eq!(queues(&other).await, ["dead", "errors", "kernel"]);

    // The other page is still open.
    console.stop().await;
    until("the end of all", async || namespaces().await == before.0).await;
    assert_eq!(shop.client.export_topology().await.unwrap(), before.1);
}

async fn what_people_made_is_neither_hidden_nor_deleted(shop: &Shop) {
    let console = Served::start(&shop.client, "127.0.0.1:0", None).await;
    let mut page = console.get("playground", &json!({ "settings": settings("topic") }));
    let playground = began(&mut page);
    let name = playground["namespace"].as_str().unwrap();
    let (inside, alike) = (
        shop.client.with_namespace(name),
        shop.client.with_namespace("playground-00000000"),
    );
    inside
        .create_queue("mine", QueueSettings::default())
        .await
        .unwrap();
    // A copy has the labels of the playground.
    let copy = ApplyTopologyRequest {
        topology: Some(inside.export_topology().await.unwrap()),
        ..ApplyTopologyRequest::default()
    };
    alike.apply_topology(copy).await.unwrap();
    // The first event may be older than these queues, and later ones have only changes.
    let wanted = [
        (name, "errors"),
        (name, "mine"),
        ("playground-00000000", "errors"),
    ];
    let mut seen = [None, None, None];
    let played: Vec<_> = console.get("live", &json!({})).event(|look| {
        for (seen, (namespace, queue)) in seen.iter_mut().zip(wanted) {
            *seen = queue_in(&look, namespace, queue).or(seen.take());
        }
        let played = seen.iter().map(|it| Some(it.as_ref()?["played"].clone()));
        played.collect()
    });
    assert_eq!(played, [true, false, false]);

    drop(page);
    let is_given_up = async || inside.get_namespace(name).await.unwrap().labels.is_empty();
    until("the end of the playground", is_given_up).await;
    let left = inside.export_topology().await.unwrap();
    assert_eq!((left.queues.len(), &*left.queues[0].name), (1, "mine"));
    assert_eq!(left.exchanges, []);
    console.stop().await;
}

fn a_playground_has_bounds(shop: &Shop) {
    let worker = json!({ "ms": 1, "fails": 0 });
    for (field, value) in [
        ("rate", json!(1_001)),
        ("rate", json!(-1)),
        ("workers", json!(vec![worker; 13])),
        ("workers", json!([{ "ms": 1, "fails": 101 }])),
        ("ttl_ms", json!(99)),
        ("limit", json!(0)),
        ("prefetch", json!(0)),
    ] {
        let mut wanted = json!({ "id": 1, "settings": settings("default") });
        wanted["settings"][field] = value;
        assert_eq!(shop.console.get("playground", &wanted).code, 400, "{field}");
        assert_eq!(
            shop.answered(400, "playground/settings", wanted)["field"],
            field
        );
    }
}

async fn a_playground_routes_what_people_send_and_its_workers_have_names(shop: &Shop) {
    let console = Served::start(&shop.client, "127.0.0.1:0", None).await;
    let mut wanted = settings("topic");
    wanted["workers"] = json!([{ "ms": 0, "fails": 100 }]);
    let mut page = console.get("playground", &json!({ "settings": wanted }));
    let playground = began(&mut page);
    assert_eq!(playground["rules"], json!(["kern.#", "*.error"]));
    let send = |key: &str| {
        console.post(
            "playground/send",
            &json!({ "id": playground["id"], "key": key }),
        )
    };
    for (key, queues) in [
        ("kern.error", json!([0, 1])),
        ("kern.a.error", json!([0])),
        ("error", json!([])),
    ] {
        assert_eq!(send(key).json(200)["queues"], queues, "{key}");
    }
    assert_eq!(send(&"k".repeat(101)).json(400)["field"], "key");
    page.event(|told| (told["counts"]["unroutable"].as_u64()? > 1).then_some(()));

    let failure = page.event(|told| {
        let mut events = told["events"].as_array()?.iter();
        Some(events.find(|event| event[0] == "died")?[4].to_string())
    });
    assert!(failure.starts_with("\"the "), "{failure}");
    let inside = shop
        .client
        .with_namespace(playground["namespace"].as_str().unwrap());
    let listed = inside
        .list_consumers(ListConsumersRequest::default())
        .await
        .unwrap();
    let consumers = listed.queues.iter().flat_map(|queue| &queue.consumers);
    assert!(
        consumers.map(|consumer| &consumer.name).eq(["worker 1"]),
        "{listed:?}"
    );
    console.stop().await;
}

async fn lists_go_on_behind_their_first_page(shop: &Shop) {
    shop.client.create_namespace("large").await.unwrap();
    let large = shop.client.with_namespace("large");
    let names: Vec<String> = (0..MANY).map(|n| format!("n{n:03}")).collect();
    let mut direct = ExchangeSettings::default();
    direct.set_type(ExchangeType::Direct);
    let mut topology = Topology::default();
    for name in &names {
        topology.queues.push(DeclaredQueue {
            name: name.clone(),
            ..DeclaredQueue::default()
        });
        topology.exchanges.push(DeclaredExchange {
            name: name.clone(),
            settings: Some(direct.clone()),
            ..DeclaredExchange::default()
        });
        let binding = Binding::to_queue("n000", "n000").key(name);
        topology.bindings.push(binding.into());
        // In steps, since a slow machine cannot create them all within the timeout of one call.
        if topology.queues.len().is_multiple_of(MANY / 5) {
            let request = ApplyTopologyRequest {
                topology: Some(topology.clone()),
                ..ApplyTopologyRequest::default()
            };
            large.apply_topology(request).await.unwrap();
        }
    }
    let queues = large.list_queues().await.unwrap();
    assert!(queues.iter().map(|queue| &queue.name).eq(&names));
    let exchanges = large.list_exchanges().await.unwrap();
    assert!(exchanges.iter().map(|exchange| &exchange.name).eq(&names));
    let first = json!({ "namespace": "large", "queue": "n000" });
    let shown = shop.console.get("queue", &first).json(200);
    assert_eq!(shown["binding_count"], MANY);
    assert_eq!(each(&shown["bindings"], "queue").len(), 500);

    let mut jobs = Vec::new();
    for some in names.chunks(30) {
        let begun = some
            .iter()
            .map(|queue| large.delete_dead_letters(queue, None));
        jobs.extend(try_join_all(begun).await.unwrap().iter().map(|job| job.id));
    }
    jobs.sort_unstable_by(|one, other| other.cmp(one));
    let listed = large.jobs().await.unwrap();
    assert!(listed.iter().map(|job| &job.id).eq(&jobs));
    let shown = shop.console.get("jobs", &first).json(200);
    assert_eq!(each(&shown["jobs"], "job"), jobs[..100]);
}

fn queue_in(look: &Value, namespace: &str, name: &str) -> Option<Value> {
    let mut queues = look["queues"].as_array()?.iter();
    queues
        .find(|queue| queue["namespace"] == namespace && queue["name"] == name)
        .cloned()
}

async fn queues_of_one_name_are_told_apart_as_they_change(shop: &Shop) {
    let console = Served::start(&shop.twins, "127.0.0.1:0", None).await;
    let mut page = console.get("live", &json!({}));
    let first = page.event(|look| queue_in(&look, "shop", "orders").map(|_| look));
    let namespaces = each(&first["queues"], "namespace");
    assert_eq!(
        namespaces.iter().filter(|name| *name == "large").count(),
        MANY
    );
    let queue = |namespace, name| queue_in(&first, namespace, name).unwrap();
    let orders = queue("shop", "orders");
    has(
        &orders,
        json!({ "ready": 115, "parked": 3, "in_flight": 2, "delayed": 1 }),
    );
    has(
        &queue("default", "orders"),
        json!({ "ready": 1, "parked": 0 }),
    );
    let flood =
        json!({ "dead_letter_queue": "heap", "dead_letters_out": 5_100, "dead_letters_in": 0 });
    has(&queue("shop", "flood"), flood);
    let history = || {
        console
            .get("history", &json!({ "id": orders["id"] }))
            .json(200)
    };
    until("a sample", async || history()["samples"][0][1] == 115).await;

    shop.client.delete_queue("orders").await.unwrap();
    let anew = shop.client.create_queue("orders", QueueSettings::default());
    anew.await.unwrap();
    let mut is_gone = false;
    let new = page.event(|look| {
        is_gone |= look["whole"] == true || look["gone"] == json!([orders["id"]]);
        queue_in(&look, "shop", "orders").filter(|new| new["id"] != orders["id"])
    });
    assert!(is_gone && new["ready"] == 0, "{new}");
    console.stop().await;
}
