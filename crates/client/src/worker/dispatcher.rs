//! The task behind a worker: takes deliveries, runs their handlers, and ends when all is settled.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tracing::Instrument;

use super::failure_log::FailureLog;
use super::handler::{Handler, JobLog};
use super::key_order::KeyOrder;
use super::{Failure, Handling, Job, Output};
use crate::client::Client;
use crate::consumer::{Consumer, Leased};
use crate::data::delivery::Delivery;
use crate::error::Result;

/// How long an aborted handler may take to reach an await point.
const DROP_MAX: Duration = Duration::from_secs(1);

pub(super) struct Dispatcher<H> {
    consumer: Consumer,
    log: FailureLog,
    handler: Arc<Handler<H>>,
    keys: Option<KeyOrder>,
    /// The running handlers, one task each. A task returns whether it actually called the handler.
    running: JoinSet<bool>,
}

impl<H, F, O> Dispatcher<H>
where
    H: Fn(Job) -> F + Send + Sync + 'static,
    F: Future<Output = Result<O, Failure>> + Send + 'static,
    O: Output,
{
    pub(super) fn new(
        client: Client,
        consumer: Consumer,
        log: FailureLog,
        handling: Handling,
        handler: H,
    ) -> Self {
        Self {
            consumer,
            log,
            keys: handling.orders_keys.then(KeyOrder::new),
            handler: Arc::new(Handler::new(client, handler, handling)),
            running: JoinSet::new(),
        }
    }

    /// Works until it is told to stop or the consumer ends, and drains. Returns the error that ended the consumer.
    pub(super) async fn run(mut self, stop: CancellationToken) -> Result<()> {
        let taken = self.take_until(stop).await;
        self.consumer.shared().stop();
        self.end_handlers().await;
        self.log.close();
        let closed = self.consumer.close().await;
        taken.and(closed)
    }

    async fn take_until(&mut self, stop: CancellationToken) -> Result<()> {
        let mut stopped = std::pin::pin!(stop.cancelled());
        let shared = self.consumer.shared().clone();
        let mut consumer_ended = std::pin::pin!(shared.ended());
        let keys = self.keys.clone();
        let is_free = |delivery: &Delivery| keys.as_ref().is_none_or(|keys| keys.is_free(delivery));
        let Handling {
            concurrency,
            max_jobs,
            idle_timeout,
            ..
        } = self.handler.handling;
        let mut jobs_left = max_jobs.unwrap_or(u64::MAX);
        while jobs_left > 0 || !self.running.is_empty() {
            let pause = self.pause();
            let takes_more = jobs_left > 0 && self.running.len() < concurrency && pause.is_none();
            let wait = pause.or(idle_timeout.filter(|_| self.running.is_empty()));
            tokio::select! {
                biased;
                () = &mut stopped => return Ok(()),
                // Notice the consumer's end even while all handlers are busy; `close` returns the cause.
                () = &mut consumer_ended => return Ok(()),
                Some(called) = self.running.join_next() => jobs_left += u64::from(matches!(called, Ok(false))),
                delivery = self.consumer.next_where(is_free), if takes_more => match delivery {
                    Some(delivery) => {
                        jobs_left -= 1;
                        self.begin(delivery?);
                    }
                    None => return Ok(()),
                },
                // The `async` block makes the timer lazy, so that none is created per message while `wait` is `None`.
                () = async { sleep(wait.unwrap_or_default()).await }, if wait.is_some() => {
                    if pause.is_none() {
                        return Ok(());
                    }
                }
            }
        }
        Ok(())
    }

    /// How long the backoff still delays the next handler.
    fn pause(&self) -> Option<Duration> {
        let (backoff, now) = (self.handler.backoff()?, Instant::now());
        Some(backoff.next(now)? - now)
    }

    fn begin(&mut self, leased: Leased) {
        if let Some(mut backoff) = self.handler.backoff() {
            backoff.begun(Instant::now());
        }
        let log = JobLog::new(self.log.clone(), self.consumer.shared().queue(), &leased);
        let turn = self.keys.as_ref().and_then(|keys| keys.take_turn(&leased));
        let span = log.span();
        // Split off the lease before spawning, so that a task that is dropped before its first poll still releases its message.
        let (delivery, lease) = leased.split();
        let work = self.handler.clone().work(delivery, lease, log, turn);
        self.running.spawn(work.instrument(span));
    }

    /// Waits for the handlers that run, and drops those that do not end in time.
    async fn end_handlers(&mut self) {
        let drain_timeout = self.handler.handling.drain_timeout;
        if timeout(drain_timeout, ended(&mut self.running))
            .await
            .is_ok()
        {
            return;
        }
        let shared = self.consumer.shared();
        tracing::warn!(
            queue = &*shared.queue(),
            handlers = self.running.len(),
            "handlers did not end within `drain_timeout`; their messages are released"
        );
        shared.begin_interrupting();
        self.running.abort_all();
        if timeout(DROP_MAX, ended(&mut self.running)).await.is_err() {
            shared.abandon_handlers();
        }
    }
}

async fn ended(running: &mut JoinSet<bool>) {
    while running.join_next().await.is_some() {}
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::Error;
    use std::future::pending;

    const SECOND: Duration = Duration::from_secs(1);
    const HANDLING: Handling = Handling {
        concurrency: 1,
        job_timeout: Duration::MAX,
        drain_timeout: SECOND,
        orders_keys: false,
        revoked_timeout: SECOND,
        max_jobs: None,
        idle_timeout: None,
        failure_backoff: None,
        reporter: None,
    };

    fn client() -> Client {
        Client::connect_lazy(["127.0.0.1:1"]).unwrap()
    }

    /// A log without a writer task, so each line is written at once.
    fn log() -> FailureLog {
        FailureLog::new(None).0
    }

    /// Works on five deliveries with a handler that fails after 2 s. Returns the number of calls, and the seconds until the end.
    async fn fail_until_the_end(handling: Handling) -> (u64, u64) {
        let (consumer, start) = (Consumer::holding(5), Instant::now());
        let shared = consumer.shared().clone();
        let handler = |_| async {
            sleep(2 * SECOND).await;
            Err::<(), _>(Failure::new("no gas"))
        };
        let dispatcher = Dispatcher::new(client(), consumer, log(), handling, handler);
        dispatcher.run(CancellationToken::new()).await.unwrap();
        (shared.summary().begun, start.elapsed().as_secs())
    }

    #[tokio::test(start_paused = true)]
    async fn the_last_of_max_jobs_may_take_longer_than_a_drain() {
        for jobs in [0, 3] {
            let handling = Handling {
                max_jobs: Some(jobs),
                ..HANDLING
            };
            assert_eq!(fail_until_the_end(handling).await, (jobs, 2 * jobs));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn neither_work_nor_a_backoff_counts_as_idle() {
        let handling = Handling {
            idle_timeout: Some(SECOND),
            failure_backoff: Some((1, 10 * SECOND..=10 * SECOND)),
            ..HANDLING
        };
        assert_eq!(fail_until_the_end(handling).await, (5, 5 * (2 + 10) + 1));
    }

    #[tokio::test]
    async fn a_handler_that_is_dropped_before_it_ran_gives_its_message_back() {
        let mut consumer = Consumer::holding(1);
        let leased = consumer.next().await.unwrap().unwrap();
        let shared = consumer.shared().clone();
        let handler = |_| pending::<Result<(), Failure>>();
        let mut dispatcher = Dispatcher::new(client(), consumer, log(), HANDLING, handler);
        dispatcher.begin(leased);
        dispatcher.running.abort_all();
        ended(&mut dispatcher.running).await;
        shared.end(None);
        let summary = shared.summary();
        assert_eq!((summary.begun, summary.unanswered), (1, 1), "it was asked");
    }

    #[tokio::test(start_paused = true)]
    async fn a_handler_that_hangs_gives_its_message_back_when_its_time_is_over() {
        let mut consumer = Consumer::holding(1);
        let leased = consumer.next().await.unwrap().unwrap();
        let shared = consumer.shared().clone();
        let handling = Handling {
            job_timeout: SECOND,
            ..HANDLING
        };
        let handler = |_| pending::<Result<(), Failure>>();
        let mut dispatcher = Dispatcher::new(client(), consumer, log(), handling, handler);
        dispatcher.begin(leased);
        let in_time = timeout(2 * SECOND, ended(&mut dispatcher.running)).await;
        assert!(in_time.is_ok(), "it was dropped");
        shared.end(None);
        let summary = shared.summary();
        assert_eq!((summary.begun, summary.unanswered), (1, 1), "it was asked");
    }

    #[tokio::test(start_paused = true)]
    async fn the_end_of_the_consumer_is_noticed_while_all_handlers_are_busy() {
        let consumer = Consumer::holding(1);
        let shared = consumer.shared().clone();
        let handler = |_| pending::<Result<(), Failure>>();
        let dispatcher = Dispatcher::new(client(), consumer, log(), HANDLING, handler);
        let running = tokio::spawn(dispatcher.run(CancellationToken::new()));
        while shared.summary().begun == 0 {
            tokio::task::yield_now().await;
        }
        shared.end(Some(Error::invalid("QUEUE_NOT_FOUND", "it was deleted")));
        let ended = timeout(2 * SECOND, running).await.unwrap().unwrap();
        assert_eq!(ended.unwrap_err().reason(), "QUEUE_NOT_FOUND");
        assert_eq!(shared.summary().lost, 1);
    }
}
