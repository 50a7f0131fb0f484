//! Two jobs at once, and the dead letters of two namespaces.

use ticketrail_proto::v1::{self, ExchangeType, JobState};
use tonic::Code;

use super::{NOTHING, Side, until};
use crate::bad_input::refused;
use crate::dead_letters::to_queue;
use crate::routing::{binding, text};
use crate::support::{Cluster, item};

/// One letter at once, and the next when the test is long over.
const CRAWL: Option<f64> = Some(0.001);

fn with_text(text: &str) -> Option<v1::MessageFilter> {
    Some(v1::MessageFilter {
        body_text: text.into(),
        ..Default::default()
    })
}

impl Side<'_> {
    /// Begins to send the letters of `late` that have a text.
    async fn redrive(
        self,
        text: &str,
        to: Option<v1::DeadLetterTarget>,
        messages_per_second: Option<f64>,
    ) -> u64 {
        let begun = call!(
            self,
            dead_letters.redrive_dead_letters,
            RedriveDeadLettersRequest {
                queue: "late".into(),
                filter: with_text(text),
                to,
                messages_per_second
            }
        );
        begun.job.unwrap().id
    }

    async fn job(self, job_id: u64) -> v1::Job {
        let answer = call!(self, dead_letters.get_job, GetJobRequest { job_id });
        answer.job.unwrap()
    }

    /// Waits until a job is done: how many letters it moved.
    async fn moved_by(self, id: u64) -> u64 {
        until("the job ends", async || {
            self.job(id).await.ended_at.is_some()
        })
        .await;
        let job = self.job(id).await;
        assert_eq!((job.state(), job.left), (JobState::Done, 0), "{job:?}");
        job.moved
    }

    async fn has_moved(self, id: u64, letters: u64) {
        until("letters move", async || self.job(id).await.moved >= letters).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn jobs_on_one_queue_keep_their_own_filters_rates_and_targets() {
    let cluster = Cluster::start(1).await;
    let side = Side::new(&cluster, "shop").await;
    side.queue("aside", None).await;
    side.give_up(
        "orders",
        &["a1", "b1", "c1", "d1", "a2", "b2", "c2", "d2", "b3"],
    )
    .await;
    let slow = side.redrive("a", None, CRAWL).await;
    side.has_moved(slow, 1).await;
    // It must be woken for each letter, long before the other one is due.
    let brisk = side.redrive("b", to_queue("aside"), Some(15.0)).await;
    let unbounded = side.redrive("c", None, None).await;
    let deleting = call!(
        side,
        dead_letters.delete_dead_letters,
        DeleteDeadLettersRequest {
            queue: "late".into(),
            filter: with_text("d1")
        }
    );
    for (job, letters) in [(brisk, 3), (unbounded, 2), (deleting.job.unwrap().id, 1)] {
        assert_eq!(side.moved_by(job).await, letters);
    }
    assert_eq!(side.holds("orders").await, ["a1", "c1", "c2"]);
    assert_eq!(side.holds("aside").await, ["b1", "b2", "b3"]);
    assert_eq!(side.holds("late").await, ["a2", "d2"]);

    let undo = call!(
        side,
        dead_letters.undo_redrive,
        UndoRedriveRequest { job_id: unbounded }
    );
    assert_eq!(side.moved_by(undo.job.unwrap().id).await, 2);
    assert_eq!(side.holds("orders").await, ["a1"], "another job sent it");

    let job_id = side.redrive("c", None, CRAWL).await;
    side.has_moved(job_id, 1).await;
    call!(side, dead_letters.pause_job, PauseJobRequest { job_id });
    assert_eq!(side.moved_by(side.redrive("d", None, None).await).await, 1);
    call!(side, dead_letters.cancel_job, CancelJobRequest { job_id });
    let slow = side.job(slow).await;
    assert_eq!((slow.state(), slow.moved), (JobState::Running, 1));
    assert_eq!(
        (slow.filter, slow.messages_per_second),
        (with_text("a"), CRAWL)
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn jobs_that_wait_for_a_full_queue_hold_up_no_other_and_all_go_on_after_a_restart() {
    let mut cluster = Cluster::start(1).await;
    let mut waiting = Vec::new();
    for (side, text) in Side::both(&cluster).await.into_iter().zip(["a", "b"]) {
        let settings = Some(v1::QueueSettings {
            max_messages: Some(1),
            ..Default::default()
        });
        call!(
            side,
            topology.create_queue,
            CreateQueueRequest {
                name: "narrow".into(),
                settings
            }
        );
        side.publish("narrow", &["in the way"]).await;
        side.give_up("orders", &["a", "b", "c"]).await;
        let job = side.redrive(text, to_queue("narrow"), None).await;
        until("it waits", async || {
            side.job(job).await.waits_for_queue == "narrow"
        })
        .await;
        assert_eq!(side.moved_by(side.redrive("c", None, None).await).await, 1);
        waiting.push((side.namespace, text, job));
    }
    cluster.stop(0).await.unwrap();
    cluster.start_again(0).await;
    cluster.serving().await;
    for (namespace, text, job) in waiting.into_iter().rev() {
        let side = Side {
            cluster: &cluster,
            namespace,
        };
        call!(
            side,
            admin.purge_queue,
            PurgeQueueRequest {
                queue: "narrow".into()
            }
        );
        assert_eq!(side.moved_by(job).await, 1);
        assert_eq!(side.holds("narrow").await, [text]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn jobs_and_letters_are_not_there_for_another_namespace() {
    let cluster = Cluster::start(1).await;
    let [one, two] = Side::both(&cluster).await;
    one.give_up("orders", &["a1", "a2"]).await;
    two.give_up("orders", &["b1", "b2", "b3"]).await;
    let first = one.redrive("", None, CRAWL).await;
    let second = two.redrive("", None, CRAWL).await;
    let third = one.redrive("nothing", None, None).await;
    assert_eq!(one.jobs().await, [third, first]);
    assert_eq!(two.jobs().await, [second]);
    for (own, other, job_id, letters) in [(one, two, first, 1), (two, one, second, 2)] {
        own.has_moved(job_id, 1).await;
        for answer in [
            try_call!(other, dead_letters.get_job, GetJobRequest { job_id }).map(drop),
            try_call!(other, dead_letters.pause_job, PauseJobRequest { job_id }).map(drop),
            try_call!(other, dead_letters.resume_job, ResumeJobRequest { job_id }).map(drop),
            try_call!(other, dead_letters.cancel_job, CancelJobRequest { job_id }).map(drop),
            try_call!(
                other,
                dead_letters.undo_redrive,
                UndoRedriveRequest { job_id }
            )
            .map(drop),
        ] {
            refused(answer, Code::NotFound, "JOB_NOT_FOUND", "");
        }
        let job = own.job(job_id).await;
        assert_eq!(
            (job.state(), &*job.namespace),
            (JobState::Running, own.namespace)
        );
        let summary = call!(
            own,
            dead_letters.summarize_dead_letters,
            SummarizeDeadLettersRequest {
                queue: "late".into()
            }
        );
        assert_eq!(summary.groups[0].count, letters);
    }

    let letters = call!(
        two,
        consumer.peek,
        PeekRequest {
            queue: "late".into()
        }
    );
    let replace = async |side: Side<'_>| {
        try_call!(
            side,
            dead_letters.replace_dead_letter,
            ReplaceDeadLetterRequest {
                queue: "late".into(),
                message_id: letters.messages[1].message_id,
                message: item("", "repaired").message
            }
        )
    };
    refused(
        replace(one).await,
        Code::NotFound,
        "DEAD_LETTER_NOT_FOUND",
        "",
    );
    replace(two).await.unwrap();
    assert_eq!(one.holds("orders").await, ["a1"]);
    assert_eq!(two.holds("orders").await, ["b1", "repaired"]);
    assert_eq!(two.holds("late").await, ["b2"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn letters_go_through_the_exchange_of_their_own_namespace() {
    let cluster = Cluster::start(1).await;
    let [one, two] = Side::both(&cluster).await;
    let target = || {
        Some(v1::DeadLetterTarget {
            exchange: "graves".into(),
            routing_key: None,
        })
    };
    // That of the first leads nowhere, so its letter waits. Only that of the second needs headers.
    for (side, kind) in [(one, ExchangeType::Direct), (two, ExchangeType::Headers)] {
        side.exchange("graves", kind).await;
        side.queue("mail", target()).await;
        side.queue("sorted", None).await;
    }
    let v1::Header { key, value, .. } = text("region", "eu");
    two.bind(v1::Binding {
        headers: vec![v1::HeaderMatch { key, value }],
        ..binding("graves", "sorted", "")
    })
    .await;
    one.give_up("mail", &["waits"]).await;
    for queue in ["mail", "orders"] {
        let mut letter = item(queue, queue);
        letter.message.as_mut().unwrap().headers = vec![text("region", "eu")];
        two.request("", letter).await.unwrap();
        two.reject_all(queue).await;
    }
    until("it is forwarded", async || {
        two.holds("sorted").await == ["mail"]
    })
    .await;
    assert_eq!(two.moved_by(two.redrive("", target(), None).await).await, 1);
    assert_eq!(two.holds("sorted").await, ["mail", "orders"]);

    assert_eq!(one.holds("sorted").await, NOTHING);
    one.bind(binding("graves", "sorted", "mail")).await;
    until("the other is, too", async || {
        one.holds("sorted").await == ["waits"]
    })
    .await;
}
