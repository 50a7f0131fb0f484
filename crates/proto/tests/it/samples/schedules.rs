//! Schedules.

use bytes::Bytes;
use ticketrail_core::command::*;
use ticketrail_core::*;

use super::ID;

const DUE: WallTime = WallTime(1_800_000_000_000);
const MESSAGE: &[u8] = b"\x0a\x09all shops";

#[rustfmt::skip]
pub(super) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let advance = |step, next| Command::AdvanceSchedule(AdvanceSchedule { schedule: name(), revision: 9, due: DUE, step, next });
    let hourly = ScheduleSettings { recurrence: Recurrence::Interval { ms: 3_600_000 }, on_missed: OnMissed::Skip, ..settings() };
    let create = CreateSchedule { schedule: name(), settings: Box::new(settings()), first: DUE };
    let update = UpdateSchedule { schedule: name(), settings: Box::new(hourly), first: DUE, revision: Some(9) };
    let skip = ScheduleStep::Skip { count: 3, last: DUE.plus_ms(2_000), paused: true };
    let occurrence = ScheduleStep::Publish(publish(UserId::NOBODY, None));
    let run = RunSchedule { schedule: name(), revision: 9, publish: publish(UserId(3), Some(PublishRequest { id: ID, digest: 5 })) };
    let message = || vec![Bytes::from_static(MESSAGE)];
    vec![
        ("create_schedule", Command::CreateSchedule(create), Vec::new()),
        ("update_schedule", Command::UpdateSchedule(update), Vec::new()),
        ("pause_schedule", Command::PauseSchedule(PauseSchedule { schedule: name(), paused: true }), Vec::new()),
        ("delete_schedule", Command::DeleteSchedule(DeleteSchedule { schedule: name() }), Vec::new()),
        ("advance_schedule", advance(occurrence, Some(DUE.plus_ms(1_000))), message()),
        ("advance_schedule_skipping", advance(skip, None), Vec::new()),
        ("run_schedule", Command::RunSchedule(run), message()),
    ]
}

pub(super) fn rows() -> Vec<(&'static str, RowKey, Row)> {
    use SkipReason::*;
    let reasons = [
        Missed,
        Paused,
        Overlap,
        TargetMissing,
        Unroutable,
        QueueFull,
        QuotaFull,
        Refused,
    ];
    let published = [
        OccurrenceOutcome::Published(MessageId(77)),
        OccurrenceOutcome::Manual(MessageId(78)),
    ];
    let outcomes = reasons
        .map(OccurrenceOutcome::Skipped)
        .into_iter()
        .chain(published);
    let history = outcomes.map(|outcome| Occurrences {
        first: DUE,
        last: DUE.plus_ms(1_000),
        count: 2,
        outcome,
    });
    let row = ScheduleRow {
        settings: settings(),
        revision: 9,
        created_at: WallTime(1_700_000_000_000),
        paused: true,
        resumed_at: Some(WallTime(1_750_000_000_000)),
        next: Some(DUE.plus_ms(2_000)),
        published: 40,
        skipped: 16,
        history: history.collect(),
        previous: vec![MovedTo {
            queue: QueueId(7),
            offset: Offset(1_000),
        }],
    };
    vec![(
        "schedule",
        RowKey::Schedule(name()),
        Row::Schedule(Box::new(row)),
    )]
}

fn name() -> ScheduleName {
    ScheduleName::new("shop", "nightly")
}

fn settings() -> ScheduleSettings {
    ScheduleSettings {
        recurrence: Recurrence::Cron {
            expression: "0 2 * * *".to_owned(),
            zone: "Europe/Zurich".to_owned(),
        },
        exchange: "events".to_owned(),
        routing_key: "reports".to_owned(),
        message: MESSAGE.into(),
        on_missed: OnMissed::All,
        skip_overlapping: true,
    }
}

fn publish(publisher: UserId, request: Option<PublishRequest>) -> Box<Publish> {
    let run = PublishRun {
        exchange: "events".to_owned(),
        routing_key: "reports".to_owned(),
        priority: limits::PRIORITY_DEFAULT,
        count: 1,
        bytes: MESSAGE.len() as u64,
        mandatory: true,
        timing: Timing::default(),
        options: Default::default(),
    };
    Box::new(Publish {
        namespace: "shop".to_owned(),
        producer: None,
        publisher,
        atomic: true,
        runs: vec![run],
        keys: Vec::new(),
        deduplication_ids: Vec::new(),
        takes: None,
        request,
    })
}
