//! Schedules.

use ticketrail_api::v1;

use super::PAGE_SIZE;
use crate::client::Client;
use crate::client::call::{Repeat, all_pages};
use crate::data::random_id::random_id;
use crate::error::Result;

/// The description of these calls in the `NOT_YET` error for a cluster that is not upgraded.
const WHAT: &str = "a call about schedules";

impl Client {
    /// Creates a schedule, unless it exists with the same settings. So a program can declare its schedules each time it starts.
    ///
    /// ```no_run
    /// use ticketrail_client::{Client, ScheduleOptions};
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// let nightly = ScheduleOptions::cron("0 2 * * *").zone("Europe/Zurich").queue("reports").message("all shops");
    /// client.create_schedule("nightly", nightly).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// `INVALID_FIELD`, also for an expression that never fires or an unknown zone; `QUEUE_NOT_FOUND`, `EXCHANGE_NOT_FOUND`;
    /// `ALREADY_EXISTS` if it has other settings; `TOO_MANY_SCHEDULES`, `QUOTA_EXCEEDED`; `NOT_YET` until the cluster is upgraded to
    /// release 0.4.0; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn create_schedule(
        &self,
        name: impl Into<String>,
        settings: impl Into<v1::ScheduleSettings>,
    ) -> Result<v1::CreateScheduleResponse> {
        let request = v1::CreateScheduleRequest {
            namespace: self.namespace.clone(),
            name: name.into(),
            settings: Some(settings.into()),
        };
        self.call_newer(WHAT, Repeat::Always, request).await
    }

    /// Returns a schedule, with its next five times and its latest outcomes. Its message is absent for a user who may not peek.
    ///
    /// # Errors
    ///
    /// `SCHEDULE_NOT_FOUND`, `NOT_YET`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn get_schedule(&self, name: impl Into<String>) -> Result<v1::Schedule> {
        let request = v1::GetScheduleRequest {
            namespace: self.namespace.clone(),
            name: name.into(),
        };
        let response = self.call_newer(WHAT, Repeat::Always, request).await?;
        Ok(response.schedule.unwrap_or_default())
    }

    /// All schedules of the namespace, by name, without their messages.
    ///
    /// # Errors
    ///
    /// As [`list_schedules_page`](Client::list_schedules_page).
    pub async fn list_schedules(&self) -> Result<Vec<v1::Schedule>> {
        all_pages(|page_token| async {
            let request = v1::ListSchedulesRequest {
                page_token,
                ..Default::default()
            };
            let page = self.list_schedules_page(request).await?;
            Ok((page.schedules, page.next_page_token))
        })
        .await
    }

    /// A page of the schedules, or of those that fail. The namespace of the request is filled in.
    ///
    /// # Errors
    ///
    /// `NAMESPACE_NOT_FOUND`, `INVALID_FIELD`, `NOT_YET`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn list_schedules_page(
        &self,
        mut request: v1::ListSchedulesRequest,
    ) -> Result<v1::ListSchedulesResponse> {
        self.fill_namespace(&mut request.namespace);
        request.page_size.get_or_insert(PAGE_SIZE);
        self.call_newer(WHAT, Repeat::Always, request).await
    }

    /// Replaces all settings of a schedule. It keeps its history, and stays paused if it was.
    ///
    /// # Errors
    ///
    /// `SCHEDULE_NOT_FOUND`; and those of [`create_schedule`](Client::create_schedule) for the settings.
    pub async fn update_schedule(
        &self,
        name: impl Into<String>,
        settings: impl Into<v1::ScheduleSettings>,
    ) -> Result<v1::Schedule> {
        self.update_schedule_if(name, settings, "").await
    }

    /// As [`update_schedule`](Client::update_schedule), if the schedule still has the `etag` that was read.
    ///
    /// # Errors
    ///
    /// `ETAG_MISMATCH`; and as [`update_schedule`](Client::update_schedule). The call is not retried if its outcome is unknown.
    pub async fn update_schedule_if(
        &self,
        name: impl Into<String>,
        settings: impl Into<v1::ScheduleSettings>,
        etag: impl Into<String>,
    ) -> Result<v1::Schedule> {
        let request = v1::UpdateScheduleRequest {
            namespace: self.namespace.clone(),
            name: name.into(),
            settings: Some(settings.into()),
            etag: etag.into(),
        };
        let repeat = match request.etag.is_empty() {
            true => Repeat::Always,
            false => Repeat::IfNothingDone,
        };
        let response = self.call_newer(WHAT, repeat, request).await?;
        Ok(response.schedule.unwrap_or_default())
    }

    /// Pauses a schedule. The occurrences of the pause are skipped.
    ///
    /// # Errors
    ///
    /// As [`get_schedule`](Client::get_schedule).
    pub async fn pause_schedule(&self, name: impl Into<String>) -> Result<v1::Schedule> {
        let request = v1::PauseScheduleRequest {
            namespace: self.namespace.clone(),
            name: name.into(),
        };
        let response = self.call_newer(WHAT, Repeat::Always, request).await?;
        Ok(response.schedule.unwrap_or_default())
    }

    /// Resumes a paused schedule.
    ///
    /// # Errors
    ///
    /// As [`get_schedule`](Client::get_schedule).
    pub async fn resume_schedule(&self, name: impl Into<String>) -> Result<v1::Schedule> {
        let request = v1::ResumeScheduleRequest {
            namespace: self.namespace.clone(),
            name: name.into(),
        };
        let response = self.call_newer(WHAT, Repeat::Always, request).await?;
        Ok(response.schedule.unwrap_or_default())
    }

    /// Publishes a schedule's message now, even if the schedule is paused or its previous message is not done. Retries store it once.
    ///
    /// # Errors
    ///
    /// Those of [`get_schedule`](Client::get_schedule) and of [`publish`](Client::publish).
    pub async fn run_schedule(&self, name: impl Into<String>) -> Result<v1::RunScheduleResponse> {
        let request = v1::RunScheduleRequest {
            namespace: self.namespace.clone(),
            name: name.into(),
            request_id: random_id(),
        };
        self.call_newer(WHAT, Repeat::WithRequestId, request).await
    }

    /// Deletes a schedule. The messages that it has published stay.
    ///
    /// # Errors
    ///
    /// As [`get_schedule`](Client::get_schedule). The call is not retried if its outcome is unknown.
    pub async fn delete_schedule(
        &self,
        name: impl Into<String>,
    ) -> Result<v1::DeleteScheduleResponse> {
        let request = v1::DeleteScheduleRequest {
            namespace: self.namespace.clone(),
            name: name.into(),
        };
        self.call_newer(WHAT, Repeat::IfNothingDone, request).await
    }
}
