//! The bounds of the HTTP API.

use std::time::Duration;

/// The size of a request's line and headers.
pub(super) const HEAD_BYTES_MAX: usize = 16 << 10;
/// The size of a request's body, beside a payload. JSON's escapes make a payload up to so many times larger.
pub(super) const FIELDS_BYTES_MAX: usize = 256 << 10;
pub(super) const PAYLOAD_GROWTH_MAX: usize = 3;
/// The bytes of a body that are neither strings nor spaces, and the most memory that each of them takes once it is parsed.
pub(super) const STRUCTURE_BYTES_MAX: usize = 32 << 10;
pub(super) const STRUCTURE_GROWTH_MAX: usize = 128;
/// How long a get waits for its settlement. It stops taking messages twice as long before its deadline.
pub(super) const SETTLE_WAIT_MAX: Duration = Duration::from_secs(5);

/// The items of a page, as in RabbitMQ.
pub(super) const PAGE_DEFAULT: usize = 100;
pub(super) const PAGE_MAX: usize = 500;
/// The length of the parameter `name`.
pub(super) const FILTER_BYTES_MAX: usize = 512;
/// The time that one request may spend on matching names.
pub(super) const FILTER_TIME_MAX: Duration = Duration::from_secs(2);
/// The size of one list or get, and how long it waits for more memory while it holds some.
pub(super) const LIST_BYTES_MAX: u32 = 32 << 20;
pub(super) const GROWTH_WAIT_MAX: Duration = Duration::from_secs(1);
/// How long a list is built before the node's other tasks get their turn.
pub(super) const WORK_TIME_MAX: Duration = Duration::from_millis(1);
/// How long a list waits for the part of another shard.
pub(super) const SHARD_WAIT_MAX: Duration = Duration::from_secs(10);

/// A rate is the average since an earlier request, which is this old.
pub(super) const RATE_WINDOW_MIN: Duration = Duration::from_secs(5);
pub(super) const RATE_WINDOW_MAX: Duration = Duration::from_secs(600);
/// The number of queues for which rates are kept.
pub(super) const RATES_MAX: usize = 100_000;
