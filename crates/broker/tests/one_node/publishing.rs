//! Batches of an idempotent producer.

use ticketrail_proto::v1;

use std::sync::atomic::Ordering;
use std::time::Duration;

use crate::{Node, eventually, messages, repeatable, soon};

#[tokio::test]
async fn a_batch_waits_for_the_one_before_it_however_long_its_own_way_took() {
    let node = Node::start().await;
    let request = v1::OpenProducerRequest {
        name: "importer".to_owned(),
        ..Default::default()
    };
    let opened = node.broker.open_producer(request, soon()).await;
    let (producer, _) = opened.unwrap().value;
    let publish = |first| {
        let sequence = v1::ProducerSequence {
            producer_id: producer.id.0.to_be_bytes().to_vec().into(),
            epoch: producer.epoch,
            first_sequence: first,
        };
        let batch = repeatable(Some(&sequence), "", messages(1));
        node.broker.publish(batch, soon())
    };
    let applied = || node.broker.node.replica().status().applied_index;
    node.ear.is_deaf.store(true, Ordering::Relaxed);
    let first = async {
        // For longer than a batch waits for its turn nothing is heard of the second one.
        tokio::time::sleep(Duration::from_millis(1_100)).await;
        let before = applied();
        node.install();
        let is_refused = async || (applied() > before).then_some(());
        eventually("the refusal", is_refused).await;
        publish(1).await
    };
    let (second, first) = tokio::join!(publish(2), first);
    assert!(first.unwrap().refused.is_empty());
    assert!(second.unwrap().refused.is_empty());
    node.broker.node.shutdown().await;
}
