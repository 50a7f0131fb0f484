//! What somebody who works on dead letters may get wrong: each is named, and nothing moves.

use ticketrail_proto::v1;
use tonic::Code;

use crate::bad_input::{invalid, refused};
use crate::dead_letters::{redrive, to_queue};
use crate::support::Cluster;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wrong_redrive_moves_nothing() {
    let cluster = Cluster::with_letters(3).await;
    let mut service = cluster.dead_letters(0);
    let to = |to| v1::RedriveDeadLettersRequest {
        to,
        ..redrive(None)
    };
    let at = |rate| v1::RedriveDeadLettersRequest {
        messages_per_second: Some(rate),
        ..redrive(None)
    };
    let text = v1::MessageFilter {
        body_text: "x".repeat(1_025),
        ..Default::default()
    };
    let nowhere = Some(v1::DeadLetterTarget::default());
    for (request, field) in [
        (to(to_queue("late")), "to.routing_key"),
        (to(nowhere), "to.routing_key"),
        (at(0.0), "messages_per_second"),
        (at(f64::NAN), "messages_per_second"),
        (at(1e9), "messages_per_second"),
        (redrive(Some(text)), "filter.body_text"),
    ] {
        invalid(service.redrive_dead_letters(request).await, field);
    }
    let to_exchange = Some(v1::DeadLetterTarget {
        exchange: "ordres".to_owned(),
        ..Default::default()
    });
    for (request, reason) in [
        (to(to_queue("ordres")), "QUEUE_NOT_FOUND"),
        (to(to_exchange), "EXCHANGE_NOT_FOUND"),
    ] {
        let missing = service.redrive_dead_letters(request).await;
        refused(missing, Code::NotFound, reason, "");
    }
    let undo = v1::UndoRedriveRequest {
        job_id: 7,
        ..Default::default()
    };
    let unknown = service.undo_redrive(undo).await;
    refused(unknown, Code::NotFound, "JOB_NOT_FOUND", "");
    let jobs = service.list_jobs(v1::ListJobsRequest::default()).await;
    assert_eq!(jobs.unwrap().into_inner().jobs, []);
    assert_eq!(cluster.ready("late").await, 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wrong_message_leaves_the_letter_where_it_is() {
    let cluster = Cluster::with_letters(1).await;
    let mut service = cluster.dead_letters(0);
    let replace = |message_id, routing_key: &str, message| v1::ReplaceDeadLetterRequest {
        queue: "late".to_owned(),
        message_id,
        routing_key: routing_key.to_owned(),
        message,
        ..Default::default()
    };
    let message = || Some(v1::Message::default());
    let urgent = Some(v1::Message {
        properties: Some(v1::Properties {
            priority: Some(32),
            ..Default::default()
        }),
        ..Default::default()
    });
    for (request, field) in [
        (replace(0, "", message()), "message_id"),
        (replace(1, "", None), "message"),
        (replace(1, "", urgent), "message.properties.priority"),
    ] {
        invalid(service.replace_dead_letter(request).await, field);
    }
    // Both would be lost.
    let nowhere = service.replace_dead_letter(replace(1, "ordres", message()));
    refused(nowhere.await, Code::FailedPrecondition, "UNROUTABLE", "");
    assert_eq!(cluster.ready("late").await, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn page_tokens_belong_to_their_filter() {
    let cluster = Cluster::with_letters(2).await;
    let peek = |page_token: String, dead_letters_only| v1::PeekRequest {
        queue: "late".to_owned(),
        page_size: Some(1),
        page_token,
        dead_letters_only,
        ..Default::default()
    };
    let mut consumer = cluster.consumer(0);
    let page = consumer.peek(peek(String::new(), true)).await.unwrap();
    let token = page.into_inner().next_page_token;
    invalid(
        consumer.peek(peek(token.clone(), false)).await,
        "page_token",
    );
    let next = consumer.peek(peek(token, true)).await.unwrap();
    assert_eq!(next.into_inner().messages.len(), 1);
    let summarize = v1::SummarizeDeadLettersRequest {
        queue: "late".to_owned(),
        page_token: "x".to_owned(),
        ..Default::default()
    };
    let mut service = cluster.dead_letters(0);
    let summary = service.summarize_dead_letters(summarize).await;
    invalid(summary, "page_token");
    let list = v1::ListJobsRequest {
        page_token: "x".to_owned(),
        ..Default::default()
    };
    invalid(service.list_jobs(list).await, "page_token");
}
