//! Doing it in the console: publishing, and creating and changing queues, exchanges and bindings. What a click will do stands there before.

mod file;
mod routes;
mod settings;

use serde_json::json;
use ticketrail_client::proto::{ApplyTopologyRequest, Topology};
use ticketrail_client::{Binding, BindingFilter, Client, ExchangeType, proto};

use super::browser::{Browser, ENTER};

const TOPOLOGY: &str = "/topology?namespace=workshop";

pub(super) async fn all(browser: &Browser, client: &Client) {
    client.create_namespace("workshop").await.unwrap();
    let client = &client.with_namespace("workshop");
    a_topology_is_made_without_the_command_line(browser, client).await;
    routes::all(browser, client).await;
    bindings_and_labels_are_changed_where_they_are_shown(browser, client).await;
    file::all(browser, client).await;
    settings::all(browser, client).await;
    an_exchange_says_what_goes_with_it(browser, client).await;

    for queue in client.list_queues().await.unwrap() {
        client.delete_queue(queue.name).await.unwrap();
    }
    let nothing = ApplyTopologyRequest {
        topology: Some(Topology::default()),
        delete_others: true,
        ..ApplyTopologyRequest::default()
    };
    client.apply_topology(nothing).await.unwrap();
    client.delete_namespace("workshop").await.unwrap();
}

/// The last control in sight with just this label, as an expression. Forms that were opened later stand further down.
fn control(label: &str) -> String {
    format!(
        "[...document.querySelectorAll('main label')].findLast((one) => one.firstChild.textContent === {} && one.checkVisibility())\
         ?.querySelector('input, select, textarea')",
        json!(label)
    )
}

/// Types over what a control has, and leaves the focus there.
async fn enter(browser: &Browser, label: &str, text: &str) {
    let control = control(label);
    let focus = format!("((one) => Boolean(one) && (one.focus(), one.select(), true))({control})");
    browser.is(&focus).await;
    browser.press(text).await;
}

/// Gives a list or a date this value.
async fn choose(browser: &Browser, label: &str, value: &str) {
    let (control, value) = (control(label), json!(value));
    let set = format!(
        "((one) => Boolean(one) && (one.value = {value}, one.dispatchEvent(new Event('input', {{ bubbles: true }})), one.value === {value}))({control})"
    );
    browser.is(&set).await;
}

/// Presses the button that has just these words.
async fn press(browser: &Browser, words: &str) {
    let press = format!(
        "((one) => Boolean(one) && (one.click(), true))([...document.querySelectorAll('button:enabled')].findLast((one) => one.textContent === {} && one.checkVisibility()))",
        json!(words)
    );
    browser.is(&press).await;
}

/// With its forms open, the page fits a small window and keeps the rules of accessibility.
async fn is_for_everybody(browser: &Browser, page: &str) {
    browser.size(360, 900).await;
    let fits = "document.documentElement.scrollWidth <= innerWidth";
    assert_eq!(browser.ask(fits).await, true, "{page}");
    browser.is_accessible(page).await;
    browser.size(1_200, 900).await;
}

async fn bindings_of(client: &Client, exchange: &str) -> Vec<proto::Binding> {
    let filter = BindingFilter::Exchange(exchange.to_owned());
    client.list_bindings(Some(filter)).await.unwrap()
}

async fn a_topology_is_made_without_the_command_line(browser: &Browser, client: &Client) {
    browser.go(TOPOLOGY).await;
    browser.click("Create a queue").await;
    browser
        .says(
            "A message that fails is retried forever. One that is rejected or expires is dropped.",
        )
        .await;
    enter(browser, "Name of the queue", &format!("billing{ENTER}")).await;
    browser.says("The queue billing was created.").await;
    browser.click("Its settings").await;
    enter(browser, "Maximum messages", "100").await;
    enter(browser, "Name of the queue", &format!("stock{ENTER}")).await;
    browser.says("The queue stock was created.").await;
    let stock = client.get_queue("stock").await.unwrap().settings.unwrap();
    assert_eq!(stock.max_messages, Some(100));

    browser.click("Create an exchange").await;
    for (name, kind) in [("serials", "headers"), ("events", "topic")] {
        choose(browser, "Type", kind).await;
        enter(browser, "Name of the exchange", &format!("{name}{ENTER}")).await;
        browser
            .says(&format!("The exchange {name} was created."))
            .await;
    }
    let events = client.get_exchange("events").await.unwrap().settings;
    assert_eq!(events.unwrap().r#type(), ExchangeType::Topic);

    browser.click("Add a binding").await;
    enter(browser, "From the exchange", "events").await;
    for (kind, name, pattern) in [
        ("queue", "billing", "*.paid"),
        ("queue", "stock", "order.#"),
        ("exchange", "serials", "serial.*"),
    ] {
        choose(browser, "Destination type", kind).await;
        enter(browser, "Destination name", name).await;
        enter(browser, "Key or pattern", pattern).await;
        let effect = format!(
            "each message to events whose key matches {pattern} goes to the {kind} {name}."
        );
        browser.says(&effect).await;
        browser.press(ENTER).await;
        browser.says("The binding was created.").await;
    }
    let expected = [
        Binding::to_queue("events", "billing").key("*.paid"),
        Binding::to_queue("events", "stock").key("order.#"),
        Binding::to_exchange("events", "serials").key("serial.*"),
    ];
    let found = bindings_of(client, "events").await;
    let ends = |one: &proto::Binding| (one.routing_key.clone(), one.destination.clone());
    let expected = expected.map(|one| ends(&one.into()));
    assert_eq!(found.iter().map(ends).collect::<Vec<_>>(), expected);
    is_for_everybody(browser, "the topology").await;
}

/// Two bindings whose numbers are the same to a browser.
async fn bindings_and_labels_are_changed_where_they_are_shown(browser: &Browser, client: &Client) {
    let neighbour = Binding::to_queue("serials", "billing").header("serial", 1_i64 << 53);
    client.create_binding(neighbour).await.unwrap();
    let before = bindings_of(client, "serials").await;
    browser.go("/queues/workshop/billing").await;
    // These parts load later than the button below them, and move it.
    for part in ["The last consumer", "Recorded since", "*.paid"] {
        browser.says(part).await;
    }
    browser.click("Add a binding").await;
    enter(browser, "From the exchange", "serials").await;
    enter(browser, "Name", "serial").await;
    choose(browser, "Type", "integer").await;
    enter(browser, "Value", &format!("9007199254740993{ENTER}")).await;
    browser.says("The binding was created.").await;
    let added = "the binding from serials to billing serial=9007199254740993";

    browser.click(&format!("Labels of {added}")).await;
    browser
        .ask("document.querySelector('dialog summary').click()")
        .await;
    enter(browser, "Label", "owner").await;
    enter(browser, "Value", &format!("ada{ENTER}")).await;
    browser.says("owner=ada").await;
    press(browser, "Close").await;
    assert_eq!(
        bindings_of(client, "serials").await[1].labels["owner"],
        "ada"
    );
    browser
        .is("document.querySelector('.bindings .labels') !== null")
        .await;

    browser.click(&format!("Remove {added}")).await;
    browser
        .says("Remove the binding from serials to queue billing (serial=9007199254740993)?")
        .await;
    press(browser, "Remove it").await;
    browser
        .is("document.querySelector('.bindings .labels') === null")
        .await;
    assert_eq!(bindings_of(client, "serials").await, before);

    let labels = async || client.get_queue("billing").await.unwrap().labels;
    browser.click("Set a label").await;
    enter(browser, "Label", "team").await;
    enter(browser, "Value", &format!("money{ENTER}")).await;
    browser.says("team=money").await;
    assert_eq!(labels().await["team"], "money");
    browser.click("Remove the label team").await;
    browser
        .is("!document.body.innerText.includes('team=money')")
        .await;
    assert!(labels().await.is_empty());
}

async fn an_exchange_says_what_goes_with_it(browser: &Browser, client: &Client) {
    browser.go("/exchanges/workshop/events.unrouted").await;
    press(browser, "Delete the exchange…").await;
    browser
        .says("other exchanges lead here: change events first")
        .await;

    browser.click("events").await;
    browser.says("A topic exchange").await;
    browser.click("Change its alternate exchange").await;
    enter(browser, "Alternate exchange", &format!("serials{ENTER}")).await;
    browser.says("goes to the alternate exchange serials").await;
    let bindings = bindings_of(client, "events").await.len();
    press(browser, "Delete the exchange…").await;
    browser
        .says(&format!(
            "Delete the exchange events with {bindings} bindings?"
        ))
        .await;
    press(browser, "Delete it").await;
    browser.says("This exchange is deleted.").await;
    assert!(client.get_exchange("events").await.is_err());
}
