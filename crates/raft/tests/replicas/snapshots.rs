//! Nodes that come back too late for the log, or without their state, or with a wrong one.

use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::harness::{CLUSTER, Cluster, ack, check_bodies, entry, eventually, publish, receive};
use futures::future::join_all;
use ticketrail_core::command::SetVersion;
use ticketrail_core::{Command, NodeId, STATE_VERSION};
use ticketrail_raft::{DIGEST_EVERY, PeerRequest, ReplicaConfig};

/// Everything small, so that a log is soon too short.
pub(crate) fn small(config: &mut ReplicaConfig) {
    config.rejoin_from = (1..=3).map(NodeId).collect();
    config.checkpoint_every = Duration::from_millis(30);
    config.snapshot_bytes = 48 << 10;
    config.log_bytes_kept = 0;
    config.recycle_every = Duration::from_millis(30);
}

/// As `small`, with snapshots that take seconds.
fn slow(config: &mut ReplicaConfig) {
    small(config);
    config.fetch_bytes_per_second = 256 << 10;
    config.snapshot_piece_bytes = 32 << 10;
}

fn follower_of(leader: NodeId) -> NodeId {
    NodeId(leader.0 % 3 + 1)
}

/// Publishes, and consumes a half of it, until the leader's log begins behind `index`.
pub(crate) async fn outgrow(cluster: &Cluster, index: u64) {
    let mut round = 0;
    loop {
        let leader = cluster.leader().await;
        if cluster.replica(leader).status().purged_index > Some(index) && round >= 20 {
            return;
        }
        for _ in 0..5 {
            cluster.insist(&[publish(40)]).await;
        }
        let attempt = format!("{index}-{round}");
        let received = cluster.insist(&[receive(100, &attempt)]).await;
        cluster.insist(&[ack(&received[0])]).await;
        round += 1;
    }
}

async fn away_beyond_the_log(cluster: &mut Cluster) -> NodeId {
    let away = follower_of(cluster.leader().await);
    // Before state version 5 a node keeps none of its bodies.
    let version = STATE_VERSION;
    cluster
        .insist(&[Command::SetVersion(SetVersion { version })])
        .await;
    cluster.insist(&[publish(40)]).await;
    cluster.agreed().await;
    let last = cluster.replica(away).status().last_log_index.unwrap();
    cluster.stop(away).await;
    outgrow(cluster, last).await;
    away
}

/// How many snapshots a node has installed; waits for the first, which is counted a moment after it is
/// in its place.
async fn has_installed(cluster: &Cluster, node: NodeId) -> u64 {
    let counts = cluster.replica(node).transfer_counts();
    eventually("an install", async || {
        Some(counts.installed.load(Ordering::Relaxed)).filter(|installed| *installed > 0)
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_was_away_beyond_the_log_comes_back_by_snapshot() {
    let mut cluster = Cluster::start_with(3, small).await;
    let away = away_beyond_the_log(&mut cluster).await;
    cluster.boot(away).await;
    cluster.agreed().await;
    has_installed(&cluster, away).await;
    assert!(*cluster.nodes[&away].heard.replaced.lock().unwrap() >= 1);
    let counted = check_bodies(cluster.replica(away));
    assert!(counted > 1_000, "{counted} messages");

    // It goes on as any other: restarts, follows, leads, purges.
    cluster.stop(away).await;
    cluster.insist(&[publish(40)]).await;
    cluster.boot(away).await;
    cluster.agreed().await;
    check_bodies(cluster.replica(away));
    eventually("the node leads", async || {
        let leader = cluster.leader().await;
        if leader == away {
            return Some(());
        }
        cluster.replica(leader).transfer_leadership(away).await;
        None
    })
    .await;
    let index = cluster.replica(away).status().last_log_index.unwrap();
    outgrow(&cluster, index).await;
    cluster.agreed().await;
    for node in cluster.nodes.values() {
        check_bodies(&node.replica);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_returns_fetches_only_the_entries_that_it_missed() {
    let mut cluster = Cluster::start_with(3, |config| {
        small(config);
        config.snapshot_piece_bytes = 32 << 10;
    })
    .await;
    // 4 MB, of which the others consume a small part while it is away.
    for _ in 0..200 {
        cluster.insist(&[publish(100)]).await;
    }
    let (had, _) = cluster.agreed().await;
    let away = away_beyond_the_log(&mut cluster).await;
    cluster.boot(away).await;
    let (has, _) = cluster.agreed().await;
    has_installed(&cluster, away).await;
    let counts = cluster.replica(away).transfer_counts();
    let fetched = counts.bytes_received.load(Ordering::Relaxed);
    // No later entry has more than 9 kB. The rest is for the state, and for the piece that is compared.
    let missed = (has - had) * 9_000;
    assert!(fetched < missed + 200_000, "{fetched} bytes for {missed}");
    assert!(check_bodies(cluster.replica(away)) > 20_000);
    cluster.stop(away).await;
    cluster.boot(away).await;
    cluster.agreed().await;
    assert!(check_bodies(cluster.replica(away)) > 20_000);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_that_does_not_fit_waits_for_space_and_holds_nothing_on_the_leader() {
    let mut cluster = Cluster::start_with(3, small).await;
    let away = away_beyond_the_log(&mut cluster).await;
    // Enough for a checkpoint, but not for the bodies.
    let free = Arc::new(AtomicU64::new((16 << 20) + (200 << 10)));
    cluster.free_bytes.insert(away, free.clone());
    cluster.boot(away).await;
    let missing = async || cluster.replica(away).status().missing_space_bytes;
    let missing = eventually("a shortage", missing).await;
    assert!((100 << 10..16 << 20).contains(&missing), "{missing} bytes");
    let counts = cluster.replica(away).transfer_counts();
    let received = counts.bytes_received.load(Ordering::Relaxed);

    // The leader goes on purging its log, and the node does not start over.
    let leader = cluster.replica(cluster.leader().await);
    outgrow(&cluster, leader.status().last_log_index.unwrap()).await;
    assert_eq!(counts.bytes_received.load(Ordering::Relaxed), received);
    assert_eq!(counts.failed.load(Ordering::Relaxed), 1);

    free.store(1 << 30, Ordering::Relaxed);
    cluster.agreed().await;
    has_installed(&cluster, away).await;
    assert_eq!(cluster.replica(away).status().missing_space_bytes, None);
    assert!(check_bodies(cluster.replica(away)) > 1_000);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_the_majority_needs_gives_up_its_space_for_publishes() {
    const FLOOR_BYTES: u64 = 1 << 30;
    let mut cluster = Cluster::start_with(3, small).await;
    let away = away_beyond_the_log(&mut cluster).await;
    // Nothing fits until the node knows the floor.
    let free = Arc::new(AtomicU64::new(16 << 20));
    cluster.free_bytes.insert(away, free.clone());
    cluster.boot(away).await;
    let node = cluster.replica(away);
    node.disk_measured(FLOOR_BYTES, FLOOR_BYTES, false);
    let missing = || node.status().missing_space_bytes;
    eventually("a shortage", async || {
        missing().filter(|bytes| *bytes > FLOOR_BYTES / 2)
    })
    .await;
    free.store(FLOOR_BYTES, Ordering::Relaxed);
    eventually("a wait for the floor alone", async || {
        missing().filter(|bytes| *bytes < FLOOR_BYTES / 2)
    })
    .await;

    let leader = cluster.leader().await;
    cluster.stop(NodeId(6 - leader.0 - away.0)).await;
    let commands = [publish(40)];
    let confirmed =
        tokio::time::timeout(Duration::from_secs(50), cluster.propose(leader, &commands));
    confirmed.await.unwrap();
    assert!(check_bodies(cluster.replica(away)) > 1_000);
}

/// Changes a byte in one message of each publish, wherever that is stored.
fn damage_bodies(folder: &Path) {
    for path in fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
    {
        if path.is_dir() {
            damage_bodies(&path);
        // The node may have removed the file meanwhile.
        } else if let (Ok(bytes), Ok(file)) =
            (fs::read(&path), fs::File::options().write(true).open(&path))
        {
            let places = (0..).zip(bytes.windows(200));
            for (offset, _) in places.filter(|(_, part)| *part == [39; 200]) {
                file.write_all_at(&[0], offset).unwrap();
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_with_damaged_bodies_lets_another_node_send_the_snapshot() {
    let mut cluster = Cluster::start_with(3, small).await;
    let away = away_beyond_the_log(&mut cluster).await;
    cluster.agreed().await;
    let damaged = cluster.leader().await;
    damage_bodies(&cluster.folder(damaged));
    cluster.boot(away).await;
    has_installed(&cluster, away).await;
    assert_ne!(cluster.leader().await, damaged);
    assert!(check_bodies(cluster.replica(away)) > 1_000);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_receiver_or_a_sender_that_stops_in_the_middle_costs_nothing() {
    let mut cluster = Cluster::start_with(3, slow).await;
    let away = away_beyond_the_log(&mut cluster).await;
    for round in 0..3 {
        cluster.boot(away).await;
        let fetching = async || {
            let progress = cluster.replica(away).status().fetching?;
            (progress.bytes_done > 0).then_some(())
        };
        eventually("a fetch", fetching).await;
        if round == 1 {
            let sender = cluster.leader().await;
            cluster.stop(sender).await;
            cluster.boot(sender).await;
        }
        cluster.stop(away).await;
    }
    cluster.boot(away).await;
    cluster.agreed().await;
    check_bodies(cluster.replica(away));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_fetch_that_a_restart_cuts_off_goes_on_where_it_was() {
    let mut cluster = Cluster::start_with(3, slow).await;
    // What waits is more than one file of bodies.
    for _ in 0..100 {
        cluster.insist(&[publish(100)]).await;
    }
    let away = away_beyond_the_log(&mut cluster).await;
    cluster.boot(away).await;
    let parts = |cluster: &Cluster| {
        let found = std::fs::read_dir(cluster.folder(away).join("log")).unwrap();
        let names = found.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        names.filter(|name| name.starts_with("body-part-")).count()
    };
    eventually("a part of it", async || (parts(&cluster) > 0).then_some(())).await;
    cluster.stop(away).await;
    assert!(parts(&cluster) > 0);
    cluster.boot(away).await;
    cluster.agreed().await;
    assert_eq!(has_installed(&cluster, away).await, 1);
    let counts = cluster.replica(away).transfer_counts();
    assert!(counts.resumed.load(Ordering::Relaxed) > 0);
    assert_eq!(parts(&cluster), 0);
    check_bodies(cluster.replica(away));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_broken_line_is_taken_up_where_it_broke() {
    let mut cluster = Cluster::start_with(3, slow).await;
    let away = away_beyond_the_log(&mut cluster).await;
    cluster.boot(away).await;
    eventually("a fetch", async || {
        let progress = cluster.replica(away).status().fetching?;
        (progress.bytes_done > 0).then_some(())
    })
    .await;
    cluster.wires.cut(away);
    eventually("reads to be lost", async || {
        let lost = cluster.wires.reads_lost.load(Ordering::Relaxed);
        (lost >= 3).then_some(())
    })
    .await;
    cluster.wires.heal();
    cluster.agreed().await;
    assert_eq!(has_installed(&cluster, away).await, 1);
    let counts = cluster.replica(away).transfer_counts();
    assert_eq!(counts.failed.load(Ordering::Relaxed), 0);
    check_bodies(cluster.replica(away));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_lost_its_state_but_not_its_log_rejoins() {
    let mut cluster = Cluster::start_with(3, small).await;
    let victim = follower_of(cluster.leader().await);
    outgrow(&cluster, 10).await;
    cluster.agreed().await;
    eventually("its log is purged", async || {
        cluster.replica(victim).status().purged_index
    })
    .await;
    cluster.stop(victim).await;
    for folder in ["checkpoint", "snapshots"] {
        std::fs::remove_dir_all(cluster.folder(victim).join(folder)).unwrap();
    }
    cluster.insist(&[publish(40)]).await;
    cluster.boot(victim).await;
    cluster.agreed().await;
    check_bodies(cluster.replica(victim));
}

/// The second node applies one entry otherwise.
fn second_differs(config: &mut ReplicaConfig) {
    small(config);
    if config.node_id == NodeId(2) {
        config.planted_divergence = Some(DIGEST_EVERY + 500);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_that_differs_stops_and_comes_back_with_the_state_of_the_others() {
    let mut cluster = Cluster::start_with(3, second_differs).await;
    let differs = NodeId(2);
    let mut committed = 0;
    let has_failed = || cluster.replica(differs).failure().borrow().is_some();
    while !has_failed() {
        let leader = cluster.leader().await;
        let replica = cluster.replica(leader);
        let term = replica.leadership().borrow().term;
        let some = (0..100).map(|_| replica.propose(term, entry(&[publish(1)])));
        committed += join_all(some).await.iter().flatten().count() as u64;
        assert!(committed < 20 * DIGEST_EVERY, "it was not found out");
        // One that lagged would get a snapshot over the entry that it is to apply otherwise.
        eventually("it has applied as much, or was found out", async || {
            let leader = cluster.leader().await;
            let applied = |node| cluster.replica(node).status().applied_index;
            (applied(differs) >= applied(leader) || has_failed()).then_some(())
        })
        .await;
    }
    let reason = cluster.replica(differs).failed().await;
    assert!(reason.starts_with("DIVERGED"), "{reason}");
    cluster.stop(differs).await;
    cluster.insist(&[publish(40)]).await;
    cluster.boot(differs).await;
    cluster.agreed().await;
    check_bodies(cluster.replica(differs));
    for node in cluster.nodes.values() {
        assert!(node.replica.failure().borrow().is_none());
    }
    // Nor at the start after that.
    cluster.stop(differs).await;
    cluster.boot(differs).await;
    cluster.agreed().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_offer_of_an_old_leader_and_reads_of_nothing_are_refused() {
    use ticketrail_proto::peer;
    let cluster = Cluster::start_with(3, small).await;
    // All have heard of the leader.
    cluster.agreed().await;
    let leader = cluster.leader().await;
    let follower = follower_of(leader);
    let replica = cluster.replica(follower);
    let header = Some(peer::Header {
        cluster_id: CLUSTER.to_be_bytes().to_vec().into(),
        sender_node_id: leader.0,
        target_node_id: follower.0,
        ..Default::default()
    });
    let offer = |term, committed| {
        PeerRequest::OfferSnapshot(peer::OfferSnapshotRequest {
            is_stalled: false,
            leader_address: String::new(),
            absences: Vec::new(),
            header: header.clone(),
            vote: Some(peer::Vote {
                term,
                node_id: leader.0,
                committed,
            }),
            last_log_id: Some(peer::LogId {
                term: 0,
                index: 1_000_000,
            }),
        })
    };
    let answer = replica.handle(offer(0, true)).await.unwrap();
    let ticketrail_raft::PeerResponse::OfferSnapshot(answer) = answer else {
        panic!("{answer:?}")
    };
    assert_eq!(answer.outcome(), peer::OfferOutcome::HigherVote);
    assert!(answer.vote.unwrap().term > 0);
    assert!(replica.handle(offer(9, false)).await.is_err());
    let read = PeerRequest::ReadSnapshot(peer::ReadSnapshotRequest {
        header: header.clone(),
        snapshot_id: 7,
        place: Some(peer::read_snapshot_request::Place::FileOffset(0)),
    });
    let answer = replica.handle(read).await.unwrap();
    let gone = format!("{answer:?}");
    assert!(gone.contains("SNAPSHOT_GONE"), "{gone}");
    let open = PeerRequest::OpenSnapshot(peer::OpenSnapshotRequest {
        header,
        last_index_min: 1_000_000,
        last_kept: 0,
    });
    let answer = replica.handle(open).await.unwrap();
    let behind = format!("{answer:?}");
    assert!(behind.contains("SNAPSHOT_BEHIND"), "{behind}");
}
