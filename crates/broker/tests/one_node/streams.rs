//! Streams: who waits for them, what a seek and a cut do to consumers, and the words for a full disk.

use std::time::Duration;

use ticketrail_broker::internals::{AttachmentEvent, attach};
use ticketrail_broker::{
    MessageFilter, PageSize, PeekQuery, Problem, ReadStream, StartPosition, StreamPage, Valid,
    internals,
};
use ticketrail_core::command::{SettleKind, SettleRange};
use ticketrail_core::{Offset, QueueKind, QueueSettings, StreamPosition};
use ticketrail_proto::error::Reason;
use ticketrail_proto::v1;
use ticketrail_proto::v1::stream_position::Kind;

use crate::{
    Node, PATIENCE, WAIT_MS_MAX, ack, consume, delivered, eventually, names, receive_one, soon,
    span,
};

pub(crate) const EARLIEST: StartPosition = StartPosition::At(StreamPosition::Earliest);

impl Node {
    /// `q` is a stream that keeps 20 messages, with the groups `a` and `b`.
    pub(crate) async fn with_stream() -> Self {
        let node = Self::start().await;
        let stream = QueueSettings {
            kind: QueueKind::Stream,
            max_messages: Some(20),
            ..QueueSettings::default()
        };
        let broker = &node.broker;
        broker
            .delete_queue(names::queue("", "q"), false, soon())
            .await
            .unwrap();
        broker
            .create_queue(
                names::name("", "q"),
                broker.valid(stream),
                Valid::no_labels(),
                soon(),
            )
            .await
            .unwrap();
        for group in ["a", "b"] {
            let created = broker.create_group(
                names::group("", "q", group),
                EARLIEST,
                broker.valid(QueueSettings::default()),
                soon(),
            );
            assert!(created.await.unwrap().value);
        }
        node
    }

    async fn long_polls(&self, count: usize) {
        eventually("the long polls", async || {
            (self.broker.node.figures().long_polls == count).then_some(())
        })
        .await;
    }
}

/// A long poll that waits longer than the test does.
fn long_poll(group: &str) -> v1::ReceiveRequest {
    v1::ReceiveRequest {
        group: group.to_owned(),
        wait: Some(span(WAIT_MS_MAX)),
        ..receive_one()
    }
}

/// Reads from `start`, and waits longer than the test does.
async fn read_from(node: &Node, start: Kind) -> Result<StreamPage, Problem> {
    let request = v1::ReadStreamRequest {
        stream: "q".to_owned(),
        start: Some(v1::StreamPosition { kind: Some(start) }),
        max_messages: Some(10),
        wait: Some(span(WAIT_MS_MAX)),
        ..Default::default()
    };
    let request = ReadStream::new(&request)?;
    node.broker.read_stream(request, soon() + PATIENCE).await
}

/// Runs long polls beside what shall end them, and fails if they outlast it.
async fn woken<T>(polls: impl Future<Output = T>, cause: impl Future<Output = ()>) -> T {
    let before_they_end = Duration::from_millis(WAIT_MS_MAX * 3 / 4);
    let both = tokio::time::timeout(before_they_end, async { tokio::join!(polls, cause) });
    both.await.expect("they are woken").0
}

#[tokio::test]
async fn long_polls_are_woken_by_the_stream_and_by_their_group() {
    let node = Node::with_stream().await;
    let (broker, never) = (&node.broker, soon() + 3 * PATIENCE);
    let all = async {
        tokio::join!(
            internals::lease(broker, long_poll("a"), never),
            internals::lease(broker, long_poll("b"), never),
            read_from(&node, Kind::Latest(true))
        )
    };
    let publish = async {
        node.long_polls(3).await;
        node.publish(1).await;
    };
    let (a, b, read) = woken(all, publish).await;
    let (a, b, read) = (a.unwrap().1, b.unwrap().1, read.unwrap());
    assert_eq!((a.len(), b.len(), read.messages.len()), (1, 1, 1));

    let release = async {
        node.long_polls(1).await;
        let kind = SettleKind::Release { delay_ms: 0 };
        node.settle(vec![SettleRange { kind, ..ack(&a[0]) }])
            .await
            .unwrap();
    };
    // Answers take from a budget that has room for two.
    drop((b, read));
    let again = woken(internals::lease(broker, long_poll("a"), never), release).await;
    assert_eq!(again.unwrap().1[0].offset, Offset(0));

    let seek = async {
        node.long_polls(1).await;
        broker
            .seek_group(names::group("", "q", "b"), EARLIEST, false, soon())
            .await
            .unwrap();
    };
    let replayed = woken(internals::lease(broker, long_poll("b"), never), seek).await;
    assert_eq!(replayed.unwrap().1[0].offset, Offset(0));

    let both = async {
        tokio::join!(
            internals::lease(broker, long_poll("a"), never),
            read_from(&node, Kind::Latest(true))
        )
    };
    let delete = async {
        node.long_polls(2).await;
        broker
            .delete_queue(names::queue("", "q"), false, soon())
            .await
            .unwrap();
    };
    let (received, read) = woken(both, delete).await;
    let reason = received.unwrap_err().reason();
    assert!(
        matches!(reason, Reason::QueueNotFound | Reason::GroupNotFound),
        "{reason:?}"
    );
    assert_eq!(read.unwrap_err().reason(), Reason::QueueNotFound);
    assert_eq!(broker.node.figures().long_polls, 0);
}

#[tokio::test]
async fn a_reader_writes_nothing_and_ends_its_wait_when_the_node_stops() {
    let node = Node::with_stream().await;
    node.publish(3).await;
    let broker = &node.broker;
    let commands = || {
        broker
            .node
            .figures()
            .other_commands
            .counts
            .iter()
            .sum::<u64>()
    };
    let before = commands();
    let page = read_from(&node, Kind::Earliest(true)).await.unwrap();
    assert_eq!((page.messages.len(), page.next_offset), (3, Offset(3)));
    let stop = async {
        node.long_polls(1).await;
        broker.node.begin_drain();
    };
    let page = woken(read_from(&node, Kind::Latest(true)), stop)
        .await
        .unwrap();
    assert_eq!((page.messages.len(), page.next_offset), (0, Offset(3)));
    assert_eq!(commands(), before);
}

#[tokio::test]
async fn a_consumer_gets_nothing_that_a_seek_has_taken_from_it() {
    let node = Node::with_stream().await;
    node.publish(15).await;
    let request = v1::ConsumeOpen {
        group: "a".to_owned(),
        ..consume(None, false)
    };
    // The first ten are granted, and wait on this node.
    let mut consumer = attach(&node.broker, request, soon()).await.unwrap();
    let to = StartPosition::At(StreamPosition::Offset(Offset(12)));
    let sought = node
        .broker
        .seek_group(names::group("", "q", "a"), to, false, soon());
    assert_eq!(sought.await.unwrap().value.skipped, 12);
    let mut offsets = Vec::new();
    while offsets.len() < 3 {
        match tokio::time::timeout(PATIENCE, consumer.next())
            .await
            .unwrap()
        {
            AttachmentEvent::Deliveries(batch) => {
                offsets.extend(batch.iter().map(|one| one.offset.0))
            }
            AttachmentEvent::LeasesLost { .. } | AttachmentEvent::CancelRequested(_) => {}
            AttachmentEvent::Ended(end) => panic!("{end:?}"),
        }
    }
    assert_eq!(offsets, [12, 13, 14]);
}

#[tokio::test]
async fn leased_messages_are_delivered_after_their_cut() {
    let node = Node::with_stream().await;
    node.publish(10).await;
    let request = v1::ConsumeOpen {
        group: "a".to_owned(),
        ..consume(None, false)
    };
    let mut consumer = attach(&node.broker, request, soon()).await.unwrap();
    node.publish(20).await;
    let cut = read_from(&node, Kind::Offset(9)).await;
    assert_eq!(cut.unwrap_err().reason(), Reason::PositionOutOfRange);
    assert_eq!(delivered(&mut consumer, 10).await, Vec::from_iter(0..10));
}

#[tokio::test]
async fn a_refusal_for_a_short_disk_names_the_largest_streams() {
    let node = Node::with_stream().await;
    node.publish_large([600_000, 600_000]).await;
    let admission = node.broker.admission();
    admission.disk_measured(0, 1 << 40);
    eventually("the name of the stream", async || {
        let refusal = admission.check_publish().unwrap_err();
        refusal
            .message()
            .contains("`q` in namespace `default` (1 MiB)")
            .then_some(())
    })
    .await;
    let purged = node
        .broker
        .purge_queue(names::name("", "q"), false, soon())
        .await;
    assert_eq!(purged.unwrap().value, 2);
}

#[tokio::test]
async fn small_reads_and_peeks_do_not_wait_for_the_memory_of_answers() {
    let node = Node::with_stream().await;
    node.publish(2).await;
    node.publish_large([100_000]).await;
    let all = node.broker.admission().memory.answers.try_take(usize::MAX);
    assert!(all.is_some());
    let page = read_from(&node, Kind::Offset(0)).await.unwrap();
    assert_eq!(page.next_offset, Offset(2), "it ends before the large one");
    let query = PeekQuery {
        queue: names::queue("", "q"),
        size: PageSize::new(None, 2).unwrap(),
        states: Valid::states(&[]).unwrap(),
        filter: MessageFilter::default(),
        dead_letters_only: false,
        from: Offset(0),
        without_bodies: false,
    };
    let peeked = node.broker.peek(query, soon()).await.unwrap();
    assert_eq!(peeked.messages.len(), 2);
    node.broker.node.shutdown().await;
}
