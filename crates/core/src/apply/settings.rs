//! Which settings a work queue, a stream and a consumer group may have.

use super::{check, check_target};
use crate::data::limits;
use crate::data::outcome::Rejection;
use crate::data::settings::{
    DeadLetter, Deduplication, OnKeyFailure, Overflow, QueueKind, QueueSettings, RetryBackoff,
};
use crate::data::version::{DEDUPLICATION, KEYS, STREAMS};
use crate::state::State;

impl State {
    /// Whether a work queue or a stream may have these settings, whichever they say it is.
    pub(super) fn check_queue_settings(&self, settings: &QueueSettings) -> Result<(), Rejection> {
        if settings.kind == QueueKind::Work {
            check_settings(settings)?;
            return self.check_keys_and_ids(settings);
        }
        let must = "be a work queue until the cluster is upgraded";
        check(self.has(STREAMS), "settings.kind", must)?;
        let (s, default) = (settings, QueueSettings::default());
        let unset = [
            ("settings.lease_ms", s.lease_ms == default.lease_ms),
            ("settings.max_deliveries", s.max_deliveries.is_none()),
            ("settings.retry_backoff", s.retry_backoff.is_none()),
            ("settings.dead_letter", s.dead_letter.is_none()),
            ("settings.on_reject", s.on_reject == default.on_reject),
            ("settings.message_ttl_ms", s.message_ttl_ms.is_none()),
            ("settings.overflow", s.overflow == default.overflow),
            ("settings.rate", s.rate.is_none()),
            ("settings.single_active_consumer", !s.single_active_consumer),
            ("settings.idle_expiry_ms", s.idle_expiry_ms.is_none()),
            ("settings.paused", !s.paused),
        ];
        check_unset(&unset, "not be set on a stream")?;
        check_bounds(settings)?;
        let [on_key_failure, deduplication, _] = keys_and_ids(settings);
        check_unset(&[on_key_failure, deduplication], "not be set on a stream")?;
        check_window(settings)
    }

    /// Whether a work queue may have these settings of keys and deduplication ids.
    fn check_keys_and_ids(&self, settings: &QueueSettings) -> Result<(), Rejection> {
        let [on_key_failure, deduplication, window] = keys_and_ids(settings);
        let must = "not be set until the cluster is upgraded";
        if !self.has(KEYS) {
            check_unset(&[on_key_failure], must)?;
        }
        if !self.has(DEDUPLICATION) {
            check_unset(&[deduplication, window], must)?;
        }
        check_window(settings)
    }
}

/// Whether a work queue may have these settings.
fn check_settings(settings: &QueueSettings) -> Result<(), Rejection> {
    let is_work = settings.kind == QueueKind::Work;
    check(is_work, "settings.kind", "be a work queue")?;
    let must = "be set only on a stream";
    check(settings.max_age_ms.is_none(), "settings.max_age_ms", must)?;
    check_bounds(settings)
}

/// Whether a group of this stream may have these settings.
pub(super) fn check_group_settings(
    stream: &str,
    settings: &QueueSettings,
) -> Result<(), Rejection> {
    let s = settings;
    let unset = [
        ("settings.kind", s.kind == QueueKind::Work),
        ("settings.max_age_ms", s.max_age_ms.is_none()),
        ("settings.message_ttl_ms", s.message_ttl_ms.is_none()),
        ("settings.max_messages", s.max_messages.is_none()),
        ("settings.max_bytes", s.max_bytes.is_none()),
        ("settings.overflow", s.overflow == Overflow::default()),
    ];
    check_unset(&unset, "not be set on a group")?;
    check_bounds(settings)?;
    let target = s.dead_letter.as_ref().and_then(DeadLetter::to_queue);
    let must = "not be the group's own stream";
    check(target != Some(stream), "settings.dead_letter", must)?;
    let [_, deduplication, window] = keys_and_ids(settings);
    check_unset(&[deduplication, window], "not be set on a group")
}

/// The settings of keys and deduplication ids, and whether each is unset.
fn keys_and_ids(settings: &QueueSettings) -> [(&'static str, bool); 3] {
    let goes_on = settings.on_key_failure == OnKeyFailure::GoOn;
    let has_window = settings.deduplication == Deduplication::Window;
    let is_usual = settings.deduplication_window_ms.is_none();
    [
        ("settings.on_key_failure", goes_on),
        ("settings.deduplication", has_window),
        ("settings.deduplication_window_ms", is_usual),
    ]
}

fn check_window(settings: &QueueSettings) -> Result<(), Rejection> {
    let Some(window_ms) = settings.deduplication_window_ms else {
        return Ok(());
    };
    let field = "settings.deduplication_window_ms";
    let window = limits::DEDUPLICATION_WINDOW_MS_MIN..=limits::DEDUPLICATION_WINDOW_MS_MAX;
    check(window.contains(&window_ms), field, "be 20 s to 7 days")?;
    let must = "not be set where ids are remembered until done";
    check(settings.window_ms().is_some(), field, must)
}

/// Refuses the first of these fields that is set.
fn check_unset(fields: &[(&'static str, bool)], must: &'static str) -> Result<(), Rejection> {
    let mut fields = fields.iter();
    fields.try_for_each(|(field, is_unset)| check(*is_unset, field, must))
}

/// Whether each setting is within its bounds.
fn check_bounds(settings: &QueueSettings) -> Result<(), Rejection> {
    let lease = 1..=limits::LEASE_MS_MAX;
    check(
        lease.contains(&settings.lease_ms),
        "settings.lease_ms",
        "be 1 ms to 12 h",
    )?;
    if let Some(backoff) = &settings.retry_backoff
        && *backoff != RetryBackoff::NO_WAIT
    {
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
        )?;
    }
    if let Some(target) = &settings.dead_letter {
        check_target(
            target,
            "settings.dead_letter.exchange",
            "settings.dead_letter.routing_key",
        )?;
    }
    let ttl = 1..=limits::TTL_MS_MAX;
    check(
        settings.message_ttl_ms.is_none_or(|ms| ttl.contains(&ms)),
        "settings.message_ttl_ms",
        "be 1 ms to 1 year",
    )?;
    check(
        settings.max_messages != Some(0),
        "settings.max_messages",
        "be at least 1",
    )?;
    check(
        settings.max_bytes != Some(0),
        "settings.max_bytes",
        "be at least 1",
    )?;
    check(
        settings.overflow != Overflow::DeadLetterHead || settings.dead_letter.is_some(),
        "settings.overflow",
        "be something else where there is no dead_letter",
    )?;
    let rates = 1..=limits::RATE_MAX;
    check(
        settings.rate.is_none_or(|rate| rates.contains(&rate.0)),
        "settings.rate",
        "be 1 to 1,000,000,000 messages in 1,000 seconds",
    )?;
    let idle = limits::IDLE_EXPIRY_MS_MIN..=limits::IDLE_EXPIRY_MS_MAX;
    check(
        settings.idle_expiry_ms.is_none_or(|ms| idle.contains(&ms)),
        "settings.idle_expiry_ms",
        "be 1 s to 1 year",
    )?;
    let age = limits::AGE_MS_MIN..=limits::AGE_MS_MAX;
    check(
        settings.max_age_ms.is_none_or(|ms| age.contains(&ms)),
        "settings.max_age_ms",
        "be 1 s to 100 years",
    )
}
