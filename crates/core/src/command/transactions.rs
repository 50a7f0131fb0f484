//! The command that settles and publishes at once.

use alloc::string::String;

use crate::command::{Publish, PublishRequest, Settle};

/// Settles leases and stores messages, all or nothing. All is judged before anything changes, in this order:
///
/// 1. `InvalidField`: `transaction` before version 3; `settle.session` if there is one; `settle.ranges` for more than
///    [`crate::data::limits::TRANSACTION_SETTLEMENTS_MAX`], for none beside no runs, for one whose count is not 1, that is out of bounds or an
///    extension, and for a message that is named twice; `publish` unless it is as told below; then, if it has runs, what a [`Publish`] checks.
/// 2. `NamespaceNotFound`.
/// 3. A `request` that is known: `Transacted` with the first answer and `duplicate`, or `RequestReused` for another digest. One that is not,
///    while [`crate::data::limits::TRANSACTIONS_MAX`] are known: `TooMany` `requests`.
/// 4. `InvalidField` `settle.ranges` if one names a queue of another namespace.
/// 5. Each settlement, as if the valid ones before it were done. A settlement of a current lease is valid. A late ack or reject is valid if
///    its lease was the message's last, is not remembered as settled, and a [`Settle`] would count it. For a parked message only a late ack
///    is valid, and only if the message was not rejected. A nack or release is valid and does nothing if an earlier settlement of its key
///    in this transaction recalled its lease. Any other settlement is refused, with the status that an extension would get.
/// 6. The messages, as in an atomic [`Publish`]. Capacity, keys and until-done ids are taken as the valid settlements will leave them, with
///    two exceptions. Only messages that were ready before, and that no valid settlement names, count as ready. The keys that dead letters
///    of the settlements bring to a queue are not counted.
///
/// If anything is wrong in 5 or 6: `TransactionRefused`, which names all of that, and nothing is remembered. Else the settlements are done as
/// by a `Settle`, then the messages are stored, and only then queues hand out. Answer: `Transacted`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transact {
    /// Namespace of all queues and exchanges.
    pub namespace: String,
    /// Lets a retry be recognised for [`crate::data::limits::TRANSACTION_MEMORY_MS`] of lease time, separately from publish requests.
    /// Its expiry makes no entry due. Like a publish request, it is not known in a namespace that was created at a later wall time.
    pub request: Option<PublishRequest>,
    /// A range of one lease for each settlement, or none. Without a session.
    pub settle: Settle,
    /// In the same namespace, atomic, and without producer, `request` and `takes`. It may have no runs, and then no keys and ids. Its bodies
    /// are found as those of a `Publish` at the position of this command.
    pub publish: Publish,
}
