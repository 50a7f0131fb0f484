//! Policies: their values, the effect of changing one, and what one gives to a queue.

use ticketrail_client::QueueSettings;
use ticketrail_client::proto::{AppliedPolicy, Policy, PolicyEffect, PolicyValue, TopologyChange};
use ticketrail_views::json::policy::{is_from, why_not};
use ticketrail_views::settings::{SETTINGS, scope_word, written_name};
use ticketrail_views::text::units::{count_of, show_count};
use ticketrail_views::topology::policy_values;

use super::{change, labels, name, or_dash};

pub(crate) use ticketrail_views::json::policy::{effect as effect_json, json};

const TITLES: [&str; 5] = ["NAME", "PATTERN", "APPLIES TO", "#PRIORITY", "SETTINGS"];
/// The maximum number of changed queues that text output names. The cluster lists the largest losses first.
const QUEUES_NAMED_MAX: usize = 20;

pub(crate) fn table(policies: &[Policy]) -> String {
    let rows = policies.iter().map(|policy| {
        [
            name(&policy.name),
            pattern(policy),
            scope_word(policy.applies_to()).to_owned(),
            policy.priority.to_string(),
            or_dash(values(policy).join(", ")),
        ]
    });
    super::table_of(&TITLES, &rows.collect::<Vec<_>>(), &[])
}

/// The names and values that `policy show` prints.
pub(crate) fn pairs(policy: &Policy) -> Vec<(&'static str, String)> {
    let mut pairs = vec![
        ("name", name(&policy.name)),
        ("pattern", pattern(policy)),
        ("applies to", scope_word(policy.applies_to()).to_owned()),
        ("priority", policy.priority.to_string()),
    ];
    pairs.extend(labels::pairs(&policy.labels));
    pairs.extend(values(policy).into_iter().map(|value| ("sets", value)));
    pairs
}

/// The lines of `queue show` and `group show` that say where the settings come from. None without a policy.
pub(super) fn applied_pairs(
    policy: Option<&AppliedPolicy>,
    in_effect: &QueueSettings,
) -> Vec<(&'static str, String)> {
    let Some(policy) = policy else {
        return Vec::new();
    };
    let given = SETTINGS
        .iter()
        .filter(|row| is_from(policy, row, Some(in_effect)));
    let given: Vec<&str> = given.map(|row| written_name(row.name)).collect();
    let given = match given.is_empty() {
        true => "nothing; all settings are its own".to_owned(),
        false => format!("{}; the other settings are its own", given.join(", ")),
    };
    let mut pairs = vec![
        ("", String::new()),
        ("policy", name(&policy.name)),
        ("from the policy", given),
    ];
    pairs.extend(policy.values.iter().filter_map(|one| {
        let why = why_not(one.status())?;
        Some(("not applied", format!("{}: {why}", value(one))))
    }));
    pairs
}

/// A value of a policy with its name: `max_deliveries 10`.
pub(crate) fn value(value: &PolicyValue) -> String {
    format!("{} {}", written_name(&value.name), name(&value.value))
}

/// A line for each queue that changes.
pub(crate) fn changed_queues(effect: &PolicyEffect) -> Vec<String> {
    let named = effect.queues.iter().take(QUEUES_NAMED_MAX);
    let mut lines: Vec<String> = named.map(changed_queue).collect();
    let more = effect.changed_queues.saturating_sub(lines.len() as u64);
    lines.extend((more > 0).then(|| format!("and {} more", show_count(more))));
    lines
}

/// A line for the deleted messages and one for the dead letters, if there are any.
pub(crate) fn losses(effect: &PolicyEffect) -> Vec<String> {
    let counts = [
        (effect.deleted_messages, "deleted"),
        (effect.dead_lettered_messages, "dead-lettered"),
    ];
    let counts = counts.into_iter().filter(|(count, _)| *count > 0);
    counts
        .map(|(count, fate)| format!("{} would be {fate}", count_of(count, "message")))
        .collect()
}

fn changed_queue(queue: &TopologyChange) -> String {
    // In a topology's plan, `messages` is what a queue has. Here it is what the queue loses.
    let line = change::line(&TopologyChange {
        messages: 0,
        ..queue.clone()
    });
    match queue.messages {
        0 => line,
        count => format!("{line}, loses {}", count_of(count, "message")),
    }
}

fn pattern(policy: &Policy) -> String {
    match policy.pattern.as_str() {
        "" => "\"\"".to_owned(),
        pattern => name(pattern),
    }
}

fn values(policy: &Policy) -> Vec<String> {
    let values = policy_values(policy).into_iter();
    values
        .map(|(key, text)| format!("{key} {}", name(&text)))
        .collect()
}
