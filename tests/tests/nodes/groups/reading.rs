//! Reading a stream, with groups and without one, on any node.

use std::time::Duration;

use ticketrail_proto::v1::stream_position::Kind;
use ticketrail_proto::v1::{self, SettleKind, SettleOutcome, consume_response};
use tokio::time::timeout;
use tonic::Code;

use super::{EARLIEST, LATEST, at, create, keeping, ok, read, receive, seek};
use crate::bad_input::refused;
use crate::streams::{Consume, open};
use crate::support::{Cluster, PATIENCE, bodies, item, seconds};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn groups_read_a_stream_each_at_its_own_pace() {
    let cluster = Cluster::start(3).await;
    cluster.queue_with("orders", keeping(1_000)).await;
    each_node_reads_what_another_has_just_confirmed(&cluster).await;
    a_group_begins_where_it_is_told(&cluster).await;
    a_seek_ends_the_leases_of_a_consumer_and_replays(&cluster).await;
    a_pause_and_leases_belong_to_one_group(&cluster).await;
    a_search_finds_a_message_once(&cluster).await;
    large_messages_are_read_page_by_page(&cluster).await;
    a_purge_and_a_deletion_count_the_groups(&cluster).await;
    a_wait_without_a_lease_behind_expired_messages_writes_little(&cluster).await;
}

/// A node that has just started has none of its old messages in memory.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stream_is_read_from_the_disk_after_a_restart() {
    let mut cluster = Cluster::start(1).await;
    cluster.queue_with("orders", keeping(25)).await;
    for first in [0, 10, 20] {
        cluster.publish(0, first..first + 10).await;
    }
    let before = ok(cluster.streams(0).read_stream(read(EARLIEST)).await);
    cluster.stop(0).await.unwrap();
    cluster.start_again(0).await;
    cluster.serving().await;
    cluster.publish(0, 30..32).await;

    // The pages begin and end inside batches, and the last one goes on into the new messages.
    let (mut start, mut all) = (EARLIEST, Vec::new());
    for expected in [7..16, 16..25, 25..32] {
        let request = v1::ReadStreamRequest {
            max_messages: Some(9),
            ..read(start)
        };
        let page = ok(cluster.streams(0).read_stream(request).await);
        assert_eq!(offsets(&page), Vec::from_iter(expected));
        start = at(Kind::Offset(page.next_offset));
        all.extend(page.messages);
    }
    for kept in &all {
        let body = &kept.message.as_ref().unwrap().body;
        assert_eq!(String::from_utf8_lossy(body), kept.offset.to_string());
    }
    assert_eq!(all[..23], before.messages[2..]);
}

fn offsets(page: &v1::ReadStreamResponse) -> Vec<u64> {
    page.messages.iter().map(|kept| kept.offset).collect()
}

fn of_group(group: &str) -> v1::ConsumeOpen {
    v1::ConsumeOpen {
        group: group.to_owned(),
        lease_duration: seconds(600),
        ..open(3)
    }
}

async fn each_node_reads_what_another_has_just_confirmed(cluster: &Cluster) {
    for number in 0..6 {
        cluster
            .publish(number % 3, number as u32..number as u32 + 1)
            .await;
        let from = read(at(Kind::Offset(number as u64)));
        let page = ok(cluster.streams((number + 1) % 3).read_stream(from).await);
        assert_eq!(offsets(&page), [number as u64]);
        assert_eq!(page.messages[0].state(), v1::MessageState::Kept);
    }
    let some = v1::ReadStreamRequest {
        max_messages: Some(4),
        ..read(EARLIEST)
    };
    let page = ok(cluster.streams(0).read_stream(some).await);
    assert_eq!(offsets(&page), [0, 1, 2, 3]);
    assert_eq!(
        (page.first_offset, page.next_offset, page.end_offset),
        (0, 4, 6)
    );
    let end = ok(cluster.streams(0).read_stream(read(LATEST)).await);
    assert_eq!((end.messages.len(), end.next_offset), (0, 6));
}

async fn a_group_begins_where_it_is_told(cluster: &Cluster) {
    let mut streams = cluster.streams(1);
    let kept = ok(streams.read_stream(read(EARLIEST)).await).messages;
    let time = kept[4].published_at;
    let first_then = kept
        .iter()
        .position(|kept| kept.published_at == time)
        .unwrap() as u64;
    for (name, start, offset) in [
        ("billing", EARLIEST, 0),
        ("mails", LATEST, 6),
        ("audit", at(Kind::Offset(2)), 2),
        ("reports", at(Kind::Time(time.unwrap())), first_then),
    ] {
        let created = ok(streams.create_group(create(name, start)).await);
        let group = created.group.unwrap();
        assert!(!created.already_existed);
        assert_eq!(
            (&*group.stream, &*group.name, group.next_offset, group.lag),
            ("orders", name, offset, 6 - offset)
        );
    }
    let again = ok(streams.create_group(create("billing", LATEST)).await);
    assert!(again.already_existed);
    assert_eq!(again.group.unwrap().next_offset, 0);

    let mut request = v1::ListGroupsRequest {
        page_size: Some(3),
        ..Default::default()
    };
    let first = ok(streams.list_groups(request.clone()).await);
    request.page_token = first.next_page_token;
    let second = ok(streams.list_groups(request).await);
    let names = first
        .groups
        .iter()
        .chain(&second.groups)
        .map(|group| &*group.name);
    assert_eq!(
        names.collect::<Vec<_>>(),
        ["audit", "billing", "mails", "reports"]
    );
    assert_eq!(second.next_page_token, "");
    let queues = ok(cluster
        .topology(2)
        .list_queues(v1::ListQueuesRequest::default())
        .await)
    .queues;
    let [stream] = &queues[..] else {
        panic!("groups are listed apart: {queues:?}")
    };
    assert_eq!(stream.settings, Some(keeping(1_000)));
    let state = stream.stream.unwrap();
    assert_eq!(
        (state.first_offset, state.end_offset, state.groups),
        (0, 6, 4)
    );
}

async fn a_seek_ends_the_leases_of_a_consumer_and_replays(cluster: &Cluster) {
    let (mut consume, _) = Consume::open(cluster, 2, of_group("billing")).await;
    assert_eq!(bodies(&consume.deliveries(3).await), ["0", "1", "2"]);
    consume.settle(1, 3, SettleKind::Ack).await;
    let held = consume.deliveries(3).await;
    assert_eq!(bodies(&held), ["3", "4", "5"]);
    let group = cluster.group(0, "billing").await;
    assert_eq!(
        (group.oldest_pending_offset, group.next_offset, group.lag),
        (3, 6, 3)
    );
    let of_stream = v1::ListConsumersRequest {
        queue: "orders".to_owned(),
        ..Default::default()
    };
    let listed = ok(cluster.consumer(0).list_consumers(of_stream).await).queues;
    let listed: Vec<_> = listed
        .iter()
        .map(|one| (&*one.queue, &*one.group, one.stream_count))
        .collect();
    assert_eq!(listed, [("orders", "billing", 1)]);
    let mut served = Vec::new();
    for place in 0..3 {
        let clients = ok(cluster
            .cluster(place)
            .list_clients(v1::ListClientsRequest {})
            .await)
        .clients;
        served.extend(
            clients
                .into_iter()
                .flat_map(|client| client.consumers)
                .map(|one| [one.queue, one.group]),
        );
    }
    assert_eq!(served, [["orders", "billing"]]);

    let back = seek("billing", at(Kind::Offset(1)));
    let dry = v1::SeekGroupRequest {
        validate_only: true,
        ..back.clone()
    };
    let foreseen = ok(cluster.streams(0).seek_group(dry).await);
    assert_eq!(cluster.group(0, "billing").await.next_offset, 6);
    let done = ok(cluster.streams(1).seek_group(back).await);
    assert_eq!(
        (
            done.offset,
            done.previous_offset,
            done.replayed,
            done.skipped
        ),
        (1, 3, 2, 0)
    );
    assert!(done.time.is_some() && done.position.is_some());
    assert_eq!(
        foreseen,
        v1::SeekGroupResponse {
            position: None,
            ..done
        }
    );

    let mut lost = Vec::new();
    while lost.len() < 3 {
        match consume.next().await {
            consume_response::Frame::LeaseLost(frame) if !frame.revoked => {
                lost.extend(frame.delivery_ids)
            }
            other => panic!("not lost leases but {other:?}"),
        }
    }
    assert_eq!(lost, [4, 5, 6]);
    let replayed = consume.deliveries(3).await;
    assert_eq!(bodies(&replayed), ["1", "2", "3"]);
    assert!(replayed.iter().all(|again| again.delivery_count == 1));
    assert_eq!(
        cluster.settled(&held, SettleKind::Ack).await,
        [SettleOutcome::LeaseLost; 3]
    );

    let delete = v1::DeleteGroupRequest {
        stream: "orders".to_owned(),
        name: "billing".to_owned(),
        ..Default::default()
    };
    ok(cluster.streams(0).delete_group(delete).await);
    let refusal = loop {
        match consume.next().await {
            consume_response::Frame::Cancelled(cancelled) => break cancelled.refusal.unwrap(),
            consume_response::Frame::LeaseLost(_) => {}
            other => panic!("not cancelled but {other:?}"),
        }
    };
    assert_eq!(
        (&*refusal.reason, &*refusal.metadata["group"]),
        ("GROUP_NOT_FOUND", "billing")
    );
    assert_eq!(cluster.stats(0, "orders").await.kept, 6);
}

async fn a_pause_and_leases_belong_to_one_group(cluster: &Cluster) {
    let (queue, group) = (|| "orders".to_owned(), || "audit".to_owned());
    let mut admin = cluster.admin(1);
    assert_eq!(bodies(&cluster.received("audit", 2).await), ["2", "3"]);
    let pause = v1::PauseQueueRequest {
        queue: queue(),
        group: group(),
        ..Default::default()
    };
    ok(admin.pause_queue(pause).await);
    assert_eq!(cluster.received("audit", 1).await, []);
    assert_eq!(cluster.received("reports", 1).await.len(), 1);

    let leases = v1::ListLeasesRequest {
        queue: queue(),
        group: group(),
        ..Default::default()
    };
    assert_eq!(ok(admin.list_leases(leases).await).holders[0].messages, 2);
    let peek = v1::PeekRequest {
        queue: queue(),
        group: group(),
        ..Default::default()
    };
    let peeked = ok(cluster.consumer(2).peek(peek).await).messages;
    let states: Vec<_> = peeked.iter().map(|one| (one.offset, one.state())).collect();
    let (leased, ready) = (v1::MessageState::InFlight, v1::MessageState::Ready);
    assert_eq!(states, [(2, leased), (3, leased), (4, ready), (5, ready)]);
    let end = v1::EndLeasesRequest {
        queue: queue(),
        group: group(),
        holder: Some(v1::end_leases_request::Holder::Everybody(true)),
        ..Default::default()
    };
    assert_eq!(ok(admin.end_leases(end).await).ended, 2);
    let stats = v1::GetQueueStatsRequest {
        queue: queue(),
        group: group(),
        ..Default::default()
    };
    let stats = ok(admin.get_queue_stats(stats).await).stats.unwrap();
    assert_eq!((stats.published, stats.ready, stats.paused), (4, 4, true));

    let resume = v1::ResumeQueueRequest {
        queue: queue(),
        group: group(),
        ..Default::default()
    };
    ok(admin.resume_queue(resume).await);
    let rest = v1::ReceiveRequest {
        wait: seconds(20),
        ..receive("audit", 10)
    };
    let rest = ok(cluster.consumer(2).receive(rest).await).deliveries;
    assert_eq!(bodies(&rest), ["2", "3", "4", "5"]);
}

async fn a_search_finds_a_message_once(cluster: &Cluster) {
    let publish = v1::PublishRequest {
        items: vec![item("orders", "a needle")],
        ..Default::default()
    };
    ok(cluster.publisher(0).publish(publish).await);
    let (mut search, mut found) = (
        v1::SearchMessagesRequest {
            text: "needle".to_owned(),
            ..Default::default()
        },
        Vec::new(),
    );
    loop {
        let page = ok(cluster.messages(1).search_messages(search.clone()).await);
        found.extend(
            page.matches
                .into_iter()
                .map(|one| (one.queue, one.message.unwrap().offset)),
        );
        if page.next_page_token.is_empty() {
            break;
        }
        search.page_token = page.next_page_token;
    }
    assert_eq!(found, [("orders".to_owned(), 6)]);
}

/// This client accepts 4 MiB, as all do unless told otherwise.
async fn large_messages_are_read_page_by_page(cluster: &Cluster) {
    for _ in 0..5 {
        let publish = v1::PublishRequest {
            items: vec![item("orders", vec![b'x'; 1_000_000])],
            ..Default::default()
        };
        ok(cluster.publisher(0).publish(publish).await);
    }
    let page = cluster
        .streams(1)
        .read_stream(read(at(Kind::Offset(7))))
        .await
        .unwrap()
        .into_inner();
    assert_eq!(offsets(&page), [7, 8, 9, 10]);
    let rest = v1::ReadStreamRequest {
        without_bodies: true,
        ..read(at(Kind::Offset(page.next_offset)))
    };
    let page = ok(cluster.streams(1).read_stream(rest).await);
    let [last] = &page.messages[..] else {
        panic!("{page:?}")
    };
    assert_eq!(
        (last.body_bytes, last.message.as_ref().unwrap().body.len()),
        (1_000_000, 0)
    );
}

async fn a_purge_and_a_deletion_count_the_groups(cluster: &Cluster) {
    let purge = v1::PurgeQueueRequest {
        queue: "orders".to_owned(),
        ..Default::default()
    };
    let purged = ok(cluster.admin(2).purge_queue(purge).await);
    assert_eq!((purged.purged, purged.groups), (12, 3));
    let mails = cluster.group(1, "mails").await;
    assert_eq!(
        (mails.lag, mails.next_offset, mails.stats.unwrap().cut),
        (0, 12, 6)
    );
    let lag_time = Duration::try_from(mails.lag_time.unwrap()).unwrap();
    assert_eq!(lag_time, Duration::ZERO);
    let old = ok(cluster.streams(0).read_stream(read(EARLIEST)).await);
    assert_eq!((old.first_offset, old.next_offset), (12, 12));

    let delete = v1::DeleteQueueRequest {
        name: "orders".to_owned(),
        ..Default::default()
    };
    assert_eq!(
        ok(cluster.topology(1).delete_queue(delete).await).deleted_groups,
        3
    );
    cluster.queue_with("orders", keeping(1_000)).await;
    let stale = v1::ReadStreamRequest {
        incarnation: old.incarnation,
        ..read(EARLIEST)
    };
    refused(
        cluster.streams(2).read_stream(stale).await,
        Code::NotFound,
        "QUEUE_NOT_FOUND",
        "",
    );
    let from = async |stream_id: &str| {
        let request = v1::ReadStreamRequest {
            stream_id: stream_id.to_owned(),
            ..read(at(Kind::Offset(0)))
        };
        cluster.streams(2).read_stream(request).await
    };
    let new = ok(cluster.streams(0).read_stream(read(EARLIEST)).await);
    ok(from(&new.stream_id).await);
    refused(
        from(&old.stream_id).await,
        Code::OutOfRange,
        "POSITION_OUT_OF_RANGE",
        "",
    );
    refused(
        from("9f").await,
        Code::InvalidArgument,
        "INVALID_FIELD",
        "stream_id",
    );
    let groups = ok(cluster
        .streams(2)
        .list_groups(v1::ListGroupsRequest::default())
        .await);
    assert_eq!(groups.groups, []);
}

async fn a_wait_without_a_lease_behind_expired_messages_writes_little(cluster: &Cluster) {
    let mut brief = item("orders", "brief");
    brief.message.as_mut().unwrap().properties = Some(v1::Properties {
        ttl: Some(Duration::from_millis(1).try_into().unwrap()),
        ..Default::default()
    });
    let publish = v1::PublishRequest {
        items: vec![brief],
        ..Default::default()
    };
    ok(cluster.publisher(0).publish(publish).await);
    let declared_at = async || {
        let declare = create("billing", EARLIEST);
        let declared = ok(cluster.streams(0).create_group(declare).await);
        declared.position.unwrap().index
    };
    let shown = async |wait| {
        let show = v1::ReceiveRequest {
            lease_duration: seconds(0),
            wait: seconds(wait),
            ..receive("billing", 1)
        };
        ok(cluster.consumer(0).receive(show).await).deliveries.len()
    };
    declared_at().await;
    let expired = async { while shown(0).await > 0 {} };
    timeout(PATIENCE, expired).await.unwrap();

    let before = declared_at().await;
    assert_eq!(shown(1).await, 0);
    let entries = declared_at().await - before;
    assert!(entries < 30, "{entries} entries");
}
