//! Queues are changed, purged and deleted.

use ticketrail_core::{QueueChanges, QueueSettings, State, limits};
use ticketrail_proto::error::Reason;

use crate::{Node, names, soon};

#[tokio::test]
async fn a_purge_and_a_deletion_of_many_messages_take_several_short_commands() {
    let node = Node::start().await;
    let many = 3 * limits::PURGE_MESSAGES_MAX + 1_000;
    for delete in [false, true] {
        for _ in 0..many / 1_000 {
            node.publish(1_000).await;
        }
        let before = node.broker.node.replica().status().applied_index.unwrap();
        let removed = match delete {
            false => {
                let purged = node.broker.purge_queue(names::name("", "q"), false, soon());
                purged.await.unwrap().value
            }
            true => {
                let deleted = node
                    .broker
                    .delete_queue(names::queue("", "q"), false, soon());
                deleted.await.unwrap().value.messages
            }
        };
        assert_eq!(removed, many);
        let entries = node.broker.node.replica().status().applied_index.unwrap() - before;
        assert!(entries >= 4, "{entries} entries");
        if !delete {
            assert_eq!(node.counts(), (0, 0));
        }
    }
    let gone = node
        .broker
        .purge_queue(names::name("", "q"), false, soon())
        .await;
    assert_eq!(gone.unwrap_err().reason(), Reason::QueueNotFound);
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_change_goes_by_the_settings_that_there_are() {
    let node = Node::start().await;
    let longer = |now: &QueueSettings| {
        Ok(node.broker.valid(QueueChanges {
            lease_ms: Some(2 * now.lease_ms),
            ..QueueChanges::default()
        }))
    };
    let change = |revision| {
        node.broker
            .change_queue(names::queue("", "q"), longer, revision, soon())
    };
    let (one, other) = tokio::join!(change(None), change(None));
    assert_ne!(one.unwrap().value.revision, other.unwrap().value.revision);
    let lease_ms = |state: &State| state.queue("default", "q").unwrap().settings.lease_ms;
    assert_eq!(node.broker.node.replica().with_state(lease_ms), 4_000);
    let old = change(Some(1)).await;
    assert_eq!(old.unwrap_err().reason(), Reason::EtagMismatch);
    node.broker.node.shutdown().await;
}
