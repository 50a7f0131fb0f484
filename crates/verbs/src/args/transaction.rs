//! The arguments of `ticketrail transaction`.

use clap::Subcommand;
use clap::builder::NonEmptyStringValueParser;

#[derive(Debug, Subcommand)]
pub(crate) enum Transaction {
    /// List the transactions that Kafka producers have open, the oldest first
    ///
    /// Readers of a stream wait at the first record of an open transaction, unless they are Kafka consumers with read_uncommitted.
    #[command(alias = "ls")]
    List {
        /// List only those that have added a partition of this stream
        #[arg(long, value_name = "STREAM", value_parser = NonEmptyStringValueParser::new())]
        stream: Option<String>,
    },
    /// Abort the open transaction of a Kafka producer, so that readers can go on
    ///
    /// Its records are removed, and its offsets are not committed. Its producer is fenced, and must start again. A program that would
    /// commit the transaction later, as Flink does after a restart, loses these records.
    #[command(after_help = "Example:\n  ticketrail transaction abort billing-1")]
    Abort {
        /// The producer's transactional.id
        #[arg(value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
        name: String,
        /// The producer's user, if several users have this name. For a deleted user, give ''
        #[arg(long, value_name = "USER")]
        user: Option<String>,
        /// Do not ask before aborting. Only interactive commands ask; scripts do not
        #[arg(long)]
        yes: bool,
    },
}
