//! Many callers on each node, who publish, receive and acknowledge one message at a time. From state version 4 on, the log merges
//! such calls into one command, which an older node cannot decode.
//!
//! They use the generated stubs: the client library would take them all to the leader, and no follower would forward their calls.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use ticketrail_proto::v1::{PublishRequest, ReceiveRequest, SettleKind, SettleOutcome};
use ticketrail_tests::cluster::consumer::{body, settle};
use ticketrail_tests::cluster::producer::{batch, item};
use ticketrail_tests::cluster::{Clients, Cluster, duration, millis, secs, within};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep, timeout};
use tonic::Status;

const QUEUE: &str = "small jobs";
const CALLERS_PER_NODE: usize = 8;
/// All callers begin their rounds on one beat, so their calls meet in the log without taking the whole machine.
const BEAT: Duration = millis(200);
/// Outlasts the restart of a node.
const PATIENCE: Duration = secs(90);

#[derive(Default)]
struct Seen {
    confirmed: BTreeSet<Bytes>,
    received: BTreeSet<Bytes>,
}

/// By default there are no callers, and nothing is checked.
#[derive(Default)]
pub(super) struct SmallCalls {
    seen: Arc<Mutex<Seen>>,
    /// The rounds that each caller has completed. A caller ends when its receiver is dropped.
    rounds: Vec<watch::Receiver<u64>>,
    callers: JoinSet<()>,
}

impl SmallCalls {
    pub(super) async fn start(cluster: &Cluster) -> Self {
        // No lease ends during the test, so every second delivery is a fault.
        cluster.queue(QUEUE).lease(secs(3_600)).create().await;
        let (mut calls, start) = (Self::default(), Instant::now());
        for (caller, id) in cluster
            .ids()
            .repeat(CALLERS_PER_NODE)
            .into_iter()
            .enumerate()
        {
            let (node, seen) = (cluster.on(id), Arc::clone(&calls.seen));
            let (done, rounds) = watch::channel(0_u64);
            calls.rounds.push(rounds);
            calls.callers.spawn(async move {
                let mut beat = interval_at(start, BEAT);
                beat.set_missed_tick_behavior(MissedTickBehavior::Skip);
                while !done.is_closed() {
                    beat.tick().await;
                    let number = *done.borrow();
                    round(&node, format!("job-{id}-{caller}-{number}"), &seen).await;
                    done.send_replace(number + 1);
                }
            });
        }
        calls
    }

    /// Waits until every caller on every node has completed three more rounds.
    pub(super) async fn flow(&mut self, when: &str) {
        let goals: Vec<u64> = self.rounds.iter().map(|one| *one.borrow() + 3).collect();
        for (rounds, goal) in self.rounds.iter_mut().zip(goals) {
            let reached = timeout(PATIENCE, rounds.wait_for(|now| *now >= goal)).await;
            assert!(matches!(reached, Ok(Ok(_))), "small calls fail {when}");
        }
    }

    /// Ends the callers, and checks that nothing was lost or doubled.
    pub(super) async fn finish(mut self, cluster: &Cluster) {
        if self.callers.is_empty() {
            return;
        }
        self.rounds.clear();
        timeout(PATIENCE, self.callers.join_all()).await.unwrap();
        let stats = cluster.stats(QUEUE).await;
        let seen = self.seen.lock().unwrap();
        assert_eq!(&seen.confirmed ^ &seen.received, BTreeSet::new());
        let count = seen.confirmed.len() as u64;
        assert_eq!((stats.published, stats.acknowledged), (count, count));
    }
}

/// Publishes a message and works on anybody's. So no backlog grows, and there is a message for every receive.
async fn round(node: &Clients, name: String, seen: &Mutex<Seen>) {
    let publish = &PublishRequest {
        request_id: name.clone(),
        ..batch(vec![item(QUEUE, name.clone())])
    };
    answered(|| async move {
        let mut publisher = node.publisher.clone();
        publisher.publish(within(secs(30), publish.clone())).await
    })
    .await;
    seen.lock().unwrap().confirmed.insert(name.clone().into());

    let receive = &ReceiveRequest {
        queue: QUEUE.to_owned(),
        max_messages: Some(1),
        wait: Some(duration(secs(5))),
        receive_attempt_id: name,
        ..ReceiveRequest::default()
    };
    let delivery = answered(|| async move {
        let mut consumer = node.consumer.clone();
        let answer = consumer.receive(within(secs(30), receive.clone())).await?;
        // A node that stops may end the wait early.
        let delivery = answer.into_inner().deliveries.pop();
        delivery.ok_or_else(|| Status::not_found("a confirmed message is missing"))
    })
    .await;
    let is_new = seen.lock().unwrap().received.insert(body(&delivery));
    assert!(is_new && delivery.delivery_count == 1, "{delivery:?}");

    let receipts = [delivery.receipt];
    let outcomes = answered(|| settle(node, QUEUE, &receipts, SettleKind::Ack)).await;
    let done = [SettleOutcome::Ok, SettleOutcome::AlreadySettled];
    assert!(done.contains(&outcomes[0]), "{outcomes:?}");
}

/// Repeats a call until its node is back, which the ids in the requests make safe.
async fn answered<T, F: Future<Output = Result<T, Status>>>(call: impl Fn() -> F) -> T {
    let deadline = Instant::now() + PATIENCE;
    loop {
        match call().await {
            Ok(answer) => return answer,
            Err(status) => assert!(Instant::now() < deadline, "{status:?}"),
        }
        sleep(BEAT).await;
    }
}
