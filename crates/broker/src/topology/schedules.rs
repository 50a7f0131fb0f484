//! The schedules of a declared topology.

use std::collections::BTreeSet;

use ticketrail_core::command::{CreateSchedule, DeleteSchedule, UpdateSchedule};
use ticketrail_core::{Command, ScheduleName};
use ticketrail_proto::error::{Problem, Problems};

use super::changes::Changed;
use super::declared::DeclaredTopology;
use super::known::Known;
use super::plan::check_once;
use super::planned_change::PlannedChange;
use super::setting_changes::duration;
use crate::broker::AuthorizedBroker;
use crate::calendar::first_occurrence;
use crate::schedules::differences;

pub(super) fn schedule_at(place: usize) -> String {
    format!("topology.schedules[{place}]")
}

/// Plans the creation or the update of each declared schedule that needs one.
pub(super) fn schedule_changes(
    namespace: &str,
    declared: &DeclaredTopology,
    known: &Known,
    problems: &mut Problems,
) -> Vec<PlannedChange> {
    let names = declared.schedules.iter().map(|(name, _)| name);
    check_once(
        names,
        |place| format!("{}.name", schedule_at(place)),
        problems,
    );
    let mut changes = Vec::new();
    for (place, (name, settings)) in declared.schedules.iter().enumerate() {
        let (there, at) = (known.schedules.get(name), schedule_at(place));
        if there == Some(settings) {
            continue;
        }
        let first = first_occurrence(&settings.recurrence, known.now);
        let first = first.map_err(|problem| problem.inside(&format!("{at}.settings")));
        let Some(first) = problems.checked(first) else {
            continue;
        };
        let (subject, schedule) = (
            Changed::Schedule(name.clone()),
            ScheduleName::new(namespace, name),
        );
        let settings = Box::new(settings.clone());
        changes.push(match there {
            None => {
                let create = CreateSchedule {
                    schedule,
                    settings,
                    first,
                };
                PlannedChange::create(subject, Command::CreateSchedule(create), at)
            }
            Some(there) => {
                let told = differences(there, &settings, duration);
                let update = UpdateSchedule {
                    schedule,
                    settings,
                    first,
                    revision: None,
                };
                PlannedChange::update(subject, told, Command::UpdateSchedule(update), at)
            }
        });
    }
    changes
}

/// Plans the deletion of the known schedules that are not declared.
pub(super) fn delete_schedules(
    namespace: &str,
    declared: &DeclaredTopology,
    known: &Known,
) -> Vec<PlannedChange> {
    let stay: BTreeSet<_> = declared.schedules.iter().map(|(name, _)| name).collect();
    let others = known.schedules.keys().filter(|name| !stay.contains(name));
    let delete = |name: &String| {
        let schedule = ScheduleName::new(namespace, name);
        let command = Command::DeleteSchedule(DeleteSchedule { schedule });
        PlannedChange::delete(Changed::Schedule(name.clone()), command)
    };
    others.map(delete).collect()
}

impl AuthorizedBroker {
    /// Checks the messages of the schedules that a plan creates or updates.
    pub(super) fn check_schedules(&self, plan: &[PlannedChange]) -> Result<(), Problem> {
        for planned in plan {
            if let Command::CreateSchedule(CreateSchedule { settings, .. })
            | Command::UpdateSchedule(UpdateSchedule { settings, .. }) = &planned.command
            {
                let checked = self.check_schedule(settings);
                checked.map_err(|problem| problem.inside(&planned.declared_at))?;
            }
        }
        Ok(())
    }
}
