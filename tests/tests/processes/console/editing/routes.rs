//! Where a message would go, where it went, and what an exchange lost.

use ticketrail_client::{Client, HeaderValue, Publication, Wanted};

use super::{Browser, ENTER, bindings_of, choose, enter, is_for_everybody, press};

const EVENTS: &str = "/exchanges/workshop/events";

pub(super) async fn all(browser: &Browser, client: &Client) {
    a_message_is_followed_to_its_copies(browser, client).await;
    a_message_whose_answer_was_lost_is_stored_once(browser, client).await;
    a_dead_end_names_the_way_out(browser, client).await;
    what_an_exchange_loses_is_kept_from_now_on(browser, client).await;
}

async fn a_message_is_followed_to_its_copies(browser: &Browser, client: &Client) {
    browser.go(EVENTS).await;
    browser.click("Publish a message").await;
    enter(browser, "Body", "order 4711").await;
    enter(browser, "Routing key", "order.paid").await;
    press(browser, "Add a header").await;
    enter(browser, "Name", "serial").await;
    choose(browser, "Type", "integer").await;
    enter(browser, "Value", "many").await;
    browser
        .says("the header `serial` must be a whole number")
        .await;
    enter(browser, "Value", "9007199254740993").await;
    enter(browser, "Priority, 0 to 31", "9").await;
    browser
        .says("It would go to 2 queues: billing and stock.")
        .await;
    browser.press(ENTER).await;
    browser
        .says("It went to 2 queues: billing and stock.")
        .await;
    press(browser, "Publish").await;
    browser
        .says("It was already stored, so no duplicate was created.")
        .await;
    is_for_everybody(browser, "an exchange").await;

    let got = client.receive("billing", Wanted::up_to(9)).await.unwrap();
    assert_eq!(got.len(), 1);
    let message = got[0].message();
    assert_eq!(
        message.get("serial"),
        Some(HeaderValue::Integer((1 << 53) + 1))
    );
    assert_eq!(message.properties().unwrap().priority, Some(9));
    client.ack("billing", [got[0].receipt()]).await.unwrap();
    browser
        .ask("[...document.querySelectorAll('.went a')].at(-1).click()")
        .await;
    browser
        .is("location.pathname.startsWith('/queues/workshop/stock/messages/')")
        .await;
    browser.says("order 4711").await;
}

async fn a_message_whose_answer_was_lost_is_stored_once(browser: &Browser, client: &Client) {
    let delayed = async || client.queue_stats("stock").await.unwrap().delayed;
    browser.go("/queues/workshop/stock").await;
    browser.click("Publish a message").await;
    browser.says("It would go to stock.").await;
    choose(browser, "It is ready", "delay").await;
    enter(browser, "Delay, in seconds", "3600").await;
    let lose_one_answer = "((real) => { window.fetch = async (address, options) => { const answer = await real(address, options); \
        if (address !== '/api/publish') return answer; window.fetch = real; throw new TypeError('lost'); }; })(window.fetch.bind(window))";
    browser.ask(lose_one_answer).await;
    press(browser, "Publish").await;
    browser.says("It may be stored.").await;
    press(browser, "Publish").await;
    browser
        .says("It was already stored, so no duplicate was created.")
        .await;
    assert_eq!(delayed().await, 1);
    press(browser, "Send another one like it").await;
    browser.is("/It went to stock.\\s+It is ready 3600 s/.test(document.querySelector('.went').innerText)").await;
    assert_eq!(delayed().await, 2);

    let later = "new Date(Date.now() + 3 * 86_400_000).toISOString().slice(0, 16)";
    let later = browser.ask(later).await;
    choose(browser, "It is ready", "time").await;
    choose(browser, "Ready at", later.as_str().unwrap()).await;
    press(browser, "Publish").await;
    let shown = later.as_str().unwrap().replace('T', " ");
    browser
        .says(&format!("No consumer gets it before {shown}"))
        .await;
    assert_eq!(delayed().await, 3);
}

async fn a_dead_end_names_the_way_out(browser: &Browser, client: &Client) {
    browser.go(EVENTS).await;
    enter(browser, "Routing key", "serial.new").await;
    browser
        .says("serials routes by headers, and this message has none.")
        .await;
    enter(browser, "Routing key", &format!("bill.payd{ENTER}")).await;
    let nearest = "The closest match is the binding from events to queue billing (*.paid). Did you mean the key bill.paid?";
    browser.says(nearest).await;
    let address = browser.ask("location.pathname + location.search").await;
    press(browser, "bill.paid").await;
    browser.says("It would go to billing.").await;

    // The question can be sent to somebody.
    browser.go(address.as_str().unwrap()).await;
    browser.says(nearest).await;
    press(browser, "Add a matching binding…").await;
    browser
        .says("whose key matches bill.payd goes to the queue billing.")
        .await;
    press(browser, "Add it").await;
    browser.says("It would go to billing.").await;
    assert_eq!(
        bindings_of(client, "events").await[3].routing_key,
        "bill.payd"
    );
}

async fn what_an_exchange_loses_is_kept_from_now_on(browser: &Browser, client: &Client) {
    let stray = async || {
        let message = Publication::to_exchange("events", "refund", "x").optional();
        client.publish([message]).await.unwrap()[0].queues
    };
    browser.says("No message since it was created at").await;
    assert_eq!((stray().await, stray().await), (0, 0));
    browser
        .says("It lost 2 messages since it was created at")
        .await;
    browser.says("2 of them since this page was opened").await;
    browser
        .says("A message that is routed on to serials can be lost there")
        .await;
    browser
        .says("To be created: 1 queue, 1 exchange, 1 binding")
        .await;
    press(browser, "Keep them from now on").await;
    browser
        .says("From now on, the queue events.unrouted keeps them.")
        .await;
    assert_eq!(stray().await, 1);
    assert_eq!(
        client.queue_stats("events.unrouted").await.unwrap().ready,
        1
    );
}
