//! The bounds of this crate.

/// How deep the values of a frame may be nested. Bodies are not read.
pub(crate) const AMQP1_NESTING_MAX: usize = 32;
/// The values of a frame, or of a message without its body. One byte can claim billions of them.
pub(crate) const AMQP1_VALUES_MAX: usize = 20_000;
/// The sessions and the links of a connection.
pub(crate) const AMQP1_SESSIONS_MAX: u16 = 4_096;
pub(crate) const AMQP1_LINKS_MAX: usize = 10_000;
/// The name of a link, and an address.
pub(crate) const LINK_NAME_BYTES_MAX: usize = 1 << 10;
/// The largest frame, unless a client wants smaller ones. It may not ask for less than the protocol's minimum.
pub(crate) const FRAME_BYTES: usize = 64 << 10;
pub(crate) const FRAME_BYTES_MIN: usize = 512;
/// The credit of a client's sender. The node's memory is bounded by reading no further.
pub(crate) const SENDER_CREDIT: u32 = 1_000;
/// The frames of a connection that may wait for the windows of their sessions, beside one batch of deliveries.
pub(crate) const UNSENT_BYTES_MAX: usize = 64 << 20;
/// The links of one disposition whose outcome has an error or annotations.
pub(crate) const SETTLED_LINKS_MAX: usize = 16;
/// The settlements that all open transactions of a connection remember.
pub(crate) const RECORDED_SETTLEMENTS_MAX: usize = 100_000;
