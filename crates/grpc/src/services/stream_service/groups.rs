//! Consumer groups: created, shown, changed, moved and deleted.

use prost::Message as _;
use ticketrail_broker::limits::{ANSWER_BYTES_MAX, FIELD_BYTES, PAGE_DEFAULT};
use ticketrail_broker::{
    GroupRef, Name, Namespace, PageSize, StartPosition, Valid, queue_settings,
};
use ticketrail_core::QueueSettings;
use ticketrail_gateway::Gateway;
use ticketrail_proto::{public, v1};
use tonic::Request;

use crate::call::admitted;
use crate::convert::{self, Checked};

/// What a page needs beside its groups: a token with two names.
const SPARE_BYTES: usize = 1 << 10;

pub(super) async fn create(
    gateway: &Gateway,
    request: Request<v1::CreateGroupRequest>,
) -> Checked<v1::CreateGroupResponse> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let group = GroupRef::to_create(&request.namespace, &request.stream, &request.name)?;
    let start = StartPosition::new(request.start, "start")?;
    let settings = Valid::group_settings(request.settings.as_ref())?;
    let committed = broker
        .create_group(group, start, settings.clone(), deadline)
        .await?;
    Ok(v1::CreateGroupResponse {
        tuned: broker.tuned(group.into(), &settings),
        group: Some(broker.known_group(group)?),
        already_existed: !committed.value,
        position: Some(convert::position_or_applied(committed.position, &broker)),
    })
}

pub(super) async fn get(
    gateway: &Gateway,
    request: Request<v1::GetGroupRequest>,
) -> Checked<v1::GetGroupResponse> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let group = GroupRef::new(&request.namespace, &request.stream, &request.name)?;
    let group = Some(broker.group(group, deadline).await?);
    Ok(v1::GetGroupResponse { group })
}

pub(super) async fn list(
    gateway: &Gateway,
    request: Request<v1::ListGroupsRequest>,
) -> Checked<v1::ListGroupsResponse> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let namespace = Namespace::new(&request.namespace)?;
    let asked = Some(request.stream.as_str()).filter(|name| !name.is_empty());
    let stream = asked
        .map(|name| Name::new(&request.namespace, name, "stream"))
        .transpose()?;
    let size = PageSize::new(request.page_size, PAGE_DEFAULT)?;
    let after = after(&request.page_token, asked)?;
    let found = broker.groups(namespace, stream, after, size, deadline);
    Ok(page(found.await?, size.get()))
}

pub(super) async fn update(
    gateway: &Gateway,
    request: Request<v1::UpdateGroupRequest>,
) -> Checked<v1::UpdateGroupResponse> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let group = GroupRef::new(&request.namespace, &request.stream, &request.name)?;
    let mask = request.update_mask.unwrap_or_default();
    let update = queue_settings::update(request.settings.as_ref(), &mask.paths)?;
    let revision = convert::revision(&request.etag)?;
    let by = |now: &QueueSettings| Valid::changes(&update, group.into(), now);
    let committed = broker
        .change_queue(group.into(), by, revision, deadline)
        .await?;
    Ok(v1::UpdateGroupResponse {
        group: Some(broker.known_group(group)?),
        position: Some(convert::position_or_applied(committed.position, &broker)),
    })
}

pub(super) async fn seek(
    gateway: &Gateway,
    request: Request<v1::SeekGroupRequest>,
) -> Checked<v1::SeekGroupResponse> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let group = GroupRef::new(&request.namespace, &request.stream, &request.name)?;
    let to = StartPosition::new(request.to, "to")?;
    let committed = broker
        .seek_group(group, to, request.validate_only, deadline)
        .await?;
    let seek = committed.value;
    Ok(v1::SeekGroupResponse {
        offset: seek.offset.0,
        time: seek.time.map(public::timestamp),
        replayed: seek.replayed,
        skipped: seek.skipped,
        previous_offset: seek.previous.0,
        position: committed.position.map(public::commit_position),
    })
}

pub(super) async fn delete(
    gateway: &Gateway,
    request: Request<v1::DeleteGroupRequest>,
) -> Checked<v1::DeleteGroupResponse> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let group = GroupRef::new(&request.namespace, &request.stream, &request.name)?;
    let committed = broker.delete_queue(group.into(), false, deadline).await?;
    Ok(v1::DeleteGroupResponse {
        position: committed.position.map(public::commit_position),
    })
}

/// A page of up to `size` groups, small enough for any client to accept.
fn page(found: Vec<v1::Group>, size: usize) -> v1::ListGroupsResponse {
    let (mut page, mut bytes) = (v1::ListGroupsResponse::default(), SPARE_BYTES);
    for group in found {
        bytes += group.encoded_len() + FIELD_BYTES;
        let is_full = page.groups.len() == size || bytes > ANSWER_BYTES_MAX;
        if let Some(last) = page.groups.last().filter(|_| is_full) {
            page.next_page_token = page_token(&last.stream, &last.name);
            break;
        }
        page.groups.push(group);
    }
    page
}

/// The token of the page after this group. Names may contain any separator that can be printed, so it begins with a length.
fn page_token(stream: &str, group: &str) -> String {
    format!("{}:{stream}:{group}", stream.len())
}

/// The group after which a page begins. `asked` is the stream that the request names.
fn after<'a>(page_token: &'a str, asked: Option<&str>) -> Checked<Option<GroupRef<'a>>> {
    if page_token.is_empty() {
        return Ok(None);
    }
    let read = || {
        let (length, names) = page_token.split_once(':')?;
        let (stream, group) = names.split_at_checked(length.parse().ok()?)?;
        let group = group.strip_prefix(':')?;
        let group = GroupRef::new("", stream, group).ok()?;
        asked.is_none_or(|asked| asked == stream).then_some(group)
    };
    read().map(Some).ok_or_else(convert::bad_token)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_names_its_group_whatever_the_names_contain() {
        for (stream, group) in [("events", "billing"), ("3:a:b", ":"), ("größe", "é:1")] {
            let token = page_token(stream, group);
            let expected = Some(GroupRef::new("", stream, group).unwrap());
            assert_eq!(after(&token, None).unwrap(), expected);
            assert_eq!(after(&token, Some(stream)).unwrap(), expected);
            assert!(after(&token, Some("another")).is_err());
        }
        for token in ["x", "9:a:b", "1:ab", "1:é:b", "0::b", "1:a:", "after:a"] {
            assert!(after(token, None).is_err(), "{token}");
        }
    }
}
