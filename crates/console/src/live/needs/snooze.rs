//! Snoozing: an operator's note that an alert can wait.
//!
//! A snooze is stored as JSON in the label `tr.aside.KIND` of the queue or exchange. So all consoles see it, it is deleted with its
//! resource, and a topology file may declare it. A group has no labels, so its snooze is the label `tr.aside.KIND.GROUP` of its stream.
//! A label that cannot be parsed is ignored.

use prost_types::Timestamp;
use serde::{Deserialize, Serialize};
use ticketrail_client::Labels;

use super::Kind;
use crate::live::epoch_ms;

const KEY_PREFIX: &str = "tr.aside.";
const NOTE_CHARS_MAX: usize = 200;
const ZONE_BYTES_MAX: usize = 64;

/// An operator's snooze of an alert. Without `until`, `daily` or `lost`, it lasts until somebody removes it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Snooze {
    /// The operator's reason for snoozing the alert.
    note: String,
    /// When the snooze ends, in RFC 3339 format.
    #[serde(skip_serializing_if = "Option::is_none")]
    until: Option<String>,
    /// The hours of each day in which the snooze applies. The pages check them, with the browser's time zone rules.
    #[serde(skip_serializing_if = "Option::is_none")]
    daily: Option<Hours>,
    /// The snooze applies while the exchange or the group has lost exactly this many messages.
    #[serde(skip_serializing_if = "Option::is_none")]
    lost: Option<u64>,
}

/// From one time of day to another, each as `HH:MM`. They may span midnight.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Hours {
    from: String,
    until: String,
    /// The time zone, such as `Europe/Zurich`.
    zone: String,
}

/// A validation error, as (field name, description of what the field must be).
pub(crate) type InvalidField = (&'static str, String);

impl Snooze {
    /// The key of the label that stores the snooze. `None` if this kind of alert cannot be snoozed.
    pub(crate) fn key(kind: Kind, group: Option<&str>) -> Option<String> {
        let word = serde_json::to_value(kind).ok()?;
        match (kind, word.as_str()?, group) {
            (Kind::Cluster | Kind::Quota | Kind::Schedule, ..) => None,
            (_, word, None) => Some(format!("{KEY_PREFIX}{word}")),
            (_, word, Some(group)) => Some(format!("{KEY_PREFIX}{word}.{group}")),
        }
    }

    /// Whether a label's key is that of a snooze.
    pub(in crate::live) fn is_key(key: &str) -> bool {
        key.starts_with(KEY_PREFIX)
    }

    /// Validates the snooze for this kind of alert at time `at`, and serialises it as the label's value.
    pub(crate) fn text(&self, kind: Kind, at: u64) -> Result<String, InvalidField> {
        self.check(kind, at)?;
        Ok(serde_json::to_string(self).expect("texts and numbers are JSON"))
    }

    /// Reads an alert's snooze from `labels`. Returns `None` if there is none, or if it no longer applies at this time and message count.
    pub(super) fn of(
        labels: &Labels,
        group: Option<&str>,
        kind: Kind,
        messages: u64,
        at: u64,
    ) -> Option<Self> {
        let text = labels.get(&Self::key(kind, group)?)?;
        let aside: Self = serde_json::from_str(text).ok()?;
        aside.check(kind, at).ok()?;
        aside
            .lost
            .is_none_or(|lost| lost == messages)
            .then_some(aside)
    }

    fn check(&self, kind: Kind, at: u64) -> Result<(), InvalidField> {
        if self.note.chars().count() > NOTE_CHARS_MAX {
            let message = format!("`note` may have up to {NOTE_CHARS_MAX} characters: shorten it");
            return Err(("note", message));
        }
        match (&self.until, &self.daily, self.lost) {
            (None, None, None) => Ok(()),
            (Some(until), None, None) => check_end(until, at),
            (None, Some(hours), None) => hours.check(),
            (None, None, Some(_)) if matches!(kind, Kind::Unroutable | Kind::Cut) => Ok(()),
            (None, None, Some(_)) => wrong("lost", "is only for lost messages: leave it out"),
            _ => wrong("until", "or `daily` or `lost` may be given, but only one"),
        }
    }
}

impl Hours {
    fn check(&self) -> Result<(), InvalidField> {
        if !is_time_of_day(&self.from) || !is_time_of_day(&self.until) {
            return wrong("daily", "needs two times of day, such as 22:00 and 06:00");
        }
        if self.from == self.until {
            return wrong("daily", "must begin and end at different times of day");
        }
        let is_of_a_zone = |byte: u8| byte.is_ascii_alphanumeric() || b"/_+-:".contains(&byte);
        let fits = (1..=ZONE_BYTES_MAX).contains(&self.zone.len());
        if !fits || !self.zone.bytes().all(is_of_a_zone) {
            return wrong("daily", "needs a `zone`, such as Europe/Zurich");
        }
        Ok(())
    }
}

fn check_end(until: &str, at: u64) -> Result<(), InvalidField> {
    match until.parse::<Timestamp>() {
        Ok(until) if epoch_ms(&until) > at => Ok(()),
        Ok(_) => wrong(
            "until",
            "has passed by the cluster's clock: choose a later time",
        ),
        Err(_) => wrong("until", "must be a time, such as 2026-01-31T06:00:00Z"),
    }
}

fn is_time_of_day(text: &str) -> bool {
    matches!(
        text.as_bytes(),
        [b'0' | b'1', b'0'..=b'9', b':', b'0'..=b'5', b'0'..=b'9']
            | [b'2', b'0'..=b'3', b':', b'0'..=b'5', b'0'..=b'9']
    )
}

fn wrong(field: &'static str, what: &str) -> Result<(), InvalidField> {
    Err((field, format!("`{field}` {what}")))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const SIX: u64 = 6 * 3_600_000;

    fn text(kind: Kind, aside: Value) -> Result<String, InvalidField> {
        let aside: Snooze = serde_json::from_value(aside).unwrap();
        aside.text(kind, SIX)
    }

    fn daily(from: &str, until: &str, zone: &str) -> Value {
        json!({ "daily": { "from": from, "until": until, "zone": zone } })
    }

    #[test]
    fn what_is_written_is_read_again() {
        let nightly = daily("22:00", "06:00", "America/Port-au-Prince");
        let written = text(Kind::NoWorker, nightly.clone()).unwrap();
        let labels = Labels::from([("tr.aside.no_worker".to_owned(), written)]);
        let read = Snooze::of(&labels, None, Kind::NoWorker, 7, SIX);
        assert_eq!(json!(read)["daily"], nightly["daily"]);
    }

    #[test]
    fn a_wrong_field_is_named() {
        for (aside, field) in [
            (json!({ "note": "ä".repeat(201) }), "note"),
            (json!({ "until": "six" }), "until"),
            (json!({ "until": "1970-01-01T06:00:00Z" }), "until"),
            (json!({ "until": "1970-01-01T06:30:00+01:00" }), "until"),
            (
                json!({ "until": "1999-01-01T00:00:00Z", "lost": 1 }),
                "until",
            ),
            (json!({ "lost": 1 }), "lost"),
            (daily("24:00", "06:00", "UTC"), "daily"),
            (daily("22:00", "6:00", "UTC"), "daily"),
            (daily("06:00", "06:00", "UTC"), "daily"),
            (daily("22:00", "06:00", ""), "daily"),
            (daily("22:00", "06:00", "<b>"), "daily"),
        ] {
            let wrong = text(Kind::Grows, aside.clone()).unwrap_err();
            assert_eq!(wrong.0, field, "{aside}");
        }
        assert!(text(Kind::Grows, json!({ "note": "ä".repeat(200) })).is_ok());
        assert_eq!(Snooze::key(Kind::Cluster, None), None);
    }

    #[test]
    fn a_label_that_cannot_be_read_hides_nothing() {
        for text in ["", "yes", r#"{"untill":"6:00"}"#, r#"{"until":"6:00"}"#] {
            let labels = Labels::from([("tr.aside.grows".to_owned(), text.to_owned())]);
            assert_eq!(
                Snooze::of(&labels, None, Kind::Grows, 7, SIX),
                None,
                "{text}"
            );
        }
    }
}
