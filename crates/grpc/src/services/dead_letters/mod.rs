//! `ticketrail.v1.DeadLetterService`: summaries and corrections of dead letters, and jobs on many of them.

mod jobs;
mod letters;

use std::sync::Arc;

use ticketrail_broker::limits::PAGE_DEFAULT;
use ticketrail_broker::{Namespace, NewMessage, PageSize, QueueRef, Replacement, Valid};
use ticketrail_core::command::JobChange;
use ticketrail_core::{JobId, MessageId, Offset};
use ticketrail_gateway::Gateway;
use ticketrail_proto::error::Problem;
use ticketrail_proto::public;
use ticketrail_proto::v1::{self, dead_letter_service_server::DeadLetterService};
use tonic::{Request, Response};

use super::Answer;
use crate::call::admitted;
use crate::convert;

/// `ticketrail.v1.DeadLetterService`.
pub(crate) struct DeadLetters(pub(crate) Arc<Gateway>);

#[tonic::async_trait]
impl DeadLetterService for DeadLetters {
    async fn summarize_dead_letters(
        &self,
        request: Request<v1::SummarizeDeadLettersRequest>,
    ) -> Answer<v1::SummarizeDeadLettersResponse> {
        Ok(Response::new(letters::summarize(&self.0, request).await?))
    }

    async fn redrive_dead_letters(
        &self,
        request: Request<v1::RedriveDeadLettersRequest>,
    ) -> Answer<v1::RedriveDeadLettersResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let job = Valid::redrive(request.to.as_ref(), request.messages_per_second)?;
        let queue = QueueRef::new(&request.namespace, &request.queue, &request.group)?;
        let job = Some(jobs::start(&broker, queue, job, request.filter, deadline).await?);
        Ok(Response::new(v1::RedriveDeadLettersResponse { job }))
    }

    async fn delete_dead_letters(
        &self,
        request: Request<v1::DeleteDeadLettersRequest>,
    ) -> Answer<v1::DeleteDeadLettersResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let queue = QueueRef::new(&request.namespace, &request.queue, &request.group)?;
        let job = jobs::start(&broker, queue, Valid::deletion(), request.filter, deadline);
        let job = Some(job.await?);
        Ok(Response::new(v1::DeleteDeadLettersResponse { job }))
    }

    async fn undo_redrive(
        &self,
        request: Request<v1::UndoRedriveRequest>,
    ) -> Answer<v1::UndoRedriveResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let namespace = Namespace::new(&request.namespace)?;
        let started = broker.undo_redrive(namespace, JobId(request.job_id), deadline);
        let job = Some(broker.known_job(namespace, started.await?.value)?);
        Ok(Response::new(v1::UndoRedriveResponse { job }))
    }

    async fn replace_dead_letter(
        &self,
        request: Request<v1::ReplaceDeadLetterRequest>,
    ) -> Answer<v1::ReplaceDeadLetterResponse> {
        let trace = convert::trace(&request);
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let queue = QueueRef::new(&request.namespace, &request.queue, &request.group)?;
        let id = (request.message_id != 0).then_some(MessageId(request.message_id));
        let replacement = Replacement::new(id, request.offset.map(Offset), request.keep_times)?;
        let missing = || Problem::invalid_field("message", "given");
        let message = request.message.ok_or_else(missing)?;
        // The replacement must reach a queue; otherwise both it and the dead letter would be lost.
        let is_mandatory = true;
        let body_bytes_max = self.0.limits.body_bytes_max;
        let message = NewMessage::new(
            request.exchange,
            request.routing_key,
            is_mandatory,
            &message,
            &trace,
            body_bytes_max,
        )?;
        let committed = broker
            .replace_dead_letter(queue, replacement, message, deadline)
            .await?;
        let (message, queues) = committed.value;
        Ok(Response::new(v1::ReplaceDeadLetterResponse {
            message_id: message.0,
            queues,
            position: committed.position.map(public::commit_position),
        }))
    }

    async fn get_job(&self, request: Request<v1::GetJobRequest>) -> Answer<v1::GetJobResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let namespace = Namespace::new(&request.namespace)?;
        let job = broker.job(namespace, JobId(request.job_id), deadline);
        let job = Some(job.await?);
        Ok(Response::new(v1::GetJobResponse { job }))
    }

    async fn list_jobs(
        &self,
        request: Request<v1::ListJobsRequest>,
    ) -> Answer<v1::ListJobsResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let namespace = Namespace::new(&request.namespace)?;
        let size = PageSize::new(request.page_size, PAGE_DEFAULT)?;
        let before = jobs::before(&request.page_token)?;
        let jobs = broker.jobs(namespace, before, size, deadline).await?;
        Ok(Response::new(jobs::page(jobs.into_iter(), size.get())))
    }

    async fn pause_job(
        &self,
        request: Request<v1::PauseJobRequest>,
    ) -> Answer<v1::PauseJobResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let v1::PauseJobRequest { namespace, job_id } = request;
        let job = jobs::change(&broker, &namespace, job_id, JobChange::Pause, deadline);
        let job = Some(job.await?);
        Ok(Response::new(v1::PauseJobResponse { job }))
    }

    async fn resume_job(
        &self,
        request: Request<v1::ResumeJobRequest>,
    ) -> Answer<v1::ResumeJobResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let v1::ResumeJobRequest { namespace, job_id } = request;
        let job = jobs::change(&broker, &namespace, job_id, JobChange::Resume, deadline);
        let job = Some(job.await?);
        Ok(Response::new(v1::ResumeJobResponse { job }))
    }

    async fn cancel_job(
        &self,
        request: Request<v1::CancelJobRequest>,
    ) -> Answer<v1::CancelJobResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let v1::CancelJobRequest { namespace, job_id } = request;
        let job = jobs::change(&broker, &namespace, job_id, JobChange::Cancel, deadline);
        let job = Some(job.await?);
        Ok(Response::new(v1::CancelJobResponse { job }))
    }
}
