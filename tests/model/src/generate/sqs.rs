//! What clients of SQS need: queues that delay their messages or grant none alone, and purges of messages in flight.

use ticketrail_core::command::Command;
use ticketrail_core::version::DELIVERY_DELAY;
use ticketrail_core::{QueueKind, limits};

use super::super::state::Model;
use super::Generator;

impl Generator {
    /// Gives many new queues these settings, and changes them often.
    pub(super) fn with_sqs(&mut self, model: &Model, mut command: Command) -> Command {
        if !self.habits.sqs || model.version < DELIVERY_DELAY && !self.wrong() {
            return command;
        }
        match &mut command {
            Command::CreateQueue(c) => {
                let is_new = model.queue(&c.namespace, &c.queue).is_none();
                if is_new && c.settings.kind == QueueKind::Work || self.wrong() {
                    c.settings.delivery_delay_ms = self.delivery_delay_ms();
                    c.settings.no_isolation = self.dice.one_in(2);
                }
            }
            Command::CreateGroup(c) => c.settings.no_isolation = self.dice.one_in(2),
            Command::UpdateQueue(c) if self.dice.one_in(2) => {
                c.changes.delivery_delay_ms = Some(self.delivery_delay_ms());
            }
            Command::UpdateQueue(c) => c.changes.no_isolation = Some(self.dice.one_in(2)),
            Command::PurgeQueue(c) => c.include_leased = !self.dice.one_in(3),
            _ => {}
        }
        command
    }

    fn delivery_delay_ms(&mut self) -> Option<u64> {
        let most = limits::DELAY_MS_MAX;
        match self.wrong() {
            true => Some(*self.dice.pick(&[0, most, most + 1])),
            false => self
                .dice
                .maybe(2, |dice| *dice.pick(&[1, 700, 5_000, 20_000])),
        }
    }
}
