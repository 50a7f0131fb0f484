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
/// How long a handler may work on a message, unless said otherwise.
const JOB_TIMEOUT: Duration = Duration::from_secs(60 * 60);
/// How long handlers may take to end when their worker stops, unless said otherwise.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a handler may go on after its message was taken away. That lets it finish, or notice `Job::lease_lost`.
const REVOKED_TIMEOUT: Duration = Duration::from_secs(2);

/// Makes a [`Consumer`], which is a stream of deliveries, or a [`Worker`](crate::Worker), which calls a handler with each.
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
    /// Consumes a stream as a member of this consumer group, which must [exist](Client::declare_group). A stream needs it, and a work
    /// queue refuses it. The group's settings then stand for the queue's.
    #[must_use]
    pub fn group(mut self, group: impl Into<String>) -> Self {
        self.group = group.into();
        self
    }

    /// Creates a queue for this consumer alone: for replies to its requests, or for a copy of what an exchange sends. Others may
    /// publish to it and bind it, but not consume it. If the name is empty, the cluster generates one, which
    /// [`Consumer::queue`] returns: see [`Client::exclusive_consumer`].
    ///
    /// The queue lives as long as the session of the consumer, which it takes along to other nodes. Where no node can be reached for
    /// longer than the session's grace (5 s), both end, and the consumer gets another queue, without bindings: [`ConsumedQueue::replaced`]
    /// reports that.
    ///
    /// Opening it is refused with `ALREADY_EXISTS` where there is such a queue, and with `NOT_YET` while the cluster is being upgraded from
    /// release 0.1.0.
    #[must_use]
    pub fn exclusive(mut self, exclusive: bool) -> Self {
        self.exclusive = exclusive;
        self
    }

    /// The most unsettled deliveries that this consumer holds: 1..10,000. The default of a plain stream is 100.
    ///
    /// By default the prefetch of a [`Worker`](crate::Worker) follows its work. It begins at the [`concurrency`](Self::concurrency), so that no
    /// message waits behind slow handlers while another process is idle. It grows by up to 256 messages and 16 MiB while handlers
    /// are so quick that they would wait for the cluster. When a message has waited a second for a handler, the worker releases
    /// all that wait, without using up a delivery, and begins again at the concurrency.
    #[must_use]
    pub fn prefetch(mut self, prefetch: u32) -> Self {
        self.prefetch = Some(prefetch);
        self
    }

    /// The most bytes of unsettled deliveries that this consumer holds, at least 1. A larger message comes alone. By default
    /// there is no limit, except on a [`prefetch`](Self::prefetch) that has grown by itself.
    #[must_use]
    pub fn prefetch_bytes(mut self, bytes: u64) -> Self {
        self.prefetch_bytes = Some(bytes);
        self
    }

    /// The most messages of one [key](crate::Message::group_key) that this consumer holds: 1..1,000; default 1. More than 1 saves a round
    /// trip for each message of a busy key. If one of them fails or is released, the leases of those behind it end, without using up a
    /// delivery.
    ///
    /// A [`Worker`](crate::Worker) runs the messages of a key one after the other, and does not begin those behind one that failed. Its
    /// [`prefetch`](Self::prefetch) is then fixed: by default this number times the [`concurrency`](Self::concurrency), up to 10,000.
    /// With a plain stream, the order is your task.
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

    /// Extends every lease that is held until its [`Leased`](crate::Leased) is settled or dropped, so that work may take
    /// longer than a lease; off where unset. A [`handle`](Self::handle)r's leases are always extended.
    #[must_use]
    pub fn auto_extend(mut self, auto_extend: bool) -> Self {
        self.auto_extend = auto_extend;
        self
    }

    /// A name for people, up to 255 bytes, which [`Client::list_consumers`] and `ticketrail queue show` show.
    #[must_use]
    pub fn name(mut self, name: impl Into<String>) -> Self {
        self.name = name.into();
        self
    }

    /// How long the consumer may be without a stream before it ends, also at its start. By default it tries for ever.
    #[must_use]
    pub fn give_up_after(mut self, duration: Duration) -> Self {
        self.give_up_after = duration;
        self
    }

    /// Whether starting waits for a cluster that is away, as a service should; on by default. Without it, starting fails as a call
    /// does, within the client's [`timeout`](crate::ClientOptions::timeout). That suits a tool for which a person waits.
    #[must_use]
    pub fn wait_for_ready(mut self, wait_for_ready: bool) -> Self {
        self.wait_for_ready = wait_for_ready;
        self
    }

    /// How many calls of a [`handle`](Self::handle)r may run at a time: 1..10,000; 1 where unset, which keeps the
    /// order of the queue. A [`prefetch`](Self::prefetch) below it bounds them further. A plain stream does not
    /// look at this.
    #[must_use]
    pub fn concurrency(mut self, concurrency: u32) -> Self {
        self.concurrency = concurrency;
        self
    }

    /// How long a [`handle`](Self::handle)r may work on one message; an hour where unset, and zero is no limit. One that has
    /// not ended by then is dropped where it waits, and its message given back as failed: a job that hangs would keep its
    /// message for ever, since leases are extended while handlers run. A plain stream does not look at this.
    ///
    /// See [`drain_timeout`](Self::drain_timeout) for work that outlives a dropped handler.
    #[must_use]
    pub fn job_timeout(mut self, timeout: Duration) -> Self {
        self.job_timeout = timeout;
        self
    }

    /// How long a [`Worker`](crate::Worker) that stops waits for handlers that run; 15 s where unset. Those that have not ended by
    /// then are dropped where they wait, and their messages are released without using up a delivery. Whoever ends the
    /// process should allow 11 s more, for the settlements: 26 s where unset, within the 30 s that Kubernetes gives. A plain
    /// stream does not look at this.
    ///
    /// What a handler gave to `spawn_blocking` or to a task of its own outlives it, while its message may already be
    /// worked on elsewhere.
    #[must_use]
    pub fn drain_timeout(mut self, timeout: Duration) -> Self {
        self.drain_timeout = timeout;
        self
    }

    /// How long a handler may go on after `ticketrail lease end` took its message; 2 s by default. Then it is dropped where it waits.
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

    /// Slows a [`Worker`](crate::Worker) down after this many different messages in a row have failed. An outage of a dependency then
    /// does not use up the deliveries of the whole queue. Off by default.
    ///
    /// One handler starts per wait. The wait begins at the start of `waits`, and doubles with each further message that fails, up to
    /// their end. The backoff is over when a handler succeeds, rejects its message or postpones it.
    #[must_use]
    pub fn failure_backoff(mut self, messages: u32, waits: RangeInclusive<Duration>) -> Self {
        self.failure_backoff = Some((messages, waits));
        self
    }

    /// Opens the stream, and returns when the queue is known to exist. It waits for a cluster that is away, and logs that.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`, `QUEUE_IS_EXCLUSIVE`, `GROUP_REQUIRED`, `GROUP_NOT_FOUND`, `NOT_A_STREAM` or `INVALID_FIELD`, at once.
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
        // This check comes after opening, which waits for an unreachable cluster. If the check gets no answer, the start continues.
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
        let shared = Arc::new(Shared::new(&self.queue, given, adaptive).in_group(&self.group));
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
                // The first queue does not count as a replacement.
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
