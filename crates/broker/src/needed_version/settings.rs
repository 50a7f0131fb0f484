//! From which version on each setting of a queue is known.

use ticketrail_core::version::{
    CAREFUL_DELIVERY, DEDUPLICATION, ENDING_QUEUES, PRIORITIES, STREAMS, TIMES_AND_LIMITS,
};
use ticketrail_core::{QueueChanges, QueueKind, QueueSettings, RetryBackoff};

use super::kinds;
use super::needs::{Needs, each, since};

const WINDOW: Needs = since(DEDUPLICATION, "`settings.deduplication_window`");

pub(super) fn of_settings(settings: &QueueSettings) -> Needs {
    let QueueSettings {
        lease_ms: _,
        max_deliveries,
        retry_backoff,
        dead_letter,
        on_reject,
        message_ttl_ms,
        max_messages,
        max_bytes,
        overflow,
        rate,
        single_active_consumer,
        idle_expiry_ms,
        paused: _,
        kind,
        max_age_ms,
        on_key_failure,
        deduplication,
        deduplication_window_ms,
    } = settings;
    let limit = |what, is_set| since(TIMES_AND_LIMITS, what).when(is_set);
    let is_open = max_deliveries.is_none() || retry_backoff.is_none();
    kinds::queue_kind(*kind)
        .and(since(STREAMS, "`settings.max_age`").when(max_age_ms.is_some()))
        .and(since(ENDING_QUEUES, "`settings.idle_expiry`").when(idle_expiry_ms.is_some()))
        .and(since(PRIORITIES, "`settings.single_active_consumer`").when(*single_active_consumer))
        .and(limit("`settings.message_ttl`", message_ttl_ms.is_some()))
        .and(limit("`settings.max_messages`", max_messages.is_some()))
        .and(limit("`settings.max_bytes`", max_bytes.is_some()))
        .and(kinds::overflow(*overflow))
        .and(limit("`settings.messages_per_second`", rate.is_some()))
        .and(each(dead_letter, kinds::dead_letter_target))
        .and(kinds::on_reject(*on_reject))
        .and(kinds::on_key_failure(*on_key_failure))
        .and(kinds::deduplication(*deduplication))
        .and(WINDOW.when(deduplication_window_ms.is_some()))
        .and(each(retry_backoff, of_backoff))
        // Before, the defaults of release 0.1.0 are filled in for good.
        .and(Needs::prefers(CAREFUL_DELIVERY).when(is_open))
}

/// A change needs what its new values need. What it leaves alone stands here as a value that every release knows.
pub(super) fn of_changes(changes: &QueueChanges) -> Needs {
    let QueueChanges {
        lease_ms,
        max_deliveries,
        retry_backoff,
        dead_letter,
        on_reject,
        message_ttl_ms,
        max_messages,
        max_bytes,
        overflow,
        rate,
        single_active_consumer,
        idle_expiry_ms,
        paused,
        max_age_ms,
        on_key_failure,
        deduplication,
        deduplication_window_ms,
    } = changes.clone();
    of_settings(&QueueSettings {
        lease_ms: lease_ms.unwrap_or_default(),
        max_deliveries: max_deliveries.unwrap_or(Some(0)),
        retry_backoff: retry_backoff.unwrap_or(Some(RetryBackoff::NO_WAIT)),
        dead_letter: dead_letter.flatten(),
        on_reject: on_reject.unwrap_or_default(),
        message_ttl_ms: message_ttl_ms.flatten(),
        max_messages: max_messages.flatten(),
        max_bytes: max_bytes.flatten(),
        overflow: overflow.unwrap_or_default(),
        rate: rate.flatten(),
        single_active_consumer: single_active_consumer.unwrap_or_default(),
        idle_expiry_ms: idle_expiry_ms.flatten(),
        paused: paused.unwrap_or_default(),
        kind: QueueKind::Work,
        max_age_ms: max_age_ms.flatten(),
        on_key_failure: on_key_failure.unwrap_or_default(),
        deduplication: deduplication.unwrap_or_default(),
        deduplication_window_ms: deduplication_window_ms.flatten(),
    })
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
