//! The console, in a real browser on a real cluster: each page, what its buttons do, and that whatever users typed stays text.
//!
//! Each story is a test with a cluster and a browser of its own.
//!
//! `TICKETRAIL_WRITE_FIXTURES=1 cargo test --workspace --test processes console:: -- --ignored` takes the pictures of the README and the
//! docs anew.

mod browser;
mod cluster;
mod dead_letters;
mod editing;
mod login;
mod message_stories;
mod needs_and_workers;
mod playground;
mod policies;
mod reading;
mod schedules;
mod standalone;
mod streams;
mod tabs;
mod texts;

use std::env;
use std::path::Path;

use tempfile::TempDir;
use ticketrail_client::{Client, Delivery, QueueSettings, Settlement, Target};
use ticketrail_tests::cluster::{Turn, secs, turn, until};
use tokio::sync::{Mutex, MutexGuard};

use crate::docs::dev::Dev;
use browser::{Browser, Kit};

/// What a page must never take for markup.
const MARKUP: &str = "<img src=x onerror=\"window.broken=1\">'&amp;";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium and Python"]
async fn names_and_markup_stay_text() {
    in_a_browser(async |browser, demo| texts::all(browser, &demo.client).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium and Python"]
async fn dead_letters_are_found_corrected_and_sent_again() {
    in_a_browser(async |browser, demo| dead_letters::all(browser, &demo.client).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium and Python"]
async fn a_message_is_found_and_tells_its_story() {
    in_a_browser(async |browser, demo| message_stories::all(browser, &demo.client).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium and Python"]
async fn everybody_can_read_the_pages() {
    in_a_browser(async |browser, demo| reading::all(browser, &demo.client).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium and Python"]
async fn thousands_of_queues_stay_quick() {
    in_a_browser(async |browser, demo| {
        reading::thousands_of_queues_stay_quick(browser, &demo.client).await
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium and Python"]
async fn queues_in_trouble_and_their_workers_are_shown() {
    in_a_browser(async |browser, demo| needs_and_workers::all(browser, &demo.client).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium and Python"]
async fn the_topology_is_edited() {
    in_a_browser(async |browser, demo| editing::all(browser, &demo.client).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium and Python"]
async fn streams_and_groups_are_made_and_moved() {
    in_a_browser(async |browser, demo| streams::all(browser, &demo.client).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium and Python"]
async fn a_schedule_is_made_and_its_job_followed() {
    in_a_browser(async |browser, demo| schedules::all(browser, &demo.client).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium and Python"]
async fn a_policy_is_previewed_set_and_deleted() {
    in_a_browser(async |browser, demo| policies::all(browser, &demo.client).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium and Python"]
async fn the_pages_tell_of_nodes_that_die() {
    in_a_browser(async |browser, demo| cluster::all(browser, &mut demo.dev).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium and Python"]
async fn the_archive_is_shown_with_its_failures() {
    in_a_browser(async |browser, demo| cluster::archive(browser, &demo.client).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium and Python"]
async fn the_playground_shows_what_its_code_does() {
    in_a_browser(async |browser, demo| playground::all(browser, &demo.client, &demo.dev).await)
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium and Python"]
async fn many_tabs_share_their_connections() {
    in_a_browser(async |browser, demo| tabs::all(browser, &demo.dev).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium and Python"]
async fn a_console_is_reached_after_a_restart_and_from_elsewhere() {
    let (kit, _turns) = prepare().await;
    Box::pin(standalone::all(&kit, &Demo::start().await.dev)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium and Python"]
async fn users_log_in_and_see_what_they_may() {
    let (kit, _turns) = prepare().await;
    Box::pin(login::all(&kit)).await;
}

/// A running `ticketrail dev --demo`.
struct Demo {
    dev: Dev,
    client: Client,
    _folder: TempDir,
}

impl Demo {
    async fn start() -> Self {
        let folder = TempDir::new().unwrap();
        let dev = Dev::start(folder.path(), &["--demo"]).await;
        let said = dev.banner.join("\n");
        assert!(said.contains(&dev.console()), "{said}");
        let client = Client::connect([dev.endpoints()]).await.unwrap();
        Self {
            dev,
            client,
            _folder: folder,
        }
    }
}

/// Waits until no other story runs: two browsers are too much for two cores.
async fn prepare() -> (Kit, (MutexGuard<'static, ()>, Turn)) {
    static ONE_BROWSER: Mutex<()> = Mutex::const_new(());
    let only = ONE_BROWSER.lock().await;
    let kit = tokio::task::spawn_blocking(browser::prepare).await.unwrap();
    let kit = kit.unwrap_or_else(|why| {
        panic!("this test needs `apt-get install chromium chromium-driver python3-pip`: {why}")
    });
    (kit, (only, turn(false).await))
}

/// Runs a story that begins on the first page of a new cluster.
async fn in_a_browser(story: impl AsyncFnOnce(&Browser, &mut Demo)) {
    let (kit, _turns) = prepare().await;
    let mut demo = Demo::start().await;
    let browser = Browser::open(&kit, &demo.dev.console()).await;
    // A story is too large for a thread's stack.
    Box::pin(story(&browser, &mut demo)).await;
    browser.close().await;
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
