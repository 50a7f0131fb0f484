//! `ticketrail.v1.DeadLetterService`: the letters themselves in `letters`, work on many of them in `jobs`.

mod jobs;
mod letters;

use std::sync::Arc;

use ticketrail_core::command::JobChange;
use ticketrail_gateway::Gateway;
use ticketrail_proto::v1::{self, dead_letter_service_server::DeadLetterService};
use tonic::{Request, Response, Status};

use crate::call::admitted;

/// `ticketrail.v1.DeadLetterService`.
pub(crate) struct DeadLetters(pub(crate) Arc<Gateway>);

type Answer<T> = Result<Response<T>, Status>;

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
        let job = Some(jobs::redrive(&self.0, request).await?);
        Ok(Response::new(v1::RedriveDeadLettersResponse { job }))
    }

    async fn delete_dead_letters(
        &self,
        request: Request<v1::DeleteDeadLettersRequest>,
    ) -> Answer<v1::DeleteDeadLettersResponse> {
        let job = Some(jobs::delete(&self.0, request).await?);
        Ok(Response::new(v1::DeleteDeadLettersResponse { job }))
    }

    async fn undo_redrive(
        &self,
        request: Request<v1::UndoRedriveRequest>,
    ) -> Answer<v1::UndoRedriveResponse> {
        let job = Some(jobs::undo(&self.0, request).await?);
        Ok(Response::new(v1::UndoRedriveResponse { job }))
    }

    async fn replace_dead_letter(
        &self,
        request: Request<v1::ReplaceDeadLetterRequest>,
    ) -> Answer<v1::ReplaceDeadLetterResponse> {
        Ok(Response::new(letters::replace(&self.0, request).await?))
    }

    async fn get_job(&self, request: Request<v1::GetJobRequest>) -> Answer<v1::GetJobResponse> {
        let job = Some(jobs::get(&self.0, request).await?);
        Ok(Response::new(v1::GetJobResponse { job }))
    }

    async fn list_jobs(
        &self,
        request: Request<v1::ListJobsRequest>,
    ) -> Answer<v1::ListJobsResponse> {
        Ok(Response::new(jobs::list(&self.0, request).await?))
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
