//! The arguments of `ticketrail receive`, `settle` and `consume`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use ticketrail_views::text::units::{parse_bytes, parse_duration};

use super::InGroup;

/// The longest delay of a nack or a release: a leap year.
const DELAY_MAX: Duration = Duration::from_secs(366 * 24 * 60 * 60);

/// Receive messages from a queue and print them with their receipts.
///
/// The messages are leased, not removed. Settle them with `ticketrail settle`, or use --ack. Otherwise they are redelivered when their
/// leases expire.
#[derive(Debug, Clone, Args)]
pub(crate) struct Receive {
    /// The queue
    pub(crate) queue: String,
    #[command(flatten)]
    pub(crate) in_group: InGroup,
    /// Receive at most N messages
    #[arg(long, short = 'n', default_value_t = 1, value_name = "N")]
    pub(crate) count: u32,
    /// The longest wait for the first message, up to 20s
    #[arg(long, default_value = "0s", value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) wait: Duration,
    /// The longest wait for the rest of -n once one message is ready, up to 20s. Other consumers can take the messages meanwhile
    #[arg(long, default_value = "0s", value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) batch_wait: Duration,
    /// The duration of the leases, instead of the queue's setting. 0s shows the messages without leasing them
    #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) lease: Option<Duration>,
    /// Receive up to N messages of one ordering key: 1 to 1000. Process them in order. If one fails or is released, the leases of those
    /// behind it end [default: 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub(crate) key_prefetch: Option<u32>,
    /// The name under which `queue show` lists this consumer
    #[arg(long, default_value = "ticketrail receive", value_name = "NAME")]
    pub(crate) name: String,
    /// Acknowledge each printed message, which deletes it. In a pipe, a message is acknowledged when the reader has read it, or
    /// after a second in the pipe
    #[arg(long)]
    pub(crate) ack: bool,
    /// Print only the bodies. With -n 1, no line feed is added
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
    pub(crate) in_group: InGroup,
    #[command(flatten)]
    pub(crate) how: SettleHow,
    /// The time until the message is ready again, with --nack or --release
    #[arg(long, conflicts_with_all = ["ack", "reject", "extend"], value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) delay: Option<Duration>,
    /// Why the work failed, with --nack or --reject. The first 256 bytes are shown with the message
    #[arg(long, conflicts_with_all = ["ack", "release", "extend"], value_name = "TEXT")]
    pub(crate) reason: Option<String>,
    /// The result of the work, with --ack and one receipt: up to 1 MiB. The queue needs --keep-results
    #[arg(long, conflicts_with_all = ["nack", "reject", "release", "extend"], value_name = "TEXT", allow_hyphen_values = true)]
    pub(crate) result: Option<String>,
    /// Read the result from this file, byte for byte. `-` is standard input
    #[arg(long, conflicts_with_all = ["nack", "reject", "release", "extend", "result"], value_name = "FILE")]
    pub(crate) result_file: Option<PathBuf>,
}

/// How leases end.
#[derive(Debug, Clone, Args)]
#[group(required = true, multiple = false)]
pub(crate) struct SettleHow {
    /// The work is done: delete the message
    #[arg(long)]
    pub(crate) ack: bool,
    /// The work failed: return the message to its place in the queue, to be retried
    #[arg(long)]
    pub(crate) nack: bool,
    /// Never retry: move the message to the dead-letter queue. Without one it is dropped, or parked if the queue has --on-reject
    /// park
    #[arg(long)]
    pub(crate) reject: bool,
    /// The work has not started: return the message to its place, without using up a delivery
    #[arg(long)]
    pub(crate) release: bool,
    /// The work needs more time: let the lease expire DURATION from now
    #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) extend: Option<Duration>,
}

/// Print messages as they arrive, or pass each one to a command.
///
/// Without --ack or --exec, the command only shows messages. It leases them for at most ten minutes, and then releases them
/// without using up a delivery. At a terminal it shows one screenful, unless --prefetch or --count asks for more. In a pipe or a
/// file it shows up to 10,000.
///
/// Ctrl-C, SIGTERM or the loss of the terminal (except under nohup) stops the consumer. Running commands may finish. Messages
/// that were not started are released without using up a delivery. A second signal, a moment later, kills the commands and exits
/// at once with code 5. A signal before --count is reached gives exit code 129, 130 or 143.
#[derive(Debug, Clone, Args)]
pub(crate) struct Consume {
    /// The queue. With --exclusive and no name, the cluster generates one
    #[arg(
        required_unless_present = "exclusive",
        default_value = "",
        hide_default_value = true
    )]
    pub(crate) queue: String,
    #[command(flatten)]
    pub(crate) in_group: InGroup,
    /// Create the queue for this consumer alone. Others may publish to it and bind it. The queue and its messages are deleted when this
    /// command exits. Implies --ack, unless --exec is given
    #[arg(long, conflicts_with = "group")]
    pub(crate) exclusive: bool,
    /// Acknowledge each printed message. In a pipe, a message is acknowledged when the reader has read it, or after a second in
    /// the pipe
    #[arg(long, conflicts_with = "exec")]
    pub(crate) ack: bool,
    /// Run this shell command for each message, with the body on standard input. Exit code 0 acknowledges the message, 65 rejects
    /// it, and any other code fails it, so that it is retried
    ///
    /// A rejected message moves to the dead-letter queue. Without one it is dropped, or parked if the queue has --on-reject park.
    ///
    /// The last line of the command's standard error is stored as the reason of a failure. If there is none, it is the last line
    /// of its standard output, unless that goes to a terminal.
    ///
    /// In a queue with --keep-results, the command's standard output of up to 1 MiB is stored as the result. After a failure, the end
    /// of its standard error is stored as the traceback. The command can call `ticketrail message progress`, and its next attempt gets
    /// the last note. If the message is cancelled, the command is terminated as at --job-timeout.
    ///
    /// Exit codes 126 and 127 mean that the command cannot be run. Unless the command has worked once before, they stop the
    /// consumer, and the message does not use up a delivery.
    ///
    /// The lease is extended while the command runs. After three failed messages in a row, each further message waits, up to a
    /// minute, until a command succeeds.
    ///
    /// The command gets these variables: TICKETRAIL_MESSAGE_ID, TICKETRAIL_DELIVERY_COUNT, TICKETRAIL_QUEUE, TICKETRAIL_GROUP,
    /// TICKETRAIL_OFFSET, TICKETRAIL_EXCHANGE, TICKETRAIL_ROUTING_KEY, TICKETRAIL_REPLY_TO, TICKETRAIL_CORRELATION_ID,
    /// TICKETRAIL_CONTENT_TYPE, TICKETRAIL_GROUP_KEY, TICKETRAIL_DEDUPLICATION_ID, TICKETRAIL_RECEIPT,
    /// TICKETRAIL_PROGRESS_NOTE and TICKETRAIL_HEADER_<KEY>, except those that are too large for the environment. It also gets
    /// TICKETRAIL_NAMESPACE and TICKETRAIL_ENDPOINTS, so `ticketrail` in the command uses the same cluster and namespace.
    ///
    /// With TLS it gets TICKETRAIL_CA (the file's path, or else the text) and any TICKETRAIL_SERVER_NAME. If the CA comes from a context
    /// that no option overrides, it gets TICKETRAIL_CONTEXT, too. That takes precedence over the other variables, so `ticketrail` in the
    /// command follows a change of the context.
    ///
    /// It gets a reference to the credentials: the path of a token, password or certificate file, or the name of the context. It gets the
    /// token or password itself only with --exec-login.
    #[arg(long, value_name = "COMMAND")]
    pub(crate) exec: Option<String>,
    /// Also give the command a token or a password that is in the environment, or the context's token as TICKETRAIL_TOKEN
    #[arg(long, requires = "exec", conflicts_with = "ack")]
    pub(crate) exec_login: bool,
    /// Run up to N commands at a time
    #[arg(long, default_value_t = 1, requires = "exec", value_name = "N",
          value_parser = clap::value_parser!(u16).range(1..=1000))]
    pub(crate) jobs: u16,
    /// The time limit of a command, or 0s for none. At the limit, the command and all its child processes are terminated, and the delivery
    /// counts as failed
    #[arg(long, default_value = "1h", requires = "exec", conflicts_with = "ack", value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) job_timeout: Duration,
    /// The delay before a message is retried after its command failed, instead of the queue's backoff
    #[arg(long, requires = "exec", conflicts_with = "ack", value_parser = parse_delay, value_name = "DURATION")]
    pub(crate) retry_after: Option<Duration>,
    /// Let exit code 75 mean "not now": the message is redelivered after DURATION, without using up a delivery. By default 75 is a failure
    /// like any other
    #[arg(long, requires = "exec", conflicts_with = "ack", value_parser = parse_delay, value_name = "DURATION")]
    pub(crate) not_now: Option<Duration>,
    /// The name under which `queue show` lists this consumer [default: ticketrail consume (PID)]
    #[arg(long, value_name = "NAME")]
    pub(crate) name: Option<String>,
    /// Stop after N messages
    #[arg(long, short = 'n', value_name = "N")]
    pub(crate) count: Option<u64>,
    /// Stop when no message has arrived and none was in progress for this long
    #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) idle: Option<Duration>,
    /// The maximum number of unsettled messages: 1..65536
    #[arg(long, value_name = "N")]
    pub(crate) prefetch: Option<u32>,
    /// The maximum size of all unsettled messages, such as 4MiB. A larger message is delivered alone
    #[arg(long, value_name = "SIZE", value_parser = parse_bytes)]
    pub(crate) prefetch_bytes: Option<u64>,
    /// The maximum number of unsettled messages of one ordering key: 1 to 1000. Their commands run one after the other. If one fails, the
    /// messages behind it are redelivered with it [default: 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub(crate) key_prefetch: Option<u32>,
    /// The priority of this consumer: -1000 to 1000. Consumers with a higher priority get messages first [default: 0]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(-1000..=1000))]
    pub(crate) consumer_priority: Option<i32>,
    /// The time for which messages that are only shown stay leased. Tests shorten it
    #[arg(long, hide = true, default_value = "10m", value_parser = parse_duration)]
    pub(crate) hold: Duration,
    /// Print only the bodies. With -n 1, no line feed is added
    #[arg(long, conflicts_with = "output")]
    pub(crate) raw: bool,
}

/// Refuses a delay that the library's worker would silently shorten.
fn parse_delay(text: &str) -> Result<Duration, String> {
    match parse_duration(text)? {
        delay if delay > DELAY_MAX => Err("a delay can be at most 1 year (366d)".to_owned()),
        delay => Ok(delay),
    }
}
