//! The command that makes a refusal apply to several commands on lists and streams. It requires state version 5.

use alloc::string::String;

/// Judges the next `count` commands of its entry, its *members*, before any of them is applied. Answer: `Done`. If it is rejected, every member
/// gets the same rejection. Otherwise each is applied as usual, but no limit of a queue, no byte quota and no bound of a trim refuses it. So a
/// member fails only for a key of the wrong kind, a missing key that it does not write to, a push to a compacted stream, or a wrong field. In order:
///
/// 1. `InvalidField` before version 5, with no effect on other commands. The same, for all members, unless each is in `namespace` and is one
///    of the commands in `command/lists.rs` and `command/named_consumers.rs`, or a `RemoveMessages`, `PurgeQueue`, `DeleteQueue`, `CreateGroup`
///    or `SeekGroup`.
/// 2. Queues whose time has come are deleted, for each member as [`super::Expire`] says. That may fail.
/// 3. Each member in turn is rejected as it would be for: an exclusive queue or a group with positions that it names, unless it deletes or
///    purges that; the fields of a `Push`; the time of an `Expire`, or a work queue that cannot expire; a list without elements in the way of a
///    push to a stream; busy keys in the way of a seek with `keeps_pending`; and a missing queue or group that it would create or write to, if the namespace is missing, the name is wrong, or
///    neither it nor an earlier member may create it. A `Pop` writes to nothing in a missing namespace.
/// 4. `TooMany` or `QuotaExceeded`, unless there is room for all missing queues, groups, labels and named consumers that members may create.
/// 5. `InvalidField` if the trims of lists remove more than [`crate::limits::TRIMMED_TOGETHER_MAX`] elements.
/// 6. `QueueFull` for the first queue by name that has no capacity for what the members leave in it, after what they remove from it, unless
///    they remove at least as many messages and bytes as they leave. A moved element counts as one message of one byte.
/// 7. `QuotaFull` if the members push more bytes than the quota has left and they free.
///
/// # What counts as removed
///
/// The members are played through on the elements of work queues, and on the messages of streams that are not deleted. `RemoveMessages` without a
/// target always counts, for ready messages. Pops, trims, purges and other deletions count only while their queue is *predictable*:
///
/// * It has a limit, or its namespace has a byte quota.
/// * It has no sessions, rate, single active consumer or delivery delay, and is not paused. No element has a priority of its own, or waits for
///   its key.
/// * No member so far has taken it for the other kind, moved an element from or to it, or popped from it or an unpredictable queue before it
///   in one `Pop`.
/// * Pops, trims, purges and deletions of queues have so far removed fewer than [`crate::limits::PLACES_PER_COMMAND_MAX`] messages.
///
/// A deleted message keeps its bytes until those before it are gone. So a `DeleteFromStream` frees the bytes of the oldest message, and those of
/// any other only while the namespace holds less than twice its quota.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Together {
    /// The namespace of all members.
    pub namespace: String,
    /// How many commands are members, as far as the entry has them.
    pub count: u32,
}
