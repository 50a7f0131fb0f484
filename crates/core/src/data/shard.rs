//! Shards: Raft groups that each own whole namespaces. The first group of a cluster is `main`.

use alloc::string::String;
use alloc::vec::Vec;

use crate::data::id::NodeId;

/// The name of the first shard, which owns the users and decides where each namespace is.
pub const MAIN: &str = "main";

/// Whether a shard may have this name, which is also used for a folder, in metadata and in metrics.
#[must_use]
pub fn is_shard_name(name: &str) -> bool {
    let is_allowed = |it| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_');
    (1..=63).contains(&name.len()) && name.bytes().all(is_allowed)
}

/// The rule of [`is_shard_name`], for errors.
pub const SHARD_NAME: &str = "1 to 63 lowercase letters, digits, `-` or `_`";

/// The number of a shard. It is never reused.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ShardId(pub u32);

impl ShardId {
    /// The shard [`MAIN`].
    pub const MAIN: Self = Self(0);
    /// The highest number. With it, all ids stay below 2^53, which JSON's readers can count to.
    pub const LAST: Self = Self(31);
    const ID_BITS: u32 = 48;

    /// The shard that gave out this id of a message, queue, exchange or job.
    #[must_use]
    pub fn of_id(id: u64) -> Self {
        Self((id >> Self::ID_BITS) as u32)
    }

    /// The first of the ids that this shard gives out.
    #[must_use]
    pub fn first_id(self) -> u64 {
        (u64::from(self.0) << Self::ID_BITS) + 1
    }
}

/// A shard, as all others know it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Shard {
    /// Its number.
    pub id: ShardId,
    /// Its name.
    pub name: String,
    /// The id with which its group was bootstrapped.
    pub cluster_id: u128,
    /// The seed of that bootstrap. Nodes that have all lost their disks get the same id again, but another seed.
    pub hash_seed: u64,
    /// Its members. A restore forgets them, so that a restored group never contacts those of the backup's time.
    pub nodes: Vec<ShardNode>,
    /// The index in its log at which it had these members.
    pub nodes_index: u64,
}

impl Shard {
    /// Whether both have the same log. A restore begins another one.
    #[must_use]
    pub fn is_same_group(&self, other: &Self) -> bool {
        (self.cluster_id, self.hash_seed) == (other.cluster_id, other.hash_seed)
    }
}

/// A member of a shard.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShardNode {
    /// Its id within the shard.
    pub id: NodeId,
    /// Its address for nodes.
    pub peer: String,
    /// Its address for clients.
    pub client: String,
}

/// The head of the *catalog*: the shards, users and placements, which `main` changes and the other shards copy.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CatalogRow {
    /// The shard that has this state.
    pub own: ShardId,
    /// On `main` it grows by one with each change of the catalog. Elsewhere it is that of the last complete copy, or 0.
    pub revision: u64,
    /// On `main`: the highest number that was given out.
    pub last_shard: ShardId,
    /// By number, so `main` is first.
    pub shards: Vec<Shard>,
    /// Elsewhere: how many copies were applied.
    pub copies: u64,
    /// Elsewhere: the namespaces that this shard has deleted, and that `main` still places here.
    pub deleted: Vec<String>,
}

/// Which shard owns a namespace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Placement {
    /// The owner.
    pub shard: ShardId,
    /// The revision that placed it, which tells it from an earlier namespace of that name. 0 for those of `main`.
    pub revision: u64,
}

impl CatalogRow {
    /// The shard with this number.
    #[must_use]
    pub fn shard(&self, id: ShardId) -> Option<&Shard> {
        self.shards.iter().find(|it| it.id == id)
    }

    /// The shard with this name.
    #[must_use]
    pub fn named(&self, name: &str) -> Option<&Shard> {
        self.shards.iter().find(|it| it.name == name)
    }
}
