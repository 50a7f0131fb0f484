//! The settings of a consumer or worker, and the start of a consumer.

use std::fmt;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{oneshot, watch};

use super::driver::Driver;
use super::prefetch::{AdaptivePrefetch, Credit};
use super::{ConsumedQueue, Consumer, Shared};
use crate::client::Client;
use crate::client::compatibility::not_yet;
use crate::error::{Error, Result};

/// The default maximum of unsettled deliveries.
const PREFETCH: u32 = 100;
/// The default limit on how long a handler may work on one message.
const JOB_TIMEOUT: Duration = Duration::from_secs(60 * 60);
/// The default time that running handlers get to finish when their worker stops.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a handler may keep running after an operator revokes its lease, so that it can finish or notice `Job::lease_lost`.
const REVOKED_TIMEOUT: Duration = Duration::from_secs(2);
/// A consumer with fewer batches a second stays where it is. That also bounds how many consumers of a quiet cluster come to the leader.
const BATCHES_PER_SECOND_MIN: u64 = 20;

/// Creates a [`Consumer`], which yields deliveries, or a [`Worker`](crate::Worker), which calls a handler with each.
#[derive(Clone)]
pub struct ConsumerBuilder {
    pub(crate) client: Client,
    pub(super) queue: String,
    pub(super) group: String,
    pub(super) exclusive: bool,
    pub(super) name: String,
    pub(crate) prefetch: Option<u32>,
    prefetch_bytes: Option<u64>,
    pub(crate) key_prefetch: Option<u32>,
    /// Whether deliveries are acknowledged in transactions.
    pub(crate) transacts: bool,
    pub(super) priority: Option<i32>,
    pub(super) lease: Option<Duration>,
    pub(super) auto_extend: bool,
    pub(super) give_up_after: Duration,
    pub(super) wait_for_ready: bool,
    pub(super) batches_per_second_min: u64,
    pub(crate) concurrency: u32,
    pub(crate) job_timeout: Duration,
    pub(crate) drain_timeout: Duration,
    pub(crate) revoked_timeout: Duration,
    pub(crate) max_jobs: Option<u64>,
    pub(crate) idle_timeout: Option<Duration>,
    pub(crate) failure_backoff: Option<(u32, RangeInclusive<Duration>)>,
}

impl Client {
    /// Consumes a work queue, or a stream as a member of a [`group`](ConsumerBuilder::group). See [`crate::Consumer`].
    pub fn consumer(&self, queue: impl Into<String>) -> ConsumerBuilder {
        ConsumerBuilder {
            client: self.clone(),
            queue: queue.into(),
            group: String::new(),
            exclusive: false,
            name: String::new(),
            prefetch: None,
            prefetch_bytes: None,
            key_prefetch: None,
            transacts: false,
            priority: None,
            lease: None,
            auto_extend: false,
            give_up_after: Duration::MAX,
            wait_for_ready: true,
            batches_per_second_min: BATCHES_PER_SECOND_MIN,
            concurrency: 1,
            job_timeout: JOB_TIMEOUT,
            drain_timeout: DRAIN_TIMEOUT,
            revoked_timeout: REVOKED_TIMEOUT,
            max_jobs: None,
            idle_timeout: None,
            failure_backoff: None,
        }
    }

    /// Consumes a queue that is created for this consumer alone, with a name that the cluster generates: for replies to its requests,
    /// for example. See [`ConsumerBuilder::exclusive`].
    ///
    /// ```no_run
    /// use ticketrail_client::{Client, Message, Publication};
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// let mut answers = client.exclusive_consumer().start().await?;
    /// let question = Message::new("3 + 4").reply_to(answers.queue().name()).correlation_id("sum-1");
    /// client.publish([Publication::to_queue("sums", question)]).await?;
    /// if let Some(answer) = answers.next().await {
    ///     let answer = answer?;
    ///     println!("{:?}", answer.body());
    ///     answer.ack().await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn exclusive_consumer(&self) -> ConsumerBuilder {
        self.consumer("").exclusive(true)
    }
}

impl ConsumerBuilder {
    /// Consumes a stream as a member of this consumer group, which must [exist](Client::declare_group). A group is required for a stream, and
    /// not allowed for a work queue. The group's settings apply in place of the queue's.
    #[must_use]
    pub fn group(mut self, group: impl Into<String>) -> Self {
        self.group = group.into();
        self
    }

    /// Creates a queue for this consumer alone: for replies to its requests, or for a copy of what an exchange sends. Others may
    /// publish to it and bind it, but not consume it. If the name is empty, the cluster generates one, which
    /// [`Consumer::queue`] returns: see [`Client::exclusive_consumer`].
    ///
    /// The queue lives as long as the consumer's session, which survives reconnects to other nodes. If no node is reachable for longer than
    /// the session's grace period (5 s), the session and the queue end. The consumer then gets a new queue without bindings, which
    /// [`ConsumedQueue::replaced`] reports.
    ///
    /// Starting the consumer fails with `ALREADY_EXISTS` if the queue name is taken, and with `NOT_YET` while the cluster is being upgraded from
    /// release 0.1.0.
    #[must_use]
    pub fn exclusive(mut self, exclusive: bool) -> Self {
        self.exclusive = exclusive;
        self
    }

    /// The maximum number of unsettled deliveries that this consumer holds: 1..10,000. The default for a [`Consumer`] is 100.
    ///
    /// By default a [`Worker`](crate::Worker) adapts its prefetch. It starts at the [`concurrency`](Self::concurrency), so that no message
    /// waits behind slow handlers while another process is idle. It grows by up to 256 messages and 16 MiB if handlers are so fast
    /// that they would otherwise wait for the cluster. Once a message has waited a second for a handler, the worker releases
    /// all waiting messages, without counting those deliveries, and resets the prefetch to the concurrency.
    #[must_use]
    pub fn prefetch(mut self, prefetch: u32) -> Self {
        self.prefetch = Some(prefetch);
        self
    }

    /// The maximum total bytes of this consumer's unsettled deliveries, at least 1. A larger message is delivered on its own. By default
    /// there is no limit, except for a worker whose [`prefetch`](Self::prefetch) has grown automatically.
    #[must_use]
    pub fn prefetch_bytes(mut self, bytes: u64) -> Self {
        self.prefetch_bytes = Some(bytes);
        self
    }

    /// The maximum number of messages with one [ordering key](crate::Message::group_key) that this consumer holds: 1..1,000; default 1. A higher
    /// value saves a round trip per message of a busy key. If a message fails or is released, the leases on the key's later messages end too,
    /// and those deliveries are not counted.
    ///
    /// A [`Worker`](crate::Worker) handles a key's messages one at a time, and does not start those after a failed one. With this option its
    /// [`prefetch`](Self::prefetch) is fixed: by default this number times the [`concurrency`](Self::concurrency), up to 10,000.
    /// With a [`Consumer`], you must process each key's messages in order yourself.
    #[must_use]
    pub fn key_prefetch(mut self, messages: u32) -> Self {
        self.key_prefetch = Some(messages);
        self
    }

    /// Consumers of a higher priority get messages first while they have credit: -1,000..1,000; 0 where unset.
    #[must_use]
    pub fn priority(mut self, priority: i32) -> Self {
        self.priority = Some(priority);
        self
    }

    /// How long each lease lasts instead of the queue's `lease_duration`: 1 ms..12 h, whole milliseconds.
    #[must_use]
    pub fn lease(mut self, lease: Duration) -> Self {
        self.lease = Some(lease);
        self
    }

    /// Keeps extending each lease until its [`Leased`](crate::Leased) is settled or dropped, so that work may take longer than
    /// one lease. Off by default. A worker started with [`handle`](Self::handle) always extends its leases.
    #[must_use]
    pub fn auto_extend(mut self, auto_extend: bool) -> Self {
        self.auto_extend = auto_extend;
        self
    }

    /// A human-readable name of up to 255 bytes, shown by [`Client::list_consumers`] and `ticketrail queue show`.
    #[must_use]
    pub fn name(mut self, name: impl Into<String>) -> Self {
        self.name = name.into();
        self
    }

    /// How long the consumer keeps trying to connect or reconnect before it gives up. By default it tries forever.
    #[must_use]
    pub fn give_up_after(mut self, duration: Duration) -> Self {
        self.give_up_after = duration;
        self
    }

    /// Whether starting waits for an unreachable cluster; on by default, which suits a service. If off, starting fails like any other
    /// call, within the client's [`timeout`](crate::ClientOptions::timeout), which suits an interactive tool.
    #[must_use]
    pub fn wait_for_ready(mut self, wait_for_ready: bool) -> Self {
        self.wait_for_ready = wait_for_ready;
        self
    }

    /// How many calls of the [handler](Self::handle) may run at once: 1..10,000. The default, 1, preserves the
    /// queue's order. A lower [`prefetch`](Self::prefetch) limits the calls further. This option applies only to workers.
    #[must_use]
    pub fn concurrency(mut self, concurrency: u32) -> Self {
        self.concurrency = concurrency;
        self
    }

    /// How long a [handler](Self::handle) may work on one message; one hour by default, and zero means no limit. On timeout the handler is
    /// cancelled at its current `.await`, and its message is nacked. Without a limit a hung handler would hold its message
    /// forever, since leases are extended while handlers run. This option applies only to workers.
    ///
    /// See [`drain_timeout`](Self::drain_timeout) for work that outlives a cancelled handler.
    #[must_use]
    pub fn job_timeout(mut self, timeout: Duration) -> Self {
        self.job_timeout = timeout;
        self
    }

    /// How long a stopping [`Worker`](crate::Worker) waits for running handlers; 15 s by default. Handlers still running after that are
    /// cancelled at their current `.await`, and their messages are released without counting the delivery. Before killing the process,
    /// allow 11 s more for the settlements: 26 s in all by default, within Kubernetes' 30 s grace period.
    /// This option applies only to workers.
    ///
    /// Work that a handler passed to `spawn_blocking` or to its own task is not cancelled, and may still be running when another
    /// consumer gets the message.
    #[must_use]
    pub fn drain_timeout(mut self, timeout: Duration) -> Self {
        self.drain_timeout = timeout;
        self
    }

    /// How long a handler may keep running after `ticketrail lease end` revoked its lease, before it is cancelled; 2 s by default.
    #[must_use]
    pub fn revoked_timeout(mut self, timeout: Duration) -> Self {
        self.revoked_timeout = timeout;
        self
    }

    /// Ends a [`Worker`](crate::Worker) after this many calls of its handler, whatever they return. Prefetched messages are released
    /// when the last call begins.
    #[must_use]
    pub fn max_jobs(mut self, jobs: u64) -> Self {
        self.max_jobs = Some(jobs);
        self
    }

    /// Ends a [`Worker`](crate::Worker) when no message has arrived and no handler has run for this long.
    #[must_use]
    pub fn idle_timeout(mut self, timeout: Duration) -> Self {
        self.idle_timeout = Some(timeout);
        self
    }

    /// Slows a [`Worker`](crate::Worker) down once `messages` different messages in a row have failed, so that an outage of a dependency
    /// does not exhaust the delivery attempts of every message in the queue. Off by default.
    ///
    /// While backing off, the worker pauses before starting each handler. The pause begins at `waits.start()` and doubles with each further
    /// failed message, up to `waits.end()`. The backoff ends when a handler succeeds, rejects its message or postpones it.
    #[must_use]
    pub fn failure_backoff(mut self, messages: u32, waits: RangeInclusive<Duration>) -> Self {
        self.failure_backoff = Some((messages, waits));
        self
    }

    /// Sets from how many batches a second the consumer moves to the leader. Intended only for Ticketrail's own tests.
    #[doc(hidden)]
    #[must_use]
    pub fn active_from(mut self, batches_per_second: u64) -> Self {
        self.batches_per_second_min = batches_per_second;
        self
    }

    /// Opens the subscription, and returns once the queue is known to exist. If the cluster is unreachable, logs that and keeps waiting.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`, `QUEUE_IS_EXCLUSIVE`, `GROUP_REQUIRED`, `GROUP_NOT_FOUND`, `WRONG_GROUP_TYPE`,
    /// `NOT_A_STREAM` or `INVALID_FIELD`, at once.
    /// `TLS_FAILED` if the handshake fails with every node.
    /// An outage is an error only with [`give_up_after`](Self::give_up_after) or without [`wait_for_ready`](Self::wait_for_ready).
    pub async fn start(self) -> Result<Consumer> {
        self.open(None).await
    }

    pub(crate) async fn open(self, adaptive: Option<AdaptivePrefetch>) -> Result<Consumer> {
        let client = self.client.clone();
        let newer = match self.key_prefetch {
            Some(2..) => Some(not_yet("`key_prefetch`").with_field("key_prefetch")),
            _ => self.transacts.then(|| not_yet("a transaction")),
        };
        let consumer = self.open_stream(adaptive).await?;
        // Check the cluster's version only now, because opening is what waits out an outage. If the check itself fails, start anyway.
        if let Some(refusal) = newer
            && matches!(client.is_upgraded().await, Ok(false))
        {
            consumer.close().await?;
            return Err(refusal);
        }
        Ok(consumer)
    }

    async fn open_stream(self, adaptive: Option<AdaptivePrefetch>) -> Result<Consumer> {
        let given = Credit {
            messages: self.prefetch.unwrap_or(PREFETCH),
            bytes: self.prefetch_bytes,
        };
        let shared = Arc::new(
            Shared::new(&self.queue, given, adaptive)
                .in_group(&self.group)
                .with_client(&self.client),
        );
        let (opened, is_open) = oneshot::channel();
        let (queue, names) = watch::channel(self.queue.clone());
        let span = tracing::debug_span!("consumer", queue = self.queue, group = shared.group());
        let driver = Driver::new(self, shared.clone(), opened, queue);
        let task = driver.spawn(span);
        // If the consumer is dropped before its stream is open, it closes itself.
        let mut consumer = Consumer {
            shared,
            queue: ConsumedQueue::new(names.clone()),
            task: Some(task),
        };
        match is_open.await {
            Ok(Ok(())) => {
                // Mark the initial queue name as seen, so that `replaced` does not report it.
                consumer.queue = ConsumedQueue::new(names);
                Ok(consumer)
            }
            Ok(Err(error)) => Err(error),
            Err(_) => Err(Error::closed("consumer")),
        }
    }
}

impl fmt::Debug for ConsumerBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConsumerBuilder")
            .field("queue", &self.queue)
            .field("group", &self.group)
            .field("name", &self.name)
            .field("concurrency", &self.concurrency)
            .field("prefetch", &self.prefetch)
            .finish_non_exhaustive()
    }
}
