//! The stored forms of the commands and rows of groups with members and positions.

use bytes::Bytes;
use ticketrail_core::command::{
    CommitPositions, DeleteMembership, DeletePositions, JoinGroup, LeaveGroup, NewPosition,
    RenewMember, SyncGroup,
};
use ticketrail_core::{
    GroupName, GroupPhase, MemberProfile, MemberRef, MemberRow, MembershipRow, PositionRow,
};

use super::field::{Decoded, Field, convert};
use crate::store;

convert! {
    struct JoinGroup => store::JoinGroup {
        group, member => member_id, is_new, protocol_type, profile, session_ms, gather_ms,
        connected_at,
    }
    struct SyncGroup => store::SyncGroup { group, member, assignments }
    struct RenewMember => store::RenewMember { group, member => member_id, session_ms }
    struct LeaveGroup => store::LeaveGroup { group, member => member_id }
    struct DeleteMembership => store::DeleteMembership { group }
    struct CommitPositions => store::CommitPositions {
        group, member, stream, positions, idle_expiry_ms, connected_at,
    }
    struct NewPosition => store::NewPosition { partition, offset, metadata, epoch }
    struct DeletePositions => store::DeletePositions { group, stream, partitions }

    struct PositionRow => store::PositionRow { offset, metadata, cut_from, epoch, committed_at }
    struct MembershipRow => store::MembershipRow {
        phase, since => since_ms, until => until_ms, generation, is_assigned, protocol_type,
        protocol, leader => leader_id,
    }
    struct MemberRow => store::MemberRow {
        profile, assignment, has_joined, connected_at, expires_at => expires_at_ms,
    }

    struct GroupName => store::GroupName as "group" { namespace, name }
    struct MemberRef => store::MemberRef { id => member_id, instance, generation }
    struct MemberProfile => store::MemberProfile as "profile" {
        instance, client_id, client_host, session_timeout_ms, rebalance_timeout_ms, protocols,
        streams,
    }
}
convert! { enum GroupPhase => store::GroupPhase { Empty, Gathering, Joining, Syncing, Stable } }

impl<T: Field<Bytes>> Field<store::NamedBytes> for (String, T) {
    fn to_stored(&self) -> store::NamedBytes {
        let (name, bytes) = (self.0.clone(), self.1.to_stored());
        store::NamedBytes { name, bytes }
    }

    fn from_stored(stored: store::NamedBytes, field: &'static str) -> Decoded<Self> {
        Ok((stored.name, T::from_stored(stored.bytes, field)?))
    }
}
