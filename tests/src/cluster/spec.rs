//! A queue to create, in the words of a test.

use std::time::Duration;

use ticketrail_proto::v1::{
    CreateQueueRequest, DeadLetterTarget, GetQueueStatsRequest, OverflowPolicy, PeekRequest,
    PeekedMessage, Queue, QueueKind, QueueSettings, QueueStats, RetryBackoff, UpdateQueueRequest,
};

use super::{Cluster, Refused, duration, secs, until, within};

/// Describes a queue of the default namespace.
#[derive(Debug)]
pub struct QueueSpec<'a> {
    cluster: &'a Cluster,
    name: String,
    settings: QueueSettings,
}

impl<'a> QueueSpec<'a> {
    pub(super) fn new(cluster: &'a Cluster, name: &str) -> Self {
        Self {
            cluster,
            name: name.to_owned(),
            settings: QueueSettings::default(),
        }
    }

    /// Its `lease_duration`.
    #[must_use]
    pub fn lease(mut self, lease: Duration) -> Self {
        self.settings.lease_duration = Some(duration(lease));
        self
    }

    /// Its `max_deliveries`.
    #[must_use]
    pub fn max_deliveries(mut self, deliveries: u32) -> Self {
        self.settings.max_deliveries = Some(deliveries);
        self
    }

    /// The queue of its dead letters.
    #[must_use]
    pub fn dead_letters_to(mut self, queue: &str) -> Self {
        let routing_key = Some(queue.to_owned());
        self.settings.dead_letter = Some(DeadLetterTarget {
            exchange: String::new(),
            routing_key,
        });
        self
    }

    /// The exchange of its dead letters, and the key that they get there; without one each keeps its own.
    #[must_use]
    pub fn dead_letters_through(mut self, exchange: &str, routing_key: Option<&str>) -> Self {
        self.settings.dead_letter = Some(DeadLetterTarget {
            exchange: exchange.to_owned(),
            routing_key: routing_key.map(str::to_owned),
        });
        self
    }

    /// Its `message_ttl`.
    #[must_use]
    pub fn message_ttl(mut self, ttl: Duration) -> Self {
        self.settings.message_ttl = Some(duration(ttl));
        self
    }

    /// The most messages that it holds, and what happens where there would be more.
    #[must_use]
    pub fn holds(mut self, max_messages: u64, overflow: OverflowPolicy) -> Self {
        self.settings.max_messages = Some(max_messages);
        self.settings.overflow = overflow as i32;
        self
    }

    /// Its consumers get no more than so many messages a second.
    #[must_use]
    pub fn messages_per_second(mut self, rate: f64) -> Self {
        self.settings.messages_per_second = Some(rate);
        self
    }

    /// A fixed wait after each failed delivery.
    #[must_use]
    pub fn retry_after(mut self, wait: Duration) -> Self {
        self.settings.retry_backoff = Some(RetryBackoff {
            base: Some(duration(wait)),
            factor: Some(1.0),
            max: Some(duration(wait)),
            jitter_percent: Some(0),
            first_at_once: false,
        });
        self
    }

    /// One consumer at a time gets messages, while others stand by.
    #[must_use]
    pub fn single_active_consumer(mut self) -> Self {
        self.settings.single_active_consumer = true;
        self
    }

    /// A stream that keeps all its messages.
    #[must_use]
    pub fn stream(mut self) -> Self {
        self.settings.kind = QueueKind::Stream.into();
        self.settings.keep_forever = true;
        self
    }

    /// A stream that keeps each message for so long.
    #[must_use]
    pub fn keeps_for(mut self, age: Duration) -> Self {
        self.settings.kind = QueueKind::Stream.into();
        self.settings.max_age = Some(duration(age));
        self
    }

    /// Creates it, through whichever node answers.
    pub async fn create(self) -> Queue {
        let request = CreateQueueRequest {
            namespace: String::new(),
            name: self.name,
            settings: Some(self.settings),
            ..Default::default()
        };
        until("a queue to be created", secs(20), async || {
            let mut last = None;
            for id in self.cluster.running() {
                let call = within(secs(5), request.clone());
                match self.cluster.on(id).topology.create_queue(call).await {
                    Ok(answer) => {
                        return Ok(answer.into_inner().queue.expect("a queue is answered"));
                    }
                    Err(status) => last = Some(Refused::from(&status).to_string()),
                }
            }
            Err(last)
        })
        .await
    }
}

impl Cluster {
    /// Gives some settings of a queue of the default namespace, named by their fields, these values.
    pub async fn change_queue(&self, queue: &str, fields: &[&str], settings: QueueSettings) {
        let paths = fields.iter().map(|field| (*field).to_owned()).collect();
        let request = UpdateQueueRequest {
            name: queue.to_owned(),
            settings: Some(settings),
            update_mask: Some(prost_types::FieldMask { paths }),
            ..UpdateQueueRequest::default()
        };
        until("a queue to be changed", secs(20), async || {
            let mut node = self.on(self.leader().await);
            let call = within(secs(5), request.clone());
            let changed = node.topology.update_queue(call).await;
            changed
                .map(drop)
                .map_err(|status| Refused::from(&status).to_string())
        })
        .await;
    }

    /// The counts of a queue of the default namespace, from whichever node answers.
    pub async fn stats(&self, queue: &str) -> QueueStats {
        let queue = queue.to_owned();
        let request = GetQueueStatsRequest {
            namespace: String::new(),
            queue,
            group: String::new(),
        };
        until("counts of a queue", secs(20), async || {
            let mut last = None;
            for id in self.running() {
                let call = within(secs(5), request.clone());
                match self.on(id).admin.get_queue_stats(call).await {
                    Ok(answer) => {
                        return Ok(answer.into_inner().stats.expect("counts are answered"));
                    }
                    Err(status) => last = Some(Refused::from(&status).to_string()),
                }
            }
            Err(last)
        })
        .await
    }

    /// The counts of a queue of the default namespace, as soon as they are so.
    pub async fn stats_when(
        &self,
        queue: &str,
        what: &str,
        is_so: impl Fn(&QueueStats) -> bool,
    ) -> QueueStats {
        until(what, secs(30), async || {
            let stats = self.stats(queue).await;
            if is_so(&stats) { Ok(stats) } else { Err(stats) }
        })
        .await
    }

    /// Everything in a queue of the default namespace, page by page.
    pub async fn peek_all(&self, queue: &str) -> Vec<PeekedMessage> {
        let (mut all, mut page_token) = (Vec::new(), String::new());
        loop {
            let request = PeekRequest {
                queue: queue.to_owned(),
                page_size: Some(1_000),
                page_token,
                ..PeekRequest::default()
            };
            let page = until("a page of messages", secs(20), async || {
                let mut clients = self.on(self.leader().await);
                let page = clients
                    .consumer
                    .peek(within(secs(10), request.clone()))
                    .await;
                page.map_err(|status| Refused::from(&status).to_string())
            });
            let page = page.await.into_inner();
            all.extend(page.messages);
            if page.next_page_token.is_empty() {
                return all;
            }
            page_token = page.next_page_token;
        }
    }
}
