//! The state machine version that introduced each queue setting.

use ticketrail_core::settings::Setting;
use ticketrail_core::version::CAREFUL_DELIVERY;
use ticketrail_core::{QueueChanges, QueueSettings, RetryBackoff};

use super::kinds;
use super::needs::{Needs, each, since};

/// If several settings need the same version, the error names the one that comes first in this list, or else in the core's table.
const NAMED_FIRST: &[Setting] = &[
    Setting::IdleExpiry,
    Setting::SingleActiveConsumer,
    Setting::MessageTtl,
    Setting::MaxMessages,
    Setting::MaxBytes,
    Setting::Overflow,
    Setting::Rate,
    Setting::DeadLetter,
    Setting::OnReject,
];

pub(super) fn of_settings(settings: &QueueSettings) -> Needs {
    let all = NAMED_FIRST.iter().chain(Setting::ALL);
    let is_open = settings.max_deliveries.is_none() || settings.retry_backoff.is_none();
    kinds::queue_kind(settings.kind)
        .and(each(all, |setting| of_setting(settings, *setting)))
        // Before this version, unset values are permanently replaced by the defaults of release 0.1.0.
        .and(Needs::prefers(CAREFUL_DELIVERY).when(is_open))
}

/// The state machine versions that a queue update needs, judged only by the values that it sets.
pub(super) fn of_changes(changes: &QueueChanges) -> Needs {
    let known_to_all = QueueSettings {
        max_deliveries: Some(0),
        retry_backoff: Some(RetryBackoff::NO_WAIT),
        ..QueueSettings::default()
    };
    of_settings(&known_to_all.changed(changes))
}

#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "the core's table has a version for each setting"
)]
fn of_setting(settings: &QueueSettings, setting: Setting) -> Needs {
    let row = setting.descriptor();
    match setting {
        // Check these settings by value: a field or variant may be newer than the setting itself.
        Setting::RetryBackoff => each(&settings.retry_backoff, of_backoff),
        Setting::DeadLetter => each(&settings.dead_letter, kinds::dead_letter_target),
        Setting::OnReject => kinds::on_reject(settings.on_reject),
        Setting::Overflow => kinds::overflow(settings.overflow),
        Setting::OnKeyFailure => kinds::on_key_failure(settings.on_key_failure),
        Setting::Deduplication => kinds::deduplication(settings.deduplication),
        _ => since(row.since, row.quoted_path).when(settings.is_set(setting)),
    }
}

fn of_backoff(backoff: &RetryBackoff) -> Needs {
    let RetryBackoff {
        base_ms: _,
        factor_percent: _,
        max_ms: _,
        jitter_percent: _,
        first_at_once,
    } = backoff;
    since(CAREFUL_DELIVERY, "`settings.retry_backoff.first_at_once`").when(*first_at_once)
}
