//! The command that changes the catalog.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::data::id::UserId;
use crate::data::shard::{Placement, Shard, ShardId, ShardNode};
use crate::data::user::UserRow;

/// A change of the catalog. Answer: `Done`, also for a change that is repeated.
///
/// `InvalidField` with the field `shard` refuses one whose conditions do not hold. `Copy` is for the other shards, and all else for `main`.
/// The other shards refuse to change a user in the same way.
///
/// No namespace ever has two owners, because each step waits for the one before it: `main` places a name that nobody has, the owner creates
/// the namespace when it copies that placement, only the owner deletes it, and only then does `main` release the name. `CreateNamespace`
/// gets `InvalidField` with the field `placement` if the namespace is missing and `main` has placed it, or if this is not `main`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChangeCatalog {
    /// Adds a shard under the next number, whatever its `id` says. Its name and its cluster id must be new.
    /// The first one begins the catalog, in which `main` has no nodes yet. `TooMany` after [`ShardId::LAST`].
    Add(Shard),
    /// Removes a shard other than `main`, which must own no namespace.
    Remove(ShardId),
    /// Replaces the members of a shard, if these are newer.
    SetNodes(SetNodes),
    /// Gives a namespace to a shard other than `main`. The name must be free. `TooMany` if the cluster has all its namespaces.
    Place(PlaceNamespace),
    /// Frees the name of a namespace that its owner has deleted, if it still has this placement.
    Release(Placed),
    /// Brings the copy of another shard closer to `main`'s catalog.
    Copy(CopyCatalog),
    /// After a restore: gives a shard its own number again, from 1 to [`ShardId::LAST`], in place of the group that has it and the same name.
    /// No other shard may have its name or its cluster id. The placements stay.
    Attach(Shard),
}

/// See [`ChangeCatalog::SetNodes`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetNodes {
    /// The shard.
    pub shard: ShardId,
    /// Its members.
    pub nodes: Vec<ShardNode>,
    /// See [`Shard::nodes_index`].
    pub index: u64,
}

/// See [`ChangeCatalog::Place`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlaceNamespace {
    /// The namespace.
    pub namespace: String,
    /// Its owner.
    pub shard: ShardId,
}

/// A namespace with its placement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Placed {
    /// The namespace.
    pub namespace: String,
    /// Where it is.
    pub placement: Placement,
}

/// See [`ChangeCatalog::Copy`]. It has the differences from the copy that its proposer saw, or a part of them.
///
/// The first one makes a group a shard. That group must never have had a queue, an exchange or a user, and have no namespace but
/// `default`, which it loses. Its ids then begin at [`ShardId::first_id`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CopyCatalog {
    /// It must equal `copies`, which then grows by one. Otherwise the command does nothing, since its differences are from another copy.
    pub copies: u64,
    /// This shard's number: 1 to [`ShardId::LAST`], and the same in each copy.
    pub own: ShardId,
    /// The revision that the copy has after this command; `None` if more differences follow.
    pub revision: Option<u64>,
    /// All shards.
    pub shards: Vec<Shard>,
    /// Users that are gone. `anonymous` stays.
    pub removed_users: Vec<UserId>,
    /// Users that are new or changed. Each displaces those that have its name, one of its secrets or one of its certificates.
    /// One that `main` cannot have is ignored: with a secret or a certificate twice, or an `anonymous` with a secret, another id or another name.
    pub users: Vec<Arc<UserRow>>,
    /// Names that are free again.
    pub released: Vec<String>,
    /// Placements that are new. This shard creates those of its own that it does not have.
    pub placed: Vec<Placed>,
}
