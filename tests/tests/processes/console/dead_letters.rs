//! Dead letters are found, corrected and sent again.

use ticketrail_client::{
    Binding, Client, ExchangeSettings, ExchangeType, Message, Publication, Wanted,
};

use super::browser::Browser;
use super::{fail, picture, queue, ready};

pub(super) async fn all(browser: &Browser, client: &Client) {
    what_failed_is_found_and_sent_again(browser, client).await;
    one_copy_is_deleted_and_the_other_corrected(browser, client).await;
}

/// Three messages of the queue `payments` become dead letters in `late`.
pub(super) async fn three_payments_fail(client: &Client) {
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
}

/// As a visitor who has read nothing: from the first page to messages that are back at work.
async fn what_failed_is_found_and_sent_again(browser: &Browser, client: &Client) {
    three_payments_fail(client).await;
    browser.says("late has 3 dead letters").await;
    browser.size(1_200, 1_000).await;
    picture(browser, "overview").await;
    browser.is("[...document.querySelectorAll('.needs li')].some((one) => one.textContent.includes('late has 3'))").await;
    browser.ask("[...document.querySelectorAll('.needs li')].find((one) => one.textContent.includes('late has 3')).querySelector('a').click()").await;
    browser.says("retries exhausted").await;
    browser.click("Bern (2)").await;
    browser.says("2 dead letters.").await;
    browser.click("Redrive all 2").await;
    ready(client, "payments", 2).await;
    browser.says("2 messages redriven; done").await;
    browser.click("Undo").await;
    ready(client, "payments", 0).await;

    // The third one is corrected first.
    browser.go("/dead-letters/default/late").await;
    browser.click("Basel (1)").await;
    browser.says("1 dead letter.").await;
    browser.click("message ").await;
    browser
        .says("dead-lettered by payments: retries exhausted")
        .await;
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
    browser.click("Delete 1 selected message").await;
    browser.click("Delete them").await;
    browser.says("1 message deleted; done").await;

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
        browser.says(&format!("dead-lettered by {service}")).await;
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
