//! Where is it, why did it fail, and what can be done with it: the search, a message's page, and dead letters by their reasons.

use std::time::Duration;

use ticketrail_client::{
    Client, ExchangeSettings, ExchangeType, Message, Publication, QueueSettings, Settlement, Wanted,
};
use ticketrail_tests::cluster::secs;

use super::browser::{Browser, ENTER};
use super::{picture, queue, ready};

const AGAIN: Settlement = Settlement::Nack(Some(Duration::ZERO));

pub(super) async fn all(browser: &Browser, client: &Client) {
    let queues = [
        ("invoices.failed", queue(None)),
        ("invoices", queue(Some("invoices.failed"))),
        ("parcels", QueueSettings::default()),
        ("parcels.later", QueueSettings::default()),
    ];
    for (name, settings) in queues.clone() {
        client.create_queue(name, settings).await.unwrap();
    }
    why_they_failed_is_at_the_top_and_a_group_is_sent_back(browser, client).await;
    an_order_is_found_as_people_ask_for_it(browser, client).await;
    a_search_ends_with_its_page(browser).await;
    a_message_tells_its_tries_also_after_it_has_left(browser, client).await;
    numbers_stay_as_they_were_written(browser, client).await;
    a_message_is_taken_from_its_consumer_moved_and_deleted(browser, client).await;
    for (name, _) in queues.into_iter().rev() {
        client.delete_queue(name).await.unwrap();
    }
}

async fn publish(client: &Client, queue: &str, message: impl Into<Message>) -> u64 {
    let published = client.publish([Publication::to_queue(queue, message)]);
    published.await.unwrap()[0].message_id
}

/// Takes the next messages of a queue, one for each reason.
async fn settle(client: &Client, queue: &str, how: Settlement, reasons: &[&str]) {
    let wanted = Wanted::up_to(reasons.len() as u32).wait(secs(20));
    let got = client.receive(queue, wanted.name("clerk")).await.unwrap();
    assert_eq!(got.len(), reasons.len());
    let items = got.iter().zip(reasons);
    let items = items.map(|(one, reason)| (one.receipt().clone(), how, reason));
    client.settle_because(queue, items).await.unwrap();
}

/// As a reader does: `/`, the text, Enter.
async fn search(browser: &Browser, text: &str) {
    browser.ask("document.querySelector('main').focus()").await;
    browser.press(&format!("/{text}{ENTER}")).await;
    browser.says(&format!("Search for “{text}”")).await;
}

async fn lists(browser: &Browser, count: usize) {
    let listed =
        format!("document.querySelectorAll('.messages li > a:first-of-type').length === {count}");
    browser.is(&listed).await;
}

async fn why_they_failed_is_at_the_top_and_a_group_is_sent_back(
    browser: &Browser,
    client: &Client,
) {
    let orders = 884_700..884_770;
    let invoices = orders.clone().map(|order| {
        let body = format!(r#"{{"order": {order}, "kind": "invoice"}}"#);
        Publication::to_queue("invoices", Message::new(body))
    });
    client.publish(invoices).await.unwrap();
    let reasons = Vec::from_iter(orders.map(|order| match order % 10 {
        0 => String::new(),
        1 | 2 => "the tax office does not answer".to_owned(),
        _ => format!("customer {} has no address", order % 3),
    }));
    let reasons = Vec::from_iter(reasons.iter().map(String::as_str));
    settle(client, "invoices", AGAIN, &reasons).await;

    browser.go("/dead-letters").await;
    browser
        .says("49 of them: “customer * has no address”")
        .await;
    browser.click("invoices.failed").await;
    browser.says("70 dead letters.").await;
    browser.says("A consumer can say why it failed").await;
    lists(browser, 50).await;
    let first = browser.ask("document.querySelector('.groups .why').innerText");
    assert_eq!(first.await, "“customer * has no address”");
    browser.is_accessible("groups of dead letters").await;
    picture(browser, "reasons").await;

    // The choice is in the address, also that of the letters without a reason.
    browser.click("List 7").await;
    lists(browser, 7).await;
    let address = browser.ask("location.pathname + location.search").await;
    browser.back().await;
    browser.click("Redrive 14").await;
    browser.says("56 dead letters.").await;
    ready(client, "invoices", 14).await;
    browser.go(address.as_str().unwrap()).await;
    browser.says("7 dead letters.").await;
    browser.click("Show all").await;
    browser.click("Delete 7").await;
    browser.says("Permanently delete 7 dead letters?").await;
    browser.click("Delete them").await;
    browser.says("49 dead letters.").await;
    ready(client, "invoices.failed", 49).await;
}

async fn an_order_is_found_as_people_ask_for_it(browser: &Browser, client: &Client) {
    search(browser, "order 884713").await;
    browser.says("so this is the search for “884713”").await;
    browser.says("1 found. Searched").await;
    browser.says("in invoices.failed dead letter").await;
    browser
        .says("failed once: “customer 1 has no address”")
        .await;
    let marked = browser.ask("document.querySelector('mark').textContent");
    assert_eq!(marked.await, "884713");
    browser.is_accessible("a search").await;
    picture(browser, "search").await;
    browser.click("message ").await;
    browser.says("Correct it and send it again").await;
    browser.back().await;
    browser.says("1 found. Searched").await;

    let fanout = ExchangeSettings {
        r#type: ExchangeType::Fanout.into(),
        ..ExchangeSettings::default()
    };
    client.create_exchange("invoiced", fanout).await.unwrap();
    search(browser, "INVOICE").await;
    browser
        .is("[...document.querySelectorAll('.names a')].map((one) => one.textContent).join() === 'invoices,invoices.failed,invoiced'")
        .await;
    client.delete_exchange("invoiced", true).await.unwrap();

    // A search pauses after 50 to 99 matches.
    let many = vec![Publication::to_queue("parcels.later", "fragile"); 100];
    client.publish(many).await.unwrap();
    search(browser, "fragile").await;
    browser.says("found so far").await;
    browser.click("Search further").await;
    lists(browser, 100).await;
    client.purge_queue("parcels.later", false).await.unwrap();

    search(browser, "unheard-of").await;
    browser.says("Acknowledged messages are gone.").await;
}

/// The page gets answers that never end, each when the test says so.
async fn a_search_ends_with_its_page(browser: &Browser) {
    let endless = "(() => { const real = fetch; window.steps = []; \
        const page = JSON.stringify({ matches: [], searched: 1000, remaining: 5000, remaining_queues: 1, unreadable: 0, next_page_token: 'more' }); \
        window.fetch = (address, options) => (String(address).startsWith('/api/search?') \
        ? new Promise((answer) => steps.push(() => answer({ ok: true, text: async () => page }))) : real(address, options)); })()";
    browser.ask(endless).await;
    search(browser, "far").await;
    browser.ask("steps[0]()").await;
    browser
        .says("Searched 1,000 messages; about 5,000 more in 1 queue are left")
        .await;
    browser.is("steps.length === 2").await;
    browser.back().await;
    browser.says("Search for “unheard-of”").await;
    // The third step is that page's own. A timer fires after all that an answer sets off.
    let after = "new Promise((done) => { steps[1](); setTimeout(() => done(steps.length)); })";
    assert_eq!(browser.wait_for(after).await, 3);
}

async fn a_message_tells_its_tries_also_after_it_has_left(browser: &Browser, client: &Client) {
    let id = publish(client, "parcels", "to Bern").await;
    publish(client, "parcels", "to Zug").await;
    settle(client, "parcels", AGAIN, &["the van is full"]).await;
    settle(client, "parcels", AGAIN, &["the road is closed"]).await;

    browser.go("/queues/default/parcels").await;
    lists(browser, 2).await;
    browser.write("Containing", &format!("Zug{ENTER}")).await;
    lists(browser, 1).await;
    browser.is("location.search.includes('text=Zug')").await;
    browser.go("/queues/default/parcels?failed=1").await;
    lists(browser, 1).await;
    browser.says("failed 2 times: “the road is closed”").await;
    browser.click(&format!("message {id}")).await;
    browser
        .says("It failed 2 times: “the road is closed”")
        .await;
    browser
        .says("attempt 1, delivered to clerk at 127.0.0.1")
        .await;
    browser.says("sent a nack: “the van is full”").await;
    browser.says("has recorded events since").await;
    browser.is_accessible("a message").await;
    picture(browser, "message").await;

    settle(client, "parcels", Settlement::Ack, &["", ""]).await;
    browser.click("Refresh").await;
    browser.says("It is in no queue.").await;
    search(browser, &id.to_string()).await;
    browser.click("See its history").await;
    browser.says("in parcels: acknowledged.").await;
    browser.says("attempt 3, delivered to clerk").await;
    browser.says("“the van is full”").await;
}

async fn numbers_stay_as_they_were_written(browser: &Browser, client: &Client) {
    let parcel = |city: &str| {
        let body =
            format!(r#"{{"id":9007199254740993,"kg":10.50,"to":["{city}, \"{{1e3}}\"",{{}}]}}"#);
        Message::new(body).header("serial", 9_007_199_254_740_993_i64)
    };
    let id = publish(client, "parcels", parcel("Bern")).await;
    browser.go(&format!("/messages/default/{id}")).await;
    browser.says("serial=9007199254740993").await;
    browser.click(&format!("message {id}")).await;
    browser.says("Replace it").await;
    let indented = r#"{
  "id": 9007199254740993,
  "kg": 10.50,
  "to": [
    "Bern, \"{1e3}\"",
    {}
  ]
}"#;
    let shown = browser.ask("document.querySelector('pre').textContent");
    assert_eq!(shown.await, indented);

    let edit = "document.querySelector('textarea').value = document.querySelector('textarea').value.replace('Bern', 'Zug')";
    browser.ask(edit).await;
    browser.click("Replace it").await;
    browser.says("It was corrected and sent as").await;
    let got = client.receive("parcels", Wanted::up_to(2)).await.unwrap();
    assert_eq!((got.len(), got[0].message()), (1, &parcel("Zug")));
    client.ack("parcels", [got[0].receipt()]).await.unwrap();
}

async fn a_message_is_taken_from_its_consumer_moved_and_deleted(
    browser: &Browser,
    client: &Client,
) {
    let id = publish(client, "parcels", "stuck").await;
    publish(client, "parcels", "beside it").await;
    let held = client.receive("parcels", Wanted::up_to(2).lease(secs(600)));
    assert_eq!(held.await.unwrap().len(), 2);
    browser
        .go(&format!("/queues/default/parcels/messages/{id}"))
        .await;
    browser.says("holds 2 messages of this queue").await;
    browser.click("End 2 leases").await;
    browser.says("2 leases ended.").await;
    browser.says("ready now").await;

    browser.write("Move to the queue", "parcels.later").await;
    browser.says("at the end of parcels.later").await;
    browser.press(ENTER).await;
    browser.says("It was moved to parcels.later.").await;
    ready(client, "parcels.later", 1).await;
    browser.click(&format!("message {id}")).await;
    browser.click("Delete it").await;
    browser.click("Delete permanently").await;
    browser.says("It was deleted.").await;
    browser.says("moved to parcels.later by an operator").await;
    ready(client, "parcels.later", 0).await;
    ready(client, "parcels", 1).await;
}
