//! Versions and members.

use std::sync::mpsc;
use std::thread;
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

/// Applying an entry reads the leadership while it has the state, and that read waits for a pending change. So this would be a deadlock.
#[tokio::test]
async fn metrics_that_wait_for_the_state_hold_up_no_change_of_leader() {
    let node = Node::start().await;
    let broker = &node.broker.node;
    let (applying, scraping) = (broker.clone(), broker.clone());
    let ((locked, has_locked), (changed, has_changed)) = (mpsc::channel(), mpsc::channel());
    let apply = thread::spawn(move || {
        applying.replica().with_state(|_| {
            locked.send(()).unwrap();
            has_changed.recv_timeout(Duration::from_secs(20))
        })
    });
    has_locked.recv().unwrap();
    let scrape = thread::spawn(move || scraping.silences());
    // Nothing shows that a thread waits for a lock. If it comes too late, the test passes.
    thread::sleep(Duration::from_millis(100));
    let watch = async {
        let mut leadership = broker.leadership();
        assert!(leadership.wait_for(|now| !now.is_leader).await.is_ok());
        let _ = changed.send(());
    };
    tokio::join!(broker.shutdown(), watch);
    assert_eq!(apply.join().unwrap(), Ok(()));
    scrape.join().unwrap();
}
