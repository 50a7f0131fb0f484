//! The settings of schedules, as people write them.

use clap::ValueEnum;
use serde::Deserialize;
use ticketrail_client::MissedPolicy;

/// The policy for occurrences that the cluster has missed by more than a minute.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum OnMissed {
    /// Publish the last missed occurrence, and skip the others
    Once,
    /// Skip all missed occurrences
    Skip,
    /// Publish the last 1,000 missed occurrences, ten a second
    All,
}

impl From<OnMissed> for MissedPolicy {
    fn from(policy: OnMissed) -> Self {
        match policy {
            OnMissed::Once => Self::Once,
            OnMissed::Skip => Self::Skip,
            OnMissed::All => Self::All,
        }
    }
}
