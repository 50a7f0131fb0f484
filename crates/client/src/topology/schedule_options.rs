//! A builder for the settings of a schedule.

use std::time::Duration;

use ticketrail_api::v1::{self, MissedPolicy};

use crate::data::convert::to_proto;
use crate::data::message::Message;

/// The settings of a schedule, for [`Client::create_schedule`](crate::Client::create_schedule). Begin with [`cron`](Self::cron) or
/// [`every`](Self::every), and name a [`queue`](Self::queue) or an [`exchange`](Self::exchange).
///
/// The cluster checks the values, and refuses with `INVALID_FIELD`.
#[derive(Debug, Clone, PartialEq)]
#[must_use]
pub struct ScheduleOptions(v1::ScheduleSettings);

impl ScheduleOptions {
    /// Fires by a cron expression: minute, hour, day of the month, month and day of the week, such as `0 2 * * MON-FRI`. A sixth field
    /// before them gives the second. `@hourly`, `@daily`, `@weekly`, `@monthly` and `@yearly` work, too.
    pub fn cron(expression: impl Into<String>) -> Self {
        Self(v1::ScheduleSettings {
            cron: expression.into(),
            ..Default::default()
        })
    }

    /// Fires at an interval of 1 s to 1 year. The first occurrence is one interval after the creation.
    pub fn every(interval: Duration) -> Self {
        Self(v1::ScheduleSettings {
            every: Some(to_proto(interval)),
            ..Default::default()
        })
    }

    /// The time zone of the cron expression, by its IANA name, such as `Europe/Zurich`; default UTC.
    pub fn zone(mut self, zone: impl Into<String>) -> Self {
        self.0.zone = zone.into();
        self
    }

    /// Publishes to this queue or stream.
    pub fn queue(self, queue: impl Into<String>) -> Self {
        self.exchange("", queue)
    }

    /// Publishes to this exchange, with this routing key.
    pub fn exchange(mut self, exchange: impl Into<String>, routing_key: impl Into<String>) -> Self {
        (self.0.exchange, self.0.routing_key) = (exchange.into(), routing_key.into());
        self
    }

    /// The message: up to 64 KiB with its headers, and without a deduplication id or a delivery time; by default empty. Each copy gets
    /// the headers `ticketrail-schedule` and `ticketrail-scheduled-at`.
    pub fn message(mut self, message: impl Into<Message>) -> Self {
        self.0.message = Some(message.into().into());
        self
    }

    /// What happens to occurrences that the cluster has missed by more than a minute. By default the last one is published.
    pub fn on_missed(mut self, policy: MissedPolicy) -> Self {
        self.0.set_on_missed(policy);
        self
    }

    /// Whether an occurrence is skipped while the previous message is ready, delayed or in flight; default `false`.
    pub fn skip_overlapping(mut self, skips: bool) -> Self {
        self.0.skip_overlapping = skips;
        self
    }
}

impl From<ScheduleOptions> for v1::ScheduleSettings {
    fn from(options: ScheduleOptions) -> Self {
        options.0
    }
}
