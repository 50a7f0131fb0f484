use tonic::Code;

use super::super::Consumer;
use super::*;
use crate::client::ClientOptions;
use crate::data::settlement::Settlement;

/// Returns a consumer that acked its only delivery after its stream broke, and the pending call that sends that ack by receipt.
async fn without_stream() -> (Consumer, Call) {
    let mut consumer = Consumer::holding(1);
    let (_, lease) = consumer.next().await.unwrap().unwrap().split();
    consumer.shared.lock().ledger.stream_broke();
    assert!(lease.settle(Settlement::Ack, "", false));
    let call = consumer.shared.lock().ledger.next_call().unwrap();
    (consumer, call)
}

async fn settle_at_nobody(shared: &Arc<Shared>, call: Call) {
    let client = ClientOptions::new()
        .timeout(Duration::from_secs(1))
        .connect_lazy(["http://127.0.0.1:1"])
        .unwrap();
    settle(client, "orders".into(), shared.clone(), call).await;
}

#[tokio::test(start_paused = true)]
async fn what_no_node_could_settle_is_settled_later() {
    let (consumer, call) = without_stream().await;
    let shared = &consumer.shared;
    let items = call.items.clone();
    settle_at_nobody(shared, call).await;
    let mut state = shared.lock();
    assert_eq!(state.ledger.summary().unanswered, 0);
    assert_eq!(state.ledger.next_call().unwrap().items, items);
}

#[tokio::test(start_paused = true)]
async fn at_the_end_it_is_told_that_nobody_knows() {
    let (consumer, call) = without_stream().await;
    let shared = &consumer.shared;
    shared.lock().closing = true;
    settle_at_nobody(shared, call).await;
    let mut state = shared.lock();
    assert_eq!(state.ledger.summary().unanswered, 1);
    assert!(state.ledger.next_call().is_none());
}

#[tokio::test]
async fn a_session_that_another_node_took_over_is_taken_back() {
    let client = ClientOptions::new().connect_lazy(["http://127.0.0.1:1"]);
    let (opened, _) = oneshot::channel();
    let (queue, _) = watch::channel(String::new());
    let options = client.unwrap().consumer("orders");
    let mut driver = Driver::new(options, Arc::default(), opened, queue);
    driver.session_id = Bytes::from_static(b"ours");
    let moved = Error::new(Code::Aborted, "SESSION_MOVED", "another stream took it");
    assert!(matches!(driver.ended_by(moved), End::Broken(_)));
    assert_eq!(driver.session_id, "ours");
    let late = Error::new(Code::DeadlineExceeded, "DEADLINE_PASSED", "no majority");
    assert!(matches!(driver.ended_by(late), End::Broken(_)));
}

#[tokio::test(start_paused = true)]
async fn a_cluster_that_is_away_is_waited_for_unless_told_otherwise() {
    let client = ClientOptions::new().connect_lazy(["http://127.0.0.1:1"]);
    let builder = client.unwrap().consumer("orders");
    let (minute, hour) = (Duration::from_secs(60), Duration::from_secs(3_600));
    let waits = tokio::time::timeout(hour, builder.clone().start()).await;
    assert!(waits.is_err(), "{waits:?}");

    let begun = Instant::now();
    let error = builder.clone().give_up_after(minute).start().await;
    assert!((minute..2 * minute).contains(&begun.elapsed()));
    assert!(error.unwrap_err().message().starts_with("queue `orders`: "));

    let begun = Instant::now();
    builder.wait_for_ready(false).start().await.unwrap_err();
    assert!(begun.elapsed() < minute);
}

#[tokio::test]
async fn a_consumer_with_an_exclusive_queue_stays_on_its_node() {
    let client = Client::connect_lazy("127.0.0.1:1").unwrap();
    let may_move = |options| {
        let (opened, queue) = (oneshot::channel().0, watch::channel(String::new()).0);
        let mut driver = Driver::new(options, Arc::default(), opened, queue);
        driver.lease = Duration::from_secs(30);
        driver.may_move()
    };
    assert!(may_move(client.consumer("orders")));
    assert!(!may_move(client.exclusive_consumer()));
}
