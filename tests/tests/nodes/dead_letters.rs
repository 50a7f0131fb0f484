//! Dead letters, as somebody works on them in any language: counted, looked at, sent back, taken back, replaced and deleted.

use std::time::Duration;

use ticketrail_proto::v1::{self, DeathReason, JobKind, JobState};
use tonic::Code;

use crate::bad_input::refused;
use crate::support::{Cluster, PATIENCE};

/// Where dead letters go: to a queue of this name.
pub(crate) fn to_queue(name: &str) -> Option<v1::DeadLetterTarget> {
    Some(v1::DeadLetterTarget {
        routing_key: Some(name.to_owned()),
        ..Default::default()
    })
}

impl Cluster {
    /// One node with the queue `orders`, and the numbers 0 to `count` - 1 that it gave up in `late`.
    pub(crate) async fn with_letters(count: u32) -> Self {
        let cluster = Self::start(1).await;
        cluster.queue("late").await;
        let settings = v1::QueueSettings {
            dead_letter: to_queue("late"),
            ..Default::default()
        };
        cluster.queue_with("orders", settings).await;
        cluster.publish(0, 0..count).await;
        let receive = v1::ReceiveRequest {
            queue: "orders".to_owned(),
            max_messages: Some(count),
            ..Default::default()
        };
        let received = cluster.consumer(0).receive(receive).await.unwrap();
        let deliveries = received.into_inner().deliveries.into_iter();
        let items = deliveries.map(|delivery| v1::SettleItem {
            receipt: delivery.receipt,
            kind: v1::SettleKind::Reject as i32,
            ..Default::default()
        });
        let reject = v1::SettleRequest {
            queue: "orders".to_owned(),
            items: items.collect(),
            ..Default::default()
        };
        cluster.consumer(0).settle(reject).await.unwrap();
        assert_eq!(cluster.ready("late").await, u64::from(count));
        cluster
    }

    pub(crate) async fn ready(&self, queue: &str) -> u64 {
        self.stats(0, queue).await.ready
    }

    async fn peeked(&self, queue: &str, filter: v1::MessageFilter) -> Vec<v1::PeekedMessage> {
        let mut request = v1::PeekRequest {
            queue: queue.to_owned(),
            filter: Some(filter),
            ..Default::default()
        };
        let mut found = Vec::new();
        loop {
            let page = self.consumer(0).peek(request.clone()).await.unwrap();
            let page = page.into_inner();
            found.extend(page.messages);
            if page.next_page_token.is_empty() {
                return found;
            }
            request.page_token = page.next_page_token;
        }
    }

    /// Waits for the end of a job.
    pub(crate) async fn ended(&self, job: Option<v1::Job>) -> v1::Job {
        let job_id = job.unwrap().id;
        let ended = async {
            loop {
                let request = v1::GetJobRequest {
                    job_id,
                    ..Default::default()
                };
                let answer = self.dead_letters(0).get_job(request).await.unwrap();
                let job = answer.into_inner().job.unwrap();
                if job.ended_at.is_some() {
                    return job;
                }
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        let ended = tokio::time::timeout(PATIENCE, ended).await;
        ended.expect("the job ends")
    }
}

fn with_text(text: &str) -> v1::MessageFilter {
    v1::MessageFilter {
        body_text: text.to_owned(),
        ..Default::default()
    }
}

pub(crate) fn redrive(filter: Option<v1::MessageFilter>) -> v1::RedriveDeadLettersRequest {
    v1::RedriveDeadLettersRequest {
        queue: "late".to_owned(),
        filter,
        ..Default::default()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dead_letters_are_counted_and_looked_at_without_a_lease() {
    let cluster = Cluster::with_letters(5).await;
    let request = v1::SummarizeDeadLettersRequest {
        queue: "late".to_owned(),
        ..Default::default()
    };
    let mut service = cluster.dead_letters(0);
    let summary = service.summarize_dead_letters(request);
    let summary = summary.await.unwrap().into_inner();
    let group = &summary.groups[0];
    assert_eq!((group.source_queue.as_str(), group.count), ("orders", 5));
    assert_eq!(group.reason(), DeathReason::Rejected);
    assert!(group.first_time.is_some() && summary.next_page_token.is_empty());

    let found = cluster.peeked("late", with_text("3")).await;
    assert_eq!(found.len(), 1);
    let death = &found[0].deaths[0];
    let published_to = (&*death.original_exchange, &*death.original_routing_key);
    assert_eq!(published_to, ("", "orders"));
    assert_eq!(cluster.stats(0, "late").await.in_flight, 0);

    // A message that never died is none.
    cluster.publish(0, 5..6).await;
    let letters = v1::PeekRequest {
        queue: "orders".to_owned(),
        dead_letters_only: true,
        ..Default::default()
    };
    let letters = cluster.consumer(0).peek(letters).await.unwrap();
    assert_eq!(letters.into_inner().messages, []);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_redrive_sends_back_what_fits_and_is_undone() {
    let cluster = Cluster::with_letters(5).await;
    let mut service = cluster.dead_letters(0);
    let started = service.redrive_dead_letters(redrive(Some(with_text("3"))));
    let started = started.await.unwrap().into_inner().job;
    let redriven = cluster.ended(started).await;
    assert_eq!((redriven.kind(), redriven.moved), (JobKind::Redrive, 1));
    assert_eq!((redriven.state(), redriven.progress), (JobState::Done, 1.0));
    assert_eq!(redriven.filter, Some(with_text("3")));
    let back = cluster.peeked("orders", v1::MessageFilter::default()).await;
    assert_eq!((back.len(), back[0].redriven_by), (1, redriven.id));
    assert_eq!(cluster.ready("late").await, 4);

    let undo = v1::UndoRedriveRequest {
        job_id: redriven.id,
        ..Default::default()
    };
    let undone = service.undo_redrive(undo).await.unwrap().into_inner().job;
    let undone = cluster.ended(undone).await;
    assert_eq!((undone.moved, undone.undone_job_id), (1, redriven.id));
    assert_eq!(cluster.ready("orders").await, 0);
    assert_eq!(cluster.ready("late").await, 5);

    let mut page = v1::ListJobsRequest {
        page_size: Some(1),
        ..Default::default()
    };
    let mut listed = Vec::new();
    loop {
        let answer = service.list_jobs(page.clone()).await.unwrap().into_inner();
        listed.extend(answer.jobs.into_iter().map(|job| job.id));
        page.page_token = answer.next_page_token;
        if page.page_token.is_empty() {
            break;
        }
    }
    assert_eq!(listed, [undone.id, redriven.id], "the newest first");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_dead_letter_is_repaired_and_the_others_are_deleted() {
    let cluster = Cluster::with_letters(3).await;
    let mut service = cluster.dead_letters(0);
    let broken = cluster.peeked("late", with_text("1")).await.remove(0);
    let replace = v1::ReplaceDeadLetterRequest {
        queue: "late".to_owned(),
        message_id: broken.message_id,
        message: Some(v1::Message {
            body: "repaired".into(),
            ..Default::default()
        }),
        ..Default::default()
    };
    let replaced = service.replace_dead_letter(replace.clone()).await.unwrap();
    assert_eq!(replaced.into_inner().queues, 1);
    // Without an exchange and a key it goes to where the letter came from.
    let there = cluster.peeked("orders", with_text("repaired")).await;
    assert_eq!((there.len(), there[0].deaths.len()), (1, 0));
    let again = service.replace_dead_letter(replace).await;
    refused(again, Code::NotFound, "DEAD_LETTER_NOT_FOUND", "");

    let delete = v1::DeleteDeadLettersRequest {
        queue: "late".to_owned(),
        ..Default::default()
    };
    let deleted = service.delete_dead_letters(delete).await.unwrap();
    let deleted = cluster.ended(deleted.into_inner().job).await;
    assert_eq!((deleted.kind(), deleted.moved), (JobKind::Delete, 2));
    assert_eq!(cluster.ready("late").await, 0);
    assert_eq!(cluster.ready("orders").await, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_job_is_paused_resumed_and_cancelled() {
    let cluster = Cluster::with_letters(5).await;
    let mut service = cluster.dead_letters(0);
    let slow = v1::RedriveDeadLettersRequest {
        messages_per_second: Some(0.001),
        ..redrive(None)
    };
    let started = service.redrive_dead_letters(slow).await.unwrap();
    let job_id = started.into_inner().job.unwrap().id;
    for _ in 0..2 {
        let pause = v1::PauseJobRequest {
            job_id,
            ..Default::default()
        };
        let paused = service.pause_job(pause).await.unwrap().into_inner();
        assert_eq!(paused.job.unwrap().state(), JobState::Paused);
    }
    let resume = v1::ResumeJobRequest {
        job_id,
        ..Default::default()
    };
    let resumed = service.resume_job(resume.clone()).await.unwrap();
    let resumed = resumed.into_inner().job.unwrap();
    assert_eq!(resumed.state(), JobState::Running);
    assert_eq!(resumed.messages_per_second, Some(0.001));
    let cancel = v1::CancelJobRequest {
        job_id,
        ..Default::default()
    };
    let cancelled = service.cancel_job(cancel).await.unwrap().into_inner();
    let cancelled = cancelled.job.unwrap();
    assert_eq!(cancelled.state(), JobState::Cancelled);
    assert!(cancelled.ended_at.is_some() && cancelled.progress < 1.0);
    let ended = service.resume_job(resume).await;
    refused(ended, Code::FailedPrecondition, "JOB_ENDED", "");
}
