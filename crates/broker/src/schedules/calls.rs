//! The calls that create, change, run and delete schedules.

use bytes::Bytes;
use ticketrail_core::command::{
    CreateSchedule, DeleteSchedule, PauseSchedule, Publish, PublishRequest, RunSchedule,
    UpdateSchedule,
};
use ticketrail_core::{
    Act, Command, Outcome, Position, Rejection, Right, ScheduleName, ScheduleSettings, State,
    UserId, WallTime,
};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::{public, v1};
use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64;

use super::differences::differences;
use super::reading::schedule_name;
use crate::broker::AuthorizedBroker;
use crate::calendar::first_occurrence;
use crate::input::check;
use crate::input::limits::REQUEST_ID_BYTES_MAX;
use crate::input::names::Name;
use crate::input::schedule::scheduled_message;
use crate::input::valid::Valid;
use crate::log::Log;
use crate::log::route::Urgency;
use crate::log::submit::unexpected;
use crate::publishing::publish::{Publishing, publish_of, publish_request};

/// A schedule after a call that may have changed it.
#[derive(Clone, Debug)]
pub struct ChangedSchedule {
    /// The schedule.
    pub schedule: v1::Schedule,
    /// Whether the call has created or changed it.
    pub changed: bool,
    /// The commit position of the call.
    pub position: Position,
}

impl AuthorizedBroker {
    /// Creates a schedule, unless it exists with these settings.
    ///
    /// # Errors
    /// The caller may not configure it, or publish to its target; no such target; it exists with other settings; a limit or a quota is
    /// reached; no leader in time.
    pub async fn create_schedule(
        &self,
        name: Name<'_>,
        Valid(settings): Valid<ScheduleSettings>,
        deadline: Instant,
    ) -> Result<ChangedSchedule, Problem> {
        let schedule = schedule_name(name);
        let command = Command::CreateSchedule(CreateSchedule {
            schedule: schedule.clone(),
            first: self.check_schedule(&settings)?,
            settings: Box::new(settings.clone()),
        });
        match self.change_schedule(&schedule, &command, deadline).await {
            Err(problem) if problem.reason() == Reason::AlreadyExists => {
                // The state machine names the recurrence as a whole, which is no field of the request.
                let compare = |state: &State| {
                    let there = &state.schedule(&schedule).ok()?.settings;
                    Some(differences(there, &settings, |ms| ms.to_string()))
                };
                let changes = self.replica().with_state(compare).unwrap_or_default();
                let names: Vec<_> = changes.iter().map(|it| it.name.as_str()).collect();
                match names.is_empty() {
                    true => Err(problem),
                    false => Err(Problem::schedule_exists(&schedule.name, &names)),
                }
            }
            created => created,
        }
    }

    /// Replaces the settings of a schedule, if it has this `revision`.
    ///
    /// # Errors
    /// As [`Self::create_schedule`]; no such schedule; it has another revision.
    pub async fn update_schedule(
        &self,
        name: Name<'_>,
        Valid(settings): Valid<ScheduleSettings>,
        revision: Option<u64>,
        deadline: Instant,
    ) -> Result<ChangedSchedule, Problem> {
        let schedule = schedule_name(name);
        let command = Command::UpdateSchedule(UpdateSchedule {
            schedule: schedule.clone(),
            first: self.check_schedule(&settings)?,
            settings: Box::new(settings),
            revision,
        });
        self.change_schedule(&schedule, &command, deadline).await
    }

    /// Pauses or resumes a schedule.
    ///
    /// # Errors
    /// The caller may not pause it; no such schedule; no leader in time.
    pub async fn pause_schedule(
        &self,
        name: Name<'_>,
        paused: bool,
        deadline: Instant,
    ) -> Result<ChangedSchedule, Problem> {
        let schedule = schedule_name(name);
        let command = Command::PauseSchedule(PauseSchedule {
            schedule: schedule.clone(),
            paused,
        });
        self.change_schedule(&schedule, &command, deadline).await
    }

    /// Deletes a schedule.
    ///
    /// # Errors
    /// The caller may not configure it; no such schedule; no leader in time.
    pub async fn delete_schedule(
        &self,
        name: Name<'_>,
        deadline: Instant,
    ) -> Result<Position, Problem> {
        let schedule = schedule_name(name);
        let command = Command::DeleteSchedule(DeleteSchedule {
            schedule: schedule.clone(),
        });
        let (position, _) = self.submit_for(&schedule, &command, &[], deadline).await?;
        Ok(position)
    }

    /// Publishes a schedule's message now. With a `request_id`, the call may be repeated on any node.
    ///
    /// # Errors
    /// The caller may not operate it; no such schedule; the message is refused; overloaded; no leader in time; outcome unknown.
    pub async fn run_schedule(
        &self,
        name: Name<'_>,
        request_id: &str,
        deadline: Instant,
    ) -> Result<v1::RunScheduleResponse, Problem> {
        check::at_most(request_id.len(), REQUEST_ID_BYTES_MAX, "request_id")?;
        let (schedule, caller) = (schedule_name(name), self.caller());
        // A repeated call has another time in its header, so the digest covers only the schedule's name.
        let request = (!request_id.is_empty()).then(|| PublishRequest {
            digest: xxh3_64(schedule.name.as_bytes()),
            ..publish_request(caller.key(), &schedule.namespace, request_id, &[])
        });
        let (position, outcome) = loop {
            let row = self
                .read_schedule(Right::Operate, &schedule, deadline)
                .await?;
            self.admission().check_publish()?;
            let (log, now) = (self.log(), self.log().wall_now());
            let (publish, bodies) =
                scheduled_publish(log, &schedule, &row.settings, now, caller.user())?;
            let command = Command::RunSchedule(RunSchedule {
                schedule: schedule.clone(),
                revision: row.revision,
                publish: Box::new(Publish { request, ..publish }),
            });
            match self
                .submit_for(&schedule, &command, &bodies, deadline)
                .await
            {
                // The schedule has changed since it was read.
                Err(problem) if problem.reason() == Reason::EtagMismatch => {}
                answered => break answered?,
            }
        };
        let Outcome::Published { accepted, refused } = &outcome else {
            return Err(unexpected(&outcome));
        };
        match (accepted.first(), refused.first()) {
            (Some(accepted), _) => Ok(v1::RunScheduleResponse {
                message_id: accepted.first_message_id.0,
                duplicate: accepted.duplicate,
                position: Some(public::commit_position(position)),
            }),
            (_, Some(item)) => Err(self.refusal_for(&schedule.namespace, &item.rejection)),
            (None, None) => Err(unexpected(&outcome)),
        }
    }

    /// Checks a schedule's message against this node's limits and the caller, as for a publish. Returns the first occurrence.
    pub(crate) fn check_schedule(&self, settings: &ScheduleSettings) -> Result<WallTime, Problem> {
        let now = self.log().wall_now();
        scheduled_message("", settings, now, self.admission().config().body_bytes_max)
            .and_then(|message| self.check_extras(&message))
            .and_then(|()| first_occurrence(&settings.recurrence, now))
            .map_err(|problem| problem.inside("settings"))
    }

    async fn change_schedule(
        &self,
        schedule: &ScheduleName,
        command: &Command,
        deadline: Instant,
    ) -> Result<ChangedSchedule, Problem> {
        match self.submit_for(schedule, command, &[], deadline).await? {
            (position, Outcome::Schedule { changed, .. }) => Ok(ChangedSchedule {
                schedule: self.describe_schedule(schedule, &self.known_schedule(schedule)?)?,
                changed,
                position,
            }),
            (_, other) => Err(unexpected(&other)),
        }
    }

    /// Checks the rights for a schedule's command, and submits it with its audit entry.
    async fn submit_for(
        &self,
        schedule: &ScheduleName,
        command: &Command,
        messages: &[Bytes],
        deadline: Instant,
    ) -> Result<(Position, Outcome), Problem> {
        self.require_all(&self.rights_for(command)).await?;
        let (namespace, act) = (&schedule.namespace, self.act_of(command));
        let submitted = match command {
            Command::UpdateSchedule(update) => self.submit_update(act, update, deadline).await,
            _ => {
                self.submit_checked(namespace, act, command, messages, deadline)
                    .await
            }
        };
        submitted.map_err(|problem| match problem.reason() {
            Reason::ScheduleNotFound => self.schedule_not_found(schedule),
            _ => problem,
        })
    }

    /// Submits an update whose rights are checked. If an occurrence overtakes it, its first time is stale, and is computed again.
    pub(crate) async fn submit_update(
        &self,
        act: Option<Act>,
        update: &UpdateSchedule,
        deadline: Instant,
    ) -> Result<(Position, Outcome), Problem> {
        let (log, mut first) = (self.log(), update.first);
        loop {
            let command = Command::UpdateSchedule(UpdateSchedule {
                first,
                ..update.clone()
            });
            match log
                .applied(act.as_ref(), &command, &[], Urgency::Now, deadline)
                .await?
            {
                (_, Outcome::Rejected(Rejection::ScheduleElsewhere)) => {
                    first = first_occurrence(&update.settings.recurrence, log.wall_now())?;
                }
                (_, Outcome::Rejected(rejection)) => {
                    return Err(self.problem_in(&update.schedule.namespace, &rejection));
                }
                applied => return Ok(applied),
            }
        }
    }
}

/// The publish of a schedule's message for the occurrence `at`, and the message's bytes.
pub(super) fn scheduled_publish(
    log: &Log,
    schedule: &ScheduleName,
    settings: &ScheduleSettings,
    at: WallTime,
    publisher: UserId,
) -> Result<(Publish, Vec<Bytes>), Problem> {
    // The size was checked when the schedule was made, perhaps by a node with other limits.
    let message = scheduled_message(&schedule.name, settings, at, usize::MAX)?;
    let publishing = Publishing {
        known_by: None,
        publisher,
        atomic: true,
        takes: None,
        state_version: log.state_version(),
    };
    Ok(publish_of(&schedule.namespace, publishing, vec![message]))
}
