//! The values that can be stored as the result of a message.

use bytes::Bytes;
use ticketrail_api::v1::JobResult;

/// A value that can be stored as the result of a message, in a queue with [`keep_results`](crate::QueueOptions::keep_results).
///
/// Text gets the content type `text/plain`, and bytes get none. `()` and `None` store nothing. For another content type, use a
/// [`JobResult`].
pub trait IntoJobResult {
    /// The result to store, if there is one.
    fn into_job_result(self) -> Option<JobResult>;
}

impl IntoJobResult for JobResult {
    fn into_job_result(self) -> Option<JobResult> {
        Some(self)
    }
}

impl IntoJobResult for () {
    fn into_job_result(self) -> Option<JobResult> {
        None
    }
}

impl<T: IntoJobResult> IntoJobResult for Option<T> {
    fn into_job_result(self) -> Option<JobResult> {
        self?.into_job_result()
    }
}

impl IntoJobResult for Bytes {
    fn into_job_result(self) -> Option<JobResult> {
        Some(JobResult {
            body: self,
            content_type: String::new(),
        })
    }
}

impl IntoJobResult for Vec<u8> {
    fn into_job_result(self) -> Option<JobResult> {
        Bytes::from(self).into_job_result()
    }
}

impl IntoJobResult for String {
    fn into_job_result(self) -> Option<JobResult> {
        Some(JobResult {
            body: self.into(),
            content_type: "text/plain; charset=utf-8".to_owned(),
        })
    }
}

impl IntoJobResult for &str {
    fn into_job_result(self) -> Option<JobResult> {
        self.to_owned().into_job_result()
    }
}
