//! The stored forms of the commands and rows of groups with members and positions. Bytes are copied, since the state keeps them.

use std::sync::Arc;

use bytes::Bytes;
use ticketrail_core::command::{
    CommitPositions, DeleteMembership, DeletePositions, JoinGroup, LeaveGroup, NewPosition,
    RenewMember, SyncGroup,
};
use ticketrail_core::{
    GroupName, GroupPhase, LeaseTime, MemberProfile, MemberRef, MemberRow, MembershipRow,
    PositionRow,
};

use super::error::{DecodeError, required};
use crate::store;

type Decoded<T> = Result<T, DecodeError>;

pub(super) fn join_group(c: &JoinGroup) -> store::JoinGroup {
    store::JoinGroup {
        group: group(&c.group),
        member_id: c.member.clone(),
        is_new: c.is_new,
        protocol_type: c.protocol_type.clone(),
        profile: Some(profile(&c.profile)),
        session_ms: c.session_ms,
        gather_ms: c.gather_ms,
        connected_at: c.connected_at,
    }
}

pub(super) fn join_group_from(c: store::JoinGroup) -> Decoded<JoinGroup> {
    Ok(JoinGroup {
        group: group_from(c.group)?,
        member: c.member_id,
        is_new: c.is_new,
        protocol_type: c.protocol_type,
        profile: profile_from(c.profile)?,
        session_ms: c.session_ms,
        gather_ms: c.gather_ms,
        connected_at: c.connected_at,
    })
}

pub(super) fn sync_group(c: &SyncGroup) -> store::SyncGroup {
    store::SyncGroup {
        group: group(&c.group),
        member: Some(member_ref(&c.member)),
        assignments: named_bytes(&c.assignments),
    }
}

pub(super) fn sync_group_from(c: store::SyncGroup) -> Decoded<SyncGroup> {
    Ok(SyncGroup {
        group: group_from(c.group)?,
        member: member_ref_from(required(c.member, "SyncGroup.member")?),
        assignments: named_bytes_from(c.assignments),
    })
}

pub(super) fn renew_member(c: &RenewMember) -> store::RenewMember {
    store::RenewMember {
        group: group(&c.group),
        member_id: c.member.clone(),
        session_ms: c.session_ms,
    }
}

pub(super) fn renew_member_from(c: store::RenewMember) -> Decoded<RenewMember> {
    Ok(RenewMember {
        group: group_from(c.group)?,
        member: c.member_id,
        session_ms: c.session_ms,
    })
}

pub(super) fn leave_group(c: &LeaveGroup) -> store::LeaveGroup {
    store::LeaveGroup {
        group: group(&c.group),
        member_id: c.member.clone(),
    }
}

pub(super) fn leave_group_from(c: store::LeaveGroup) -> Decoded<LeaveGroup> {
    Ok(LeaveGroup {
        group: group_from(c.group)?,
        member: c.member_id,
    })
}

pub(super) fn delete_membership(c: &DeleteMembership) -> store::DeleteMembership {
    store::DeleteMembership {
        group: group(&c.group),
    }
}

pub(super) fn delete_membership_from(c: store::DeleteMembership) -> Decoded<DeleteMembership> {
    group_from(c.group).map(|group| DeleteMembership { group })
}

pub(super) fn commit_positions(c: &CommitPositions) -> store::CommitPositions {
    let position = |it: &NewPosition| store::NewPosition {
        partition: it.partition,
        offset: it.offset,
        metadata: it.metadata.clone(),
        epoch: it.epoch,
    };
    store::CommitPositions {
        group: group(&c.group),
        member: c.member.as_ref().map(member_ref),
        stream: c.stream.clone(),
        positions: c.positions.iter().map(position).collect(),
        idle_expiry_ms: c.idle_expiry_ms,
        connected_at: c.connected_at,
    }
}

pub(super) fn commit_positions_from(c: store::CommitPositions) -> Decoded<CommitPositions> {
    let position = |it: store::NewPosition| NewPosition {
        partition: it.partition,
        offset: it.offset,
        metadata: it.metadata,
        epoch: it.epoch,
    };
    Ok(CommitPositions {
        group: group_from(c.group)?,
        member: c.member.map(member_ref_from),
        stream: c.stream,
        positions: c.positions.into_iter().map(position).collect(),
        idle_expiry_ms: c.idle_expiry_ms,
        connected_at: c.connected_at,
    })
}

pub(super) fn delete_positions(c: &DeletePositions) -> store::DeletePositions {
    store::DeletePositions {
        group: group(&c.group),
        stream: c.stream.clone(),
        partitions: c.partitions.clone(),
    }
}

pub(super) fn delete_positions_from(c: store::DeletePositions) -> Decoded<DeletePositions> {
    Ok(DeletePositions {
        group: group_from(c.group)?,
        stream: c.stream,
        partitions: c.partitions,
    })
}

pub(super) fn position(row: &PositionRow) -> store::PositionRow {
    store::PositionRow {
        offset: row.offset,
        metadata: row.metadata.clone(),
        cut_from: row.cut_from,
        epoch: row.epoch,
        committed_at: row.committed_at,
    }
}

pub(super) fn position_from(row: store::PositionRow) -> PositionRow {
    PositionRow {
        offset: row.offset,
        metadata: row.metadata,
        cut_from: row.cut_from,
        epoch: row.epoch,
        committed_at: row.committed_at,
    }
}

pub(super) fn membership(row: &MembershipRow) -> store::MembershipRow {
    let phase = match row.phase {
        GroupPhase::Empty => store::GroupPhase::Empty,
        GroupPhase::Gathering => store::GroupPhase::Gathering,
        GroupPhase::Joining => store::GroupPhase::Joining,
        GroupPhase::Syncing => store::GroupPhase::Syncing,
        GroupPhase::Stable => store::GroupPhase::Stable,
    };
    store::MembershipRow {
        phase: phase.into(),
        since_ms: row.since.0,
        until_ms: row.until.map(|until| until.0),
        generation: row.generation,
        is_assigned: row.is_assigned,
        protocol_type: row.protocol_type.clone(),
        protocol: row.protocol.clone(),
        leader_id: row.leader.clone(),
    }
}

pub(super) fn membership_from(row: store::MembershipRow) -> Decoded<MembershipRow> {
    let field = "MembershipRow.phase";
    let phase = match row.phase() {
        store::GroupPhase::Unspecified => return Err(DecodeError::OutOfRange { field }),
        store::GroupPhase::Empty => GroupPhase::Empty,
        store::GroupPhase::Gathering => GroupPhase::Gathering,
        store::GroupPhase::Joining => GroupPhase::Joining,
        store::GroupPhase::Syncing => GroupPhase::Syncing,
        store::GroupPhase::Stable => GroupPhase::Stable,
    };
    Ok(MembershipRow {
        phase,
        since: LeaseTime(row.since_ms),
        until: row.until_ms.map(LeaseTime),
        generation: row.generation,
        is_assigned: row.is_assigned,
        protocol_type: row.protocol_type,
        protocol: row.protocol,
        leader: row.leader_id,
    })
}

pub(super) fn member(row: &MemberRow) -> store::MemberRow {
    store::MemberRow {
        profile: Some(profile(&row.profile)),
        assignment: Bytes::copy_from_slice(&row.assignment),
        has_joined: row.has_joined,
        connected_at: row.connected_at,
        expires_at_ms: row.expires_at.0,
    }
}

pub(super) fn member_from(row: store::MemberRow) -> Decoded<MemberRow> {
    Ok(MemberRow {
        profile: profile_from(row.profile)?,
        assignment: row.assignment[..].into(),
        has_joined: row.has_joined,
        connected_at: row.connected_at,
        expires_at: LeaseTime(row.expires_at_ms),
    })
}

fn group(group: &GroupName) -> Option<store::GroupName> {
    let GroupName { namespace, name } = group.clone();
    Some(store::GroupName { namespace, name })
}

fn group_from(group: Option<store::GroupName>) -> Decoded<GroupName> {
    let store::GroupName { namespace, name } = required(group, "group")?;
    Ok(GroupName { namespace, name })
}

fn member_ref(it: &MemberRef) -> store::MemberRef {
    store::MemberRef {
        member_id: it.id.clone(),
        instance: it.instance.clone(),
        generation: it.generation,
    }
}

fn member_ref_from(it: store::MemberRef) -> MemberRef {
    MemberRef {
        id: it.member_id,
        instance: it.instance,
        generation: it.generation,
    }
}

fn profile(it: &MemberProfile) -> store::MemberProfile {
    store::MemberProfile {
        instance: it.instance.clone(),
        client_id: it.client_id.clone(),
        client_host: it.client_host.clone(),
        session_timeout_ms: it.session_timeout_ms,
        rebalance_timeout_ms: it.rebalance_timeout_ms,
        protocols: named_bytes(&it.protocols),
        streams: it.streams.clone(),
    }
}

fn profile_from(profile: Option<store::MemberProfile>) -> Decoded<Arc<MemberProfile>> {
    let it = required(profile, "profile")?;
    Ok(Arc::new(MemberProfile {
        instance: it.instance,
        client_id: it.client_id,
        client_host: it.client_host,
        session_timeout_ms: it.session_timeout_ms,
        rebalance_timeout_ms: it.rebalance_timeout_ms,
        protocols: named_bytes_from(it.protocols),
        streams: it.streams,
    }))
}

fn named_bytes(all: &[(String, impl AsRef<[u8]>)]) -> Vec<store::NamedBytes> {
    let stored = all.iter().map(|(name, bytes)| store::NamedBytes {
        name: name.clone(),
        bytes: Bytes::copy_from_slice(bytes.as_ref()),
    });
    stored.collect()
}

fn named_bytes_from<T: for<'a> From<&'a [u8]>>(all: Vec<store::NamedBytes>) -> Vec<(String, T)> {
    all.into_iter()
        .map(|it| (it.name, it.bytes[..].into()))
        .collect()
}
