//! Queues: their settings, and how these change.

use ticketrail_core::command::{Command, CreateQueue, UpdateQueue};
use ticketrail_core::settings::{Role, Setting};
use ticketrail_core::version::RELEASE_0_3_0;
use ticketrail_core::{
    DeadLetter, OnReject, Overflow, QueueChanges, QueueKind, QueueSettings, Rate, RetryBackoff,
    limits,
};

use super::super::state::Model;
use super::Generator;

const OVERFLOWS: [Overflow; 3] = [
    Overflow::RejectPublish,
    Overflow::DropHead,
    Overflow::DeadLetterHead,
];

impl Generator {
    pub(super) fn create_queue(&mut self, model: &Model) -> Command {
        let (namespace, queue) = self.some_queue(model);
        let same = model.queue(&namespace, &queue);
        let settings = match same {
            Some(queue) if !self.dice.one_in(3) => queue.settings.clone(),
            _ => self.settings(),
        };
        // Who declares a queue again may leave open what there are defaults for.
        let settings = match self.dice.below(6) {
            0 => QueueSettings {
                max_deliveries: None,
                retry_backoff: None,
                ..settings
            },
            _ => settings,
        };
        let is_tuned = same.is_some_and(|queue| !queue.declarations.is_empty());
        let command = match is_tuned && self.dice.one_in(2) {
            true => Command::NoteDeclaration,
            false => Command::CreateQueue,
        };
        command(CreateQueue {
            namespace,
            queue,
            settings,
        })
    }

    pub(super) fn update_queue(&mut self, model: &Model) -> Command {
        let (namespace, queue) = self.some_queue(model);
        let settings = self.settings();
        let dice = &mut self.dice;
        let changes = QueueChanges {
            max_age_ms: None,
            lease_ms: dice.maybe(4, |_| settings.lease_ms),
            max_deliveries: dice.maybe(4, |_| settings.max_deliveries),
            retry_backoff: dice.maybe(4, |_| settings.retry_backoff),
            dead_letter: dice.maybe(4, |_| settings.dead_letter),
            on_reject: dice.maybe(4, |_| settings.on_reject),
            message_ttl_ms: dice.maybe(4, |_| settings.message_ttl_ms),
            max_messages: dice.maybe(4, |_| settings.max_messages),
            max_bytes: dice.maybe(4, |_| settings.max_bytes),
            overflow: dice.maybe(4, |_| settings.overflow),
            rate: dice.maybe(4, |_| settings.rate),
            single_active_consumer: dice.maybe(6, |_| settings.single_active_consumer),
            idle_expiry_ms: dice.maybe(4, |_| settings.idle_expiry_ms),
            paused: dice.maybe(3, |dice| dice.one_in(3)),
            ..QueueChanges::default()
        };
        let revision = model.queue(&namespace, &queue).map_or(1, |q| q.revision);
        let revision = match self.dice.below(4) {
            0 => Some(revision),
            1 => Some(revision + 1),
            _ => None,
        };
        Command::UpdateQueue(UpdateQueue {
            namespace,
            queue,
            changes,
            revision,
        })
    }

    pub(super) fn settings(&mut self) -> QueueSettings {
        let leases = [1, 20, 500, 1_000, 3_000, 7_000, 30_000];
        QueueSettings {
            kind: QueueKind::Work,
            max_age_ms: None,
            lease_ms: if self.wrong() {
                *self
                    .dice
                    .pick(&[0, limits::LEASE_MS_MAX, limits::LEASE_MS_MAX + 1])
            } else {
                *self.dice.pick(&leases)
            },
            max_deliveries: match self.dice.below(4) {
                0 => None,
                _ => Some(*self.dice.pick(&[0, 1, 2, 2, 3, 7, 10, u32::MAX])),
            },
            retry_backoff: match self.dice.below(6) {
                0 | 1 => Some(self.backoff()),
                2 | 3 => Some(RetryBackoff::NO_WAIT),
                _ => None,
            },
            dead_letter: match self.dice.below(3) {
                0 => None,
                _ => Some(self.dead_letter()),
            },
            on_reject: *self.dice.pick(&[OnReject::Drop, OnReject::Park]),
            message_ttl_ms: self.time_to_live(),
            max_messages: self.limit(&[1, 2, 3, 5, 20]),
            max_bytes: self.limit(&[1, 1_500, 5_000, 20_000]),
            overflow: *self.dice.pick(&OVERFLOWS),
            rate: self.rate(),
            single_active_consumer: self.dice.one_in(self.habits.single),
            idle_expiry_ms: self.idle_expiry(),
            paused: self.dice.one_in(8),
            ..QueueSettings::default()
        }
    }

    /// Gives a declaration values for the scalars that were added after release 0.3.0. The values are valid, so the model needs only
    /// their effect. The core checks all scalars with the same code, which the wrong values of the older ones exercise.
    pub(super) fn with_newer_scalars(&mut self, model: &Model, mut command: Command) -> Command {
        let (role, settings) = match &mut command {
            Command::CreateQueue(c) => (Role::from(c.settings.kind), &mut c.settings),
            Command::CreateGroup(c) => (Role::Group, &mut c.settings),
            _ => return command,
        };
        for (setting, bounds) in Setting::scalars_after(RELEASE_0_3_0) {
            if !setting.applies_to(role) || model.version < setting.descriptor().since {
                settings.set_number(setting, None);
            } else if self.dice.one_in(20) {
                let above_min = *self.dice.pick(&[0, 1, 4, 700, 5_000, u64::MAX]);
                let number = bounds.min.saturating_add(above_min).min(bounds.max);
                settings.set_number(setting, Some(number));
            }
        }
        command
    }

    /// Mostly a queue, which may not be there.
    pub(super) fn dead_letter(&mut self) -> DeadLetter {
        if !self.dice.one_in(self.habits.through) {
            return DeadLetter::queue(&self.queue_name());
        }
        DeadLetter {
            exchange: self.exchange_name(),
            routing_key: match self.dice.one_in(3) {
                true => Some(self.key()),
                false => None,
            },
        }
    }

    /// How long messages last.
    pub(super) fn time_to_live(&mut self) -> Option<u64> {
        if self.wrong() {
            let longest = limits::TTL_MS_MAX;
            return Some(*self.dice.pick(&[0, longest, longest + 1, u64::MAX]));
        }
        let times = [1, 700, 3_000, 20_000, 3_600_000];
        self.dice
            .maybe(self.habits.timed, |dice| *dice.pick(&times))
    }

    /// How long a queue lasts that nobody uses.
    fn idle_expiry(&mut self) -> Option<u64> {
        let (least, most) = (limits::IDLE_EXPIRY_MS_MIN, limits::IDLE_EXPIRY_MS_MAX);
        if self.wrong() {
            return Some(*self.dice.pick(&[0, least - 1, most, most + 1]));
        }
        let times = [least, 1_700, 6_000, 40_000];
        self.dice
            .maybe(self.habits.fleeting, |dice| *dice.pick(&times))
    }

    fn limit(&mut self, some: &[u64]) -> Option<u64> {
        if self.wrong() && self.dice.one_in(4) {
            return Some(0);
        }
        self.dice
            .maybe(self.habits.limited, |dice| *dice.pick(some))
    }

    fn rate(&mut self) -> Option<Rate> {
        if self.wrong() && self.dice.one_in(4) {
            return Some(Rate(*self.dice.pick(&[0, limits::RATE_MAX + 1])));
        }
        let rates = [100, 2_000, 7_001, 50_000, limits::RATE_MAX];
        let rate = self
            .dice
            .maybe(self.habits.limited, |dice| *dice.pick(&rates));
        rate.map(Rate)
    }

    fn backoff(&mut self) -> RetryBackoff {
        let base_ms = if self.wrong() {
            *self
                .dice
                .pick(&[0, limits::DELAY_MS_MAX, limits::DELAY_MS_MAX + 1])
        } else {
            *self.dice.pick(&[1, 10, 333, 1_000, 5_000])
        };
        RetryBackoff {
            base_ms,
            factor_percent: if self.wrong() {
                *self.dice.pick(&[0, 99, 10_001, u32::MAX])
            } else {
                *self.dice.pick(&[100, 101, 150, 200, 333, 10_000])
            },
            max_ms: if self.wrong() {
                *self.dice.pick(&[0, limits::DELAY_MS_MAX + 1, u64::MAX])
            } else {
                *self
                    .dice
                    .pick(&[base_ms, base_ms.saturating_mul(7), limits::DELAY_MS_MAX])
            },
            jitter_percent: if self.wrong() {
                *self.dice.pick(&[101, u32::MAX])
            } else {
                *self.dice.pick(&[0, 0, 1, 20, 100])
            },
            first_at_once: self.dice.one_in(2),
        }
    }
}
