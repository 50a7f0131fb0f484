//! A consumer group of a stream, as a file declares it.

use std::time::Duration;

use serde::{Deserialize, Deserializer};
use ticketrail_client::{StreamPosition, proto};

use super::read::{RawQueue, RawTarget};
use super::value::{duration, duration_or_none, max_deliveries, messages_per_second, typed, wait};
use crate::settings::{MaxDeliveries, OnKeyFailure, OnReject, OrNone, Wait};
use crate::text::position::{self, Position, parse_position};
use crate::text::times::TimeInput;

/// The options of `group create`.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default, expecting = "settings")]
pub(super) struct RawGroup {
    #[serde(deserialize_with = "start")]
    from: Option<StreamPosition>,
    #[serde(deserialize_with = "duration")]
    lease: Option<Duration>,
    #[serde(deserialize_with = "max_deliveries")]
    max_deliveries: Option<MaxDeliveries>,
    dead_letter: Option<RawTarget>,
    on_reject: Option<OnReject>,
    on_key_failure: Option<OnKeyFailure>,
    #[serde(deserialize_with = "messages_per_second")]
    messages_per_second: Option<OrNone<f64>>,
    #[serde(deserialize_with = "duration_or_none")]
    idle_expiry: Option<OrNone<Duration>>,
    single_active_consumer: bool,
    #[serde(deserialize_with = "wait")]
    retry_backoff: Option<Wait>,
    retry_backoff_factor: Option<f64>,
    #[serde(deserialize_with = "duration")]
    retry_backoff_max: Option<Duration>,
    retry_backoff_jitter: Option<u32>,
    retry_backoff_first_at_once: Option<bool>,
}

impl RawGroup {
    pub(super) fn declared(self, name: String) -> Result<proto::DeclaredGroup, String> {
        let missing = "where does this group begin? add from = \"earliest\" or from = \"latest\"";
        let start = self.from.ok_or(missing)?;
        let as_queue = RawQueue {
            lease: self.lease,
            max_deliveries: self.max_deliveries,
            dead_letter: self.dead_letter,
            on_reject: self.on_reject,
            on_key_failure: self.on_key_failure,
            messages_per_second: self.messages_per_second,
            idle_expiry: self.idle_expiry,
            single_active_consumer: self.single_active_consumer,
            retry_backoff: self.retry_backoff,
            retry_backoff_factor: self.retry_backoff_factor,
            retry_backoff_max: self.retry_backoff_max,
            retry_backoff_jitter: self.retry_backoff_jitter,
            retry_backoff_first_at_once: self.retry_backoff_first_at_once,
            ..RawQueue::default()
        };
        Ok(proto::DeclaredGroup {
            name,
            start: Some(start.into()),
            settings: Some(as_queue.settings()?),
        })
    }
}

/// A file means the same wherever and whenever it is applied.
fn start<'de, D: Deserializer<'de>>(from: D) -> Result<Option<StreamPosition>, D::Error> {
    typed(from, |text| match parse_position(text) {
        Ok(Position::Earliest) => Ok(StreamPosition::Earliest),
        Ok(Position::Latest) => Ok(StreamPosition::Latest),
        Ok(Position::Offset(offset)) => Ok(StreamPosition::Offset(offset)),
        Ok(Position::Time(TimeInput::Exact(time))) => Ok(position::at(time)),
        _ => Err(
            "write earliest, latest, an offset, or a time with its zone: 2026-01-31T18:30:00Z"
                .to_owned(),
        ),
    })
}
