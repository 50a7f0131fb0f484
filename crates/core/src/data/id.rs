//! Newtypes for ids, offsets and times.

use core::fmt;
use core::num::{NonZeroU64, NonZeroU128};

macro_rules! number {
    ($(#[$doc:meta])* $name:ident, $inner:ty) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub $inner);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

number!(
    /// One incarnation of a queue. A name that is deleted and created again gets a new one, so
    /// that receipts of the old queue can never touch the new one. Never reused; starts at 1.
    QueueId,
    u64
);
number!(
    /// The id of an exchange. An exchange that is deleted and recreated gets a new id. Never reused; starts at 1.
    ExchangeId,
    u64
);
number!(
    /// Place of a message in one queue: dense, from 0, in commit order.
    Offset,
    u64
);
number!(
    /// Identity of a message, unique in the cluster, growing in commit order; starts at 1. A dead
    /// letter keeps it.
    MessageId,
    u64
);
number!(
    /// Fencing number of a lease: grows with every grant of a queue, starts at 1. 0 is never
    /// granted and so never current.
    Fence,
    u64
);
number!(
    /// A consumer's session, made by the node that it first connected to (random, 128 bits).
    SessionId,
    u128
);
number!(
    /// A producer (random, 128 bits).
    ProducerId,
    u128
);
number!(
    /// A user. A name that is deleted and created again gets a new one. Never reused; starts at 1, after [`UserId::ANONYMOUS`].
    UserId,
    u64
);

impl UserId {
    /// The user who makes the calls that have no login.
    pub const ANONYMOUS: Self = Self(0);
    /// No user: the publisher of a schedule's messages, and of those whose publisher is not known.
    pub const NOBODY: Self = Self(u64::MAX);
}

number!(
    /// A secret of a user (random), unique in the cluster.
    SecretId,
    u64
);
number!(
    /// A node of the cluster; never 0, never used again once its disk is gone.
    NodeId,
    u64
);
number!(
    /// A random id for one run of a node's process, used to recognise sessions left over from an earlier run.
    BootId,
    u64
);
number!(
    /// The identity of a node's storage (random, 128 bits), created with its folder: a node whose disk was lost or
    /// replaced has another one. 0 if the folder predates disk ids.
    DiskId,
    u128
);
number!(
    /// The id of a job: an operation on dead letters that spans many commands. Never reused; starts at 1.
    JobId,
    u64
);
number!(
    /// The id of an interned failure reason; starts at 1. It can be reused once no message refers to it.
    ReasonId,
    u32
);
number!(
    /// Replicated lease time: milliseconds that the cluster has lived through with a leader. Never
    /// goes back, stands still while there is no leader. Decides leases, delays, windows, grace.
    LeaseTime,
    u64
);
number!(
    /// Replicated wall time: milliseconds since 1970 UTC, from the median of the nodes' clocks.
    WallTime,
    u64
);

/// The key of a message: `xxh3_64` of its `group_key`, made by the node that takes the call. Keys with equal hashes are one key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KeyHash(pub NonZeroU64);

impl KeyHash {
    /// From a hash; 0 becomes 1.
    #[must_use]
    pub fn new(hash: u64) -> Self {
        Self(NonZeroU64::new(hash).unwrap_or(NonZeroU64::MIN))
    }

    /// The hash; never 0.
    #[must_use]
    pub fn get(self) -> u64 {
        self.0.get()
    }
}

/// The deduplication id of a message: `xxh3_128` of its `deduplication_id`, made by the node that takes the call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DeduplicationHash(pub NonZeroU128);

impl DeduplicationHash {
    /// From a hash; 0 becomes 1.
    #[must_use]
    pub fn new(hash: u128) -> Self {
        Self(NonZeroU128::new(hash).unwrap_or(NonZeroU128::MIN))
    }

    /// The hash; never 0.
    #[must_use]
    pub fn get(self) -> u128 {
        self.0.get()
    }
}

impl JobId {
    /// An id that no job has. It marks a dead letter that an operator moved directly, without a job.
    pub const NONE: Self = Self(0);
}

impl LeaseTime {
    /// When a deferred message becomes ready.
    pub const NEVER: Self = Self(u64::MAX);

    /// This time plus a span in milliseconds; saturates.
    #[must_use]
    pub fn plus_ms(self, ms: u64) -> Self {
        Self(self.0.saturating_add(ms))
    }
}

impl WallTime {
    /// This time plus a span in milliseconds; saturates.
    #[must_use]
    pub fn plus_ms(self, ms: u64) -> Self {
        Self(self.0.saturating_add(ms))
    }
}

impl Offset {
    /// This offset plus `n`; saturates.
    #[must_use]
    pub fn plus(self, n: u64) -> Self {
        Self(self.0.saturating_add(n))
    }
}

/// The position of a command in the log. The answer to every mutation carries this commit position.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Position {
    /// Raft log index of the entry, from 1.
    pub index: u64,
    /// Place of the command in its entry, from 0.
    pub place: u32,
}

/// Where a message's bytes are: item `item` of the `Publish` at `position`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BodyRef {
    /// Commit position of the publish.
    pub position: Position,
    /// Place in that publish, from 0.
    pub item: u32,
}

/// The process that serves a session now, and which of its connections.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Owner {
    /// The node.
    pub node: NodeId,
    /// The run of the node's process.
    pub boot: BootId,
    /// The connection's number within the process. A late command about an older connection is ignored.
    pub connection: u64,
}

/// Converts a count that is expected to fit in a `u32`, saturating if it does not.
pub(crate) fn saturating_u32(count: u64) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}
