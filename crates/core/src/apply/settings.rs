//! Checks the settings of a work queue, a stream or a consumer group against the table of settings.
//!
//! The order of the checks must never change, because the first error becomes the command's outcome and enters the state's digest.

use super::{check, check_target};
use crate::data::limits;
use crate::data::outcome::Rejection;
use crate::data::settings::{
    DeadLetter, Overflow, QueueKind, QueueSettings, RetryBackoff, Role, Setting,
};
use crate::data::version::STREAMS;
use crate::state::State;

/// The settings that are validated first, in two passes: whether each applies to this kind of queue, and then their values.
const EARLIER: &[Setting] = Setting::ALL.split_at(Setting::OnKeyFailure as usize).0;
/// The settings that are validated after `EARLIER`, one at a time. Newly added settings belong here.
const LATER: &[Setting] = Setting::ALL.split_at(EARLIER.len()).1;

impl State {
    /// Validates the settings of a work queue or a stream, according to `settings.kind`.
    pub(super) fn check_queue_settings(&self, settings: &QueueSettings) -> Result<(), Rejection> {
        let role = Role::from(settings.kind);
        let is_known = role == Role::WorkQueue || self.has(STREAMS);
        let must = "be a work queue until the cluster is upgraded";
        check(is_known, "settings.kind", must)?;
        check_earlier(settings, role)?;
        check_later(settings, role, self.context.version)
    }

    /// Whether a group of this stream may have these settings.
    pub(super) fn check_group_settings(
        &self,
        stream: &str,
        settings: &QueueSettings,
    ) -> Result<(), Rejection> {
        let is_work = settings.kind == QueueKind::Work;
        check(is_work, "settings.kind", "not be set on a group")?;
        check_earlier(settings, Role::Group)?;
        let target = settings.dead_letter.as_ref().and_then(DeadLetter::to_queue);
        let must = "not be the group's own stream";
        check(target != Some(stream), "settings.dead_letter", must)?;
        // Assume a version with streams. On an older version the command is refused anyway, because its stream cannot exist.
        check_later(settings, Role::Group, self.context.version.max(STREAMS))
    }
}

fn check_earlier(settings: &QueueSettings, role: Role) -> Result<(), Rejection> {
    for &setting in EARLIER {
        check_role(settings, setting, role)?;
    }
    for &setting in EARLIER.iter().filter(|one| **one != Setting::MaxAge) {
        check_value(settings, setting)?;
    }
    check_value(settings, Setting::MaxAge)
}

fn check_later(settings: &QueueSettings, role: Role, version: u32) -> Result<(), Rejection> {
    for &setting in LATER.iter().filter(|one| settings.is_set(**one)) {
        check_role(settings, setting, role)?;
        let descriptor = setting.descriptor();
        let must = "not be set until the cluster is upgraded";
        check(descriptor.since <= version, descriptor.path, must)?;
        check_value(settings, setting)?;
    }
    Ok(())
}

fn check_role(settings: &QueueSettings, setting: Setting, role: Role) -> Result<(), Rejection> {
    let must = match role {
        Role::WorkQueue if setting.applies_to(Role::Group) => "not be set on a work queue",
        Role::WorkQueue => "be set only on a stream",
        Role::Stream => "not be set on a stream",
        Role::Group => "not be set on a group",
    };
    let is_allowed = setting.applies_to(role) || !settings.is_set(setting);
    check(is_allowed, setting.descriptor().path, must)
}

/// Checks the bounds from the table, and then any rule that the table cannot express.
pub(super) fn check_value(settings: &QueueSettings, setting: Setting) -> Result<(), Rejection> {
    let path = setting.descriptor().path;
    if let Some(bounds) = setting.bounds(settings.rules().has_wide_bounds)
        && let Some(number) = settings.number(setting)
    {
        check(bounds.range().contains(&number), path, bounds.must)?;
    }
    match setting {
        Setting::RetryBackoff => settings.retry_backoff.map_or(Ok(()), check_backoff),
        Setting::DeadLetter => settings.dead_letter.as_ref().map_or(Ok(()), |target| {
            if settings.rules().letters_keep_their_key
                && target.exchange.is_empty()
                && target.routing_key.is_none()
            {
                return Ok(());
            }
            let exchange = "settings.dead_letter.exchange";
            check_target(target, exchange, "settings.dead_letter.routing_key")
        }),
        Setting::Overflow if settings.overflow == Overflow::DeadLetterHead => {
            let must = "be something else where there is no dead_letter";
            check(settings.dead_letter.is_some(), path, must)
        }
        Setting::Rate => settings.rate.map_or(Ok(()), |rate| {
            let must = "be 1 to 1,000,000,000 messages in 1,000 seconds";
            check((1..=limits::RATE_MAX).contains(&rate.0), path, must)
        }),
        Setting::DeduplicationWindow if settings.is_set(setting) => {
            let must = "not be set where ids are remembered until done";
            check(settings.window_ms().is_some(), path, must)
        }
        Setting::MaxCompactionLag if settings.is_set(setting) => {
            let is_in_order = settings.min_compaction_lag_ms <= settings.max_compaction_lag_ms;
            check(is_in_order, path, "be at least min_compaction_lag")
        }
        _ => Ok(()),
    }
}

fn check_backoff(backoff: RetryBackoff) -> Result<(), Rejection> {
    if backoff == RetryBackoff::NO_WAIT {
        return Ok(());
    }
    let delay = 1..=limits::DELAY_MS_MAX;
    check(
        delay.contains(&backoff.base_ms),
        "settings.retry_backoff.base_ms",
        "be 1 ms to 1 year",
    )?;
    check(
        (100..=10_000).contains(&backoff.factor_percent),
        "settings.retry_backoff.factor_percent",
        "be 100 to 10,000",
    )?;
    check(
        (backoff.base_ms..=limits::DELAY_MS_MAX).contains(&backoff.max_ms),
        "settings.retry_backoff.max_ms",
        "be at least base_ms and at most 1 year",
    )?;
    check(
        backoff.jitter_percent <= 100,
        "settings.retry_backoff.jitter_percent",
        "be 0 to 100",
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::settings::Form;
    use crate::data::version::STATE_VERSION;

    fn is_accepted(setting: Setting, number: u64, role: Role, version: u32) -> bool {
        let mut settings = QueueSettings::default();
        settings.set_number(setting, Some(number));
        check_earlier(&settings, role).is_ok() && check_later(&settings, role, version).is_ok()
    }

    #[test]
    fn a_scalar_is_accepted_only_in_its_roles_bounds_and_versions() {
        for (setting, bounds) in Setting::scalars_after(0) {
            let row = setting.descriptor();
            for role in [Role::WorkQueue, Role::Stream, Role::Group] {
                for valid in [bounds.min, bounds.max] {
                    let accepted = is_accepted(setting, valid, role, row.since);
                    assert_eq!(accepted, setting.applies_to(role), "{row:?} {role:?}");
                }
            }
            let role = row.roles[0];
            if row.form != Form::Flag {
                let outside = [bounds.min.checked_sub(1), bounds.max.checked_add(1)];
                for wrong in outside.into_iter().flatten() {
                    assert!(!is_accepted(setting, wrong, role, STATE_VERSION), "{row:?}");
                }
            }
            if LATER.contains(&setting) {
                assert!(
                    !is_accepted(setting, bounds.min, role, row.since - 1),
                    "{row:?}"
                );
            }
        }
    }
}
