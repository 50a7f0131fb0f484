//! Converts the arguments of a queue to settings, and back.

use prost_types::Duration;
use serde_json::Value;
use ticketrail_api::v1::{DeadLetterTarget, OverflowPolicy, QueueKind, QueueSettings};

use crate::declaration::{Arguments, number, read, text};
use crate::error::Refusal;

pub(crate) const TYPE: &str = "x-queue-type";
pub(crate) const MESSAGE_TTL: &str = "x-message-ttl";
pub(crate) const EXPIRES: &str = "x-expires";
pub(crate) const MAX_LENGTH: &str = "x-max-length";
pub(crate) const MAX_BYTES: &str = "x-max-length-bytes";
pub(crate) const MAX_AGE: &str = "x-max-age";
pub(crate) const OVERFLOW: &str = "x-overflow";
pub(crate) const DEAD_LETTER_EXCHANGE: &str = "x-dead-letter-exchange";
pub(crate) const DEAD_LETTER_KEY: &str = "x-dead-letter-routing-key";
pub(crate) const DELIVERY_LIMIT: &str = "x-delivery-limit";
pub(crate) const MAX_PRIORITY: &str = "x-max-priority";
pub(crate) const SINGLE_ACTIVE: &str = "x-single-active-consumer";
/// It is no setting: the AMQP port enforces it. As in RabbitMQ, declarations are not compared by it.
pub(crate) const CONSUMER_TIMEOUT: &str = "x-consumer-timeout";

/// The arguments that become settings.
pub(crate) const EFFECTIVE: [&str; 11] = [
    MESSAGE_TTL,
    EXPIRES,
    MAX_LENGTH,
    MAX_BYTES,
    MAX_AGE,
    OVERFLOW,
    DEAD_LETTER_EXCHANGE,
    DEAD_LETTER_KEY,
    DELIVERY_LIMIT,
    MAX_PRIORITY,
    SINGLE_ACTIVE,
];

/// The arguments that tell RabbitMQ how to store and replicate a queue. Here every queue is on the disk of every node.
pub(crate) const STORAGE_HINTS: [&str; 10] = [
    "x-queue-mode",
    "x-queue-version",
    "x-queue-leader-locator",
    "x-queue-master-locator",
    "x-quorum-initial-group-size",
    "x-initial-cluster-size",
    "x-dead-letter-strategy",
    "x-max-in-memory-length",
    "x-max-in-memory-bytes",
    "x-stream-max-segment-size-bytes",
];

/// AMQP's priority 0 is Ticketrail's default priority.
const PRIORITY_BASE: u64 = 4;
const PRIORITY_MAX: u64 = 31;
/// The highest of AMQP's priorities that is above all lower ones.
pub(crate) const PRIORITY_DISTINCT_MAX: u64 = PRIORITY_MAX - PRIORITY_BASE;
/// A quorum queue has two priorities, and the high one begins at 5.
const QUORUM_PRIORITY_THRESHOLD: u64 = PRIORITY_BASE + 5;
const QUORUM_DELIVERY_LIMIT_DEFAULT: i64 = 20;
const DAY_MS: u64 = 86_400_000;
const DURATION_MS_MAX: u64 = 100 * 365 * DAY_MS;

/// The value of `x-queue-type`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum QueueType {
    /// A work queue.
    #[default]
    Classic,
    /// A work queue that limits deliveries by default.
    Quorum,
    /// A stream.
    Stream,
}

impl QueueType {
    /// RabbitMQ's name for the type.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Classic => "classic",
            Self::Quorum => "quorum",
            Self::Stream => "stream",
        }
    }

    /// The type of this name.
    #[must_use]
    pub fn from_word(word: &str) -> Option<Self> {
        let mut all = [Self::Classic, Self::Quorum, Self::Stream].into_iter();
        all.find(|kind| kind.word() == word)
    }

    pub(crate) fn named_in(arguments: &Arguments) -> Result<Option<Self>, Refusal> {
        read(
            arguments,
            TYPE,
            "`classic`, `quorum` or `stream`",
            |value| Self::from_word(value.as_str()?),
        )
    }

    /// Whether a queue of this type has the setting for an argument of [`EFFECTIVE`].
    pub(crate) fn takes(self, name: &str) -> bool {
        name == MAX_BYTES || (name == MAX_AGE) == (self == Self::Stream)
    }
}

pub(crate) fn to_settings(arguments: &Arguments) -> Result<QueueSettings, Refusal> {
    let kind = QueueType::named_in(arguments)?.unwrap_or_default();
    let is_foreign = |name: &&str| arguments.contains_key(*name) && !kind.takes(name);
    if let Some(name) = EFFECTIVE.into_iter().find(is_foreign) {
        let why = format!("a queue of the type `{}` does not take it", kind.word());
        return Err(Refusal::invalid(name, why));
    }
    match kind {
        QueueType::Stream => stream(arguments),
        QueueType::Classic | QueueType::Quorum => work_queue(arguments, kind),
    }
}

/// The arguments of [`EFFECTIVE`] that ask for these settings.
pub(crate) fn from_settings(settings: &QueueSettings) -> Arguments {
    let ms = |duration: Duration| duration.seconds * 1_000 + i64::from(duration.nanos) / 1_000_000;
    let is_work_queue = settings.kind() != QueueKind::Stream;
    let has_limit = settings.max_messages.or(settings.max_bytes).is_some();
    let overflow = match settings.overflow() {
        OverflowPolicy::Unspecified | OverflowPolicy::RejectPublish => "reject-publish",
        OverflowPolicy::DropHead | OverflowPolicy::DeadLetterHead => "drop-head",
    };
    let target = settings.dead_letter.as_ref();
    let max_age = settings.max_age.map(|age| format!("{}s", age.seconds));
    let delivery_limit = settings.max_deliveries.and_then(|max| max.checked_sub(1));
    let max_priority = settings
        .max_priority
        .map(|max| max.saturating_sub(PRIORITY_BASE));
    let all: [(&str, Value); EFFECTIVE.len()] = [
        (MESSAGE_TTL, settings.message_ttl.map(ms).into()),
        (EXPIRES, settings.idle_expiry.map(ms).into()),
        (
            MAX_LENGTH,
            settings.max_messages.filter(|_| is_work_queue).into(),
        ),
        (MAX_BYTES, settings.max_bytes.into()),
        (MAX_AGE, max_age.into()),
        (
            OVERFLOW,
            (is_work_queue && has_limit).then_some(overflow).into(),
        ),
        (
            DEAD_LETTER_EXCHANGE,
            target.map(|to| to.exchange.as_str()).into(),
        ),
        (
            DEAD_LETTER_KEY,
            target.and_then(|to| to.routing_key.as_deref()).into(),
        ),
        (DELIVERY_LIMIT, delivery_limit.into()),
        (MAX_PRIORITY, max_priority.into()),
        (
            SINGLE_ACTIVE,
            settings.single_active_consumer.then_some(true).into(),
        ),
    ];
    let given = all.into_iter().filter(|(_, value)| !value.is_null());
    given
        .map(|(name, value)| (name.to_owned(), value))
        .collect()
}

fn stream(arguments: &Arguments) -> Result<QueueSettings, Refusal> {
    let expected = "a number and one of the units Y, M, D, h, m and s, up to 100Y";
    let max_age: Option<Duration> = read(arguments, MAX_AGE, expected, |value| {
        parse_age(value.as_str()?)?.try_into().ok()
    })?;
    let max_bytes = number(arguments, MAX_BYTES, 1..=u64::MAX)?;
    Ok(QueueSettings {
        kind: QueueKind::Stream.into(),
        max_age,
        max_bytes,
        keep_forever: max_age.is_none() && max_bytes.is_none(),
        ..QueueSettings::default()
    })
}

fn work_queue(arguments: &Arguments, kind: QueueType) -> Result<QueueSettings, Refusal> {
    let ttl = number(arguments, MESSAGE_TTL, 0..=DURATION_MS_MAX)?;
    let max_priority = number(arguments, MAX_PRIORITY, 0..=255)?;
    let single_active = read(arguments, SINGLE_ACTIVE, "a boolean", Value::as_bool)?;
    let mut settings = QueueSettings {
        rabbitmq_rules: true,
        // Later messages would overtake one that is delivered alone.
        no_isolation: true,
        // A message that lives for 1 ms reaches only a consumer that is waiting, which is what 0 asks for.
        message_ttl: ttl.map(|ms| duration(ms.max(1))),
        idle_expiry: number(arguments, EXPIRES, 1..=DURATION_MS_MAX)?.map(duration),
        max_messages: number(arguments, MAX_LENGTH, 0..=u64::MAX)?,
        max_bytes: number(arguments, MAX_BYTES, 0..=u64::MAX)?,
        dead_letter: dead_letter(arguments)?,
        max_deliveries: max_deliveries(arguments, kind)?,
        max_priority: max_priority.map(|max| PRIORITY_MAX.min(PRIORITY_BASE + max)),
        priority_threshold: (kind == QueueType::Quorum).then_some(QUORUM_PRIORITY_THRESHOLD),
        single_active_consumer: single_active.unwrap_or_default(),
        ..QueueSettings::default()
    };
    settings.overflow = overflow(arguments, &settings)?.into();
    Ok(settings)
}

fn dead_letter(arguments: &Arguments) -> Result<Option<DeadLetterTarget>, Refusal> {
    match (
        text(arguments, DEAD_LETTER_EXCHANGE)?,
        text(arguments, DEAD_LETTER_KEY)?,
    ) {
        // No queue has the empty name, so such dead letters are dropped.
        (None, None) | (Some(""), Some("")) => Ok(None),
        (None, Some(_)) => Err(Refusal::invalid(
            DEAD_LETTER_KEY,
            format!("it needs `{DEAD_LETTER_EXCHANGE}`"),
        )),
        (Some(exchange), key) => Ok(Some(DeadLetterTarget {
            exchange: exchange.to_owned(),
            routing_key: key.map(str::to_owned),
        })),
    }
}

fn max_deliveries(arguments: &Arguments, kind: QueueType) -> Result<Option<u32>, Refusal> {
    let default = (kind == QueueType::Quorum).then_some(QUORUM_DELIVERY_LIMIT_DEFAULT);
    let limit = read(arguments, DELIVERY_LIMIT, "an integer", Value::as_i64)?;
    Ok(limit.or(default).and_then(deliveries_within))
}

/// RabbitMQ's limit counts the deliveries after the first one. A negative one is no limit.
pub(crate) fn deliveries_within(limit: i64) -> Option<u32> {
    (limit >= 0).then(|| u32::try_from(limit).unwrap_or(u32::MAX).saturating_add(1))
}

pub(crate) fn consumer_timeout_ms(arguments: &Arguments) -> Result<Option<u64>, Refusal> {
    number(arguments, CONSUMER_TIMEOUT, 1..=u64::MAX)
}

fn overflow(arguments: &Arguments, settings: &QueueSettings) -> Result<OverflowPolicy, Refusal> {
    let has_limit = settings.max_messages.or(settings.max_bytes).is_some();
    match text(arguments, OVERFLOW)? {
        None if !has_limit => Ok(OverflowPolicy::Unspecified),
        None | Some("drop-head") if settings.dead_letter.is_some() => {
            Ok(OverflowPolicy::DeadLetterHead)
        }
        None | Some("drop-head") => Ok(OverflowPolicy::DropHead),
        Some("reject-publish") => Ok(OverflowPolicy::RejectPublish),
        Some("reject-publish-dlx") => {
            let why = "`reject-publish-dlx` is not supported; use `reject-publish` or `drop-head`";
            Err(Refusal::unsupported(OVERFLOW, why))
        }
        Some(other) => Err(Refusal::must_be(
            OVERFLOW,
            "`drop-head` or `reject-publish`",
            &other.into(),
        )),
    }
}

/// Reads an age such as `7D`, from 1 s to 100 years.
#[must_use]
pub fn parse_age(text: &str) -> Option<std::time::Duration> {
    let (count, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let unit_ms = match unit {
        "Y" => 365 * DAY_MS,
        "M" => 30 * DAY_MS,
        "D" => DAY_MS,
        "h" => 3_600_000,
        "m" => 60_000,
        "s" => 1_000,
        _ => return None,
    };
    let ms = count.parse::<u64>().ok()?.checked_mul(unit_ms)?;
    (1..=DURATION_MS_MAX)
        .contains(&ms)
        .then_some(std::time::Duration::from_millis(ms))
}

fn duration(ms: u64) -> Duration {
    Duration {
        seconds: (ms / 1_000).cast_signed(),
        nanos: (ms % 1_000) as i32 * 1_000_000,
    }
}
