//! The topology as a file: exported, changed in an editor, and imported.

use std::fs;
use std::path::Path;

use tempfile::TempDir;
use ticketrail_client::{Client, Publication, QueueSettings};
use ticketrail_tests::cluster::{secs, until};

use super::{Browser, TOPOLOGY, is_for_everybody, press};

pub(super) async fn all(browser: &Browser, client: &Client) {
    let folder = TempDir::new().unwrap();
    let file = folder.path().join("topology-workshop.toml");
    browser.download_to(folder.path()).await;
    browser.go(TOPOLOGY).await;
    press(browser, "Export as a file").await;
    browser
        .says("topology-workshop.toml has 3 queues, 3 exchanges and 6 bindings.")
        .await;
    let text = until("the download", secs(20), async || {
        let text = fs::read_to_string(&file).unwrap_or_default();
        if text.contains("[queues.stock]") {
            Ok(text)
        } else {
            Err(text)
        }
    })
    .await;

    browser.click("Import a file").await;
    import(browser, &file, &text).await;
    browser.says("nothing to change").await;
    import(
        browser,
        &file,
        &format!("{text}[queues.mails]\nlaese = \"1m\"\n"),
    )
    .await;
    let line = text.lines().count() + 2;
    browser
        .says(&format!(
            "line {line}: there is no setting `laese` here: did you mean `lease`?"
        ))
        .await;
    only_what_was_asked_for_is_deleted(browser, client, &file, &text).await;
}

/// Saves the text as an editor of Windows may, and chooses that file.
async fn import(browser: &Browser, file: &Path, text: &str) {
    let text = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let bytes: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    fs::write(file, bytes).unwrap();
    browser.write("Topology file", file.to_str().unwrap()).await;
}

async fn only_what_was_asked_for_is_deleted(
    browser: &Browser,
    client: &Client,
    file: &Path,
    text: &str,
) {
    let create = async |queue: &str| {
        let created = client.create_queue(queue, QueueSettings::default());
        created.await.unwrap();
    };
    let has = async |queue: &str| client.get_queue(queue).await.is_ok();
    create("old").await;
    client
        .publish([Publication::to_queue("old", "x")])
        .await
        .unwrap();
    let text = format!("{text}[queues.mails]\n");
    import(browser, file, &text).await;
    browser.says("To be created: 1 queue").await;
    assert!(!has("mails").await);
    press(browser, "Make 1 change").await;
    browser.says("Imported. Created: 1 queue.").await;
    assert!(has("mails").await && has("old").await);

    browser
        .ask("document.querySelector('main .check input').click()")
        .await;
    browser.says("queue old, which has 1 message").await;
    browser
        .says("An import does not delete a queue that has messages.")
        .await;
    is_for_everybody(browser, "the plan of an import").await;
    client.purge_queue("old", false).await.unwrap();
    import(browser, file, &text).await;
    browser.says("Make 1 change").await;

    // Somebody else creates a queue while the plan is read.
    create("new").await;
    press(browser, "Make 1 change").await;
    press(browser, "Delete and import").await;
    browser
        .says("the namespace has changed since this plan was shown")
        .await;
    assert!(has("new").await && has("old").await);
    press(browser, "Make 2 changes").await;
    browser
        .says("Delete 2 queues of the namespace workshop? This cannot be undone.")
        .await;
    press(browser, "Delete and import").await;
    browser.says("Imported. Deleted: 2 queues.").await;
    assert!(!has("new").await && !has("old").await);
}
