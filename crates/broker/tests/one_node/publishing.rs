//! Batches of an idempotent producer.

use std::sync::atomic::Ordering;
use std::time::Duration;

use ticketrail_broker::KnownBy;

use crate::{Node, eventually, messages, soon};

#[tokio::test]
async fn a_batch_waits_for_the_one_before_it_however_long_its_own_way_took() {
    let node = Node::start().await;
    let name = Some("importer".to_owned());
    let opened = node.broker.open_producer("", name, None, soon()).await;
    let (producer, _) = opened.unwrap().value;
    let publish = |first| {
        let known_by = Some(KnownBy::Sequence(producer, first));
        node.broker.publish("", known_by, messages(1), soon())
    };
    let applied = || node.broker.replica().status().applied_index;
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
    node.broker.shutdown().await;
}
