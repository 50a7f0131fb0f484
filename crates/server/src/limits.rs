//! Every bound of this crate that is not the state machine's own (those are in
//! [`ticketrail_core::limits`]) and does not hold on any protocol (those are in
//! [`ticketrail_broker::limits`]), with what must hold between them.

use std::time::Duration;

use ticketrail_broker::limits as broker;
use ticketrail_core::limits as core;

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
/// The lowest configurable limit on dead bytes: one log segment.
pub(crate) const DEAD_BYTES_LEAST: u64 = 64 << 20;

/// Maximum length of the name that a consumer gives itself.
pub(crate) const CONSUMER_NAME_BYTES_MAX: usize = 255;
/// Consumers of one queue that `ListConsumers` lists at most, and by default for a queue that it names.
pub(crate) const CONSUMERS_LISTED_MAX: u32 = 1_000;
/// Consumers per queue that `ListConsumers` lists by default when it covers many queues.
pub(crate) const CONSUMERS_LISTED_DEFAULT: u32 = 3;
/// How long another node is given to report its consumers.
pub(crate) const WORKER_REPORT_WAIT_MAX: Duration = Duration::from_millis(500);

/// Longest name that a client gives a batch.
pub(crate) const REQUEST_ID_BYTES_MAX: usize = 128;
/// Longest `max_batch_wait` of a `Receive`.
pub(crate) const RECEIVE_BATCH_WAIT_MAX: Duration = Duration::from_secs(20);
/// Longest wait of a `Receive`.
pub(crate) const RECEIVE_WAIT_MAX: Duration = Duration::from_secs(20);
/// Default credit of a `Consume`.
pub(crate) const PREFETCH_DEFAULT: u32 = 100;
/// Longest `max_batch_wait` of a `Consume`.
pub(crate) const BATCH_WAIT_MAX: Duration = Duration::from_secs(1);

/// Default page size of a list.
pub(crate) const PAGE_DEFAULT: u32 = 100;
/// Default page size of a `Peek`.
pub(crate) const PEEK_PAGE_DEFAULT: u32 = 20;
/// Largest page.
pub(crate) const PAGE_MAX: u32 = 1_000;
/// The size at which a page of users ends.
pub(crate) const USERS_PAGE_BYTES: usize = 1 << 20;
/// Maximum connections to the admin socket. Further ones wait.
pub(crate) const ADMIN_CONNECTIONS_MAX: usize = 32;
/// The retry delay after a failed write of the file that records how open the cluster is.
pub(crate) const OPENNESS_WRITE_AGAIN: Duration = Duration::from_secs(30);
/// Maximum characters kept of a client's user agent.
pub(crate) const PROGRAM_CHARS_MAX: usize = 100;
/// Maximum size of the tag and length of an item in an answer.
pub(crate) const FIELD_BYTES: usize = 6;
/// Maximum holders of a queue's messages that are reported; those with the most messages are chosen.
pub(crate) const HOLDERS_MAX: usize = 1_000;
/// Maximum size of the queues, exchanges and bindings that are declared together, or shown as a declaration. The result
/// then fits into an answer that any client accepts.
pub(crate) const TOPOLOGY_BYTES_MAX: usize = 3 << 20;

/// Messages that may be unconfirmed on one publish stream.
pub(crate) const STREAM_CREDIT_MESSAGES: u32 = 1_024;
/// Bytes that may be unconfirmed on one publish stream; one batch always may.
pub(crate) const STREAM_CREDIT_BYTES: u64 = 8 << 20;
/// How long a stream's message may wait for its share of the budget before its client is told to pause.
pub(crate) const FLOW_PATIENCE: Duration = Duration::from_millis(100);
/// How often the pause notice to a client is repeated while the pause lasts.
pub(crate) const FLOW_AGAIN: Duration = Duration::from_secs(1);
/// How long a client may leave data unread before it is cut off. A consumer gets the length of its lease, if that is longer.
pub(crate) const SLOW_READER_MAX: Duration = Duration::from_secs(60);
/// Bytes of an answer passed to HTTP/2 at a time: the initial window of clients.
pub(crate) const ANSWER_PIECE_BYTES: usize = 64 << 10;
/// Frames that wait for a slow client, per stream, beside what HTTP/2 takes; nothing more is read
/// from the broker until they are gone.
pub(crate) const FRAMES_WAITING_MAX: usize = 4;
/// Settlement frames of one stream that wait for their commit; no further frame is read until one
/// is answered.
pub(crate) const SETTLEMENTS_WAITING_MAX: usize = 32;
/// Maximum confirms that are sent together when several are available.
pub(crate) const CONFIRMS_TOGETHER_MAX: usize = 64;
/// Exchanges that have a series for the messages that reached no queue.
pub(crate) const LOSING_EXCHANGES_SHOWN_MAX: usize = 1_000;
/// Messages that a `Peek` looks up at a time.
pub(crate) const PEEK_AT_ONCE: usize = 16;
/// How long to wait for the last settlements of a client that has disconnected.
pub(crate) const FAREWELL_MAX: Duration = Duration::from_secs(2);

/// Deadline of a call whose client did not set one.
pub(crate) const DEADLINE_DEFAULT: Duration = Duration::from_secs(30);
/// Time taken off a client's deadline, so that our answer still reaches it.
pub(crate) const DEADLINE_MARGIN: Duration = Duration::from_millis(5);
/// The time after which an unanswered call is cut off, whatever it waits for: the backstop for a
/// request that never arrives completely.
pub(crate) const CALL_TIME_MAX: Duration = Duration::from_secs(60);
/// The first frame of a stream must come within this.
pub(crate) const OPEN_WAIT_MAX: Duration = Duration::from_secs(10);
/// Timeout for a connection's handshake, HTTP/2 preface and settings.
pub(crate) const HANDSHAKE_WAIT_MAX: Duration = Duration::from_secs(10);
/// How often idle connections are pinged.
pub(crate) const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(20);
/// A peer that does not answer a ping within this is cut off.
pub(crate) const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(10);
/// A client's ping timeout equals the longest lease: a single-threaded program answers no ping while it computes.
pub(crate) const CLIENT_PING_TIMEOUT: Duration =
    Duration::from_millis(ticketrail_core::limits::LEASE_MS_MAX);
/// How long the remote machine may be silent at the TCP level before its connection is closed.
pub(crate) const MACHINE_SILENCE_MAX: Duration = Duration::from_secs(30);
/// How often the members are checked, in addition to each change of leader.
pub(crate) const MEMBERS_LOOK: Duration = Duration::from_millis(250);
/// How long a node is given to say who it is.
pub(crate) const HELLO_WAIT_MAX: Duration = Duration::from_secs(1);
/// Timeout for registering a node's id in the log.
pub(crate) const ADMIT_WAIT_MAX: Duration = Duration::from_secs(5);
/// How long a joining node waits for a call that makes it a member.
pub(crate) const JOIN_WAIT_MAX: Duration = Duration::from_secs(10);
/// The retry delay of a node that is entering the cluster.
pub(crate) const ENTER_AGAIN: Duration = Duration::from_millis(100);
/// How often a node logs that it is still waiting to enter the cluster.
pub(crate) const ENTER_TELL: Duration = Duration::from_secs(10);
/// How often a node that does not belong to this cluster is logged.
pub(crate) const STRANGER_TELL: Duration = Duration::from_secs(60);
/// Maximum number of such foreign nodes that are logged.
pub(crate) const STRANGERS_TOLD_MAX: usize = 16;
/// Timeout for asking who holds an entering node's id at the address known for that id: within [`HELLO_WAIT_MAX`].
pub(crate) const HOLDER_WAIT_MAX: Duration = Duration::from_millis(500);
/// How long a future voter tries to connect back to the leader that asks: within [`HELLO_WAIT_MAX`].
pub(crate) const WAY_BACK_WAIT_MAX: Duration = Duration::from_millis(500);
/// How long a joining node may fail to reach its leader before it logs that.
pub(crate) const JOIN_UNREACHED_TELL: Duration = Duration::from_secs(2);
/// How long a first member tries to reach itself at its own address before it takes part anyway: some networks have no route back.
pub(crate) const OWN_ADDRESS_WAIT_MAX: Duration = Duration::from_secs(10);
/// A node without a leader asks this often whether it still belongs to the cluster.
pub(crate) const STANDING_LOOK: Duration = Duration::from_secs(1);
/// The largest settings file. It may contain bundles of CAs.
pub(crate) const SETTINGS_MIB_MAX: u64 = 16;
/// How long a majority waits for the other voters after machines restart, unless `trust_disk` is set.
pub(crate) const VOTERS_WAIT_MAX: Duration = Duration::from_secs(30);
/// How often the file `past` is written while members acknowledge entries.
pub(crate) const PAST_WRITE_EVERY: Duration = Duration::from_millis(100);
/// How long a node goes without a sign of a leader before it asks whether it still belongs to the cluster.
pub(crate) const LEADER_SILENCE_MAX: Duration = Duration::from_secs(2);
/// The default interval at which a watched cluster is checked.
pub(crate) const WATCH_INTERVAL_DEFAULT: Duration = Duration::from_secs(1);
/// The shortest watch interval that a client may request.
pub(crate) const WATCH_INTERVAL_MIN: Duration = Duration::from_millis(100);
/// Backups that one node makes at a time: each keeps what it refers to on the disk.
pub(crate) const BACKUPS_MAX: usize = 1;
/// Bytes of a backup that are sent in one frame; a body that is larger has one of its own.
pub(crate) const BACKUP_PIECE_BYTES: usize = 1 << 20;
/// Maximum length of a node's address.
pub(crate) const ADDRESS_BYTES_MAX: usize = 255;
/// How often the reported health is checked.
pub(crate) const HEALTH_LOOK: Duration = Duration::from_millis(250);
/// The longest election timeout that the configuration may set.
pub(crate) const ELECTION_TIMEOUT_HARD: Duration = Duration::from_secs(10);
/// How long a node goes without a quorum before it sends its clients elsewhere. An election ends sooner, unless its timeout is
/// above two seconds.
pub(crate) const QUORUM_LOST_AFTER: Duration = Duration::from_secs(3);
/// How long a stop waits by default for calls and streams to end.
pub(crate) const STOP_WAIT_DEFAULT: Duration = Duration::from_secs(10);
/// The shortest configurable stop timeout.
pub(crate) const STOP_WAIT_MIN: Duration = Duration::from_secs(1);
/// The longest configurable stop timeout.
pub(crate) const STOP_WAIT_HARD: Duration = Duration::from_secs(600);
/// How long a stopping leader waits for a successor. It covers an election among the others, in case the
/// chosen node does not take over.
pub(crate) const HAND_OVER_MAX: Duration = Duration::from_millis(1_500);
/// How long a consume stream of a node that stops tries to give back what it has not sent.
pub(crate) const LEAVE_WAIT_MAX: Duration = Duration::from_secs(3);
/// How long a stopping node keeps serving clients while it has no quorum.
pub(crate) const STOP_WITHOUT_QUORUM_MAX: Duration = Duration::from_secs(1);
/// How long a stop waits until the log knows of the connections that ended.
pub(crate) const FAREWELL_END_MAX: Duration = Duration::from_secs(1);
/// How long the last frames of a stream may take to be written.
pub(crate) const LAST_FRAMES_MAX: Duration = Duration::from_secs(10);
/// How long a failed node waits for Raft to end.
pub(crate) const ABORT_WAIT_MAX: Duration = Duration::from_millis(500);
/// How long a client waits before it retries after this node stopped.
pub(crate) const RETRY_AFTER: Duration = Duration::from_millis(100);

/// Default number of queues with their own series.
pub(crate) const METRICS_QUEUES_DEFAULT: usize = 1_000;
/// The highest configurable number of such queues: each takes about 300 bytes while an answer is written.
pub(crate) const METRICS_QUEUES_HARD: usize = 20_000;
/// Maximum full queues that have their own counter of refused messages.
pub(crate) const FULL_QUEUES_MAX: usize = 1_000;
/// Limits of quotas that have series.
pub(crate) const QUOTAS_SHOWN_MAX: usize = 1_000;
/// Namespaces whose deduplication ids have a series.
pub(crate) const DEDUPLICATING_NAMESPACES_SHOWN_MAX: usize = 100;
/// Maximum clients reported in one answer.
pub(crate) const CLIENTS_TOLD_MAX: usize = 2_000;
/// Maximum consumers reported per client.
pub(crate) const CONSUMERS_TOLD_MAX: usize = 10;
/// Maximum destinations (queues and exchanges) remembered per connection.
pub(crate) const DESTINATIONS_KEPT_MAX: usize = 10;
/// Maximum destinations reported in one answer, over all connections.
pub(crate) const DESTINATIONS_TOLD_MAX: usize = 4_000;
/// Maximum deleted queues and exchanges that the log names when a topology is applied.
pub(crate) const DELETED_NAMED_MAX: usize = 100;
/// How many queues are read before the lock on the state is released.
pub(crate) const QUEUES_PER_HOLD: usize = 500;
/// Bytes of a metrics answer that are sent at a time.
pub(crate) const SCRAPE_PIECE_BYTES: usize = 64 << 10;
/// Maximum pieces that wait for the scraper to read them.
pub(crate) const SCRAPE_PIECES_MAX: usize = 2;
/// Timeout for a metrics answer to begin, including the wait for the previous one.
pub(crate) const SCRAPE_WAIT_MAX: Duration = Duration::from_secs(10);
/// How long a piece may stay unread before the answer is abandoned.
pub(crate) const SCRAPE_READ_MAX: Duration = Duration::from_secs(10);
/// Maximum connections to the metrics listener.
pub(crate) const SCRAPERS_MAX: usize = 64;
/// Timeout for a scraper to send its request.
pub(crate) const SCRAPER_WAIT_MAX: Duration = Duration::from_secs(60);
/// Maximum size of a scraper's request line and headers together.
pub(crate) const SCRAPER_BUFFER_BYTES: usize = 16 << 10;

/// HTTP/2 window of a client's stream: what it may send before anything of it is read. Only publish and
/// consume streams are ever left unread, so their number bounds what is.
pub(crate) const STREAM_WINDOW_BYTES: u32 = 256 << 10;
/// HTTP/2 window of a client's connection: above those of all its streams together, so that streams that
/// wait for their share hold nothing else up, such as settles.
pub(crate) const CONNECTION_WINDOW_BYTES: u32 = CONNECTION_STREAMS_MAX * STREAM_WINDOW_BYTES;
/// The windows of all publish streams may take the memory divided by this number, and so may those of
/// all consume streams.
pub(crate) const WINDOWS_PART: u64 = 8;
/// HTTP/2 window of a stream between nodes.
pub(crate) const PEER_STREAM_WINDOW_BYTES: u32 = 1 << 20;
/// HTTP/2 window of a connection between nodes.
pub(crate) const PEER_CONNECTION_WINDOW_BYTES: u32 = 4 << 20;
/// Default limit on client connections.
pub(crate) const CONNECTIONS_DEFAULT: usize = 16_384;
/// Connections of other nodes: a few each.
pub(crate) const PEER_CONNECTIONS_MAX: usize = 1_024;
/// Maximum excess connections that are sent a refusal at a time; others are just closed.
pub(crate) const TURNED_AWAY_MAX: usize = 64;
/// How long such a connection may take to read why.
pub(crate) const TURN_AWAY_WAIT_MAX: Duration = Duration::from_millis(500);
/// Default memory use at which publishes are refused, in percent of the machine's memory.
pub(crate) const MEMORY_PERCENT_DEFAULT: u64 = 60;
/// The lowest configurable memory limit: what a node uses in any case.
pub(crate) const MEMORY_BYTES_MIN: u64 = 256 << 20;
/// The lowest fixed rate for backlogs, in bytes a second.
pub(crate) const BACKLOG_RATE_MIN: u64 = 1 << 20;
/// How often memory and disk are measured.
pub(crate) const MEASURE_EVERY: Duration = Duration::from_millis(250);
/// How often the files of the data folder are scanned.
pub(crate) const DATA_FOLDER_LOOK_EVERY: Duration = Duration::from_secs(5);
/// Timeout for an export of spans.
#[cfg(feature = "otlp")]
pub(crate) const SPANS_EXPORT_MAX: Duration = Duration::from_secs(5);
/// Timeout for the last export of spans when the node stops.
#[cfg(feature = "otlp")]
pub(crate) const SPANS_LAST_EXPORT_MAX: Duration = Duration::from_secs(1);
/// Maximum deliveries per stream whose settlement is yet to be traced. Beyond that, the oldest one's is not traced.
#[cfg(feature = "otlp")]
pub(crate) const SPANS_UNSETTLED_MAX: usize = 10_000;
/// Files that a node opens beside its connections.
pub(crate) const FILES_BESIDE: u64 = 1_024;
/// The open-file limit divided by this number is the reserve that clients cannot use.
pub(crate) const FILES_KEPT_PART: usize = 8;
/// The minimum reserve of open files.
pub(crate) const FILES_KEPT_MIN: usize = 16;
/// The maximum reserve of open files. Half of it is enough to reopen a checkpoint.
pub(crate) const FILES_KEPT_MAX: usize = 256;
/// How many peer connections are accepted as long as any file descriptor is free.
pub(crate) const PEERS_ALWAYS: u64 = 32;
/// How many metrics connections are accepted as long as any file descriptor is free.
pub(crate) const SCRAPERS_ALWAYS: u64 = 3;
/// Maximum connections at a time that are sent a refusal for lack of open files.
pub(crate) const TURNED_AWAY_FOR_FILES_MAX: usize = 2;
/// Bytes of lines that wait for a standard error that blocks.
pub(crate) const LINES_WAITING_BYTES_MAX: usize = 1 << 20;
/// How often a failed write to standard error is retried.
pub(crate) const LINES_AGAIN_AFTER: Duration = Duration::from_secs(1);
/// How long an exiting process waits for its log lines to be written. It then waits as long again for only the last lines.
pub(crate) const LINES_END_WAIT_MAX: Duration = Duration::from_secs(1);
/// How many last lines get that second wait.
pub(crate) const LAST_LINES: usize = 2;
/// Pause after a connection that could not be accepted.
pub(crate) const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// Maximum streams on one client connection.
pub(crate) const CONNECTION_STREAMS_MAX: u32 = 1_024;
/// Maximum total size of the names and values in a request's metadata.
pub(crate) const METADATA_BYTES_MAX: u32 = 16 << 10;
/// Space in a request beside its messages' bytes: field tags, lengths, names.
pub(crate) const REQUEST_OVERHEAD_BYTES: usize = 1 << 20;

/// Largest message between nodes: one entry with a batch of the hard size, and what is around it.
pub(crate) const PEER_MESSAGE_BYTES_MAX: usize = 64 << 20;
/// Messages that wait to be sent to one peer, or for its answer, per kind.
pub(crate) const PEER_CALLS_MAX: usize = 256;
/// Bytes of messages that wait to be sent to one peer, or for its answer, per kind.
pub(crate) const PEER_BYTES_MAX: usize = 64 << 20;
/// Bytes that wait to be written to one peer before more are taken for it.
pub(crate) const PEER_UNSENT_BYTES: usize = 1 << 20;
/// Messages of one peer's pipeline that are worked on at a time.
pub(crate) const PEER_WORK_MAX: usize = 64;
/// First pause before a broken stream to a peer is opened again; doubles up to the next.
pub(crate) const RECONNECT_MIN: Duration = Duration::from_millis(50);
/// Longest such pause.
pub(crate) const RECONNECT_MAX: Duration = Duration::from_secs(1);
/// How long a peer may be away before that no longer looks like a restart.
pub(crate) const AWAY_WARN: Duration = Duration::from_secs(10);
/// How long a peer may close connections without an answer before that is logged.
pub(crate) const PEER_UNANSWERED_MAX: Duration = Duration::from_secs(3);
/// The ping interval for a silent peer, and the timeout after which it is cut off.
pub(crate) const PEER_KEEPALIVE: Duration = Duration::from_secs(5);
/// Timeout for connecting to a peer.
pub(crate) const PEER_CONNECT_WAIT_MAX: Duration = Duration::from_secs(1);
/// How many times a leader whose connection ended is dialled before it is assumed to be alive.
pub(crate) const GONE_TRIES: u32 = 3;
/// Pause between two such tries.
pub(crate) const GONE_PAUSE: Duration = Duration::from_millis(10);
/// Timeout for one such try: the longest round trip that nodes can have.
pub(crate) const GONE_WAIT_MAX: Duration = ticketrail_raft::HEARTBEAT_MAX;
/// A leader must have taken forwarded commands within this.
pub(crate) const FORWARD_WAIT_MAX: Duration = Duration::from_secs(2);

/// How often the certificate files are read.
pub(crate) const CERTIFICATES_LOOK: Duration = Duration::from_secs(1);
/// How long before a certificate expires the log starts to warn.
pub(crate) const EXPIRY_WARN: Duration = Duration::from_secs(30 * 24 * 3_600);
/// How often the expiry warning is repeated.
pub(crate) const EXPIRY_TELL: Duration = Duration::from_secs(6 * 3_600);
/// Minimum interval between log lines about failed handshakes.
pub(crate) const HANDSHAKE_FAILURE_TELL: Duration = Duration::from_secs(10);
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
/// Maximum programs calling without TLS that are reported in one answer.
pub(crate) const PLAIN_CLIENTS_TOLD_MAX: usize = 1_000;

/// The largest request that is decoded for batches of up to `batch_bytes`: above our own limits, so
/// that a request that breaks one of those is told which.
#[must_use]
pub(crate) const fn request_bytes_max(batch_bytes: usize, body_bytes: usize) -> usize {
    batch_bytes + body_bytes + REQUEST_OVERHEAD_BYTES
}

const _: () = {
    assert!(broker::BODY_BYTES_DEFAULT <= BODY_BYTES_HARD);
    assert!(broker::BATCH_MESSAGES_DEFAULT <= BATCH_MESSAGES_HARD);
    assert!(broker::BATCH_BYTES_DEFAULT <= BATCH_BYTES_HARD);
    assert!(BODY_BYTES_HARD <= BATCH_BYTES_HARD);
    assert!(broker::HEADERS_BYTES_MAX <= REQUEST_OVERHEAD_BYTES);
    assert!(TOPOLOGY_BYTES_MAX < broker::ANSWER_BYTES_MAX);
    assert!(request_bytes_max(BATCH_BYTES_HARD, BODY_BYTES_HARD) < PEER_MESSAGE_BYTES_MAX);
    assert!(PEER_MESSAGE_BYTES_MAX <= PEER_BYTES_MAX);
    assert!(2 * BACKUP_PIECE_BYTES < PEER_MESSAGE_BYTES_MAX);
    assert!(ticketrail_raft::FRAME_BYTES_MAX < PEER_MESSAGE_BYTES_MAX);
    assert!(BATCH_MESSAGES_HARD <= STREAM_CREDIT_MESSAGES as usize);
    assert!(STREAM_CREDIT_MESSAGES as usize <= ticketrail_broker::UNCONFIRMED_MAX);
    assert!(PREFETCH_DEFAULT <= core::PREFETCH_MAX);
    assert!(METRICS_QUEUES_DEFAULT <= METRICS_QUEUES_HARD);
    assert!(PAGE_DEFAULT <= PAGE_MAX && PEEK_PAGE_DEFAULT <= PAGE_MAX);
    assert!(RECEIVE_WAIT_MAX.as_secs() < DEADLINE_DEFAULT.as_secs());
    assert!(DEADLINE_DEFAULT.as_secs() < CALL_TIME_MAX.as_secs());
    assert!(CONNECTION_WINDOW_BYTES / STREAM_WINDOW_BYTES == CONNECTION_STREAMS_MAX);
    assert!(CONNECTION_WINDOW_BYTES <= i32::MAX as u32);
    assert!(MEMORY_BYTES_MIN / WINDOWS_PART >= STREAM_WINDOW_BYTES as u64);
    assert!(RECONNECT_MIN.as_millis() <= RECONNECT_MAX.as_millis());
};
