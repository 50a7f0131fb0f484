//! The settings of queues, exchanges and bindings, as options and topology files write them.

mod convert;
mod keys;
mod limits;
mod options;
mod retention;
mod routing;

pub use convert::{
    BackoffConflict, Update, declared, holds, never_waits, refuses, retry_options, written_name,
};
pub use keys::{Deduplication, KeyOptions, OnKeyFailure};
pub use limits::{
    LimitOptions, OrNone, Overflow, parse_duration_or_none, parse_max_bytes, parse_max_messages,
    parse_rate, parse_speed,
};
pub use options::{
    BackoffOptions, MaxDeliveries, OnReject, QueueChanges, QueueOptions, RetryOptions,
    TargetOptions, Wait, parse_max_deliveries, parse_wait,
};
pub use retention::{Keep, Kind, RetentionOptions};
pub use routing::{ExchangeType, HeadersMatch, X_MATCH};
