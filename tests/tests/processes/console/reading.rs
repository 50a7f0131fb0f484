//! What holds on each page: everybody can read it, in any window, and a refresh takes nothing from the reader.

use std::time::{Duration, Instant};

use serde_json::json;
use ticketrail_client::proto::{ApplyTopologyRequest, DeclaredQueue, Topology};
use ticketrail_client::{Client, Publication};

use super::browser::{Browser, ENTER, HOME};
use super::dead_letters::three_payments_fail;
use super::queue;
use crate::number;

pub(super) async fn all(browser: &Browser, client: &Client) {
    three_payments_fail(client).await;
    everybody_can_read_each_page(browser).await;
    a_selection_outlasts_refreshes(browser, client).await;
    the_search_field_is_one_key_away(browser).await;
    a_chart_tells_its_values(browser).await;
}

/// Light and dark, wide and narrow.
async fn everybody_can_read_each_page(browser: &Browser) {
    let pages = [
        ("/", "Needs attention"),
        ("/queues", "demo.orders"),
        ("/queues/default/demo.orders", "acknowledged"),
        ("/dead-letters", "late"),
        ("/dead-letters/default/late", "retries exhausted"),
        ("/topology", "Export"),
        ("/search?q=Bern", "late"),
        ("/cluster", "is the leader in term"),
        ("/playground?exchange=headers", "worker 1"),
    ];
    for (scheme, width) in [("light", 1_200), ("dark", 360)] {
        let features = [
            ("prefers-color-scheme", scheme),
            ("prefers-reduced-motion", "reduce"),
        ];
        browser.prefers(&features).await;
        browser.size(width, 900).await;
        for (page, words) in pages {
            browser.go(page).await;
            browser.says(words).await;
            let fits = "document.documentElement.scrollWidth <= innerWidth";
            assert_eq!(browser.ask(fits).await, true, "{page} at {width} px");
            browser.is_accessible(&format!("{page}, {scheme}")).await;
        }
    }
    browser.prefers(&[]).await;
    browser.size(1_200, 900).await;
}

/// The row moves and its figures change, while its name is selected.
async fn a_selection_outlasts_refreshes(browser: &Browser, client: &Client) {
    const NAME: &str = "selected.queue";
    client.create_queue(NAME, queue(None)).await.unwrap();
    browser.go("/queues").await;
    browser.says(NAME).await;
    browser.click("Waiting").await;
    let link = format!(
        "[...document.querySelectorAll('tbody a')].find((one) => one.textContent === '{NAME}')"
    );
    let select = format!(
        "(() => {{ const text = document.createTreeWalker({link}, NodeFilter.SHOW_TEXT).nextNode(); getSelection().setBaseAndExtent(text, 0, text, 8); }})()"
    );
    browser.ask(&select).await;
    for waiting in [100, 200] {
        let messages = vec![Publication::to_queue(NAME, "waits"); 100];
        client.publish(messages).await.unwrap();
        let row = format!("{link}.closest('tr').innerText.includes('{waiting}')");
        browser.is(&row).await;
        assert_eq!(browser.ask("getSelection().toString()").await, "selected");
    }
    client.delete_queue(NAME).await.unwrap();

    // In a sentence, a word stays selected when the figure before it grows.
    let in_sentence = "import('/assets/dom.js').then(({ fill, h }) => {
        const sentence = h('p', {}, '9 wait in orders now');
        document.querySelector('main').append(sentence);
        getSelection().setBaseAndExtent(sentence.firstChild, 10, sentence.firstChild, 16);
        fill(sentence, '1,000 wait in orders now');
        return getSelection().toString();
    })";
    assert_eq!(browser.wait_for(in_sentence).await, "orders");
}

async fn the_search_field_is_one_key_away(browser: &Browser) {
    browser.go("/cluster").await;
    browser.press("/").await;
    browser.press(&format!("a/b & c{ENTER}")).await;
    let searches = "location.pathname === '/search' && new URLSearchParams(location.search).get('q') === 'a/b & c'";
    browser.is(searches).await;
    browser.click("Cluster").await;
    browser.back().await;
    browser.is(searches).await;
    browser
        .is("document.querySelector('#search').value === 'a/b & c'")
        .await;
}

async fn a_chart_tells_its_values(browser: &Browser) {
    const CURSORS: &str = "[...document.querySelectorAll('.cursor:not([hidden]) .values')].map((one) => one.innerText)";
    browser.go("/queues/default/demo.orders").await;
    browser.click("6 h").await;
    browser.is("location.search.includes('span=6h')").await;
    let address = browser.ask("location.pathname + location.search").await;
    browser.go(address.as_str().unwrap()).await;
    browser.says("Recorded since").await;
    let chosen = "document.querySelector('.span [aria-pressed=true]').textContent";
    assert_eq!(browser.ask(chosen).await, "6 h");
    browser.click("5 min").await;

    let hidden = format!("{CURSORS}.length === 0");
    let shown = format!("{CURSORS}.length === 3 && /waiting \\d/.test({CURSORS}[0])");
    browser.is(&hidden).await;
    browser.point_at(".plot").await;
    browser.is(&shown).await;
    browser.point_at("h1").await;
    browser.is(&hidden).await;
    browser.touch(".plot").await;
    browser.is(&shown).await;

    browser.ask("document.querySelector('.plot').focus()").await;
    browser.press(HOME).await;
    let told = "/^\\d.*, waiting \\d/.test(document.activeElement.getAttribute('aria-valuetext'))";
    assert_eq!(browser.ask(told).await, json!(true));
    browser.ask("document.activeElement.blur()").await;
    browser.is(&hidden).await;
}

pub(super) async fn thousands_of_queues_stay_quick(browser: &Browser, client: &Client) {
    // A list must bear 9,000.
    let count = number("TICKETRAIL_CONSOLE_QUEUES", 2_000);
    client.create_namespace("many").await.unwrap();
    let many = client.with_namespace("many");
    let queues = (0..count).map(|number| DeclaredQueue {
        name: format!("queue {number:05}"),
        settings: None,
        ..Default::default()
    });
    let request = ApplyTopologyRequest {
        topology: Some(Topology {
            queues: queues.collect(),
            ..Topology::default()
        }),
        ..ApplyTopologyRequest::default()
    };
    many.apply_topology(request).await.unwrap();
    browser.go("/queues").await;
    browser
        .is(&format!(
            "document.querySelector('table')?.getAttribute('aria-rowcount') > {count}"
        ))
        .await;
    let typed = Instant::now();
    let last = count - 1;
    browser.ask(&format!("(() => {{ const filter = document.querySelector('main input[type=search]'); filter.value = 'queue {last:05}'; filter.dispatchEvent(new Event('input')); }})()")).await;
    assert_eq!(
        browser
            .ask("document.querySelectorAll('tbody a').length")
            .await,
        1
    );
    let took = typed.elapsed();
    println!("found one of {count} queues in {took:?}");
    assert!(took < Duration::from_secs(2), "{took:?}");
    let rows = browser.ask("(() => { const filter = document.querySelector('main input[type=search]'); filter.value = ''; filter.dispatchEvent(new Event('input')); return document.querySelectorAll('tbody tr').length; })()");
    // Those in sight, and no others.
    assert!(rows.await.as_u64().unwrap() < 100);
}
