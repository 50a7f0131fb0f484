//! Whatever users typed stays text, and turns no other text round.

use serde_json::json;
use ticketrail_client::{
    Binding, Client, ExchangeSettings, ExchangeType, Message, Publication, Wanted,
};

use super::browser::Browser;
use super::{MARKUP, fail, queue};
use crate::observability::http::encoded;

pub(super) async fn all(browser: &Browser, client: &Client) {
    markup_stays_text(browser, client).await;
    a_name_turns_nothing_round(browser, client).await;
    figures_stay_behind_a_name_from_right_to_left(browser).await;
}

/// Makes a queue, an exchange and a message that failed, with this as each name and text. Tells the pages that show them.
async fn named_everywhere(client: &Client, text: &str) -> Vec<String> {
    client.create_queue(text, queue(None)).await.unwrap();
    let topic = ExchangeSettings {
        r#type: ExchangeType::Topic.into(),
        ..ExchangeSettings::default()
    };
    client.create_exchange(text, topic).await.unwrap();
    let binding = Binding::to_queue(text, text).key("#");
    client.create_binding(binding).await.unwrap();
    let message = Message::from(text).header(text, text).content_type(text);
    let published = client.publish([Publication::to_exchange(text, text, message)]);
    let id = published.await.unwrap()[0].message_id;
    let got = client.receive(text, Wanted::up_to(1)).await.unwrap();
    fail(client, text, &got[0]).await;
    let name = encoded(text);
    vec![
        "/".to_owned(),
        "/queues".to_owned(),
        "/topology".to_owned(),
        format!("/search?q={name}"),
        format!("/queues/default/{name}"),
        format!("/exchanges/default/{name}"),
        format!("/queues/default/{name}/messages/{id}"),
        format!("/dead-letters/default/{name}"),
    ]
}

async fn remove(client: &Client, name: &str) {
    client.delete_exchange(name, true).await.unwrap();
    client.delete_queue(name).await.unwrap();
}

async fn markup_stays_text(browser: &Browser, client: &Client) {
    for page in named_everywhere(client, MARKUP).await {
        browser.go(&page).await;
        browser.says(MARKUP).await;
        let broken =
            browser.ask("document.querySelector('img[src=x]') !== null || 'broken' in window");
        assert_eq!(broken.await, false, "{page}");
    }
    let name = encoded(MARKUP);
    browser.go(&format!("/exchanges/default/{name}")).await;
    browser.write("Routing key", "kern.error").await;
    browser.says("It would go to <img").await;

    browser.go(&format!("/queues/default/{name}")).await;
    browser.click("Publish a message").await;
    browser.write("Body", MARKUP).await;
    browser.ask("[...document.querySelectorAll('button')].find((one) => one.textContent === 'Publish').click()").await;
    browser.says("is stored on a majority").await;
    browser.go(&format!("/queues/default/{name}")).await;
    browser
        .is("document.querySelectorAll('.messages li').length === 2")
        .await;
    remove(client, MARKUP).await;
}

/// U+202E turns all that follows it round. It is written out: in sentences, pictures, tips and the tab's title.
async fn a_name_turns_nothing_round(browser: &Browser, client: &Client) {
    const NAME: &str = "bills\u{202e}fdp";
    let with_control = "[document.title, \
        ...[...document.querySelectorAll('main *:not(textarea)')].flatMap((one) => [\
            one.getAttribute('title'), one.getAttribute('aria-label'), ...[...one.childNodes].map((node) => node.nodeValue)])\
        ].filter((text) => text?.includes('\\u202e'))";
    for page in named_everywhere(client, NAME).await {
        browser.go(&page).await;
        browser.says(r"bills\u{202e}fdp").await;
        assert_eq!(browser.ask(with_control).await, json!([]), "{page}");
    }
    remove(client, NAME).await;
}

/// Without isolation a browser draws the figure to the left of the name, in a sentence as in a picture.
async fn figures_stay_behind_a_name_from_right_to_left(browser: &Browser) {
    let in_order = "import('/assets/dom.js').then(({ h, svg }) => {
        const text = 'הזמנות: 17 wait';
        const [sentence, label] = [h('p', {}, text), svg('text', { y: 20 }, text)];
        document.querySelector('main').append(sentence, svg('svg', {}, label));
        const left = (element, part) => {
            const walker = document.createTreeWalker(element, NodeFilter.SHOW_TEXT);
            while (!walker.nextNode().nodeValue.includes(part));
            const [range, at] = [new Range(), walker.currentNode.nodeValue.indexOf(part)];
            range.setStart(walker.currentNode, at);
            range.setEnd(walker.currentNode, at + part.length);
            return range.getBoundingClientRect().left;
        };
        return [sentence.textContent === text, ...[sentence, label].map((one) => left(one, 'הזמנות') < left(one, '17'))];
    })";
    assert_eq!(browser.wait_for(in_order).await, json!([true, true, true]));
}
