//! The settings of a queue for keys and deduplication ids.

use std::time::Duration;

use clap::{Args, ValueEnum};
use serde::Deserialize;

use crate::text::units::parse_duration;

/// What a queue does with keys and deduplication ids.
#[derive(Debug, Clone, Default, Args)]
pub struct KeyOptions {
    /// What happens to a key when its message is rejected or given up: see `publish --group-key` [default for a new queue: go-on]
    #[arg(long, value_enum, value_name = "WHAT")]
    pub on_key_failure: Option<OnKeyFailure>,
    /// For how long the queue remembers the id of `publish --deduplication-id` [default for a new queue: window]
    #[arg(long, value_enum, value_name = "HOW LONG")]
    pub deduplication: Option<Deduplication>,
    /// The time for which a deduplication id is remembered, from its first message: 20s to 7d [default for a new queue: 5m]
    #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
    pub deduplication_window: Option<Duration>,
}

/// What becomes of a key whose message is given up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OnKeyFailure {
    /// The message goes where any other would go, and the next one of its key is delivered
    #[value(alias = "go_on")]
    GoOn,
    /// The message is parked in its place. Its key waits until you redrive, edit or delete it: see `ticketrail queue keys`
    Hold,
}

/// For how long a deduplication id is remembered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Deduplication {
    /// For the --deduplication-window, unless the message is cancelled, deleted or purged
    Window,
    /// While the message is ready, delayed or in flight. Not for a stream
    #[value(alias = "until_done")]
    UntilDone,
}
