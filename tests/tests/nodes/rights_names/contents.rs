//! Only `peek` shows what messages contain.

use ticketrail_proto::error::Reason;
use ticketrail_proto::v1::{self, Right};

use super::{BODY, REASON, create_stream, earliest, fail_one, fails, lacks, peek, with_letter};
use crate::support::{Cluster, PATIENCE, allow, item, seconds};

fn search(queue: &str) -> v1::SearchMessagesRequest {
    v1::SearchMessagesRequest {
        queue: queue.to_owned(),
        text: "4711".to_owned(),
        ..Default::default()
    }
}

#[tokio::test]
async fn who_may_only_watch_sees_counts_and_nothing_of_a_message() {
    let (cluster, letter) = with_letter().await;
    // The oldest message is delivered first, and is failing from its second failure on.
    fail_one(&cluster, v1::SettleKind::Nack).await;
    fail_one(&cluster, v1::SettleKind::Nack).await;
    let watcher = cluster.user("watcher", &[allow(Right::Watch, "*")]).await;
    let dead = || "orders.dead".to_owned();

    let list = v1::ListQueuesRequest {
        with_stats: true,
        ..Default::default()
    };
    let listed = watcher.topology(0).list_queues(list.clone()).await.unwrap();
    let queues = listed.into_inner().queues;
    assert_eq!(queues[1].stats.as_ref().unwrap().ready, 1);
    assert!(queues[0].first_failing.is_some());
    assert!(!format!("{queues:?}").contains(BODY));
    let all = cluster.topology(0).list_queues(list).await.unwrap();
    assert!(format!("{all:?}").contains(REASON));

    let events = v1::ListMessageEventsRequest {
        message_id: letter.message_id,
        ..Default::default()
    };
    let mut messages = watcher.messages(0);
    let past = messages.list_message_events(events.clone()).await.unwrap();
    assert!(!past.get_ref().events.is_empty());
    assert!(!format!("{past:?}").contains(BODY));
    let all = cluster.messages(0).list_message_events(events).await;
    assert!(format!("{all:?}").contains(REASON));

    let peeked = watcher.consumer(0).peek(peek(&dead())).await;
    lacks(peeked, "peek", &dead());
    let found = messages.search_messages(search(&dead())).await;
    lacks(found, "peek", &dead());
    fails(
        messages.search_messages(search("")).await,
        Reason::NotAllowed,
    );
    let keys = v1::ListKeysRequest {
        queue: dead(),
        ..Default::default()
    };
    lacks(messages.list_keys(keys).await, "peek", &dead());
    let summary = v1::SummarizeDeadLettersRequest {
        queue: dead(),
        ..Default::default()
    };
    let summary = watcher
        .dead_letters(0)
        .summarize_dead_letters(summary)
        .await;
    lacks(summary, "peek", &dead());
}

#[tokio::test]
async fn a_search_finds_and_counts_only_where_its_user_may_peek() {
    let (cluster, _) = with_letter().await;
    cluster.queue("mail").await;
    let publish = v1::PublishRequest {
        items: vec![item("mail", BODY)],
        ..Default::default()
    };
    cluster.publisher(0).publish(publish).await.unwrap();
    let rights = [allow(Right::Peek, "mail"), allow(Right::Watch, "*")];
    let reader = cluster.user("reader", &rights).await;
    for all_namespaces in [false, true] {
        let mut request = v1::SearchMessagesRequest {
            all_namespaces,
            ..search("")
        };
        let (mut queues, mut searched) = (Vec::new(), 0);
        loop {
            let page = reader.messages(0).search_messages(request.clone()).await;
            let page = page.unwrap().into_inner();
            queues.extend(page.matches.into_iter().map(|found| found.queue));
            searched += page.searched_messages;
            if page.next_page_token.is_empty() {
                break;
            }
            request.page_token = page.next_page_token;
        }
        assert_eq!((queues, searched), (vec!["mail".to_owned()], 1));
    }
}

#[tokio::test]
async fn the_text_of_a_jobs_filter_needs_peek_and_its_id_is_no_way_around_its_queue() {
    let (cluster, _) = with_letter().await;
    let delete = v1::DeleteDeadLettersRequest {
        queue: "orders.dead".to_owned(),
        filter: Some(v1::MessageFilter {
            body_text: BODY.to_owned(),
            ..Default::default()
        }),
        ..Default::default()
    };
    let rights = [allow(Right::Operate, "orders*")];
    let mut operator = cluster.user("operator", &rights).await.dead_letters(0);
    let begun = operator.delete_dead_letters(delete.clone()).await;
    lacks(begun, "peek", "orders.dead");
    let begun = cluster.dead_letters(0).delete_dead_letters(delete).await;
    let job_id = begun.unwrap().into_inner().job.unwrap().id;

    let listed = operator.list_jobs(v1::ListJobsRequest::default()).await;
    let job = listed.unwrap().into_inner().jobs.remove(0);
    assert_eq!(job.filter.unwrap().body_text, "(not shown)");

    let rights = [allow(Right::Operate, "mail")];
    let mut stranger = cluster.user("stranger", &rights).await.dead_letters(0);
    let listed = stranger.list_jobs(v1::ListJobsRequest::default()).await;
    assert!(listed.unwrap().into_inner().jobs.is_empty());
    let get = v1::GetJobRequest {
        job_id,
        ..Default::default()
    };
    fails(stranger.get_job(get).await, Reason::JobNotFound);
    let cancel = v1::CancelJobRequest {
        job_id,
        ..Default::default()
    };
    fails(stranger.cancel_job(cancel).await, Reason::JobNotFound);
}

#[tokio::test]
async fn a_reader_of_a_stream_stops_waiting_when_its_right_goes() {
    let cluster = Cluster::start_closed(1).await;
    create_stream(&cluster).await;
    let rights = [allow(Right::Peek, "events")];
    let mut reader = cluster.user("reader", &rights).await.streams(0);
    let mut read = v1::ReadStreamRequest {
        stream: "events".to_owned(),
        start: earliest(),
        ..Default::default()
    };
    reader.read_stream(read.clone()).await.unwrap();
    // If its wait ran out, the call would succeed.
    read.wait = seconds(20);
    let both = async {
        tokio::join!(
            reader.read_stream(read),
            cluster.disallow("reader", &rights)
        )
    };
    let (read, _) = tokio::time::timeout(PATIENCE, both).await.unwrap();
    lacks(read, "peek", "events");
}
