//! The bounds of settings, peers, metrics, start and stop, with what must hold between them.

use std::time::Duration;

use ticketrail_broker::limits as broker;
use ticketrail_core::limits as core;

pub(crate) use ticketrail_gateway::limits::{
    CALL_TIME_MAX, KEEPALIVE_INTERVAL, METADATA_BYTES_MAX, PROGRAM_CHARS_MAX, RETRY_AFTER,
    STRANGER_TELL, STREAM_WINDOW_BYTES, request_bytes_max,
};

/// The largest body that the configuration may allow.
pub(crate) const BODY_BYTES_HARD: usize = 16 << 20;
/// The lowest configurable limit on messages per batch: clients put this many into a frame without asking.
pub(crate) const BATCH_MESSAGES_MIN: usize = 100;
/// The highest configurable limit on messages per batch.
pub(crate) const BATCH_MESSAGES_HARD: usize = core::PUBLISH_MESSAGES_MAX;
/// The lowest configurable limit on bytes per batch: clients put this many into a frame without asking.
pub(crate) const BATCH_BYTES_MIN: usize = 256 << 10;
/// The highest configurable limit on bytes per batch.
pub(crate) const BATCH_BYTES_HARD: usize = 16 << 20;

/// Default limit on the bytes of settled messages that share a file with live ones.
pub(crate) const DEAD_BYTES_DEFAULT: u64 = 1 << 30;
/// The lowest configurable limit on the bytes of settled messages that stay on disk: one log segment.
pub(crate) const DEAD_BYTES_LEAST: u64 = 64 << 20;

/// The retry delay after a failed write of the file that records what anonymous clients may do.
pub(crate) const OPENNESS_WRITE_AGAIN: Duration = Duration::from_secs(30);

/// Maximum number of exchanges that get a metric series for their unroutable messages.
pub(crate) const LOSING_EXCHANGES_SHOWN_MAX: usize = 1_000;

/// A peer that does not answer a ping within this is cut off.
pub(crate) const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(10);
/// How often the members are checked, in addition to each change of leader.
pub(crate) const MEMBERS_LOOK: Duration = Duration::from_millis(250);
/// Timeout for a peer to answer a `Hello` request with its identity.
pub(crate) const HELLO_WAIT_MAX: Duration = Duration::from_secs(1);
/// Timeout for registering a node's id in the log.
pub(crate) const ADMIT_WAIT_MAX: Duration = Duration::from_secs(5);
/// How long a joining node waits for a call that makes it a member.
pub(crate) const JOIN_WAIT_MAX: Duration = Duration::from_secs(10);
/// The retry delay of a node that is entering the cluster.
pub(crate) const ENTER_AGAIN: Duration = Duration::from_millis(100);
/// How often a node logs that it is still waiting to enter the cluster.
pub(crate) const ENTER_TELL: Duration = Duration::from_secs(10);
/// Timeout for checking whether another process runs under a joining node's id. Must be less than [`HELLO_WAIT_MAX`].
pub(crate) const HOLDER_WAIT_MAX: Duration = Duration::from_millis(500);
/// How long a learner that is about to be promoted tries to connect back to the leader. Must be less than [`HELLO_WAIT_MAX`].
pub(crate) const WAY_BACK_WAIT_MAX: Duration = Duration::from_millis(500);
/// How long a joining node may fail to reach its leader before it logs that.
pub(crate) const JOIN_UNREACHED_TELL: Duration = Duration::from_secs(2);
/// How long a founding member tries to reach its own address before it continues anyway: on some networks a host cannot reach itself.
pub(crate) const OWN_ADDRESS_WAIT_MAX: Duration = Duration::from_secs(10);
/// A node without a leader asks this often whether it still belongs to the cluster.
pub(crate) const STANDING_LOOK: Duration = Duration::from_secs(1);
/// The largest settings file. It may contain bundles of CAs.
pub(crate) const SETTINGS_MIB_MAX: u64 = 16;
/// How long a majority waits for the other voters after machines restart, unless `trust_disk` is set.
pub(crate) const VOTERS_WAIT_MAX: Duration = Duration::from_secs(30);
/// How often the file `past`, which records the entries that other members have acknowledged, is rewritten while that changes.
pub(crate) const PAST_WRITE_EVERY: Duration = Duration::from_millis(100);
/// How long a node goes without a sign of a leader before it asks whether it still belongs to the cluster.
pub(crate) const LEADER_SILENCE_MAX: Duration = Duration::from_secs(2);
/// The most worker threads that the configuration may set.
pub(crate) const WORKER_THREADS_HARD: usize = 1_024;
/// The longest election timeout that the configuration may set.
pub(crate) const ELECTION_TIMEOUT_HARD: Duration = Duration::from_secs(10);
/// How long a stop waits by default for calls and streams to end.
pub(crate) const STOP_WAIT_DEFAULT: Duration = Duration::from_secs(10);
/// The shortest configurable stop timeout.
pub(crate) const STOP_WAIT_MIN: Duration = Duration::from_secs(1);
/// The longest configurable stop timeout.
pub(crate) const STOP_WAIT_HARD: Duration = Duration::from_secs(600);
/// How long a topic of Kafka's keeps its records by default.
pub(crate) const TOPIC_RETENTION_DEFAULT: Duration = Duration::from_secs(7 * 24 * 3_600);
/// How long a new group of Kafka's waits for more members by default.
pub(crate) const REBALANCE_DELAY_DEFAULT: Duration = Duration::from_secs(3);
/// The longest configurable wait of a new group: the time that clients give a rebalance by default.
pub(crate) const REBALANCE_DELAY_MS_HARD: u64 = 300_000;
/// How long a stopping leader waits for a successor. It covers an election among the others, in case the
/// chosen node does not take over.
pub(crate) const HAND_OVER_MAX: Duration = Duration::from_millis(1_500);
/// How long a stopping node waits for the log to record that its client connections have closed.
pub(crate) const DRAIN_END_MAX: Duration = Duration::from_secs(1);
/// How long a failed node waits for Raft to end.
pub(crate) const ABORT_WAIT_MAX: Duration = Duration::from_millis(500);

/// Timeout for an export of spans, and for the last one when the node stops.
#[cfg(feature = "otlp")]
pub(crate) const SPANS_EXPORT_MAX: Duration = Duration::from_secs(5);
#[cfg(feature = "otlp")]
pub(crate) const SPANS_LAST_EXPORT_MAX: Duration = Duration::from_secs(1);

/// Default number of queues with their own series.
pub(crate) const METRICS_QUEUES_DEFAULT: usize = 1_000;
/// The highest configurable number of queues with their own series: each takes about 300 bytes during a scrape.
pub(crate) const METRICS_QUEUES_HARD: usize = 20_000;
/// Maximum quota limits that are shown in the metrics.
pub(crate) const QUOTAS_SHOWN_MAX: usize = 1_000;
/// Maximum number of namespaces that get a metric series for their count of deduplication ids.
pub(crate) const DEDUPLICATING_NAMESPACES_SHOWN_MAX: usize = 100;
/// The most failing schedules that have a series of their own.
pub(crate) const FAILING_SCHEDULES_SHOWN_MAX: usize = 100;
/// How many queues are read before the lock on the state is released.
pub(crate) const QUEUES_PER_HOLD: usize = 500;
/// Bytes of a metrics answer that are sent at a time.
pub(crate) const SCRAPE_PIECE_BYTES: usize = 64 << 10;
/// Maximum chunks of a metrics response that are buffered until the scraper reads them.
pub(crate) const SCRAPE_PIECES_MAX: usize = 2;
/// Timeout for a metrics answer to begin, including the wait for the previous one.
pub(crate) const SCRAPE_WAIT_MAX: Duration = Duration::from_secs(10);
/// How long a scraper may leave a chunk of the metrics response unread before the response is abandoned.
pub(crate) const SCRAPE_READ_MAX: Duration = Duration::from_secs(10);
/// Maximum connections to the metrics listener.
pub(crate) const SCRAPERS_MAX: usize = 64;
/// Timeout for a scraper to send its request.
pub(crate) const SCRAPER_WAIT_MAX: Duration = Duration::from_secs(60);
/// Maximum size of a scraper's request line and headers together.
pub(crate) const SCRAPER_BUFFER_BYTES: usize = 16 << 10;

/// The HTTP/2 windows of all publish streams together may use at most the memory limit divided by this number.
/// The same bound applies separately to consume streams.
pub(crate) const WINDOWS_PART: u64 = 8;
/// The memory that is allowed for a consumer without an HTTP/2 window: its task, its session and its buffers.
pub(crate) const CONSUMER_BYTES: u32 = 8 << 10;
/// HTTP/2 window of a stream between nodes.
pub(crate) const PEER_STREAM_WINDOW_BYTES: u32 = 1 << 20;
/// HTTP/2 window of a connection between nodes.
pub(crate) const PEER_CONNECTION_WINDOW_BYTES: u32 = 4 << 20;
/// Maximum streams on one connection between nodes.
pub(crate) const PEER_STREAMS_MAX: u32 = 1_024;
/// Default limit on client connections.
pub(crate) const CONNECTIONS_DEFAULT: usize = 16_384;
/// Maximum connections from other nodes, in total. Each node opens a few.
pub(crate) const PEER_CONNECTIONS_MAX: usize = 1_024;
/// Default memory use at which publishes are refused, in percent of the machine's memory.
pub(crate) const MEMORY_PERCENT_DEFAULT: u64 = 60;
/// The lowest configurable memory limit: what a node uses in any case.
pub(crate) const MEMORY_BYTES_MIN: u64 = 256 << 20;
/// The lowest configurable rate for delivering backlogs from disk, in bytes per second.
pub(crate) const BACKLOG_RATE_MIN: u64 = 1 << 20;
/// How often memory and disk are measured.
pub(crate) const MEASURE_EVERY: Duration = Duration::from_millis(250);
/// How often the files of the data folder are scanned.
pub(crate) const DATA_FOLDER_LOOK_EVERY: Duration = Duration::from_secs(5);
/// File descriptors that a node needs in addition to those for client connections.
pub(crate) const FILES_BESIDE: u64 = 1_024;
/// Maximum bytes of log lines that are buffered while stderr is blocked.
pub(crate) const LINES_WAITING_BYTES_MAX: usize = 1 << 20;
/// How often a failed write to standard error is retried.
pub(crate) const LINES_AGAIN_AFTER: Duration = Duration::from_secs(1);
/// How long an exiting process waits for its log lines to be written. It then waits as long again for only the last lines.
pub(crate) const LINES_END_WAIT_MAX: Duration = Duration::from_secs(1);
/// How many log lines an exiting process keeps when its standard error is slow.
pub(crate) const LAST_LINES: usize = 2;

/// The largest message between nodes. It must hold one log entry with a batch of [`BATCH_BYTES_HARD`], plus overhead.
pub(crate) const PEER_MESSAGE_BYTES_MAX: usize = 64 << 20;
/// Maximum requests that are queued or unanswered on one pipeline to a peer.
pub(crate) const PEER_CALLS_MAX: usize = 256;
/// Maximum bytes of the requests that are queued or unanswered on one pipeline to a peer.
pub(crate) const PEER_BYTES_MAX: usize = 64 << 20;
/// Once the write buffer for a peer holds this many bytes, no more messages are added until it drains.
pub(crate) const PEER_UNSENT_BYTES: usize = 1 << 20;
/// Messages of one peer's pipeline that are worked on at a time.
pub(crate) const PEER_WORK_MAX: usize = 64;
/// The first pause before reconnecting to a peer. It doubles up to [`RECONNECT_MAX`].
pub(crate) const RECONNECT_MIN: Duration = Duration::from_millis(50);
/// The longest pause before reconnecting to a peer.
pub(crate) const RECONNECT_MAX: Duration = Duration::from_secs(1);
/// How long a peer may be unreachable before a warning is logged. A shorter absence may be just a restart.
pub(crate) const AWAY_WARN: Duration = Duration::from_secs(10);
/// How long a peer may close connections without an answer before that is logged.
pub(crate) const PEER_UNANSWERED_MAX: Duration = Duration::from_secs(3);
/// The ping interval for a silent peer, and the timeout after which it is cut off.
pub(crate) const PEER_KEEPALIVE: Duration = Duration::from_secs(5);
/// Timeout for connecting to a peer.
pub(crate) const PEER_CONNECT_WAIT_MAX: Duration = Duration::from_secs(1);
/// How long a cancelled gRPC call to a peer goes on, so that the connection that it waits for either opens or fails.
pub(crate) const PEER_CANCEL_DELAY: Duration = PEER_CONNECT_WAIT_MAX.saturating_mul(2);
/// How many times a leader whose connection ended is dialled before it is assumed to be alive.
pub(crate) const GONE_TRIES: u32 = 3;
/// The pause between two of the [`GONE_TRIES`].
pub(crate) const GONE_PAUSE: Duration = Duration::from_millis(10);
/// Timeout for each of the [`GONE_TRIES`]: the longest round trip that nodes can have.
pub(crate) const GONE_WAIT_MAX: Duration = ticketrail_raft::HEARTBEAT_MAX;
/// Timeout for the leader to accept forwarded commands.
pub(crate) const FORWARD_WAIT_MAX: Duration = Duration::from_secs(2);

/// How often the certificate files are read.
pub(crate) const CERTIFICATES_LOOK: Duration = Duration::from_secs(1);
/// How long before a certificate expires the log starts to warn.
pub(crate) const EXPIRY_WARN: Duration = Duration::from_secs(30 * 24 * 3_600);
/// How often the expiry warning is repeated.
pub(crate) const EXPIRY_TELL: Duration = Duration::from_secs(6 * 3_600);
/// How often the state is checked for a new TLS policy.
pub(crate) const POLICY_LOOK: Duration = Duration::from_millis(250);
/// How long the leader may take to confirm that a policy is the newest.
pub(crate) const POLICY_READ_WAIT_MAX: Duration = Duration::from_secs(2);
/// How often TLS is retried with a peer that is reached without it.
pub(crate) const TLS_TRY_AGAIN: Duration = Duration::from_secs(5);
/// How long a node may take to try TLS with all others: more than [`PEER_CONNECT_WAIT_MAX`].
pub(crate) const CHECK_TLS_WAIT_MAX: Duration = Duration::from_secs(3);
/// Maximum trusted CAs reported in one answer.
pub(crate) const CAS_TOLD_MAX: usize = 16;
/// The minimum bytes that a peer or scraper sends on a new connection: the size of the HTTP/2 preface plus an empty SETTINGS frame.
pub(crate) const GREETING_BYTES: usize = 24 + 9;

const _: () = {
    assert!(broker::BODY_BYTES_DEFAULT <= BODY_BYTES_HARD);
    assert!(broker::BATCH_MESSAGES_DEFAULT <= BATCH_MESSAGES_HARD);
    assert!(broker::BATCH_BYTES_DEFAULT <= BATCH_BYTES_HARD);
    assert!(BODY_BYTES_HARD <= BATCH_BYTES_HARD);
    assert!(request_bytes_max(BATCH_BYTES_HARD, BODY_BYTES_HARD) < PEER_MESSAGE_BYTES_MAX);
    assert!(PEER_MESSAGE_BYTES_MAX <= PEER_BYTES_MAX);
    assert!(ticketrail_raft::FRAME_BYTES_MAX < PEER_MESSAGE_BYTES_MAX);
    assert!(METRICS_QUEUES_DEFAULT <= METRICS_QUEUES_HARD);
    assert!(MEMORY_BYTES_MIN / WINDOWS_PART >= STREAM_WINDOW_BYTES as u64);
    assert!(RECONNECT_MIN.as_millis() <= RECONNECT_MAX.as_millis());
};
