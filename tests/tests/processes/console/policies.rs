//! A policy is previewed, set, edited and deleted in the browser, and a queue's page says what it gives.

use ticketrail_client::{Client, OverflowPolicy, QueueSettings};

use super::browser::{Browser, ENTER};
use super::{MARKUP, ready};

pub(super) async fn all(browser: &Browser, client: &Client) {
    let settings = QueueSettings {
        max_deliveries: Some(2),
        overflow: OverflowPolicy::DropHead.into(),
        max_messages: Some(100),
        ..QueueSettings::default()
    };
    client.create_queue("ruled", settings).await.unwrap();
    for _ in 0..5 {
        client.publish_to("ruled", "job").await.unwrap();
    }
    a_preview_counts_what_is_deleted(browser, client).await;
    a_queue_keeps_its_own_settings(browser, client).await;
    the_policy_is_edited_and_deleted(browser, client).await;
    browser.is("window.broken === undefined").await;
}

async fn a_preview_counts_what_is_deleted(browser: &Browser, client: &Client) {
    browser.go("/topology").await;
    browser.says("There is no policy.").await;
    browser.click("Create a policy").await;
    browser.write("Name of the policy", MARKUP).await;
    browser.write("Pattern", "^ruled$").await;
    browser.write("Delivery limit", "7").await;
    browser.write("Maximum messages", "3").await;
    browser.press(ENTER).await;
    browser
        .says("1 queue would change. It permanently deletes 2 messages from ruled.")
        .await;
    browser.is_accessible("the form of a policy").await;
    assert_eq!(client.policies().await.unwrap(), []);
    browser.click("Set the policy").await;
    browser.says("1 queue changed, 2 messages deleted.").await;
    ready(client, "ruled", 3).await;
    // The controls that were left alone give nothing.
    let given = QueueSettings {
        max_deliveries: Some(7),
        max_messages: Some(3),
        ..QueueSettings::default()
    };
    assert_eq!(client.policies().await.unwrap()[0].settings, Some(given));
}

async fn a_queue_keeps_its_own_settings(browser: &Browser, client: &Client) {
    browser.go("/queues/default/ruled").await;
    browser
        .says(&format!("It follows the policy {MARKUP}."))
        .await;
    browser.says("Maximum messages: 3, from the policy.").await;
    browser.says("The policy's value, 7, is not applied").await;
    browser.click("Edit settings").await;
    browser.write("Maximum messages", "50").await;
    browser.press(ENTER).await;
    browser.says("Maximum messages: 100 → 50").await;
    browser.click("Change it").await;
    browser.says("Changed.").await;
    let queue = client.get_queue("ruled").await.unwrap();
    assert_eq!(queue.settings.unwrap().max_messages, Some(3));
}

async fn the_policy_is_edited_and_deleted(browser: &Browser, client: &Client) {
    browser.go("/topology").await;
    browser.click("Edit…").await;
    browser.write("Maximum messages", "4").await;
    browser.press(ENTER).await;
    browser.says("Maximum messages: 3 → 4").await;
    browser.click("Set the policy").await;
    browser.says("The policy is set.").await;
    let settings = client.policies().await.unwrap().remove(0).settings;
    assert_eq!(settings.unwrap().max_deliveries, Some(7));
    browser.click("Close").await;

    browser.click("Delete…").await;
    browser
        .says("This changes 1 queue. It deletes no stored message.")
        .await;
    browser.click("Delete it").await;
    browser.says("There is no policy.").await;
    let queue = client.get_queue("ruled").await.unwrap();
    assert_eq!(queue.settings.unwrap().max_messages, Some(50));
}
