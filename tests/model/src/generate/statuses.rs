//! Results, progress and cancellations. In an episode that has them, commands are drawn as ever, and then get outputs and publishers.

use ticketrail_core::command::{
    CancelMessage, Command, MessageAt, ReportProgress, Settle, SettleKind, SettleRange,
    SettleWithOutput, Transact,
};
use ticketrail_core::version::{DROPPED_RESULTS, STATUSES};
use ticketrail_core::{MessageId, Offset, Progress, QueueId, QueueKind, UserId, limits};

use super::super::state::{Message, Model, Queue};
use super::Generator;

impl Generator {
    /// Changes the commands of an entry, and now and then adds some.
    pub(super) fn add_statuses(&mut self, model: &Model, commands: &mut Vec<Command>) {
        if !self.habits.statuses || model.version < STATUSES {
            return;
        }
        for command in commands.iter_mut() {
            self.add_status_fields(model, command);
        }
        // These come first, so that the settlements of the entry meet their marks.
        let more = match self.dice.below(12) {
            0..=2 => self.cancel(model, commands),
            3 => Some(self.progress(model)),
            4..=6 => Some(self.schedule(model)),
            7 | 8 => self.output(model),
            _ => None,
        };
        commands.splice(..0, more);
    }

    fn add_status_fields(&mut self, model: &Model, command: &mut Command) {
        match command {
            Command::CreateQueue(c) => {
                let is_new = model.queue(&c.namespace, &c.queue).is_none();
                if is_new && c.settings.kind == QueueKind::Work || self.wrong() {
                    c.settings.keep_results_ms = self.retention_ms();
                }
            }
            Command::UpdateQueue(c) if self.dice.one_in(3) => {
                c.changes.keep_results_ms = Some(self.retention_ms());
            }
            Command::Publish(publish) | Command::Transact(Transact { publish, .. }) => {
                publish.publisher = UserId(self.dice.below(4));
            }
            Command::Settle(settle) if self.dice.one_in(6) => {
                let mut settle = settle.clone();
                if !self.wrong() {
                    let ranges = &mut settle.ranges;
                    ranges.retain(|range| !matches!(range.kind, SettleKind::Extend { .. }));
                    ranges.truncate(1);
                    ranges.iter_mut().for_each(|range| range.count = 1);
                }
                let most = limits::OUTPUT_BYTES_MAX;
                let bytes = match self.wrong() {
                    true => *self.dice.pick(&[0, most, most + 1]),
                    false => *self.dice.pick(&[1, 100, 5_000]),
                };
                *command = Command::SettleWithOutput(SettleWithOutput {
                    settle,
                    bytes,
                    result_dropped: false,
                });
            }
            _ => {}
        }
    }

    fn retention_ms(&mut self) -> Option<u64> {
        let (least, most) = (limits::KEEP_RESULTS_MS_MIN, limits::DELAY_MS_MAX);
        match self.wrong() {
            true => Some(*self.dice.pick(&[least - 1, most, most + 1])),
            false => *self
                .dice
                .pick(&[None, Some(least), Some(7_500), Some(most), Some(most)]),
        }
    }

    /// A result or a traceback for a message of a work queue, by its last lease.
    fn output(&mut self, model: &Model) -> Option<Command> {
        let is_wanted = |queue: &Queue, m: &Message| queue.is_work_queue() && m.fence.is_some();
        let (queue, message) = self.some_message(model, is_wanted)?;
        let range = SettleRange {
            queue,
            first_offset: message.offset,
            count: 1,
            first_fence: message.fence?,
            kind: self.settle_kind(),
            reason: None,
        };
        let settle = Settle {
            session: None,
            owner: None,
            ranges: vec![range],
            reasons: Vec::new(),
        };
        let bytes = *self.dice.pick(&[1, 100, 5_000]);
        Some(Command::SettleWithOutput(SettleWithOutput {
            settle,
            bytes,
            result_dropped: model.version >= DROPPED_RESULTS && bytes == 100,
        }))
    }

    fn some_message<'a>(
        &mut self,
        model: &'a Model,
        is_wanted: impl Fn(&Queue, &Message) -> bool,
    ) -> Option<(QueueId, &'a Message)> {
        let mut wanted = Vec::new();
        for queue in model.queues.values() {
            let messages = queue.messages.iter().filter(|m| is_wanted(queue, m));
            wanted.extend(messages.map(|message| (queue.id, message)));
        }
        (!wanted.is_empty()).then(|| *self.dice.pick(&wanted))
    }

    /// Mostly for a leased message that these commands settle, or for one just behind it, which they may recall.
    fn cancel(&mut self, model: &Model, commands: &[Command]) -> Option<Command> {
        let ranges = commands.iter().flat_map(|command| match command {
            Command::Settle(settle) | Command::Transact(Transact { settle, .. }) => {
                &settle.ranges[..]
            }
            _ => &[],
        });
        let is_near = |queue: &Queue, m: &Message| {
            let near = |first: Offset| (first..first.plus(3)).contains(&m.offset);
            m.is_leased()
                && ranges
                    .clone()
                    .any(|it| it.queue == queue.id && near(it.first_offset))
        };
        let (queue, message) = match self.dice.below(6) {
            0 => self.some_message(model, |_, _| true),
            1 => self.some_message(model, |_, m| m.is_leased()),
            _ => self.some_message(model, is_near),
        }?;
        let (offset, id) = (message.offset, message.id);
        let at = MessageAt {
            queue,
            offset,
            message: MessageId(id.0 + u64::from(self.wrong())),
        };
        Some(Command::CancelMessage(CancelMessage { at }))
    }

    fn progress(&mut self, model: &Model) -> Command {
        let (lease, over) = (self.settle_range(model), u32::from(self.wrong()));
        let (whole, longest) = (limits::PROGRESS_WHOLE, limits::NOTE_BYTES_MAX);
        let note_bytes = *self.dice.pick(&[0, 7, longest + over as usize]);
        Command::ReportProgress(ReportProgress {
            queue: lease.queue,
            offset: lease.first_offset,
            fence: lease.first_fence,
            progress: Progress {
                millionths: *self.dice.pick(&[None, Some(0), Some(whole + over)]),
                note: self.dice.maybe(2, |_| "n".repeat(note_bytes).into()),
            },
        })
    }
}
