//! The console, in a real browser on a real cluster: each page, what its buttons do, and that whatever users typed stays text.
//!
//! `TICKETRAIL_WRITE_FIXTURES=1 cargo test --workspace --test processes console` takes the pictures of the README and the docs anew.
//! `TICKETRAIL_STORY=tabs,reaching` runs only these stories, after those of `dead_letters`.

mod browser;
mod cluster;
mod dead_letters;
mod editing;
mod login;
mod message_stories;
mod needs_and_workers;
mod playground;
mod reaching;
mod reading;
mod streams;
mod tabs;
mod texts;

use std::env;
use std::path::Path;
use std::time::Instant;

use tempfile::TempDir;
use ticketrail_client::{Client, Delivery, QueueSettings, Settlement, Target};
use ticketrail_tests::cluster::{secs, turn, until};

use crate::docs::dev::Dev;
use crate::examples::prepared;
use browser::Browser;

/// What a page must never take for markup.
const MARKUP: &str = "<img src=x onerror=\"window.broken=1\">'&amp;";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn people_see_and_do_in_a_browser_what_the_cluster_does() {
    let Some(kit) = prepared("the console's pages", browser::prepare).await else {
        return;
    };
    let _turn = turn(false).await;
    let folder = TempDir::new().unwrap();
    let mut dev = Dev::start(folder.path(), &["--demo"]).await;
    let said = dev.banner.join("\n");
    assert!(said.contains(&dev.console()), "{said}");
    let client = Client::connect([dev.endpoints()]).await.unwrap();
    let browser = Browser::open(&kit, &dev.console()).await;

    dead_letters::all(&browser, &client).await;
    story("message_stories", message_stories::all(&browser, &client)).await;
    story("texts", texts::all(&browser, &client)).await;
    story("reading", reading::all(&browser, &client)).await;
    story(
        "needs_and_workers",
        needs_and_workers::all(&browser, &client),
    )
    .await;
    story("editing", editing::all(&browser, &client)).await;
    story("streams", streams::all(&browser, &client)).await;
    story("cluster", cluster::all(&browser, &mut dev)).await;
    story("playground", playground::all(&browser, &client, &dev)).await;
    story("tabs", tabs::all(&browser, &dev)).await;
    story("reaching", reaching::all(&kit, &dev)).await;
    story("login", login::all(&kit)).await;
    let thousands = reading::thousands_of_queues_stay_quick(&browser, &client);
    story("thousands", thousands).await;
    browser.close().await;
}

/// Runs the stories of one subject, unless only others are asked for.
fn story(name: &str, stories: impl Future<Output = ()>) -> impl Future<Output = ()> {
    // All of them together are too large for a thread's stack.
    let stories = Box::pin(stories);
    async move {
        let wanted = env::var("TICKETRAIL_STORY");
        if wanted.is_ok_and(|wanted| wanted.split(',').all(|one| one != name)) {
            return;
        }
        let began = Instant::now();
        stories.await;
        println!("{name}: {:.0?}", began.elapsed());
    }
}

fn queue(dead_letter: Option<&str>) -> QueueSettings {
    QueueSettings {
        max_deliveries: Some(1),
        dead_letter: dead_letter.map(|name| Target::queue(name).into()),
        ..QueueSettings::default()
    }
}

async fn fail(client: &Client, queue: &str, delivery: &Delivery) {
    let item = (delivery.receipt().clone(), Settlement::Nack(None));
    client.settle(queue, [item]).await.unwrap();
}

async fn ready(client: &Client, queue: &str, wanted: u64) {
    until(
        &format!("{wanted} messages in {queue}"),
        secs(20),
        async || {
            let stats = client.queue_stats(queue).await.unwrap();
            if stats.ready == wanted {
                Ok(())
            } else {
                Err(stats)
            }
        },
    )
    .await;
}

/// For the README and the docs, where they are to be taken anew.
async fn picture(browser: &Browser, name: &str) {
    if env::var_os("TICKETRAIL_WRITE_FIXTURES").is_some() {
        let file =
            Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../docs/console-{name}.png"));
        browser.picture(&file).await;
    }
}
