//! Commands of groups whose members share out partitions and commit positions, as Kafka's consumers do. All require state version 4.
//!
//! A command *looks up* a member by its id and its instance name. If it gives an instance name, a member must have that name, else
//! `Unknown`, and also the id, else `Fenced`. Otherwise a member must have the id, else `Unknown`. If the command has a [`MemberRef`], its
//! generation must then be the group's, else `OtherGeneration`. These are the cases of `Rejection::Member`.
//!
//! A request can be held up in a frozen node while its client goes on at another. So joins and commits tell when their connection began, as
//! the log index that its node had applied then. A member remembers the newest connection of its successful joins and commits.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::data::membership::{GroupName, MemberProfile, MemberRef};

/// Adds a member to a group, or joins it again. The first member creates the group. Answer: `Joined`.
///
/// The checks, in order:
///
/// * `InvalidName` for `group`, `member`, `instance` and `protocol_type`, unless they are 1 to 255 bytes without control characters. Like
///   other names, the group's must not be [reserved](crate::is_reserved).
/// * `InvalidField` for `protocols`: there must be 1 to 16, with names of up to 255 bytes, in a profile of up to 1 MiB. `NamespaceNotFound`.
/// * Unless it `is_new`, the member is looked up. A new one *replaces* the member with its instance name or else with its id, if there is one.
///   `Fenced` if those are two members.
/// * `OldConnection` if the member that it was or replaces has a newer connection.
/// * `OtherProtocol` if there are other members, and the `protocol_type` differs or none of its protocols is supported by them all.
/// * `TooMany` for `groups with members`, `members`, `members of one group` and `bytes of members`. The bytes must stay below their
///   [cap](crate::Cap), so any growth counts one byte more.
///
/// The member keeps the assignment and the leadership of the one that it was or replaces. What follows depends on the group's phase:
///
/// * `Empty`: the member becomes the leader, and the group is `Gathering`.
/// * `Gathering`: the phase times out `gather_ms` from now, but no later than the *rebalance timeout* after it began. That is the longest of
///   the members' timeouts at the time, and at least [`crate::limits::REBALANCE_TIMEOUT_MS_MIN`].
/// * `Joining`: the member has joined.
/// * `Syncing`: the group *rebalances*, unless a member joins again with its id and equal protocols.
/// * `Stable`: the same, but the leader's join always rebalances. A static member that replaces one with another id does not, if it has the same
///   streams and supports the group's protocol.
///
/// # Rebalances
///
/// A rebalance makes the group `Joining` for the rebalance timeout. As soon as all members have joined, the next generation *begins*: the
/// group is `Syncing` for the rebalance timeout, is not assigned, and no member has joined any more. If the leader is not among those that had
/// joined, the first of these by id takes over. Each member votes for the first of its protocols that all support; the most votes win, and
/// then the leader's order.
///
/// When a member leaves or expires, a `Syncing` or `Stable` group rebalances. A group without members is `Empty` for
/// [`crate::limits::EMPTY_MEMBERSHIP_MS`], and keeps its other fields.
///
/// # Timers
///
/// They fire after all other timers of an entry: by time and group, the phase before the members, and those by id. Each counts against a limit
/// of [`crate::limits::MEMBERS_VISITED_PER_ENTRY_MAX`] once, and once for each member of its group. At the timeout of its phase:
///
/// * an `Empty` group is forgotten;
/// * a `Gathering` or `Joining` group loses the members that have not joined, except the static ones. Its next generation begins if any member
///   has joined. With only others it is `Joining` anew;
/// * a `Syncing` group loses its leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinGroup {
    /// The group.
    pub group: GroupName,
    /// The member's id.
    pub member: String,
    /// Whether the node has just made the id.
    pub is_new: bool,
    /// The kind of member. A member without others sets the group's.
    pub protocol_type: String,
    /// What the member says about itself.
    pub profile: Arc<MemberProfile>,
    /// The lease time from now after which the member expires.
    pub session_ms: u32,
    /// How long a group's first members wait for another.
    pub gather_ms: u32,
    /// When the request's connection began.
    pub connected_at: u64,
}

/// Stores the assignments of a generation, which makes its group `Stable`. Answer: `Done`.
///
/// The member is looked up. Nothing changes if the generation is assigned already. Otherwise the group must be `Syncing` and the member its
/// leader, else `Rebalancing`. Then `TooMany` for `bytes of members`, with the new assignments counted beside the old ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncGroup {
    /// The group.
    pub group: GroupName,
    /// Its leader.
    pub member: MemberRef,
    /// Member ids with their assignments. The last for an id counts, unknown ids are ignored, and other members get an empty one.
    pub assignments: Vec<(String, Arc<[u8]>)>,
}

/// Sets when a member expires. It is looked up by its id. Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RenewMember {
    /// The group.
    pub group: GroupName,
    /// The member's id.
    pub member: String,
    /// The lease time from now after which the member expires.
    pub session_ms: u32,
}

/// Removes a member. It is looked up by its id. Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaveGroup {
    /// The group.
    pub group: GroupName,
    /// The member's id.
    pub member: String,
}

/// Forgets an `Empty` group now, but not its positions. `QueueInUse` with the group's name if it has members. Answer: `Done`, also if there is
/// no such group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteMembership {
    /// The group.
    pub group: GroupName,
}

/// Stores a group's positions in partitions of one stream, in their order. Answer: `Done`.
///
/// The checks, in order:
///
/// * `InvalidName` for `group`; `InvalidField` for `positions` (1 to 10,000) and for `positions.metadata`.
/// * The member is looked up, and gets `Rebalancing` while the group is `Syncing`. Without a member, the group must have none, else `Unknown`.
/// * The stream and the partitions, as for [`super::Produce`].
/// * `OldConnection` if the member has a newer connection, and any offset is below the stored position. Without a member: if any offset is
///   below a stored position whose [`crate::PositionRow::committed_at`] exceeds `connected_at`. From version 5 on, an offset from 2^63 on
///   also counts as below any other.
/// * `TooMany` at [`crate::Cap::PositionBytes`], for the growth of the positions that grow. From version 5 on, metadata counts
///   [`crate::limits::POSITION_METADATA_COPIES`] times.
/// * `WrongGroupType` if the stream's group of this name leases. If there is none, the checks of [`super::CreateGroup`].
///
/// # A group with positions
///
/// The first commit creates a consumer group of the stream that has positions instead of messages. Each commit counts as its use, and so
/// does the moment at which the group loses its last member. Its
/// `consumers` are the members that subscribe to the stream, also for `if_unused` and its idle expiry. It is never receivable. `DeleteQueue`
/// counts its lag as its messages. Deleting it, its stream or its namespace does not affect the members.
///
/// * For the counts, a position is clamped to its partition's start and end. `lag` and `ready` are the messages from the positions to the stable ends;
///   a partition without a position has none. The oldest pending message is the first of these in the stream, and `next_offset` is its offset,
///   or the stream's readable end if there is none.
/// * A commit counts the messages that a position passes as `acknowledged`, or backwards as `replayed`. [`crate::PositionRow::cut_from`] says
///   what is `cut`. `published` is what makes the counts add up with the offsets from the positions to the stable ends.
/// * `Receive`, `AttachConsumer`, `EndLeases`, `StartJob`, `RemoveMessages`, `AsConsumer`, `AcknowledgePending` and `CreateGroup` get
///   `WrongGroupType` directly after the lookup. So does an `UpdateQueue` that passes its checks and changes more than the idle expiry.
/// * `SeekGroup` gets `QueueInUse` after its other checks if there are consumers, and then `TooMany` as above. It moves the position in every
///   partition to the first message at or after the stream's offset, without metadata. Passed messages count as `skipped`. It has no event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommitPositions {
    /// The group.
    pub group: GroupName,
    /// The member that commits; `None` for a tool, or a consumer that chooses its own partitions.
    pub member: Option<MemberRef>,
    /// The stream's name.
    pub stream: String,
    /// The new positions.
    pub positions: Vec<NewPosition>,
    /// The idle expiry that the stream's group gets if this command creates it.
    pub idle_expiry_ms: Option<u64>,
    /// When the request's connection began. Without a member: when its node received the request.
    pub connected_at: u64,
}

/// A position to commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewPosition {
    /// The partition.
    pub partition: u32,
    /// The next offset to read. It may go back, or be outside the partition.
    pub offset: u64,
    /// The client's text, of up to [`crate::limits::POSITION_METADATA_BYTES_MAX`].
    pub metadata: String,
    /// The [epoch](crate::State::epoch) in which the client says that it got there. Requires state version 5.
    pub epoch: Option<u32>,
}

/// Removes a group's positions in partitions of one stream. The offsets from them to the partitions' ends count as `skipped`. The
/// stream's group is deleted with its last position, unless a transaction has one for it. Answer: `Done`.
///
/// The checks, in order: `InvalidField` unless there are 1 to 10,000 `partitions`; the lookup of the stream's group; `WrongGroupType`;
/// `QueueInUse` if it has consumers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeletePositions {
    /// The group.
    pub group: GroupName,
    /// The stream's name.
    pub stream: String,
    /// The partitions.
    pub partitions: Vec<u32>,
}
