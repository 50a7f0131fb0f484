//! The settings of the Kafka port.

use std::time::Duration;

/// The settings of the Kafka port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The namespace whose streams are the topics.
    pub namespace: String,
    /// Whether a topic is created when a client first asks for it.
    pub auto_create_topics: bool,
    /// The partitions of a topic whose creator names no number.
    pub default_partitions: u32,
    /// How long a topic keeps its records if its creator names no time. `None` is for ever.
    pub default_retention: Option<Duration>,
    /// How long a new group waits for more members before it assigns partitions.
    pub initial_rebalance_delay: Duration,
    /// How long an unused group keeps its positions. `None` is for ever.
    pub position_retention: Option<Duration>,
    /// The `host:port` that leads to all nodes. With it, clients are told of one broker only.
    pub shared_address: Option<String>,
}
