//! The arguments of `ticketrail archive`.

use std::time::Duration;

use clap::{Args, Subcommand};
use ticketrail_views::text::units::{parse_bytes, parse_duration};

#[derive(Debug, Args)]
pub(crate) struct ArchiveArgs {
    /// In a cluster with several shards: only this one
    #[arg(long, value_name = "NAME", global = true)]
    pub(crate) shard: Option<String>,
    #[command(subcommand)]
    pub(crate) verb: Archive,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Archive {
    /// Begin to archive, or change the settings of the archive
    ///
    /// The store's address and the credentials are in each node's [archive], or in its AWS_ variables. All members must be up, and able
    /// to read the bucket. A setting that is not given stays as it is.
    #[command(
        after_help = "Example:\n  ticketrail archive enable s3://shop-archive/prod --keep-local 100GiB"
    )]
    Enable(EnableArchive),
    /// Show the restore points, what the bucket holds, and what fails on any node. It exits with 3 if something does
    Status,
    /// Read every object of the archive, and check each byte
    Verify {
        /// Replace missing and damaged packs with the messages on the leader's disk
        #[arg(long)]
        repair: bool,
    },
    /// Turn the archive off, once each node has fetched the messages that it lacks
    ///
    /// No more restore points are taken, and nothing in the bucket is deleted. `archive enable` goes on with the archive until it is off.
    Disable {
        /// Wait until the archive is off, and show the progress
        #[arg(long)]
        wait: bool,
    },
}

#[derive(Debug, Default, Args)]
pub(crate) struct EnableArchive {
    /// s3://BUCKET/PREFIX, or file:///PATH for a folder that all nodes share. To change settings, it can be left out
    #[arg(value_name = "URL")]
    pub(crate) url: Option<String>,
    /// How much of each node's disk is used before the oldest messages of streams leave it, such as 100GiB [default: half]
    #[arg(long, value_name = "SIZE|half", value_parser = parse_keep_local)]
    pub(crate) keep_local: Option<KeepLocal>,
    /// The time between two restore points [default: 5m]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) restore_point_every: Option<Duration>,
    /// How long restore points are kept. The newest one always is [default: 1d]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) keep_restore_points: Option<Duration>,
    /// How long an object stays after the cluster has stopped using it, for nodes that lag and backups that run [default: 1h]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) delete_after: Option<Duration>,
}

/// Bytes, or `None` for half of the disk.
#[derive(Debug, Clone, Copy)]
pub(crate) struct KeepLocal(pub(crate) Option<u64>);

fn parse_keep_local(text: &str) -> Result<KeepLocal, String> {
    (text != "half")
        .then(|| parse_bytes(text))
        .transpose()
        .map(KeepLocal)
}
