//! What clients of SQS need: queues that delay their messages or grant none alone, purges of messages in flight, new times to live
//! for stored messages, and reserved leases.

use ticketrail_core::command::{Command, RetimeMessages, Settle, SettleKind, SettleRange};
use ticketrail_core::version::{DELIVERY_DELAY, RELEASE_0_5_0};
use ticketrail_core::{Offset, QueueKind, limits};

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

    /// Now and then one of these two commands, for any queue.
    pub(super) fn retime_or_reserve(&mut self, model: &Model) -> Option<Command> {
        if !self.habits.sqs || model.version < RELEASE_0_5_0 || model.queues.is_empty() {
            return None;
        }
        let dice = &mut self.dice;
        let queue = *dice.pick(&Vec::from_iter(model.queues.values()));
        if dice.one_in(12) {
            return Some(Command::RetimeMessages(RetimeMessages {
                namespace: queue.namespace.clone(),
                queue: queue.name.clone(),
                first: Offset(dice.below(queue.next_offset + 1)),
                count: *dice.pick(&[0, 1, 5, 1_000]),
                raised_from_ms: dice.maybe(2, |dice| *dice.pick(&[1, 700, 5_000])),
            }));
        }
        let received = queue.messages.iter();
        let received = received.filter(|m| m.key.is_some() && m.holder().is_none());
        let grants: Vec<_> = received.filter_map(|m| m.grant(queue.id)).collect();
        if grants.is_empty() || dice.one_in(2) {
            return None;
        }
        let ranges = (0..dice.between(1, 3)).map(|_| {
            let grant = dice.pick(&grants);
            let lease_ms = *dice.pick(&[1, 700, 5_000, 60_000]);
            SettleRange {
                queue: queue.id,
                first_offset: grant.first_offset,
                count: *dice.pick(&[1, 1, 2]),
                first_fence: grant.first_fence,
                kind: match dice.one_in(3) {
                    true => SettleKind::Nack { delay_ms: Some(0) },
                    false => SettleKind::Extend { lease_ms },
                },
                reason: None,
            }
        });
        Some(Command::Reserve(Settle {
            session: None,
            owner: None,
            ranges: ranges.collect(),
            reasons: Vec::new(),
        }))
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
