//! Dead letters, jobs and leases by the thousand.

use ticketrail_core::command::{ChangeJob, Command, EndLeases, JobChange, SettleKind, UpdateQueue};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{
    DeadLetter, JobId, JobTask, OnReject, QueueChanges, QueueSettings, RetryBackoff, limits,
};

use super::Played;
use super::stage::{Stage, dead_letters_to, start_job};

/// All that was rejected is retried, moved, taken back and deleted, while more is parked.
pub(super) fn many_letters() -> Played {
    let mut stage = Stage::new()?;
    let settings = QueueSettings {
        on_reject: OnReject::Park,
        ..QueueSettings::default()
    };
    let orders = stage.queue("orders", settings.clone())?;
    let other = stage.queue("other", settings)?;
    let redrive = |to: Option<&str>| JobTask::Redrive {
        to: to.map(DeadLetter::queue),
    };
    for attempt in 0..2 {
        stage.publish("orders", 900)?;
        stage.receive("orders", 900, attempt)?;
    }
    stage.settle_all(orders, SettleKind::Reject)?;
    stage.job("orders", redrive(None))?;
    for attempt in 2..4 {
        stage.receive("orders", 1_000, attempt)?;
    }
    stage.settle_all(orders, SettleKind::Reject)?;
    let job = stage.job("orders", redrive(Some("other")))?;
    stage.job("orders", JobTask::Undo { job })?;
    stage.job("orders", redrive(Some("other")))?;
    for attempt in 4..6 {
        stage.receive("other", 1_000, attempt)?;
    }
    stage.settle_all(other, SettleKind::Reject)?;
    stage.job("other", JobTask::Delete)?;
    let left = |id| stage.pair.model.queues[&id].messages.len();
    assert_eq!((left(orders), left(other)), (0, 0), "all is decided");
    stage.end()
}

pub(super) fn all_jobs() -> Played {
    let mut stage = Stage::new()?;
    stage.queue("orders", QueueSettings::default())?;
    let start = || start_job("orders", JobTask::Delete);
    for _ in 0..limits::JOBS_MAX / 100 {
        stage.play((0..100).map(|_| start()).collect())?;
    }
    let (what, limit) = ("jobs", limits::JOBS_MAX as u64);
    let refused = Outcome::Rejected(Rejection::TooMany { what, limit });
    assert_eq!(stage.one(start())?, refused);
    let ended = JobId(7);
    stage.one(Command::ChangeJob(ChangeJob {
        namespace: limits::DEFAULT_NAMESPACE.to_owned(),
        job: ended,
        change: JobChange::Cancel,
    }))?;
    stage.one(start())?;
    assert!(!stage.pair.model.jobs.contains_key(&ended), "forgotten");
    stage.end()
}

/// Leases without neighbours, of many calls and of one consumer.
pub(super) fn many_holders() -> Played {
    let mut stage = Stage::new()?;
    let settings = QueueSettings {
        retry_backoff: Some(RetryBackoff::NO_WAIT),
        ..dead_letters_to("dead", 9)
    };
    let id = stage.queue("orders", settings)?;
    for attempt in 0..3 {
        stage.publish("orders", 1_000)?;
        stage.receive("orders", 1_000, attempt)?;
    }
    stage.settle_each(id, |k, _| match k % 2 {
        0 => SettleKind::Ack,
        _ => SettleKind::Extend { lease_ms: 60_000 },
    })?;
    stage.one(Command::UpdateQueue(UpdateQueue {
        namespace: limits::DEFAULT_NAMESPACE.to_owned(),
        queue: "orders".to_owned(),
        changes: QueueChanges {
            paused: Some(true),
            ..QueueChanges::default()
        },
        revision: None,
    }))?;
    let end = || {
        Command::EndLeases(EndLeases {
            namespace: limits::DEFAULT_NAMESPACE.to_owned(),
            queue: "orders".to_owned(),
            holder: None,
        })
    };
    while let Outcome::LeasesEnded { more: true, .. } = stage.one(end())? {}
    stage.end()
}
