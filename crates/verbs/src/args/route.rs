//! The arguments of `ticketrail route`.

use clap::{Args, Subcommand};

use super::publish::parse_header;

#[derive(Debug, Subcommand)]
pub(crate) enum Route {
    Explain(Explain),
}

/// Show which queues a message would reach and why, without publishing it
///
/// If the message would reach no queue, the command shows the closest binding and exits with code 1.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  ticketrail route explain logs kern.error\n  \
                  ticketrail route explain events '' --header type=order"
)]
pub(crate) struct Explain {
    /// The exchange. '' is the default exchange, whose routing keys are queue names
    pub(crate) exchange: String,
    /// The routing key. Fanout and headers exchanges ignore it
    #[arg(default_value = "", hide_default_value = true)]
    pub(crate) key: String,
    /// The body of the message, for filters that read its JSON
    #[arg(long, value_name = "TEXT")]
    pub(crate) body: Option<String>,
    /// A header of the message, such as -H type=order
    #[arg(long = "header", short = 'H', value_name = "KEY=VALUE", value_parser = parse_header)]
    pub(crate) headers: Vec<(String, String)>,
}
