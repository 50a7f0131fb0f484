//! Random results, progress, cancellations and schedules.

use ticketrail_core::command::*;
use ticketrail_core::*;

use super::Generator;

impl Generator {
    /// Lets most new queues keep results, and often adds a command.
    pub(super) fn add_statuses(&mut self, state: &State, entry: &mut Entry) {
        for command in &mut entry.commands {
            match command {
                Command::CreateQueue(c) if c.settings.kind == QueueKind::Work => {
                    let ms = (!self.random.one_in(4)).then(|| self.from(1_000, 30_000));
                    c.settings.keep_results_ms = ms;
                }
                Command::Publish(c) => c.publisher = UserId(self.number(3)),
                _ => {}
            }
        }
        let range = SettleRange {
            count: 1,
            ..self.range()
        };
        let (queue, offset) = (range.queue, range.first_offset);
        entry.commands.push(match self.random.below(10) {
            0..=3 => Command::SettleWithOutput(SettleWithOutput {
                settle: Settle {
                    session: None,
                    owner: None,
                    ranges: vec![range],
                    reasons: vec![self.reason()],
                },
                bytes: self.from32(1, 5_000),
                result_dropped: offset.0 % 4 == 3,
            }),
            4 => Command::ReportProgress(ReportProgress {
                queue,
                offset,
                fence: range.first_fence,
                progress: Progress {
                    millionths: Some(self.number32(1_000_000)),
                    note: self.random.one_in(2).then(|| self.reason().into()),
                },
            }),
            5 | 6 => {
                let next = state.peek(queue, None, offset, 1).pop();
                let (offset, message) = next
                    .map(|it| (it.offset, it.message_id))
                    .unwrap_or_default();
                let at = MessageAt {
                    queue,
                    offset,
                    message,
                };
                Command::CancelMessage(CancelMessage { at })
            }
            _ => self.schedule(state),
        });
    }

    fn schedule(&mut self, state: &State) -> Command {
        let schedule = ScheduleName::new(&self.namespace(), self.random.pick(&["tick", "tock"]));
        let first = state.wall_now().plus_ms(self.number(2_000));
        let settings = Box::new(ScheduleSettings {
            recurrence: Recurrence::Interval {
                ms: self.from(1_000, 2),
            },
            exchange: String::new(),
            routing_key: self.queue(),
            message: [1, 2, 3].into(),
            on_missed: OnMissed::Once,
            skip_overlapping: self.random.one_in(2),
        });
        let Ok(row) = state.schedule(&schedule) else {
            return Command::CreateSchedule(CreateSchedule {
                schedule,
                settings,
                first,
            });
        };
        let (revision, due) = (row.revision, row.next.unwrap_or_default());
        let publish = self.scheduled_publish(state, &schedule, &row.settings);
        match self.random.below(12) {
            0 => Command::DeleteSchedule(DeleteSchedule { schedule }),
            1 => Command::PauseSchedule(PauseSchedule {
                schedule,
                paused: !row.paused,
            }),
            2 => Command::UpdateSchedule(UpdateSchedule {
                schedule,
                settings,
                first,
                revision: None,
            }),
            3 => Command::RunSchedule(RunSchedule {
                schedule,
                revision,
                publish,
            }),
            kind => Command::AdvanceSchedule(AdvanceSchedule {
                schedule,
                revision,
                due,
                step: match kind {
                    4 => ScheduleStep::Skip {
                        count: self.from(1, 5),
                        last: due,
                        paused: false,
                    },
                    _ => ScheduleStep::Publish(publish),
                },
                next: Some(due.plus_ms(self.from(1, 5_000))),
            }),
        }
    }

    fn scheduled_publish(
        &mut self,
        state: &State,
        name: &ScheduleName,
        settings: &ScheduleSettings,
    ) -> Box<Publish> {
        let Command::Publish(mut publish) = self.publish(state) else {
            unreachable!("a publish is one");
        };
        publish.runs.truncate(1);
        let run = &mut publish.runs[0];
        (run.exchange, run.routing_key) = (String::new(), settings.routing_key.clone());
        (run.count, run.mandatory) = (1, true);
        publish.keys.truncate(1);
        Box::new(Publish {
            namespace: name.namespace.to_string(),
            producer: None,
            atomic: true,
            request: None,
            deduplication_ids: Vec::new(),
            ..publish
        })
    }
}
