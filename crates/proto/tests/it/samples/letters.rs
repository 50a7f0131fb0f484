//! Dead letters, and work on them.

use bytes::Bytes;
use ticketrail_core::command::*;
use ticketrail_core::row::*;
use ticketrail_core::*;
use ticketrail_proto::stored::encode_message;

use super::message;
use super::rows::{death, meta};

fn at() -> MessageAt {
    MessageAt {
        queue: QueueId(9),
        offset: Offset(1 << 33),
        message: MessageId(77),
    }
}

fn letters() -> Vec<Letter> {
    let plain = Letter {
        at: at(),
        routing_key: String::new(),
        headers: Vec::new(),
        fields: Default::default(),
        routing: None,
        ttl_ms: None,
    };
    let routed = Letter {
        at: at(),
        routing_key: "kern.error".to_owned(),
        headers: vec![("customer".to_owned(), vec![16, 24])],
        fields: Default::default(),
        routing: None,
        ttl_ms: None,
    };
    vec![plain, routed]
}

fn place(offset: u64) -> JobPlace {
    JobPlace {
        queue: QueueId(9),
        offset: Offset(offset),
    }
}

fn redrive() -> JobTask {
    let to = Some(DeadLetter::queue("orders"));
    JobTask::Redrive { to }
}

pub(super) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let namespace = || "shop".to_owned();
    let start = |task, rate| {
        Command::StartJob(StartJob {
            namespace: namespace(),
            queue: "late".to_owned(),
            task,
            filter: vec![16, 3],
            rate,
        })
    };
    let advance = |to| {
        Command::AdvanceJob(AdvanceJob {
            job: JobId(7),
            from: place(100),
            to,
            letters: letters(),
        })
    };
    let letters = letters();
    let forward = Command::ForwardDeadLetters(ForwardDeadLetters { letters });
    let change = ChangeJob {
        namespace: namespace(),
        job: JobId(7),
        change: JobChange::Cancel,
    };
    let purge = PurgeQueue {
        namespace: namespace(),
        queue: "late".to_owned(),
        include_delayed: true,
        include_parked: true,
        include_leased: false,
        rest: None,
    };
    let message = encode_message(&message());
    let replace = Publish {
        namespace: namespace(),
        producer: None,
        atomic: true,
        runs: vec![PublishRun {
            exchange: String::new(),
            routing_key: "orders".to_owned(),
            priority: limits::PRIORITY_DEFAULT,
            count: 1,
            bytes: message.len() as u64,
            mandatory: true,
            timing: Timing::default(),
            options: Default::default(),
        }],
        takes: Some(Taken::Letter(at())),
        request: None,
        keys: Vec::new(),
        deduplication_ids: Vec::new(),
        publisher: UserId::ANONYMOUS,
    };
    let plain = [
        (
            "purge_queue_with_leased",
            Command::PurgeQueue(PurgeQueue {
                include_leased: true,
                ..purge.clone()
            }),
        ),
        ("forward_dead_letters", forward),
        ("start_job", start(redrive(), Some(Rate(100_000)))),
        (
            "start_job_to_the_sources",
            start(JobTask::Redrive { to: None }, None),
        ),
        ("start_job_delete", start(JobTask::Delete, None)),
        (
            "start_job_undo",
            start(JobTask::Undo { job: JobId(7) }, None),
        ),
        ("advance_job", advance(Some(place(200)))),
        ("advance_job_to_its_end", advance(None)),
        ("change_job", Command::ChangeJob(change)),
        ("purge_parked", Command::PurgeQueue(purge)),
    ];
    let plain = plain.into_iter();
    let mut all: Vec<_> = plain
        .map(|(name, command)| (name, command, vec![]))
        .collect();
    all.push((
        "publish_in_place_of_a_letter",
        Command::Publish(replace),
        vec![message],
    ));
    all
}

pub(super) fn rows() -> Vec<(&'static str, RowKey, Row)> {
    let job = JobRow {
        namespace: "shop".to_owned(),
        queue: QueueId(9),
        queue_name: "late".to_owned(),
        task: redrive(),
        filter: vec![16, 3],
        rate: Some(Rate(100_000)),
        state: JobState::Paused,
        next: place(200),
        begin: Offset(100),
        end: Offset(6_000),
        moved: 98,
        left: 2,
        waits_for: Some("orders".to_owned()),
        created_at: WallTime(1_800_000_000_000),
        ended_at: None,
    };
    let undone = JobRow {
        task: JobTask::Undo { job: JobId(7) },
        rate: None,
        state: JobState::Done,
        waits_for: None,
        ended_at: Some(WallTime(1_800_000_005_000)),
        ..job.clone()
    };
    vec![
        ("job", RowKey::Job(JobId(7)), Row::Job(Box::new(job))),
        (
            "job_that_ended",
            RowKey::Job(JobId(8)),
            Row::Job(Box::new(undone)),
        ),
        (
            "meta_with_jobs",
            RowKey::Meta,
            Row::Meta(MetaRow {
                version: 2,
                next_exchange: ExchangeId(4),
                next_job: JobId(9),
                ..meta()
            }),
        ),
        (
            "deaths_of_a_redriven_letter",
            RowKey::Deaths(QueueId(9), Offset(7)),
            Row::Deaths(History {
                deaths: vec![death(DeathReason::Expired), death(DeathReason::MaxLength)],
                round: vec![QueueId(9), QueueId(300)],
                redriven_by: Some(JobId(7)),
            }),
        ),
    ]
}
