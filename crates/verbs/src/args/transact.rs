//! The arguments of `ticketrail transact`.

use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{ArgGroup, Args};
use ticketrail_views::text::units::parse_duration;

/// Settle received messages and publish new ones, all or nothing.
///
/// The receipts and the queues may be anywhere in the namespace. Each option that names one can be repeated. If an item is refused, nothing
/// is done, and the error names each such item.
#[derive(Debug, Clone, Args)]
#[command(
    group = ArgGroup::new("items").required(true).multiple(true),
    after_help = "Example:\n  ticketrail transact --ack RECEIPT --publish invoices 'invoice 7' --publish mails 'thank you'"
)]
pub(crate) struct Transact {
    /// The work on this message is done: delete it
    #[arg(long, group = "items", value_name = "RECEIPT")]
    pub(crate) ack: Vec<String>,
    /// The work on this message failed: return it to its queue, to be retried
    #[arg(long, group = "items", value_name = "RECEIPT")]
    pub(crate) nack: Vec<String>,
    /// Never retry this message, as with `settle --reject`
    #[arg(long, group = "items", value_name = "RECEIPT")]
    pub(crate) reject: Vec<String>,
    /// The work on this message has not started: return it, without using up a delivery
    #[arg(long, group = "items", value_name = "RECEIPT")]
    pub(crate) release: Vec<String>,
    /// Publish this body to this queue or stream
    #[arg(long, group = "items", num_args = 2, value_names = ["QUEUE", "BODY"])]
    pub(crate) publish: Vec<String>,
    /// The ordering key of the published messages, as in `publish`
    #[arg(long, requires = "publish", value_name = "KEY", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) group_key: Option<String>,
    /// Deliver the published messages after this delay
    #[arg(long, requires = "publish", value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) delay: Option<Duration>,
    /// An id of up to 128 bytes that makes the command safe to run again. For 5 minutes, a retry returns the original result and changes
    /// nothing [default: a random id]
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) request_id: Option<String>,
}
