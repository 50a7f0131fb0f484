//! The methods of [`ConsumerBuilder`] that start a worker.

use std::fmt;
use std::time::Duration;

use futures_util::TryFutureExt;

use super::output::Output;
use super::{Failure, Handling, Job, JobReport, Reporter, Worker};
use crate::consumer::{AdaptivePrefetch, ConsumerBuilder};
use crate::data::job_result::IntoJobResult;
use crate::error::{Error, Result};
use crate::publish::Publication;

/// The most handlers that may run at a time.
const CONCURRENCY_MAX: u32 = 10_000;

impl ConsumerBuilder {
    /// Starts a worker that runs `handler` on each delivery in a separate task, and settles the delivery according to the handler's result.
    /// Returns once the queue is known to exist. See [`Worker`].
    ///
    /// # Errors
    ///
    /// As [`start`](Self::start).
    pub async fn handle<H, F>(self, handler: H) -> Result<Worker>
    where
        H: Fn(Job) -> F + Send + Sync + 'static,
        F: Future<Output = Result<(), Failure>> + Send + 'static,
    {
        self.work(handler, None).await
    }

    /// As [`handle`](Self::handle), and calls `report` when the cluster has answered a job's settlement. Use it to act on what
    /// became of a message, such as to raise an alert for a dead letter.
    ///
    /// A job counts against the [`concurrency`](Self::concurrency) until its report has returned, which adds a round trip to each.
    /// A job that a drain interrupts is not reported.
    ///
    /// # Errors
    ///
    /// As [`start`](Self::start).
    pub async fn handle_and_report<H, F, R, G>(self, handler: H, report: R) -> Result<Worker>
    where
        H: Fn(Job) -> F + Send + Sync + 'static,
        F: Future<Output = Result<(), Failure>> + Send + 'static,
        R: Fn(JobReport) -> G + Send + Sync + 'static,
        G: Future<Output = ()> + Send + 'static,
    {
        let reporter: Reporter = Box::new(move |ended| Box::pin(report(ended)));
        self.work(handler, Some(reporter)).await
    }

    /// As [`handle`](Self::handle), for a handler that returns a result. A queue with
    /// [`keep_results`](crate::QueueOptions::keep_results) stores it with the ack, and any other queue gets a plain ack. A result that
    /// exceeds 1 MiB or the namespace's quota is logged, and the message is acknowledged without it. Its status then has the reason in
    /// `result_dropped`.
    ///
    /// ```no_run
    /// use ticketrail_client::{Client, Failure, Job};
    ///
    /// async fn count_words(job: Job) -> Result<String, Failure> {
    ///     Ok(job.text()?.split_whitespace().count().to_string())
    /// }
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// let worker = client.consumer("texts").handle_with_result(count_words).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// As [`start`](Self::start).
    pub async fn handle_with_result<H, F, T>(self, handler: H) -> Result<Worker>
    where
        H: Fn(Job) -> F + Send + Sync + 'static,
        F: Future<Output = Result<T, Failure>> + Send + 'static,
        T: IntoJobResult + 'static,
    {
        let handler = move |job| handler(job).map_ok(T::into_job_result);
        self.work(handler, None).await
    }

    /// As [`handle_with_result`](Self::handle_with_result), and calls `report` as [`handle_and_report`](Self::handle_and_report) does.
    ///
    /// # Errors
    ///
    /// As [`start`](Self::start).
    pub async fn handle_with_result_and_report<H, F, T, R, G>(
        self,
        handler: H,
        report: R,
    ) -> Result<Worker>
    where
        H: Fn(Job) -> F + Send + Sync + 'static,
        F: Future<Output = Result<T, Failure>> + Send + 'static,
        T: IntoJobResult + 'static,
        R: Fn(JobReport) -> G + Send + Sync + 'static,
        G: Future<Output = ()> + Send + 'static,
    {
        let handler = move |job| handler(job).map_ok(T::into_job_result);
        let reporter: Reporter = Box::new(move |ended| Box::pin(report(ended)));
        self.work(handler, Some(reporter)).await
    }

    /// As [`handle`](Self::handle), for a handler with an error type of its own, such as `anyhow::Result<()>` or
    /// `Result<(), Box<dyn Error>>`. Every such error is a failed delivery, and its text is the reason.
    ///
    /// To reject a message or to choose its delay, return a [`Failure`] from `handle`. There `?` takes an `anyhow::Error`, too.
    ///
    /// ```no_run
    /// use anyhow::Context;
    /// use ticketrail_client::{Client, Job};
    ///
    /// async fn lay_table(job: Job) -> anyhow::Result<()> {
    ///     let table: u32 = job.text()?.parse().context("no table")?;
    ///     println!("table {table} is laid");
    ///     Ok(())
    /// }
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// let worker = client.consumer("tables").try_handle(lay_table).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// As [`start`](Self::start).
    // Separate from `handle`: if `handle` were generic over the error, the compiler could not infer the type of `async { Ok(()) }`.
    pub async fn try_handle<H, F, E>(self, handler: H) -> Result<Worker>
    where
        H: Fn(Job) -> F + Send + Sync + 'static,
        F: Future<Output = Result<(), E>> + Send + 'static,
        E: fmt::Display + 'static,
    {
        self.handle(move |job| {
            let answer = handler(job);
            async move { answer.await.map_err(Failure::from_any) }
        })
        .await
    }

    /// As [`handle`](Self::handle), for a handler that returns the messages to publish. The ack and these messages are one
    /// [transaction](crate::Client::transact). So each delivery produces its output once, however often its handler is called.
    ///
    /// | the transaction | the worker |
    /// | --- | --- |
    /// | has no answer, or a queue is full | repeats it for as long as it takes, and keeps the lease; that does not count for the [`job_timeout`](Self::job_timeout) |
    /// | drops a result for its [`deduplication_id`](crate::Message::deduplication_id) | logs a warning |
    /// | is refused because the lease was lost | counts the message as [`lost`](crate::WorkSummary::lost); nothing is published |
    /// | is refused permanently, such as with `UNROUTABLE` | nacks the message, with the refusal as the reason |
    ///
    /// ```no_run
    /// use ticketrail_client::{Client, Failure, Job, Publication};
    ///
    /// async fn bill(order: Job) -> Result<Vec<Publication>, Failure> {
    ///     let invoice = format!("invoice for {}", order.text()?);
    ///     Ok(vec![Publication::to_queue("invoices", invoice)])
    /// }
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// let mut worker = client.consumer("orders").concurrency(16).transform(bill).await?;
    /// worker.run_until(tokio::signal::ctrl_c()).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// As [`start`](Self::start); `NOT_YET` until the cluster is upgraded to release 0.3.0.
    pub async fn transform<H, F>(mut self, handler: H) -> Result<Worker>
    where
        H: Fn(Job) -> F + Send + Sync + 'static,
        F: Future<Output = Result<Vec<Publication>, Failure>> + Send + 'static,
    {
        self.transacts = true;
        self.work(handler, None).await
    }

    async fn work<H, F, O>(mut self, handler: H, reporter: Option<Reporter>) -> Result<Worker>
    where
        H: Fn(Job) -> F + Send + Sync + 'static,
        F: Future<Output = Result<O, Failure>> + Send + 'static,
        O: Output,
    {
        let concurrency = self.concurrency;
        if !(1..=CONCURRENCY_MAX).contains(&concurrency) {
            let message =
                format!("`concurrency` is {concurrency}; it must be 1..{CONCURRENCY_MAX}");
            return Err(Error::invalid("INVALID_FIELD", message));
        }
        let per_key = self.key_prefetch.filter(|messages| *messages > 1);
        if let Some(per_key) = per_key {
            // Default to a fixed prefetch. An adaptive one releases buffered messages, which would end the later leases of the same keys.
            let enough = concurrency.saturating_mul(per_key).min(CONCURRENCY_MAX);
            self.prefetch.get_or_insert(enough);
        }
        let adaptive = self.prefetch.is_none();
        let adaptive = adaptive.then(|| AdaptivePrefetch::new(concurrency));
        let handling = Handling {
            concurrency: concurrency.min(self.prefetch.unwrap_or(concurrency)) as usize,
            job_timeout: match self.job_timeout.is_zero() {
                true => Duration::MAX,
                false => self.job_timeout,
            },
            drain_timeout: self.drain_timeout,
            orders_keys: per_key.is_some(),
            revoked_timeout: self.revoked_timeout,
            max_jobs: self.max_jobs,
            idle_timeout: self.idle_timeout,
            failure_backoff: self.failure_backoff.take(),
            reporter,
        };
        let client = self.client.clone();
        let consumer = self.auto_extend(true).open(adaptive).await?;
        Ok(Worker::start(client, consumer, handling, handler))
    }
}
