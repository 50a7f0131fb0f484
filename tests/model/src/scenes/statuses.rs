//! Status records by the thousand, outputs at a quota, and a schedule that meets every obstacle.

use ticketrail_core::command::{
    AdvanceSchedule, CreateSchedule, DeleteQueue, ScheduleStep, SetQuota, Settle, SettleKind,
    SettleRange, SettleWithOutput,
};
use ticketrail_core::limits::{
    DEFAULT_NAMESPACE, DELETED_PER_COMMAND_MAX, FORGOTTEN_STATUSES_PER_ENTRY_MAX,
};
use ticketrail_core::{
    Command, Fence, OccurrenceOutcome, Offset, OnMissed, Outcome, QueueSettings, Recurrence,
    ScheduleName, ScheduleSettings, SkipReason,
};

use super::super::compare::Difference;
use super::Played;
use super::parts::parts;
use super::stage::{Stage, publish};

fn delete(queue: &str) -> Command {
    Command::DeleteQueue(DeleteQueue {
        namespace: DEFAULT_NAMESPACE.to_owned(),
        queue: queue.to_owned(),
        if_empty: false,
        if_unused: false,
        ignores_leased: false,
    })
}

fn max_bytes(bytes: u64) -> Command {
    Command::SetQuota(SetQuota {
        namespace: DEFAULT_NAMESPACE.to_owned(),
        max_bytes: Some(bytes),
        ..SetQuota::default()
    })
}

/// More records end than one entry forgets, and more are in a queue than go with it: on request, or because it is unused.
pub(super) fn many_records() -> Played {
    let mut stage = Stage::new()?;
    let keeping = |keep_results_ms, idle_expiry_ms| QueueSettings {
        keep_results_ms: Some(keep_results_ms),
        idle_expiry_ms,
        ..QueueSettings::default()
    };
    let more_than = |count: usize, queue| vec![publish(queue, 1_000, None); count / 1_000 + 1];
    stage.queue("brief", keeping(1_000, None))?;
    stage.play(more_than(FORGOTTEN_STATUSES_PER_ENTRY_MAX, "brief"))?;
    stage.purge("brief")?;
    stage.sleep(2_000)?;

    stage.play(more_than(DELETED_PER_COMMAND_MAX, "brief"))?;
    assert_eq!(parts(&mut stage, &delete("brief"))?, 2);

    stage.queue("unused", keeping(60_000, Some(1_000)))?;
    stage.play(more_than(DELETED_PER_COMMAND_MAX, "unused"))?;
    stage.sleep(2_000)?;
    assert!(stage.pair.model.queues.is_empty());
    stage.end()
}

/// A schedule finds its last message failing, then its queue full, then its namespace, and then no queue.
pub(super) fn failing_schedule() -> Played {
    let mut stage = Stage::new()?;
    let settings = QueueSettings {
        max_messages: Some(1),
        ..QueueSettings::default()
    };
    let queue = stage.queue("reports", settings)?;
    let schedule = ScheduleName::new(DEFAULT_NAMESPACE, "tick");
    stage.one(Command::CreateSchedule(CreateSchedule {
        schedule: schedule.clone(),
        settings: Box::new(ScheduleSettings {
            recurrence: Recurrence::Interval { ms: 1_000 },
            exchange: String::new(),
            routing_key: "reports".to_owned(),
            message: [].into(),
            on_missed: OnMissed::Once,
            skip_overlapping: true,
        }),
        first: stage.pair.model.wall_now,
    }))?;
    let occur = |stage: &mut Stage| -> Result<Option<SkipReason>, Difference> {
        stage.now += 1_000;
        let row = &stage.pair.model.schedules[&schedule];
        let (due, message) = (row.next.unwrap_or_default(), publish("reports", 1, None));
        let step = AdvanceSchedule {
            schedule: schedule.clone(),
            revision: row.revision,
            due,
            step: ScheduleStep::Publish(Box::new(message.publish().expect("it is one").clone())),
            next: Some(due.plus_ms(1_000)),
        };
        match stage.one(Command::AdvanceSchedule(step))? {
            Outcome::Advanced {
                outcome: OccurrenceOutcome::Skipped(reason),
                ..
            } => Ok(Some(reason)),
            _ => Ok(None),
        }
    };
    assert_eq!(occur(&mut stage)?, None);
    stage.receive("reports", 1, 1)?;
    stage.settle_all(queue, SettleKind::Nack { delay_ms: Some(0) })?;
    assert_eq!(occur(&mut stage)?, Some(SkipReason::PreviousFailing));
    stage.receive("reports", 1, 2)?;
    stage.settle_all(queue, SettleKind::Ack)?;
    stage.publish("reports", 1)?;
    assert_eq!(occur(&mut stage)?, Some(SkipReason::QueueFull));
    stage.receive("reports", 1, 3)?;
    stage.settle_all(queue, SettleKind::Ack)?;
    stage.one(max_bytes(1))?;
    assert_eq!(occur(&mut stage)?, Some(SkipReason::QuotaFull));
    stage.one(delete("reports"))?;
    assert_eq!(occur(&mut stage)?, Some(SkipReason::TargetMissing));
    stage.end()
}

/// A result fits into the quota only by the bytes that its ack frees, and a traceback of that size does not.
pub(super) fn full_quota() -> Played {
    let mut stage = Stage::new()?;
    let settings = QueueSettings {
        keep_results_ms: Some(1_000),
        ..QueueSettings::default()
    };
    let queue = stage.queue("reports", settings)?;
    stage.publish("reports", 1)?;
    stage.receive("reports", 1, 1)?;
    stage.one(max_bytes(100))?;
    for (kind, bytes, fits) in [
        (SettleKind::Reject, 100, false),
        (SettleKind::Ack, 101, false),
        (SettleKind::Ack, 100, true),
    ] {
        let settle = Settle {
            session: None,
            owner: None,
            ranges: vec![SettleRange {
                queue,
                first_offset: Offset(0),
                count: 1,
                first_fence: Fence(1),
                kind,
                reason: None,
            }],
            reasons: Vec::new(),
        };
        let answer = stage.one(Command::SettleWithOutput(SettleWithOutput {
            settle,
            bytes,
            result_dropped: false,
        }))?;
        assert_eq!(
            matches!(answer, Outcome::Settled { .. }),
            fits,
            "{answer:?}"
        );
    }
    stage.sleep(1_000)?;
    stage.end()
}
