//! `lease ...`

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};

#[derive(Debug, Subcommand)]
pub(crate) enum Lease {
    /// Show who holds messages, since when and until when; who has held them for the longest time first
    #[command(alias = "ls", after_help = "Example:\n  ticketrail lease list orders")]
    List {
        /// The queue [default: all that have messages in flight]
        queue: Option<String>,
    },
    /// Take messages back from who holds them; they are ready again, and this delivery does not count
    ///
    /// A consumer that still works on them may have its work done twice.
    #[command(after_help = "Example:\n  ticketrail lease end orders --all")]
    End {
        /// The queue
        queue: String,
        #[command(flatten)]
        whose: Whose,
    },
}

/// Whose leases end.
#[derive(Debug, Clone, Args)]
#[group(required = true, multiple = false)]
pub(crate) struct Whose {
    /// Those of this holder, as `lease list` shows it; of a random id the beginning is enough
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) holder: Option<String>,
    /// Those of everybody
    #[arg(long)]
    pub(crate) all: bool,
}
