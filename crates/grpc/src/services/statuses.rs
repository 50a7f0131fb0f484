//! `ticketrail.v1.StatusService`: the status, the result, the progress and the cancellation of single messages.

use std::sync::Arc;

use ticketrail_gateway::Gateway;
use ticketrail_proto::v1;
use ticketrail_proto::v1::status_service_server::StatusService;
use tonic::{Request, Response};

use super::Answer;
use crate::call::{AnswerShare, admitted};

/// `ticketrail.v1.StatusService`.
pub(crate) struct Statuses(pub(crate) Arc<Gateway>);

#[tonic::async_trait]
impl StatusService for Statuses {
    async fn get_message_status(
        &self,
        request: Request<v1::GetMessageStatusRequest>,
    ) -> Answer<v1::GetMessageStatusResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let (status, share) = broker.message_status(&request, deadline).await?;
        let status = Some(status);
        Ok(AnswerShare::with(
            v1::GetMessageStatusResponse { status },
            share,
        ))
    }

    async fn cancel_message(
        &self,
        request: Request<v1::CancelMessageRequest>,
    ) -> Answer<v1::CancelMessageResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let status = Some(broker.cancel_message(&request, deadline).await?);
        Ok(Response::new(v1::CancelMessageResponse { status }))
    }

    async fn report_progress(
        &self,
        request: Request<v1::ReportProgressRequest>,
    ) -> Answer<v1::ReportProgressResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        Ok(Response::new(
            broker.report_progress(request, deadline).await?,
        ))
    }

    async fn settle_with_output(
        &self,
        request: Request<v1::SettleWithOutputRequest>,
    ) -> Answer<v1::SettleWithOutputResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        Ok(Response::new(
            broker.settle_with_output(request, deadline).await?,
        ))
    }
}
