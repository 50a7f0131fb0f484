//! Policies, and the label that tells them which arguments a queue was declared with.

use ticketrail_core::command::{ChangePolicies, Command, UpdateLabels};
use ticketrail_core::version::POLICIES;
use ticketrail_core::{Labelled, Labels, Policy, PolicyScope, QueueChanges, QueueSettings};

use super::super::dice::Dice;
use super::super::state::Model;
use super::Generator;

const NAMES: [&str; 3] = ["p", "q", "r"];
const PATTERNS: [&str; 6] = ["", "", "s$", "^(?!dead)", "^[at]", "*"];
const ARGUMENTS: [&str; 3] = [
    r#"{"x-queue-type":"quorum"}"#,
    r#"{"x-overflow":"drop-head"}"#,
    r#"{"x-delivery-limit":20,"x-overflow":"drop-head","x-queue-type":"quorum"}"#,
];

impl Generator {
    pub(super) fn policies(&mut self, model: &Model) -> Option<Command> {
        if !self.habits.policies || model.version < POLICIES || !self.dice.one_in(12) {
            return None;
        }
        if self.dice.one_in(4) {
            let (namespace, queue) = self.some_queue(model);
            return Some(Command::UpdateLabels(UpdateLabels {
                namespace,
                subject: Labelled::Queue(queue),
                set: Labels::from_iter([("tr.amqp.arguments", *self.dice.pick(&ARGUMENTS))]),
                remove: Vec::new(),
            }));
        }
        let (namespace, values) = (self.namespace(), self.settings());
        Some(Command::ChangePolicies(ChangePolicies {
            namespace,
            set: vec![policy(&mut self.dice, &values)],
            remove: vec![name(&mut self.dice)],
        }))
    }
}

pub(super) fn name(dice: &mut Dice) -> String {
    dice.pick(&NAMES).to_string()
}

/// A policy that limits all streams.
pub(super) fn for_streams(dice: &mut Dice) -> Policy {
    let settings = QueueChanges {
        max_age_ms: dice.maybe(3, |_| Some(60_000)),
        max_messages: dice.maybe(3, |_| Some(20)),
        max_bytes: dice.maybe(2, |_| Some(40_000)),
        ..QueueChanges::default()
    };
    Policy {
        applies_to: PolicyScope::Streams,
        settings,
        ..policy(dice, &QueueSettings::default())
    }
}

/// A policy with some of these values.
pub(super) fn policy(dice: &mut Dice, values: &QueueSettings) -> Policy {
    let applies_to = dice.maybe(2, |dice| *dice.pick(&PolicyScope::ALL));
    let (applies_to, mut settings) = (applies_to.unwrap_or_default(), QueueChanges::default());
    for setting in Policy::SETTINGS {
        if setting.applies_to(applies_to.role()) && dice.one_in(3) {
            settings.insert(setting, values);
        }
    }
    Policy {
        name: name(dice),
        pattern: dice.pick(&PATTERNS).to_string(),
        priority: *dice.pick(&[-1, 0, 0, 1]),
        applies_to,
        settings,
        labels: Labels::default(),
    }
}
