//! The table of dead letters, the work on them, delayed messages and leases: call, status, reason, field.

use bytes::Bytes;
use prost_types::{FieldMask, Timestamp};
use ticketrail_proto::v1::end_leases_request::Holder;
use ticketrail_proto::v1::{
    CancelDelayedRequest, CancelJobRequest, DeadLetterTarget, DeleteDeadLettersRequest,
    EndLeasesRequest, GetJobRequest, Header, HeaderValue, Message, MessageFilter, PauseJobRequest,
    PeekRequest, QueueSettings, RedriveDeadLettersRequest, ReplaceDeadLetterRequest,
    ResumeJobRequest, SettleKind, SettleOutcome, SummarizeDeadLettersRequest, UndoRedriveRequest,
    UpdateQueueRequest,
};
use ticketrail_tests::cluster::consumer::{receive, settle};
use ticketrail_tests::cluster::producer::{batch, item};
use ticketrail_tests::cluster::{Clients, Cluster};

use super::watched::{Expected, Watched, failed, invalid, not_found};
use super::{NO_RATES, soon};

/// It has three dead letters.
const DEAD: &str = "dead";
const UNKNOWN_JOB: u64 = 99;

pub(super) async fn dead_letters(cluster: &Cluster) {
    let mut node = cluster.on(2);
    let deleted = with_three_letters(cluster, &mut node).await;
    let watched = Watched::new(cluster).await;
    redrives(&watched, &mut node).await;
    filters(&watched, &mut node).await;
    jobs(&watched, &mut node, deleted).await;
    replacements(&watched, &mut node).await;
    limits_below_what_is_there(&watched, &mut node).await;
    delayed_and_leased(&watched, &mut node).await;
    watched.done();
}

/// Three dead letters, and a job that has ended without touching them.
async fn with_three_letters(cluster: &Cluster, node: &mut Clients) -> u64 {
    cluster.queue(DEAD).create().await;
    let sick = cluster.queue("sick").dead_letters_to(DEAD);
    sick.create().await;
    let request = batch(vec![item("sick", "hopeless"); 3]);
    node.publisher.publish(soon(request)).await.unwrap();
    let taken = receive(node, "sick", 3).await.unwrap();
    let receipts: Vec<_> = taken.into_iter().map(|one| one.receipt).collect();
    let rejected = settle(node, "sick", &receipts, SettleKind::Reject).await;
    assert_eq!(rejected.unwrap(), [SettleOutcome::Ok; 3]);
    let nothing = DeleteDeadLettersRequest {
        queue: DEAD.to_owned(),
        filter: Some(MessageFilter {
            message_ids: vec![u64::MAX],
            ..MessageFilter::default()
        }),
        ..DeleteDeadLettersRequest::default()
    };
    let job = node.dead_letters.delete_dead_letters(soon(nothing)).await;
    let job = job.unwrap().into_inner().job.unwrap();
    assert_eq!(cluster.job_done(job.id).await.moved, 0);
    assert_eq!(cluster.stats(DEAD).await.ready, 3);
    job.id
}

fn of_dead() -> RedriveDeadLettersRequest {
    RedriveDeadLettersRequest {
        queue: DEAD.to_owned(),
        ..RedriveDeadLettersRequest::default()
    }
}

async fn redrives(watched: &Watched<'_>, node: &mut Clients) {
    let of = |queue: &str| RedriveDeadLettersRequest {
        queue: queue.to_owned(),
        ..of_dead()
    };
    let to = |exchange: &str, key: Option<&str>| RedriveDeadLettersRequest {
        to: Some(DeadLetterTarget {
            exchange: exchange.to_owned(),
            routing_key: key.map(str::to_owned),
        }),
        ..of_dead()
    };
    #[rustfmt::skip]
    let rows: Vec<(&str, RedriveDeadLettersRequest, Expected<'_>)> = vec![
        ("of no queue", of(""), invalid("queue")),
        ("of a queue that is not there", of("nowhere"), not_found("QUEUE_NOT_FOUND")),
        ("to nowhere", to("", Some("nowhere")), not_found("QUEUE_NOT_FOUND")),
        ("to an exchange that is not there", to("nowhere", None), not_found("EXCHANGE_NOT_FOUND")),
        ("to itself", to("", Some(DEAD)), invalid("to.routing_key")),
        ("to no name", to("", None), invalid("to.routing_key")),
        ("to an exchange of a bad name", to("\t", None), invalid("to.exchange")),
    ];
    let rates = NO_RATES.map(|rate| {
        let request = RedriveDeadLettersRequest {
            messages_per_second: Some(rate),
            ..of_dead()
        };
        ("no rate", request, invalid("messages_per_second"))
    });
    for (what, request, expected) in rows.into_iter().chain(rates) {
        let answer = node.dead_letters.redrive_dead_letters(soon(request)).await;
        watched.refused(what, answer, expected).await;
    }
}

/// Each call that takes a filter refuses a bad one.
async fn filters(watched: &Watched<'_>, node: &mut Clients) {
    let none = MessageFilter::default;
    let no_time = Some(Timestamp {
        seconds: 0,
        nanos: -1,
    });
    let header = Header {
        key: "k".to_owned(),
        value: Some(HeaderValue::default()),
        ..Default::default()
    };
    #[rustfmt::skip]
    let rows: Vec<(&str, MessageFilter, &str)> = vec![
        ("1,001 ids", MessageFilter { message_ids: vec![1; 1_001], ..none() }, "filter.message_ids"),
        ("1,001 offsets", MessageFilter { offsets: vec![1; 1_001], ..none() }, "filter.offsets"),
        ("an unknown reason", MessageFilter { reasons: vec![2, 99], ..none() }, "filter.reasons[1]"),
        ("no reason", MessageFilter { reasons: vec![0], ..none() }, "filter.reasons[0]"),
        ("a long name", MessageFilter { source_queue: "x".repeat(256), ..none() }, "filter.source_queue"),
        ("no time", MessageFilter { died_after: no_time, ..none() }, "filter.died_after"),
        ("no time, either", MessageFilter { died_before: no_time, ..none() }, "filter.died_before"),
        ("17 headers", MessageFilter { headers: vec![header.clone(); 17], ..none() }, "filter.headers"),
        ("a header of no kind", MessageFilter { headers: vec![header], ..none() }, "filter.headers[0].value"),
        ("a long text", MessageFilter { body_text: "x".repeat(1_025), ..none() }, "filter.body_text"),
        ("an unknown failure", MessageFilter { failure_kinds: vec![1, 99], ..none() }, "filter.failure_kinds[1]"),
        ("a long reason", MessageFilter { failure_reason: Some("x".repeat(257)), ..none() }, "filter.failure_reason"),
        ("a long pattern", MessageFilter { failure_pattern: Some("x".repeat(257)), ..none() }, "filter.failure_pattern"),
    ];
    let queue = || DEAD.to_owned();
    for (what, filter, field) in rows {
        let filter = Some(filter);
        let request = RedriveDeadLettersRequest {
            filter: filter.clone(),
            ..of_dead()
        };
        let answer = node.dead_letters.redrive_dead_letters(soon(request)).await;
        watched.refused(what, answer, invalid(field)).await;
        let request = DeleteDeadLettersRequest {
            queue: queue(),
            filter: filter.clone(),
            ..DeleteDeadLettersRequest::default()
        };
        let answer = node.dead_letters.delete_dead_letters(soon(request)).await;
        watched.refused(what, answer, invalid(field)).await;
        let request = SummarizeDeadLettersRequest {
            queue: queue(),
            filter: filter.clone(),
            ..SummarizeDeadLettersRequest::default()
        };
        let answer = node.dead_letters.summarize_dead_letters(soon(request));
        watched.refused(what, answer.await, invalid(field)).await;
        let request = PeekRequest {
            queue: queue(),
            filter,
            ..PeekRequest::default()
        };
        let answer = node.consumer.peek(soon(request)).await;
        watched.refused(what, answer, invalid(field)).await;
    }
}

/// Jobs that are not there, and one that deleted and has ended.
async fn jobs(watched: &Watched<'_>, node: &mut Clients, deleted: u64) {
    let calls = &mut node.dead_letters;
    let namespace = String::new;
    let (missing, ended) = (not_found("JOB_NOT_FOUND"), failed("JOB_ENDED"));
    let request = GetJobRequest {
        namespace: namespace(),
        job_id: UNKNOWN_JOB,
    };
    let answer = calls.get_job(soon(request)).await;
    watched.refused("an unknown job", answer, missing).await;
    for (job_id, expected) in [(UNKNOWN_JOB, missing), (deleted, ended)] {
        let request = PauseJobRequest {
            namespace: namespace(),
            job_id,
        };
        let answer = calls.pause_job(soon(request)).await;
        watched.refused("to pause", answer, expected).await;
        let request = ResumeJobRequest {
            namespace: namespace(),
            job_id,
        };
        let answer = calls.resume_job(soon(request)).await;
        watched.refused("to resume", answer, expected).await;
        let request = CancelJobRequest {
            namespace: namespace(),
            job_id,
        };
        let answer = calls.cancel_job(soon(request)).await;
        watched.refused("to cancel", answer, expected).await;
        // What was deleted is gone for good.
        let request = UndoRedriveRequest {
            namespace: namespace(),
            job_id,
        };
        let answer = calls.undo_redrive(soon(request)).await;
        watched.refused("to undo", answer, missing).await;
    }
}

async fn replacements(watched: &Watched<'_>, node: &mut Clients) {
    let request = PeekRequest {
        queue: DEAD.to_owned(),
        ..PeekRequest::default()
    };
    let letters = node.consumer.peek(soon(request)).await.unwrap();
    let good = || ReplaceDeadLetterRequest {
        queue: DEAD.to_owned(),
        message_id: letters.get_ref().messages[0].message_id,
        message: Some(Message::default()),
        ..ReplaceDeadLetterRequest::default()
    };
    let (nowhere, no_queue) = ("nowhere".to_owned(), String::new());
    #[rustfmt::skip]
    let rows: Vec<(&str, ReplaceDeadLetterRequest, Expected<'_>)> = vec![
        ("by no message", ReplaceDeadLetterRequest { message: None, ..good() }, invalid("message")),
        ("of no queue", ReplaceDeadLetterRequest { queue: no_queue, ..good() }, invalid("queue")),
        ("of one that is not there", ReplaceDeadLetterRequest { message_id: u64::MAX, ..good() }, not_found("DEAD_LETTER_NOT_FOUND")),
        ("by one to nowhere", ReplaceDeadLetterRequest { routing_key: nowhere.clone(), ..good() }, failed("UNROUTABLE")),
        ("by one to no exchange", ReplaceDeadLetterRequest { exchange: nowhere, ..good() }, not_found("EXCHANGE_NOT_FOUND")),
    ];
    for (what, request, expected) in rows {
        let answer = node.dead_letters.replace_dead_letter(soon(request)).await;
        watched.refused(what, answer, expected).await;
    }
}

async fn limits_below_what_is_there(watched: &Watched<'_>, node: &mut Clients) {
    let none = QueueSettings::default;
    let rows = [
        (
            "max_messages",
            QueueSettings {
                max_messages: Some(2),
                ..none()
            },
        ),
        (
            "max_bytes",
            QueueSettings {
                max_bytes: Some(2),
                ..none()
            },
        ),
    ];
    for (field, settings) in rows {
        let request = UpdateQueueRequest {
            name: DEAD.to_owned(),
            settings: Some(settings),
            update_mask: Some(FieldMask {
                paths: vec![field.to_owned()],
            }),
            ..UpdateQueueRequest::default()
        };
        let answer = node.topology.update_queue(soon(request)).await;
        let wrong = format!("settings.{field}");
        watched.refused(field, answer, invalid(&wrong)).await;
    }
}

async fn delayed_and_leased(watched: &Watched<'_>, node: &mut Clients) {
    let cancel = |queue: &str, count: usize| CancelDelayedRequest {
        queue: queue.to_owned(),
        message_ids: vec![1; count],
        ..CancelDelayedRequest::default()
    };
    let rows = [
        ("no message", cancel("", 0), invalid("message_ids")),
        ("1,001 messages", cancel("", 1_001), invalid("message_ids")),
        (
            "of a queue that is not there",
            cancel("nowhere", 1),
            not_found("QUEUE_NOT_FOUND"),
        ),
    ];
    for (what, request, expected) in rows {
        let answer = node.publisher.cancel_delayed(soon(request)).await;
        watched.refused(what, answer, expected).await;
    }
    let half = Holder::SessionId(Bytes::from_static(b"8 bytes!"));
    let rows = [
        ("of nobody", None, "session_id"),
        ("of half a session", Some(half), "session_id"),
        (
            "not of everybody",
            Some(Holder::Everybody(false)),
            "everybody",
        ),
    ];
    for (what, holder, field) in rows {
        let request = EndLeasesRequest {
            queue: DEAD.to_owned(),
            holder,
            ..EndLeasesRequest::default()
        };
        let answer = node.admin.end_leases(soon(request)).await;
        watched.refused(what, answer, invalid(field)).await;
    }
}
