//! What somebody may get wrong about streams and groups: each is refused by name, and changes nothing.

use std::fmt::Debug;

use ticketrail_proto::v1::stream_position::Kind;
use ticketrail_proto::v1::{self, consume_request};
use tonic::{Code, Status};

use super::{EARLIEST, LATEST, at, create, keeping, ok, read, receive, seek, settings};
use crate::bad_input::{consume, invalid, refused};
use crate::streams::open;
use crate::support::{Cluster, seconds};

/// The name of the group `billing` inside a node.
pub(super) const JOINED: &str = "orders\u{1f}billing";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bad_input_about_streams_changes_nothing() {
    let cluster = Cluster::start(1).await;
    cluster.queue("jobs").await;
    cluster.queue_with("orders", keeping(3)).await;
    cluster.publish(0, 0..5).await;
    ok(cluster
        .streams(0)
        .create_group(create("billing", EARLIEST))
        .await);
    let before = everything(&cluster).await;
    positions_outside_of_the_stream(&cluster).await;
    groups_that_are_not_there(&cluster).await;
    a_stream_without_a_group(&cluster).await;
    settings::of_new_queues(&cluster).await;
    settings::of_groups(&cluster).await;
    settings::changes_of_queues(&cluster).await;
    other_fields(&cluster).await;
    assert_eq!(everything(&cluster).await, before);
    settings::retention_is_changed_by_name(&cluster).await;
}

/// All queues and groups, but for what changes with time.
async fn everything(cluster: &Cluster) -> (Vec<v1::Queue>, Vec<v1::Group>) {
    let queues = ok(cluster
        .topology(0)
        .list_queues(v1::ListQueuesRequest::default())
        .await)
    .queues;
    let mut groups = ok(cluster
        .streams(0)
        .list_groups(v1::ListGroupsRequest::default())
        .await)
    .groups;
    for group in &mut groups {
        let stats = group.stats.as_mut().unwrap();
        (group.lag_time, stats.position, stats.oldest_ready_age) = (None, None, None);
    }
    (queues, groups)
}

/// Checks a refusal that names no field, and gives its sentence.
#[track_caller]
pub(super) fn told<T: Debug>(answer: Result<T, Status>, code: Code, reason: &str) -> String {
    let status = answer.expect_err("it is refused");
    let sentence = status.message().to_owned();
    assert!(
        !sentence.contains(char::is_control)
            && !status
                .details()
                .windows(JOINED.len())
                .any(|part| part == JOINED.as_bytes()),
        "{status:?}"
    );
    refused::<()>(Err(status), code, reason, "");
    sentence
}

async fn positions_outside_of_the_stream(cluster: &Cluster) {
    let mut streams = cluster.streams(0);
    let time = |seconds| at(Kind::Time(prost_types::Timestamp { seconds, nanos: 0 }));
    for (position, why) in [
        (at(Kind::Offset(1)), "was trimmed"),
        (at(Kind::Offset(6)), "beyond the end"),
        (at(Kind::Offset(u64::MAX)), "beyond the end"),
        (time(1), "were trimmed"),
        (time(i64::MAX), "ahead"),
    ] {
        for answer in [
            streams
                .create_group(create("new", position))
                .await
                .map(drop),
            streams
                .seek_group(seek("billing", position))
                .await
                .map(drop),
            streams.read_stream(read(position)).await.map(drop),
        ] {
            let sentence = told(answer, Code::OutOfRange, "POSITION_OUT_OF_RANGE");
            assert!(
                sentence.contains(why) && sentence.contains("2 to 4"),
                "{sentence}"
            );
        }
    }
    // A program declares its group at each start, also when the place where that began is cut.
    let again = streams
        .create_group(create("billing", at(Kind::Offset(0))))
        .await;
    assert!(ok(again).already_existed);
    invalid(streams.create_group(create("new", None)).await, "start");
    invalid(streams.seek_group(seek("billing", None)).await, "to");
    invalid(
        streams.read_stream(read(at(Kind::Latest(false)))).await,
        "start.latest",
    );
}

async fn groups_that_are_not_there(cluster: &Cluster) {
    let (missing, wrong) = (Code::NotFound, Code::FailedPrecondition);
    for (queue, group, code, reason, words) in [
        (
            "orders",
            "biling",
            missing,
            "GROUP_NOT_FOUND",
            "did you mean `billing`",
        ),
        ("jobs", "billing", wrong, "NOT_A_STREAM", "`jobs`"),
        (
            "nothing",
            "billing",
            missing,
            "QUEUE_NOT_FOUND",
            "`nothing`",
        ),
    ] {
        let (queue, group) = (|| queue.to_owned(), || group.to_owned());
        let (mut streams, mut admin, mut consumer) =
            (cluster.streams(0), cluster.admin(0), cluster.consumer(0));
        let opening = v1::ConsumeOpen {
            queue: queue(),
            group: group(),
            ..open(1)
        };
        for answer in [
            Err(consume(cluster, vec![consume_request::Frame::Open(opening)]).await),
            consumer
                .receive(v1::ReceiveRequest {
                    queue: queue(),
                    ..receive(&group(), 1)
                })
                .await
                .map(drop),
            consumer
                .peek(v1::PeekRequest {
                    queue: queue(),
                    group: group(),
                    ..Default::default()
                })
                .await
                .map(drop),
            admin
                .pause_queue(v1::PauseQueueRequest {
                    queue: queue(),
                    group: group(),
                    ..Default::default()
                })
                .await
                .map(drop),
            streams
                .seek_group(v1::SeekGroupRequest {
                    stream: queue(),
                    ..seek(&group(), LATEST)
                })
                .await
                .map(drop),
            streams
                .delete_group(v1::DeleteGroupRequest {
                    stream: queue(),
                    name: group(),
                    ..Default::default()
                })
                .await
                .map(drop),
            cluster
                .dead_letters(0)
                .delete_dead_letters(v1::DeleteDeadLettersRequest {
                    queue: queue(),
                    group: group(),
                    ..Default::default()
                })
                .await
                .map(drop),
        ] {
            let sentence = told(answer, code, reason);
            assert!(sentence.contains(words), "{sentence}");
        }
    }
    let (mut streams, stream) = (cluster.streams(0), || "jobs".to_owned());
    for answer in [
        streams
            .create_group(v1::CreateGroupRequest {
                stream: stream(),
                ..create("new", LATEST)
            })
            .await
            .map(drop),
        streams
            .list_groups(v1::ListGroupsRequest {
                stream: stream(),
                ..Default::default()
            })
            .await
            .map(drop),
        streams
            .read_stream(v1::ReadStreamRequest {
                stream: stream(),
                ..read(LATEST)
            })
            .await
            .map(drop),
    ] {
        told(answer, wrong, "NOT_A_STREAM");
    }
}

async fn a_stream_without_a_group(cluster: &Cluster) {
    let queue = || "orders".to_owned();
    let named_attempt = v1::ReceiveRequest {
        receive_attempt_id: "first".to_owned(),
        ..receive("", 1)
    };
    for answer in [
        Err(consume(cluster, vec![consume_request::Frame::Open(open(1))]).await),
        cluster.consumer(0).receive(receive("", 1)).await.map(drop),
        cluster.consumer(0).receive(named_attempt).await.map(drop),
        cluster
            .admin(0)
            .pause_queue(v1::PauseQueueRequest {
                queue: queue(),
                ..Default::default()
            })
            .await
            .map(drop),
    ] {
        let sentence = told(answer, Code::FailedPrecondition, "GROUP_REQUIRED");
        assert!(
            sentence.contains("`billing`") && sentence.contains("ReadStream"),
            "{sentence}"
        );
    }
}

async fn other_fields(cluster: &Cluster) {
    let (mut streams, mut consumer) = (cluster.streams(0), cluster.consumer(0));
    for name in ["", "a\nb", &"x".repeat(256)] {
        invalid(streams.create_group(create(name, LATEST)).await, "name");
    }
    invalid(
        consumer
            .receive(v1::ReceiveRequest {
                queue: JOINED.to_owned(),
                ..receive("", 1)
            })
            .await,
        "queue",
    );
    invalid(consumer.receive(receive("a\u{1f}b", 1)).await, "group");
    let exclusive = v1::ConsumeOpen {
        group: "billing".to_owned(),
        exclusive: true,
        ..open(1)
    };
    invalid::<()>(
        Err(consume(cluster, vec![consume_request::Frame::Open(exclusive)]).await),
        "open.group",
    );
    let without_stream = v1::ListConsumersRequest {
        group: "billing".to_owned(),
        ..Default::default()
    };
    invalid(consumer.list_consumers(without_stream).await, "queue");
    let filter = Some(v1::MessageFilter {
        source_group: "billing".to_owned(),
        ..Default::default()
    });
    invalid(
        consumer
            .peek(v1::PeekRequest {
                queue: "jobs".to_owned(),
                filter,
                ..Default::default()
            })
            .await,
        "filter.source_queue",
    );
    for max_messages in [Some(0), Some(1_001)] {
        invalid(
            streams
                .read_stream(v1::ReadStreamRequest {
                    max_messages,
                    ..read(LATEST)
                })
                .await,
            "max_messages",
        );
    }
    invalid(
        streams
            .read_stream(v1::ReadStreamRequest {
                wait: seconds(21),
                ..read(LATEST)
            })
            .await,
        "wait",
    );
    invalid(
        streams
            .list_groups(v1::ListGroupsRequest {
                page_token: "x".to_owned(),
                ..Default::default()
            })
            .await,
        "page_token",
    );
}
