//! The background task for schedules. It is idle unless this node leads and an occurrence is due.
//!
//! It works in rounds. A round reads the schedules that are due, proposes one step for each, and waits for all the answers. So a
//! schedule has one step under way, and the steps of a round share few entries.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use ticketrail_core::command::{AdvanceSchedule, ScheduleStep};
use ticketrail_core::{
    Command, OccurrenceOutcome, Outcome, ScheduleName, ScheduleSettings, State, UserId, WallTime,
};
use ticketrail_proto::error::Problem;
use tokio::task::consume_budget;
use tokio::time::Instant;

use super::calls::scheduled_publish;
use super::step::Step;
use crate::calendar::Calendar;
use crate::input::limits::MISSED_OCCURRENCE_PAUSE;
use crate::log::Log;
use crate::log::route::Urgency;
use crate::overload::Admission;
use crate::runtime::sleep_until_some;

/// The bounds of a round: its schedules, and the bytes of their messages.
const ROUND_SCHEDULES_MAX: usize = 1_024;
const ROUND_BYTES_MAX: usize = 4 << 20;
/// How long a step waits for its answer.
const STEP_WAIT_MAX: Duration = Duration::from_secs(5);
/// The pause after a step that failed, and while publishes are refused.
const AGAIN_AFTER: Duration = Duration::from_millis(200);
/// While an occurrence lies ahead, the wall clock is read at least this often, because it may jump.
const LOOK_MAX: Duration = Duration::from_secs(1);

/// Publishes or skips the occurrences of all schedules while this node leads. Returns when the replica stops.
pub(crate) async fn work(log: Arc<Log>, admission: Arc<Admission>) {
    let (mut leadership, blocked) = (log.leadership.clone(), admission.blocked());
    let mut worker = ScheduleWorker::default();
    loop {
        let lead = *leadership.borrow_and_update();
        // Once an entry of this term is applied, so are all entries of earlier leaders.
        let leads = lead.is_leader && log.hub.applied_term() == lead.term;
        let is_blocked = blocked.borrow().is_some();
        let first = log.hub.next_occurrence().filter(|_| leads);
        let pause = match first.map(|first| (first, now(&log))) {
            None => {
                worker = ScheduleWorker::default();
                None
            }
            Some((first, now)) if first > now => Some(between(now, first)),
            Some(_) if is_blocked => Some(AGAIN_AFTER),
            Some((_, now)) => Some(worker.round(&log, now).await),
        };
        if pause == Some(Duration::ZERO) {
            continue;
        }
        tokio::select! {
            biased;
            changed = leadership.changed() => if changed.is_err() { return },
            () = log.hub.schedules_moved(), if lead.is_leader => {}
            () = sleep_until_some(pause.map(|pause| Instant::now() + pause.min(LOOK_MAX))) => {}
        }
    }
}

/// The time with which the next entry will at least be stamped. The state machine refuses a step that is ahead of that stamp.
fn now(log: &Log) -> WallTime {
    let now = log.wall_now();
    if !log.hub.counts.clock_alarm.load(Ordering::Relaxed) {
        return now;
    }
    // While the nodes' clocks disagree, the stamps only creep towards their median.
    let passed_ms = u64::try_from(log.hub.since_applied().as_millis()).unwrap_or(u64::MAX);
    now.min(log.hub.wall_now().plus_ms(passed_ms))
}

fn between(earlier: WallTime, later: WallTime) -> Duration {
    Duration::from_millis(later.0.saturating_sub(earlier.0))
}

/// What the leader remembers between rounds.
#[derive(Default)]
struct ScheduleWorker {
    /// The schedules that rest after a paced or a failed step, and until when.
    resting: BTreeMap<ScheduleName, Instant>,
    /// The schedules that this node cannot read, with their revisions.
    unreadable: BTreeMap<ScheduleName, u64>,
}

/// A schedule that is due.
struct Due {
    schedule: ScheduleName,
    revision: u64,
    time: WallTime,
    resumed_at: Option<WallTime>,
    settings: ScheduleSettings,
}

/// A step, ready to be proposed.
struct Proposal {
    command: Command,
    messages: Vec<Bytes>,
    is_paced: bool,
}

impl ScheduleWorker {
    /// Makes one step for each of the schedules that are due first. Returns how long to wait before the next round.
    async fn round(&mut self, log: &Log, now: WallTime) -> Duration {
        let began = Instant::now();
        self.resting.retain(|_, until| *until > began);
        let (all, later) = log.replica.with_state(|state| self.due(state, now));
        if all.is_empty() {
            let rested = self.resting.values().map(|until| *until - began);
            let pauses = rested.chain(later.map(|later| between(now, later)));
            return pauses.min().unwrap_or(LOOK_MAX);
        }
        let mut steps = Vec::with_capacity(all.len());
        for due in all {
            match Self::proposal(log, &due, now) {
                Ok(proposal) => steps.push(advance(log, due, proposal)),
                Err(problem) => self.set_aside(due, &problem),
            }
            consume_budget().await;
        }
        self.resting
            .extend(join_all(steps).await.into_iter().flatten());
        Duration::ZERO
    }

    /// Returns the schedules of a round, and the first occurrence after `now` if the round has reached it.
    fn due(&mut self, state: &State, now: WallTime) -> (Vec<Due>, Option<WallTime>) {
        self.unreadable.retain(|schedule, revision| {
            state
                .schedule(schedule)
                .is_ok_and(|row| row.revision == *revision)
        });
        let (mut all, mut bytes) = (Vec::new(), 0);
        for (time, schedule) in state.schedules_by_time() {
            if *time > now {
                return (all, Some(*time));
            }
            if all.len() >= ROUND_SCHEDULES_MAX || bytes >= ROUND_BYTES_MAX {
                break;
            }
            if !self.resting.contains_key(schedule)
                && !self.unreadable.contains_key(schedule)
                && let Ok(row) = state.schedule(schedule)
            {
                bytes += row.settings.message.len();
                all.push(Due {
                    schedule: schedule.clone(),
                    revision: row.revision,
                    time: *time,
                    resumed_at: row.resumed_at,
                    settings: row.settings.clone(),
                });
            }
        }
        (all, None)
    }

    fn proposal(log: &Log, due: &Due, now: WallTime) -> Result<Proposal, Problem> {
        let Due {
            schedule, settings, ..
        } = due;
        let calendar = Calendar::new(&settings.recurrence)?;
        let chosen = Step::of(&calendar, due.time, due.resumed_at, settings.on_missed, now);
        let (step, next, messages) = match chosen {
            Step::Publish { .. } => {
                let (publish, messages) =
                    scheduled_publish(log, schedule, settings, due.time, UserId::NOBODY)?;
                (
                    ScheduleStep::Publish(Box::new(publish)),
                    calendar.after(due.time),
                    messages,
                )
            }
            Step::Skip { run, paused } => {
                let (count, last) = (run.count, run.last);
                (
                    ScheduleStep::Skip {
                        count,
                        last,
                        paused,
                    },
                    run.next,
                    Vec::new(),
                )
            }
        };
        Ok(Proposal {
            command: Command::AdvanceSchedule(AdvanceSchedule {
                schedule: schedule.clone(),
                revision: due.revision,
                due: due.time,
                step,
                next,
            }),
            messages,
            is_paced: chosen == Step::Publish { is_paced: true },
        })
    }

    fn set_aside(&mut self, due: Due, problem: &Problem) {
        tracing::error!(
            namespace = &*due.schedule.namespace,
            schedule = &*due.schedule.name,
            %problem,
            "this node cannot read a schedule, which waits meanwhile: let a node of a newer release lead, or update the schedule"
        );
        self.unreadable.insert(due.schedule, due.revision);
    }
}

/// Proposes a step, and counts what it did. Returns the schedule with the end of its rest, if it needs one.
async fn advance(log: &Log, due: Due, proposal: Proposal) -> Option<(ScheduleName, Instant)> {
    let (began, counts) = (Instant::now(), &log.hub.counts);
    let Proposal {
        command,
        messages,
        is_paced,
    } = proposal;
    match log
        .applied(
            None,
            &command,
            &messages,
            Urgency::Now,
            began + STEP_WAIT_MAX,
        )
        .await
    {
        Ok((_, Outcome::Advanced { count, outcome })) => {
            match outcome {
                OccurrenceOutcome::Skipped(reason) => counts.note_skipped(reason, count),
                _ => counts
                    .occurrences
                    .record_duration(between(due.time, log.hub.wall_now())),
            }
            is_paced.then(|| (due.schedule, began + MISSED_OCCURRENCE_PAUSE))
        }
        // The schedule has changed, or the outcome is unknown. Either way the state says what is next.
        answer => {
            tracing::debug!(
                schedule = &*due.schedule.name,
                ?answer,
                "a schedule did not advance"
            );
            Some((due.schedule, Instant::now() + AGAIN_AFTER))
        }
    }
}
