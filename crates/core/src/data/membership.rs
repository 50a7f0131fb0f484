//! The members of a group that shares out partitions. [`crate::command::JoinGroup`] has the rules.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::data::id::LeaseTime;
use crate::data::limits::NAME_OVERHEAD_BYTES;

/// The name of a group with members. Unlike a group that leases, it can read many streams.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GroupName {
    /// Its namespace.
    pub namespace: String,
    /// Its own name.
    pub name: String,
}

impl GroupName {
    /// The group `name` of a namespace.
    #[must_use]
    pub fn new(namespace: &str, name: &str) -> Self {
        Self {
            namespace: namespace.into(),
            name: name.into(),
        }
    }
}

/// How far a group is with sharing out its partitions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum GroupPhase {
    /// It has no members.
    #[default]
    Empty,
    /// Its first members wait for others.
    Gathering,
    /// A rebalance has begun, and waits until all members have joined again.
    Joining,
    /// A new generation waits for its leader's assignments.
    Syncing,
    /// All members have their assignments.
    Stable,
}

/// A group, without its members.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MembershipRow {
    /// Its phase.
    pub phase: GroupPhase,
    /// When the phase began.
    pub since: LeaseTime,
    /// When the phase times out; `None` while the group is stable.
    pub until: Option<LeaseTime>,
    /// The number of its newest generation; 0 before the first.
    pub generation: u32,
    /// Whether the members' assignments are those of that generation.
    pub is_assigned: bool,
    /// The kind of its members, such as `consumer`.
    pub protocol_type: String,
    /// The protocol that the generation has chosen, such as `range`.
    pub protocol: String,
    /// The id of the member that assigns. It may have left.
    pub leader: String,
}

/// What a member says about itself when it joins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberProfile {
    /// The name that a *static* member keeps across its restarts.
    pub instance: Option<String>,
    /// The name of its program.
    pub client_id: String,
    /// Where it connects from.
    pub client_host: String,
    /// How long it may be silent. Only nodes read this.
    pub session_timeout_ms: u32,
    /// How long a rebalance waits for it.
    pub rebalance_timeout_ms: u32,
    /// The protocols that it supports, the preferred one first, each with bytes for the group's leader.
    pub protocols: Vec<(String, Vec<u8>)>,
    /// The streams that it subscribes to, as its node has read them from those bytes.
    pub streams: Vec<String>,
}

impl MemberProfile {
    /// The member's bytes for a protocol, if it supports that.
    #[must_use]
    pub fn metadata(&self, protocol: &str) -> Option<&[u8]> {
        let found = self.protocols.iter().find(|(name, _)| name == protocol);
        found.map(|(_, metadata)| metadata.as_slice())
    }

    /// The size that counts against the limits.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let protocols = self
            .protocols
            .iter()
            .map(|(name, metadata)| name.len() + metadata.len());
        let names = self
            .streams
            .iter()
            .chain([&self.client_id, &self.client_host])
            .map(String::len);
        protocols
            .chain(names)
            .map(|bytes| bytes + NAME_OVERHEAD_BYTES)
            .sum()
    }
}

/// A member of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberRow {
    /// What it said at its last join.
    pub profile: Arc<MemberProfile>,
    /// The bytes that the leader last assigned to it.
    pub assignment: Arc<[u8]>,
    /// Whether it has joined the rebalance that is under way.
    pub has_joined: bool,
    /// When it is removed, unless its session is renewed.
    pub expires_at: LeaseTime,
    /// When its newest connection began, as an index of the log.
    pub connected_at: u64,
}

/// How a member names itself in its calls.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberRef {
    /// Its id.
    pub id: String,
    /// See [`MemberProfile::instance`].
    pub instance: Option<String>,
    /// The generation that it believes to be the newest.
    pub generation: u32,
}

/// Why a member's call is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberRefusal {
    /// The group has no such member.
    Unknown,
    /// Another member has taken over its instance name.
    Fenced,
    /// Its generation is not the group's.
    OtherGeneration,
    /// The group is rebalancing.
    Rebalancing,
    /// It has no protocol in common with the other members.
    OtherProtocol,
    /// The request may be older than one that came on a newer connection. It must be repeated on a new one.
    OldConnection,
}
