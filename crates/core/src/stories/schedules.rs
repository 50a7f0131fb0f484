//! Schedules: their settings, the guards that make each occurrence happen once, and their history.

use std::boxed::Box;
use std::format;
use std::string::String;
use std::vec;
use std::vec::Vec;

use super::keys::{ACK, NACK, REJECT};
use super::quotas::set;
use super::routing::{bind, exchange, publish_to, run_to};
use super::streams::for_ever;
use crate::OccurrenceOutcome::{Manual, Published, Skipped};
use crate::command::*;
use crate::limits::{SCHEDULE_HISTORY_MAX, SCHEDULE_MESSAGE_BYTES_MAX, SCHEDULES_MAX};
use crate::stories::script::*;
use crate::*;

fn name() -> ScheduleName {
    ScheduleName::new("default", "tick")
}

/// Publishes to `q` every second.
fn settings(change: impl FnOnce(&mut ScheduleSettings)) -> Box<ScheduleSettings> {
    let mut settings = Box::new(ScheduleSettings {
        recurrence: Recurrence::Interval { ms: 1_000 },
        exchange: String::new(),
        routing_key: "q".into(),
        message: [0; 10].into(),
        on_missed: OnMissed::Once,
        skip_overlapping: false,
    });
    change(&mut settings);
    settings
}

fn create_named(name: &str, change: impl FnOnce(&mut ScheduleSettings)) -> Command {
    Command::CreateSchedule(CreateSchedule {
        schedule: ScheduleName::new("default", name),
        settings: settings(change),
        first: WallTime(1_000),
    })
}

fn update_interval(ms: u64, first: u64, revision: Option<u64>) -> Command {
    Command::UpdateSchedule(UpdateSchedule {
        schedule: name(),
        settings: settings(|it| it.recurrence = Recurrence::Interval { ms }),
        first: WallTime(first),
        revision,
    })
}

fn pause(paused: bool) -> Command {
    let schedule = name();
    Command::PauseSchedule(PauseSchedule { schedule, paused })
}

fn delete() -> Command {
    Command::DeleteSchedule(DeleteSchedule { schedule: name() })
}

/// A cluster with the queue `q` and the schedule `tick`.
fn with_schedule(queue: QueueSettings, change: impl FnOnce(&mut ScheduleSettings)) -> Script {
    let mut script = Script::newest_with(queue);
    script.run(exchange("x", ExchangeType::Fanout, None));
    let outcome = script.run(create_named("tick", change));
    assert!(matches!(outcome, Outcome::Schedule { changed: true, .. }));
    script
}

impl Script {
    fn schedule(&self) -> &ScheduleRow {
        self.state.schedule(&name()).unwrap()
    }

    fn scheduled_publish(&self) -> Box<Publish> {
        let settings = &self.schedule().settings;
        let mut run = run_to(&settings.exchange, &settings.routing_key, 1);
        run.mandatory = true;
        Box::new(Publish {
            atomic: true,
            ..publish_to(vec![run]).publish().unwrap().clone()
        })
    }

    /// What the leader proposes to publish the next occurrence.
    fn next_step(&self) -> AdvanceSchedule {
        let (revision, due) = (self.schedule().revision, self.schedule().next.unwrap());
        AdvanceSchedule {
            schedule: name(),
            revision,
            due,
            step: ScheduleStep::Publish(self.scheduled_publish()),
            next: Some(due.plus_ms(1_000)),
        }
    }

    /// Lets a second pass, and publishes the next occurrence.
    fn occur(&mut self) -> OccurrenceOutcome {
        self.pass(1_000);
        match self.run(Command::AdvanceSchedule(self.next_step())) {
            Outcome::Advanced { count: 1, outcome } => outcome,
            other => panic!("not advanced but {other:?}"),
        }
    }

    fn manual_run(&self, request: u128) -> Command {
        let mut publish = self.scheduled_publish();
        publish.request = Some(PublishRequest {
            id: request,
            digest: 1,
        });
        Command::RunSchedule(RunSchedule {
            schedule: name(),
            revision: self.schedule().revision,
            publish,
        })
    }

    /// The history as (first time, count, outcome).
    fn history(&self) -> Vec<(u64, u64, OccurrenceOutcome)> {
        let records = self.schedule().history.iter();
        records
            .map(|it| (it.first.0, it.count, it.outcome))
            .collect()
    }
}

#[test]
fn an_occurrence_is_published_once_and_not_before_its_time() {
    let mut script = with_schedule(impatient(), |_| {});
    assert_eq!(
        script.state.next_deadline(),
        None,
        "the leader keeps the time"
    );
    let step = Command::AdvanceSchedule(script.next_step());
    script.pass(999);
    assert_eq!(script.refused(step.clone()), Rejection::ScheduleElsewhere);
    script.pass(1);
    let (count, outcome) = (1, Published(MessageId(1)));
    assert_eq!(
        script.run(step.clone()),
        Outcome::Advanced { count, outcome }
    );
    script.restart();
    assert_eq!(script.refused(step), Rejection::ScheduleElsewhere);
    assert_eq!(script.counts("q"), [1, 0, 0, 0]);
    let due: Vec<_> = script.state.schedules_by_time().collect();
    assert_eq!(due, [&(WallTime(2_000), name())]);
}

#[test]
fn a_step_that_was_computed_before_a_change_is_refused() {
    let changes = [
        vec![pause(true)],
        vec![pause(true), pause(false)],
        vec![update_interval(5_000, 6_000, None)],
        vec![delete(), create_named("tick", |_| {})],
    ];
    for commands in changes {
        let mut script = with_schedule(impatient(), |_| {});
        script.pass(1_000);
        let step = Command::AdvanceSchedule(script.next_step());
        script.entry(Stamps::default(), commands);
        assert_eq!(script.refused(step), Rejection::ScheduleElsewhere);
    }
}

#[test]
fn a_malformed_step_is_refused() {
    let mut script = with_schedule(impatient(), |_| {});
    script.pass(1_000);
    let (good, mut twice) = (script.next_step(), script.scheduled_publish());
    twice.runs[0].count = 2;
    let none = ScheduleStep::Skip {
        count: 0,
        last: good.due,
        paused: false,
    };
    for (step, next, field) in [
        (none, good.next, "step"),
        (ScheduleStep::Publish(twice), good.next, "publish"),
        (good.step.clone(), Some(good.due), "next"),
    ] {
        let command = AdvanceSchedule {
            step,
            next,
            ..good.clone()
        };
        assert_eq!(
            script.invalid_field(Command::AdvanceSchedule(command)),
            field
        );
    }
}

#[test]
fn the_occurrences_of_a_pause_are_skipped_after_it() {
    let mut script = with_schedule(impatient(), |_| {});
    script.run(pause(true));
    assert!(matches!(
        script.run(pause(true)),
        Outcome::Schedule { changed: false, .. }
    ));
    assert_eq!(script.state.schedule_counts(), (1, 1));
    assert_eq!(script.state.schedules_by_time().count(), 0);
    script.pass(3_000);
    script.run(pause(false));
    assert_eq!(script.schedule().resumed_at, Some(WallTime(3_000)));
    script.run(Command::AdvanceSchedule(AdvanceSchedule {
        step: ScheduleStep::Skip {
            count: 3,
            last: WallTime(3_000),
            paused: true,
        },
        next: Some(WallTime(4_000)),
        ..script.next_step()
    }));
    script.occur();
    let (skipped, published) = (Skipped(SkipReason::Paused), Published(MessageId(1)));
    assert_eq!(
        script.history(),
        [(1_000, 3, skipped), (4_000, 1, published)]
    );
    assert_eq!(
        (script.schedule().published, script.schedule().skipped),
        (1, 3)
    );
}

#[test]
fn an_occurrence_is_skipped_while_the_previous_message_is_pending() {
    let mut script = with_schedule(dead_to("missing", 9), |it| it.skip_overlapping = true);
    let overlap = Skipped(SkipReason::Overlap);
    assert_eq!(
        [script.occur(), script.occur()],
        [Published(MessageId(1)), overlap]
    );
    script.take("q", 1);
    assert_eq!(script.occur(), overlap);
    script.end("q", 0, NACK);
    assert_eq!(script.occur(), Skipped(SkipReason::PreviousFailing));
    assert_eq!(script.state.failing_schedules().len(), 1);
    let named = script.state.failing_previous(script.schedule());
    assert_eq!(named, Some((script.queue("q").id, MessageId(1))));
    script.work("q", 1, ACK, "");
    assert_eq!(script.occur(), Published(MessageId(2)));
    script.work("q", 1, REJECT, "");
    assert_eq!(
        script.occur(),
        Published(MessageId(3)),
        "a parked message has ended"
    );
    assert_eq!(script.history()[1], (2_000, 2, overlap));
    assert_eq!(script.state.failing_schedules().len(), 0);
}

#[test]
fn a_schedule_fails_while_a_dead_message_holds_its_key() {
    let holding = QueueSettings {
        on_key_failure: OnKeyFailure::Hold,
        ..dead_to("missing", 9)
    };
    let mut script = with_schedule(holding, |it| it.skip_overlapping = true);
    let run_with_key = |script: &mut Script, request| {
        let mut command = script.manual_run(request);
        if let Command::RunSchedule(run) = &mut command {
            run.publish.keys = vec![Some(KeyHash::new(7))];
        }
        script.run(command);
    };
    run_with_key(&mut script, 1);
    script.work("q", 1, REJECT, "");
    run_with_key(&mut script, 2);
    assert_eq!(script.occur(), Skipped(SkipReason::PreviousFailing));
    let named = script.state.failing_previous(script.schedule());
    assert_eq!(named, Some((script.queue("q").id, MessageId(1))));
}

#[test]
fn an_occurrence_that_cannot_be_published_is_skipped_with_its_reason() {
    let limited = QueueSettings {
        max_messages: Some(1),
        ..impatient()
    };
    let mut script = with_schedule(limited, |it| it.exchange = "x".into());
    assert_eq!(script.occur(), Skipped(SkipReason::Unroutable));
    assert_eq!(script.state.failing_schedules().len(), 1);
    script.run(bind("x", Destination::Queue("q".into()), ""));
    assert_eq!(script.occur(), Published(MessageId(1)));
    assert_eq!(script.state.failing_schedules().len(), 0);
    assert_eq!(script.occur(), Skipped(SkipReason::QueueFull));
    script.work("q", 1, ACK, "");
    script.run(set(None, Some(1), None));
    assert_eq!(script.occur(), Skipped(SkipReason::QuotaFull));
    script.run(Command::DeleteExchange(DeleteExchange {
        namespace: "default".into(),
        exchange: "x".into(),
        with_bindings: true,
        with_sources: false,
    }));
    assert_eq!(script.occur(), Skipped(SkipReason::TargetMissing));
    assert_eq!(script.schedule().failure(), Some(SkipReason::TargetMissing));
    script.run(pause(true));
    assert_eq!(script.state.failing_schedules().len(), 0);
}

#[test]
fn a_manual_run_is_no_occurrence_and_is_safe_to_repeat() {
    let mut script = with_schedule(impatient(), |it| it.skip_overlapping = true);
    script.run(pause(true));
    for request in [1, 1, 2] {
        script.run(script.manual_run(request));
    }
    let runs = [1, 2].map(|id| (0, 1, Manual(MessageId(id))));
    assert_eq!(script.history(), runs);
    assert_eq!((script.schedule().published, script.counts("q")[0]), (0, 2));
    let stale = script.manual_run(3);
    script.run(pause(false));
    assert!(matches!(
        script.refused(stale),
        Rejection::RevisionMismatch { .. }
    ));
    assert_eq!(script.occur(), Skipped(SkipReason::Overlap));
}

#[test]
fn the_history_has_the_latest_records() {
    let mut script = with_schedule(impatient(), |_| {});
    for _ in 0..=SCHEDULE_HISTORY_MAX {
        script.occur();
    }
    assert_eq!(script.history().len(), SCHEDULE_HISTORY_MAX);
    assert_eq!(script.history()[0], (2_000, 1, Published(MessageId(2))));
}

#[test]
fn a_new_recurrence_neither_loses_nor_repeats_an_occurrence() {
    let mut script = with_schedule(impatient(), |_| {});
    let current = script.schedule().revision;
    let stale = update_interval(2_000, 2_000, Some(current + 1));
    assert_eq!(
        script.refused(stale),
        Rejection::RevisionMismatch { current }
    );
    script.run(update_interval(2_000, 2_000, Some(current)));
    assert_eq!(script.schedule().next, Some(WallTime(2_000)));
    script.pass(2_000);
    script.run(update_interval(3_000, 5_000, None));
    assert_eq!(script.schedule().next, Some(WallTime(2_000)), "it is due");
    script.run(Command::AdvanceSchedule(script.next_step()));
    let overtaken = update_interval(1_000, 2_000, None);
    assert_eq!(script.refused(overtaken), Rejection::ScheduleElsewhere);
}

#[test]
fn wrong_settings_are_refused() {
    let mut script = with_schedule(impatient(), |_| {});
    script.run(create("s", for_ever()));
    let again = script.run(create_named("tick", |_| {}));
    assert!(matches!(again, Outcome::Schedule { changed: false, .. }));
    let other = create_named("tick", |it| it.on_missed = OnMissed::All);
    let (schedule, differs) = (name(), vec!["on_missed"]);
    assert_eq!(
        script.refused(other),
        Rejection::ScheduleExists { schedule, differs }
    );
    assert_eq!(script.invalid_field(create_named("", |_| {})), "name");
    let too_often = create_named("a", |it| it.recurrence = Recurrence::Interval { ms: 999 });
    assert_eq!(script.invalid_field(too_often), "settings.recurrence");
    let too_large = create_named("a", |it| {
        it.message = vec![0; SCHEDULE_MESSAGE_BYTES_MAX + 1].into()
    });
    assert_eq!(script.invalid_field(too_large), "settings.message");
    let endless = create_named("a", |it| {
        (it.routing_key, it.skip_overlapping) = ("s".into(), true)
    });
    assert_eq!(script.invalid_field(endless), "settings.skip_overlapping");
    let nowhere = create_named("a", |it| it.routing_key = "none".into());
    assert!(matches!(
        script.refused(nowhere),
        Rejection::QueueNotFound { .. }
    ));
    script.run(delete());
    assert_eq!(
        script.refused(delete()),
        Rejection::ScheduleNotFound { schedule: name() }
    );
}

#[test]
fn schedules_are_bounded_by_a_quota_their_bytes_and_their_number() {
    let mut script = with_schedule(impatient(), |_| {});
    script.run(set(None, None, Some(2)));
    let one_more = create_named("a", |_| {});
    assert!(matches!(
        script.refused(one_more.clone()),
        Rejection::QuotaExceeded { .. }
    ));
    script.run(set(None, None, Some(0)));
    let large = |name| {
        create_named(name, |it| {
            it.message = vec![0; SCHEDULE_MESSAGE_BYTES_MAX].into()
        })
    };
    script.run(large("large"));
    let what = |rejection| match rejection {
        Rejection::TooMany { what, .. } => what,
        other => panic!("{other:?}"),
    };
    assert_eq!(
        what(script.refused(large("b"))),
        "bytes of scheduled messages"
    );
    for k in 2..SCHEDULES_MAX {
        script.run(create_named(&format!("number {k}"), |_| {}));
    }
    assert_eq!(what(script.refused(one_more)), "schedules");
}
