//! Wrong frames and wrong messages on a publish stream.

use ticketrail_proto::v1::publish_exception::Kind;
use ticketrail_proto::v1::{self, publish_stream_request, publish_stream_response};
use tokio::time::timeout;

use super::{cluster, invalid, with_too_long_a_key};
use crate::support::{PATIENCE, bodies, item};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bad_frames_end_a_publish_stream() {
    use publish_stream_request::Frame;
    let cluster = cluster().await;
    let open = || Frame::Open(v1::PublishOpen::default());
    let batch = |first_sequence, count| {
        let items = vec![item("orders", "x"); count];
        Frame::Batch(v1::PublishBatch {
            first_sequence,
            items,
        })
    };
    let table = [
        (vec![batch(1, 1)], "open"),
        (vec![open(), open()], "open"),
        (vec![open(), batch(1, 0)], "batch.items"),
        (vec![open(), batch(1, 1_001)], "batch.items"),
        (vec![open(), batch(2, 1)], "batch.first_sequence"),
        (
            vec![open(), batch(1, 1), batch(1, 1)],
            "batch.first_sequence",
        ),
        (
            vec![Frame::Open(v1::PublishOpen {
                epoch: 1,
                ..Default::default()
            })],
            "open.epoch",
        ),
    ];
    for (frames, field) in table {
        let frames = frames
            .into_iter()
            .map(|frame| v1::PublishStreamRequest { frame: Some(frame) });
        let frames = tokio_stream::iter(frames.collect::<Vec<_>>());
        let mut answers = cluster
            .publisher(0)
            .publish_stream(frames)
            .await
            .unwrap()
            .into_inner();
        let status = loop {
            match timeout(PATIENCE, answers.message()).await.unwrap() {
                Ok(Some(_)) => {}
                Ok(None) => panic!("{field}: the stream ended well"),
                Err(status) => break status,
            }
        };
        invalid::<()>(Err(status), field);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wrong_message_on_a_publish_stream_is_refused_alone() {
    use publish_stream_request::Frame;
    let cluster = cluster().await;
    let open = v1::OpenProducerRequest::default();
    let opened = cluster.publisher(0).open_producer(open).await;
    let opened = opened.unwrap().into_inner();
    let too_large = item("orders", vec![0; (1 << 20) + 1]);
    let good = item("orders", "x");
    let first = vec![too_large, good.clone(), with_too_long_a_key(), good.clone()];
    let (wrong, behind) = ("INVALID_FIELD", "OUT_OF_SEQUENCE");
    let group = "message.properties.group_key";
    let table = [
        // Without a producer all others are stored.
        (
            v1::PublishOpen::default(),
            vec![(1, first.clone()), (5, vec![good.clone()])],
            vec![(1, wrong, "message.body"), (3, wrong, group)],
        ),
        // A producer's sequence is not consumed: what is behind it comes again from there.
        (
            v1::PublishOpen {
                producer_id: opened.producer_id,
                epoch: opened.epoch,
                ..Default::default()
            },
            vec![(1, first), (1, vec![good; 3])],
            vec![
                (1, wrong, "message.body"),
                (2, behind, ""),
                (3, wrong, group),
                (4, behind, ""),
            ],
        ),
    ];
    for (open, batches, expected) in table {
        let batches = batches.into_iter().map(|(first_sequence, items)| {
            Frame::Batch(v1::PublishBatch {
                first_sequence,
                items,
            })
        });
        let frames = [Frame::Open(open)].into_iter().chain(batches);
        let frames = frames.map(|frame| v1::PublishStreamRequest { frame: Some(frame) });
        let frames = tokio_stream::iter(frames.collect::<Vec<_>>());
        let answers = cluster.publisher(0).publish_stream(frames).await;
        let mut answers = answers.unwrap().into_inner();
        let (mut refused, mut through) = (Vec::new(), 0);
        while let Some(answer) = timeout(PATIENCE, answers.message()).await.unwrap().unwrap() {
            let Some(publish_stream_response::Frame::Confirm(confirm)) = answer.frame else {
                continue;
            };
            through = confirm.through_sequence;
            refused.extend(confirm.exceptions.into_iter().map(|one| match one.kind {
                Some(Kind::Refusal(refusal)) => (one.sequence, refusal.reason, refusal.field),
                other => panic!("{other:?}"),
            }));
        }
        let expected = expected.into_iter();
        let expected =
            expected.map(|(sequence, reason, field)| (sequence, reason.into(), field.into()));
        assert_eq!(refused, expected.collect::<Vec<_>>());
        assert!(through == 5 || through == 3, "{through}");
    }
    assert_eq!(cluster.stats(0, "orders").await.published, 6);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wrong_messages_between_them_do_not_change_the_order_of_the_others() {
    use publish_stream_request::Frame;
    let cluster = cluster().await;
    let items = (0..1_000).map(|n| match n % 2 {
        0 => with_too_long_a_key(),
        _ => item("orders", format!("{n:03}")),
    });
    let items: Vec<_> = items.collect();
    let batches = items.chunks(100).zip(0..).map(|(items, batch)| {
        Frame::Batch(v1::PublishBatch {
            first_sequence: 1 + batch * 100,
            items: items.to_vec(),
        })
    });
    let open = Frame::Open(v1::PublishOpen::default());
    let frames = [open].into_iter().chain(batches);
    let frames = frames.map(|frame| v1::PublishStreamRequest { frame: Some(frame) });
    let frames = tokio_stream::iter(frames.collect::<Vec<_>>());
    let answers = cluster.publisher(0).publish_stream(frames).await;
    let mut answers = answers.unwrap().into_inner();
    while timeout(PATIENCE, answers.message())
        .await
        .unwrap()
        .unwrap()
        .is_some()
    {}
    let request = v1::ReceiveRequest {
        queue: "orders".to_owned(),
        max_messages: Some(1_000),
        ..Default::default()
    };
    let received = cluster.consumer(0).receive(request).await.unwrap();
    let expected: Vec<_> = (0..500).map(|n| format!("{:03}", 2 * n + 1)).collect();
    assert_eq!(bodies(&received.into_inner().deliveries), expected);
}
