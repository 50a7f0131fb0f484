//! The writer of a stream and the readers of its groups. They go on at another node when theirs is killed.
//!
//! The body of each message is its offset, repeated. So a gap, a second copy or a wrong body shows wherever it is read.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use ticketrail_proto::v1::consume_response::Frame;
use ticketrail_proto::v1::{
    ConsumeOpen, Delivery, Group, MessageState, QueueSettings, ReceiveRequest, RetryBackoff,
    SettleKind,
};
use ticketrail_tests::cluster::consumer::{body, open, range, settle};
use ticketrail_tests::cluster::producer::{item, publish};
use ticketrail_tests::cluster::streams::EARLIEST;
use ticketrail_tests::cluster::users::clients;
use ticketrail_tests::cluster::{
    Clients, Cluster, Consumer, NodeId, Producer, Refused, duration, invites_retry, millis, secs,
    within,
};
use tokio::time::sleep;
use tonic::Status;

pub(super) const STREAM: &str = "events";

fn assert_body(offset: u64, body: &[u8]) {
    let is_right = !body.is_empty() && body.chunks(8).all(|part| part == offset.to_le_bytes());
    assert!(
        is_right,
        "offset {offset}: {:?}",
        &body[..body.len().min(16)]
    );
}

/// Asserts that a node reads exactly the offsets before `end`, each with its body, and that their times never go back.
pub(super) async fn assert_whole(cluster: &Cluster, node: NodeId, end: u64) {
    let (mut next, mut last_time) = (0, (0, 0));
    let reading = cluster.read_stream(node, STREAM, |kept| {
        assert_eq!((kept.offset, kept.state()), (next, MessageState::Kept));
        let time = kept.published_at.map(|at| (at.seconds, at.nanos)).unwrap();
        assert!(time >= last_time, "the time of offset {next} goes back");
        assert_body(next, &kept.message.unwrap().body);
        (next, last_time) = (next + 1, time);
    });
    reading.await;
    assert_eq!(next, end, "node {node}");
}

/// Takes up to `max` messages for a group.
pub(super) async fn receive(
    node: &Clients,
    group: &str,
    max: u32,
) -> Result<Vec<Delivery>, Status> {
    let request = ReceiveRequest {
        queue: STREAM.to_owned(),
        group: group.to_owned(),
        max_messages: Some(max),
        wait: Some(duration(secs(1))),
        ..ReceiveRequest::default()
    };
    let mut consumer = node.consumer.clone();
    let answer = consumer.receive(within(secs(10), request)).await?;
    let deliveries = answer.into_inner().deliveries;
    for delivery in &deliveries {
        assert_body(delivery.offset, &body(delivery));
    }
    Ok(deliveries)
}

pub(super) fn receipts(deliveries: &[Delivery]) -> Vec<Bytes> {
    deliveries.iter().map(|one| one.receipt.clone()).collect()
}

/// The only publisher of the stream.
pub(super) struct Writer {
    nodes: Vec<Clients>,
    producer: Producer,
}

impl Writer {
    pub(super) async fn open(cluster: &Cluster) -> Self {
        Self {
            producer: Producer::open(cluster, "writer").await,
            nodes: clients(cluster, cluster.leader().await),
        }
    }

    /// The offset of its next message. Sequences begin at 1.
    pub(super) fn end(&self) -> u64 {
        self.producer.next - 1
    }

    /// Publishes one batch, until it is confirmed.
    pub(super) async fn write(&mut self, count: u64, body_bytes: usize) {
        let offsets = self.end()..self.end() + count;
        let items = offsets.map(|offset| item(STREAM, offset.to_le_bytes().repeat(body_bytes / 8)));
        publish(&self.nodes, &self.producer.batch(items.collect())).await;
    }

    /// Publishes up to 1,000 messages a second while `other` runs.
    pub(super) async fn write_beside<T>(&mut self, other: impl Future<Output = T>) -> T {
        let has_ended = Cell::new(false);
        let other = async {
            let result = other.await;
            has_ended.set(true);
            result
        };
        let writing = async {
            while !has_ended.get() {
                self.write(10, 64).await;
                sleep(millis(10)).await;
            }
        };
        tokio::join!(other, writing).0
    }
}

/// The consumers of one group, and the offsets that they got.
pub(super) struct Readers<'a> {
    cluster: &'a Cluster,
    pub(super) group: &'static str,
    pub(super) got: RefCell<BTreeSet<u64>>,
    /// The time that they take for each batch.
    pub(super) pause: Cell<Duration>,
}

impl<'a> Readers<'a> {
    /// Of a new group at the beginning. It gives up on nothing, and what a kill took from it comes back soon.
    pub(super) async fn create(cluster: &'a Cluster, group: &'static str, pause: Duration) -> Self {
        let settings = QueueSettings {
            lease_duration: Some(duration(secs(3))),
            max_deliveries: Some(0),
            retry_backoff: Some(RetryBackoff {
                base: Some(duration(millis(10))),
                factor: Some(1.0),
                ..RetryBackoff::default()
            }),
            ..QueueSettings::default()
        };
        let creating = cluster.create_group_with(STREAM, group, EARLIEST, settings);
        creating.await;
        Self {
            cluster,
            group,
            got: RefCell::default(),
            pause: Cell::new(pause),
        }
    }

    /// Consumes with Consume, for ever.
    pub(super) async fn consume(&self, first: NodeId, prefetch: u32) {
        self.go_on(first, async |node| {
            let open = ConsumeOpen {
                group: self.group.to_owned(),
                prefetch: Some(prefetch),
                ..open(STREAM)
            };
            let mut consumer = Consumer::open(node, open).await?;
            while let Some(frame) = consumer.frame().await? {
                if let Frame::Deliveries(frame) = frame {
                    self.handle(&frame.deliveries).await;
                    let ids = frame.deliveries.iter().map(|one| one.delivery_id);
                    let acks = ids.map(|id| range(id, id, SettleKind::Ack));
                    consumer.settle(acks.collect()).await?;
                }
            }
            Ok(())
        })
        .await;
    }

    /// Consumes with Receive, for ever.
    pub(super) async fn poll(&self, first: NodeId, max: u32) {
        self.go_on(first, async |node| {
            loop {
                let deliveries = receive(node, self.group, max).await?;
                if !deliveries.is_empty() {
                    self.handle(&deliveries).await;
                    settle(node, STREAM, &receipts(&deliveries), SettleKind::Ack).await?;
                }
            }
        })
        .await;
    }

    async fn go_on(&self, first: NodeId, work: impl AsyncFn(&Clients) -> Result<(), Status>) {
        for node in clients(self.cluster, first).iter().cycle() {
            if let Err(status) = work(node).await {
                assert!(invites_retry(&status), "{}", Refused::from(&status));
            }
            sleep(millis(20)).await;
        }
    }

    async fn handle(&self, deliveries: &[Delivery]) {
        for delivery in deliveries {
            assert_body(delivery.offset, &body(delivery));
            self.got.borrow_mut().insert(delivery.offset);
        }
        sleep(self.pause.get()).await;
    }

    /// Waits until the group is done with more than it is now.
    pub(super) async fn advances(&self) -> Group {
        let acknowledged = |group: &Group| group.stats.unwrap().acknowledged;
        let before = acknowledged(&self.cluster.group(STREAM, self.group).await);
        let what = format!("`{}` to advance", self.group);
        let has_more = |group: &Group| acknowledged(group) > before;
        let cluster = self.cluster;
        cluster
            .group_when(STREAM, self.group, &what, has_more)
            .await
    }

    /// Waits until the group has no lag. Asserts that it got each message, and has acknowledged each once and each replayed one again.
    pub(super) async fn finish(&self, end: u64, replayed: u64) {
        self.pause.set(Duration::ZERO);
        let what = format!("`{}` to have no lag", self.group);
        let is_done = |group: &Group| group.lag == 0;
        let cluster = self.cluster;
        let group = cluster.group_when(STREAM, self.group, &what, is_done).await;
        assert_eq!((group.oldest_pending_offset, group.next_offset), (end, end));
        let stats = group.stats.unwrap();
        let counts = (stats.published, stats.replayed, stats.acknowledged);
        assert_eq!(counts, (end, replayed, end + replayed), "{group:?}");
        let got = self.got.borrow();
        let missed = (0..end).find(|offset| !got.contains(offset));
        assert_eq!((missed, got.len() as u64), (None, end), "{}", self.group);
    }
}
