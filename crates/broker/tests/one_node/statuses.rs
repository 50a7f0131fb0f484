//! What a node tells about single messages when an entry's events do not.

use ticketrail_broker::Bound;
use ticketrail_broker::internals::attach;
use ticketrail_core::Offset;
use ticketrail_proto::v1::MessageStatusKind;

use super::*;

#[tokio::test]
async fn a_snapshot_tells_a_consumer_of_a_cancellation() {
    let node = Node::start().await;
    let open = v1::ConsumeOpen {
        lease_duration: Some(span(600_000)),
        ..consume(None, false)
    };
    let mut consumer = attach(&node.broker, open, soon()).await.unwrap();
    node.publish(2).await;
    delivered(&mut consumer, 2).await;

    node.ear.is_deaf.store(true, Ordering::Relaxed);
    let request = v1::CancelMessageRequest {
        queue: "q".to_owned(),
        key: Some(v1::cancel_message_request::Key::MessageId(2)),
        ..Default::default()
    };
    let is_marked = |state: &State| {
        let queue = state.queue("default", "q").unwrap().id;
        state.delivery_status(queue, Offset(1)).cancel_requested
    };
    let marked = eventually("the mark", async || {
        node.broker
            .node
            .replica()
            .with_state(is_marked)
            .then_some(())
    });
    tokio::select! {
        () = marked => node.install(),
        answer = node.broker.cancel_message(&request, soon()) => panic!("the node heard the entry: {answer:?}"),
    }
    let told = tokio::time::timeout_at(soon(), consumer.next()).await;
    assert!(
        matches!(told, Ok(AttachmentEvent::CancelRequested(Offset(1)))),
        "{told:?}"
    );
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_waiting_call_notices_that_its_queue_is_gone() {
    let node = Node::start().await;
    node.publish(1).await;
    let request = v1::GetMessageStatusRequest {
        queue: "q".to_owned(),
        key: Some(v1::get_message_status_request::Key::MessageId(1)),
        wait: Some(span(WAIT_MS_MAX)),
        ..Default::default()
    };
    let waiting = || {
        node.broker
            .admission()
            .level(Bound::LongPolls)
            .unwrap()
            .used
    };
    let delete = async {
        eventually("the wait", async || (waiting() == 1).then_some(())).await;
        let deleted = node
            .broker
            .delete_queue(names::queue("", "q"), false, soon());
        deleted.await.unwrap();
    };
    let began = Instant::now();
    let (answer, ()) = tokio::join!(
        node.broker.message_status(&request, began + PATIENCE),
        delete
    );
    assert_eq!(answer.unwrap().0.kind(), MessageStatusKind::Gone);
    assert!(began.elapsed() < RECEIVE_WAIT_MAX && waiting() == 0);
    node.broker.node.shutdown().await;
}
