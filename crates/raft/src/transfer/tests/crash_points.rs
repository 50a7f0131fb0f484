//! The node loses power at each operation of its disks.

use std::sync::Arc;

use ticketrail_core::STATE_VERSION;
use ticketrail_storage::sim::StopPoint;

use super::{APPLIED, Disks, Leader, NEXT, Node, PURGED, SNAPSHOT};

#[tokio::test]
async fn a_crash_at_any_step_of_an_install_loses_no_body() {
    let leader = Leader::new(STATE_VERSION, APPLIED);
    // How many crashes left the old state, and how many the new one.
    let mut found = [0, 0];
    // The uncommitted entries end before the snapshot does, or after it.
    for last in [SNAPSHOT - 10, SNAPSHOT + 10] {
        let before = Disks::of_lagging_node(STATE_VERSION, last);
        let points: [fn(u64) -> StopPoint; 2] = [StopPoint::Before, StopPoint::After];
        for (of_log, point) in points.into_iter().flat_map(|at| [(true, at), (false, at)]) {
            for step in 0..u64::MAX {
                let disks = before.fork();
                let mut node = Node::start(&disks);
                let disk = if of_log { &disks.log } else { &disks.snapshots };
                disk.stop_at(point(disk.ops() + step));
                let done = node.catch_up(&leader).await;
                drop(node);
                if !disk.stopped() {
                    assert!(!done.unwrap(), "it has fetched everything");
                    break;
                }
                for seed in [None, Some(step), Some(step + 1_001)] {
                    println!(
                        "log to {last}, {:?} of the log: {of_log}, {seed:?}",
                        point(step)
                    );
                    let is_installed = recover(&disks.fork(), seed, &leader).await;
                    found[usize::from(is_installed)] += 1;
                }
            }
        }
    }
    assert!(found.iter().all(|crashes| *crashes > 100), "{found:?}");
}

/// Starts the node after a crash, and lets it catch up. Returns whether the start found the snapshot's state.
async fn recover(disks: &Disks, seed: Option<u64>, leader: &Arc<Leader>) -> bool {
    disks.crash(seed);
    // The power goes again before this start's purge is durable.
    Node::start(disks).check(leader);
    disks.crash(Some(seed.unwrap_or(0) + 1));
    let mut node = Node::start(disks);
    node.check(leader);
    let is_installed = node.applied() >= SNAPSHOT;
    match is_installed {
        true => node.go_on(leader),
        false => assert!(!node.catch_up(leader).await.unwrap()),
    }
    node.check(leader);
    let dead = node.log.read_body(PURGED + 1);
    assert!(dead.is_err(), "a segment of dead bodies stays");
    drop(node);
    disks.crash(Some(0));
    let node = Node::start(disks);
    assert_eq!(node.applied(), NEXT);
    node.check(leader);
    is_installed
}
