//! What tools do with groups: ListGroups, DescribeGroups and DeleteGroups.

use std::collections::BTreeSet;

use bytes::Bytes;
use ticketrail_broker::{Groups, Membership, Problem};
use ticketrail_core::{GroupPhase, MembershipRow, Right};

use super::members::{CONSUMER, code_of, group_name};
use super::operations;
use crate::call::Call;
use crate::error::Code;
use crate::limits::ITEM_BYTES;
use crate::wire::*;

/// Tools ask every broker and join the answers, so each lists only its share.
pub(crate) async fn list(
    call: &Call,
    request: ListGroupsRequest,
) -> Result<ListGroupsResponse, Problem> {
    let brokers = call.brokers().await?;
    let lowered = |filter: Vec<String>| {
        filter
            .iter()
            .map(|it| it.to_ascii_lowercase())
            .collect::<BTreeSet<_>>()
    };
    let (states, types) = (
        lowered(request.states_filter),
        lowered(request.types_filter),
    );
    let passes = |filter: &BTreeSet<String>, word: &str| {
        filter.is_empty() || filter.contains(&word.to_ascii_lowercase())
    };
    let all = call
        .broker
        .groups_with_members(call.deadline)
        .await?
        .list(call.namespace())
        .await;
    let all = all.into_iter().map(|(group_id, row)| ListedGroup {
        group_id,
        protocol_type: protocol_type(&row),
        group_state: state_of(&row),
        ..Default::default()
    });
    let groups: Vec<_> = all
        .filter(|it| {
            brokers.is_own_share(&it.group_id)
                && passes(&states, it.group_state)
                && passes(&types, it.group_type)
        })
        .collect();
    call.reserve_answer(groups.len() * ITEM_BYTES).await?;
    Ok(ListGroupsResponse {
        groups,
        ..Default::default()
    })
}

pub(crate) async fn describe(
    call: &Call,
    request: DescribeGroupsRequest,
) -> Result<DescribeGroupsResponse, Problem> {
    let (groups, mut seen) = (
        call.broker.groups_with_members(call.deadline).await?,
        BTreeSet::new(),
    );
    let find = |id: &str| {
        let group = group_name(call, id)?;
        let found = groups.describe(&group, Right::Watch).map_err(code_of)?;
        Ok((
            found,
            operations::on_group(&groups, &group, request.include_authorized_operations),
        ))
    };
    let found: Vec<_> = request
        .groups
        .iter()
        .filter(|id| seen.insert(*id))
        .map(|id| (id.clone(), find(id)))
        .collect();
    let members = found
        .iter()
        .filter_map(|(_, found)| found.as_ref().ok()?.0.as_ref())
        .flat_map(|it| &it.members);
    let bytes = members
        .map(|(_, member)| member.profile.bytes() + member.assignment.len())
        .sum();
    call.reserve_answer(bytes).await?;
    let groups = found.into_iter().map(|(group_id, found)| match found {
        Ok((Some(found), authorized_operations)) => DescribedGroup {
            group_id,
            authorized_operations,
            ..described(found)
        },
        Ok((None, authorized_operations)) => DescribedGroup {
            group_id,
            authorized_operations,
            group_state: "Dead",
            ..Default::default()
        },
        Err(error_code) => DescribedGroup {
            group_id,
            error_code,
            ..Default::default()
        },
    });
    Ok(DescribeGroupsResponse {
        groups: groups.collect(),
        ..Default::default()
    })
}

/// As on Kafka, only a stable group shows its protocol and its assignments.
fn described(Membership { group, members }: Membership) -> DescribedGroup {
    let protocol = (group.phase == GroupPhase::Stable).then_some(group.protocol.as_str());
    let members = members
        .into_iter()
        .map(|(member_id, member)| DescribedMember {
            member_id,
            group_instance_id: member.profile.instance.clone(),
            client_id: member.profile.client_id.clone(),
            client_host: member.profile.client_host.clone(),
            metadata: Bytes::copy_from_slice(
                protocol
                    .and_then(|name| member.profile.metadata(name))
                    .unwrap_or_default(),
            ),
            assignment: protocol
                .map(|_| Bytes::from_owner(member.assignment))
                .unwrap_or_default(),
        });
    DescribedGroup {
        group_state: state_of(&group),
        protocol_type: protocol_type(&group),
        protocol_name: protocol.unwrap_or_default().to_owned(),
        members: members.collect(),
        ..Default::default()
    }
}

pub(crate) async fn delete(
    call: &Call,
    request: DeleteGroupsRequest,
) -> Result<DeleteGroupsResponse, Problem> {
    let groups = call.broker.groups_with_members(call.deadline).await?;
    let mut response = DeleteGroupsResponse::default();
    for group_id in request.groups {
        let error_code = delete_one(call, &groups, &group_id)
            .await
            .err()
            .unwrap_or_default();
        response.results.push(DeletedGroup {
            group_id,
            error_code,
        });
    }
    Ok(response)
}

async fn delete_one(call: &Call, groups: &Groups<'_>, id: &str) -> Result<(), Code> {
    let existed = groups
        .delete(&group_name(call, id)?, call.deadline)
        .await
        .map_err(code_of)?;
    existed.then_some(()).ok_or(Code::GroupIdNotFound)
}

fn state_of(group: &MembershipRow) -> &'static str {
    match group.phase {
        GroupPhase::Empty => "Empty",
        GroupPhase::Gathering | GroupPhase::Joining => "PreparingRebalance",
        GroupPhase::Syncing => "CompletingRebalance",
        GroupPhase::Stable => "Stable",
    }
}

/// A group that has only positions is one of consumers.
fn protocol_type(group: &MembershipRow) -> String {
    Some(group.protocol_type.as_str())
        .filter(|it| !it.is_empty())
        .unwrap_or(CONSUMER)
        .to_owned()
}
