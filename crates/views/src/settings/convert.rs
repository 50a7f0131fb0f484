//! Converts the options of `queue create` and `queue update` to API settings.

use std::time::Duration;

use ticketrail_client::{KeyFailurePolicy, OverflowPolicy, QueueSettings, RetryBackoff};

use super::field::wire_duration;
use super::parts::{BackoffOptions, RetryOptions};
use super::{QueueChanges, QueueOptions, SETTINGS, Wait};

/// The cluster's default retry backoff. Parts that the user does not set keep these values.
const BASE: Duration = Duration::from_secs(1);
const FACTOR: f64 = 2.0;
const WAIT_MAX: Duration = Duration::from_secs(60);
const JITTER_PERCENT: u32 = 25;
const IS_FIRST_AT_ONCE: bool = true;

/// The only setting whose parts an update mask can name separately.
const BACKOFF: &str = "retry_backoff";

/// The error for options that both turn the retry backoff off and set one of its parameters.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("--retry-backoff none cannot be combined with other backoff options")]
pub struct BackoffConflict;

/// The settings for a new queue. Those that the options do not name stay unset, so the cluster uses its defaults.
pub fn declared(options: &QueueOptions) -> Result<QueueSettings, BackoffConflict> {
    let retry_backoff = match backoff_choice(options)? {
        BackoffChoice::Nothing | BackoffChoice::Default => None,
        BackoffChoice::Parts => Some(completed(&options.retry)),
        BackoffChoice::All(backoff) => Some(backoff),
    };
    Ok(with_backoff(options, retry_backoff))
}

/// What an update changes.
#[derive(Debug)]
pub struct Update {
    /// The new values.
    pub settings: QueueSettings,
    /// The names of the settings that get new values or return to their defaults.
    pub fields: Vec<&'static str>,
}

impl Update {
    /// The update that these options ask for.
    pub fn new(changes: &QueueChanges) -> Result<Self, BackoffConflict> {
        let options = &changes.settings;
        let (retry_backoff, backoff_fields) = match backoff_choice(options)? {
            BackoffChoice::Nothing if changes.no_backoff => (Some(no_wait()), vec![BACKOFF]),
            BackoffChoice::Nothing => (None, Vec::new()),
            BackoffChoice::Default => (None, vec![BACKOFF]),
            BackoffChoice::Parts => parts(&options.retry),
            BackoffChoice::All(backoff) => (Some(backoff), vec![BACKOFF]),
        };
        let names = SETTINGS.iter().map(|setting| setting.name);
        let named = names.filter(|name| options.names(name));
        Ok(Self {
            settings: with_backoff(options, retry_backoff),
            fields: named.chain(backoff_fields).collect(),
        })
    }

    /// Whether only some parts of the backoff change.
    pub fn has_parts(&self) -> bool {
        let mut fields = self.fields.iter();
        fields.any(|field| field.starts_with(BACKOFF) && *field != BACKOFF)
    }

    /// Whether a capacity or a retention changes.
    pub fn has_limits(&self) -> bool {
        let limits = ["max_messages", "max_bytes", "max_age", "keep_forever"];
        self.fields.iter().any(|field| limits.contains(field))
    }

    /// Turns a partial backoff update into a full one, using defaults. For a queue that has no backoff, and so no values to keep.
    pub fn completed(mut self, changes: &QueueChanges) -> Self {
        self.settings.retry_backoff = Some(completed(&changes.settings.retry));
        self.fields.retain(|field| !field.starts_with(BACKOFF));
        self.fields.push(BACKOFF);
        self
    }
}

/// Whether a failed message is ready again at once, every time.
pub fn never_waits(settings: &QueueSettings) -> bool {
    let backoff = settings.retry_backoff.as_ref();
    let base = backoff.and_then(|backoff| backoff.base);
    base.unwrap_or_default() == prost_types::Duration::default()
}

/// The options that express this backoff. Parts at their defaults are omitted, but at least one is always kept.
pub(crate) fn retry_options(backoff: &RetryBackoff) -> RetryOptions {
    let duration = |span: Option<prost_types::Duration>| {
        span.map(|span| Duration::try_from(span).unwrap_or_default())
    };
    let base = duration(backoff.base).unwrap_or_default();
    if base.is_zero() {
        return RetryOptions {
            retry_backoff: Some(Wait::Never),
            ..RetryOptions::default()
        };
    }
    let factor = backoff.factor.filter(|factor| *factor != FACTOR);
    let max = duration(backoff.max).filter(|max| *max != WAIT_MAX.max(base));
    let jitter = backoff.jitter_percent;
    let is_first_at_once = backoff.first_at_once;
    let mut options = RetryOptions {
        retry_backoff: (base != BASE).then_some(Wait::For(base)),
        retry_backoff_factor: factor,
        retry_backoff_max: max,
        retry_backoff_jitter: jitter.filter(|percent| *percent != JITTER_PERCENT),
        retry_backoff_first_at_once: (is_first_at_once != IS_FIRST_AT_ONCE)
            .then_some(is_first_at_once),
    };
    if !has_other_parts(&options) {
        options.retry_backoff = Some(Wait::For(base));
    }
    options
}

/// Whether any part other than the first delay is given.
fn has_other_parts(retry: &RetryOptions) -> bool {
    retry.retry_backoff_factor.is_some()
        || retry.retry_backoff_max.is_some()
        || retry.retry_backoff_jitter.is_some()
        || retry.retry_backoff_first_at_once.is_some()
}

/// What the options specify about the retry backoff.
enum BackoffChoice {
    Nothing,
    /// The cluster's default backoff.
    Default,
    Parts,
    All(RetryBackoff),
}

fn backoff_choice(options: &QueueOptions) -> Result<BackoffChoice, BackoffConflict> {
    let retry = &options.retry;
    let has_other_parts = has_other_parts(retry);
    Ok(match (options.backoff.backoff, retry.retry_backoff) {
        (Some(base), _) => BackoffChoice::All(of_release_0_1(base, &options.backoff)),
        (None, Some(Wait::Never)) if has_other_parts => return Err(BackoffConflict),
        (None, Some(Wait::Never)) => BackoffChoice::All(no_wait()),
        (None, Some(Wait::Default)) if has_other_parts => BackoffChoice::All(completed(retry)),
        (None, Some(Wait::Default)) => BackoffChoice::Default,
        (None, Some(Wait::For(_))) => BackoffChoice::Parts,
        (None, None) if has_other_parts => BackoffChoice::Parts,
        (None, None) => BackoffChoice::Nothing,
    })
}

fn no_wait() -> RetryBackoff {
    RetryBackoff {
        base: Some(prost_types::Duration::default()),
        ..Default::default()
    }
}

/// A backoff from the given parts, with defaults for the others.
fn completed(retry: &RetryOptions) -> RetryBackoff {
    let base = first_wait(retry).unwrap_or(BASE);
    let max = retry.retry_backoff_max.unwrap_or(WAIT_MAX.max(base));
    RetryBackoff {
        base: Some(wire_duration(base)),
        factor: Some(retry.retry_backoff_factor.unwrap_or(FACTOR)),
        max: Some(wire_duration(max)),
        jitter_percent: Some(retry.retry_backoff_jitter.unwrap_or(JITTER_PERCENT)),
        first_at_once: retry
            .retry_backoff_first_at_once
            .unwrap_or(IS_FIRST_AT_ONCE),
    }
}

/// The given parts of the backoff, with their field names.
fn parts(retry: &RetryOptions) -> (Option<RetryBackoff>, Vec<&'static str>) {
    let backoff = RetryBackoff {
        base: first_wait(retry).map(wire_duration),
        factor: retry.retry_backoff_factor,
        max: retry.retry_backoff_max.map(wire_duration),
        jitter_percent: retry.retry_backoff_jitter,
        first_at_once: retry.retry_backoff_first_at_once.unwrap_or_default(),
    };
    let parts = [
        ("retry_backoff.base", backoff.base.is_some()),
        ("retry_backoff.factor", backoff.factor.is_some()),
        ("retry_backoff.max", backoff.max.is_some()),
        (
            "retry_backoff.jitter_percent",
            backoff.jitter_percent.is_some(),
        ),
        (
            "retry_backoff.first_at_once",
            retry.retry_backoff_first_at_once.is_some(),
        ),
    ];
    let given = parts.into_iter().filter(|(_, is_given)| *is_given);
    (Some(backoff), given.map(|(part, _)| part).collect())
}

fn first_wait(retry: &RetryOptions) -> Option<Duration> {
    match retry.retry_backoff {
        Some(Wait::For(base)) => Some(base),
        Some(Wait::Never | Wait::Default) | None => None,
    }
}

/// The backoff in the form of release 0.1.0: the cluster fills in that release's defaults.
fn of_release_0_1(base: Duration, options: &BackoffOptions) -> RetryBackoff {
    RetryBackoff {
        base: Some(wire_duration(base)),
        factor: options.backoff_factor,
        max: options.backoff_max.map(wire_duration),
        jitter_percent: options.backoff_jitter,
        first_at_once: false,
    }
}

fn with_backoff(options: &QueueOptions, retry_backoff: Option<RetryBackoff>) -> QueueSettings {
    QueueSettings {
        retry_backoff,
        ..options.values.clone()
    }
}

/// Whether the queue refuses new messages when it is full.
pub fn refuses(settings: &QueueSettings) -> bool {
    matches!(
        settings.overflow(),
        OverflowPolicy::Unspecified | OverflowPolicy::RejectPublish
    )
}

/// Whether a message that fails for good blocks the later messages with its key (the policy `hold`).
pub fn holds(settings: &QueueSettings) -> bool {
    settings.on_key_failure() == KeyFailurePolicy::Hold
}

#[cfg(test)]
mod tests {
    use clap::{Args, Command, FromArgMatches};
    use ticketrail_client::{DeadLetterTarget, Target};

    use super::*;

    fn options(line: &str) -> QueueChanges {
        let command = QueueChanges::augment_args(Command::new("update").no_binary_name(true));
        let matches = command.try_get_matches_from(line.split_whitespace());
        QueueChanges::from_arg_matches(&matches.unwrap()).unwrap()
    }

    fn backoff(seconds: (i64, i64), factor: f64, jitter: u32, first_at_once: bool) -> RetryBackoff {
        let span = |seconds| Some(prost_types::Duration { seconds, nanos: 0 });
        RetryBackoff {
            base: span(seconds.0),
            factor: Some(factor),
            max: span(seconds.1),
            jitter_percent: Some(jitter),
            first_at_once,
        }
    }

    #[test]
    fn a_new_queue_has_what_is_named_and_the_defaults() {
        let declared = |line| declared(&options(line).settings).unwrap();
        assert_eq!(declared(""), QueueSettings::default());
        assert_eq!(declared("--retry-backoff default"), declared(""));
        assert_eq!(declared("--max-deliveries default"), declared(""));
        assert_eq!(declared("--max-deliveries never").max_deliveries, Some(0));
        for (line, expected) in [
            ("--retry-backoff-jitter 25", backoff((1, 60), 2.0, 25, true)),
            ("--retry-backoff 5m", backoff((300, 300), 2.0, 25, true)),
            (
                "--retry-backoff 2s --retry-backoff-factor 1.5 --retry-backoff-first-at-once=false",
                backoff((2, 60), 1.5, 25, false),
            ),
        ] {
            assert_eq!(declared(line).retry_backoff, Some(expected), "{line}");
        }
        assert!(declared("--single-active-consumer").single_active_consumer);
        assert!(never_waits(&declared("--retry-backoff none")));
        assert!(!never_waits(&declared("--retry-backoff-max 1h")));
    }

    #[test]
    fn limits_are_set_and_taken_away() {
        let settings = |line| Update::new(&options(line)).unwrap().settings;
        let limited = settings("--message-ttl 1h --max-messages 5 --rate 0.5");
        assert_eq!(limited.message_ttl.unwrap().seconds, 3_600);
        let found = (limited.max_messages, limited.messages_per_second);
        assert_eq!(found, (Some(5), Some(0.5)));
        assert_eq!(
            settings("--idle-expiry 1h").idle_expiry.unwrap().seconds,
            3_600
        );
        let unlimited = "--message-ttl none --max-messages none --rate none --idle-expiry none";
        let unlimited = settings(unlimited);
        assert_eq!(unlimited, QueueSettings::default());
        let to_exchange = settings("--dead-letter-exchange failed").dead_letter;
        let expected: DeadLetterTarget = Target::exchange("failed").into();
        assert_eq!(to_exchange, Some(expected));
    }

    #[test]
    fn a_backoff_is_said_by_as_few_options_as_it_takes() {
        for line in [
            "--retry-backoff none",
            "--retry-backoff 1s",
            "--retry-backoff 5m",
            "--retry-backoff 2s --retry-backoff-factor 1.5",
            "--retry-backoff-max 1h --retry-backoff-jitter 0",
            "--retry-backoff-first-at-once=false",
        ] {
            let backoff_choice = options(line).settings;
            let backoff = declared(&backoff_choice).unwrap().retry_backoff.unwrap();
            let again = retry_options(&backoff);
            assert_eq!(
                format!("{again:?}"),
                format!("{:?}", backoff_choice.retry),
                "{line}"
            );
        }
    }

    #[test]
    fn an_update_names_exactly_what_is_said() {
        let update = |line| Update::new(&options(line)).unwrap();
        for (line, fields) in [
            ("", ""),
            ("--lease 1m --on-reject park", "lease_duration on_reject"),
            ("--max-deliveries default", "max_deliveries"),
            ("--no-dead-letter", "dead_letter"),
            (
                "--dead-letter-exchange failed --dead-letter-key jobs",
                "dead_letter",
            ),
            (
                "--message-ttl none --max-messages 5 --max-bytes 1MiB --overflow drop-head --rate 100",
                "message_ttl max_messages max_bytes overflow messages_per_second",
            ),
            ("--idle-expiry 1h", "idle_expiry"),
            ("--single-active-consumer", "single_active_consumer"),
            ("--no-single-active-consumer", "single_active_consumer"),
            ("--retry-backoff default", "retry_backoff"),
            ("--retry-backoff none", "retry_backoff"),
            ("--retry-backoff 2s", "retry_backoff.base"),
            (
                "--retry-backoff-max 5m --retry-backoff-first-at-once",
                "retry_backoff.max retry_backoff.first_at_once",
            ),
            (
                "--retry-backoff default --retry-backoff-max 5m",
                "retry_backoff",
            ),
        ] {
            let update = update(line);
            assert_eq!(update.fields.join(" "), fields, "{line}");
            assert_eq!(update.has_parts(), fields.contains('.'), "{line}");
        }
        let max = update("--retry-backoff-max 5m").settings.retry_backoff;
        assert_eq!(max.unwrap().base, None);
        let lines = "--retry-backoff none --retry-backoff-max 5m";
        let failure = Update::new(&options(lines)).unwrap_err();
        assert_eq!(failure, BackoffConflict);
    }

    #[test]
    fn a_queue_that_never_waits_gets_all_parts() {
        let changes = options("--lease 1m --retry-backoff-max 5m");
        let update = Update::new(&changes).unwrap().completed(&changes);
        assert_eq!(update.fields, ["lease_duration", "retry_backoff"]);
        let expected = backoff((1, 300), 2.0, 25, true);
        assert_eq!(update.settings.retry_backoff, Some(expected));
    }

    #[test]
    fn scripts_of_release_0_1_mean_what_they_meant() {
        let update = Update::new(&options("--backoff 2s --backoff-factor 3")).unwrap();
        let old = RetryBackoff {
            base: Some(wire_duration(Duration::from_secs(2))),
            factor: Some(3.0),
            ..Default::default()
        };
        assert_eq!(update.settings.retry_backoff, Some(old));
        assert_eq!(update.fields, [BACKOFF]);
        let update = Update::new(&options("--no-backoff --max-deliveries 0")).unwrap();
        assert!(never_waits(&update.settings));
        assert_eq!(update.fields, ["max_deliveries", BACKOFF]);
        assert_eq!(update.settings.max_deliveries, Some(0));
    }
}
