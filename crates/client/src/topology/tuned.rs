//! Logs a warning when an operator's value for a setting overrides the declared value.

use std::hash::BuildHasher;
use std::sync::PoisonError;

use ticketrail_api::v1::SettingChange;

use crate::client::Client;

/// How many overridden settings a client remembers in order to log each only once. At this size the set is cleared.
const LOGGED_MAX: usize = 10_000;

impl Client {
    pub(crate) fn log_tuned(&self, queue: &str, group: Option<&str>, tuned: &[SettingChange]) {
        for change in tuned {
            let (setting, declared, in_force) = (&*change.name, &*change.before, &*change.after);
            let mut logged = self
                .shared
                .logged_overrides
                .lock()
                .unwrap_or_else(PoisonError::into_inner);
            if logged.len() >= LOGGED_MAX {
                logged.clear();
            }
            let difference = (&self.namespace, queue, group, setting, declared, in_force);
            let hash = logged.hasher().hash_one(difference);
            if logged.insert(hash) {
                tracing::warn!(
                    queue,
                    group,
                    setting,
                    declared,
                    in_force,
                    "an operator has changed a setting, and that value stays"
                );
            }
        }
    }
}
