//! Which of its own bodies the node keeps, and how it checks them.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ticketrail_core::STATE_VERSION;
use ticketrail_core::version::RELEASE_0_4_0;
use ticketrail_proto::peer;
use ticketrail_storage::{Disk, Log};

use super::{
    APPLIED, ARCHIVE, Disks, EVENT, JOB, LEADER, Leader, NEXT, NODE, Node, PAGE, PURGED, SNAPSHOT,
    archived_history, empty_entry,
};
use crate::runtime::production::NodeRuntime;
use crate::transfer::FetchError;
use crate::transfer::remote::Opened;
use crate::types::Membership;

#[tokio::test]
async fn a_node_fetches_everything_if_it_cannot_rely_on_its_own_bodies() {
    type Harm = fn(&Disks, &Log);
    let nothing: Harm = |_, _| {};
    let lose_a_file: Harm = |_, log| {
        let first = log.body_segments()[0].id;
        log.remove_body_segments(&[first]).unwrap();
    };
    let flip_a_bit: Harm = |disks, _| {
        let names = disks.log.list().unwrap();
        let first = names.iter().find(|name| name.starts_with("body-"));
        assert!(disks.log.flip(first.unwrap(), 600, 1));
    };
    let leave_out_a_message: Harm = |_, log| empty_entry(log, JOB);
    for (why, version, agreed, harm) in [
        ("a lost file", STATE_VERSION, APPLIED, lose_a_file),
        ("damage", STATE_VERSION, APPLIED, flip_a_bit),
        (
            "a lost message",
            STATE_VERSION,
            APPLIED,
            leave_out_a_message,
        ),
        ("a forked log", STATE_VERSION, APPLIED - 10, nothing),
        ("a possible downgrade", RELEASE_0_4_0, APPLIED, nothing),
    ] {
        let leader = Leader::new(version, agreed);
        let disks = Disks::of_lagging_node(version, SNAPSHOT - 10);
        let mut node = Node::start(&disks);
        harm(&disks, &node.log);
        assert!(node.catch_up(&leader).await.unwrap(), "{why}");
        node.check(&leader);
        drop(node);
        disks.crash(Some(1));
        Node::start(&disks).check(&leader);
    }
}

#[tokio::test]
async fn a_node_checks_the_bodies_that_it_would_not_read_from_the_archive() {
    let leader = Leader::with_log(archived_history(APPLIED, NEXT), Membership::default());
    let before = Disks::with_log(archived_history(APPLIED, APPLIED));
    for (lost, is_offloaded, fetches_all) in [
        (EVENT, true, false),
        (JOB, true, false),
        (PAGE, true, true),
        // Its message is dead.
        (PURGED, false, false),
        (JOB, false, true),
        (PAGE, false, true),
    ] {
        let mut node = Node::start(&before.fork());
        if is_offloaded {
            node.files.offloaded.mark(ARCHIVE).unwrap();
        }
        empty_entry(&node.log, lost);
        let has_fetched_all = node.catch_up(&leader).await.unwrap();
        assert_eq!(
            has_fetched_all, fetches_all,
            "entry {lost}, offloaded: {is_offloaded}"
        );
    }
}

#[tokio::test]
async fn a_learner_keeps_no_archived_body_of_a_forked_log() {
    let members = Membership::new_with_defaults(vec![BTreeSet::from([LEADER.0])], [NODE.0]);
    let leader = Leader::with_log(archived_history(APPLIED - 10, NEXT), members);
    let mut node = Node::start(&Disks::with_log(archived_history(APPLIED, APPLIED)));
    node.files.offloaded.mark(ARCHIVE).unwrap();
    node.catch_up(&leader).await.unwrap();
    let read = node.log.read_body(APPLIED).unwrap();
    assert_eq!(read, leader.entry(APPLIED).payload);
}

#[tokio::test]
async fn a_long_check_keeps_the_snapshot_open_and_delays_no_stop() {
    let leader = Leader::new(STATE_VERSION, APPLIED);
    let node = Node::start(&Disks::of_lagging_node(STATE_VERSION, APPLIED));
    let fetcher = node.fetcher(&leader);
    let opened = Opened {
        from: LEADER,
        snapshot: peer::OpenedSnapshot::default(),
    };
    // The check never ends. The node stops once the leader has heard from it.
    let check = async {
        leader.was_read.notified().await;
        fetcher.stop.store(true, Ordering::Release);
        std::future::pending::<()>().await;
    };
    let waiting = fetcher.keeping_open::<NodeRuntime, _>(&opened, check);
    let ended = tokio::time::timeout(Duration::from_secs(60), waiting).await;
    assert!(matches!(ended, Ok(Err(FetchError::Stopped))), "{ended:?}");
}
