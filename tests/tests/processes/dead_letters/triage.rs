//! Somebody works on dead letters: finds out why they died, repairs one, and sends others back a few at a time.

use bytes::Bytes;
use ticketrail_proto::v1::header_value::Value;
use ticketrail_proto::v1::{
    CancelJobRequest, DeathReason, Header, HeaderValue, Job, JobState, Message, MessageFilter,
    PauseJobRequest, PeekRequest, PeekedMessage, Properties, PublishItem,
    RedriveDeadLettersRequest, ReplaceDeadLetterRequest, ResumeJobRequest, SettleKind,
    SummarizeDeadLettersRequest,
};
use ticketrail_tests::cluster::checks::{agreed, conserved};
use ticketrail_tests::cluster::producer::{batch, item};
use ticketrail_tests::cluster::{Cluster, duration, millis, secs, within};

use super::{bodies, take_and_settle};

const ORDERS: &str = "orders";
const DEAD: &str = "dead orders";
/// They are rejected: customer and body.
const REJECTED: [(i64, &str); 3] = [(12, "no cup"), (13, "no cup"), (12, "no sugar")];
/// They expire.
const LATE: [(i64, &str); 9] = [
    (12, "a"),
    (12, "b"),
    (13, "c"),
    (12, "d"),
    (12, "e"),
    (13, "f"),
    (12, "g"),
    (12, "h"),
    (12, "no cup"),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dead_letters_are_understood_repaired_and_sent_back() {
    let cluster = Cluster::start().await;
    cluster.has_newest_version().await;
    cluster.queue(DEAD).create().await;
    let orders = cluster.queue(ORDERS).dead_letters_to(DEAD);
    orders.create().await;
    publish(&cluster, &REJECTED, None).await;
    let count = REJECTED.len() as u32;
    take_and_settle(&cluster.on(1), ORDERS, count, SettleKind::Reject).await;
    let at_once = Properties {
        ttl: Some(duration(millis(1))),
        ..Properties::default()
    };
    publish(&cluster, &LATE, Some(at_once)).await;
    let all = (REJECTED.len() + LATE.len()) as u64;
    let what = "all to be dead";
    cluster
        .stats_when(DEAD, what, |stats| stats.ready == all)
        .await;

    they_are_counted_by_their_reasons(&cluster).await;
    one_is_found_and_repaired(&cluster).await;
    some_go_back_until_somebody_stops_that(&cluster).await;
    for queue in [ORDERS, DEAD] {
        conserved(queue, &cluster.stats(queue).await);
    }
    agreed(&cluster).await;
}

async fn publish(
    cluster: &Cluster,
    orders: &[(i64, &'static str)],
    properties: Option<Properties>,
) {
    let order = |(customer, body): &(i64, &'static str)| PublishItem {
        message: Some(Message {
            body: Bytes::from(*body),
            headers: vec![customer_is(Value::Integer(*customer))],
            properties: properties.clone(),
        }),
        ..item(ORDERS, "")
    };
    let request = batch(orders.iter().map(order).collect());
    let mut node = cluster.on(1);
    let published = node.publisher.publish(within(secs(10), request)).await;
    published.unwrap();
}

fn customer_is(value: Value) -> Header {
    Header {
        key: "customer".to_owned(),
        value: Some(HeaderValue { value: Some(value) }),
        ..Default::default()
    }
}

async fn they_are_counted_by_their_reasons(cluster: &Cluster) {
    let request = SummarizeDeadLettersRequest {
        queue: DEAD.to_owned(),
        ..SummarizeDeadLettersRequest::default()
    };
    let mut node = cluster.on(2);
    let call = within(secs(10), request);
    let summary = node.dead_letters.summarize_dead_letters(call).await;
    let summary = summary.unwrap().into_inner();
    assert_eq!((&*summary.next_page_token, summary.in_flight), ("", 0));
    let groups = summary.groups.iter();
    let groups = groups.map(|group| (&*group.source_queue, group.reason(), group.count));
    let mut groups: Vec<_> = groups.collect();
    groups.sort_unstable_by_key(|(_, reason, _)| *reason as i32);
    let rejected = (ORDERS, DeathReason::Rejected, REJECTED.len() as u64);
    let expired = (ORDERS, DeathReason::Expired, LATE.len() as u64);
    assert_eq!(groups, [rejected, expired]);
}

/// Nothing is leased by a look, whatever is asked for.
async fn found(cluster: &Cluster, filter: MessageFilter) -> Vec<PeekedMessage> {
    let request = PeekRequest {
        queue: DEAD.to_owned(),
        filter: Some(filter),
        dead_letters_only: true,
        ..PeekRequest::default()
    };
    let mut node = cluster.on(3);
    let page = node.consumer.peek(within(secs(10), request)).await;
    let page = page.unwrap().into_inner();
    assert_eq!(page.next_page_token, "");
    assert_eq!(cluster.stats(DEAD).await.granted, 0);
    page.messages
}

async fn one_is_found_and_repaired(cluster: &Cluster) {
    let filter = MessageFilter {
        reasons: vec![DeathReason::Rejected as i32],
        // As somebody writes it at a terminal.
        headers: vec![customer_is(Value::Text("12".to_owned()))],
        body_text: "cup".to_owned(),
        ..MessageFilter::default()
    };
    let letters = found(cluster, filter.clone()).await;
    assert_eq!(bodies(&letters), ["no cup"]);
    let repaired = ReplaceDeadLetterRequest {
        queue: DEAD.to_owned(),
        message_id: letters[0].message_id,
        message: Some(Message {
            body: Bytes::from("a cup"),
            ..Message::default()
        }),
        ..ReplaceDeadLetterRequest::default()
    };
    let mut node = cluster.on(1);
    let call = within(secs(10), repaired);
    let replaced = node.dead_letters.replace_dead_letter(call).await;
    assert_eq!(replaced.unwrap().into_inner().queues, 1);
    assert_eq!(found(cluster, filter).await, []);
    // It is where the letter came from.
    let done = take_and_settle(&node, ORDERS, 1, SettleKind::Ack).await;
    assert_eq!(done, ["a cup"]);
}

async fn some_go_back_until_somebody_stops_that(cluster: &Cluster) {
    let expired = MessageFilter {
        reasons: vec![DeathReason::Expired as i32],
        ..MessageFilter::default()
    };
    let request = RedriveDeadLettersRequest {
        queue: DEAD.to_owned(),
        filter: Some(expired.clone()),
        // So slow that it is not done before it is stopped.
        messages_per_second: Some(1.0),
        ..RedriveDeadLettersRequest::default()
    };
    let mut calls = cluster.on(2).dead_letters;
    let begun = calls.redrive_dead_letters(within(secs(10), request)).await;
    let job_id = begun.unwrap().into_inner().job.unwrap().id;
    let has_moved = |moved| move |job: &Job| job.moved >= moved;
    cluster
        .job_when(job_id, "the first to go back", has_moved(1))
        .await;

    let namespace = String::new();
    let pause = PauseJobRequest { namespace, job_id };
    let paused = calls.pause_job(within(secs(10), pause)).await;
    let paused = paused.unwrap().into_inner().job.unwrap();
    assert_eq!(paused.state(), JobState::Paused);
    let namespace = String::new();
    let resume = ResumeJobRequest { namespace, job_id };
    let resumed = calls.resume_job(within(secs(10), resume)).await;
    let resumed = resumed.unwrap().into_inner().job.unwrap();
    assert_eq!(resumed.state(), JobState::Running);
    let more = has_moved(paused.moved + 1);
    cluster
        .job_when(job_id, "another one to go back", more)
        .await;
    let namespace = String::new();
    let cancel = CancelJobRequest { namespace, job_id };
    let cancelled = calls.cancel_job(within(secs(10), cancel)).await;
    let cancelled = cancelled.unwrap().into_inner().job.unwrap();
    assert_eq!(cancelled.state(), JobState::Cancelled);

    // What it did stays, and the others are where they were.
    let left = LATE.len() - cancelled.moved as usize;
    assert!(left > 0, "{cancelled:?}");
    assert_eq!(found(cluster, expired).await.len(), left);
    let orders = cluster.stats(ORDERS).await;
    assert_eq!(orders.ready, cancelled.moved, "{orders:?}");
}
