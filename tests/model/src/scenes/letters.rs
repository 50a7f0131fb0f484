//! Dead letters, jobs and leases by the thousand.

use ticketrail_core::command::{
    AttachConsumer, ChangeJob, Command, CreateBinding, CreateNamespace, CreateQueue, EndLeases,
    ForwardDeadLetters, JobChange, Receive, SettleKind, StartJob, UpdateQueue,
};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{
    Binding, BindingRule, DeadLetter, Destination, ExchangeType, JobId, JobTask, KeyHash, OnReject,
    QueueChanges, QueueSettings, RetryBackoff, limits,
};

use super::Played;
use super::fanout::exchange;
use super::stage::{Stage, attach, dead_letters_to, publish, receive, start_job};
use crate::jobs::unread;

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

/// An undo leaves a follower whose lease was recalled: a consumer has seen it.
pub(super) fn undo_after_a_recall() -> Played {
    let mut stage = Stage::new()?;
    let settings = QueueSettings {
        on_reject: OnReject::Park,
        ..QueueSettings::default()
    };
    let orders = stage.queue("orders", settings)?;
    let Command::Publish(mut keyed) = publish("orders", 2, None) else {
        unreachable!("it is a publish");
    };
    keyed.keys = vec![Some(KeyHash::new(1)); 2];
    stage.one(Command::Publish(keyed))?;
    for attempt in 0..2 {
        stage.receive("orders", 1, attempt)?;
        stage.settle_all(orders, SettleKind::Reject)?;
    }
    let job = stage.job("orders", JobTask::Redrive { to: None })?;
    let Command::Receive(both) = receive("orders", 2, 2) else {
        unreachable!("it is a receive");
    };
    stage.one(Command::Receive(Receive {
        key_prefetch: 2,
        ..both
    }))?;
    stage.settle_all(orders, SettleKind::Release { delay_ms: 0 })?;
    let undo = stage.job("orders", JobTask::Undo { job })?;
    let undo = &stage.pair.model.jobs[&undo];
    assert_eq!((undo.moved, undo.left), (0, 2), "both were delivered");
    stage.end()
}

/// Of two dead letters for an exchange, the second stays parked because the first has filled the queue behind it.
pub(super) fn full_behind_an_exchange() -> Played {
    let mut stage = Stage::new()?;
    let small = QueueSettings {
        max_messages: Some(1),
        ..QueueSettings::default()
    };
    stage.queue("dead", small)?;
    stage.one(exchange("failed", ExchangeType::Fanout))?;
    stage.one(Command::CreateBinding(CreateBinding {
        namespace: limits::DEFAULT_NAMESPACE.to_owned(),
        binding: Binding {
            exchange: "failed".to_owned(),
            to: Destination::Queue("dead".to_owned()),
            rule: BindingRule::default(),
        },
    }))?;
    let dead_letter = Some(DeadLetter {
        exchange: "failed".to_owned(),
        routing_key: None,
    });
    let settings = QueueSettings {
        dead_letter,
        ..QueueSettings::default()
    };
    let orders = stage.queue("orders", settings)?;
    stage.publish("orders", 2)?;
    stage.receive("orders", 2, 0)?;
    stage.settle_all(orders, SettleKind::Reject)?;
    let model = &stage.pair.model;
    let parked = model.dead_letters(&model.queues[&orders]);
    let letters = parked.into_iter().map(unread).collect();
    let forwarded = stage.one(Command::ForwardDeadLetters(ForwardDeadLetters { letters }))?;
    assert_eq!(forwarded, Outcome::Moved { moved: 1, left: 1 });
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

    // Another namespace gets half of the reserve.
    let (namespace, queue) = (|| "other".to_owned(), || "orders".to_owned());
    stage.one(Command::CreateNamespace(CreateNamespace {
        namespace: namespace(),
    }))?;
    stage.one(Command::CreateQueue(CreateQueue {
        namespace: namespace(),
        queue: queue(),
        settings: QueueSettings::default(),
    }))?;
    let elsewhere = Command::StartJob(StartJob {
        namespace: namespace(),
        queue: queue(),
        task: JobTask::Delete,
        filter: Vec::new(),
        rate: None,
    });
    let outcomes = stage.play(vec![elsewhere; 130])?;
    assert_eq!(outcomes.iter().position(|it| *it == refused), Some(125));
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

/// A message must go alone, and the only consumer never finishes the one that it holds. In the second queue, an urgent one comes meanwhile.
pub(super) fn kept_free_in_vain() -> Played {
    let mut stage = Stage::new()?;
    for (queue, session, urgency) in [("calm", 1, 0), ("urgent", 2, 1)] {
        stage.queue(queue, dead_letters_to("dead", 4))?;
        stage.publish(queue, 2)?;
        stage.receive(queue, 1, session)?;
        stage.one(Command::AttachConsumer(AttachConsumer {
            lease_ms: Some(600_000),
            ..attach(queue, session.into(), session, 5)
        }))?;
        stage.sleep(4_000)?;
        let Command::Publish(mut next) = publish(queue, 1, None) else {
            unreachable!("it is a publish");
        };
        next.runs[0].priority += urgency;
        stage.one(Command::Publish(next))?;
        stage.sleep(2 * limits::KEPT_FREE_MS_MAX)?;
    }
    stage.end()
}
