//! The settings of a queue as a page changes them, under the names that `queue show --output json` has.

use serde_json::{Map, Value};
use ticketrail_client::QueueSettings;
use ticketrail_client::proto::{AppliedPolicy, SettingChange};
use ticketrail_views::json::duration;
use ticketrail_views::json::settings::set;
use ticketrail_views::text::units::show_duration;

use crate::http::answer::Refused;

/// This setting needs special handling, because its default depends on whether `dead_letter` is set.
pub(super) const MAX_DELIVERIES: &str = "max_deliveries";
/// The default of `max_deliveries` with a dead-letter target. Without a target it is 0, which means no limit.
const DELIVERIES_WITH_TARGET: u32 = 10;

/// The settings that an update changes and a declaration is compared with: those without the values of a policy.
pub(super) fn own(
    in_effect: Option<QueueSettings>,
    policy: Option<AppliedPolicy>,
) -> QueueSettings {
    let own = policy.and_then(|policy| policy.own_settings);
    own.or(in_effect).unwrap_or_default()
}

/// Resets `max_deliveries` if it equals its default and the dead-letter target changes. The cluster does not report whether a user
/// chose that number, so only an explicit reset makes the change match its preview.
pub(super) fn let_default_follow(now: &QueueSettings, wanted: &mut Map<String, Value>) {
    if wanted.contains_key("dead_letter") && deliveries(now) == default_deliveries(now) {
        wanted.entry(MAX_DELIVERIES).or_insert(Value::Null);
    }
}

/// The change in the effective `max_deliveries`, if there is one.
pub(super) fn deliveries_change(
    before: &QueueSettings,
    after: &QueueSettings,
) -> Option<SettingChange> {
    let words = |settings| match deliveries(settings) {
        0 => "no limit".to_owned(),
        number => number.to_string(),
    };
    (deliveries(before) != deliveries(after)).then(|| SettingChange {
        name: MAX_DELIVERIES.to_owned(),
        before: words(before),
        after: words(after),
    })
}

/// The change in the only setting that a group of Kafka's consumers has, if there is one.
pub(super) fn idle_expiry_change(
    before: &QueueSettings,
    after: &QueueSettings,
) -> Option<SettingChange> {
    let words = |settings: &QueueSettings| {
        duration(settings.idle_expiry.as_ref()).map_or_else(|| "none".to_owned(), show_duration)
    };
    (before.idle_expiry != after.idle_expiry).then(|| SettingChange {
        name: "idle_expiry".to_owned(),
        before: words(before),
        after: words(after),
    })
}

fn deliveries(settings: &QueueSettings) -> u32 {
    let chosen = settings.max_deliveries;
    chosen.unwrap_or_else(|| default_deliveries(settings))
}

fn default_deliveries(settings: &QueueSettings) -> u32 {
    match settings.dead_letter {
        Some(_) => DELIVERIES_WITH_TARGET,
        None => 0,
    }
}

/// Applies the values in `wanted` to `settings`; null restores a default. Returns the names of the affected fields.
///
/// # Errors
/// A setting is unknown, or its value is invalid.
pub(super) fn change(
    settings: &mut QueueSettings,
    wanted: &Map<String, Value>,
) -> Result<Vec<&'static str>, Refused> {
    let fields = wanted.iter().map(|(name, value)| {
        set(settings, name, value.clone())
            .map_err(|wrong| Refused::field(name, &format!("`{name}`: {wrong}")))
    });
    fields.collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn settings_are_read_as_they_are_written() {
        let written = json!({
            "lease_seconds": 1.5,
            "max_deliveries": 3,
            "dead_letter": { "exchange": "", "routing_key": "late" },
            "on_reject": "park",
            "message_ttl_seconds": 60.0,
            "max_messages": 10,
            "max_bytes": null,
            "overflow": "drop_head",
            "messages_per_second": 0.5,
            "idle_expiry_seconds": 1.0,
            "retry_backoff": {
                "base_seconds": 1.0, "factor": 2.0, "max_seconds": 60.0, "jitter_percent": 25,
                "first_at_once": true,
            },
            "single_active_consumer": true,
            "on_key_failure": "hold",
            "deduplication": "until_done",
            "deduplication_window_seconds": 20.0,
        });
        let Value::Object(wanted) = &written else {
            panic!("it is one");
        };
        let mut settings = QueueSettings::default();
        change(&mut settings, wanted).unwrap();
        let again = ticketrail_views::json::settings::json(&settings);
        assert_eq!(again["kind"], "work");
        for (name, value) in wanted {
            assert_eq!(again.get(name), Some(value), "{name}");
        }
    }

    #[test]
    fn what_is_no_setting_is_named() {
        for wanted in [
            json!({ "kind": "stream" }),
            json!({ "overflow": "burst" }),
            json!({ "lease_seconds": -1 }),
        ] {
            let wanted = wanted.as_object().unwrap();
            let refused = change(&mut QueueSettings::default(), wanted).unwrap_err();
            let name = wanted.keys().next().unwrap();
            assert!(format!("{refused:?}").contains(name), "{refused:?}");
        }
    }
}
