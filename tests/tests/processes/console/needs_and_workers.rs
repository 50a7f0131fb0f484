//! Which queue is in trouble, who works on it, and which way its messages take.

use std::time::Duration;

use serde_json::json;
use ticketrail_client::{
    Binding, Client, ExchangeSettings, ExchangeType, KeyFailurePolicy, Labelled, Labels, Message,
    Publication, QueueOptions, QueueSettings, Settlement, StreamPosition, Target, Wanted,
};
use tokio::time::MissedTickBehavior;

use super::browser::Browser;
use super::{MARKUP, picture, ready};

/// The stories have a namespace of their own, so they can tell their lines from those of others.
const NAMESPACE: &str = "works";
const QUEUES: [&str; 10] = [
    "archive", "billing", "dead", "exports", "invoices", "mail", "orders", "refunds", "slow",
    "stock",
];

pub(super) async fn all(browser: &Browser, client: &Client) {
    client.create_namespace(NAMESPACE).await.unwrap();
    let client = &client.with_namespace(NAMESPACE);
    for name in QUEUES {
        let dead_letter = match name {
            "billing" => Some(Target::queue("dead").into()),
            "stock" => Some(Target::exchange("sales").key("again").into()),
            _ => None,
        };
        let settings = QueueSettings {
            dead_letter,
            ..QueueSettings::default()
        };
        client.create_queue(name, settings).await.unwrap();
    }

    let stories = async {
        of_ten_queues_the_one_that_grows_is_found(browser).await;
        // These take some seconds to be troubles, which pass during the next story.
        let failing = a_message_fails_twice(client).await;
        a_worker_leaves(client).await;
        let hanging = Wanted::up_to(2).name("exporter");
        let hanging = hanging.lease(Duration::from_secs(600));
        publish(client, "exports", 2).await;
        client.receive("exports", hanging).await.unwrap();

        a_line_is_put_aside_and_taken_back(browser, client).await;
        a_queue_tells_who_worked_on_it_last(browser).await;
        what_fails_for_ever_is_shown_with_its_reason(browser, failing).await;
        a_lease_is_ended(browser, client).await;
        the_map_shows_all_ways_and_what_is_lost(browser, client).await;
    };
    tokio::select! {
        () = stories => {}
        () = more_comes_than_is_done(client) => {}
    }
    daily_hours_follow_their_zone(browser).await;
    a_held_key_is_shown_and_freed(browser, client).await;
    a_group_skips_what_holds_its_key(browser, client).await;

    for name in ["sales", "europe", "unmatched"] {
        client.delete_exchange(name, true).await.unwrap();
    }
    for name in QUEUES {
        client.delete_queue(name).await.unwrap();
    }
    client.delete_namespace(NAMESPACE).await.unwrap();
}

async fn publish(client: &Client, queue: &str, messages: usize) {
    let one = || Publication::to_queue(queue, Message::new("work"));
    let all = std::iter::repeat_with(one).take(messages);
    client.publish(all).await.unwrap();
}

/// Each second 30 messages come to `slow`, and a caller of `Receive` does 10. It never ends.
async fn more_comes_than_is_done(client: &Client) {
    let mut beat = tokio::time::interval(Duration::from_millis(200));
    beat.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        beat.tick().await;
        publish(client, "slow", 6).await;
        let wanted = Wanted::up_to(2).name("thumbnails");
        let got = client.receive("slow", wanted).await.unwrap();
        let receipts = got.iter().map(|delivery| delivery.receipt());
        client.ack("slow", receipts).await.unwrap();
    }
}

/// Its id.
async fn a_message_fails_twice(client: &Client) -> u64 {
    let order = Publication::to_queue("orders", Message::new("order 4711"));
    let id = client.publish([order]).await.unwrap()[0].message_id;
    for delay in [Duration::ZERO, Duration::from_secs(600)] {
        let wanted = Wanted::up_to(1).wait(Duration::from_secs(10));
        let got = client.receive("orders", wanted).await.unwrap();
        let nack = Settlement::Nack(Some(delay));
        let item = (got[0].receipt().clone(), nack, "no such <customer>");
        client.settle_because("orders", [item]).await.unwrap();
    }
    id
}

/// `mail` had a worker, and `archive` never had one. Messages wait in both.
async fn a_worker_leaves(client: &Client) {
    let mailer = client.consumer("mail").name("mailer").start();
    let mut mailer = mailer.await.unwrap();
    publish(client, "mail", 1).await;
    mailer.next().await.unwrap().unwrap().ack().await.unwrap();
    mailer.close().await.unwrap();
    publish(client, "mail", 3).await;
    publish(client, "archive", 50).await;
}

/// A script for the texts of this namespace's lines that a selector finds.
fn lines(selector: &str) -> String {
    format!(
        "[...document.querySelectorAll('{selector}')].map((one) => one.innerText).filter((text) => text.includes('namespace {NAMESPACE}'))"
    )
}

/// Waits until such a line has these words.
async fn line_says(browser: &Browser, selector: &str, words: &str) {
    let (lines, words) = (lines(selector), json!(words));
    let script = format!("{lines}.some((text) => text.includes({words}))");
    browser.is(&script).await;
}

async fn of_ten_queues_the_one_that_grows_is_found(browser: &Browser) {
    browser.go("/").await;
    line_says(browser, ".needs li.grave", "slow grows by").await;
    let told = browser.ask(&lines(".needs li")).await;
    assert_eq!(told.as_array().unwrap().len(), 1, "{told}");
    let words = told[0].as_str().unwrap().split_whitespace();
    let figures = words.filter_map(|word| word.replace(',', "").parse().ok());
    let figures: Vec<u64> = figures.collect();
    // A busy machine makes all of it slower, in the same proportion.
    let fit = matches!(figures[..], [by, done, came] if by + done == came && by > done);
    assert!(fit, "{told}");
    browser.size(1_200, 1_000).await;
    picture(browser, "needs").await;
    browser.size(1_200, 900).await;

    browser.click("See its consumers").await;
    let worker = "document.querySelector('table.workers tbody')?.innerText ?? ''";
    let script = format!(r"/thumbnails[^]*\/s[^]*127\.0\.0\.1:\d+[^]*Receive/.test({worker})");
    browser.is(&script).await;
    browser.says("slow grows by").await;
    browser
        .says("One that is rejected or expires is dropped")
        .await;

    browser.go("/queues?filter=l&trouble=1").await;
    let rows = "[...document.querySelectorAll('tbody tr')].map((row) => row.innerText).join()";
    browser
        .is(&format!(r"/slow[^,]*growing[^]*thumbnails/.test({rows})"))
        .await;
    let shown = browser.ask(rows).await.to_string();
    assert!(!shown.contains("billing"), "{shown}");
    browser
        .ask("document.querySelector('main input[type=checkbox]').click()")
        .await;
    browser.says("billing").await;
    assert_eq!(browser.ask("location.search").await, "?filter=l");
}

async fn a_line_is_put_aside_and_taken_back(browser: &Browser, client: &Client) {
    browser.go("/").await;
    browser.click("Snooze: slow, growing").await;
    browser.is_accessible("the dialog that puts aside").await;
    browser.write("Reason", "fills until 6:00").await;
    browser.press("\u{e007}").await;
    line_says(browser, ".needs.aside li", "06:00:00: “fills until 6:00”").await;
    let labels = client.get_queue("slow").await.unwrap().labels;
    assert!(labels["tr.aside.grows"].contains("fills until 6:00"));

    // Another trouble of the same queue still shows.
    client.pause_queue("slow").await.unwrap();
    line_says(browser, ".needs li.notable", "slow is paused").await;
    client.resume_queue("slow").await.unwrap();

    // A program puts a line aside for all who look.
    let label = ("tr.aside.no_worker", r#"{"note":"read once a year"}"#);
    let set = Labels::from([(label.0.to_owned(), label.1.to_owned())]);
    let archive = Labelled::Queue("archive".to_owned());
    client.update_labels(archive, set, vec![]).await.unwrap();
    line_says(browser, ".needs.aside li", "read once a year").await;
    browser.click("Unsnooze: archive, no worker").await;
    line_says(browser, ".needs li.minor", "archive has had no worker yet").await;
    assert!(client.get_queue("archive").await.unwrap().labels.is_empty());
}

async fn a_queue_tells_who_worked_on_it_last(browser: &Browser) {
    let lost =
        "mail has lost its workers: 3 messages are waiting, and the last worker was mailer, until";
    line_says(browser, ".needs li.grave", lost).await;
    let first = browser.ask(&format!("{}[0]", lines(".needs li"))).await;
    assert!(first.as_str().unwrap().contains(lost), "{first}");
    browser.go("/queues/works/mail").await;
    browser
        .says("None. The last consumer to disconnect was mailer")
        .await;
    browser.says("It received 1 message.").await;
}

async fn what_fails_for_ever_is_shown_with_its_reason(browser: &Browser, id: u64) {
    browser.go("/queues/works/orders").await;
    browser
        .says("The queue retries such a message forever")
        .await;
    browser.go("/").await;
    let told = format!("message {id} failed 2 times, most recently with “no such <customer>”");
    line_says(browser, ".needs li.grave", &told).await;
    browser.click("See the message").await;
    browser.says("order 4711").await;
}

async fn a_lease_is_ended(browser: &Browser, client: &Client) {
    browser.go("/queues/works/exports").await;
    browser.says("holds 2 messages, the oldest for").await;
    browser.is_accessible("a queue with leases").await;
    browser.click("End its leases").await;
    browser.says("Take 2 messages back from exporter at").await;
    assert_eq!(client.queue_stats("exports").await.unwrap().in_flight, 2);
    browser.click("Take them back").await;
    browser.says("2 messages are ready again.").await;
    ready(client, "exports", 2).await;
}

/// The dead letters of `stock` go back to the exchange that its messages come from.
async fn the_map_shows_all_ways_and_what_is_lost(browser: &Browser, client: &Client) {
    for (name, alternate) in [("unmatched", ""), ("europe", ""), ("sales", "unmatched")] {
        let settings = ExchangeSettings {
            r#type: ExchangeType::Topic.into(),
            alternate_exchange: alternate.to_owned(),
            ..Default::default()
        };
        client.create_exchange(name, settings).await.unwrap();
    }
    for binding in [
        Binding::to_exchange("sales", "europe").key("eu.#"),
        Binding::to_queue("europe", "stock").key("eu.paid"),
        Binding::to_queue("sales", "billing").key("*.paid"),
    ] {
        client.create_binding(binding).await.unwrap();
    }
    let lose = async || {
        let stray = Publication::to_exchange("sales", "us.lost", Message::new("sale"));
        client.publish([stray.optional()]).await.unwrap();
    };
    lose().await;

    browser.go("/?namespace=works").await;
    let titles = "[...document.querySelectorAll('.map title')].map((one) => one.textContent)";
    for title in [
        "sales sends eu.# to europe",
        "europe sends eu.paid to stock",
        "sales sends unroutable messages to unmatched",
        "stock sends its dead letters to sales",
        "billing sends its dead letters to dead",
        "topic exchange sales: 1 message reached no queue",
        "thumbnails: ",
        "nobody: mailer until ",
    ] {
        let script = format!("{titles}.some((one) => one.startsWith('{title}'))");
        browser.is(&script).await;
    }
    browser.is_accessible("the overview with troubles").await;
    browser.go("/?namespace=works&map=stock").await;
    let boxes = "[...document.querySelectorAll('.map a')].map((one) => one.getAttribute('href').split('/').pop())";
    let around = "billing,europe,sales,stock,unmatched";
    browser
        .is(&format!("{boxes}.sort().join() === '{around}'"))
        .await;

    let lost = "The exchange sales lost 1 message that reached no queue, the last at";
    line_says(browser, ".needs li.grave", lost).await;
    browser.click("Snooze: sales, losing messages").await;
    browser.click("Snooze it").await;
    line_says(browser, ".needs.aside li", "until it loses another").await;
    lose().await;
    line_says(browser, ".needs li.grave", "sales lost 2 messages").await;
}

/// Publishes three messages of one key, and gives the id of the first.
async fn publish_with_key(client: &Client, queue: &str) -> u64 {
    let one = || Publication::to_queue(queue, Message::new("work").group_key(MARKUP));
    client.publish([one(), one(), one()]).await.unwrap()[0].message_id
}

/// Rejects the next message of a queue or a group, and gives its id.
async fn reject_next(client: &Client, queue: &str, group: &str) -> u64 {
    let wanted = Wanted::up_to(1).group(group).wait(Duration::from_secs(20));
    let got = client.receive(queue, wanted).await.unwrap();
    let reject = (got[0].receipt().clone(), Settlement::Reject);
    client.settle(queue, [reject]).await.unwrap();
    got[0].message_id()
}

/// By a script, since the workers above the table may move it away from under a mouse.
async fn click_in_keys(browser: &Browser, words: &str) {
    let all = "[...document.querySelectorAll('table.keys :is(a, button)')]";
    let script = format!("{all}.some((one) => one.innerText === '{words}' && (one.click(), true))");
    browser.is(&script).await;
}

async fn a_held_key_is_shown_and_freed(browser: &Browser, client: &Client) {
    let holds = QueueOptions::new().on_key_failure(KeyFailurePolicy::Hold);
    client.declare_queue("accounts", holds).await.unwrap();
    let first = publish_with_key(client, "accounts").await;
    reject_next(client, "accounts", "").await;

    browser.go("/").await;
    line_says(
        browser,
        ".needs li.grave",
        "accounts has a blocked ordering key",
    )
    .await;
    browser.click("See and unblock the keys").await;
    browser
        .says(&format!(
            "message {first} failed permanently and blocks the key"
        ))
        .await;
    let cells = "document.querySelector('table.keys tbody tr').cells";
    let row = browser
        .ask(&format!(
            "[{cells}[0].innerText, {cells}[2].innerText, window.broken ?? 0]"
        ))
        .await;
    assert_eq!(row, json!([MARKUP, "2", 0]));
    browser.says("stays here, parked, and blocks its key").await;
    browser.is_accessible("a queue with a held key").await;

    click_in_keys(browser, "Retry it").await;
    browser
        .says(&format!("message {first} is waiting for a worker"))
        .await;
    assert_eq!(reject_next(client, "accounts", "").await, first);
    click_in_keys(browser, "Correct or move it").await;
    browser
        .says("the corrected one is the next of that key")
        .await;
    browser.back().await;
    click_in_keys(browser, "Delete it…").await;
    browser.click("Continue without it").await;
    assert_eq!(reject_next(client, "accounts", "").await, first + 1);
    client.delete_queue("accounts").await.unwrap();
}

async fn a_group_skips_what_holds_its_key(browser: &Browser, client: &Client) {
    let forever = QueueOptions::new().keep_forever();
    client.declare_stream("ledger", forever).await.unwrap();
    let holds = QueueOptions::new().on_key_failure(KeyFailurePolicy::Hold);
    let group = client.declare_group("ledger", "audit", StreamPosition::Earliest, holds);
    group.await.unwrap();
    let first = publish_with_key(client, "ledger").await;
    reject_next(client, "ledger", "audit").await;

    browser.go("/").await;
    line_says(
        browser,
        ".needs li.grave",
        "Group audit of ledger has a blocked ordering key",
    )
    .await;
    let link = "document.querySelector('.needs a[href$=\"audit#keys\"]')";
    browser
        .is(&format!("({link}?.click(), location.hash === '#keys')"))
        .await;
    click_in_keys(browser, "Skip it…").await;
    browser.click("Continue without it").await;
    assert_eq!(reject_next(client, "ledger", "audit").await, first + 1);
    client.delete_queue("ledger").await.unwrap();
}

/// Zurich is one hour ahead of UTC in winter, and two in summer.
async fn daily_hours_follow_their_zone(browser: &Browser) {
    for (zone, time, is_within) in [
        ("Europe/Zurich", "2026-01-15T04:59:00Z", true),
        ("Europe/Zurich", "2026-01-15T05:00:00Z", false),
        ("Europe/Zurich", "2026-07-15T04:30:00Z", false),
        ("Europe/Zurich", "2026-07-15T20:00:00Z", true),
        ("Europe/Zurich", "2026-07-15T22:10:00Z", true),
        ("Nowhere/Else", "2026-07-15T23:00:00Z", false),
    ] {
        let hours = json!({ "from": "22:00", "until": "06:00", "zone": zone });
        let script = format!(
            "import('/assets/aside.js').then((aside) => aside.isWithin({hours}, Date.parse('{time}')))"
        );
        assert_eq!(browser.wait_for(&script).await, is_within, "{zone} {time}");
    }
}
