//! Messages out: `receive`, `settle`, `consume`.

use std::time::Duration;

use clap::Args;

use crate::units::{parse_bytes, parse_duration};

/// Take messages from a queue and print them with their receipts.
///
/// They are leased, not removed: settle them with `ticketrail settle`, or say --ack here, or they come back
/// when their lease ends.
#[derive(Debug, Clone, Args)]
pub(crate) struct Receive {
    /// The queue
    pub(crate) queue: String,
    /// At most so many messages
    #[arg(long, short = 'n', default_value_t = 1, value_name = "N")]
    pub(crate) count: u32,
    /// How long to wait for the first one, up to 20s
    #[arg(long, default_value = "0s", value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) wait: Duration,
    /// When one is there, how long to wait for the others of -n, up to 20s; meanwhile anybody may take them
    #[arg(long, default_value = "0s", value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) batch_wait: Duration,
    /// How long the lease lasts instead of the queue's own duration; 0s looks without taking
    #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) lease: Option<Duration>,
    /// Acknowledge what was printed and, in a pipe, taken by whoever reads it, or left there for a second: remove it for good
    #[arg(long)]
    pub(crate) ack: bool,
    /// Print the bodies and nothing else; with -n 1 not even a line feed
    #[arg(long, conflicts_with = "output")]
    pub(crate) raw: bool,
}

/// End or extend the leases of received messages, by their receipts.
#[derive(Debug, Clone, Args)]
pub(crate) struct Settle {
    /// The queue
    pub(crate) queue: String,
    /// The receipts, as `receive` prints them
    #[arg(required = true)]
    pub(crate) receipts: Vec<String>,
    #[command(flatten)]
    pub(crate) how: SettleHow,
    /// With --nack or --release: how long until the message is ready again
    #[arg(long, conflicts_with_all = ["ack", "reject", "extend"], value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) delay: Option<Duration>,
}

/// How leases end.
#[derive(Debug, Clone, Args)]
#[group(required = true, multiple = false)]
pub(crate) struct SettleHow {
    /// Done: remove the message for good
    #[arg(long)]
    pub(crate) ack: bool,
    /// Failed: back to its place in the queue
    #[arg(long)]
    pub(crate) nack: bool,
    /// Hopeless: to the dead-letter queue, or dropped where the queue has none
    #[arg(long)]
    pub(crate) reject: bool,
    /// Not started, or not now: back to its place, not counted
    #[arg(long)]
    pub(crate) release: bool,
    /// Not done yet: the lease lasts so long from now
    #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) extend: Option<Duration>,
}

/// Print messages as they come, or hand them to a command.
///
/// Without --ack and --exec it is only a look: messages are shown and held, for ten minutes at most, and then given back, not
/// counted. At a terminal it is a screenful, unless --prefetch or --count say more; in a pipe or a file up to 10,000.
///
/// Ctrl-C, SIGTERM and the end of its terminal (but under nohup) let the commands end that run, and give back what was not
/// begun, not counted; asked again after a moment, it kills them and ends at once, with exit code 5. A signal that comes before
/// --count is reached gives exit code 129, 130 or 143.
#[derive(Debug, Clone, Args)]
pub(crate) struct Consume {
    /// The queue; with --exclusive the cluster makes a name up if none is given
    #[arg(
        required_unless_present = "exclusive",
        default_value = "",
        hide_default_value = true
    )]
    pub(crate) queue: String,
    /// Create the queue for this consumer alone: others may publish to it and bind it. It is deleted, with its messages, when this
    /// command ends. Without --exec it acknowledges as --ack does
    #[arg(long)]
    pub(crate) exclusive: bool,
    /// Acknowledge each message that was printed and, in a pipe, taken by whoever reads it, or left there for a second
    #[arg(long, conflicts_with = "exec")]
    pub(crate) ack: bool,
    /// Run this shell command for each message, with the body on standard input. Exit 0 acknowledges, exit 65
    /// rejects (to the dead-letter queue, or dropped where the queue has none), anything else gives it back to be tried again; 126 and 127, a
    /// command that cannot be run, stop here until it has worked once, and the message is not counted. The
    /// lease is extended while it runs. After three messages in a row that failed the next one waits, up to a minute,
    /// until a command ends well. Environment: TICKETRAIL_MESSAGE_ID, TICKETRAIL_DELIVERY_COUNT, TICKETRAIL_QUEUE,
    /// TICKETRAIL_EXCHANGE, TICKETRAIL_ROUTING_KEY, TICKETRAIL_REPLY_TO, TICKETRAIL_CORRELATION_ID, TICKETRAIL_CONTENT_TYPE,
    /// TICKETRAIL_HEADER_<KEY>; and TICKETRAIL_NAMESPACE and TICKETRAIL_ENDPOINTS, so `ticketrail` in the command works where
    /// this one does
    #[arg(long, value_name = "COMMAND")]
    pub(crate) exec: Option<String>,
    /// Run so many commands at a time
    #[arg(long, default_value_t = 1, requires = "exec", value_name = "N",
          value_parser = clap::value_parser!(u16).range(1..=1000))]
    pub(crate) jobs: u16,
    /// How long a command may take; 0s is no limit. Then it is ended, with all that it started, and its message is given
    /// back as failed
    #[arg(long, default_value = "1h", requires = "exec", conflicts_with = "ack", value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) job_timeout: Duration,
    /// How long a message waits whose command failed, instead of the queue's backoff
    #[arg(long, requires = "exec", conflicts_with = "ack", value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) retry_after: Option<Duration>,
    /// Let a command say "not now" with exit 75: its message comes again after so long, not counted. Without this 75 is a failure as
    /// any other
    #[arg(long, requires = "exec", conflicts_with = "ack", value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) not_now: Option<Duration>,
    /// Stop after so many messages
    #[arg(long, short = 'n', value_name = "N")]
    pub(crate) count: Option<u64>,
    /// Stop when nothing came for so long while nothing was worked on
    #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) idle: Option<Duration>,
    /// The most unsettled messages to hold: 1..65536
    #[arg(long, value_name = "N")]
    pub(crate) prefetch: Option<u32>,
    /// The most bytes of unsettled messages to hold, such as 4MiB; a larger message comes alone
    #[arg(long, value_name = "SIZE", value_parser = parse_bytes)]
    pub(crate) prefetch_bytes: Option<u64>,
    /// Get messages before consumers of a lower priority: -1000 to 1000 [default: 0]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(-1000..=1000))]
    pub(crate) consumer_priority: Option<i32>,
    /// How long messages are held that are only shown; tests have less time than people
    #[arg(long, hide = true, default_value = "10m", value_parser = parse_duration)]
    pub(crate) hold: Duration,
    /// Print the bodies and nothing else; with -n 1 not even a line feed
    #[arg(long, conflicts_with = "output")]
    pub(crate) raw: bool,
}
