//! The bounds of this crate.

use std::time::Duration;

/// The tokens of a connection, and the size of one.
pub(crate) const CBS_TOKENS_MAX: usize = 1_000;
pub(crate) const CBS_TOKEN_BYTES_MAX: usize = 16 << 10;
/// How often links are checked for an expired token.
pub(crate) const TOKEN_CHECK_EVERY: Duration = Duration::from_secs(1);
/// The memory of a request, beside its bytes.
pub(crate) const WORK_OVERHEAD_BYTES: usize = 512;
/// The requests to `$management` that a connection serves at a time. Each answer may be large.
pub(crate) const OPERATIONS_MAX: usize = 4;
/// The messages of one peek, and of one request for deferred ones.
pub(crate) const ASKED_MESSAGES_MAX: usize = 250;
/// How long a call may take.
pub(crate) const CALL_MAX: Duration = Duration::from_secs(30);
/// How long a receiver waits for a session, unless it asks for less.
pub(crate) const SESSION_WAIT_MAX: Duration = Duration::from_secs(300);
/// The head and the body of a request to the administration API.
pub(crate) const ADMIN_HEAD_BYTES_MAX: usize = 32 << 10;
pub(crate) const ADMIN_BODY_BYTES_MAX: usize = 128 << 10;
/// The entities of one page of a list.
pub(crate) const LISTED_ENTITIES_MAX: usize = 100;
/// The messages of a batch, as on Service Bus.
pub(crate) const BATCH_PARTS_MAX: usize = 4_500;
/// Locked messages of this size are written even if the node's output is full, since their locks run meanwhile.
pub(crate) const SMALL_BATCH_BYTES_MAX: usize = 64 << 10;
