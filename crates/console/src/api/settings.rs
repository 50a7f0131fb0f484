//! The settings of a queue as a page changes them, under the names that `queue show --output json` has.

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use ticketrail_client::proto::{DeduplicationMode, KeyFailurePolicy, SettingChange};
use ticketrail_client::{
    DeadLetterTarget, OverflowPolicy, QueueSettings, RejectPolicy, RetryBackoff,
};

use crate::http::answer::Refused;

/// The name of the setting whose default depends on another one.
pub(super) const MAX_DELIVERIES: &str = "max_deliveries";
/// Its default with a dead-letter target. Without one it is 0, which means no limit.
const DELIVERIES_WITH_TARGET: u32 = 10;

/// Lets a default number of deliveries follow a new dead-letter target. The cluster fills defaults in, and does not tell whether somebody
/// chose the same number. So the change names the default, and does in both cases what its preview says.
pub(super) fn let_default_follow(now: &QueueSettings, wanted: &mut Map<String, Value>) {
    if wanted.contains_key("dead_letter") && deliveries(now) == default_deliveries(now) {
        wanted.entry(MAX_DELIVERIES).or_insert(Value::Null);
    }
}

/// How the number of deliveries in force changes, if it does.
pub(super) fn deliveries_change(
    before: &QueueSettings,
    after: &QueueSettings,
) -> Option<SettingChange> {
    let words = |settings| match deliveries(settings) {
        0 => "never given up".to_owned(),
        number => number.to_string(),
    };
    (deliveries(before) != deliveries(after)).then(|| SettingChange {
        name: MAX_DELIVERIES.to_owned(),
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

/// Changes the named settings; null means the default. Returns the names of their fields.
///
/// # Errors
/// No such setting, or no such value of it.
pub(super) fn change(
    settings: &mut QueueSettings,
    wanted: &Map<String, Value>,
) -> Result<Vec<&'static str>, Refused> {
    let mut fields = Vec::with_capacity(wanted.len());
    for (name, value) in wanted {
        let field = set(settings, name, value.clone())
            .map_err(|wrong| Refused::field(name, &format!("`{name}`: {wrong}")))?;
        fields.push(field);
    }
    Ok(fields)
}

fn set(settings: &mut QueueSettings, name: &str, value: Value) -> Result<&'static str, String> {
    let field = match name {
        "lease_seconds" => {
            settings.lease_duration = duration(value)?;
            "lease_duration"
        }
        "max_deliveries" => {
            settings.max_deliveries = read(value)?;
            "max_deliveries"
        }
        "dead_letter" => {
            settings.dead_letter = read::<Target>(value)?.map(Target::into_proto);
            "dead_letter"
        }
        "on_reject" => {
            let policy = word(
                value,
                &[("drop", RejectPolicy::Drop), ("park", RejectPolicy::Park)],
            )?;
            settings.on_reject = policy.unwrap_or_default().into();
            "on_reject"
        }
        "message_ttl_seconds" => {
            settings.message_ttl = duration(value)?;
            "message_ttl"
        }
        "max_messages" => {
            settings.max_messages = read(value)?;
            "max_messages"
        }
        "max_bytes" => {
            settings.max_bytes = read(value)?;
            "max_bytes"
        }
        "max_age_seconds" => {
            settings.max_age = duration(value)?;
            "max_age"
        }
        "keep_forever" => {
            settings.keep_forever = read(value)?.unwrap_or_default();
            "keep_forever"
        }
        "overflow" => {
            let policies = [
                ("reject_publish", OverflowPolicy::RejectPublish),
                ("drop_head", OverflowPolicy::DropHead),
                ("dead_letter_head", OverflowPolicy::DeadLetterHead),
            ];
            settings.overflow = word(value, &policies)?.unwrap_or_default().into();
            "overflow"
        }
        "messages_per_second" => {
            settings.messages_per_second = read(value)?;
            "messages_per_second"
        }
        "idle_expiry_seconds" => {
            settings.idle_expiry = duration(value)?;
            "idle_expiry"
        }
        "retry_backoff" => {
            settings.retry_backoff = read::<Backoff>(value)?
                .map(Backoff::into_proto)
                .transpose()?;
            "retry_backoff"
        }
        "single_active_consumer" => {
            settings.single_active_consumer = read(value)?.unwrap_or_default();
            "single_active_consumer"
        }
        _ => return set_for_keys_and_ids(settings, name, value),
    };
    Ok(field)
}

fn set_for_keys_and_ids(
    settings: &mut QueueSettings,
    name: &str,
    value: Value,
) -> Result<&'static str, String> {
    let field = match name {
        "on_key_failure" => {
            let policies = [
                ("go_on", KeyFailurePolicy::GoOn),
                ("hold", KeyFailurePolicy::Hold),
            ];
            settings.on_key_failure = word(value, &policies)?.unwrap_or_default().into();
            "on_key_failure"
        }
        "deduplication" => {
            let modes = [
                ("window", DeduplicationMode::Window),
                ("until_done", DeduplicationMode::UntilDone),
            ];
            settings.deduplication = word(value, &modes)?.unwrap_or_default().into();
            "deduplication"
        }
        "deduplication_window_seconds" => {
            settings.deduplication_window = duration(value)?;
            "deduplication_window"
        }
        _ => return Err("a queue has no such setting that can be changed".to_owned()),
    };
    Ok(field)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Target {
    #[serde(default)]
    exchange: String,
    routing_key: Option<String>,
}

impl Target {
    fn into_proto(self) -> DeadLetterTarget {
        DeadLetterTarget {
            exchange: self.exchange,
            routing_key: self.routing_key,
        }
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Backoff {
    base_seconds: f64,
    factor: Option<f64>,
    max_seconds: Option<f64>,
    jitter_percent: Option<u32>,
    #[serde(default)]
    first_at_once: bool,
}

impl Backoff {
    fn into_proto(self) -> Result<RetryBackoff, String> {
        Ok(RetryBackoff {
            base: Some(seconds(self.base_seconds)?),
            factor: self.factor,
            max: self.max_seconds.map(seconds).transpose()?,
            jitter_percent: self.jitter_percent,
            first_at_once: self.first_at_once,
        })
    }
}

fn read<T: DeserializeOwned>(value: Value) -> Result<Option<T>, String> {
    serde_json::from_value(value).map_err(|error| error.to_string())
}

fn duration(value: Value) -> Result<Option<prost_types::Duration>, String> {
    read(value)?.map(seconds).transpose()
}

fn seconds(seconds: f64) -> Result<prost_types::Duration, String> {
    let duration = std::time::Duration::try_from_secs_f64(seconds).ok();
    let duration = duration.and_then(|duration| duration.try_into().ok());
    duration.ok_or_else(|| format!("{seconds} are no seconds"))
}

fn word<T: Copy>(value: Value, words: &[(&str, T)]) -> Result<Option<T>, String> {
    let Some(given) = read::<String>(value)? else {
        return Ok(None);
    };
    let found = words.iter().find(|(word, _)| *word == given);
    let known = || {
        words
            .iter()
            .map(|(word, _)| *word)
            .collect::<Vec<_>>()
            .join(", ")
    };
    let found = found.map(|(_, value)| *value);
    found
        .map(Some)
        .ok_or_else(|| format!("`{given}` is none of {}", known()))
}

/// The console has each setting of a queue.
#[cfg(test)]
mod forgotten {
    use ticketrail_proto::checklist::{Setting, each_setting};

    use super::*;
    use ticketrail_views::json::queue::settings_json;

    /// The keys and values in which the JSON of this setting differs from that of the defaults.
    fn written(setting: &Setting) -> Map<String, Value> {
        let default = settings_json(&QueueSettings::default());
        let mut all = settings_json(&setting.alone).as_object().unwrap().clone();
        // A page chooses the kind by the form that it uses.
        all.retain(|key, value| key != "kind" && default[key] != *value);
        all
    }

    #[test]
    fn json_has_each_setting() {
        let advice = "Add it to `settings_json` in crates/views/src/json/queue.rs.";
        each_setting(advice, |setting| !written(setting).is_empty());
    }

    #[test]
    fn a_page_can_change_each_setting() {
        let advice = "Give its JSON key an arm in `set` in crates/console/src/api/settings.rs.";
        each_setting(advice, |setting| {
            let mut read = QueueSettings {
                kind: setting.alone.kind,
                ..QueueSettings::default()
            };
            let fields = change(&mut read, &written(setting));
            fields.is_ok_and(|fields| fields == [&setting.name]) && read == setting.alone
        });
    }

    #[test]
    fn the_form_has_each_setting() {
        let advice = "Add its JSON key to `SETTINGS` in crates/console/pages/settings.js.";
        let page = include_str!("../../pages/settings.js");
        each_setting(advice, |setting| {
            let is_in_form = |key: &String| page.contains(&format!("{{ name: \"{key}\""));
            written(setting).keys().any(is_in_form)
        });
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use ticketrail_views::json::queue::settings_json;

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
        let again = settings_json(&settings);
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
