//! Schedules, and the steps of a leader that is mostly right about them.

use ticketrail_core::command::{
    AdvanceSchedule, Command, CreateSchedule, DeleteSchedule, PauseSchedule, Publish, RunSchedule,
    ScheduleStep, UpdateSchedule,
};
use ticketrail_core::{
    OnMissed, Recurrence, ScheduleName, ScheduleRow, ScheduleSettings, UserId, WallTime, limits,
};

use super::super::state::Model;
use super::Generator;

impl Generator {
    pub(super) fn schedule(&mut self, model: &Model) -> Command {
        let name = match self.wrong() {
            true => self.bad_name(),
            false => self.dice.pick(&["nightly", "tick"]).to_string(),
        };
        let schedule = ScheduleName::new(&self.namespace(), &name);
        let row = model.schedules.get(&schedule);
        let revision = row.map_or(0, |row| row.revision) + u64::from(self.wrong());
        let first = WallTime((model.wall_now.0 + self.dice.below(4_000)).saturating_sub(1_000));
        match (self.dice.below(24), row) {
            (0, _) => Command::DeleteSchedule(DeleteSchedule { schedule }),
            (1..=3, _) => {
                let paused = self.dice.one_in(4);
                Command::PauseSchedule(PauseSchedule { schedule, paused })
            }
            (4..=6, _) => Command::UpdateSchedule(UpdateSchedule {
                settings: self.schedule_settings(model, &schedule),
                revision: self.dice.maybe(2, |_| revision),
                schedule,
                first,
            }),
            (7, _) | (_, None) => Command::CreateSchedule(CreateSchedule {
                settings: self.schedule_settings(model, &schedule),
                schedule,
                first,
            }),
            (8..=10, Some(row)) => {
                let mut publish = self.scheduled_publish(model, &schedule, row);
                publish.request = Some(self.request(model));
                Command::RunSchedule(RunSchedule {
                    schedule,
                    revision,
                    publish,
                })
            }
            (_, Some(row)) => self.advance(model, schedule, row, revision),
        }
    }

    fn schedule_settings(&mut self, model: &Model, name: &ScheduleName) -> Box<ScheduleSettings> {
        if let Some(row) = model.schedules.get(name).filter(|_| self.dice.one_in(4)) {
            return Box::new(row.settings.clone());
        }
        let (run, over) = (self.run(model, &name.namespace, 1, 1), self.wrong());
        let largest = limits::SCHEDULE_MESSAGE_BYTES_MAX;
        let bytes = if over {
            *self.dice.pick(&[largest, largest + 1])
        } else {
            3
        };
        Box::new(ScheduleSettings {
            recurrence: match self.dice.one_in(2) {
                true => Recurrence::Cron {
                    expression: "0 2 * * *".to_owned(),
                    zone: if self.wrong() {
                        self.bad_name()
                    } else {
                        "UTC".to_owned()
                    },
                },
                false => Recurrence::Interval {
                    ms: limits::INTERVAL_MS_MIN - u64::from(self.wrong()),
                },
            },
            exchange: run.exchange,
            routing_key: run.routing_key,
            message: vec![7; bytes].into(),
            on_missed: *self
                .dice
                .pick(&[OnMissed::Once, OnMissed::Skip, OnMissed::All]),
            skip_overlapping: self.dice.one_in(2),
        })
    }

    fn advance(
        &mut self,
        model: &Model,
        schedule: ScheduleName,
        row: &ScheduleRow,
        revision: u64,
    ) -> Command {
        let due = row.next.unwrap_or_default().plus_ms(self.wrong().into());
        let (step, last) = if self.dice.one_in(4) {
            let (count, last) = (self.dice.below(9), model.wall_now);
            let paused = self.dice.one_in(2);
            let skip = ScheduleStep::Skip {
                count,
                last,
                paused,
            };
            (skip, last)
        } else {
            let publish = self.scheduled_publish(model, &schedule, row);
            (ScheduleStep::Publish(publish), due)
        };
        let next = match self.wrong() {
            true => *self.dice.pick(&[None, Some(last)]),
            false => Some(last.plus_ms(*self.dice.pick(&[1_000, 20_000]))),
        };
        Command::AdvanceSchedule(AdvanceSchedule {
            schedule,
            revision,
            due,
            step,
            next,
        })
    }

    fn scheduled_publish(
        &mut self,
        model: &Model,
        name: &ScheduleName,
        row: &ScheduleRow,
    ) -> Box<Publish> {
        let mut run = self.run(model, &name.namespace, 1, 1_000);
        run.exchange.clone_from(&row.settings.exchange);
        run.routing_key.clone_from(&row.settings.routing_key);
        run.mandatory = !self.wrong();
        Box::new(Publish {
            namespace: name.namespace.to_string(),
            producer: None,
            atomic: true,
            runs: vec![run],
            takes: None,
            request: self.wrong().then(|| self.request(model)),
            keys: Vec::new(),
            deduplication_ids: Vec::new(),
            publisher: UserId::NOBODY,
        })
    }
}
