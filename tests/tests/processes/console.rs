//! The console, in a real browser on a real cluster: each page, what its buttons do, and that whatever users typed stays text.
//!
//! `TICKETRAIL_WRITE_FIXTURES=1 cargo test --workspace --test processes console` takes the pictures of the README and the docs anew.

mod browser;

use std::env;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tempfile::TempDir;
use ticketrail_client::proto::{ApplyTopologyRequest, DeclaredQueue, Topology};
use ticketrail_client::{
    Binding, Client, Delivery, ExchangeSettings, ExchangeType, Message, Publication, QueueSettings,
    Settlement, Target, Wanted,
};
use ticketrail_tests::cluster::{Program, secs, turn, until};
use tokio::process::Command;

use crate::docs::dev::Dev;
use crate::examples::prepared;
use crate::python;
use browser::Browser;

/// What a page must never take for markup.
const MARKUP: &str = "<img src=x onerror=\"window.broken=1\">'&amp;";
/// As many queues as a list must bear.
const MANY: usize = 9_000;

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

    what_failed_is_found_and_sent_again(&browser, &client).await;
    one_copy_is_deleted_and_the_other_corrected(&browser, &client).await;
    what_users_typed_stays_text(&browser, &client).await;
    settings_say_what_they_change(&browser, &client).await;
    everybody_can_read_each_page(&browser).await;
    a_node_dies_and_nothing_is_missing(&browser, &mut dev).await;
    the_playground_shows_what_a_control_does(&browser, &client).await;
    its_code_does_the_same(&browser, &dev).await;
    thousands_of_queues_stay_quick(&browser, &client).await;
    browser.close().await;
    a_lost_connection_comes_back(&kit, &dev).await;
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

/// As a visitor who has read nothing: from the first page to messages that are back at work.
async fn what_failed_is_found_and_sent_again(browser: &Browser, client: &Client) {
    client.create_queue("late", queue(None)).await.unwrap();
    client
        .create_queue("payments", queue(Some("late")))
        .await
        .unwrap();
    let messages = ["Bern", "Bern", "Basel"].map(|city| {
        let body = format!(r#"{{"to":"{city}"}}"#);
        Publication::to_queue("payments", Message::new(body).header("city", city))
    });
    client.publish(messages).await.unwrap();
    for delivery in client.receive("payments", Wanted::up_to(3)).await.unwrap() {
        fail(client, "payments", &delivery).await;
    }
    ready(client, "late", 3).await;

    browser.says("late has 3 dead letters").await;
    browser.size(1_200, 1_000).await;
    picture(browser, "overview").await;
    browser.is("[...document.querySelectorAll('.needs li')].some((one) => one.textContent.includes('late has 3'))").await;
    browser.ask("[...document.querySelectorAll('.needs li')].find((one) => one.textContent.includes('late has 3')).querySelector('a').click()").await;
    browser.says("failed as often").await;
    picture(browser, "dead-letters").await;
    browser.click("Bern (2)").await;
    browser.says("2 dead letters.").await;
    browser.click("Send back all 2").await;
    ready(client, "payments", 2).await;
    browser.says("2 letters sent back; done").await;
    browser.click("Undo").await;
    ready(client, "payments", 0).await;

    // The third one is corrected first.
    browser.go("/dead-letters/default/late").await;
    browser.click("Basel (1)").await;
    browser.says("1 dead letter.").await;
    browser.click("message ").await;
    browser.says("given up by payments: failed as often").await;
    browser.write("Body", r#"{"to":"Zug"}"#).await;
    browser.click("Send it again").await;
    browser.says("It was corrected and sent as").await;
    let corrected = client.receive("payments", Wanted::up_to(1)).await.unwrap();
    assert_eq!(corrected[0].body().as_ref(), br#"{"to":"Zug"}"#);
    let done = client.ack("payments", [corrected[0].receipt()]);
    done.await.unwrap();
}

/// The letters of one event have one id. A browser rewrites line ends, and rounds large numbers.
async fn one_copy_is_deleted_and_the_other_corrected(browser: &Browser, client: &Client) {
    const SERVICES: [&str; 3] = ["billing", "shipping", "stock"];
    client.create_queue("copies", queue(None)).await.unwrap();
    let fanout = ExchangeSettings {
        r#type: ExchangeType::Fanout.into(),
        ..ExchangeSettings::default()
    };
    client.create_exchange("sales", fanout).await.unwrap();
    for service in SERVICES {
        let created = client.create_queue(service, queue(Some("copies")));
        created.await.unwrap();
        let binding = Binding::to_queue("sales", service);
        client.create_binding(binding).await.unwrap();
    }
    let sale = |body: &str, tries: i64| {
        let sale = Message::from(body).header("tries", tries);
        sale.header("note", "a\r\nb").header("serial", i64::MAX)
    };
    let event = Publication::to_exchange("sales", "paid", sale("a\r\nb\rc\n", 1));
    let id = client.publish([event]).await.unwrap()[0].message_id;
    for service in SERVICES {
        let got = client.receive(service, Wanted::up_to(1)).await.unwrap();
        fail(client, service, &got[0]).await;
    }
    ready(client, "copies", 3).await;

    browser.go("/dead-letters/default/copies").await;
    browser.says("offset 2").await;
    browser
        .ask("document.querySelector('.messages input').click()")
        .await;
    browser.click("Delete 1 chosen letter").await;
    browser.click("Delete them").await;
    browser.says("1 letter deleted; done").await;

    for (service, label, text, expected) in [
        ("shipping", "tries", "2", sale("a\r\nb\rc\n", 2)),
        ("stock", "Body", "a\nB\nc\n", sale("a\r\nB\rc\n", 1)),
    ] {
        browser
            .go(&format!("/queues/default/copies/messages/{id}"))
            .await;
        if service == "shipping" {
            browser.says("choose one").await;
            browser.click(&format!("message {id}")).await;
        }
        browser.says(&format!("given up by {service}")).await;
        browser.write(label, text).await;
        browser.click("Send it again").await;
        browser.says("It was corrected and sent as").await;
        let got = client.receive(service, Wanted::up_to(1)).await.unwrap();
        assert_eq!(
            (got[0].message(), got[0].routing_key()),
            (&expected, "paid")
        );
    }
    client.delete_exchange("sales", true).await.unwrap();
    for queue in SERVICES.into_iter().chain(["copies"]) {
        client.delete_queue(queue).await.unwrap();
    }
}

async fn what_users_typed_stays_text(browser: &Browser, client: &Client) {
    client.create_queue(MARKUP, queue(None)).await.unwrap();
    let fanout = ExchangeSettings {
        r#type: ExchangeType::Topic.into(),
        ..ExchangeSettings::default()
    };
    client.create_exchange(MARKUP, fanout).await.unwrap();
    let binding = Binding::to_queue(MARKUP, MARKUP).key("#");
    client.create_binding(binding).await.unwrap();
    let message = Message::new(MARKUP)
        .header(MARKUP, MARKUP)
        .content_type(MARKUP);
    let published = client.publish([Publication::to_exchange(MARKUP, MARKUP, message)]);
    let id = published.await.unwrap()[0].message_id;
    let rejected = client.receive(MARKUP, Wanted::up_to(1)).await.unwrap();
    fail(client, MARKUP, &rejected[0]).await;

    let name = browser
        .ask(&format!("encodeURIComponent({})", json!(MARKUP)))
        .await;
    let name = name.as_str().unwrap();
    let pages = [
        "/".to_owned(),
        "/queues".to_owned(),
        format!("/queues/default/{name}"),
        format!("/exchanges/default/{name}"),
        format!("/queues/default/{name}/messages/{id}"),
        format!("/dead-letters/default/{name}"),
    ];
    for page in pages {
        browser.go(&page).await;
        browser.says(MARKUP).await;
        let broken =
            browser.ask("document.querySelector('img[src=x]') !== null || 'broken' in window");
        assert_eq!(broken.await, false, "{page}");
    }
    browser.go(&format!("/exchanges/default/{name}")).await;
    browser.write("Key", "kern.error").await;
    browser.click("Show it").await;
    browser.says("It would go to <img").await;

    browser.go(&format!("/queues/default/{name}")).await;
    browser.click("Publish a message").await;
    browser.write("Body", MARKUP).await;
    browser.ask("[...document.querySelectorAll('button')].find((one) => one.textContent === 'Publish').click()").await;
    browser.says("is stored on a majority").await;
    browser.click("Look at messages").await;
    browser
        .is("document.querySelectorAll('.messages li').length === 2")
        .await;
    client.delete_queue(MARKUP).await.unwrap();
}

async fn settings_say_what_they_change(browser: &Browser, client: &Client) {
    browser.go("/queues/default/payments").await;
    browser.click("See and change them").await;
    browser
        .is("[...document.querySelectorAll('label')].find((one) => one.textContent.startsWith('Lease')).querySelector('input').value === '30'")
        .await;
    browser.write("Most messages", "500").await;
    browser.click("What would change?").await;
    browser.says("max_messages: none → 500").await;
    let limit = async || {
        client
            .get_queue("payments")
            .await
            .unwrap()
            .settings
            .unwrap()
            .max_messages
    };
    assert_eq!(limit().await, None);
    browser.click("Change it").await;
    browser.says("Changed.").await;
    assert_eq!(limit().await, Some(500));
    browser.write("Lease, in seconds", "0").await;
    browser.click("What would change?").await;
    browser
        .is("document.querySelector('.form .bad') !== null")
        .await;

    browser.click("Pause deliveries").await;
    browser.says("Resume deliveries").await;
    assert!(client.get_queue("payments").await.unwrap().paused);
    browser.click("Resume deliveries").await;
    browser.says("Pause deliveries").await;
}

/// Light and dark, wide and narrow.
async fn everybody_can_read_each_page(browser: &Browser) {
    let pages = [
        ("/", "What needs you"),
        ("/queues", "demo.orders"),
        ("/queues/default/demo.orders", "acknowledged"),
        ("/dead-letters", "late"),
        ("/dead-letters/default/late", "failed as often"),
        ("/cluster", "leads, in term"),
        ("/playground", "worker 1"),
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

async fn a_node_dies_and_nothing_is_missing(browser: &Browser, dev: &mut Dev) {
    browser.go("/cluster").await;
    browser.says("3 of 3 nodes answer").await;
    browser.click("Make leader").await;
    browser
        .is("[...document.querySelectorAll('.time li.leader')].length > 0")
        .await;
    browser.click("Send messages and count them").await;
    let figure = |place: usize| {
        format!(
            "Number((document.querySelectorAll('.totals dd')[{place}]?.textContent ?? '0').replaceAll(',', ''))"
        )
    };
    browser.is(&format!("{} > 50", figure(1))).await;
    let leader = browser.ask("[...document.querySelectorAll('tr')].find((row) => row.innerText.includes('leader'))?.querySelector('button.danger')?.getAttribute('aria-label')");
    let leader = leader.await.as_str().unwrap().to_owned();
    browser.click(&leader).await;
    browser.click("Kill it").await;
    browser.says("does not answer").await;
    browser.says("2 of 3 nodes answer; node").await;
    let confirmed = browser.ask(&figure(0)).await.as_f64().unwrap();
    browser
        .is(&format!("{} > {confirmed} + 100", figure(1)))
        .await;
    browser.says("No confirmed message is missing.").await;
    browser.click(&leader.replace("Kill", "Start")).await;
    browser.says("3 of 3 nodes answer").await;
    browser.click("Stop").await;
    let node = leader.rsplit(' ').next().unwrap();
    dev.said(&format!("node {node} was killed")).await;
}

async fn the_playground_shows_what_a_control_does(browser: &Browser, client: &Client) {
    browser
        .go("/playground?exchange=topic&rate=20&workers=100:0,150:0,100:90&prefetch=5")
        .await;
    let dead = "Number(document.querySelector('.actor.dead .held')?.textContent || 0)";
    browser.is(&format!("{dead} > 3")).await;
    browser.size(1_200, 800).await;
    let begin = "document.querySelector('.playground > .bar').scrollIntoView()";
    browser.ask(begin).await;
    picture(browser, "playground").await;

    browser
        .go("/playground?rate=200&workers=0:0,0:0&prefetch=20")
        .await;
    let done =
        "Number(document.querySelector('.actor.done .held')?.textContent.replaceAll(',', '') || 0)";
    browser.is(&format!("{done} > 400")).await;
    // With 200 messages a second it moves as smoothly as the screen does.
    let frames = browser.wait_for(
        "new Promise((done) => { let frames = 0; const begin = performance.now(); const count = (now) => { frames += 1; \
         if (now - begin < 2000) requestAnimationFrame(count); else done((frames * 1000) / (now - begin)); }; requestAnimationFrame(count); })",
    );
    let frames = frames.await.as_f64().unwrap();
    println!("the playground drew {frames:.0} frames a second");
    // Other tests take what they need of the same cores; alone it draws 60.
    assert!(frames > 2.0, "{frames} frames a second");

    let namespaces = async || {
        let all = client.list_namespaces().await.unwrap();
        let names = all.into_iter().map(|one| one.name);
        names
            .filter(|name| name.starts_with("playground-"))
            .collect::<Vec<_>>()
    };
    assert_eq!(namespaces().await.len(), 1);
    // Workers that fail always: within seconds there are dead letters.
    browser.ask("document.querySelectorAll('.crew fieldset').forEach((worker) => { const fails = worker.querySelectorAll('input')[1]; fails.value = fails.max; fails.dispatchEvent(new Event('input')); })").await;
    browser.is("Number(document.querySelector('.actor.dead .held')?.textContent.replaceAll(',', '') || 0) > 20").await;
    browser
        .is("location.search.includes('workers=0:100,0:100')")
        .await;
    browser.click("Send priority").await;
    browser.go("/").await;
    until("the end of what was played with", secs(20), async || {
        let left = namespaces().await;
        if left.is_empty() { Ok(()) } else { Err(left) }
    })
    .await;
}

/// What is shown to be copied runs, for each type of exchange.
async fn its_code_does_the_same(browser: &Browser, dev: &Dev) {
    let Some(python) = prepared("the playground's code", python::prepare).await else {
        return;
    };
    let folder = TempDir::new().unwrap();
    let client = Client::connect([dev.endpoints()]).await.unwrap();
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples/python");
    let run = |program: &str| {
        let mut command = Command::new(program);
        let path = format!("{}:{}", python::generated().display(), examples.display());
        command
            .env("TICKETRAIL_ENDPOINTS", dev.endpoints())
            .env("PYTHONPATH", path);
        command.current_dir(folder.path()).kill_on_drop(true);
        command
    };
    let types = ExchangeType::all().map(|kind| (kind.word(), kind));
    for (exchange, kind) in types.chain([("default", ExchangeType::Unspecified)]) {
        // A queue of the playground's plan for this type.
        let queue = match kind {
            ExchangeType::Unspecified => "orders",
            ExchangeType::Direct => "cards",
            ExchangeType::Fanout => "mail",
            ExchangeType::Topic => "errors",
            ExchangeType::Headers => "png",
        };
        let settings = json!({
            "exchange": exchange, "rate": 50, "workers": [{ "ms": 0, "fails": 0 }], "ttl_ms": 60_000,
            "limit": 1_000, "overflow": "drop", "prefetch": 4,
        });
        let ask = format!(
            "fetch('/api/playground/code?' + new URLSearchParams({{ settings: {} }})).then((answer) => answer.json())",
            json!(settings.to_string())
        );
        let code = browser.wait_for(&ask).await;
        // On the command line first: what it declares the program finds there.
        let shell = code["shell"].as_str().unwrap();
        let lines = shell.lines().filter(|line| !line.contains("consume"));
        let program = Program::Product.path();
        let lines =
            lines.map(|line| line.replacen("ticketrail", &program.display().to_string(), 1));
        let script = format!("set -e\n{}", lines.collect::<Vec<_>>().join("\n"));
        let done = run("sh").args(["-c", &script]).output().await.unwrap();
        assert!(
            done.status.success(),
            "{script}\n{}",
            String::from_utf8_lossy(&done.stderr)
        );
        let before = client.queue_stats(queue).await.unwrap();
        assert!(before.published > 0, "{script}");

        std::fs::write(
            folder.path().join("play.py"),
            code["python"].as_str().unwrap(),
        )
        .unwrap();
        let python = python.display().to_string();
        let mut send = run(&python)
            .args(["play.py", "send"])
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut work = run(&python)
            .args(["play.py", "work", queue])
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        until(
            &format!("work on {queue}, of {exchange}"),
            secs(40),
            async || {
                let ended = [send.try_wait().unwrap(), work.try_wait().unwrap()];
                assert_eq!(ended, [None, None], "{}", code["python"].as_str().unwrap());
                let stats = client.queue_stats(queue).await.unwrap();
                if stats.acknowledged >= 5 {
                    Ok(())
                } else {
                    Err(stats)
                }
            },
        )
        .await;
        client.delete_queue(queue).await.unwrap();
    }
}

async fn thousands_of_queues_stay_quick(browser: &Browser, client: &Client) {
    client.create_namespace("many").await.unwrap();
    let many = client.with_namespace("many");
    let queues = (0..MANY).map(|number| DeclaredQueue {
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
            "document.querySelector('table')?.getAttribute('aria-rowcount') > {MANY}"
        ))
        .await;
    let typed = Instant::now();
    browser.ask("(() => { const filter = document.querySelector('input[type=search]'); filter.value = 'queue 08765'; filter.dispatchEvent(new Event('input')); })()").await;
    assert_eq!(
        browser
            .ask("document.querySelectorAll('tbody a').length")
            .await,
        1
    );
    let took = typed.elapsed();
    println!("found one of {MANY} queues in {took:?}");
    assert!(took < Duration::from_secs(2), "{took:?}");
    let rows = browser.ask("(() => { const filter = document.querySelector('input[type=search]'); filter.value = ''; filter.dispatchEvent(new Event('input')); return document.querySelectorAll('tbody tr').length; })()");
    // Those in sight, and no others.
    assert!(rows.await.as_u64().unwrap() < 100);
}

/// The console is killed and started again while a page is open.
async fn a_lost_connection_comes_back(kit: &browser::Kit, dev: &Dev) {
    let start = async |listen: &str| {
        let mut console = Command::new(Program::Product.path());
        console.args([
            "console",
            "--output",
            "json",
            "--listen",
            listen,
            "--endpoints",
            &dev.endpoints(),
        ]);
        let mut console = console
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        let output = tokio::io::BufReader::new(console.stdout.take().unwrap());
        let line = tokio::io::AsyncBufReadExt::lines(output).next_line().await;
        let told: Value = serde_json::from_str(&line.unwrap().unwrap()).unwrap();
        (console, told["address"].as_str().unwrap().to_owned())
    };
    let (mut console, address) = start("127.0.0.1:0").await;
    let browser = Browser::open(kit, &address).await;
    browser
        .is("document.querySelector('#connection').textContent === 'live'")
        .await;
    console.kill().await.unwrap();
    browser.says("The console does not answer").await;
    let (_console, _) = start(address.trim_start_matches("http://")).await;
    browser
        .is("document.querySelector('#connection').textContent === 'live'")
        .await;
    browser.close().await;

    // Without the token nobody gets in from elsewhere.
    let (_console, address) = start("0.0.0.0:0").await;
    let address = address.replace("0.0.0.0", "127.0.0.1");
    let (bare, _) = address.split_once("/?token=").expect("it has a token");
    let browser = Browser::open(kit, bare).await;
    browser.says("it has the token in it").await;
    browser.go(address.trim_start_matches(bare)).await;
    browser.says("What needs you").await;
    assert!(
        !browser
            .ask("location.href")
            .await
            .as_str()
            .unwrap()
            .contains("token")
    );
    browser.close().await;
}

/// For the README and the docs, where they are to be taken anew.
async fn picture(browser: &Browser, name: &str) {
    if env::var_os("TICKETRAIL_WRITE_FIXTURES").is_some() {
        let file =
            Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../docs/console-{name}.png"));
        browser.picture(&file).await;
    }
}
