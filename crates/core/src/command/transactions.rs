//! The command that settles and publishes atomically.

use alloc::string::String;

use crate::command::{Publish, PublishRequest, Settle};

/// Settles leases and stores messages atomically. Everything is checked before anything changes, in this order:
///
/// 1. `InvalidField`, for these fields: `transaction` before version 3; `settle.session` if it is set, except from version 5 on
///    without settlements; `settle.ranges` if there are more than
///    [`crate::data::limits::TRANSACTION_SETTLEMENTS_MAX`], if the transaction is empty, if a range is out of bounds, is an extension or has
///    a count other than 1, or if a message appears twice; `publish` if it breaks the rules documented on that field. If there are
///    messages, the field checks of a [`Publish`] follow.
/// 2. `NamespaceNotFound`.
/// 3. A remembered `request` gets the original `Transacted`, marked `duplicate`, or `RequestReused` if the digest differs. A new one fails
///    with `TooMany` `requests` if [`crate::data::limits::TRANSACTIONS_MAX`] are already remembered.
/// 4. `SessionNotFound` unless `settle.session`, if it is set, is attached with `settle.owner` and connected. `InvalidField` for
///    `settle.ranges` if a range names a queue of another namespace.
/// 5. Each settlement, as if the valid ones before it were applied. A settlement of a current lease is valid. A late ack or reject is valid if
///    its lease was the message's last, is not remembered as settled, and a [`Settle`] would count it. For a parked message only a late ack
///    is valid, and only if the message was not rejected. A nack or release is valid and does nothing if an earlier settlement of the same key
///    in this transaction ended its lease. Any other settlement is refused, with the status that an extension would get.
/// 6. The messages, as in an atomic [`Publish`]. Capacity, keys and until-done ids are checked against the state after the valid settlements,
///    with two exceptions. Only messages that were already ready, and that no valid settlement names, count as ready. Keys that a queue gains
///    from the settlements' dead letters are not counted.
///
/// If step 5 or 6 finds problems, the answer is `TransactionRefused`, which lists them all, and the request is not remembered. Otherwise the
/// settlements are applied as in a `Settle`, then the messages are stored, and only then do queues deliver. Answer: `Transacted`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transact {
    /// Namespace of all queues and exchanges.
    pub namespace: String,
    /// An idempotency key, remembered for [`crate::data::limits::TRANSACTION_MEMORY_MS`] of lease time, separately from those of publishes.
    /// Its expiry does not trigger a log entry. As with a publish's key, it does not apply in a namespace created at a later wall time.
    pub request: Option<PublishRequest>,
    /// The settlements, possibly none. Each range must cover exactly one lease. `session` makes the publish depend on that session.
    pub settle: Settle,
    /// The messages. This publish must be atomic, in the same namespace, and without `producer`, `request` or `takes`. If it has no runs, it must
    /// have no keys or deduplication ids either. Its bodies are located in the log as for a `Publish` at this command's position.
    pub publish: Publish,
}
