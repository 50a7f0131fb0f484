use bytes::Bytes;
use futures::StreamExt;
use ticketrail_api::unary::{AnyCodec, Outgoing};
use tokio::sync::oneshot;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;
use tonic::codec::EncodeBody;

use super::*;
use crate::client::ClientOptions;
use crate::data::message::Message;

const PATIENCE: Duration = Duration::from_secs(1);

fn queue_is_full() -> v1::PublishStreamResponse {
    let refusal = v1::Refusal {
        code: tonic::Code::ResourceExhausted.into(),
        reason: "QUEUE_FULL".into(),
        retry_after: Some(prost_types::Duration::default()),
        ..Default::default()
    };
    let kind = Some(v1::publish_exception::Kind::Refusal(refusal));
    let confirm = v1::PublishConfirm {
        through_sequence: 1,
        exceptions: vec![v1::PublishException { sequence: 1, kind }],
        ..Default::default()
    };
    v1::PublishStreamResponse {
        frame: Some(In::Confirm(confirm)),
    }
}

/// A stream to a node whose queue is full. It refuses the first frame at once, and each other one after `delay`.
fn session_with_full_queue(client: &Client, delay: Duration) -> Session {
    let (outbound, frames) = mpsc::channel(4);
    let frames = ReceiverStream::new(frames).enumerate();
    let answers = frames.then(move |(number, _)| async move {
        if number > 0 {
            tokio::time::sleep(delay).await;
        }
        Ok(Arc::new(queue_is_full()) as Outgoing)
    });
    let body = EncodeBody::new_client(AnyCodec, answers, None, None);
    Session {
        index: 0,
        last_sequence: 0,
        outbound,
        inbound: Streaming::new_request(AnyCodec, body, None, None),
        endpoint: "node".into(),
        leader_address: String::new(),
        credit_messages: UNCONFIRMED_MAX,
        credit_bytes: usize::MAX,
        body_max: usize::MAX,
        blocked: false,
        not_before: None,
        last_frame: Instant::now(),
        last_refusal: None,
        _count: client.shared.pool.count_stream(0),
    }
}

/// Publishes one message to a fake node whose queue is full. Returns (the final error, the time until the producer gave up).
async fn given_up(delay: Duration) -> (Error, Duration) {
    let client = ClientOptions::new().connect_lazy(["http://127.0.0.1:1"]);
    let client = client.unwrap();
    let mut session = session_with_full_queue(&client, delay);
    let opened = OpenedProducer {
        id: Bytes::new(),
        epoch: 1,
        last_sequence: 0,
        claims: Default::default(),
    };
    let (_handle, commands) = mpsc::channel(1);
    let shared = (&Arc::default(), &Arc::default());
    let mut driver = Driver::new(client, opened, None, (PATIENCE, false), commands, shared);
    let item = v1::PublishItem {
        message: Some(Message::new("body").into()),
        ..Default::default()
    };
    let (reply, answer) = oneshot::channel();
    driver.accept(Command { item, reply });
    let begun = Instant::now();
    match driver.drive(&mut session, &mut Backoff::default()).await {
        End::Fatal(error) | End::Broken(error) => driver.fail(error),
        End::Closed | End::Left => panic!("the message is not decided"),
    }
    (answer.await.unwrap().unwrap_err(), begun.elapsed())
}

#[tokio::test(start_paused = true)]
async fn a_late_refusal_of_the_last_attempt_leaves_no_doubt() {
    let (error, _) = given_up(3 * PATIENCE).await;
    assert_eq!(error.reason(), "QUEUE_FULL");
    assert!(!error.is_outcome_unknown());
}

#[tokio::test(start_paused = true)]
async fn a_last_attempt_without_an_answer_is_not_waited_for_long() {
    let (error, waited) = given_up(Duration::from_secs(3_600)).await;
    assert!(error.is_outcome_unknown());
    assert!(
        waited <= PATIENCE + SILENCE_MAX + TIMEOUT_CHECK_INTERVAL,
        "{waited:?}"
    );
}
