//! The calls of a group's members, by the classic protocol: JoinGroup, SyncGroup, Heartbeat and LeaveGroup.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use bytes::{Buf as _, Bytes};
use ticketrail_broker::{GroupError, Join, Membership, Name};
use ticketrail_core::command::SyncGroup;
use ticketrail_core::limits::MEMBER_BYTES_MAX;
use ticketrail_core::{GroupName, MemberProfile, MemberRef, MemberRefusal};

use crate::call::{Call, NOTICES};
use crate::error::{Code, Subject};
use crate::limits::SESSION_TIMEOUTS_MS;
use crate::topics::check_name;
use crate::wire::*;

/// The protocol type of consumers. Other members, such as Connect's workers, subscribe to no topics.
pub(super) const CONSUMER: &str = "consumer";

pub(crate) async fn join(call: &Call, mut request: JoinGroupRequest) -> JoinGroupResponse {
    let joined = joined(call, &mut request).await;
    let member_id = request.member_id;
    let Membership { group, members } = match joined {
        Ok(joined) => joined,
        Err(error_code) => {
            return JoinGroupResponse {
                error_code,
                member_id,
                ..Default::default()
            };
        }
    };
    let members = members.into_iter().filter_map(|(member_id, member)| {
        let metadata = Bytes::copy_from_slice(member.profile.metadata(&group.protocol)?);
        Some(JoinedMember {
            member_id,
            group_instance_id: member.profile.instance.clone(),
            metadata,
        })
    });
    JoinGroupResponse {
        members: members.collect(),
        generation_id: group.generation as i32,
        skip_assignment: group.is_assigned && group.leader == member_id,
        protocol_type: Some(group.protocol_type),
        protocol_name: group.protocol,
        leader: group.leader,
        member_id,
        ..Default::default()
    }
}

/// Gives the request a member id if it has none.
async fn joined(call: &Call, request: &mut JoinGroupRequest) -> Result<Membership, Code> {
    let group = group_name(call, &request.group_id)?;
    let profile = profile_of(call, request)?;
    let mut is_new = call
        .session
        .issued_member_id()
        .take_if(|id| *id == request.member_id)
        .is_some();
    if request.member_id.is_empty() {
        (request.member_id, is_new) = (
            call.broker
                .new_member_id(profile.instance.as_ref().unwrap_or(&profile.client_id)),
            true,
        );
        // A client that learns its id first can repeat its join without leaving a dead member behind.
        if call.version >= 4 && profile.instance.is_none() {
            *call.session.issued_member_id() = Some(request.member_id.clone());
            return Err(Code::MemberIdRequired);
        }
    }
    let join = Join {
        member: request.member_id.clone(),
        is_new,
        protocol_type: request.protocol_type.clone(),
        profile,
        gather: call.settings().initial_rebalance_delay,
        connected_at: call.session.connected_at,
    };
    let joined = call
        .broker
        .join(&group, join, call.deadline)
        .await
        .map_err(|error| closing_code_of(call, error))?;
    call.session.lost_group().take_if(|it| *it == group.name);
    call.session.has_joined.store(true, Ordering::Relaxed);
    call.reserve_answer(
        joined
            .members
            .iter()
            .map(|(_, member)| member.profile.bytes())
            .sum(),
    )
    .await
    .map_err(code_of)?;
    Ok(joined)
}

fn profile_of(call: &Call, request: &JoinGroupRequest) -> Result<MemberProfile, Code> {
    let session_timeout_ms = u32::try_from(request.session_timeout_ms)
        .ok()
        .filter(|ms| SESSION_TIMEOUTS_MS.contains(ms));
    let session_timeout_ms = session_timeout_ms.ok_or(Code::InvalidSessionTimeout)?;
    if request.protocol_type.is_empty() || request.protocols.is_empty() {
        return Err(Code::InconsistentGroupProtocol);
    }
    if request
        .protocols
        .iter()
        .map(|it| it.name.len() + it.metadata.len())
        .sum::<usize>()
        > MEMBER_BYTES_MAX
    {
        NOTICES
            .once("the subscriptions of a group's member exceed 1 MiB; subscribe to fewer topics");
        return Err(Code::InvalidRequest);
    }
    let subscriptions = request
        .protocols
        .iter()
        .filter(|_| request.protocol_type == CONSUMER);
    let streams: BTreeSet<_> = subscriptions
        .flat_map(|it| topics_of(&it.metadata))
        .filter(|name| check_name(name).is_ok())
        .collect();
    Ok(MemberProfile {
        instance: request.group_instance_id.clone(),
        client_id: call.client_id.to_string(),
        client_host: call
            .session
            .connection
            .from
            .map(|from| format!("/{}", from.ip()))
            .unwrap_or_default(),
        session_timeout_ms,
        rebalance_timeout_ms: request
            .rebalance_timeout_ms
            .try_into()
            .unwrap_or(session_timeout_ms),
        protocols: request
            .protocols
            .iter()
            .map(|it| (it.name.clone(), it.metadata.to_vec()))
            .collect(),
        streams: streams.into_iter().map(String::from).collect(),
    })
}

/// The topics of a consumer's subscription, as far as it can be read. In all its versions they follow the version.
fn topics_of(subscription: &[u8]) -> impl Iterator<Item = &str> {
    let mut rest = subscription.get(2..).unwrap_or_default();
    (0..rest.try_get_i32().unwrap_or(0)).map_while(move |_| {
        let length = rest.try_get_u16().ok()?;
        str::from_utf8(rest.split_off(..length.into())?).ok()
    })
}

pub(crate) async fn sync(call: &Call, request: SyncGroupRequest) -> SyncGroupResponse {
    let synced = async {
        let sync = SyncGroup {
            group: group_name(call, &request.group_id)?,
            member: member_ref(
                request.member_id,
                request.group_instance_id,
                request.generation_id,
            ),
            assignments: request
                .assignments
                .into_iter()
                .map(|it| (it.member_id, it.assignment[..].into()))
                .collect(),
        };
        let own = call
            .broker
            .sync(sync, call.deadline)
            .await
            .map_err(code_of)?;
        let (protocol_type, protocol) = (own.group.protocol_type, own.group.protocol);
        if request.protocol_type.is_some_and(|it| it != protocol_type)
            || request.protocol_name.is_some_and(|it| it != protocol)
        {
            return Err(Code::InconsistentGroupProtocol);
        }
        Ok(SyncGroupResponse {
            protocol_type: Some(protocol_type),
            protocol_name: Some(protocol),
            assignment: Bytes::from_owner(own.assignment),
            ..Default::default()
        })
    };
    synced.await.unwrap_or_else(|error_code| SyncGroupResponse {
        error_code,
        ..Default::default()
    })
}

pub(crate) async fn heartbeat(call: &Call, request: HeartbeatRequest) -> HeartbeatResponse {
    let member = member_ref(
        request.member_id,
        request.group_instance_id,
        request.generation_id,
    );
    let heard = async {
        call.broker
            .heartbeat(
                &group_name(call, &request.group_id)?,
                &member,
                call.deadline,
            )
            .await
            .map_err(code_of)
    };
    let refusal = heard.await.err();
    note_if_lost(call, &request.group_id, refusal);
    HeartbeatResponse {
        error_code: refusal.unwrap_or_default(),
        ..Default::default()
    }
}

pub(crate) async fn leave(call: &Call, request: LeaveGroupRequest) -> LeaveGroupResponse {
    let mut response = LeaveGroupResponse::default();
    if call.version < 3 {
        response.error_code = left(call, &request.group_id, &request.member_id, None)
            .await
            .err()
            .unwrap_or_default();
    }
    for LeavingMember {
        member_id,
        group_instance_id,
        ..
    } in request.members
    {
        let error_code = left(
            call,
            &request.group_id,
            &member_id,
            group_instance_id.as_deref(),
        )
        .await
        .err()
        .unwrap_or_default();
        if !matches!(
            error_code,
            Code::None | Code::UnknownMemberId | Code::FencedInstanceId
        ) {
            return LeaveGroupResponse {
                error_code,
                ..Default::default()
            };
        }
        response.members.push(LeftMember {
            member_id,
            group_instance_id,
            error_code,
        });
    }
    response
}

async fn left(call: &Call, group: &str, id: &str, instance: Option<&str>) -> Result<(), Code> {
    call.broker
        .leave(&group_name(call, group)?, id, instance, call.deadline)
        .await
        .map_err(code_of)
}

/// Refuses a name that no group can have.
pub(super) fn group_name(call: &Call, id: &str) -> Result<GroupName, Code> {
    if Name::foreign(call.namespace(), id).is_err() {
        NOTICES.once("a `group.id` must be 1 to 255 bytes without control characters, and neither be `tr.other` nor begin with `tr.exclusive.` or `tr.delayed.`");
        return Err(Code::InvalidGroupId);
    }
    Ok(GroupName::new(call.namespace(), id))
}

/// A negative generation becomes one that no group has.
pub(super) fn member_ref(id: String, instance: Option<String>, generation: i32) -> MemberRef {
    MemberRef {
        id,
        instance,
        generation: generation as u32,
    }
}

pub(super) fn note_if_lost(call: &Call, group: &str, refusal: Option<Code>) {
    if let Some(Code::UnknownMemberId | Code::IllegalGeneration) = refusal {
        *call.session.lost_group() = Some(group.to_owned());
    }
}

/// Like [`code_of`], for a join or a commit. A client that still uses an old connection must repeat the call on a new one.
pub(super) fn closing_code_of(call: &Call, error: GroupError) -> Code {
    if let GroupError::Member(MemberRefusal::OldConnection) = error {
        call.session.is_outdated.store(true, Ordering::Relaxed);
    }
    code_of(error)
}

/// No answer to a call on a group has a text, so a cause that its code does not tell goes to the node's log.
pub(super) fn code_of(error: impl Into<GroupError>) -> Code {
    match error.into() {
        GroupError::Member(MemberRefusal::Unknown) => Code::UnknownMemberId,
        GroupError::Member(MemberRefusal::Fenced) => Code::FencedInstanceId,
        GroupError::Member(MemberRefusal::OtherGeneration) => Code::IllegalGeneration,
        GroupError::Member(MemberRefusal::Rebalancing) => Code::RebalanceInProgress,
        GroupError::Member(MemberRefusal::OtherProtocol) => Code::InconsistentGroupProtocol,
        GroupError::Member(MemberRefusal::OldConnection) => Code::NotCoordinator,
        GroupError::Problem(problem) => {
            let code = Code::of(&problem, Subject::Groups);
            if matches!(
                code,
                Code::InconsistentGroupProtocol
                    | Code::InvalidRequest
                    | Code::GroupMaxSizeReached
                    | Code::PolicyViolation
                    | Code::UnknownServerError
            ) {
                NOTICES.once(problem.message());
            }
            code
        }
    }
}
