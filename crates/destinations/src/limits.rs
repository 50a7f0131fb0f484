//! The bounds of this crate.

use std::time::Duration;

/// The longest id of a client, a subscription or a transaction.
pub(crate) const CHOSEN_ID_BYTES_MAX: usize = 1 << 10;
/// The parts of a destination such as `a,b`.
pub(crate) const COMPOSITE_MAX: usize = 100;
/// The open transactions of a connection. JMS has one for each session.
pub(crate) const OPEN_TRANSACTIONS_MAX: usize = 10_000;

/// The bytes of a connection's requests that may wait for their turn.
pub(crate) const BACKLOG_BYTES_MAX: usize = 1 << 20;
/// A frame is read beyond this size only after a login, and with a reservation.
pub(crate) const FREE_FRAME_BYTES_MAX: usize = 128 << 10;
/// The memory of a request and of each property, beside their bytes.
pub(crate) const REQUEST_OVERHEAD_BYTES: usize = 512;
pub(crate) const PROPERTY_OVERHEAD_BYTES: usize = 96;
/// Deliveries pause while this much waits to be written.
pub(crate) const DELIVERY_BYTES_MAX: usize = 64 << 10;
/// Requests pause while this much waits to be written, beside one body. Deliveries alone stay below it, so a client that is busy writing is
/// never stuck.
pub(crate) const OUTPUT_BYTES_MAX: usize = 5 << 20;
/// The messages that a browser reads at a time.
pub(crate) const BROWSED_MAX: u32 = 100;

/// The temporary destinations of others that a client is told of at a time, and how often they are checked for their end.
pub(crate) const ANNOUNCED_MAX: usize = 10_000;
pub(crate) const ANNOUNCED_LOOK_EVERY: Duration = Duration::from_secs(1);

/// How long a request waits for a leader.
pub(crate) const CALL_WAIT_MAX: Duration = Duration::from_secs(30);
/// How long a login or a send waits for a busy node, if its client hears the refusal.
pub(crate) const BUSY_WAIT_MAX: Duration = Duration::from_secs(3);
/// The first and the longest pause of a send that waits for room. Each try is written to the log.
pub(crate) const ROOM_PAUSES: (Duration, Duration) =
    (Duration::from_millis(20), Duration::from_secs(1));
/// How long a client may be silent until its protocol has agreed on heartbeats.
pub(crate) const FIRST_SILENCE_MAX: Duration = Duration::from_secs(30);
/// The output at which no more frames are read. A codec answers some of them by itself.
pub(crate) const UNREAD_BYTES_MAX: usize = 32 << 20;
