//! Many pages in one browser, which has six connections for one address.

use std::time::{Duration, Instant};

use fantoccini::wd::WindowHandle;
use serde_json::json;
use ticketrail_tests::cluster::{secs, until};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::browser::Browser;
use crate::docs::dev::Dev;
use crate::observability::http;

/// A page that asks the cluster again and again.
const PAGE: &str = "/queues/default/demo.orders";
/// Calls are counted for so long: five rounds of what the page repeats.
const COUNTED_FOR: Duration = Duration::from_secs(10);
const PLAYS: &str = "Number(document.querySelector('.actor.done .held')?.textContent || 0) > 0";

pub(super) async fn all(browser: &Browser, dev: &Dev) {
    browser.go(PAGE).await;
    browser.says("acknowledged").await;
    let of_one = calls_a_second(dev).await;
    let mut windows = vec![browser.window().await];
    for _ in 1..10 {
        windows.push(browser.open_window().await);
        // Without a graphics card, drawing ten whole windows takes most of two cores.
        browser.size(1_200, 200).await;
        browser.go(PAGE).await;
        browser.says("acknowledged").await;
    }
    each_is_live(browser, &windows).await;
    let of_ten = calls_a_second(dev).await;
    println!("one page makes {of_one:.1} calls a second, and ten make {of_ten:.1}");
    assert!(of_ten < 1.3 * of_one, "{of_ten} against {of_one}");

    playgrounds_leave_connections_free(browser, &windows).await;
    for window in &windows[1..] {
        browser.switch_to(window).await;
        browser.close_window().await;
    }
    browser.switch_to(&windows[0]).await;
    without_a_shared_worker_only_tabs_in_sight_ask(browser).await;
    the_ninth_playground_says_why_and_waits(browser, dev).await;
}

/// The calls that read, on all nodes. The demo's producers and workers make none of them.
async fn calls_a_second(dev: &Dev) -> f64 {
    let calls = async || {
        let mut sum = 0.0;
        for address in dev.metrics_addresses() {
            let text = http::get(&address, "/metrics").await.unwrap().body;
            let calls = text
                .lines()
                .filter(|line| line.starts_with("ticketrail_calls_total{"));
            let reads = calls.filter(|line| {
                ["Get", "List", "Peek"]
                    .iter()
                    .any(|verb| line.contains(verb))
            });
            let counts = reads.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap());
            sum += counts.sum::<f64>();
        }
        sum
    };
    let (before, began) = (calls().await, Instant::now());
    tokio::time::sleep(COUNTED_FOR).await;
    (calls().await - before) / began.elapsed().as_secs_f64()
}

/// Each window is in sight, hears of new looks, and gets an answer to a question.
async fn each_is_live(browser: &Browser, windows: &[WindowHandle]) {
    let works = "import('/assets/live.js').then(async ({ live, watch }) => {
        const at = live.at;
        await new Promise((done) => watch(() => live.at > at && done()));
        return (await fetch('/api/console')).ok && !document.hidden;
    })";
    for window in windows {
        browser.switch_to(window).await;
        assert_eq!(browser.wait_for(works).await, true);
    }
}

async fn playgrounds_leave_connections_free(browser: &Browser, windows: &[WindowHandle]) {
    for window in &windows[..7] {
        browser.switch_to(window).await;
        browser.go("/playground?rate=10&workers=0:0").await;
        browser.is(PLAYS).await;
    }
    each_is_live(browser, &windows[6..8]).await;
    browser.switch_to(&windows[0]).await;
    browser
        .says("3 other tabs of this browser are running a playground")
        .await;
    browser.click("Play here").await;
    browser.switch_to(&windows[4]).await;
    browser
        .says("3 other tabs of this browser are running a playground")
        .await;
}

async fn without_a_shared_worker_only_tabs_in_sight_ask(browser: &Browser) {
    let first = browser.window().await;
    browser.go("/cluster").await;
    browser.open_window().await;
    // It notes each request, and whether the tab was hidden when that began and when it was ended.
    let watched = "delete window.SharedWorker; window.asked = []; const plainFetch = fetch;
        window.fetch = (address, options) => {
            const one = { address, hidden: document.hidden, endedHidden: null };
            options?.signal?.addEventListener('abort', () => { one.endedHidden = document.hidden; });
            asked.push(one);
            return plainFetch(address, options);
        };";
    let streams =
        "asked.filter((one) => one.address === '/api/live').map((one) => one.endedHidden)";
    browser.before_each_page(watched).await;
    browser.go(PAGE).await;
    browser.is_live().await;
    browser.says("acknowledged").await;
    assert_eq!(browser.ask(streams).await, json!([null]));
    browser.look_away_for(COUNTED_FOR / 2).await;
    browser.is(&format!("{streams}.length === 2")).await;
    assert_eq!(browser.ask(streams).await, json!([true, null]));
    let unseen = browser.ask("asked.filter((one) => one.hidden)").await;
    assert_eq!(unseen, json!([]));
    browser.close_window().await;
    browser.switch_to(&first).await;
}

async fn the_ninth_playground_says_why_and_waits(browser: &Browser, dev: &Dev) {
    let settings =
        r#"{"exchange":"default","rate":0,"workers":[],"overflow":"reject","prefetch":1}"#;
    let path = format!("/api/playground?settings={}", http::encoded(settings));
    let mut others = Vec::new();
    for _ in 0..8 {
        others.push(
            until("a place to play", secs(20), async || {
                stream(dev, &path).await
            })
            .await,
        );
    }
    browser.go("/playground?rate=10").await;
    browser
        .says("8 playgrounds are already running on this console")
        .await;
    drop(others);
    // The console may notice their end only after the first click.
    browser
        .is(&format!(
            "(document.querySelector('.paused button')?.click(), {PLAYS})"
        ))
        .await;
    browser.go("/").await;
}

/// Opens a stream of the console, as another browser would.
async fn stream(dev: &Dev, path: &str) -> Result<BufReader<TcpStream>, String> {
    let address = dev.console().replace("http://", "");
    let mut stream = BufReader::new(TcpStream::connect(&address).await.unwrap());
    let request = format!("GET {path} HTTP/1.1\r\nhost: {address}\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut status = String::new();
    stream.read_line(&mut status).await.unwrap();
    if status.contains("200") {
        Ok(stream)
    } else {
        Err(status)
    }
}
