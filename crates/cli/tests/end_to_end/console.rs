//! The console as its pages ask it, without a browser. Each queue has a twin in the namespace that the console begins with, and what is
//! done in `shop` leaves the twins as they are.

mod access;
mod connections;
mod groups;
mod http;
mod letters;
mod login;
mod needs;
mod policies;
mod queues;
mod schedules;
mod streams;
mod tls;

use std::time::{Duration, Instant};

use serde_json::Value;
use ticketrail_client::{Client, Message, Publication, QueueSettings, Settlement, Wanted};

use crate::dev::{Dev, base_port};
use http::Served;

const PATIENCE: Duration = Duration::from_secs(40);

#[tokio::test(flavor = "multi_thread")]
async fn the_console_does_what_a_page_asks_and_nothing_else() {
    let folder = tempfile::tempdir().unwrap();
    let dev = Dev::with_nodes(folder.path(), base_port(), 1);
    let twins = Client::connect([&dev.endpoints]).await.unwrap();
    twins.create_namespace("shop").await.unwrap();
    let shop = Shop {
        console: Served::start(&twins, "127.0.0.1:0", None).await,
        client: twins.with_namespace("shop"),
        twins,
    };
    queues::all(&shop).await;
    letters::all(&shop).await;
    needs::all(&shop).await;
    groups::all(&shop).await;
    access::all(&shop).await;
    streams::all(&shop).await;
    schedules::all(&shop).await;
    policies::all(&shop).await;
    connections::all(&shop).await;
    for twin in shop.twins.list_queues().await.unwrap() {
        let stats = shop.twins.queue_stats(&twin.name).await.unwrap();
        let found = (stats.published, stats.ready, twin.paused);
        assert_eq!(found, (1, 1, false), "{}", twin.name);
    }
    assert_eq!(shop.twins.jobs().await.unwrap(), []);
}

/// The namespace `shop`, by a console and by a client.
struct Shop {
    console: Served,
    client: Client,
    twins: Client,
}

impl Shop {
    fn get(&self, path: &str, mut query: Value) -> Value {
        query["namespace"] = "shop".into();
        self.console.get(path, &query).json(200)
    }

    fn post(&self, path: &str, body: Value) -> Value {
        self.answered(200, path, body)
    }

    fn answered(&self, code: u16, path: &str, mut body: Value) -> Value {
        body["namespace"] = "shop".into();
        self.console.post(path, &body).json(code)
    }

    /// All of `messages` or `letters`, page by page.
    fn pages(&self, list: &str, mut query: Value) -> Value {
        let mut all = Vec::new();
        loop {
            let page = self.get(list, query.clone());
            all.extend_from_slice(page[list].as_array().unwrap());
            if page["next_page_token"] == "" {
                return all.into();
            }
            assert_ne!(query["page_token"], page["next_page_token"]);
            query["page_token"] = page["next_page_token"].clone();
        }
    }

    /// A queue, and its twin with one message.
    async fn create(&self, queue: &str, settings: QueueSettings) {
        self.client.create_queue(queue, settings).await.unwrap();
        let twin = self.twins.create_queue(queue, QueueSettings::default());
        twin.await.unwrap();
        let message = Publication::to_queue(queue, "twin");
        self.twins.publish([message]).await.unwrap();
    }

    async fn publish(&self, queue: &str, messages: impl IntoIterator<Item = Message>) {
        let addressed = |message| Publication::to_queue(queue, message);
        let all: Vec<_> = messages.into_iter().map(addressed).collect();
        for batch in all.chunks(100) {
            self.client.publish(batch.to_vec()).await.unwrap();
        }
    }

    async fn reject(&self, queue: &str, mut count: u32) {
        while count > 0 {
            let wanted = Wanted::up_to(count.min(100)).wait(Duration::from_secs(10));
            let got = self.client.receive(queue, wanted).await.unwrap();
            assert!(!got.is_empty(), "{count} are missing");
            let rejects = got
                .iter()
                .map(|one| (one.receipt().clone(), Settlement::Reject));
            self.client.settle(queue, rejects).await.unwrap();
            count -= got.len() as u32;
        }
    }

    async fn ready(&self, queue: &str) -> u64 {
        self.client.queue_stats(queue).await.unwrap().ready
    }
}

/// One field of each item in a list.
fn each(list: &Value, field: &str) -> Vec<Value> {
    let list = list.as_array().unwrap();
    list.iter().map(|one| one[field].clone()).collect()
}

/// Asserts that these fields have these values; there may be others.
#[track_caller]
fn has(found: &Value, fields: Value) {
    for (name, value) in fields.as_object().unwrap() {
        assert_eq!(&found[name], value, "`{name}` of {found}");
    }
}

async fn until(what: &str, mut is_so: impl AsyncFnMut() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !is_so().await {
        assert!(Instant::now() < deadline, "waited too long for {what}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}
