//! The bounds of this crate.

use std::time::Duration;

/// The longest inline command, as in Redis.
pub(crate) const LINE_BYTES_MAX: usize = 64 << 10;
/// The longest argument that Redis takes. A longer one is a mistake, and not a request that is too large only here.
pub(crate) const BULK_BYTES_MAX: usize = 512 << 20;
/// The arguments of a request. There is room beyond `ELEMENTS_MAX`, so that a push that is somewhat too long keeps its connection.
pub(crate) const ARGUMENTS_MAX: usize = 32_768;
/// The memory of a request and of each argument, beside their bytes.
pub(crate) const REQUEST_OVERHEAD_BYTES: usize = 256;
pub(crate) const ARGUMENT_OVERHEAD_BYTES: usize = 32;
/// The longest pattern of `KEYS` and `SCAN`. It bounds the time that matching a name takes.
pub(crate) const PATTERN_BYTES_MAX: usize = 1 << 10;
/// How much of a client's text an error repeats, as in Redis.
pub(crate) const QUOTED_BYTES_MAX: usize = 128;
/// The longest name of a client or its library.
pub(crate) const LABEL_BYTES_MAX: usize = 1 << 10;
/// The names in one `COMMAND INFO`.
pub(crate) const COMMANDS_ASKED_MAX: usize = 500;
/// The databases, as in Redis by default.
pub(crate) const DATABASES: u8 = 16;

/// The elements or entries that one command takes, claims or removes at a time.
pub(crate) const ELEMENTS_MAX: u32 = 10_000;
/// Of how many lists a connection counts as a worker because it has moved elements there.
pub(crate) const MOVE_TARGETS_MAX: usize = 16;
/// The commands of a transaction, and their memory beside that of the largest request.
pub(crate) const TRANSACTION_COMMANDS_MAX: usize = 10_000;
pub(crate) const TRANSACTION_OVERHEAD_BYTES: usize = 8 << 20;
/// The names that one call of the broker lists.
pub(crate) const SCANNED_NAMES_MAX: usize = 1_000;

/// The bytes of a connection's requests that may wait for their turn. As many may be with the broker.
pub(crate) const BACKLOG_BYTES_MAX: usize = 1 << 20;
/// A request is read beyond this size only with a reservation.
pub(crate) const FREE_COMMAND_BYTES_MAX: usize = 128 << 10;
/// Replies pause while this much waits to be written.
pub(crate) const OUTPUT_BYTES_MAX: usize = 64 << 10;
/// The replies that may wait for a client that is still writing its pipeline.
pub(crate) const UNREAD_BYTES_MAX: usize = 16 << 20;

/// How long a command waits for a leader or for capacity before it gets `LOADING`.
pub(crate) const CALL_WAIT_MAX: Duration = Duration::from_secs(5);
/// A node that stands still for so long has stalled, and a command that waits so long is late. The node looks for stalls this often.
pub(crate) const STALL_MIN: Duration = Duration::from_millis(300);
pub(crate) const PULSE_EVERY: Duration = Duration::from_millis(100);
/// How long a node may need after a stall to see which clients have left.
pub(crate) const AFTER_STALL: Duration = Duration::from_secs(2);

const _: () = {
    assert!(2 * ELEMENTS_MAX as usize <= ARGUMENTS_MAX);
    assert!(LINE_BYTES_MAX <= FREE_COMMAND_BYTES_MAX);
};
