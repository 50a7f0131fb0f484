//! How two sets of a schedule's settings differ.

use ticketrail_core::{OnMissed, Recurrence, ScheduleSettings};
use ticketrail_proto::v1::SettingChange;

/// The settings that differ, by their public names. A message shows only its size, since its content needs the right `peek`.
/// `duration` puts an interval of milliseconds into words.
pub(crate) fn differences(
    there: &ScheduleSettings,
    wanted: &ScheduleSettings,
    duration: fn(u64) -> String,
) -> Vec<SettingChange> {
    let pairs = in_words(there, duration)
        .into_iter()
        .zip(in_words(wanted, duration));
    let mut changes: Vec<_> = pairs
        .filter(|(before, after)| before != after)
        .map(|((name, before), (_, after))| SettingChange {
            name: name.to_owned(),
            before: before.unwrap_or_else(|| "none".to_owned()),
            after: after.unwrap_or_else(|| "none".to_owned()),
        })
        .collect();
    if there.message != wanted.message {
        changes.push(SettingChange {
            name: "message".to_owned(),
            before: format!("{} bytes", there.message.len()),
            after: format!("another one of {} bytes", wanted.message.len()),
        });
    }
    changes
}

fn in_words(
    settings: &ScheduleSettings,
    duration: fn(u64) -> String,
) -> [(&'static str, Option<String>); 7] {
    let given = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    let (cron, zone, every) = match &settings.recurrence {
        Recurrence::Cron { expression, zone } => (given(expression), given(zone), None),
        Recurrence::Interval { ms } => (None, None, Some(duration(*ms))),
    };
    let on_missed = match settings.on_missed {
        OnMissed::Once => "once",
        OnMissed::Skip => "skip",
        OnMissed::All => "all",
    };
    [
        ("cron", cron),
        ("zone", zone),
        ("every", every),
        ("exchange", given(&settings.exchange)),
        ("routing_key", given(&settings.routing_key)),
        ("on_missed", given(on_missed)),
        (
            "skip_overlapping",
            Some(settings.skip_overlapping.to_string()),
        ),
    ]
}
