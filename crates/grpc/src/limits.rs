//! The limits of gRPC calls and streams, and the constraints between them.

use std::time::Duration;

use ticketrail_broker::limits as broker;

pub(crate) use ticketrail_gateway::limits::{
    BACKUP_PIECE_BYTES, CALL_TIME_MAX, DEADLINE_DEFAULT, KEEPALIVE_INTERVAL, LAST_FRAMES_MAX,
    METADATA_BYTES_MAX, RETRY_AFTER, SLOW_READER_MAX, STREAM_WINDOW_BYTES, request_bytes_max,
};

/// The size at which a page of users ends.
pub(crate) const USERS_PAGE_BYTES: usize = 1 << 20;

/// Maximum holders of a queue's messages that are reported; those with the most messages are chosen.
pub(crate) const HOLDERS_MAX: usize = 1_000;

/// Bytes of an answer passed to HTTP/2 at a time: the initial window of clients.
pub(crate) const ANSWER_PIECE_BYTES: usize = 64 << 10;
/// The most frames that a stream buffers for a slow client, beyond HTTP/2's own buffer. No more input is read until some are written.
pub(crate) const FRAMES_WAITING_MAX: usize = 4;
/// Maximum confirms that are sent together when several are available.
pub(crate) const CONFIRMS_TOGETHER_MAX: usize = 64;

/// Time taken off a client's deadline, so that our answer still reaches it.
pub(crate) const DEADLINE_MARGIN: Duration = Duration::from_millis(5);
/// How long a client may take to send the first frame of a stream.
pub(crate) const OPEN_WAIT_MAX: Duration = Duration::from_secs(10);
/// A client's ping timeout equals the longest lease: a single-threaded program answers no ping while it computes.
pub(crate) const CLIENT_PING_TIMEOUT: Duration =
    Duration::from_millis(ticketrail_core::limits::LEASE_MS_MAX);
/// The default interval at which a watched cluster is checked.
pub(crate) const WATCH_INTERVAL_DEFAULT: Duration = Duration::from_secs(1);
/// The shortest watch interval that a client may request.
pub(crate) const WATCH_INTERVAL_MIN: Duration = Duration::from_millis(100);

/// The HTTP/2 window of a connection covers the windows of all its streams. So streams that wait for budget cannot block other calls, such
/// as settlements.
pub(crate) const CONNECTION_WINDOW_BYTES: u32 = CONNECTION_STREAMS_MAX * STREAM_WINDOW_BYTES;
/// The largest frame of HTTP/2 that a client may send. With the default of 16 KiB, both sides make a system call for each 16 KiB.
pub(crate) const FRAME_BYTES_MAX: u32 = 128 << 10;
/// Largest answer that is encoded.
pub(crate) const ENCODED_BYTES_MAX: usize = 64 << 20;
/// Maximum streams on one client connection.
pub(crate) const CONNECTION_STREAMS_MAX: u32 = 1_024;
/// The minimum bytes that a client sends on connecting: the HTTP/2 preface and an empty SETTINGS frame.
pub(crate) const GREETING_BYTES: usize = 24 + 9;

const _: () = {
    assert!(2 * BACKUP_PIECE_BYTES < ENCODED_BYTES_MAX);
    assert!(broker::RECEIVE_WAIT_MAX.as_secs() < DEADLINE_DEFAULT.as_secs());
    assert!(broker::STATUS_WAIT_MAX.as_secs() < DEADLINE_DEFAULT.as_secs());
    assert!(CONNECTION_WINDOW_BYTES / STREAM_WINDOW_BYTES == CONNECTION_STREAMS_MAX);
    assert!(CONNECTION_WINDOW_BYTES <= i32::MAX as u32);
};
