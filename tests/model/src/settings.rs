//! What the owner of a queue chose, and what holds where nothing was chosen.

use std::sync::LazyLock;

use ticketrail_core::outcome::Rejection;
use ticketrail_core::{
    DeadLetter, Deduplication, OnKeyFailure, Overflow, QueueChanges, QueueKind, QueueSettings,
    RetryBackoff, limits,
};

use super::normal::invalid;
use super::queues::check_name;
use super::state::Message;

/// The backoff of those who want none.
const NO_WAIT: RetryBackoff = RetryBackoff::NO_WAIT;

/// The settings of those who choose none, for [`fields`].
static DEFAULT: LazyLock<String> = LazyLock::new(|| format!("{:#?}", QueueSettings::default()));

/// After how many deliveries a message is given up; 0: never.
pub(super) fn deliveries_max(settings: &QueueSettings) -> u32 {
    match (settings.max_deliveries, &settings.dead_letter) {
        (Some(max), _) => max,
        (None, Some(_)) if !settings.rabbitmq_rules => 10,
        (None, _) => 0,
    }
}

/// Whether the next delivery of a message takes place alone: from half of what is allowed on, and never the
/// first one. Nacked deliveries do not count.
pub(super) fn is_next_alone(settings: &QueueSettings, message: &Message) -> bool {
    let next = u64::from(message.deliveries.saturating_sub(message.nacks)) + 1;
    match u64::from(deliveries_max(settings)) {
        _ if settings.no_isolation => false,
        0 => next >= 5,
        max => next >= 2 && 2 * next >= max,
    }
}

/// How long messages wait after a failure.
pub(super) fn backoff(settings: &QueueSettings) -> RetryBackoff {
    if settings.rabbitmq_rules {
        return settings.retry_backoff.unwrap_or(NO_WAIT);
    }
    settings.retry_backoff.unwrap_or(RetryBackoff {
        base_ms: 1_000,
        factor_percent: 200,
        max_ms: 60_000,
        jitter_percent: 25,
        first_at_once: true,
    })
}

/// The priority that a message gets as it arrives.
pub(super) fn priority_in(settings: &QueueSettings, published: u8) -> u8 {
    if let (None, Some(high)) = (settings.max_priority, settings.priority_threshold) {
        let high = u8::try_from(high).expect("at most 31");
        return if published < high { 4 } else { high };
    }
    match settings
        .max_priority
        .or(settings.rabbitmq_rules.then_some(4))
    {
        Some(max) => published.clamp(4, u8::try_from(max).expect("at most 31")),
        None => published,
    }
}

/// For how long a deduplication id is remembered; none if that is until its message is done.
pub(super) fn window_ms(settings: &QueueSettings) -> Option<u64> {
    let is_window = settings.deduplication == Deduplication::Window;
    is_window.then(|| chosen_window_ms(settings))
}

fn chosen_window_ms(settings: &QueueSettings) -> u64 {
    settings.deduplication_window_ms.unwrap_or(300_000)
}

/// Settings as version 1 kept them: it left nothing open, and did not know all of them.
pub(super) fn filled_in(settings: QueueSettings) -> QueueSettings {
    let to_queue = |target: &DeadLetter| target.to_queue().is_some();
    QueueSettings {
        lease_ms: settings.lease_ms,
        max_deliveries: settings.max_deliveries.or(Some(10)),
        retry_backoff: settings.retry_backoff.or(Some(NO_WAIT)),
        dead_letter: settings.dead_letter.filter(to_queue),
        on_reject: settings.on_reject,
        paused: settings.paused,
        ..QueueSettings::default()
    }
}

/// Overwrites each setting for which the update has a value.
pub(super) fn overwrite(old: &mut QueueSettings, new: QueueChanges) {
    fn put<T>(setting: &mut T, given: Option<T>) {
        if let Some(value) = given {
            *setting = value;
        }
    }
    put(&mut old.max_age_ms, new.max_age_ms);
    put(&mut old.lease_ms, new.lease_ms);
    put(&mut old.max_deliveries, new.max_deliveries);
    put(&mut old.retry_backoff, new.retry_backoff);
    put(&mut old.dead_letter, new.dead_letter);
    put(&mut old.on_reject, new.on_reject);
    put(&mut old.message_ttl_ms, new.message_ttl_ms);
    put(&mut old.max_messages, new.max_messages);
    put(&mut old.max_bytes, new.max_bytes);
    put(&mut old.overflow, new.overflow);
    put(&mut old.rate, new.rate);
    put(&mut old.single_active_consumer, new.single_active_consumer);
    put(&mut old.idle_expiry_ms, new.idle_expiry_ms);
    put(&mut old.paused, new.paused);
    put(&mut old.on_key_failure, new.on_key_failure);
    put(&mut old.auto_delete, new.auto_delete);
    put(&mut old.max_priority, new.max_priority);
    put(&mut old.rabbitmq_rules, new.rabbitmq_rules);
    put(&mut old.keep_results_ms, new.keep_results_ms);
    put(&mut old.delivery_delay_ms, new.delivery_delay_ms);
    put(&mut old.no_isolation, new.no_isolation);
    put(&mut old.partitions, new.partitions);
    put(&mut old.priority_threshold, new.priority_threshold);
    put(&mut old.ignore_keys, new.ignore_keys);
    put(&mut old.drop_expired, new.drop_expired);
    put(&mut old.compact, new.compact);
    put(&mut old.min_compaction_lag_ms, new.min_compaction_lag_ms);
    put(&mut old.max_compaction_lag_ms, new.max_compaction_lag_ms);
    put(&mut old.tombstone_retention_ms, new.tombstone_retention_ms);
    put(&mut old.max_partition_bytes, new.max_partition_bytes);
    put(&mut old.deduplication, new.deduplication);
    put(
        &mut old.deduplication_window_ms,
        new.deduplication_window_ms,
    );
}

/// The settings of a work queue or a stream.
pub(super) fn check_queue_settings(
    settings: &QueueSettings,
    version: u32,
) -> Result<(), Rejection> {
    let not_its = match settings.kind {
        QueueKind::Work => &["settings.max_age_ms"][..],
        QueueKind::Stream => &[
            "settings.lease_ms",
            "settings.max_deliveries",
            "settings.retry_backoff",
            "settings.dead_letter",
            "settings.on_reject",
            "settings.message_ttl_ms",
            "settings.overflow",
            "settings.rate",
            "settings.single_active_consumer",
            "settings.idle_expiry_ms",
            "settings.paused",
        ],
    };
    check_unset(settings, not_its)?;
    check_bounds(settings)?;
    let has_keys = version >= 3;
    let is_work = has_keys && settings.kind == QueueKind::Work;
    check_keys_and_ids(settings, [is_work, is_work, has_keys])?;
    check_rabbitmq_settings(settings, is_work && version >= 4)?;
    check_keep_results(settings, is_work && version >= 4)?;
    check_sqs_settings(settings, [is_work && version >= 4; 2])?;
    check_partitions(settings, settings.kind == QueueKind::Stream && version >= 4)?;
    check_priority_threshold(settings, is_work && version >= 5)?;
    check_cleaning(settings, settings.kind == QueueKind::Stream && version >= 5)?;
    check_service_bus_settings(settings, is_work && version >= 5)
}

pub(super) fn check_group_settings(
    stream: &str,
    settings: &QueueSettings,
    version: u32,
) -> Result<(), Rejection> {
    let not_its = [
        "settings.kind",
        "settings.max_age_ms",
        "settings.message_ttl_ms",
        "settings.max_messages",
        "settings.max_bytes",
        "settings.overflow",
    ];
    check_unset(settings, &not_its)?;
    check_bounds(settings)?;
    if settings.dead_letter.as_ref().and_then(DeadLetter::to_queue) == Some(stream) {
        return Err(invalid("settings.dead_letter"));
    }
    check_keys_and_ids(settings, [true, false, false])?;
    check_rabbitmq_settings(settings, false)?;
    check_keep_results(settings, false)?;
    check_sqs_settings(settings, [false, version >= 4])?;
    check_partitions(settings, false)?;
    check_priority_threshold(settings, false)?;
    check_cleaning(settings, false)?;
    check_service_bus_settings(settings, false)
}

/// The settings by which the leader removes messages from a stream.
fn check_cleaning(settings: &QueueSettings, are_allowed: bool) -> Result<(), Rejection> {
    let check = |field, value: Option<u64>, least, most| match value {
        Some(it) if !are_allowed || it < least || it > most => Err(invalid(field)),
        _ => Ok(()),
    };
    let (min, max) = (
        settings.min_compaction_lag_ms,
        settings.max_compaction_lag_ms,
    );
    let (tombstones, bytes) = (
        settings.tombstone_retention_ms,
        settings.max_partition_bytes,
    );
    let longest = limits::AGE_MS_MAX;
    check("settings.compact", settings.compact.then_some(1), 1, 1)?;
    check("settings.min_compaction_lag_ms", min, 1, longest)?;
    check(
        "settings.max_compaction_lag_ms",
        max,
        min.unwrap_or(1),
        longest,
    )?;
    check("settings.tombstone_retention_ms", tombstones, 1, longest)?;
    check("settings.max_partition_bytes", bytes, 1, u64::MAX)
}

fn check_service_bus_settings(
    settings: &QueueSettings,
    are_allowed: bool,
) -> Result<(), Rejection> {
    match (are_allowed, settings.ignore_keys, settings.drop_expired) {
        (false, true, _) => Err(invalid("settings.ignore_keys")),
        (false, _, true) => Err(invalid("settings.drop_expired")),
        _ => Ok(()),
    }
}

fn check_priority_threshold(settings: &QueueSettings, is_allowed: bool) -> Result<(), Rejection> {
    match settings.priority_threshold {
        None => Ok(()),
        Some(5..=31) if is_allowed => Ok(()),
        Some(_) => Err(invalid("settings.priority_threshold")),
    }
}

fn check_partitions(settings: &QueueSettings, is_allowed: bool) -> Result<(), Rejection> {
    match settings.partitions {
        None => Ok(()),
        Some(1..=10_000) if is_allowed => Ok(()),
        Some(_) => Err(invalid("settings.partitions")),
    }
}

fn check_sqs_settings(
    settings: &QueueSettings,
    [may_delay, may_not_isolate]: [bool; 2],
) -> Result<(), Rejection> {
    let is_good = |ms| may_delay && (1..=limits::DELAY_MS_MAX).contains(&ms);
    if !settings.delivery_delay_ms.is_none_or(is_good) {
        return Err(invalid("settings.delivery_delay_ms"));
    }
    match may_not_isolate || !settings.no_isolation {
        true => Ok(()),
        false => Err(invalid("settings.no_isolation")),
    }
}

fn check_keep_results(settings: &QueueSettings, is_allowed: bool) -> Result<(), Rejection> {
    let is_good = |ms| is_allowed && (1_000..=limits::DELAY_MS_MAX).contains(&ms);
    match settings.keep_results_ms.is_none_or(is_good) {
        true => Ok(()),
        false => Err(invalid("settings.keep_results_ms")),
    }
}

fn check_rabbitmq_settings(settings: &QueueSettings, are_allowed: bool) -> Result<(), Rejection> {
    if !are_allowed {
        let all = [
            "settings.auto_delete",
            "settings.max_priority",
            "settings.rabbitmq_rules",
        ];
        return check_unset(settings, &all);
    }
    match settings.max_priority {
        None | Some(4..=31) => Ok(()),
        Some(_) => Err(invalid("settings.max_priority")),
    }
}

/// The settings for keys and deduplication, of something that may have them or not.
fn check_keys_and_ids(
    settings: &QueueSettings,
    [may_hold, may_be_until_done, may_have_window]: [bool; 3],
) -> Result<(), Rejection> {
    if settings.on_key_failure == OnKeyFailure::Hold && !may_hold {
        return Err(invalid("settings.on_key_failure"));
    }
    let is_until_done = settings.deduplication == Deduplication::UntilDone;
    if is_until_done && !may_be_until_done {
        return Err(invalid("settings.deduplication"));
    }
    let windows = limits::DEDUPLICATION_WINDOW_MS_MIN..=limits::DEDUPLICATION_WINDOW_MS_MAX;
    let is_good = |ms| may_have_window && !is_until_done && windows.contains(&ms);
    match settings.deduplication_window_ms.is_none_or(is_good) {
        true => Ok(()),
        false => Err(invalid("settings.deduplication_window_ms")),
    }
}

/// Refuses the first of these settings that has another value than its default.
fn check_unset(settings: &QueueSettings, names: &[&'static str]) -> Result<(), Rejection> {
    let printed = format!("{settings:#?}");
    let all = fields(&DEFAULT).zip(fields(&printed));
    let set = all.filter(|(default, field)| default != field);
    let mut set = set.map(|((name, _), _)| format!("settings.{name}"));
    match set.find_map(|set| names.iter().find(|name| **name == set)) {
        Some(name) => Err(invalid(name)),
        None => Ok(()),
    }
}

pub(super) fn check_bounds(settings: &QueueSettings) -> Result<(), Rejection> {
    if !(1..=limits::LEASE_MS_MAX).contains(&settings.lease_ms) {
        return Err(invalid("settings.lease_ms"));
    }
    if let Some(backoff) = settings.retry_backoff.filter(|there| *there != NO_WAIT) {
        if !(1..=limits::DELAY_MS_MAX).contains(&backoff.base_ms) {
            return Err(invalid("settings.retry_backoff.base_ms"));
        }
        if !(100..=10_000).contains(&backoff.factor_percent) {
            return Err(invalid("settings.retry_backoff.factor_percent"));
        }
        if !(backoff.base_ms..=limits::DELAY_MS_MAX).contains(&backoff.max_ms) {
            return Err(invalid("settings.retry_backoff.max_ms"));
        }
        if backoff.jitter_percent > 100 {
            return Err(invalid("settings.retry_backoff.jitter_percent"));
        }
    }
    let is_strict = !settings.rabbitmq_rules;
    if let Some(target) = &settings.dead_letter
        && (is_strict || !target.exchange.is_empty() || target.routing_key.is_some())
    {
        let exchange = "settings.dead_letter.exchange";
        check_target(target, exchange, "settings.dead_letter.routing_key")?;
    }
    let (ttls, idle) = match is_strict {
        true => (
            1..=limits::TTL_MS_MAX,
            limits::IDLE_EXPIRY_MS_MIN..=limits::IDLE_EXPIRY_MS_MAX,
        ),
        false => (1..=limits::LONG_TTL_MS_MAX, 1..=limits::LONG_TTL_MS_MAX),
    };
    if settings
        .message_ttl_ms
        .is_some_and(|ms| !ttls.contains(&ms))
    {
        return Err(invalid("settings.message_ttl_ms"));
    }
    if is_strict && settings.max_messages == Some(0) {
        return Err(invalid("settings.max_messages"));
    }
    if is_strict && settings.max_bytes == Some(0) {
        return Err(invalid("settings.max_bytes"));
    }
    if settings.overflow == Overflow::DeadLetterHead && settings.dead_letter.is_none() {
        return Err(invalid("settings.overflow"));
    }
    let rates = 1..=limits::RATE_MAX;
    if settings.rate.is_some_and(|rate| !rates.contains(&rate.0)) {
        return Err(invalid("settings.rate"));
    }
    if settings
        .idle_expiry_ms
        .is_some_and(|ms| !idle.contains(&ms))
    {
        return Err(invalid("settings.idle_expiry_ms"));
    }
    let ages = limits::AGE_MS_MIN..=limits::AGE_MS_MAX;
    if settings.max_age_ms.is_some_and(|ms| !ages.contains(&ms)) {
        return Err(invalid("settings.max_age_ms"));
    }
    Ok(())
}

/// A queue by its name, or an exchange and perhaps a key.
pub(super) fn check_target(
    target: &DeadLetter,
    exchange: &'static str,
    routing_key: &'static str,
) -> Result<(), Rejection> {
    let key = target.routing_key.as_deref();
    let is_name = |name: &str| check_name("", name).is_ok();
    let (good_exchange, good_key) = match target.exchange.as_str() {
        "" => (true, key.is_some_and(is_name)),
        name => {
            let longest = limits::ROUTING_KEY_BYTES_MAX;
            (is_name(name), key.is_none_or(|key| key.len() <= longest))
        }
    };
    if !good_exchange {
        return Err(invalid(exchange));
    }
    match good_key {
        true => Ok(()),
        false => Err(invalid(routing_key)),
    }
}

/// In what a declaration differs from the queue that is there. What it leaves open is as in a queue that left it open, too, or
/// whose settings version 1 filled in.
pub(super) fn differences(there: &QueueSettings, wanted: &QueueSettings) -> Vec<&'static str> {
    let same_deliveries = match wanted.max_deliveries {
        Some(max) => deliveries_max(there) == max,
        None => there.rabbitmq_rules || [None, Some(10)].contains(&there.max_deliveries),
    };
    let same_backoff = match wanted.retry_backoff {
        Some(wanted) => backoff(there) == wanted,
        None => [None, Some(NO_WAIT)].contains(&there.retry_backoff),
    };
    let same_partitions = wanted
        .partitions
        .is_none_or(|count| count == there.partitions.unwrap_or(1));
    let same_window = chosen_window_ms(there) == chosen_window_ms(wanted);
    let (there, wanted) = (format!("{there:#?}"), format!("{wanted:#?}"));
    let all = fields(&DEFAULT).zip(fields(&there).zip(fields(&wanted)));
    let differ = all.filter(|((name, unset), (there, wanted))| match *name {
        "max_deliveries" => !same_deliveries,
        "retry_backoff" => !same_backoff,
        "deduplication_window_ms" => !same_window,
        "partitions" => !same_partitions,
        "auto_delete" | "max_priority" | "priority_threshold" | "rabbitmq_rules"
        | "no_isolation" | "ignore_keys"
            if wanted.1 == *unset =>
        {
            false
        }
        _ => there != wanted,
    });
    differ.map(|((name, _), _)| name).collect()
}

/// The names and values of a struct's fields, from its `{:#?}`. The model has no list of settings, so it finds one that the core's list lacks.
fn fields(printed: &str) -> impl Iterator<Item = (&str, Vec<&str>)> {
    let mut fields: Vec<(&str, Vec<&str>)> = Vec::new();
    for line in printed.lines().filter_map(|line| line.strip_prefix("    ")) {
        match line.split_once(": ").filter(|_| !line.starts_with(' ')) {
            Some((name, value)) => fields.push((name, vec![value])),
            None => fields.last_mut().expect("a field came before").1.push(line),
        }
    }
    fields.into_iter()
}
