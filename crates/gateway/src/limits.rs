//! The limits of this crate and those that the protocols and the server share, and the constraints between them.

use std::time::Duration;

use ticketrail_broker::limits as broker;

/// How long another node is given to report its consumers or its connections.
pub(crate) const REPORT_WAIT_MAX: Duration = Duration::from_millis(500);
/// The size of one node's report of its connections.
pub(crate) const CONNECTION_REPORT_BYTES_MAX: usize = 16 << 20;

/// How long a node that serves a protocol is not asked again.
pub(crate) const PORT_FINDING_FRESH: Duration = Duration::from_secs(1);
/// The same for a node that does not.
pub(crate) const PORT_ASK_PAUSE: Duration = Duration::from_millis(100);
/// How long a client waits for a node's answer, if an earlier one can take its place.
pub(crate) const PORT_ANSWER_WAIT: Duration = Duration::from_millis(200);
/// The age up to which an earlier answer can do so.
pub(crate) const PORT_FINDING_USABLE: Duration = Duration::from_millis(2_500);
/// How long a node may be silent or without a majority before clients are no longer sent to it.
pub(crate) const PORT_SILENCE_MAX: Duration = Duration::from_millis(1_500);
/// How long a client's arrival is remembered.
pub(crate) const ARRIVAL_MEMORY: Duration = Duration::from_secs(600);
/// Maximum arrivals that are remembered.
pub(crate) const ARRIVAL_SLOTS: u64 = 16_384;

/// Maximum connections to the admin socket. Further ones wait.
pub(crate) const ADMIN_CONNECTIONS_MAX: usize = 32;
/// Maximum characters kept of a client's user agent.
pub const PROGRAM_CHARS_MAX: usize = 100;

/// How long a client may leave data unread before it is cut off. A consumer gets the length of its lease, if that is longer.
pub const SLOW_READER_MAX: Duration = Duration::from_secs(60);
/// How long a client may make no progress while the memory that it holds is short, and how often that is checked.
pub(crate) const STALL_MAX: Duration = Duration::from_secs(3);
pub(crate) const STALL_LOOK: Duration = Duration::from_secs(1);
/// Fewer bytes are no progress, or a trickle would keep memory for days.
pub(crate) const PROGRESS_BYTES_MIN: usize = 16 << 10;
/// The sizes of a connection's reads. They grow while the client fills them.
pub(crate) const READ_BYTES_MIN: usize = 4 << 10;
pub(crate) const READ_BYTES_MAX: usize = 128 << 10;
/// A write buffer of this size is given up once it is written. A quarter of it is enough if the client reads slowly.
pub(crate) const WRITE_BUFFER_BYTES_MAX: usize = 256 << 10;
/// The parts of the output that one write takes.
pub(crate) const PARTS_PER_WRITE: usize = 128;
/// Before a connection is closed, its input is discarded until the client pauses for so long.
pub(crate) const GOODBYE_PAUSE: Duration = Duration::from_millis(500);
/// How long the whole goodbye may take.
pub const GOODBYE_WAIT_MAX: Duration = Duration::from_secs(2);
/// How long a connection stays open after its certificate or its login was refused, so that the error can be sent.
pub(crate) const REFUSAL_TIME: Duration = Duration::from_secs(1);
/// How long a client of HTTP may take to read more of an answer, or to send the head of its next request. It is above the minute for which load
/// balancers keep an idle connection, so that they close it first.
pub(crate) const HTTP_QUIET_MAX: Duration = Duration::from_secs(65);
/// This much of a request's body is read before it counts against a budget.
pub(crate) const HTTP_BODY_BYTES_FREE: usize = 16 << 10;
/// A refused body up to this size is read and dropped, so that its client gets to read the error.
pub(crate) const HTTP_BODY_BYTES_SKIPPED_MAX: u64 = 64 << 20;
/// The time for sending a body.
pub const HTTP_BODY_WAIT_MAX: Duration = Duration::from_secs(30);

/// How long a request waits for the end of a session that is in its way and may be dead, and how often it looks.
pub(crate) const DEAD_OWNER_WAIT_MAX: Duration = Duration::from_secs(5);
pub(crate) const OWNER_LOOK_EVERY: Duration = Duration::from_millis(50);
/// Deadline of a call whose client did not set one.
pub const DEADLINE_DEFAULT: Duration = Duration::from_secs(30);
/// The time after which an unanswered call is cut off, whatever it waits for: the backstop for a
/// request that never arrives completely.
pub const CALL_TIME_MAX: Duration = Duration::from_secs(60);
/// Timeout for a connection's TLS handshake and greeting.
pub(crate) const HANDSHAKE_WAIT_MAX: Duration = Duration::from_secs(10);
/// How often idle connections are pinged.
pub const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(20);
/// How long the remote machine may be silent at the TCP level before its connection is closed.
pub(crate) const MACHINE_SILENCE_MAX: Duration = Duration::from_secs(30);
/// How often a node that does not belong to this cluster is logged.
pub const STRANGER_TELL: Duration = Duration::from_secs(60);
/// Maximum nodes of other clusters, or causes of untrusted certificates, that are logged.
pub(crate) const STRANGERS_TOLD_MAX: usize = 16;
/// Maximum backups that one node sends at a time. A running backup keeps its data from being deleted.
pub(crate) const BACKUPS_MAX: usize = 1;
/// Bytes of a backup that are sent in one frame; a body that is larger has one of its own.
pub const BACKUP_PIECE_BYTES: usize = 1 << 20;
/// Maximum length of a node's address.
pub(crate) const ADDRESS_BYTES_MAX: usize = 255;
/// How often the reported health is checked.
pub(crate) const HEALTH_LOOK: Duration = Duration::from_millis(250);
/// How long a node goes without a quorum before it sends its clients elsewhere. An election ends sooner, unless its timeout is
/// above two seconds.
pub(crate) const QUORUM_LOST_AFTER: Duration = Duration::from_secs(3);
/// How long a stopping node keeps serving clients while it has no quorum.
pub(crate) const STOP_WITHOUT_QUORUM_MAX: Duration = Duration::from_secs(1);
/// How long the last frames of a stream may take to be written.
pub const LAST_FRAMES_MAX: Duration = Duration::from_secs(10);
/// How long a client waits before it retries after this node stopped.
pub const RETRY_AFTER: Duration = Duration::from_millis(100);

/// The most that a client may send before its first use of a namespace, if it is to be relayed to another shard.
pub(crate) const REPLAY_BYTES_MAX: usize = 2 << 20;
/// That much of it is kept even while the node's input buffers are full.
pub(crate) const REPLAY_BYTES_FREE: usize = 16 << 10;
/// How long one node of another shard may take to accept a tunnel.
pub(crate) const TUNNEL_WAIT_MAX: Duration = Duration::from_secs(2);
/// How many tunnels to one node may be opening at a time. Until they are accepted, they use up its connections for other nodes.
pub(crate) const TUNNELS_OPENING_MAX: usize = 16;
/// The interval of pings in a tunnel for gRPC, and the time for their answer. The relay answers the client's own pings.
pub(crate) const TUNNEL_PING_EVERY: Duration = Duration::from_secs(3);
/// What a relay buffers of one answer of gRPC, and of all answers to one connection.
pub(crate) const TUNNEL_WINDOWS_BYTES: (u32, u32) = (256 << 10, 16 << 20);

/// Maximum clients reported in one answer.
pub(crate) const CLIENTS_TOLD_MAX: usize = 2_000;
/// The consumers of each client that are always reported.
pub(crate) const CONSUMERS_TOLD_MIN: usize = 10;
/// Maximum further consumers reported in one answer, over all connections.
pub(crate) const FURTHER_CONSUMERS_TOLD_MAX: usize = 10_000;
/// Maximum destinations reported in one answer, over all connections.
pub(crate) const DESTINATIONS_TOLD_MAX: usize = 4_000;

/// The flow-control window of a stream: the bytes that a client may send before the node reads any. The caps on publish and consume
/// streams bound their unread bytes. Those of a unary call that waits for memory count as input.
pub const STREAM_WINDOW_BYTES: u32 = 256 << 10;
/// Default interval between two log lines with the same message.
pub(crate) const LOG_AGAIN_AFTER: Duration = Duration::from_secs(10);
/// After this many different notices, the log gets none for a while.
pub(crate) const NOTICES_MAX: usize = 1_000;
pub(crate) const NOTICES_PAUSE: Duration = Duration::from_secs(3_600);
/// Maximum excess connections that are sent a refusal at a time; others are just closed.
pub(crate) const TURNED_AWAY_MAX: usize = 64;
/// How long a refused connection may take to read the reason.
pub(crate) const TURN_AWAY_WAIT_MAX: Duration = Duration::from_millis(500);
/// The open-file limit divided by this number is the reserve that clients cannot use.
pub(crate) const FILES_KEPT_PART: usize = 8;
/// The minimum reserve of open files.
pub(crate) const FILES_KEPT_MIN: usize = 16;
/// The maximum reserve of open files. Half of it is enough to reopen a checkpoint.
pub(crate) const FILES_KEPT_MAX: usize = 256;
/// This many peer connections may use the reserve of open files: they are accepted as long as any file descriptor is free.
pub(crate) const PEERS_ALWAYS: u64 = 32;
/// This many metrics connections may use the reserve of open files: they are accepted as long as any file descriptor is free.
pub(crate) const SCRAPERS_ALWAYS: u64 = 3;
/// Maximum connections at a time that are sent a refusal for lack of open files.
pub(crate) const TURNED_AWAY_FOR_FILES_MAX: usize = 2;
/// Pause after a connection that could not be accepted.
pub(crate) const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// Maximum total size of the names and values in a request's metadata.
pub const METADATA_BYTES_MAX: u32 = 16 << 10;
/// Space in a request beside its messages' bytes: field tags, lengths, names.
pub(crate) const REQUEST_OVERHEAD_BYTES: usize = 1 << 20;

/// Minimum interval between log lines about failed handshakes.
pub(crate) const HANDSHAKE_FAILURE_TELL: Duration = Duration::from_secs(10);
/// Maximum programs calling without TLS that are reported in one answer.
pub(crate) const PLAIN_CLIENTS_TOLD_MAX: usize = 1_000;

/// The largest request that is decoded. It exceeds the limits of batches and bodies, so that a request that breaks one of them gets an
/// error that names the limit.
#[must_use]
pub const fn request_bytes_max(batch_bytes: usize, body_bytes: usize) -> usize {
    batch_bytes + body_bytes + REQUEST_OVERHEAD_BYTES
}

const _: () = {
    assert!(broker::HEADERS_BYTES_MAX <= REQUEST_OVERHEAD_BYTES);
    assert!(DEADLINE_DEFAULT.as_secs() < CALL_TIME_MAX.as_secs());
    assert!(CALL_TIME_MAX.as_secs() < HTTP_QUIET_MAX.as_secs());
};
