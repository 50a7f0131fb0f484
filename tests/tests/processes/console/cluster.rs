//! Nodes die, and the pages say what that means.

use ticketrail_client::Client;
use ticketrail_client::proto::EnableArchiveRequest;

use super::browser::Browser;
use crate::docs::dev::Dev;

pub(super) async fn all(browser: &Browser, dev: &mut Dev) {
    a_node_dies_and_nothing_is_missing(browser, dev).await;
    without_a_majority_nothing_looks_well(browser, dev).await;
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
    let leader = browser.ask("[...document.querySelectorAll('tr')].find((row) => row.querySelector('.standing')?.textContent === 'leader')?.querySelector('button.danger')?.getAttribute('aria-label')");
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

async fn without_a_majority_nothing_looks_well(browser: &Browser, dev: &mut Dev) {
    const BANNER: &str =
        "Only 1 of 3 nodes answers. Nothing can be published or delivered until one more is back.";
    dev.press("k 1").await;
    dev.press("k 2").await;
    for (page, words, well) in [
        ("/cluster", "there is no leader", ".standing.well"),
        ("/", "node 3", ".nodes li:not(.down, .unwell)"),
    ] {
        browser.go(page).await;
        browser.says(BANNER).await;
        browser.says(words).await;
        let is_well = format!("document.querySelector('{well}') !== null");
        assert_eq!(browser.ask(&is_well).await, false, "{page}");
        let text = browser.text().await;
        for untrue in ["nothing was done", "Everything is healthy"] {
            assert!(!text.contains(untrue), "{page}: {text}");
        }
    }
    dev.press("r 1").await;
    dev.press("r 2").await;
    browser.go("/cluster").await;
    browser.says("3 of 3 nodes answer; node").await;
    browser.is_live().await;
}

pub(super) async fn archive(browser: &Browser, client: &Client) {
    browser.go("/cluster").await;
    browser.says("3 of 3 nodes answer").await;
    assert!(!browser.text().await.contains("restore point"));
    let folder = tempfile::tempdir().unwrap();
    let url = format!("file://{}", folder.path().display());
    let request = EnableArchiveRequest {
        url: url.clone(),
        ..EnableArchiveRequest::default()
    };
    client.enable_archive(request).await.unwrap();
    browser.says(&format!("The archive at {url} is on.")).await;
    browser
        .is("/^\\d/.test(document.querySelector('.counts dd').textContent)")
        .await;
    browser.is_accessible("the cluster with an archive").await;
    folder.close().unwrap();
    browser.says("failing: ").await;
}
