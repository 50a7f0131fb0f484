//! `bench ...`: how fast a cluster is.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use ticketrail_views::text::units::parse_duration;

/// Measure a cluster: messages per second, latency, CPU
#[derive(Debug, Clone, Subcommand)]
pub(crate) enum Bench {
    /// Publish without consuming, so that the queues grow
    Publish(Timed),
    /// Publish, deliver and acknowledge at the same time
    E2e(Timed),
    /// Fill queues, then measure how fast they are emptied
    Drain(Drain),
    /// Like e2e, but spread the messages over many queues in turn
    Fanout(Timed),
    /// Compare two results that --save wrote
    Compare {
        /// The baseline result
        a: PathBuf,
        /// The result to compare with the baseline
        b: PathBuf,
    },
}

/// A run that lasts for a time, or for so many messages.
#[derive(Debug, Clone, Args)]
pub(crate) struct Timed {
    #[command(flatten)]
    pub(crate) load: Load,
    /// The duration of the measurement
    #[arg(long, short, value_parser = parse_duration, default_value = "10s", value_name = "DURATION")]
    pub(crate) duration: Duration,
    /// The duration of the load before the measurement begins
    #[arg(long, value_parser = parse_duration, default_value = "2s", value_name = "DURATION")]
    pub(crate) warmup: Duration,
    /// Publish N messages in total and measure all of them, instead of measuring for a duration
    #[arg(long, short = 'n', conflicts_with_all = ["duration", "warmup"], value_name = "N",
          value_parser = clap::value_parser!(u64).range(1..=1_000_000_000))]
    pub(crate) count: Option<u64>,
}

/// A run that empties what it filled.
#[derive(Debug, Clone, Args)]
pub(crate) struct Drain {
    #[command(flatten)]
    pub(crate) load: Load,
    /// The number of messages to fill the queues with
    #[arg(long, short = 'n', default_value_t = 200_000, value_name = "N",
          value_parser = clap::value_parser!(u64).range(1..=1_000_000_000))]
    pub(crate) count: u64,
}

/// What the load looks like.
#[derive(Debug, Clone, Args)]
pub(crate) struct Load {
    /// The size of each body. Its first 16 bytes contain a stamp
    #[arg(long, short, default_value_t = 1024, value_name = "BYTES",
          value_parser = clap::value_parser!(u32).range(16..=64 * 1024 * 1024))]
    pub(crate) size: u32,
    /// The number of producers, each with its own connection
    #[arg(long, short, default_value_t = 8, value_name = "N",
          value_parser = clap::value_parser!(u16).range(1..=1_000))]
    pub(crate) producers: u16,
    /// The number of consumers, each with its own connection. At least one per queue is started
    #[arg(long, short, default_value_t = 8, value_name = "N",
          value_parser = clap::value_parser!(u16).range(1..=1_000))]
    pub(crate) consumers: u16,
    /// The number of queues. They get messages in turn [default: 1; with fanout: 10]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1_000))]
    pub(crate) queues: Option<u16>,
    /// The maximum number of unconfirmed messages per producer: 1..1024 [default: 500, fewer if bodies are large]
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1_024))]
    pub(crate) window: Option<u32>,
    /// The number of messages that a producer sends at once [default: 50; with --rate: 1]
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1_024))]
    pub(crate) batch: Option<u32>,
    /// The maximum number of unsettled messages per consumer: 1..10000 [default: 1000, fewer if bodies are large]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub(crate) prefetch: Option<u32>,
    /// Messages per second across all producers. Latency is then measured from the time when a message was due [default: no limit]
    #[arg(long, short, value_name = "MESSAGES", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) rate: Option<u32>,
    /// The queues are named PREFIX.1, PREFIX.2 and so on. The benchmark creates and deletes them
    #[arg(long, default_value = "bench", value_name = "PREFIX")]
    pub(crate) queue_prefix: String,
    /// Keep the queues and their messages afterwards
    #[arg(long)]
    pub(crate) keep: bool,
    /// Use existing queues, if they are empty. They are not deleted
    #[arg(long)]
    pub(crate) reuse: bool,
    /// The process ids of nodes on this machine, separated by commas. Their CPU and memory use is read from /proc
    #[arg(long, value_delimiter = ',', value_name = "PID")]
    pub(crate) pids: Vec<u32>,
    /// The disk of the nodes on this machine, as named in /proc/diskstats. All writes to it are counted
    #[arg(long, value_name = "DEVICE")]
    pub(crate) device: Option<String>,
    /// Write the result to this file, for `bench compare`
    #[arg(long, value_name = "FILE")]
    pub(crate) save: Option<PathBuf>,
}
