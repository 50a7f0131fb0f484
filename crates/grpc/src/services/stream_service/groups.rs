//! Consumer groups: created, shown, changed, moved and deleted.

use std::time::Duration;

use prost::Message as _;
use ticketrail_broker::limits::ANSWER_BYTES_MAX;
use ticketrail_broker::{
    Broker, OnBehalf, Place, Sight, check, namespace_or_default, queue_settings,
};
use ticketrail_core::{QueueSettings, QueueView, Right, State, WallTime, join_group};
use ticketrail_gateway::Gateway;
use ticketrail_gateway::clients::Removal;
use ticketrail_proto::error::Problem;
use ticketrail_proto::{public, v1};
use tonic::Request;

use crate::call::{admitted, client_of};
use crate::convert::{self, Checked, duration_to_proto};
use crate::limits;
use crate::services::queue_admin::stats;
use crate::services::topology::{active_consumer, first_failing};

/// What a page needs beside its groups: a token with two names.
const SPARE_BYTES: usize = 1 << 10;

pub(super) async fn create(
    gateway: &Gateway,
    request: Request<v1::CreateGroupRequest>,
) -> Checked<v1::CreateGroupResponse> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let v1::CreateGroupRequest {
        namespace,
        stream,
        name,
        start,
        settings,
    } = request;
    let joined = check::group(&namespace, &stream, &name)?;
    check::new_name(&name, "name")?;
    let start = Place::new(start, "start")?;
    let settings = queue_settings::of_group(settings.as_ref())?;
    let written = broker
        .create_group(
            &namespace,
            &stream,
            &name,
            start,
            settings.clone(),
            deadline,
        )
        .await?;
    let (group, at) = look(&broker, &namespace, &joined)?;
    Ok(v1::CreateGroupResponse {
        tuned: convert::setting_changes(broker.tuned(&namespace, &joined, &settings)),
        group: Some(group),
        already_existed: !written.value,
        position: Some(written.position.map_or(at, convert::commit_position)),
    })
}

pub(super) async fn get(
    gateway: &Gateway,
    request: Request<v1::GetGroupRequest>,
) -> Checked<v1::GetGroupResponse> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let joined = check::group(&request.namespace, &request.stream, &request.name)?;
    let sight = broker.sight();
    let show = |state: &State, view: QueueView<'_>| group_to_proto(state, &sight, view, &broker);
    let group = broker.read_queue_as(Right::Watch, &request.namespace, &joined, deadline, show);
    Ok(v1::GetGroupResponse {
        group: Some(group.await?),
    })
}

pub(super) async fn list(
    gateway: &Gateway,
    request: Request<v1::ListGroupsRequest>,
) -> Checked<v1::ListGroupsResponse> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    check::namespace(&request.namespace)?;
    let stream = Some(request.stream.as_str()).filter(|name| !name.is_empty());
    if let Some(stream) = stream {
        check::name(stream, "stream")?;
    }
    let size = convert::page_size(request.page_size, limits::PAGE_DEFAULT)?;
    let after = after(&request.page_token, stream)?;
    let namespace = namespace_or_default(&request.namespace);
    let show = |state: &State, sight: &Sight| -> Vec<v1::Group> {
        let rest = sight.groups(state, namespace, stream, after.as_deref());
        let rest = rest.map(|view| group_to_proto(state, sight, view, &broker));
        rest.take(size + 1).collect()
    };
    let found = match stream {
        Some(stream) => {
            broker.find_stream(namespace, stream, deadline).await?;
            let sight = broker.sight();
            broker.replica().with_state(|state| show(state, &sight))
        }
        None => broker.read_namespace(namespace, deadline, show).await?,
    };
    Ok(page(found, size))
}

pub(super) async fn update(
    gateway: &Gateway,
    request: Request<v1::UpdateGroupRequest>,
) -> Checked<v1::UpdateGroupResponse> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let namespace = &request.namespace;
    let joined = check::group(namespace, &request.stream, &request.name)?;
    let mask = request.update_mask.unwrap_or_default();
    let change = queue_settings::update(request.settings.as_ref(), &mask.paths)?;
    let revision = convert::revision(&request.etag)?;
    let by = |now: &QueueSettings| change.of_group(now);
    let written = broker
        .change_queue(namespace, &joined, by, revision, deadline)
        .await?;
    let (group, at) = look(&broker, namespace, &joined)?;
    Ok(v1::UpdateGroupResponse {
        group: Some(group),
        position: Some(written.position.map_or(at, convert::commit_position)),
    })
}

pub(super) async fn seek(
    gateway: &Gateway,
    request: Request<v1::SeekGroupRequest>,
) -> Checked<v1::SeekGroupResponse> {
    let removal = Removal::by(client_of(&request), "moved a group");
    let (request, deadline, broker) = admitted(gateway, request)?;
    let v1::SeekGroupRequest {
        namespace,
        stream,
        name,
        to,
        validate_only,
    } = request;
    check::group(&namespace, &stream, &name)?;
    let to = Place::new(to, "to")?;
    let seeking = broker.seek_group(&namespace, &stream, &name, to, validate_only, deadline);
    let written = if validate_only {
        seeking.await?
    } else {
        let mut removal = removal.of(&namespace, Some(&stream)).in_group(&name);
        let written = removal.outcome(seeking).await?;
        removal.tell_seek(&written.value);
        written
    };
    let sought = written.value;
    Ok(v1::SeekGroupResponse {
        offset: sought.offset.0,
        time: sought.time.map(convert::timestamp),
        replayed: sought.replayed,
        skipped: sought.skipped,
        previous_offset: sought.previous.0,
        position: written.position.map(convert::commit_position),
    })
}

pub(super) async fn delete(
    gateway: &Gateway,
    request: Request<v1::DeleteGroupRequest>,
) -> Checked<v1::DeleteGroupResponse> {
    let removal = Removal::by(client_of(&request), "deleted a group");
    let (request, deadline, broker) = admitted(gateway, request)?;
    let v1::DeleteGroupRequest {
        namespace,
        stream,
        name,
    } = request;
    let joined = check::group(&namespace, &stream, &name)?;
    let mut removal = removal.of(&namespace, Some(&stream)).in_group(&name);
    let deleting = broker.delete_queue(&namespace, &joined, false, deadline);
    let written = removal.outcome(deleting).await?;
    removal.tell_messages(written.value.messages);
    Ok(v1::DeleteGroupResponse {
        position: written.position.map(convert::commit_position),
    })
}

/// A group as this node has it now: at least as new as what was just answered here.
fn look(
    broker: &OnBehalf,
    namespace: &str,
    joined: &str,
) -> Checked<(v1::Group, v1::CommitPosition)> {
    let (namespace, sight) = (namespace_or_default(namespace), broker.sight());
    let found = broker.replica().with_state(|state| {
        let group = group_to_proto(state, &sight, state.queue(namespace, joined)?, broker);
        let index = state.applied_index();
        Some((group, v1::CommitPosition { index, place: 0 }))
    });
    // Deleted by another call in between.
    found.ok_or_else(|| Problem::queue_not_found(namespace, joined))
}

fn group_to_proto(state: &State, sight: &Sight, view: QueueView<'_>, broker: &Broker) -> v1::Group {
    let group = view.group.expect("only groups have joined names");
    let (stream, name) = convert::queue_and_group(view.name);
    // Replicated time stands still while nothing is written, and the lag grows all the same.
    let age_ms = |came: WallTime| broker.wall_now_ms().saturating_sub(came.0);
    let lag_time = Duration::from_millis(group.oldest_pending_time.map_or(0, age_ms));
    v1::Group {
        namespace: view.namespace.to_owned(),
        stream,
        name,
        settings: Some(public::group_settings(view.settings)),
        incarnation: view.id.0,
        etag: convert::etag(view.revision),
        created_at: view.created_at.map(convert::timestamp),
        paused: view.settings.paused,
        next_offset: group.next_offset.0,
        oldest_pending_offset: group.oldest_pending_offset.0,
        lag: group.lag,
        lag_time: Some(duration_to_proto(lag_time)),
        stats: Some(stats(state, view, broker)),
        active_consumer: active_consumer(state, view),
        first_failing: first_failing(sight, view),
    }
}

/// A page of up to `size` groups, small enough for any client to accept.
fn page(found: Vec<v1::Group>, size: usize) -> v1::ListGroupsResponse {
    let (mut page, mut bytes) = (v1::ListGroupsResponse::default(), SPARE_BYTES);
    for group in found {
        bytes += group.encoded_len() + limits::FIELD_BYTES;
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

/// The joined name after which a page begins. `asked` is the stream that the request names.
fn after(page_token: &str, asked: Option<&str>) -> Checked<Option<String>> {
    if page_token.is_empty() {
        return Ok(None);
    }
    let read = || {
        let (length, names) = page_token.split_once(':')?;
        let (stream, group) = names.split_at_checked(length.parse().ok()?)?;
        let group = group.strip_prefix(':')?;
        let is_ours =
            check::group("", stream, group).is_ok() && asked.is_none_or(|asked| asked == stream);
        is_ours.then(|| join_group(stream, group))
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
            let joined = Some(join_group(stream, group));
            assert_eq!(after(&token, None).unwrap(), joined);
            assert_eq!(after(&token, Some(stream)).unwrap(), joined);
            assert!(after(&token, Some("another")).is_err());
        }
        for token in ["x", "9:a:b", "1:ab", "1:é:b", "0::b", "1:a:", "after:a"] {
            assert!(after(token, None).is_err(), "{token}");
        }
    }
}
