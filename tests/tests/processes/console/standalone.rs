//! A console of its own: one that is started again, and one that other machines reach.

use std::net::Ipv4Addr;
use std::process::Stdio;

use serde_json::{Value, json};
use ticketrail_tests::cluster::Program;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};

use super::browser::{Browser, Kit, OTHER_NAME, PASTE};
use crate::docs::dev::Dev;

pub(super) async fn all(kit: &Kit, dev: &Dev) {
    a_lost_connection_comes_back(kit, dev).await;
    a_link_from_another_site_leads_to_its_view(kit, dev).await;
}

/// Starts a console, and tells the address that it prints.
async fn start(dev: &Dev, listen: &str) -> (Child, String) {
    let mut console = Command::new(Program::Product.path())
        .args(["console", "--output", "json", "--listen", listen])
        .args(["--endpoints", &dev.endpoints()])
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(console.stdout.take().unwrap()).lines();
    let told: Value = serde_json::from_str(&lines.next_line().await.unwrap().unwrap()).unwrap();
    (console, told["address"].as_str().unwrap().to_owned())
}

/// The console is killed and started again while a page is open.
async fn a_lost_connection_comes_back(kit: &Kit, dev: &Dev) {
    let (mut console, address) = start(dev, "127.0.0.1:0").await;
    let browser = Browser::open(kit, &address).await;
    browser.is_live().await;
    console.kill().await.unwrap();
    browser.says("The console does not answer").await;
    let (_console, _) = start(dev, address.trim_start_matches("http://")).await;
    browser.is_live().await;
    browser.close().await;
}

/// An address of this machine that is not loopback. A machine without one is reached by a name, which browsers trust as little.
async fn this_machine() -> String {
    let told = Command::new("hostname").arg("-I").output().await;
    let all = told.map(|told| told.stdout).unwrap_or_default();
    let all = String::from_utf8_lossy(&all);
    let address = all
        .split_whitespace()
        .find(|one| one.parse::<Ipv4Addr>().is_ok());
    address.unwrap_or(OTHER_NAME).to_owned()
}

async fn a_link_from_another_site_leads_to_its_view(kit: &Kit, dev: &Dev) {
    let (mut console, address) = start(dev, "0.0.0.0:0").await;
    let (bare, token) = address.split_once("/?token=").expect("it has a token");
    let port = bare
        .strip_prefix("http://127.0.0.1:")
        .expect("it can be opened");
    let home = format!("http://{}:{port}", this_machine().await);
    // The console of `dev` plays the chat: it is another site.
    let browser = Browser::open(kit, &dev.console()).await;
    let follow = async |path: &str| {
        browser.go("/none").await;
        let link = json!({ "href": format!("{home}{path}"), "textContent": "look at this" });
        browser.ask(&format!("document.querySelector('main').append(Object.assign(document.createElement('a'), {link}))")).await;
        browser.click("look at this").await;
    };

    follow("/cluster").await;
    browser.says("it contains the token").await;
    assert_eq!(
        browser
            .wait_for("fetch('/api/console').then((answer) => answer.status)")
            .await,
        401
    );

    follow(&format!(
        "/queues/default/demo.orders?token={token}&span=6h"
    ))
    .await;
    browser.says("acknowledged").await;
    let here = browser.ask("location.href").await;
    assert_eq!(here, format!("{home}/queues/default/demo.orders?span=6h"));
    assert_eq!(browser.ask("isSecureContext").await, false);

    follow("/cluster").await;
    browser.says("is the leader in term").await;
    browser.is_live().await;
    assert!(!browser.text().await.contains("token"));

    // Another site shows a page at most: it starts nothing, and its requests have no token.
    follow("/api/console").await;
    browser.says("NOT_ALLOWED").await;
    follow("/playground").await;
    browser.says("nothing runs yet").await;
    browser.click("Play here").await;
    browser.says("worker 1").await;

    browser.click("In Python").await;
    browser.click("Copy").await;
    browser.says("Copied.").await;
    browser
        .ask("document.querySelector('#search').focus()")
        .await;
    browser.press(PASTE).await;
    browser
        .is("document.querySelector('#search').value.includes('import ticketrail')")
        .await;

    // A console that starts again has another token.
    browser.click("Cluster").await;
    console.kill().await.unwrap();
    let (_console, _) = start(dev, &format!("0.0.0.0:{port}")).await;
    browser
        .says("The console no longer recognizes this browser")
        .await;
    browser.close().await;
}
