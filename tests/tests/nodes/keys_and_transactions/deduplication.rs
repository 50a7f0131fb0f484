//! A queue does not store a message whose id it remembers.

use ticketrail_proto::v1::publish_exception::Kind;
use ticketrail_proto::v1::{self, SettleKind, publish_stream_request};

use super::{all_of, entries, patient, publish, receive, settle, stream_settings, unique, until};
use crate::streams::Publish;
use crate::support::{Cluster, bodies, item};

pub(super) async fn stories(cluster: &Cluster) {
    a_second_message_is_a_duplicate_of_the_first(cluster).await;
    a_stream_of_publishes_tells_duplicates_as_exceptions(cluster).await;
    an_id_is_free_when_its_job_is_done(cluster).await;
}

fn told(result: &v1::PublishResult) -> (u64, u32, bool) {
    (result.message_id, result.queues, result.duplicate)
}

async fn a_second_message_is_a_duplicate_of_the_first(cluster: &Cluster) {
    cluster.queue("once").await;
    cluster.queue_with("once-stream", stream_settings()).await;
    for queue in ["once", "once-stream"] {
        let id = publish(cluster, vec![unique(queue, "invoice-7")]).await[0].message_id;
        let batch = ["invoice-7", "invoice-8", "invoice-8"].map(|body| unique(queue, body));
        let request = v1::PublishRequest {
            items: batch.to_vec(),
            request_id: queue.to_owned(),
            ..Default::default()
        };
        let answer = cluster.publisher(1).publish(request.clone()).await.unwrap();
        let found: Vec<_> = answer.get_ref().results.iter().map(told).collect();
        assert_eq!(
            found,
            [(id, 0, true), (id + 1, 1, false), (id + 1, 0, true)]
        );
        let again = cluster.publisher(2).publish(request).await.unwrap();
        let found: Vec<_> = again.get_ref().results.iter().map(told).collect();
        assert_eq!(found, [(id, 0, true), (id + 1, 1, true), (id + 1, 0, true)]);
        let stats = cluster.stats(2, queue).await;
        let counts = (stats.published, stats.deduplicated, stats.deduplication_ids);
        assert_eq!(counts, (2, 2, 2), "{queue}");
    }
    // Nothing else is pending, and yet the window must end on time.
    let before = entries(cluster, "once").await;
    until("the leader ticks", async || {
        entries(cluster, "once").await > before
    })
    .await;
}

async fn a_stream_of_publishes_tells_duplicates_as_exceptions(cluster: &Cluster) {
    cluster.queue("piped").await;
    let producer = cluster
        .publisher(0)
        .open_producer(v1::OpenProducerRequest::default())
        .await;
    let producer = producer.unwrap().into_inner();
    let open = v1::PublishOpen {
        producer_id: producer.producer_id,
        epoch: producer.epoch,
        ..Default::default()
    };
    let (mut stream, _) = Publish::open(cluster, 1, open.clone()).await;
    let frames = [
        (
            1,
            vec![
                unique("piped", "a"),
                unique("piped", "a"),
                item("piped", "no id"),
            ],
        ),
        (4, vec![unique("piped", "b"), unique("piped", "a")]),
    ];
    for (first_sequence, items) in frames {
        let batch = v1::PublishBatch {
            first_sequence,
            items,
        };
        let frame = Some(publish_stream_request::Frame::Batch(batch));
        stream
            .frames
            .send(v1::PublishStreamRequest { frame })
            .await
            .unwrap();
    }
    let confirms = stream.confirms(5).await;
    let id = confirms[0].ranges[0].first_message_id;
    let ranges = confirms.iter().flat_map(|confirm| &confirm.ranges);
    let ranges: Vec<_> = ranges
        .map(|range| (range.first_sequence, range.count, range.first_message_id))
        .collect();
    assert_eq!(ranges, [(1, 1, id), (3, 1, id + 1), (4, 1, id + 2)]);
    let exception = |exception: &v1::PublishException| match &exception.kind {
        Some(Kind::Result(result)) => (exception.sequence, told(result)),
        other => panic!("not a result but {other:?}"),
    };
    let exceptions = confirms.iter().flat_map(|confirm| &confirm.exceptions);
    let exceptions: Vec<_> = exceptions.map(exception).collect();
    assert_eq!(exceptions, [(2, (id, 0, true)), (5, (id, 0, true))]);
    let (_, opened) = Publish::open(cluster, 2, open).await;
    assert_eq!(opened.last_sequence, 5, "a duplicate uses up its sequence");
}

async fn an_id_is_free_when_its_job_is_done(cluster: &Cluster) {
    let settings = v1::QueueSettings {
        deduplication: v1::DeduplicationMode::UntilDone as i32,
        ..patient()
    };
    cluster.queue_with("unique-jobs", settings).await;
    let is_duplicate =
        async || publish(cluster, vec![unique("unique-jobs", "report")]).await[0].duplicate;
    assert!(!is_duplicate().await);
    assert!(is_duplicate().await, "while it waits");
    let job = receive(cluster, all_of("unique-jobs")).await;
    assert_eq!(bodies(&job), ["report"]);
    assert!(is_duplicate().await, "while it is worked on");
    settle(cluster, &job[0], SettleKind::Ack).await;
    assert!(!is_duplicate().await);
}
