//! The playground shows what its controls do, and its code does the same.

use std::process::Stdio;

use serde_json::json;
use tempfile::TempDir;
use ticketrail_client::{Client, ExchangeType};
use ticketrail_tests::cluster::{Program, secs, until};
use tokio::process::Command;

use super::browser::{Browser, ENTER};
use super::picture;
use crate::docs::dev::Dev;
use crate::examples::prepared;
use crate::python;

pub(super) async fn all(browser: &Browser, client: &Client, dev: &Dev) {
    let moving = [("prefers-reduced-motion", "no-preference")];
    browser.prefers(&moving).await;
    it_shows_how_an_exchange_routes(browser).await;
    the_playground_shows_what_a_control_does(browser, client).await;
    browser.prefers(&[]).await;
    its_code_does_the_same(browser, dev).await;
}

async fn it_shows_how_an_exchange_routes(browser: &Browser) {
    const RULES: &str =
        "[...document.querySelectorAll('.stage .rule')].map((one) => one.textContent)";
    for (exchange, rules, lost, label, own, way) in [
        (
            "topic",
            ["kern.#", "*.error"],
            "mail.info",
            "Try your own key",
            "kern.disk.error",
            "went to kernel by kern.#.",
        ),
        (
            "headers",
            ["format=png", "size=large"],
            "format=jpeg, size=small",
            "Try your own headers",
            "size=large",
            "went to large by size=large.",
        ),
    ] {
        browser
            .go(&format!("/playground?exchange={exchange}&rate=20"))
            .await;
        browser
            .is(&format!(
                "document.querySelector('.actor.lost .why')?.textContent === '{lost}'"
            ))
            .await;
        assert_eq!(browser.ask(RULES).await, json!(rules));
        browser.write(label, &format!("{own}{ENTER}")).await;
        browser.says(way).await;
        browser.write(label, &format!("other{ENTER}")).await;
        browser.says("other matches no binding").await;
    }
    for (width, height) in [(400, 800), (1_200, 800)] {
        browser.size(width, height).await;
        browser.ask("scrollTo(0, 0)").await;
        browser
            .is("document.querySelector('.stage').getBoundingClientRect().bottom <= innerHeight")
            .await;
    }
}

async fn the_playground_shows_what_a_control_does(browser: &Browser, client: &Client) {
    browser
        .go("/playground?exchange=topic&rate=20&workers=100:0,150:0,100:90&prefetch=5")
        .await;
    let dead = "Number(document.querySelector('.actor.dead .held')?.textContent || 0)";
    browser.is(&format!("{dead} > 3")).await;
    // The cluster kept what the worker said.
    browser.is("/^the (database|customer|disk) /.test(document.querySelector('.actor.dead .why').textContent)").await;
    browser.size(1_200, 800).await;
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
    until("the end of the playgrounds before", secs(20), async || {
        let left = namespaces().await;
        if left.len() == 1 { Ok(()) } else { Err(left) }
    })
    .await;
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

/// What is shown to be copied runs, for each type of exchange and for the stream.
async fn its_code_does_the_same(browser: &Browser, dev: &Dev) {
    let python = prepared("the playground's code", python::prepare).await;
    let folder = TempDir::new().unwrap();
    let client = Client::connect([dev.endpoints()]).await.unwrap();
    let run = |program: &str| {
        let mut command = Command::new(program);
        command.env("TICKETRAIL_ENDPOINTS", dev.endpoints());
        command.current_dir(folder.path()).kill_on_drop(true);
        command
    };
    let types = ExchangeType::all().map(|kind| (kind.word(), kind));
    let types = types.chain([("default", ExchangeType::Unspecified)]);
    let plans = types.map(|(exchange, kind)| (exchange, kind, ""));
    for (exchange, kind, group) in plans.chain([("fanout", ExchangeType::Fanout, "billing")]) {
        // A queue of the playground's plan for this type, or its stream.
        let queue = match kind {
            _ if !group.is_empty() => "events",
            ExchangeType::Unspecified => "orders",
            ExchangeType::Direct => "cards",
            ExchangeType::Fanout => "mail",
            ExchangeType::Topic => "errors",
            ExchangeType::Headers => "png",
        };
        let settings = json!({
            "exchange": exchange, "rate": 50, "workers": [{ "ms": 0, "fails": 0 }], "ttl_ms": 60_000,
            "limit": 1_000, "overflow": "drop", "prefetch": 4, "stream": !group.is_empty(),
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
            .args((!group.is_empty()).then_some(group))
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        until(
            &format!("work on {queue}, of {exchange}"),
            secs(40),
            async || {
                let ended = [send.try_wait().unwrap(), work.try_wait().unwrap()];
                assert_eq!(ended, [None, None], "{}", code["python"].as_str().unwrap());
                let stats = client.group(queue, group).stats().await.unwrap();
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
