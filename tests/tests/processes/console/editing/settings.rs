//! The settings of a queue, and pausing, purging and deleting it.

use ticketrail_client::Client;

use super::{Browser, ENTER, choose, control, enter, is_for_everybody, press};

pub(super) async fn all(browser: &Browser, client: &Client) {
    browser.go("/queues/workshop/stock").await;
    settings_say_what_they_change(browser, client).await;
    a_question_counts_what_goes(browser, client).await;
}

async fn settings_say_what_they_change(browser: &Browser, client: &Client) {
    let now = async || client.get_queue("stock").await.unwrap().settings.unwrap();
    browser.click("Edit settings").await;
    browser
        .is(&format!("{}?.value === '30'", control("Lease, in seconds")))
        .await;
    enter(browser, "Maximum messages", &format!("500{ENTER}")).await;
    browser.says("Maximum messages: 100 → 500").await;
    assert_eq!(now().await.max_messages, Some(100));
    press(browser, "Change it").await;
    browser.says("Changed.").await;
    assert_eq!(now().await.max_messages, Some(500));

    // With a dead-letter queue the default is another one.
    choose(browser, "Dead letters go to", "queue").await;
    enter(browser, "Dead-letter queue", "stock.late").await;
    browser
        .says("A message that fails 10 times moves to stock.late.")
        .await;
    press(browser, "Create it now").await;
    browser.says("The queue stock.late was created.").await;
    enter(browser, "Initial delay, in seconds", &format!("5{ENTER}")).await;
    browser.says("Delivery limit: no limit → 10").await;
    is_for_everybody(browser, "the settings of a queue").await;
    press(browser, "Change it").await;
    browser.says("Changed.").await;
    let changed = now().await;
    assert_eq!(changed.max_deliveries, Some(10));
    assert_eq!(changed.retry_backoff.unwrap().base.unwrap().seconds, 5);

    // A browser reports a number that it cannot read as empty, which would be "no limit".
    enter(browser, "Maximum messages", &format!("5e{ENTER}")).await;
    browser.is("document.querySelector('.action .bad')?.textContent.startsWith('Maximum messages: ') === true").await;
    enter(browser, "Maximum messages", "500").await;
    enter(browser, "Lease, in seconds", &format!("0{ENTER}")).await;
    browser
        .is("document.querySelector('.action .bad')?.textContent.includes('lease') === true")
        .await;
    assert_eq!(now().await, changed);

    press(browser, "Pause deliveries").await;
    browser.says("Resume deliveries").await;
    assert!(client.get_queue("stock").await.unwrap().paused);
    press(browser, "Resume deliveries").await;
    browser.says("Pause deliveries").await;
}

/// The queue has one message that is ready, and three delayed ones.
async fn a_question_counts_what_goes(browser: &Browser, client: &Client) {
    press(browser, "Purge…").await;
    browser
        .says("Remove 1 waiting message from stock? This cannot be undone.")
        .await;
    browser.says("Also remove 3 delayed messages").await;
    press(browser, "Remove them").await;
    browser.says("1 message removed.").await;

    press(browser, "Delete the queue…").await;
    browser
        .says("Delete the queue stock with 3 messages and 1 binding? This cannot be undone.")
        .await;
    press(browser, "Cancel").await;
    press(browser, "Delete the queue…").await;
    browser.says("Delete the queue stock with 3 messages").await;
    assert_eq!(client.queue_stats("stock").await.unwrap().delayed, 3);
    press(browser, "Delete it").await;
    browser.says("There is no such queue now.").await;
}
