//! `ticketrail.v1.ScheduleService`.

use std::sync::Arc;

use ticketrail_broker::limits::PAGE_DEFAULT;
use ticketrail_broker::{Name, Namespace, PageSize, Valid};
use ticketrail_gateway::Gateway;
use ticketrail_proto::public::commit_position;
use ticketrail_proto::v1;
use ticketrail_proto::v1::schedule_service_server::ScheduleService;
use tonic::{Request, Response};

use super::Answer;
use crate::call::admitted;
use crate::convert;

/// `ticketrail.v1.ScheduleService`.
pub(crate) struct Schedules(pub(crate) Arc<Gateway>);

#[tonic::async_trait]
impl ScheduleService for Schedules {
    async fn create_schedule(
        &self,
        request: Request<v1::CreateScheduleRequest>,
    ) -> Answer<v1::CreateScheduleResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let name = Name::to_create(&request.namespace, &request.name)?;
        let settings = Valid::schedule_settings(request.settings)?;
        let created = broker.create_schedule(name, settings, deadline).await?;
        Ok(Response::new(v1::CreateScheduleResponse {
            schedule: Some(created.schedule),
            already_existed: !created.changed,
            position: Some(commit_position(created.position)),
        }))
    }

    async fn get_schedule(
        &self,
        request: Request<v1::GetScheduleRequest>,
    ) -> Answer<v1::GetScheduleResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let name = Name::new(&request.namespace, &request.name, "name")?;
        let schedule = Some(broker.schedule(name, deadline).await?);
        Ok(Response::new(v1::GetScheduleResponse { schedule }))
    }

    async fn list_schedules(
        &self,
        request: Request<v1::ListSchedulesRequest>,
    ) -> Answer<v1::ListSchedulesResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let namespace = Namespace::new(&request.namespace)?;
        let size = PageSize::new(request.page_size, PAGE_DEFAULT)?;
        let after = convert::page_token(&request.page_token)?;
        let page = broker.schedules(namespace, after, size, request.failing_only, deadline);
        let (schedules, last) = page.await?;
        let token = last.as_deref().map(convert::next_page_token);
        Ok(Response::new(v1::ListSchedulesResponse {
            schedules,
            next_page_token: token.unwrap_or_default(),
        }))
    }

    async fn update_schedule(
        &self,
        request: Request<v1::UpdateScheduleRequest>,
    ) -> Answer<v1::UpdateScheduleResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let name = Name::new(&request.namespace, &request.name, "name")?;
        let settings = Valid::schedule_settings(request.settings)?;
        let revision = convert::revision(&request.etag)?;
        let updated = broker
            .update_schedule(name, settings, revision, deadline)
            .await?;
        Ok(Response::new(v1::UpdateScheduleResponse {
            schedule: Some(updated.schedule),
            position: Some(commit_position(updated.position)),
        }))
    }

    async fn pause_schedule(
        &self,
        request: Request<v1::PauseScheduleRequest>,
    ) -> Answer<v1::PauseScheduleResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let name = Name::new(&request.namespace, &request.name, "name")?;
        let paused = broker.pause_schedule(name, true, deadline).await?;
        Ok(Response::new(v1::PauseScheduleResponse {
            schedule: Some(paused.schedule),
            position: Some(commit_position(paused.position)),
        }))
    }

    async fn resume_schedule(
        &self,
        request: Request<v1::ResumeScheduleRequest>,
    ) -> Answer<v1::ResumeScheduleResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let name = Name::new(&request.namespace, &request.name, "name")?;
        let resumed = broker.pause_schedule(name, false, deadline).await?;
        Ok(Response::new(v1::ResumeScheduleResponse {
            schedule: Some(resumed.schedule),
            position: Some(commit_position(resumed.position)),
        }))
    }

    async fn run_schedule(
        &self,
        request: Request<v1::RunScheduleRequest>,
    ) -> Answer<v1::RunScheduleResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let name = Name::new(&request.namespace, &request.name, "name")?;
        let ran = broker.run_schedule(name, &request.request_id, deadline);
        Ok(Response::new(ran.await?))
    }

    async fn delete_schedule(
        &self,
        request: Request<v1::DeleteScheduleRequest>,
    ) -> Answer<v1::DeleteScheduleResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let name = Name::new(&request.namespace, &request.name, "name")?;
        let position = Some(commit_position(
            broker.delete_schedule(name, deadline).await?,
        ));
        Ok(Response::new(v1::DeleteScheduleResponse { position }))
    }
}
