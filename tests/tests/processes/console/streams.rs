//! A stream and its groups are made in the browser, and a group is moved by hand and back.

use ticketrail_client::{Client, QueueOptions, Settlement, StreamPosition, Wanted};
use ticketrail_tests::cluster::{secs, until};

use super::browser::Browser;
use super::{MARKUP, picture};

pub(super) async fn all(browser: &Browser, client: &Client) {
    a_stream_and_a_group_are_created(browser, client).await;
    a_group_is_moved_and_moved_back(browser, client).await;
    what_a_group_parked_goes_back_to_it_alone(browser, client).await;
    what_retention_took_needs_somebody(browser, client).await;
    the_playground_replays_one_group(browser).await;
    client.delete_queue("clicks").await.unwrap();
}

/// Chooses from the list that has this option.
async fn choose(browser: &Browser, words: &str) {
    let script = format!(
        "((one) => {{ one.selected = true; one.parentNode.dispatchEvent(new Event('input', {{ bubbles: true }})); }})\
         ([...document.querySelectorAll('option')].find((one) => one.text === '{words}'))"
    );
    browser.ask(&script).await;
}

/// By a script, since the live parts above the settings may move them away from under a mouse.
async fn click_below(browser: &Browser, words: &str) {
    let all = "[...document.querySelectorAll('button:enabled, summary')]";
    let fits = format!("one.checkVisibility() && one.textContent.includes('{words}')");
    let script = format!("{all}.some((one) => {fits} && (one.click(), true))");
    browser.is(&script).await;
}

async fn settle(client: &Client, group: &str, count: u32, how: Settlement) {
    let got = client.receive("clicks", Wanted::up_to(count).group(group));
    let got = got.await.unwrap();
    assert_eq!(got.len(), count as usize);
    let items = got.iter().map(|one| (one.receipt().clone(), how));
    client.settle("clicks", items).await.unwrap();
}

async fn lag(client: &Client, group: &str, wanted: u64) {
    until(&format!("a lag of {wanted}"), secs(20), async || {
        let lag = client.group("clicks", group).get().await.unwrap().lag;
        (lag == wanted).then_some(()).ok_or(lag)
    })
    .await;
}

async fn a_stream_and_a_group_are_created(browser: &Browser, client: &Client) {
    browser.go("/topology").await;
    browser.click("Create a stream").await;
    browser.write("Name of the stream", "clicks").await;
    browser.says("Give it a limit").await;
    browser.write("Maximum messages", "100").await;
    browser.says("when it has more than 100 messages").await;
    browser.click("Create the stream").await;
    browser.says("The stream clicks was created.").await;
    for number in 0..60 {
        let body = format!("click {number}");
        client.publish_to("clicks", body).await.unwrap();
    }
    // Its address as a queue leads to its own page, with the newest messages.
    browser.go("/queues/default/clicks").await;
    browser.says("It keeps 60 messages").await;
    browser.says("click 59").await;
    browser.click("Create a group").await;
    browser.write("Name of the group", "billing").await;
    browser.click("Create the group").await;
    browser.says("billing was created, at offset 0.").await;
    settle(client, "billing", 40, Settlement::Ack).await;
    for (name, start) in [("search", 60), ("audit", 10)] {
        let start = StreamPosition::Offset(start);
        let group = client.declare_group("clicks", name, start, QueueOptions::new());
        group.await.unwrap();
    }
    let held = client.receive("clicks", Wanted::up_to(8).group("audit"));
    assert_eq!(held.await.unwrap().len(), 8);
    browser.go("/streams/default/clicks").await;
    let lanes = "[...document.querySelectorAll('.lane')].map((one) => one.style.getPropertyValue('--next')).join()";
    let places = format!("{lanes} === '30.0%,66.7%,100.0%'");
    browser.is(&places).await;
    browser.is_accessible("a stream").await;
    browser.size(1_200, 640).await;
    picture(browser, "stream").await;
    browser.size(1_200, 900).await;
}

async fn a_group_is_moved_and_moved_back(browser: &Browser, client: &Client) {
    browser.click("billing").await;
    browser.says("It is 20 messages and").await;
    choose(browser, "an offset").await;
    browser.write("Offset", "61").await;
    browser
        .is("document.querySelector('.foreseen .bad')?.textContent.includes('61') ?? false")
        .await;
    browser.write("Offset", "15").await;
    browser.says("25 messages are redelivered.").await;
    browser.is_accessible("a group").await;
    lag(client, "billing", 20).await;
    browser.click("Move the group").await;
    browser.click("Move it now").await;
    lag(client, "billing", 45).await;
    browser.click("Move it back").await;
    browser.says("25 messages are skipped.").await;
    browser.click("Move it now").await;
    lag(client, "billing", 20).await;

    // Offset 40 waits for a retry, and the next five are done.
    settle(client, "billing", 1, Settlement::Nack(Some(secs(600)))).await;
    settle(client, "billing", 5, Settlement::Ack).await;
    browser.write("Offset", "43").await;
    browser
        .says("3 messages are redelivered. 1 message is skipped.")
        .await;
    browser.click("Move the group").await;
    browser.says("To keep them, move it to offset 40.").await;
    browser.says("cannot be undone").await;
    browser.click("Move it now").await;
    browser.says("It continues at offset 43").await;
    assert!(!browser.text().await.contains("Move it back"));

    browser.click("Pause deliveries").await;
    browser.says("Group billing of clicks is paused").await;
    click_below(browser, "Edit settings").await;
    browser.write("Lease, in seconds", "45").await;
    click_below(browser, "What would change?").await;
    click_below(browser, "Change it").await;
    browser.says("Changed.").await;
    let billing = client.group("clicks", "billing").get().await.unwrap();
    let lease = billing.settings.unwrap().lease_duration;
    assert_eq!(lease.unwrap().seconds, 45);
    browser.click("Delete the group").await;
    browser.click("Delete it").await;
    browser.says("Consumer groups").await;
    assert_eq!(client.list_groups("clicks").await.unwrap().len(), 2);
}

async fn what_a_group_parked_goes_back_to_it_alone(browser: &Browser, client: &Client) {
    let options = QueueOptions::new().max_deliveries(1);
    let group = client.declare_group("clicks", MARKUP, StreamPosition::Offset(59), options);
    group.await.unwrap();
    settle(client, MARKUP, 1, Settlement::Nack(None)).await;
    browser.go("/dead-letters").await;
    browser.click("of clicks").await;
    browser
        .says(&format!("Dead letters in group {MARKUP} of clicks"))
        .await;
    browser.click("Redrive the message").await;
    lag(client, MARKUP, 1).await;
    lag(client, "search", 0).await;
    browser.is("window.broken === undefined").await;
}

async fn what_retention_took_needs_somebody(browser: &Browser, client: &Client) {
    client.group("clicks", "audit").delete().await.unwrap();
    client.group("clicks", MARKUP).delete().await.unwrap();
    client.publish_to("clicks", "unread").await.unwrap();
    browser.go("/streams/default/clicks").await;
    // This sentence comes later than the button beside it, and may move it.
    browser.says("It keeps 61 messages").await;
    click_below(browser, "Change retention").await;
    browser.write("Maximum messages", "10").await;
    click_below(browser, "What would change?").await;
    browser.says("This deletes 51 messages from clicks").await;
    browser.says("Group search has finished all of them").await;
    browser.click("Purge").await;
    browser.says("Remove all 61 messages from clicks").await;
    browser
        .says("Group search has not finished 1 of them")
        .await;
    browser.click("Remove them").await;
    let cut = "retention has deleted 1 message that it had not finished";
    browser.says(cut).await;
    browser.click("Snooze").await;
    browser.click("Snooze it").await;
    browser.says("Snoozed until it loses another message").await;
    browser.go("/?map=clicks").await;
    browser.is("document.querySelector('.map a.group')?.ariaLabel.startsWith('group search of clicks: lag 0') ?? false").await;
}

async fn the_playground_replays_one_group(browser: &Browser) {
    browser
        .go("/playground?stream=true&rate=4&workers=0:0,0:0,0:0&prefetch=5")
        .await;
    let done = "Number(document.querySelector('.actor.done .held')?.textContent || 0)";
    browser.is(&format!("{done} > 12")).await;
    browser.click("Replay billing from the start").await;
    browser
        .is("/[1-9]\\d* messages? (is|are) redelivered, for this group alone/.test(document.body.innerText)")
        .await;
    browser.go("/").await;
}
