//! Versions and members.

use std::time::Duration;

use futures::FutureExt;
use ticketrail_broker::{MembersRequest, NodeIdStatus, Valid};
use ticketrail_core::{DiskId, NodeId, QueueSettings, STATE_VERSION};
use ticketrail_raft::{MemberChange, PeerAddress};
use tokio::time::Instant;

use crate::{Node, names, soon};

#[tokio::test]
async fn a_new_cluster_decides_by_the_newest_version_from_the_start() {
    let node = Node::start().await;
    assert_eq!(*node.ear.versions.lock().unwrap(), [0, STATE_VERSION]);
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_queue_is_declared_in_time_while_a_new_version_is_held_back() {
    let node = Node::start_knowing(1).await;
    let deadline = Instant::now() + Duration::from_millis(1_500);
    let settings = QueueSettings::default();
    let created = node.broker.create_queue(
        names::name("", "late"),
        node.broker.valid(settings),
        Valid::no_labels(),
        deadline,
    );
    assert!(created.await.unwrap().value.created);
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn an_id_that_was_never_admitted_is_retired_however_its_removal_is_cut_off() {
    let node = Node::start().await;
    let never = NodeId(9);
    let learner = MemberChange::AddLearner {
        node: never,
        address: PeerAddress::default(),
    };
    let replica = node.broker.node.replica();
    replica.change_members(learner).await.unwrap();
    let is_member = || replica.status().members.contains_key(&never);
    let remove = || {
        node.broker
            .node
            .change_members(MembersRequest::Remove(never), soon())
    };
    {
        let mut removing = Box::pin(remove());
        while is_member() {
            assert!(
                (&mut removing)
                    .now_or_never()
                    .is_none_or(|done| done.is_ok())
            );
            tokio::task::yield_now().await;
        }
    }
    remove().await.unwrap();
    let node_id_status = node.broker.node.node_id_status(never, DiskId(9));
    assert_eq!(node_id_status, NodeIdStatus::Retired);
    node.broker.node.shutdown().await;
}
