//! Reports of each job's outcome, for applications that monitor their worker.

use futures_util::future::BoxFuture;

use super::Failure;
use crate::data::settlement::Settled;
use crate::error::Result;

/// How one call of a handler ended: see [`handle_and_report`](crate::ConsumerBuilder::handle_and_report).
#[derive(Debug)]
#[non_exhaustive]
pub struct JobReport {
    /// The id of the message.
    pub message_id: u64,
    /// The number of this delivery, from 1.
    pub delivery_count: u32,
    /// Why the message was not acknowledged; `None` if the handler succeeded.
    pub failure: Option<Failure>,
    /// The cluster's answer to the settlement; `CLOSED` if the worker ended before it came.
    pub settled: Result<Settled>,
    /// Whether this failure starts the [`failure_backoff`](crate::ConsumerBuilder::failure_backoff).
    pub starts_backoff: bool,
}

/// The application's callback for job reports.
pub(super) type Reporter = Box<dyn Fn(JobReport) -> BoxFuture<'static, ()> + Send + Sync>;
