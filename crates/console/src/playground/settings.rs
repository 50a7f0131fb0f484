//! The controls on the playground's page.

use serde::Deserialize;
use ticketrail_client::ExchangeType;

use crate::http::answer::Refused;

/// Upper limits of the controls: high enough for a demonstration, but too low to harm a cluster.
const RATE_MAX: f64 = 1_000.0;
const WORKERS_MAX: usize = 12;
const WORK_MS_MAX: u64 = 60_000;
const TTL_MS: std::ops::RangeInclusive<u64> = 100..=3_600_000;
const PREFETCH_MAX: u32 = 1_000;

/// The values of the playground's controls.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Settings {
    /// The exchange type, which selects one of the ready-made topologies.
    pub(super) exchange: Exchange,
    /// Whether to use a stream with two groups and a work queue, instead of the exchange's topology.
    #[serde(default)]
    pub(super) stream: bool,
    /// The publish rate, in messages per second.
    pub(super) rate: f64,
    pub(super) workers: Vec<Worker>,
    /// The messages' time to live.
    pub(super) ttl_ms: Option<u64>,
    /// How many messages a queue may hold.
    pub(super) limit: Option<u64>,
    /// What a queue does when it reaches `limit`.
    pub(super) overflow: Overflow,
    pub(super) prefetch: u32,
}

/// A simulated worker: its time per message, and its failure rate.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Worker {
    pub(super) ms: u64,
    /// The percentage of deliveries that fail.
    pub(super) fails: u8,
}

/// A type of exchange. `Unspecified` stands for the default exchange.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub(super) struct Exchange(pub(super) ExchangeType);

const DEFAULT_EXCHANGE: &str = "default";

impl TryFrom<String> for Exchange {
    type Error = String;

    fn try_from(word: String) -> Result<Self, String> {
        let default = (word == DEFAULT_EXCHANGE).then_some(ExchangeType::Unspecified);
        let kind = default.or_else(|| ExchangeType::from_word(&word)).map(Self);
        kind.ok_or_else(|| {
            format!("`{word}` is neither `{DEFAULT_EXCHANGE}` nor a type of exchange")
        })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Overflow {
    Reject,
    Drop,
    DeadLetter,
}

impl Settings {
    /// Refuses values outside the range of the controls.
    pub(super) fn check(&self) -> Result<(), Refused> {
        let wrong = |field: &str, must: String| {
            Err(Refused::field(field, &format!("`{field}` must be {must}")))
        };
        if !(0.0..=RATE_MAX).contains(&self.rate) {
            return wrong("rate", format!("0 to {RATE_MAX} messages a second"));
        }
        if self.workers.len() > WORKERS_MAX {
            return wrong("workers", format!("{WORKERS_MAX} at most"));
        }
        let is_valid = |worker: &Worker| worker.ms <= WORK_MS_MAX && worker.fails <= 100;
        if !self.workers.iter().all(is_valid) {
            return wrong(
                "workers",
                format!("up to {WORK_MS_MAX} ms, and 100 % of failures"),
            );
        }
        if self.ttl_ms.is_some_and(|ttl| !TTL_MS.contains(&ttl)) {
            return wrong("ttl_ms", format!("{} to {}", TTL_MS.start(), TTL_MS.end()));
        }
        if self.limit == Some(0) {
            return wrong("limit", "at least 1".to_owned());
        }
        if !(1..=PREFETCH_MAX).contains(&self.prefetch) {
            return wrong("prefetch", format!("1 to {PREFETCH_MAX}"));
        }
        Ok(())
    }
}
