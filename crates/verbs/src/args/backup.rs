//! The arguments of `ticketrail backup` and `ticketrail restore`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::Serve;
use super::audit::{Past, parse_past};

/// Back up a running cluster to a directory, or verify a backup
///
/// The backup is consistent and contains everything that was confirmed before it began. A follower among the endpoints creates it. The
/// leader creates it only if there is no such follower.
///
/// The backup is verified when it is complete. A backup that fails or is interrupted removes the files that it wrote, unless it is
/// killed. A backup without the file `manifest` is incomplete; with several shards, that file is `main/manifest`.
///
/// --timeout does not limit the wait for a node's data: a node may be silent for up to two minutes.
#[derive(Debug, Clone, Args)]
#[command(subcommand_negates_reqs = true, args_conflicts_with_subcommands = true)]
pub struct Backup {
    /// The directory to write to. It must be empty or not exist yet
    #[arg(long, value_name = "DIR", required = true)]
    pub to: Option<PathBuf>,
    /// In a cluster with several shards: only this one. Otherwise the backup has a directory for each
    #[arg(long, value_name = "NAME")]
    pub shard: Option<String>,
    #[command(subcommand)]
    pub verb: Option<BackupVerb>,
}

#[derive(Debug, Clone, Subcommand)]
pub enum BackupVerb {
    /// Read a whole backup, check every byte, and check that each message is complete
    Verify {
        /// The directory
        #[arg(value_name = "DIR")]
        folder: PathBuf,
    },
}

/// Restore a backup, or a restore point of an archive, into the data directory of a new cluster's first node
///
/// This command accepts the configuration of `serve`, from flags, the environment or --config. It refuses `join`, and a `bootstrap` that
/// names any other node. A backup is verified before anything is written. An archive is given as s3://BUCKET/PREFIX or file:///PATH.
///
/// Then start the node with `serve` and the same configuration. It is the only member of a new cluster. Add other nodes with `serve --join`
/// and empty data directories.
#[derive(Debug, Clone, Args)]
pub struct Restore {
    /// The directory of a backup, or the URL of an archive: s3://BUCKET/PREFIX or file:///PATH
    #[arg(long, value_name = "DIR|URL")]
    pub from: PathBuf,
    /// With an archive: use the newest restore point that is not after this time, such as 30m (ago), 18:30 or 2026-01-31T18:30 [default: the newest]
    #[arg(long, value_name = "TIME", value_parser = parse_past)]
    pub at: Option<Past>,
    /// With an archive: the folder of the cluster to restore, if the URL has several
    #[arg(long, value_name = "FOLDER")]
    pub folder: Option<String>,
    /// With an archive: download all messages, and give the new cluster no archive. Nothing is written to the bucket
    #[arg(long)]
    pub detach: bool,
    /// Keep messages whose time to live has expired since the backup. They lose their time to live and stay until they are consumed. By
    /// default they expire when the node starts. A stream with messages past its --keep-age loses that limit
    #[arg(long)]
    pub keep_expired: bool,
    #[command(flatten)]
    pub serve: Serve,
}
