//! The bounds of this crate.

use std::time::Duration;

/// The smallest frame size that peers may agree on, and the size that applies before they have agreed.
pub(crate) const FRAME_BYTES_MIN: u32 = 4_096;
/// The frame size that a node offers, as RabbitMQ does.
pub(crate) const FRAME_BYTES_MAX: u32 = 128 << 10;
/// How deeply tables and arrays may be nested. It bounds the stack that checking them takes.
pub(crate) const NESTING_MAX: usize = 64;
/// The longest key of a Kafka record that becomes a header. Clients refuse properties that exceed a frame.
pub(crate) const RECORD_KEY_BYTES_MAX: usize = 1 << 10;

/// The channels of a connection, and the heartbeat in seconds, that a node offers, as RabbitMQ does.
pub(crate) const CHANNELS_MAX: u16 = 2_047;
pub(crate) const HEARTBEAT_SECONDS: u16 = 60;

/// How long a client may take for each step of opening a connection.
pub(crate) const HANDSHAKE_WAIT_MAX: Duration = Duration::from_secs(10);
/// Where heartbeats are enforced, a connection ends after more than this many halves of its heartbeat without a byte, as in RabbitMQ.
pub(crate) const SILENT_HALVES_MAX: u32 = 4;
/// How long a login waits for a busy node. It ends before clients give up, so that they show the cause.
pub(crate) const LOGIN_WAIT_MAX: Duration = Duration::from_secs(3);
/// How long a request waits for a leader or for capacity.
pub(crate) const CALL_WAIT_MAX: Duration = Duration::from_secs(30);
/// How often a channel that waits for a quota looks for room, and how often it tries again even without seeing any.
pub(crate) const QUOTA_LOOK_EVERY: Duration = Duration::from_millis(20);
pub(crate) const QUOTA_RETRY_EVERY: Duration = Duration::from_secs(1);
/// A channel frees its publisher once it has published nothing between two looks.
pub(crate) const PUBLISHER_LOOK_EVERY: Duration = Duration::from_secs(3);

/// The bytes of a connection's requests that may wait for their channels, unless publishes are blocked.
pub(crate) const BACKLOG_BYTES_MAX: usize = 512 << 10;
/// The memory of a decoded request, beside its bytes.
pub(crate) const REQUEST_OVERHEAD_BYTES: usize = 1 << 10;
/// Deliveries pause while this much waits to be written.
pub(crate) const DELIVERY_BYTES_MAX: usize = 64 << 10;
/// Reading pauses while this much waits to be written, beside one body. Deliveries alone stay below it, so a client that is busy
/// writing is never stuck.
pub(crate) const OUTPUT_BYTES_MAX: usize = 5 << 20;

/// The prefetch of a consumer that sends no acks.
pub(crate) const NO_ACK_PREFETCH: u32 = 1_000;
/// How many queues a channel keeps a session for between calls of `basic.get`.
pub(crate) const IDLE_GETTERS_MAX: usize = 16;
/// How often a channel's prefetch is divided anew among its consumers.
pub(crate) const PREFETCH_SHARING_EVERY: Duration = Duration::from_millis(25);
/// After this many requeues of redelivered messages in a second, a channel's requeues are delayed: each round is written to the log.
pub(crate) const REQUEUES_PER_SECOND: u32 = 100;
pub(crate) const REQUEUE_DELAY: Duration = Duration::from_millis(10);
/// The longest that a message which is requeued again and again lets the other messages of a quorum queue pass.
pub(crate) const REQUEUE_DELAY_MAX: Duration = Duration::from_secs(10);

const _: () = assert!(FRAME_BYTES_MIN <= FRAME_BYTES_MAX);
