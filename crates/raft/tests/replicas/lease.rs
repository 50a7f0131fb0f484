//! A leader that no majority answers.

use std::time::{Duration, Instant};

use crate::harness::{Cluster, entry, eventually, publish};
use ticketrail_core::NodeId;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_proposal_without_lease_waits_as_long_as_its_term() {
    let cluster = Cluster::start_with(3, |config| {
        config.election_timeout = ticketrail_raft::ELECTION_TIMEOUT_DEFAULT;
    })
    .await;
    let leader = cluster.leader().await;
    let replica = cluster.replica(leader);
    let term = replica.leadership().borrow().term;
    let still_leads = || {
        let lead = *replica.leadership().borrow();
        lead.is_leader && lead.term == term
    };
    for node in (1..=3).map(NodeId).filter(|node| *node != leader) {
        cluster.wires.cut(node);
    }
    eventually("the lease to end", async || {
        replica.status().quorum_ack_ms_ago.filter(|ago| *ago > 600)
    })
    .await;
    let mut proposal = Box::pin(replica.propose(term, entry(&[publish(1)])));
    // Far longer than any lease: refused now, it would be lost without a word to who waits for it.
    let early = tokio::time::timeout(Duration::from_secs(2), &mut proposal).await;
    assert!(early.is_err() && still_leads(), "{early:?}");
    cluster.wires.heal();
    let late = tokio::time::timeout(Duration::from_secs(60), proposal).await;
    let late = late.expect("an outcome once a majority answers");
    // Another node may have won the election after the healing; else it must be in.
    if late.is_err() {
        eventually("the end of its term", async || {
            (!still_leads()).then_some(())
        })
        .await;
    }
    cluster.agreed().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_proposal_does_not_overtake_one_that_was_refused_before_the_lease_returned() {
    let cluster = Cluster::start_with(3, |config| {
        config.election_timeout = ticketrail_raft::ELECTION_TIMEOUT_DEFAULT;
    })
    .await;
    // A round shows nothing if another node wins an election after the healing.
    for _ in 0..20 {
        cluster.agreed().await;
        let leader = cluster.leader().await;
        let replica = cluster.replica(leader);
        let term = replica.leadership().borrow().term;
        for node in (1..=3).map(NodeId).filter(|node| *node != leader) {
            cluster.wires.cut(node);
        }
        let silence_ms = || replica.status().quorum_ack_ms_ago.unwrap_or(u64::MAX);
        eventually("the lease to end", async || {
            (silence_ms() > 600).then_some(())
        })
        .await;
        // It is not polled, so it has not seen its refusal when the next one comes.
        let first = replica.propose(term, entry(&[publish(1)]));
        cluster.wires.heal();
        eventually("the lease or another term", async || {
            (silence_ms() < 200 || replica.leadership().borrow().term != term).then_some(())
        })
        .await;
        let second = replica.propose(term, entry(&[publish(1)]));
        if let (Ok(first), Ok(second)) = tokio::join!(first, second) {
            return assert!(first.index < second.index);
        }
    }
    panic!("no leader regained its lease");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_with_one_follower_of_four_lets_a_connected_majority_elect_another() {
    let cluster = Cluster::start_with(5, |config| {
        config.election_timeout = Duration::from_secs(1);
    })
    .await;
    cluster.agreed().await;
    let leader = cluster.leader().await;
    let others: Vec<_> = (1..=5).map(NodeId).filter(|id| *id != leader).collect();
    cluster.wires.cut(others[0]);
    cluster.wires.cut_between(leader, others[1]);
    cluster.wires.cut_between(leader, others[2]);

    cluster.insist(&[publish(1)]).await;
    assert_ne!(cluster.leader().await, leader);
    cluster.wires.heal();
    cluster.agreed().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unanswered_heartbeat_does_not_hold_back_the_next() {
    let cluster = Cluster::start_with(3, |config| config.append_timeout_ms = 3_600_000).await;
    cluster.agreed().await;
    let follower = NodeId(cluster.leader().await.0 % 3 + 1);
    cluster.wires.unheard.lock().unwrap().insert(follower);
    let held = Instant::now();
    eventually(
        "a heartbeat long after the first unanswered one",
        async || {
            let silence =
                Duration::from_millis(cluster.replica(follower).status().leader_contact_ms_ago?);
            (held.elapsed() > silence + Duration::from_secs(1)).then_some(())
        },
    )
    .await;
}
