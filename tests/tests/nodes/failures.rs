//! A consumer says why its work failed, and whoever gets the dead letter reads it.

use ticketrail_proto::v1::SettleKind::{Ack, Nack, Reject, Release};
use ticketrail_proto::v1::{self, FailureKind, consume_request, consume_response};

use crate::dead_letters::{redrive, to_queue};
use crate::streams::{Consume, open};
use crate::support::{Cluster, seconds};

fn item(delivery: &v1::Delivery, kind: v1::SettleKind, reason: &str) -> v1::SettleItem {
    v1::SettleItem {
        receipt: delivery.receipt.clone(),
        kind: kind as i32,
        failure_reason: reason.to_owned(),
        ..Default::default()
    }
}

fn range(first: u64, last: u64, kind: v1::SettleKind, reason: &str) -> v1::SettleRange {
    v1::SettleRange {
        first_delivery_id: first,
        last_delivery_id: last,
        kind: kind as i32,
        failure_reason: reason.to_owned(),
        ..Default::default()
    }
}

fn failed(count: u32, kind: FailureKind, reason: &str) -> Option<v1::Failures> {
    Some(v1::Failures {
        count,
        kind: kind as i32,
        reason: reason.to_owned(),
    })
}

fn failures(deliveries: &[v1::Delivery]) -> Vec<Option<v1::Failures>> {
    let failures = deliveries.iter().map(|one| one.failures.clone());
    failures.collect()
}

/// Three nodes with the queue `orders`, which gives up to `late`.
async fn cluster() -> Cluster {
    let cluster = Cluster::start(3).await;
    cluster.queue("late").await;
    let settings = v1::QueueSettings {
        dead_letter: to_queue("late"),
        ..Default::default()
    };
    cluster.queue_with("orders", settings).await;
    cluster
}

/// Receives exactly so many messages.
async fn receive(cluster: &Cluster, place: usize, queue: &str, count: usize) -> Vec<v1::Delivery> {
    let mut found = Vec::new();
    while found.len() < count {
        let request = v1::ReceiveRequest {
            queue: queue.to_owned(),
            max_messages: Some((count - found.len()).min(1_000) as u32),
            wait: seconds(20),
            lease_duration: seconds(600),
            ..Default::default()
        };
        let answer = cluster.consumer(place).receive(request).await.unwrap();
        assert!(!answer.get_ref().deliveries.is_empty(), "after {found:?}");
        found.extend(answer.into_inner().deliveries);
    }
    found
}

async fn settle(cluster: &Cluster, items: Vec<v1::SettleItem>) -> Result<(), String> {
    let request = v1::SettleRequest {
        items,
        ..Default::default()
    };
    let settled = cluster.consumer(1).settle(request).await;
    settled.map(drop).map_err(|why| why.message().to_owned())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reasons_reach_whoever_gets_the_dead_letters() {
    let cluster = cluster().await;
    by_receipt(&cluster).await;
    on_a_stream(&cluster).await;
}

async fn by_receipt(cluster: &Cluster) {
    cluster.publish(0, 0..4).await;
    let got = receive(cluster, 0, "orders", 4).await;
    let wrong = vec![item(&got[0], Reject, ""), item(&got[1], Ack, "well")];
    let refused = settle(cluster, wrong).await.unwrap_err();
    assert!(
        refused.starts_with("`items[1].failure_reason`"),
        "{refused}"
    );

    let long = format!("x{}", "ä".repeat(5_000));
    let reasons = ["no stock", "no stock", &long, ""];
    settle(cluster, vec![item(&got[0], Nack, "busy")])
        .await
        .unwrap();
    let again = receive(cluster, 2, "orders", 1).await;
    assert_eq!(failures(&again), [None], "it is no dead letter");
    let rejected = again.iter().chain(&got[1..]).zip(reasons);
    let rejected = rejected.map(|(delivery, reason)| item(delivery, Reject, reason));
    settle(cluster, rejected.collect()).await.unwrap();
    let letters = receive(cluster, 2, "late", 4).await;
    let expected = [(2, "no stock"), (1, "no stock"), (1, &long[..255]), (1, "")];
    let expected = expected.map(|(count, reason)| failed(count, FailureKind::Rejected, reason));
    assert_eq!(failures(&letters), expected);

    // A letter that is sent back keeps its deaths, but is no dead letter, also when it fails again.
    let mut items: Vec<_> = letters.iter().map(|one| item(one, Ack, "")).collect();
    items[0] = item(&letters[0], Release, "");
    settle(cluster, items).await.unwrap();
    let mut service = cluster.dead_letters(0);
    service.redrive_dead_letters(redrive(None)).await.unwrap();
    for (kind, reason) in [(Nack, "still busy"), (Ack, "")] {
        let back = receive(cluster, 0, "orders", 1).await.remove(0);
        assert_eq!((back.deaths.len(), &back.failures), (1, &None));
        settle(cluster, vec![item(&back, kind, reason)])
            .await
            .unwrap();
    }
}

async fn on_a_stream(cluster: &Cluster) {
    // More different reasons than one command takes.
    const COUNT: u32 = 1_200;
    for first in (0..COUNT).step_by(100) {
        cluster.publish(0, first..first + 100).await;
    }
    let asked = |queue: &str| v1::ConsumeOpen {
        queue: queue.to_owned(),
        lease_duration: seconds(600),
        ..open(COUNT)
    };
    let (mut stream, _) = Consume::open(cluster, 1, asked("orders")).await;
    let got = stream.deliveries(COUNT as usize).await;
    let own = |id| format!("order {id} is unknown");
    let mut ranges = vec![
        range(1, 1, Release, "no failure"),
        range(1, 2, Reject, "both"),
    ];
    ranges.extend((3..=u64::from(COUNT) - 2).map(|id| range(id, id, Reject, &own(id))));
    let [.., first, second] = &got[..] else {
        unreachable!("there are many");
    };
    let items = vec![
        item(first, Ack, "no failure"),
        item(first, Reject, "first"),
        item(second, Reject, "second"),
    ];
    let settlement = v1::ConsumeSettlement { ranges, items };
    let settlement = consume_request::Frame::Settlement(settlement);
    stream.send(settlement).await;
    let consume_response::Frame::Settled(settled) = stream.next().await else {
        panic!("the settlement is not answered");
    };
    let refused = settled.exceptions.iter().map(|exception| {
        let message = &exception.refusal.as_ref().unwrap().message;
        message.split('`').nth(1).unwrap()
    });
    let fields = [
        "settlement.ranges[0].failure_reason",
        "settlement.items[0].failure_reason",
    ];
    assert_eq!(refused.collect::<Vec<_>>(), fields);

    let (mut letters, _) = Consume::open(cluster, 2, asked("late")).await;
    let mut letters = letters.deliveries(COUNT as usize).await;
    letters.sort_by_key(|letter| letter.message_id);
    for (id, letter) in (1..).zip(letters) {
        let reason = match id {
            1 | 2 => "both".to_owned(),
            1_199 => "first".to_owned(),
            1_200 => "second".to_owned(),
            id => own(id),
        };
        assert_eq!(letter.failures, failed(1, FailureKind::Rejected, &reason));
    }
}
