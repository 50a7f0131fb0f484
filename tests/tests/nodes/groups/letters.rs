//! Dead letters of groups. Each answer names the stream and the group in two fields.

use ticketrail_proto::v1::{self, SettleKind};

use super::{EARLIEST, create, keeping, ok};
use crate::bad_input::invalid;
use crate::dead_letters::{redrive, to_queue};
use crate::support::{Cluster, bodies};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dead_letters_belong_to_the_group_that_gave_them_up() {
    let cluster = Cluster::start(1).await;
    cluster.queue("late").await;
    cluster.queue_with("orders", keeping(100)).await;
    cluster.publish(0, 0..2).await;
    let to_late = v1::QueueSettings {
        dead_letter: to_queue("late"),
        ..Default::default()
    };
    let parks = v1::QueueSettings {
        on_reject: v1::RejectPolicy::Park as i32,
        ..Default::default()
    };
    let mut message_id = 0;
    for (name, settings) in [
        ("billing", to_late.clone()),
        ("mails", to_late),
        ("audit", parks),
    ] {
        let request = v1::CreateGroupRequest {
            settings: Some(settings),
            ..create(name, EARLIEST)
        };
        ok(cluster.streams(0).create_group(request).await);
        let got = cluster.received(name, 2).await;
        cluster.settled(&got, SettleKind::Reject).await;
        message_id = got[0].message_id;
    }
    letters_name_their_group(&cluster).await;
    a_redrive_reaches_one_group(&cluster).await;
    parked_letters_are_worked_on_in_their_group(&cluster).await;
    events_name_their_group(&cluster, message_id).await;
    a_letter_is_corrected_and_then_skipped_for_its_group_alone(&cluster).await;
}

fn from_group(group: &str) -> Option<v1::MessageFilter> {
    Some(v1::MessageFilter {
        source_queue: "orders".to_owned(),
        source_group: group.to_owned(),
        ..Default::default()
    })
}

async fn sources(cluster: &Cluster, request: v1::SummarizeDeadLettersRequest) -> Vec<String> {
    let summary = ok(cluster
        .dead_letters(0)
        .summarize_dead_letters(request)
        .await);
    let source = |one: &v1::DeadLetterGroup| {
        format!("{} {} {}", one.source_queue, one.source_group, one.count)
    };
    summary.groups.iter().map(source).collect()
}

async fn letters_name_their_group(cluster: &Cluster) {
    let summary = |filter| v1::SummarizeDeadLettersRequest {
        queue: "late".to_owned(),
        filter,
        ..Default::default()
    };
    assert_eq!(
        sources(cluster, summary(from_group(""))).await,
        ["orders billing 2", "orders mails 2"]
    );
    assert_eq!(
        sources(cluster, summary(from_group("mails"))).await,
        ["orders mails 2"]
    );
    let peek = v1::PeekRequest {
        queue: "late".to_owned(),
        ..Default::default()
    };
    let letters = ok(cluster.consumer(0).peek(peek).await).messages;
    let death = &letters[0].deaths[0];
    assert_eq!(
        (&*death.queue, &*death.group, &*death.original_routing_key),
        ("orders", "billing", "orders")
    );
}

async fn a_letter_is_corrected_and_then_skipped_for_its_group_alone(cluster: &Cluster) {
    let replace = v1::ReplaceDeadLetterRequest {
        queue: "late".to_owned(),
        offset: Some(0),
        message: Some(v1::Message::default()),
        ..Default::default()
    };
    let message_id = ok(cluster.dead_letters(0).replace_dead_letter(replace).await).message_id;
    assert_eq!(cluster.received("mails", 2).await, []);
    let corrected = cluster.received("billing", 2).await;
    assert_eq!(bodies(&corrected), [""]);
    cluster.settled(&corrected, SettleKind::Nack).await;
    let skip = |offset| v1::DeleteMessagesRequest {
        queue: "orders".to_owned(),
        group: "billing".to_owned(),
        messages: vec![v1::MessageReference { offset, message_id }],
        ..Default::default()
    };
    invalid(
        cluster.messages(0).delete_messages(skip(2)).await,
        "messages.offset",
    );
    ok(cluster.messages(0).delete_messages(skip(0)).await);
    assert_eq!(cluster.group(0, "billing").await.lag, 0);
    assert_eq!(cluster.stats(0, "orders").await.kept, 2);
}

async fn a_redrive_reaches_one_group(cluster: &Cluster) {
    let started = ok(cluster
        .dead_letters(0)
        .redrive_dead_letters(redrive(from_group("mails")))
        .await);
    assert_eq!(cluster.ended(started.job).await.moved, 2);
    assert_eq!(cluster.received("billing", 2).await, []);
    let again = cluster.received("mails", 2).await;
    assert_eq!(bodies(&again), ["0", "1"]);
    // A second death has the key that the message had after the first.
    cluster.settled(&again, SettleKind::Reject).await;
    letters_name_their_group(cluster).await;
    assert_eq!(cluster.stats(0, "orders").await.kept, 2);
}

async fn parked_letters_are_worked_on_in_their_group(cluster: &Cluster) {
    let (queue, group) = (|| "orders".to_owned(), || "audit".to_owned());
    let summary = v1::SummarizeDeadLettersRequest {
        queue: queue(),
        group: group(),
        ..Default::default()
    };
    assert_eq!(sources(cluster, summary).await, ["orders audit 2"]);
    let first = v1::MessageFilter {
        offsets: vec![0],
        ..Default::default()
    };
    let delete = v1::DeleteDeadLettersRequest {
        queue: queue(),
        group: group(),
        filter: Some(first),
        ..Default::default()
    };
    let started = ok(cluster.dead_letters(0).delete_dead_letters(delete).await);
    let job = cluster.ended(started.job).await;
    assert_eq!((job.queue, job.group, job.moved), (queue(), group(), 1));
    let rest = v1::RedriveDeadLettersRequest {
        queue: queue(),
        group: group(),
        ..Default::default()
    };
    let started = ok(cluster.dead_letters(0).redrive_dead_letters(rest).await);
    cluster.ended(started.job).await;
    assert_eq!(bodies(&cluster.received("audit", 2).await), ["1"]);
    ok(cluster
        .dead_letters(0)
        .list_jobs(v1::ListJobsRequest::default())
        .await);
}

async fn events_name_their_group(cluster: &Cluster, message_id: u64) {
    let request = v1::ListMessageEventsRequest {
        message_id,
        ..Default::default()
    };
    let events = ok(cluster.messages(0).list_message_events(request).await).events;
    let delivered = events
        .iter()
        .filter(|event| event.kind() == v1::MessageEventKind::Delivered);
    let to: Vec<_> = delivered
        .map(|event| (&*event.queue, &*event.group))
        .collect();
    assert_eq!(
        to,
        ["billing", "mails", "audit", "mails"].map(|group| ("orders", group))
    );
}
