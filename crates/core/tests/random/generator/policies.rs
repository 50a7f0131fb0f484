//! Random policies.

use ticketrail_core::command::*;
use ticketrail_core::*;

use super::Generator;

const NAMES: [&str; 3] = ["p", "q", "r"];
const PATTERNS: [&str; 5] = ["", "^[ab]$", "^(?!dead)", "s", "*"];

impl Generator {
    pub(super) fn policies(&mut self) -> Command {
        let (applies_to, values) = (self.random.pick(&PolicyScope::ALL), self.settings());
        let mut settings = QueueChanges::default();
        for setting in Policy::SETTINGS {
            if setting.applies_to(applies_to.role()) && self.random.one_in(2) {
                settings.insert(setting, &values);
            }
        }
        let policy = Policy {
            name: self.random.pick(&NAMES).into(),
            pattern: self.random.pick(&PATTERNS).into(),
            priority: self.random.pick(&[-1, 0, 1]),
            applies_to,
            settings,
            labels: Labels::default(),
        };
        Command::ChangePolicies(ChangePolicies {
            namespace: self.namespace(),
            set: vec![policy],
            remove: vec![self.random.pick(&NAMES).into()],
        })
    }
}
