//! Every bound of this crate that is not the state machine's own (those are in
//! [`ticketrail_core::limits`]) and does not hold on any protocol (those are in
//! [`ticketrail_broker::limits`]), with what must hold between them.

use std::time::Duration;

use ticketrail_broker::limits as broker;
use ticketrail_core::limits as core;

/// The largest body that the configuration may allow.
pub(crate) const BODY_BYTES_HARD: usize = 16 << 20;
/// The fewest messages of a batch that it may allow: clients put so many into a frame without asking.
pub(crate) const BATCH_MESSAGES_MIN: usize = 100;
/// The most that it may allow.
pub(crate) const BATCH_MESSAGES_HARD: usize = core::PUBLISH_MESSAGES_MAX;
/// The fewest bytes of a batch that it may allow: clients put so many into a frame without asking.
pub(crate) const BATCH_BYTES_MIN: usize = 256 << 10;
/// The most that it may allow.
pub(crate) const BATCH_BYTES_HARD: usize = 16 << 20;

/// Bytes of settled messages that share a file with live ones, where the configuration does not say.
pub(crate) const DEAD_BYTES_DEFAULT: u64 = 1 << 30;
/// The least that the configuration may say: a segment of the log.
pub(crate) const DEAD_BYTES_LEAST: u64 = 64 << 20;

/// The name that a consumer gives itself.
pub(crate) const CONSUMER_NAME_BYTES_MAX: usize = 255;
/// Consumers of one queue that `ListConsumers` lists at most, and by default for a queue that it names.
pub(crate) const CONSUMERS_LISTED_MAX: u32 = 1_000;
/// Its default for each of many queues.
pub(crate) const CONSUMERS_LISTED_DEFAULT: u32 = 3;
/// How long another node is given to report its consumers.
pub(crate) const WORKER_REPORT_WAIT_MAX: Duration = Duration::from_millis(500);

/// Longest name that a client gives a batch.
pub(crate) const REQUEST_ID_BYTES_MAX: usize = 128;
/// Longest `max_batch_wait` of a `Receive`.
pub(crate) const RECEIVE_BATCH_WAIT_MAX: Duration = Duration::from_secs(20);
/// Longest wait of a `Receive`.
pub(crate) const RECEIVE_WAIT_MAX: Duration = Duration::from_secs(20);
/// Credit of a `Consume` that does not say.
pub(crate) const PREFETCH_DEFAULT: u32 = 100;
/// Longest `max_batch_wait` of a `Consume`.
pub(crate) const BATCH_WAIT_MAX: Duration = Duration::from_secs(1);

/// Page of a list that does not say.
pub(crate) const PAGE_DEFAULT: u32 = 100;
/// Page of a `Peek` that does not say.
pub(crate) const PEEK_PAGE_DEFAULT: u32 = 20;
/// Largest page.
pub(crate) const PAGE_MAX: u32 = 1_000;
/// A page of users ends once it has so many bytes.
pub(crate) const USERS_PAGE_BYTES: usize = 1 << 20;
/// Connections to the admin socket. More wait.
pub(crate) const ADMIN_CONNECTIONS_MAX: usize = 32;
/// When the file that says how open the cluster is could not be written, it is tried again after so long.
pub(crate) const OPENNESS_WRITE_AGAIN: Duration = Duration::from_secs(30);
/// What is kept of a client's word on which program it is.
pub(crate) const PROGRAM_CHARS_MAX: usize = 100;
/// Tag and length of an item in an answer, at most.
pub(crate) const FIELD_BYTES: usize = 6;
/// Holders of a queue's messages that are told, those with the most of them.
pub(crate) const HOLDERS_MAX: usize = 1_000;
/// Queues, exchanges and bindings that are declared together, or shown as a declaration. What became of them is told in an answer that
/// any client accepts.
pub(crate) const TOPOLOGY_BYTES_MAX: usize = 3 << 20;

/// Messages that may be unconfirmed on one publish stream.
pub(crate) const STREAM_CREDIT_MESSAGES: u32 = 1_024;
/// Bytes that may be unconfirmed on one publish stream; one batch always may.
pub(crate) const STREAM_CREDIT_BYTES: u64 = 8 << 20;
/// A stream's message may wait so long for its share of the budget before its client is told to pause.
pub(crate) const FLOW_PATIENCE: Duration = Duration::from_millis(100);
/// A client that was told to pause is told again so often, for as long as it lasts.
pub(crate) const FLOW_AGAIN: Duration = Duration::from_secs(1);
/// A client that does not read what waits for it is cut off after so long; a consumer after its lease, if that is longer.
pub(crate) const SLOW_READER_MAX: Duration = Duration::from_secs(60);
/// What HTTP/2 is handed of an answer at a time: the window that clients open at first.
pub(crate) const ANSWER_PIECE_BYTES: usize = 64 << 10;
/// Frames that wait for a slow client, per stream, beside what HTTP/2 takes; nothing more is read
/// from the broker until they are gone.
pub(crate) const FRAMES_WAITING_MAX: usize = 4;
/// Settlement frames of one stream that wait for their commit; no further frame is read until one
/// is answered.
pub(crate) const SETTLEMENTS_WAITING_MAX: usize = 32;
/// Confirms that are told together when they are there at once.
pub(crate) const CONFIRMS_TOGETHER_MAX: usize = 64;
/// Exchanges that have a series for the messages that reached no queue.
pub(crate) const LOSING_EXCHANGES_SHOWN_MAX: usize = 1_000;
/// Messages that a `Peek` looks up at a time.
pub(crate) const PEEK_AT_ONCE: usize = 16;
/// After a client went away, its last settlements are still waited for so long.
pub(crate) const FAREWELL_MAX: Duration = Duration::from_secs(2);

/// Deadline of a call whose client did not set one.
pub(crate) const DEADLINE_DEFAULT: Duration = Duration::from_secs(30);
/// Time taken off a client's deadline, so that our answer still reaches it.
pub(crate) const DEADLINE_MARGIN: Duration = Duration::from_millis(5);
/// A call that is not answered after so long is cut off, whatever it waits for: the backstop for a
/// request that never arrives whole.
pub(crate) const CALL_TIME_MAX: Duration = Duration::from_secs(60);
/// The first frame of a stream must come within this.
pub(crate) const OPEN_WAIT_MAX: Duration = Duration::from_secs(10);
/// A connection must shake hands and say its HTTP/2 preface and settings within this.
pub(crate) const HANDSHAKE_WAIT_MAX: Duration = Duration::from_secs(10);
/// Idle connections are pinged so often.
pub(crate) const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(20);
/// A peer that does not answer a ping within this is cut off.
pub(crate) const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(10);
/// A client has as long as the longest lease for that: a program of one thread answers none while it computes.
pub(crate) const CLIENT_PING_TIMEOUT: Duration =
    Duration::from_millis(ticketrail_core::limits::LEASE_MS_MAX);
/// A connection whose other machine does not answer by TCP for so long is closed.
pub(crate) const MACHINE_SILENCE_MAX: Duration = Duration::from_secs(30);
/// The members are looked at so often, beside each change of the leader.
pub(crate) const MEMBERS_LOOK: Duration = Duration::from_millis(250);
/// How long a node is given to say who it is.
pub(crate) const HELLO_WAIT_MAX: Duration = Duration::from_secs(1);
/// How long the log may take to take a node's id in.
pub(crate) const ADMIT_WAIT_MAX: Duration = Duration::from_secs(5);
/// How long a node that comes in waits for a call that makes it a member.
pub(crate) const JOIN_WAIT_MAX: Duration = Duration::from_secs(10);
/// Pause before a node that comes in asks again.
pub(crate) const ENTER_AGAIN: Duration = Duration::from_millis(100);
/// A node that still waits to come in says so this often.
pub(crate) const ENTER_TELL: Duration = Duration::from_secs(10);
/// A node that has no business here is told of so often...
pub(crate) const STRANGER_TELL: Duration = Duration::from_secs(60);
/// ...and no more than so many of them.
pub(crate) const STRANGERS_TOLD_MAX: usize = 16;
/// How long the number of a node that comes in may take to be looked up at the address that it is known at: within [`HELLO_WAIT_MAX`].
pub(crate) const HOLDER_WAIT_MAX: Duration = Duration::from_millis(500);
/// How long a node that is to vote tries its way to the leader that asks: within [`HELLO_WAIT_MAX`].
pub(crate) const WAY_BACK_WAIT_MAX: Duration = Duration::from_millis(500);
/// A node that joins says so when it has not reached its leader for so long.
pub(crate) const JOIN_UNREACHED_TELL: Duration = Duration::from_secs(2);
/// A first member whose own address does not lead to it takes part all the same after so long: some networks have no way back.
pub(crate) const OWN_ADDRESS_WAIT_MAX: Duration = Duration::from_secs(10);
/// A node without a leader asks this often whether it still belongs to the cluster.
pub(crate) const STANDING_LOOK: Duration = Duration::from_secs(1);
/// The largest settings file. It may contain bundles of CAs.
pub(crate) const SETTINGS_MIB_MAX: u64 = 16;
/// After a restart of machines a majority waits so long for the other voters, unless `trust_disk` is set.
pub(crate) const VOTERS_WAIT_MAX: Duration = Duration::from_secs(30);
/// The file `past` is written so often while members acknowledge entries.
pub(crate) const PAST_WRITE_EVERY: Duration = Duration::from_millis(100);
/// Without a sign of a leader for so long, a node asks whether it still belongs to the cluster.
pub(crate) const LEADER_SILENCE_MAX: Duration = Duration::from_secs(2);
/// How often a watched cluster is looked at, where the client does not say.
pub(crate) const WATCH_INTERVAL_DEFAULT: Duration = Duration::from_secs(1);
/// The least that a client may say.
pub(crate) const WATCH_INTERVAL_MIN: Duration = Duration::from_millis(100);
/// Backups that one node makes at a time: each keeps what it refers to on the disk.
pub(crate) const BACKUPS_MAX: usize = 1;
/// Bytes of a backup that are sent in one frame; a body that is larger has one of its own.
pub(crate) const BACKUP_PIECE_BYTES: usize = 1 << 20;
/// A node's address.
pub(crate) const ADDRESS_BYTES_MAX: usize = 255;
/// The reported health is looked at so often.
pub(crate) const HEALTH_LOOK: Duration = Duration::from_millis(250);
/// The longest election timeout that the configuration may set.
pub(crate) const ELECTION_TIMEOUT_HARD: Duration = Duration::from_secs(10);
/// A node that hears of no quorum for so long sends its clients elsewhere. An election is over sooner, unless its timeout is
/// above two seconds.
pub(crate) const QUORUM_LOST_AFTER: Duration = Duration::from_secs(3);
/// How long a stop waits for calls and streams to end, where the configuration does not say.
pub(crate) const STOP_WAIT_DEFAULT: Duration = Duration::from_secs(10);
/// The least that the configuration may say.
pub(crate) const STOP_WAIT_MIN: Duration = Duration::from_secs(1);
/// The most that the configuration may say.
pub(crate) const STOP_WAIT_HARD: Duration = Duration::from_secs(600);
/// How long a leader that stops waits for another one to lead: an election of the others, should the
/// one that was asked not take it.
pub(crate) const HAND_OVER_MAX: Duration = Duration::from_millis(1_500);
/// How long a consume stream of a node that stops tries to give back what it has not sent.
pub(crate) const LEAVE_WAIT_MAX: Duration = Duration::from_secs(3);
/// How long a stop goes on for clients while no majority is to be heard.
pub(crate) const STOP_WITHOUT_QUORUM_MAX: Duration = Duration::from_secs(1);
/// How long a stop waits until the log knows of the connections that ended.
pub(crate) const FAREWELL_END_MAX: Duration = Duration::from_secs(1);
/// How long the last frames of a stream may take to be written.
pub(crate) const LAST_FRAMES_MAX: Duration = Duration::from_secs(10);
/// How long a failed node waits for Raft to end.
pub(crate) const ABORT_WAIT_MAX: Duration = Duration::from_millis(500);
/// What a client waits before it tries again after this node stopped.
pub(crate) const RETRY_AFTER: Duration = Duration::from_millis(100);

/// Queues with series of their own, where the configuration does not say.
pub(crate) const METRICS_QUEUES_DEFAULT: usize = 1_000;
/// The most that the configuration may allow: some 300 bytes each while an answer is written.
pub(crate) const METRICS_QUEUES_HARD: usize = 20_000;
/// Queues that were full and have a count of their own for that.
pub(crate) const FULL_QUEUES_MAX: usize = 1_000;
/// Limits of quotas that have series.
pub(crate) const QUOTAS_SHOWN_MAX: usize = 1_000;
/// Namespaces whose deduplication ids have a series.
pub(crate) const DEDUPLICATING_NAMESPACES_SHOWN_MAX: usize = 100;
/// Clients that are told of in one answer...
pub(crate) const CLIENTS_TOLD_MAX: usize = 2_000;
/// ...each with so many of its consumers.
pub(crate) const CONSUMERS_TOLD_MAX: usize = 10;
/// Queues and exchanges of which it is kept that a connection published to them...
pub(crate) const DESTINATIONS_KEPT_MAX: usize = 10;
/// ...and so many of all connections are told of in one answer.
pub(crate) const DESTINATIONS_TOLD_MAX: usize = 4_000;
/// Queues and exchanges that the log names of those that one topology deleted.
pub(crate) const DELETED_NAMED_MAX: usize = 100;
/// Queues that are looked at before the state is let go of.
pub(crate) const QUEUES_PER_HOLD: usize = 500;
/// Text of an answer that is sent at a time.
pub(crate) const SCRAPE_PIECE_BYTES: usize = 64 << 10;
/// Such pieces that wait for who asked.
pub(crate) const SCRAPE_PIECES_MAX: usize = 2;
/// An answer must begin within this, the one before it included.
pub(crate) const SCRAPE_WAIT_MAX: Duration = Duration::from_secs(10);
/// A piece that nobody takes for so long is the last.
pub(crate) const SCRAPE_READ_MAX: Duration = Duration::from_secs(10);
/// Connections of the metrics listener.
pub(crate) const SCRAPERS_MAX: usize = 64;
/// One of them must say what it wants within this.
pub(crate) const SCRAPER_WAIT_MAX: Duration = Duration::from_secs(60);
/// A request's line and headers together.
pub(crate) const SCRAPER_BUFFER_BYTES: usize = 16 << 10;

/// HTTP/2 window of a client's stream: what it may send before anything of it is read. Only publish and
/// consume streams are ever left unread, so their number bounds what is.
pub(crate) const STREAM_WINDOW_BYTES: u32 = 256 << 10;
/// HTTP/2 window of a client's connection: above those of all its streams together, so that streams that
/// wait for their share hold nothing else up, such as settles.
pub(crate) const CONNECTION_WINDOW_BYTES: u32 = CONNECTION_STREAMS_MAX * STREAM_WINDOW_BYTES;
/// The windows of all publish streams may take one of so many parts of the memory, and so may those of
/// all consume streams.
pub(crate) const WINDOWS_PART: u64 = 8;
/// HTTP/2 window of a stream between nodes.
pub(crate) const PEER_STREAM_WINDOW_BYTES: u32 = 1 << 20;
/// HTTP/2 window of a connection between nodes.
pub(crate) const PEER_CONNECTION_WINDOW_BYTES: u32 = 4 << 20;
/// Connections of clients, where the configuration does not say.
pub(crate) const CONNECTIONS_DEFAULT: usize = 16_384;
/// Connections of other nodes: a few each.
pub(crate) const PEER_CONNECTIONS_MAX: usize = 1_024;
/// Connections too many that are told so at a time; others are just closed.
pub(crate) const TURNED_AWAY_MAX: usize = 64;
/// How long such a connection may take to read why.
pub(crate) const TURN_AWAY_WAIT_MAX: Duration = Duration::from_millis(500);
/// Memory at which publishes are refused, in percent of the machine's, where the configuration does
/// not say.
pub(crate) const MEMORY_PERCENT_DEFAULT: u64 = 60;
/// The least that the configuration may allow: what a node takes anyhow.
pub(crate) const MEMORY_BYTES_MIN: u64 = 256 << 20;
/// The lowest fixed rate for backlogs, in bytes a second.
pub(crate) const BACKLOG_RATE_MIN: u64 = 1 << 20;
/// Memory and disk are measured so often.
pub(crate) const MEASURE_EVERY: Duration = Duration::from_millis(250);
/// The files of the data folder are looked at so often.
pub(crate) const DATA_FOLDER_LOOK_EVERY: Duration = Duration::from_secs(5);
/// An export of spans may take so long.
#[cfg(feature = "otlp")]
pub(crate) const SPANS_EXPORT_MAX: Duration = Duration::from_secs(5);
/// The last spans have so long when the node stops.
#[cfg(feature = "otlp")]
pub(crate) const SPANS_LAST_EXPORT_MAX: Duration = Duration::from_secs(1);
/// Deliveries of a stream whose settlement is told to a collector; beyond, that of the oldest is not.
#[cfg(feature = "otlp")]
pub(crate) const SPANS_UNSETTLED_MAX: usize = 10_000;
/// Files that a node opens beside its connections.
pub(crate) const FILES_BESIDE: u64 = 1_024;
/// Of the files that the process may open, one in so many is kept from clients...
pub(crate) const FILES_KEPT_PART: usize = 8;
/// ...but at least so many...
pub(crate) const FILES_KEPT_MIN: usize = 16;
/// ...and at most so many. Half of them are enough to open a checkpoint anew.
pub(crate) const FILES_KEPT_MAX: usize = 256;
/// So many connections of peers are let in while there is any file.
pub(crate) const PEERS_ALWAYS: u64 = 32;
/// The same of the metrics listener.
pub(crate) const SCRAPERS_ALWAYS: u64 = 3;
/// Connections that are told at a time that there are too few files.
pub(crate) const TURNED_AWAY_FOR_FILES_MAX: usize = 2;
/// Bytes of lines that wait for a standard error that blocks.
pub(crate) const LINES_WAITING_BYTES_MAX: usize = 1 << 20;
/// A standard error that refused a line is tried again so often.
pub(crate) const LINES_AGAIN_AFTER: Duration = Duration::from_secs(1);
/// A process that ends waits so long for its lines to be taken, and as long again for the last ones alone...
pub(crate) const LINES_END_WAIT_MAX: Duration = Duration::from_secs(1);
/// ...which are so many.
pub(crate) const LAST_LINES: usize = 2;
/// Pause after a connection that could not be accepted.
pub(crate) const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// Streams of one client connection.
pub(crate) const CONNECTION_STREAMS_MAX: u32 = 1_024;
/// Names and values of a request's metadata together.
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
/// A peer that is away for longer is no restart.
pub(crate) const AWAY_WARN: Duration = Duration::from_secs(10);
/// A peer may close connections without an answer for so long before the log tells of it.
pub(crate) const PEER_UNANSWERED_MAX: Duration = Duration::from_secs(3);
/// A silent peer is pinged so often, and cut off when it does not answer within this.
pub(crate) const PEER_KEEPALIVE: Duration = Duration::from_secs(5);
/// A connection to a peer must stand within this.
pub(crate) const PEER_CONNECT_WAIT_MAX: Duration = Duration::from_secs(1);
/// A leader whose connection ended is dialled so often before it is taken for alive.
pub(crate) const GONE_TRIES: u32 = 3;
/// Pause between two such tries.
pub(crate) const GONE_PAUSE: Duration = Duration::from_millis(10);
/// How long the answer to one may take: the longest round trip that nodes can have.
pub(crate) const GONE_WAIT_MAX: Duration = ticketrail_raft::HEARTBEAT_MAX;
/// A leader must have taken forwarded commands within this.
pub(crate) const FORWARD_WAIT_MAX: Duration = Duration::from_secs(2);

/// The files of certificates are read so often.
pub(crate) const CERTIFICATES_LOOK: Duration = Duration::from_secs(1);
/// The log warns so long before a certificate expires.
pub(crate) const EXPIRY_WARN: Duration = Duration::from_secs(30 * 24 * 3_600);
/// It does that so often.
pub(crate) const EXPIRY_TELL: Duration = Duration::from_secs(6 * 3_600);
/// It tells of failed handshakes at most so often.
pub(crate) const HANDSHAKE_FAILURE_TELL: Duration = Duration::from_secs(10);
/// The state is looked at so often for a new TLS policy.
pub(crate) const POLICY_LOOK: Duration = Duration::from_millis(250);
/// How long the leader may take to confirm that a policy is the newest.
pub(crate) const POLICY_READ_WAIT_MAX: Duration = Duration::from_secs(2);
/// A peer that is reached without TLS is tried with it so often.
pub(crate) const TLS_TRY_AGAIN: Duration = Duration::from_secs(5);
/// How long a node may take to try TLS with all others: more than [`PEER_CONNECT_WAIT_MAX`].
pub(crate) const CHECK_TLS_WAIT_MAX: Duration = Duration::from_secs(3);
/// Trusted CAs in one answer.
pub(crate) const CAS_TOLD_MAX: usize = 16;
/// Programs that call without TLS, in one answer.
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
