//! The arguments of `ticketrail producer`.

use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub(crate) enum Producer {
    /// List the producer names, with the number of messages published under each
    #[command(alias = "ls")]
    List {
        /// List only names that begin with TEXT
        #[arg(
            long,
            value_name = "TEXT",
            default_value = "",
            hide_default_value = true
        )]
        prefix: String,
    },
    /// Delete producer names, and the record of what was published under them
    ///
    /// The messages stay in their queues. The next input under a deleted name is published from its beginning. A producer that
    /// still uses the name is refused.
    #[command(
        alias = "rm",
        after_help = "Example:\n  ticketrail producer delete import-2025 import-2026"
    )]
    Delete {
        /// The names
        #[arg(required = true, value_name = "NAME")]
        names: Vec<String>,
    },
}
