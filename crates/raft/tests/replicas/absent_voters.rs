//! Machines restart while a voter is away.

use std::fs;
use std::process::Command;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ticketrail_core::NodeId;
use ticketrail_proto::peer::Acknowledged;
use ticketrail_raft::{ELECTION_TIMEOUT_DEFAULT, Past};

use crate::harness::{Cluster, check_bodies, eventually, publish};
use crate::snapshots::{outgrow, small};

const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);
const THREE: NodeId = NodeId(3);

async fn start(count: u64) -> Cluster {
    let cluster = Cluster::start_with(count, |config| {
        small(config);
        config.election_timeout = ELECTION_TIMEOUT_DEFAULT;
    })
    .await;
    cluster.insist(&[publish(3)]).await;
    cluster.agreed().await;
    cluster
}

fn rebooted_on(day: u64) -> Past {
    Past {
        doubt: Some("its machine has restarted"),
        started_at: Duration::from_secs(day * 86_400),
        wait_max: Some(Duration::from_millis(100)),
        ..Past::default()
    }
}

/// Stops a node, and gives what the server would keep for its next process.
async fn stop(cluster: &mut Cluster, id: NodeId) -> Past {
    let past = Past {
        acknowledged: cluster.replica(id).acknowledged(),
        absences: cluster.replica(id).absences(),
        ..Past::default()
    };
    cluster.stop(id).await;
    past
}

async fn all_warn_of(cluster: &Cluster, away: &[NodeId]) {
    eventually("the same warning on all nodes", async || {
        let mut nodes = cluster.nodes.values();
        nodes
            .all(|node| node.replica.status().went_on_without == away)
            .then_some(())
    })
    .await;
}

async fn failure_of(cluster: &Cluster, id: NodeId) -> String {
    eventually("a failure", async || {
        cluster.replica(id).failure().borrow().clone()
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_majority_goes_on_after_a_power_cut_and_warns_until_the_others_are_back() {
    let mut cluster = start(5).await;
    let (messages, late) = (check_bodies(cluster.replica(ONE)), [NodeId(4), NodeId(5)]);
    for id in 1..=5 {
        cluster.stop(NodeId(id)).await;
    }
    for id in [ONE, TWO, THREE] {
        cluster.boot_with(id, rebooted_on(1)).await;
    }
    all_warn_of(&cluster, &late).await;
    let (last, _) = cluster.agreed().await;
    assert_eq!(check_bodies(cluster.replica(ONE)), messages);
    // One returns by the log, and one by a snapshot.
    cluster.boot_with(late[0], rebooted_on(2)).await;
    all_warn_of(&cluster, &late[1..]).await;
    outgrow(&cluster, last).await;
    cluster.boot_with(late[1], rebooted_on(2)).await;
    all_warn_of(&cluster, &[]).await;
    cluster.agreed().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_wait_has_no_end_with_the_strict_rule_with_catch_up_or_on_a_disk_known_to_be_old() {
    let mut cluster = start(3).await;
    let status = cluster.replica(TWO).status();
    let had = Acknowledged {
        node_id: 2,
        term: status.term + 100,
        index: 1_000,
        committed_index: 1_000,
    };
    let old = Past {
        acknowledged: vec![had],
        ..rebooted_on(1)
    };
    cluster.stop(ONE).await;
    for past in [
        Past {
            wait_max: None,
            ..rebooted_on(1)
        },
        Past {
            catch_up: true,
            ..rebooted_on(1)
        },
        Past {
            catch_up: true,
            trust_disk: true,
            ..old.clone()
        },
    ] {
        cluster.stop(TWO).await;
        cluster.boot_with(TWO, past).await;
        let calls = || cluster.wires.calls_lost.load(Ordering::Relaxed);
        let before = calls();
        eventually(
            "many questions to node 1, and the reason on node 3",
            async || {
                assert!(!cluster.replica(TWO).is_disk_verified());
                let (node, why) = cluster.replica(THREE).status().peer_disk_doubt?;
                (calls() > before + 20 && node == TWO && why.contains("if recovery is impossible"))
                    .then_some(())
            },
        )
        .await;
    }
    cluster.stop(TWO).await;
    cluster.boot_with(TWO, old).await;
    assert!(failure_of(&cluster, TWO).await.starts_with("OLD_DISK"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_that_returns_with_more_stops_and_keeps_it_even_after_the_others_purged_their_logs()
{
    let mut cluster = start(3).await;
    let three = stop(&mut cluster, THREE).await;
    cluster.stop(TWO).await;
    let (disk, snapshot) = (
        cluster.folder(TWO),
        cluster.folder(TWO).with_extension("old"),
    );
    let copied = Command::new("cp")
        .arg("-a")
        .args([&disk, &snapshot])
        .status();
    assert!(copied.unwrap().success());
    // What the snapshot lacks begins with the end of a wait, too.
    cluster.boot_with(TWO, rebooted_on(1)).await;
    cluster.insist(&[publish(7)]).await;
    cluster.agreed().await;
    cluster.stop(TWO).await;
    let messages = check_bodies(cluster.replica(ONE));
    let last = cluster.replica(ONE).status().last_log_index;
    let mut one = stop(&mut cluster, ONE).await;

    fs::remove_dir_all(&disk).unwrap();
    fs::rename(snapshot, disk).unwrap();
    cluster.boot_with(TWO, rebooted_on(2)).await;
    cluster.boot_with(THREE, three).await;
    all_warn_of(&cluster, &[ONE]).await;
    for is_purged in [false, true] {
        if is_purged {
            outgrow(&cluster, last.unwrap()).await;
            let pasts = [
                (TWO, stop(&mut cluster, TWO).await),
                (THREE, stop(&mut cluster, THREE).await),
            ];
            for (id, past) in pasts {
                cluster.boot_with(id, past).await;
            }
        }
        cluster.boot_with(ONE, one).await;
        assert!(failure_of(&cluster, ONE).await.starts_with("FORKED"));
        cluster.insist(&[publish(1)]).await;
        assert_eq!(check_bodies(cluster.replica(ONE)), messages);
        one = stop(&mut cluster, ONE).await;
        assert!(
            cluster
                .nodes
                .values()
                .all(|node| node.replica.failure().borrow().is_none())
        );
    }
}
