//! The short calls of the client library, on the cluster that `client.rs` starts.

use std::time::Duration;

use ticketrail_client::{
    Binding, Client, ClientOptions, ExchangeOptions, ExchangeType, Message, QueueOptions, Reason,
    Wanted,
};

use crate::dev::Dev;

pub(crate) async fn all(dev: &Dev) {
    let options = ClientOptions::new().timeout(Duration::MAX);
    let client = options.connect(&dev.endpoints).await.unwrap();
    options_have_the_defaults_of_the_command_line(&client, dev).await;
    one_message_is_stored_once_by_its_id(&client).await;
    one_message_goes_through_an_exchange(&client).await;
    the_longest_duration_is_answered(&client).await;
}

async fn options_have_the_defaults_of_the_command_line(client: &Client, dev: &Dev) {
    let (new, seconds) = (QueueOptions::new, Duration::from_secs);
    let cases = [
        ("--lease=1m", new().lease(seconds(60))),
        ("--retry-backoff=5s", new().retry_backoff(seconds(5))),
        ("--retry-backoff=5m", new().retry_backoff(seconds(300))),
        ("--retry-backoff=none", new().retry_backoff(Duration::ZERO)),
        ("--retry-backoff-factor=3", new().retry_backoff_factor(3.0)),
        ("--dead-letter=options.0", new().dead_letter("options.0")),
    ];
    for (number, (flag, options)) in cases.into_iter().enumerate() {
        let name = format!("options.{number}");
        dev.ok(&["queue", "create", &name, flag]);
        let same = client.declare_queue(&name, options).await;
        assert!(same.expect(flag).already_existed, "{flag}");
        let other = client.declare_queue(&name, new().retry_backoff(seconds(7)));
        let other = other.await.unwrap_err();
        assert!(other.is(Reason::AlreadyExists), "{flag}: {other}");
    }
}

async fn one_message_is_stored_once_by_its_id(client: &Client) {
    let options = QueueOptions::new().label("team", "billing");
    let declared = client.declare_queue("one", options).await.unwrap();
    assert_eq!(declared.queue.unwrap().labels["team"], "billing");
    let order = || Message::new("tea").header("city", "Bern").header("cups", 2);
    let publish = || client.publish_to("one", order()).request_id("order-7");
    let (first, again) = (publish().await.unwrap(), publish().await.unwrap());
    assert_eq!(first.message_id, again.message_id);
    assert!(!first.duplicate && again.duplicate);
    client.publish_to("one", order()).await.unwrap();
    assert_eq!(client.queue_stats("one").await.unwrap().published, 2);

    let received = client.receive("one", Wanted::up_to(1)).await.unwrap();
    let message = received[0].message();
    assert_eq!(message.text(), Ok("tea"));
    assert_eq!(message.header_text("city"), Some("Bern"));
    assert_eq!(message.header_integer("cups"), Some(2));
    assert_eq!(message.header_text("cups"), None);
}

async fn one_message_goes_through_an_exchange(client: &Client) {
    let topic = client.declare_exchange("short.topic", ExchangeType::Topic);
    topic.await.unwrap();
    let options = ExchangeOptions::new(ExchangeType::Direct).alternate("short.topic");
    client.declare_exchange("short", options).await.unwrap();
    let binding = Binding::to_queue("short.topic", "one").key("order.*");
    client.create_binding(binding).await.unwrap();
    let publish = |key| client.publish_to_exchange("short", key, "tea");
    assert_eq!(publish("order.paid").await.unwrap().queues, 1);
    assert!(publish("other").await.unwrap_err().is(Reason::Unroutable));
    assert_eq!(publish("other").optional().await.unwrap().queues, 0);
}

/// The client sends it on, and the node says what is wrong with it.
async fn the_longest_duration_is_answered(client: &Client) {
    let lease = QueueOptions::new().lease(Duration::MAX);
    let late = Message::new("tea").delay(Duration::MAX);
    let wait = Wanted::up_to(1).wait(Duration::MAX);
    for error in [
        client.declare_queue("longest", lease).await.unwrap_err(),
        client.publish_to("one", late).await.unwrap_err(),
        client.receive("one", wait).await.unwrap_err(),
    ] {
        assert!(error.is(Reason::InvalidField), "{error}");
    }
    // This call is sent only once, so the node gets the whole timeout as its deadline.
    client.delete_queue("one").await.unwrap();
}
