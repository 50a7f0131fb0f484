//! A schedule is made, changed and deleted in the browser, and a job that it has published is followed to its result.

use serde_json::json;
use ticketrail_client::{
    Client, Delivery, Message, QueueOptions, ScheduleOptions, Settlement, Target, Wanted,
};
use ticketrail_tests::cluster::secs;

use super::browser::{Browser, ENTER};
use super::{MARKUP, picture};

pub(super) async fn all(browser: &Browser, client: &Client) {
    let options = QueueOptions::new().keep_results(secs(86_400));
    let options = options.dead_letter(Target::queue("reports.dead"));
    for (name, options) in [("reports.dead", QueueOptions::new()), ("reports", options)] {
        client.declare_queue(name, options).await.unwrap();
    }
    a_schedule_is_created_and_changed(browser, client).await;
    its_job_is_followed_to_its_result(browser, client).await;
    a_dead_job_is_found_and_a_waiting_one_cancelled(browser, client).await;
    a_failing_schedule_needs_attention(browser, client).await;
    browser.is("window.broken === undefined").await;
}

/// Wide and light, then narrow and dark.
async fn is_readable(browser: &Browser, page: &str) {
    browser.is_accessible(page).await;
    browser.size(360, 900).await;
    browser.prefers(&[("prefers-color-scheme", "dark")]).await;
    let fits = "document.documentElement.scrollWidth <= innerWidth";
    assert_eq!(browser.ask(fits).await, true, "{page}");
    browser.is_accessible(page).await;
    browser.prefers(&[]).await;
    browser.size(1_200, 900).await;
}

/// Waits until the focus is in the field with this label, and the field has an error.
async fn is_refused_at(browser: &Browser, label: &str) {
    let field = "document.activeElement.closest('label:has([aria-invalid]):has(#mistake)')";
    let script = format!("{field}?.firstChild.textContent === {}", json!(label));
    browser.is(&script).await;
}

async fn take(client: &Client) -> Delivery {
    let wanted = Wanted::up_to(1).name("worker-1").lease(secs(600));
    let got = client.receive("reports", wanted.wait(secs(10))).await;
    got.unwrap().remove(0)
}

async fn a_schedule_is_created_and_changed(browser: &Browser, client: &Client) {
    browser.click("Schedules").await;
    browser.says("There is no schedule.").await;
    browser.click("Create a schedule").await;
    browser.write("Name of the schedule", "nightly").await;
    browser.write("Time zone", "Europe/Zurich").await;
    browser.write("Name of the queue", "report").await;
    browser.write("Body", MARKUP).await;
    browser.write("Cron expression", "0 2 30 2 *").await;
    browser.press(ENTER).await;
    is_refused_at(browser, "Cron expression").await;
    is_readable(browser, "the form").await;
    browser.write("Cron expression", "0 3 * * *").await;
    browser.press(ENTER).await;
    is_refused_at(browser, "Name of the queue").await;
    browser.write("Name of the queue", "reports").await;
    browser.click("Create the schedule").await;
    browser.says("It has had no occurrence yet.").await;
    browser.says(MARKUP).await;

    browser.click("Edit…").await;
    browser.write("Cron expression", "0 2 * * *").await;
    browser.click("Save").await;
    browser.says("0 2 * * * (Europe/Zurich), to reports").await;
    browser.click("Pause").await;
    browser.says("if it is resumed").await;
    assert!(client.get_schedule("nightly").await.unwrap().paused);
    browser.click("Run now").await;
    browser.says("(manual run)").await;
    is_readable(browser, "a schedule").await;
}

async fn its_job_is_followed_to_its_result(browser: &Browser, client: &Client) {
    browser.click("(manual run)").await;
    browser.says("It is waiting for a worker.").await;
    browser.says("The schedule nightly publishes to it.").await;
    let first = take(client).await;
    assert_eq!(first.message().text(), Ok(MARKUP));
    let (receipt, nack) = (first.receipt(), Settlement::Nack(None));
    let failed = client.fail_with_traceback(receipt, nack, "no shop 7", "line 12, in report");
    failed.await.unwrap();
    let second = take(client).await;
    let reported = client.report_progress(second.receipt(), 0.57, MARKUP);
    reported.await.unwrap();
    browser.says(&format!("57 %\n\n{MARKUP}")).await;
    browser.says("Attempt 2 is running on worker-1").await;
    browser.says("line 12, in report").await;
    is_readable(browser, "a status").await;
    let done = client.ack_with_result(second.receipt(), r#"{"pages":12}"#);
    done.await.unwrap();
    browser.says("\"pages\": 12").await;
    browser.says("kept results\n1").await;
    assert!(!browser.text().await.contains("Cancel the message"));
}

async fn a_dead_job_is_found_and_a_waiting_one_cancelled(browser: &Browser, client: &Client) {
    let unique = Message::new("shop 8").deduplication_id("shop-8");
    client.publish_to("reports", unique).await.unwrap();
    let item = (take(client).await.receipt().clone(), Settlement::Reject);
    client.settle("reports", [item]).await.unwrap();
    let address = "/queues/default/reports?deduplication_id=shop-8#status";
    browser.go(address).await;
    browser.says("It is now in reports.dead.").await;

    let later = Message::new("shop 9").deduplication_id("shop-9");
    let later = client.publish_to("reports", later.delay(secs(600)));
    later.await.unwrap();
    browser.write("Id", "shop-9").await;
    browser.press(ENTER).await;
    browser.says("It becomes ready at").await;
    browser.click("Cancel the message").await;
    browser.click("Yes, cancel the message").await;
    browser.says("It was cancelled, deleted or purged").await;
    assert_eq!(client.queue_stats("reports").await.unwrap().delayed, 0);
}

async fn a_failing_schedule_needs_attention(browser: &Browser, client: &Client) {
    client
        .declare_queue("mails", QueueOptions::new())
        .await
        .unwrap();
    for (name, options) in [
        (
            "heartbeat",
            ScheduleOptions::every(secs(2)).queue("reports"),
        ),
        (
            "invoices",
            ScheduleOptions::cron("0 6 1 * *").queue("reports"),
        ),
        ("reminders", ScheduleOptions::every(secs(1)).queue("mails")),
    ] {
        client.create_schedule(name, options).await.unwrap();
    }
    client.delete_queue("mails").await.unwrap();
    browser.go("/").await;
    browser.says("The schedule reminders cannot publish").await;
    browser.go("/schedules").await;
    browser.says("skipped").await;
    is_readable(browser, "the schedules").await;
    browser.size(1_200, 600).await;
    picture(browser, "schedules").await;
    browser.size(1_200, 900).await;
    browser.click("reminders").await;
    browser.says("give the schedule another target").await;
    browser.click("Delete the schedule").await;
    browser.click("Delete it").await;
    browser.says("invoices").await;
    assert_eq!(client.list_schedules().await.unwrap().len(), 3);
}
