//! Logs where an operator's setting is in force instead of the declared one.

use std::hash::BuildHasher;
use std::sync::PoisonError;

use ticketrail_api::v1::SettingChange;

use crate::client::Client;

/// How many logged differences a client remembers before it forgets them.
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
