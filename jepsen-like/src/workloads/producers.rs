//! Idempotent producers that often lose an answer, and send the same messages again to any node.

use std::time::{Duration, Instant};

use rand::RngExt as _;
use ticketrail_checker::history::{Action, Evidence};
use ticketrail_proto::v1::{OpenProducerRequest, ProducerSequence};
use ticketrail_tests::cluster::producer::Pipeline;
use ticketrail_tests::cluster::{Producer, millis};
use tokio::sync::watch;
use tonic::Status;

use super::Load;
use crate::grpc::{Batch, CALL_TIMEOUT, Client, acknowledge, rpc_until_ok, settings};

const QUEUE: &str = "idempotent";
/// How late a request is repeated. Its id is remembered for five minutes, and the nemesis `clock` may take some of that time.
const LATE_RETRY_MAX: Duration = Duration::from_secs(180);

pub(super) async fn start(load: &mut Load) {
    load.queue(QUEUE, settings(), &[Evidence::Retry]).await;
    load.producer(with_request_ids);
    load.producer(with_sequences);
    load.consumer(|client| client.poll(QUEUE.into(), 150, acknowledge));
}

/// A third of these timeouts end while the call is being committed.
pub(super) fn impatient_timeout(client: &mut Client) -> Duration {
    match client.rng.random_range(0..12) {
        ms @ 0..4 => millis(ms),
        _ => CALL_TIMEOUT,
    }
}

async fn with_request_ids(mut client: Client) {
    let mut earlier = Vec::new();
    while client.pace(100).await {
        let (batch, sent_at) = (Batch::new(client.items(QUEUE, 5)), Instant::now());
        client.timeout = impatient_timeout(&mut client);
        let confirmed = client.try_publish(&batch).await;
        client.timeout = CALL_TIMEOUT;
        if !confirmed {
            client.publish(&batch).await;
        }
        // A late retry finds out whether the id has survived restarts and snapshots.
        earlier.push((batch, sent_at));
        earlier.retain(|(_, sent_at)| sent_at.elapsed() < LATE_RETRY_MAX);
        if earlier.len() > 50 {
            client.try_publish(&earlier.remove(0).0).await;
        }
    }
}

async fn with_sequences(mut client: Client) {
    let Some(opened) = rpc_until_ok!(
        client,
        publisher.open_producer,
        OpenProducerRequest::default()
    ) else {
        return;
    };
    let mut producer = Producer {
        id: opened.producer_id,
        epoch: opened.epoch,
        next: 1,
    };
    while client.pace(100).await {
        let mut batch = Batch::new(client.items(QUEUE, 5));
        batch.request.request_id.clear();
        batch.request.producer = Some(ProducerSequence {
            producer_id: producer.id.clone(),
            epoch: producer.epoch,
            first_sequence: producer.next,
        });
        let mut confirmed = false;
        while !confirmed && client.is_running() {
            client.timeout = impatient_timeout(&mut client);
            confirmed = match client.rng.random() {
                true => client.try_publish(&batch).await,
                false => try_streaming(&mut client, &producer, &batch).await,
            };
        }
        producer.next += batch.items.len() as u64;
    }
}

async fn try_streaming(client: &mut Client, producer: &Producer, batch: &Batch) -> bool {
    let mut pipeline = Pipeline::new(producer.clone(), batch.request.items.clone());
    pipeline.namespace.clone_from(&client.namespace);
    let call = client.call(|node| async move {
        match pipeline.run(&node, &watch::Sender::new(0)).await {
            Ok(()) => Ok(pipeline.ids),
            // The reason with which a stream ends says nothing about the frames in flight.
            Err(status) => Err(Status::new(status.code(), "")),
        }
    });
    let call = call.await;
    let mut items = batch.items.clone();
    for (item, (_, id)) in items.iter_mut().zip(call.result.iter().flatten()) {
        item.id = *id;
    }
    client.record(
        &call,
        Action::Publish {
            items,
            acks: Vec::new(),
        },
    );
    call.result.is_ok()
}
