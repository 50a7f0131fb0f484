//! The streams of a client: how they go on, move to another node, and end.

use std::mem;

use crate::support::{Cluster, PATIENCE, bodies, item};
use ticketrail_proto::v1::consumer_service_client::ConsumerServiceClient;
use ticketrail_proto::v1::publisher_service_client::PublisherServiceClient;
use ticketrail_proto::v1::{
    self, consume_request, consume_response, publish_stream_request, publish_stream_response,
};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;
use tonic::{Status, Streaming};

pub(crate) struct Consume {
    pub(crate) frames: mpsc::Sender<v1::ConsumeRequest>,
    pub(crate) answers: Streaming<v1::ConsumeResponse>,
    /// Came before the answer of the settlement that freed the credit for them, as they may.
    early: Vec<v1::Delivery>,
}

impl Consume {
    pub(crate) async fn open(
        cluster: &Cluster,
        place: usize,
        open: v1::ConsumeOpen,
    ) -> (Self, v1::ConsumeOpened) {
        Self::open_on(cluster.channel(place), open).await.unwrap()
    }

    /// The same on a connection of the test's choice, where it may be refused.
    pub(crate) async fn open_on(
        channel: Channel,
        open: v1::ConsumeOpen,
    ) -> Result<(Self, v1::ConsumeOpened), Status> {
        let (frames, requests) = mpsc::channel(16);
        let open = v1::ConsumeRequest {
            frame: Some(consume_request::Frame::Open(open)),
        };
        frames.send(open).await.unwrap();
        let mut client = ConsumerServiceClient::new(channel);
        let answers = client.consume(ReceiverStream::new(requests)).await?;
        let mut consume = Self {
            frames,
            answers: answers.into_inner(),
            early: Vec::new(),
        };
        let first = timeout(PATIENCE, consume.answers.message()).await;
        match first.unwrap()?.and_then(|first| first.frame) {
            Some(consume_response::Frame::Opened(opened)) => Ok((consume, opened)),
            other => panic!("not opened but {other:?}"),
        }
    }

    pub(crate) async fn send(&self, frame: consume_request::Frame) {
        self.frames
            .send(v1::ConsumeRequest { frame: Some(frame) })
            .await
            .unwrap();
    }

    /// Closes this side; the node ends the stream well.
    pub(crate) async fn close(mut self) {
        drop(self.frames);
        let end = timeout(PATIENCE, self.answers.message()).await.unwrap();
        assert!(end.unwrap().is_none());
    }

    pub(crate) async fn next(&mut self) -> consume_response::Frame {
        let frame = timeout(PATIENCE, self.answers.message())
            .await
            .expect("a frame in time");
        frame.unwrap().expect("the stream goes on").frame.unwrap()
    }

    pub(crate) async fn deliveries(&mut self, count: usize) -> Vec<v1::Delivery> {
        let mut found = mem::take(&mut self.early);
        while found.len() < count {
            match self.next().await {
                consume_response::Frame::Deliveries(frame) => found.extend(frame.deliveries),
                other => panic!("not deliveries but {other:?}"),
            }
        }
        found
    }

    pub(crate) async fn settle(
        &mut self,
        first: u64,
        last: u64,
        kind: v1::SettleKind,
    ) -> v1::ConsumeSettled {
        let range = v1::SettleRange {
            first_delivery_id: first,
            last_delivery_id: last,
            kind: kind as i32,
            ..Default::default()
        };
        let settlement = v1::ConsumeSettlement {
            ranges: vec![range],
            items: vec![],
        };
        self.settled(settlement).await
    }

    /// Settles by a receipt.
    pub(crate) async fn settle_item(&mut self, item: v1::SettleItem) -> v1::ConsumeSettled {
        let settlement = v1::ConsumeSettlement {
            ranges: vec![],
            items: vec![item],
        };
        self.settled(settlement).await
    }

    async fn settled(&mut self, settlement: v1::ConsumeSettlement) -> v1::ConsumeSettled {
        self.send(consume_request::Frame::Settlement(settlement))
            .await;
        loop {
            match self.next().await {
                consume_response::Frame::Settled(settled) => return settled,
                consume_response::Frame::Deliveries(frame) => self.early.extend(frame.deliveries),
                other => panic!("not settled but {other:?}"),
            }
        }
    }
}

pub(crate) fn open(prefetch: u32) -> v1::ConsumeOpen {
    v1::ConsumeOpen {
        queue: "orders".to_owned(),
        prefetch: Some(prefetch),
        ..Default::default()
    }
}

pub(crate) struct Publish {
    pub(crate) frames: mpsc::Sender<v1::PublishStreamRequest>,
    pub(crate) answers: Streaming<v1::PublishStreamResponse>,
}

impl Publish {
    pub(crate) async fn open(
        cluster: &Cluster,
        place: usize,
        open: v1::PublishOpen,
    ) -> (Self, v1::PublishOpened) {
        Self::open_on(cluster.channel(place), open).await.unwrap()
    }

    /// The same on a connection of the test's choice, where it may be refused.
    pub(crate) async fn open_on(
        channel: Channel,
        open: v1::PublishOpen,
    ) -> Result<(Self, v1::PublishOpened), Status> {
        let (frames, requests) = mpsc::channel(64);
        let publish = Self::send_to(&frames, publish_stream_request::Frame::Open(open));
        publish.await;
        let mut client = PublisherServiceClient::new(channel);
        let answers = client.publish_stream(ReceiverStream::new(requests));
        let mut publish = Self {
            frames,
            answers: answers.await?.into_inner(),
        };
        let first = timeout(PATIENCE, publish.answers.message()).await;
        match first.unwrap()?.and_then(|first| first.frame) {
            Some(publish_stream_response::Frame::Opened(opened)) => Ok((publish, opened)),
            other => panic!("not opened but {other:?}"),
        }
    }

    async fn send_to(
        frames: &mpsc::Sender<v1::PublishStreamRequest>,
        frame: publish_stream_request::Frame,
    ) {
        frames
            .send(v1::PublishStreamRequest { frame: Some(frame) })
            .await
            .unwrap();
    }

    pub(crate) async fn batch(&self, first_sequence: u64, bodies: std::ops::Range<u32>) {
        let items = bodies
            .map(|body| item("orders", body.to_string()))
            .collect();
        self.items(first_sequence, items).await;
    }

    pub(crate) async fn items(&self, first_sequence: u64, items: Vec<v1::PublishItem>) {
        let batch = v1::PublishBatch {
            first_sequence,
            items,
        };
        Self::send_to(&self.frames, publish_stream_request::Frame::Batch(batch)).await;
    }

    pub(crate) async fn next(&mut self) -> publish_stream_response::Frame {
        let frame = timeout(PATIENCE, self.answers.message())
            .await
            .expect("a frame in time");
        frame.unwrap().expect("the stream goes on").frame.unwrap()
    }

    /// Confirms until all up to `sequence` are told.
    pub(crate) async fn confirms(&mut self, sequence: u64) -> Vec<v1::PublishConfirm> {
        let mut confirms: Vec<v1::PublishConfirm> = Vec::new();
        while confirms
            .last()
            .is_none_or(|last| last.through_sequence < sequence)
        {
            match self.next().await {
                publish_stream_response::Frame::Confirm(confirm) => confirms.push(confirm),
                other => panic!("not a confirm but {other:?}"),
            }
        }
        confirms
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stream_on_each_node_gets_and_settles_messages() {
    let cluster = Cluster::start(3).await;
    cluster.queue("orders").await;
    for place in 0..3 {
        let (mut consume, opened) = Consume::open(&cluster, place, open(10)).await;
        assert_eq!((opened.prefetch, opened.resumed), (10, false));
        cluster.publish((place + 1) % 3, 0..10).await;
        let deliveries = consume.deliveries(10).await;
        assert_eq!(
            bodies(&deliveries),
            (0..10).map(|n| n.to_string()).collect::<Vec<_>>()
        );
        let ids: Vec<_> = deliveries
            .iter()
            .map(|delivery| delivery.delivery_id)
            .collect();
        assert_eq!(ids, (1..=10).collect::<Vec<_>>());
        assert!(
            deliveries
                .iter()
                .all(|delivery| delivery.routing_key == "orders")
        );
        let settled = consume.settle(1, 10, v1::SettleKind::Ack).await;
        assert_eq!(
            (settled.through_settlement, settled.exceptions.len()),
            (1, 0)
        );
        let again = consume.settle(3, 4, v1::SettleKind::Ack).await;
        let exception = &again.exceptions[0];
        assert_eq!(
            (exception.first_delivery_id, exception.last_delivery_id),
            (3, 4)
        );
        assert_eq!(exception.outcome(), v1::SettleOutcome::AlreadySettled);
        consume.close().await;
    }
    let stats = cluster.stats(0, "orders").await;
    assert_eq!(
        (stats.acknowledged, stats.in_flight, stats.ready),
        (30, 0, 0)
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_session_moves_to_another_node_with_its_leases() {
    let cluster = Cluster::start(3).await;
    cluster.queue("orders").await;
    cluster.publish(0, 0..3).await;
    let (mut first, opened) = Consume::open(&cluster, 1, open(2)).await;
    let held = first.deliveries(2).await;
    let come_back = v1::ConsumeOpen {
        session_id: opened.session_id.clone(),
        ..open(2)
    };
    let (mut second, resumed) = Consume::open(&cluster, 2, come_back).await;
    assert!(resumed.resumed);
    assert_eq!(resumed.session_id, opened.session_id);
    let again = second.deliveries(2).await;
    assert_eq!(bodies(&again), bodies(&held));
    assert!(
        again
            .iter()
            .all(|delivery| delivery.redelivered_to_session && delivery.delivery_count == 1)
    );
    match first.next().await {
        consume_response::Frame::Cancelled(cancelled) => {
            assert_eq!(cancelled.refusal.unwrap().reason, "SESSION_MOVED");
        }
        other => panic!("not cancelled but {other:?}"),
    }
    let settled = second.settle(1, 2, v1::SettleKind::Ack).await;
    assert!(settled.exceptions.is_empty());
    assert_eq!(bodies(&second.deliveries(1).await), ["2"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn draining_stops_deliveries_and_releases() {
    let cluster = Cluster::start(1).await;
    cluster.queue("orders").await;
    cluster.publish(0, 0..5).await;
    let (mut consume, _) = Consume::open(&cluster, 0, open(3)).await;
    assert_eq!(consume.deliveries(3).await.len(), 3);
    let drain = v1::ConsumeDrain {
        release_unsettled: true,
    };
    consume.send(consume_request::Frame::Drain(drain)).await;
    match consume.next().await {
        consume_response::Frame::Drained(drained) => assert_eq!(drained.released, 3),
        other => panic!("not drained but {other:?}"),
    }
    let stats = cluster.stats(0, "orders").await;
    assert_eq!((stats.ready, stats.in_flight), (5, 0));

    let (mut consume, _) = Consume::open(&cluster, 0, open(3)).await;
    assert!(
        consume
            .deliveries(3)
            .await
            .iter()
            .all(|delivery| delivery.delivery_count == 1)
    );
    consume
        .send(consume_request::Frame::Drain(v1::ConsumeDrain::default()))
        .await;
    match consume.next().await {
        consume_response::Frame::Drained(drained) => assert_eq!(drained.released, 0),
        other => panic!("not drained but {other:?}"),
    }
    let settled = consume.settle(1, 3, v1::SettleKind::Ack).await;
    assert!(settled.exceptions.is_empty());
    consume.close().await;
    let stats = cluster.stats(0, "orders").await;
    assert_eq!((stats.ready, stats.acknowledged), (2, 3));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_release_does_not_overtake_an_earlier_credit_or_drain() {
    let cluster = Cluster::start(1).await;
    cluster.queue("orders").await;
    cluster.publish(0, 0..3).await;
    let (mut consume, _) = Consume::open(&cluster, 0, open(3)).await;
    assert_eq!(consume.deliveries(3).await.len(), 3);
    let credit = |prefetch| {
        consume_request::Frame::Credit(v1::ConsumeCredit {
            prefetch,
            prefetch_bytes: None,
        })
    };

    // Credits are committed one by one, so the last one is still waiting when the release comes.
    for prefetch in (1..=10).rev() {
        consume.send(credit(prefetch)).await;
    }
    consume.settle(1, 3, v1::SettleKind::Release).await;
    let stats = cluster.stats(0, "orders").await;
    assert_eq!((stats.ready, stats.in_flight), (2, 1));
    assert_eq!(bodies(&consume.deliveries(1).await), ["0"]);

    for _ in 0..10 {
        consume.send(credit(1)).await;
    }
    let drain = consume_request::Frame::Drain(v1::ConsumeDrain::default());
    consume.send(drain).await;
    let release = v1::SettleRange {
        first_delivery_id: 4,
        last_delivery_id: 4,
        kind: v1::SettleKind::Release as i32,
        ..Default::default()
    };
    let release = consume_request::Frame::Settlement(v1::ConsumeSettlement {
        ranges: vec![release],
        items: vec![],
    });
    consume.send(release).await;
    // One of each, in either order.
    for _ in 0..2 {
        match consume.next().await {
            consume_response::Frame::Drained(_) | consume_response::Frame::Settled(_) => {}
            other => panic!("not drained or settled but {other:?}"),
        }
    }
    let stats = cluster.stats(0, "orders").await;
    assert_eq!((stats.ready, stats.in_flight), (3, 0));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_takes_at_most_once_acknowledges_by_taking() {
    let cluster = Cluster::start(1).await;
    cluster.queue("orders").await;
    cluster.publish(0, 0..5).await;
    let asked = v1::ConsumeOpen {
        auto_ack: true,
        ..open(3)
    };
    let (mut consume, _) = Consume::open(&cluster, 0, asked).await;
    // It may close its side and read on.
    let Consume { frames, .. } = &mut consume;
    *frames = mpsc::channel(1).0;
    assert_eq!(
        bodies(&consume.deliveries(5).await),
        ["0", "1", "2", "3", "4"]
    );
    let stats = cluster.stats(0, "orders").await;
    assert_eq!(
        (stats.ready, stats.in_flight, stats.acknowledged),
        (0, 0, 5)
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_opens_a_publish_stream_is_told_where_the_leader_is() {
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    for place in 0..3 {
        let (_publish, opened) = Publish::open(&cluster, place, v1::PublishOpen::default()).await;
        let elsewhere = match place == leader {
            true => "",
            false => &cluster.nodes[leader].client_address,
        };
        assert_eq!(opened.leader_address, elsewhere, "at {place}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_producer_goes_on_over_another_node_and_stores_each_message_once() {
    let cluster = Cluster::start(3).await;
    cluster.queue("orders").await;
    let name = v1::OpenProducerRequest {
        name: "importer".to_owned(),
        ..Default::default()
    };
    let producer = cluster
        .publisher(0)
        .open_producer(name)
        .await
        .unwrap()
        .into_inner();
    let open = v1::PublishOpen {
        producer_id: producer.producer_id.clone(),
        epoch: producer.epoch,
        ..Default::default()
    };
    let (mut publish, opened) = Publish::open(&cluster, 1, open.clone()).await;
    assert_eq!((opened.last_sequence, opened.credit_messages), (0, 1_024));
    for batch in 0..10_u32 {
        publish
            .batch(u64::from(batch) * 50 + 1, batch * 50..batch * 50 + 50)
            .await;
    }
    let confirms = publish.confirms(500).await;
    let stored: u32 = confirms
        .iter()
        .flat_map(|confirm| &confirm.ranges)
        .map(|range| range.count)
        .sum();
    assert_eq!(stored, 500);
    drop(publish);

    let (mut publish, opened) = Publish::open(&cluster, 2, open).await;
    assert_eq!(opened.last_sequence, 500);
    publish.batch(481, 480..500).await;
    publish.batch(501, 500..510).await;
    let confirms = publish.confirms(510).await;
    let again = confirms
        .iter()
        .flat_map(|confirm| &confirm.exceptions)
        .count();
    assert_eq!(again, 20);
    assert_eq!(cluster.stats(0, "orders").await.published, 510);
}
