//! `ticketrail.v1.StreamService`: consumer groups, and reading without a group.

mod groups;

use std::sync::Arc;

use ticketrail_broker::limits::PAGE_DEFAULT;
use ticketrail_broker::{
    Bound, GroupRef, Name, Namespace, PageSize, ReadStream, StartPosition, Valid, queue_settings,
};
use ticketrail_core::QueueSettings;
use ticketrail_gateway::Gateway;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1::stream_service_server::StreamService;
use ticketrail_proto::{public, v1};
use tonic::{Request, Response};

use super::Answer;
use crate::call::{AnswerShare, admitted};
use crate::convert;

/// `ticketrail.v1.StreamService`.
pub(crate) struct Streams(pub(crate) Arc<Gateway>);

#[tonic::async_trait]
impl StreamService for Streams {
    async fn create_group(
        &self,
        request: Request<v1::CreateGroupRequest>,
    ) -> Answer<v1::CreateGroupResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let group = GroupRef::to_create(&request.namespace, &request.stream, &request.name)?;
        let start = StartPosition::new(request.start, "start")?;
        let settings = Valid::group_settings(request.settings.as_ref())?;
        let committed = broker
            .create_group(group, start, settings.clone(), deadline)
            .await?;
        Ok(Response::new(v1::CreateGroupResponse {
            tuned: broker.tuned(group.into(), &settings),
            group: Some(broker.known_group(group)?),
            already_existed: !committed.value,
            position: Some(convert::position_or_applied(committed.position, &broker)),
        }))
    }

    async fn get_group(
        &self,
        request: Request<v1::GetGroupRequest>,
    ) -> Answer<v1::GetGroupResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let group = GroupRef::new(&request.namespace, &request.stream, &request.name)?;
        let group = Some(broker.group(group, deadline).await?);
        Ok(Response::new(v1::GetGroupResponse { group }))
    }

    async fn list_groups(
        &self,
        request: Request<v1::ListGroupsRequest>,
    ) -> Answer<v1::ListGroupsResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let namespace = Namespace::new(&request.namespace)?;
        let asked = Some(request.stream.as_str()).filter(|name| !name.is_empty());
        let stream = asked
            .map(|name| Name::new(&request.namespace, name, "stream"))
            .transpose()?;
        let size = PageSize::new(request.page_size, PAGE_DEFAULT)?;
        let after = groups::after(&request.page_token, asked)?;
        let found = broker.groups(namespace, stream, after, size, deadline);
        Ok(Response::new(groups::page(found.await?, size.get())))
    }

    async fn update_group(
        &self,
        request: Request<v1::UpdateGroupRequest>,
    ) -> Answer<v1::UpdateGroupResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let group = GroupRef::new(&request.namespace, &request.stream, &request.name)?;
        let mask = request.update_mask.unwrap_or_default();
        let update = queue_settings::update(request.settings.as_ref(), &mask.paths)?;
        let revision = convert::revision(&request.etag)?;
        let by = |now: &QueueSettings| Valid::changes(&update, group.into(), now);
        let committed = broker
            .change_queue(group.into(), by, revision, deadline)
            .await?;
        Ok(Response::new(v1::UpdateGroupResponse {
            group: Some(broker.known_group(group)?),
            position: Some(convert::position_or_applied(committed.position, &broker)),
        }))
    }

    async fn seek_group(
        &self,
        request: Request<v1::SeekGroupRequest>,
    ) -> Answer<v1::SeekGroupResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let group = GroupRef::new(&request.namespace, &request.stream, &request.name)?;
        let is_preview = request.validate_only;
        let committed = match (request.to, request.to_in_partition) {
            (to, None) => {
                let to = StartPosition::new(to, "to")?;
                broker.seek_group(group, to, is_preview, deadline).await?
            }
            (None, Some(to)) => {
                broker
                    .seek_in_partition(group, to, is_preview, deadline)
                    .await?
            }
            (Some(_), Some(_)) => {
                let must = "left out if `to` is given";
                return Err(Problem::invalid_field("to_in_partition", must).into());
            }
        };
        let seek = committed.value;
        Ok(Response::new(v1::SeekGroupResponse {
            offset: seek.offset.0,
            time: seek.time.map(public::timestamp),
            replayed: seek.replayed,
            skipped: seek.skipped,
            previous_offset: seek.previous.0,
            position: committed.position.map(public::commit_position),
        }))
    }

    async fn delete_group(
        &self,
        request: Request<v1::DeleteGroupRequest>,
    ) -> Answer<v1::DeleteGroupResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let group = GroupRef::new(&request.namespace, &request.stream, &request.name)?;
        let committed = broker.delete_queue(group.into(), false, deadline).await?;
        Ok(Response::new(v1::DeleteGroupResponse {
            position: committed.position.map(public::commit_position),
        }))
    }

    async fn read_stream(
        &self,
        request: Request<v1::ReadStreamRequest>,
    ) -> Answer<v1::ReadStreamResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let asked = ReadStream::new(&request)?;
        let _slot = if asked.wait().is_zero() {
            None
        } else {
            // A stopping node refuses the long poll here. If it sent an empty answer instead, the reader would retry in a tight loop.
            let holder = broker.holder(&request.namespace);
            Some(self.0.slot(Bound::LongPolls, holder)?)
        };
        let page = broker.read_stream(asked, deadline).await?;
        let mut messages = Vec::with_capacity(page.messages.len());
        for kept in page.messages {
            messages.push(kept.into_public(request.without_bodies)?);
        }
        let answer = v1::ReadStreamResponse {
            messages,
            next_offset: page.next_offset.0,
            first_offset: page.first_offset.0,
            end_offset: page.end_offset.0,
            incarnation: page.stream.0,
            stream_id: format!("{:016x}", page.stream_id),
        };
        Ok(AnswerShare::with(answer, page.share))
    }
}
