//! The archive in object storage. Its status is in [`Client::cluster`].

use std::time::Duration;

use ticketrail_api::unary::Unary;
use ticketrail_api::v1;

use crate::client::Client;
use crate::client::call::Repeat;
use crate::error::Result;
use crate::transport::pool::Route;

/// How much longer than other calls a node may take, since it waits for the bucket.
const BUCKET_WAIT_MAX: Duration = Duration::from_secs(60);

impl Client {
    /// Begins an archive, or changes its settings.
    ///
    /// # Errors
    ///
    /// `ARCHIVE_NOT_READY` if a member cannot use the bucket, or another cluster does; `NOT_YET` until all nodes run release 0.5.0;
    /// and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn enable_archive(
        &self,
        request: v1::EnableArchiveRequest,
    ) -> Result<v1::ArchiveStatus> {
        let enabled = self.call_on_bucket(request).await?;
        Ok(enabled.archive.unwrap_or_default())
    }

    /// Begins to turn the archive off. It is off once all members have fetched the messages that they lack.
    ///
    /// # Errors
    ///
    /// The errors common to all calls: see [`Error`](crate::Error).
    pub async fn disable_archive(&self) -> Result<v1::DisableArchiveResponse> {
        self.call_newer("an archive", Repeat::Always, v1::DisableArchiveRequest {})
            .await
    }

    /// Checks the next object of the archive.
    ///
    /// # Errors
    ///
    /// `ARCHIVE_NOT_READY` without an archive, or if its bucket fails; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn verify_archive(
        &self,
        request: v1::VerifyArchiveRequest,
    ) -> Result<v1::VerifyArchiveResponse> {
        self.call_on_bucket(request).await
    }

    async fn call_on_bucket<Q: Unary + Clone>(&self, request: Q) -> Result<Q::Response> {
        let call = || {
            self.call_waiting(
                Route::AnyNode,
                Repeat::Always,
                BUCKET_WAIT_MAX,
                request.clone(),
            )
        };
        self.past_older_nodes("an archive", call).await
    }
}
