//! Declares, finds, purges and deletes queues. A name may stand for a stream's consumer group, which can only be declared and consumed.

use ticketrail_broker::{
    AuthorizedBroker, FoundQueue, Name, QueueName, ServerName, Valid, group_is_only_consumed,
};
use ticketrail_core::version::RELEASE_0_5_0;
use ticketrail_core::{Right, SessionId};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1::{QueueKind, QueueSettings, QueueStats};
use ticketrail_rabbitmq::{ConsumerRules, DEFAULT_TYPE_LABEL, Queue, Translation};

use super::arguments::{arguments, note_ignored};
use super::{Topology, check_unreserved, idempotently};
use crate::exception::{Code, Exception, patiently};
use crate::notices;
use crate::wire::ShortString;
use crate::wire::method::{QueueDeclare, QueueDeclareOk, QueueDelete, QueueDeleteOk, QueuePurgeOk};

/// The pseudo-queue for replies that need no declaration.
pub(crate) const DIRECT_REPLY_TO: &str = "amq.rabbitmq.reply-to";

const QUEUE: &str = "queue";

/// What a consumer must know of a queue.
#[derive(Default)]
pub(crate) struct QueueInfo {
    pub(crate) is_stream: bool,
    /// The consumer group, if the name stands for one.
    pub(crate) group: Option<QueueName>,
    pub(crate) has_single_active_consumer: bool,
    pub(crate) rules: ConsumerRules,
    /// The session of this connection that owns the queue, if it is exclusive.
    pub(crate) owner: Option<SessionId>,
}

/// The queue that a request means: an empty name stands for the one that its channel declared last.
pub(crate) fn queue_name<'a>(
    given: &'a ShortString,
    last_queue: &'a str,
) -> Result<&'a str, Exception> {
    match (given.text()?, last_queue) {
        ("", "") => Err(Exception::new(
            Code::NotFound,
            "no previously declared queue; name the queue",
        )),
        ("", name) | (name, _) => Ok(name),
    }
}

/// Refuses a request that would change a consumer group, or route messages to it.
pub(super) fn refuse_group(name: &str, found: &FoundQueue) -> Result<(), Problem> {
    match found.group {
        Some(_) => Err(group_is_only_consumed(name)),
        None => Ok(()),
    }
}

impl Topology {
    /// Finds the queue of a consumer or a get.
    pub(crate) async fn queue(
        &self,
        broker: &AuthorizedBroker,
        name: &str,
    ) -> Result<QueueInfo, Exception> {
        let found = self.existing_queue(broker, name, Right::Consume).await?;
        Ok(QueueInfo {
            is_stream: found.settings.kind() == QueueKind::Stream,
            has_single_active_consumer: found.settings.single_active_consumer,
            rules: ConsumerRules::of(&found.labels),
            owner: found.owner,
            group: found.group,
        })
    }

    /// Refuses a publish to a consumer group by its queue name. It would be dropped, although a declare finds that queue.
    pub(crate) async fn check_no_group(
        &self,
        broker: &AuthorizedBroker,
        name: &str,
    ) -> Result<(), Problem> {
        let Ok(queue) = self.valid_queue(name) else {
            return Ok(());
        };
        let meant = patiently(|deadline| broker.resolve_queue(queue, false, deadline)).await?;
        match meant.group() {
            Some(_) => Err(group_is_only_consumed(name)),
            None => Ok(()),
        }
    }

    /// The refusal of a consumer that cannot share its queue. Spring looks for RabbitMQ's words.
    pub(crate) fn in_exclusive_use(&self, name: &str) -> Exception {
        let text = format!(
            "{} in exclusive use: it has another consumer, and that or this one is `exclusive`",
            self.subject(QUEUE, name)
        );
        Problem::new(Reason::QueueInUse, text).into()
    }

    /// A name for the queue behind a channel's [`DIRECT_REPLY_TO`].
    pub(crate) fn reply_queue_name(&self, broker: &AuthorizedBroker) -> String {
        broker.server_name(ServerName::DirectReply)
    }

    pub(super) async fn declare_queue(
        &self,
        broker: &AuthorizedBroker,
        request: &QueueDeclare,
    ) -> Result<QueueDeclareOk, Exception> {
        let mut name = request.queue.text()?.to_owned();
        let stats = if name.starts_with(DIRECT_REPLY_TO) {
            self.probe_reply_queue(broker, &name).await?
        } else if request.passive {
            self.declare_passively(broker, &name).await?
        } else {
            check_unreserved(QUEUE, &name)?;
            if name.is_empty() {
                name = broker.server_name(ServerName::Unnamed);
            }
            self.find_or_create(broker, &name, request).await?
        };
        Ok(QueueDeclareOk {
            queue: ShortString::truncated(&name),
            message_count: count(stats.ready + stats.kept),
            consumer_count: stats.consumers,
        })
    }

    /// Removes the ready messages. Delayed ones stay: in RabbitMQ they have not reached the queue yet.
    pub(super) async fn purge_queue(
        &self,
        broker: &AuthorizedBroker,
        name: &str,
    ) -> Result<QueuePurgeOk, Exception> {
        let found = self.existing_queue(broker, name, Right::Operate).await?;
        refuse_group(name, &found)?;
        if found.settings.kind() == QueueKind::Stream {
            let text = format!(
                "queue.purge not supported by stream {}; use `ticketrail queue purge`",
                self.subject(QUEUE, name)
            );
            return Err(Exception::new(Code::NotImplemented, text));
        }
        let queue = self.valid_queue(name)?;
        let purged = patiently(|deadline| broker.purge_queue(queue, false, deadline)).await?;
        Ok(QueuePurgeOk {
            message_count: count(purged.value),
        })
    }

    pub(super) async fn delete_queue(
        &self,
        broker: &AuthorizedBroker,
        name: &str,
        request: &QueueDelete,
    ) -> Result<QueueDeleteOk, Exception> {
        self.require_any_right(broker, name, Right::Configure)
            .await?;
        let Some(found) = self.find_after_dead_owner(broker, name).await? else {
            return Ok(QueueDeleteOk::default());
        };
        self.check_access(name, &found)?;
        refuse_group(name, &found)?;
        if request.if_unused && found.settings.kind() == QueueKind::Stream {
            let text = format!(
                "`if_unused` not supported by stream {}: its readers are not counted; delete it without that flag",
                self.subject(QUEUE, name)
            );
            return Err(Exception::new(Code::NotImplemented, text));
        }
        // RabbitMQ leaves unacknowledged messages out of its answer, and of `if_empty`.
        let in_flight = found.stats.in_flight;
        let queue = self.valid_queue(name)?.into();
        let deleted =
            self.exclusive
                .despite_dead_consumers(broker, (&self.namespace, name), || {
                    patiently(move |deadline| {
                        broker.delete_queue_if(
                            queue,
                            request.if_empty,
                            request.if_unused,
                            true,
                            deadline,
                        )
                    })
                });
        let problem = match deleted.await {
            Ok(deleted) => {
                let message_count = count(deleted.value.messages.saturating_sub(in_flight));
                return Ok(QueueDeleteOk { message_count });
            }
            Err(problem) => problem,
        };
        let obstacle = match problem.reason() {
            Reason::QueueNotFound => return Ok(QueueDeleteOk::default()),
            Reason::QueueInUse => "in use",
            Reason::QueueNotEmpty => "not empty: delayed and parked messages count too",
            _ => return Err(problem.into()),
        };
        let text = format!("{} {obstacle}", self.subject(QUEUE, name));
        Err(Exception::from(Problem::new(problem.reason(), text))
            .with_code(Code::PreconditionFailed))
    }

    /// Finds a queue that this connection may use, for a request that `needs` a right on it.
    pub(crate) async fn existing_queue(
        &self,
        broker: &AuthorizedBroker,
        name: &str,
        needs: Right,
    ) -> Result<FoundQueue, Exception> {
        self.require_any_right(broker, name, needs).await?;
        // No client returns to a queue that a node has named, but servers probe such queues for each reply.
        let found = match name.starts_with("amq.") {
            true => self.find_queue(broker, name).await?,
            false => self.find_after_dead_owner(broker, name).await?,
        };
        let found = found.ok_or_else(|| self.no_queue(name))?;
        self.check_access(name, &found).map(|()| found)
    }

    /// Servers declare a request's reply queue to learn whether its client still waits. That creates nothing.
    async fn probe_reply_queue(
        &self,
        broker: &AuthorizedBroker,
        name: &str,
    ) -> Result<QueueStats, Exception> {
        if name != DIRECT_REPLY_TO && self.find_queue(broker, name).await?.is_none() {
            return Err(self.no_queue(name));
        }
        Ok(QueueStats {
            consumers: 1,
            ..QueueStats::default()
        })
    }

    async fn declare_passively(
        &self,
        broker: &AuthorizedBroker,
        name: &str,
    ) -> Result<QueueStats, Exception> {
        if name.is_empty() {
            return Err(self.no_queue(name));
        }
        let found = self.existing_queue(broker, name, Right::Watch).await?;
        // This postpones `x-expires`, as in RabbitMQ, but does not save an auto-delete queue.
        if !found.is_abandoned && !self.renew(broker, name, &found).await? {
            return Err(self.no_queue(name));
        }
        Ok(found.stats)
    }

    async fn find_or_create(
        &self,
        broker: &AuthorizedBroker,
        name: &str,
        request: &QueueDeclare,
    ) -> Result<QueueStats, Exception> {
        let given = Queue {
            durable: request.durable,
            exclusive: request.exclusive,
            auto_delete: request.auto_delete,
            arguments: arguments(&request.arguments),
        };
        let is_named = !request.queue.text()?.is_empty();
        let default_type = broker.namespace_label(&self.namespace, DEFAULT_TYPE_LABEL);
        let default_type = default_type.filter(|_| is_named);
        let typed = (default_type.as_deref()).and_then(|word| given.with_default_type(word));
        let wanted = typed.as_ref().unwrap_or(&given);
        let mut translation = wanted.translate()?;
        if let Some(word) = default_type.filter(|_| typed.is_some()) {
            translation
                .labels
                .insert(DEFAULT_TYPE_LABEL.to_owned(), word);
        }
        if !broker.is_upgraded_to(RELEASE_0_5_0) {
            translation.settings.priority_threshold = None;
        }
        note_ignored("queue.declare", &translation.ignored);
        wanted
            .missing_priorities()
            .into_iter()
            .for_each(notices::once);
        // Another round is needed only if the queue comes or goes in between.
        loop {
            let Some(found) = self.find_after_dead_owner(broker, name).await? else {
                match self
                    .create_queue(broker, name, wanted.exclusive, &translation)
                    .await?
                {
                    true => return Ok(QueueStats::default()),
                    false => continue,
                }
            };
            self.check_access(name, &found)?;
            if wanted.exclusive != found.owner.is_some() {
                return Err(self.locked(
                    name,
                    "the flag `exclusive` differs from its first declaration",
                ));
            }
            let check = |queue: &Queue| {
                queue.check_fits(&found.settings, &found.earlier_settings, &found.labels)
            };
            // The queue may be older than its namespace's default type.
            let fits = check(&given).or_else(|_| check(wanted));
            fits.map_err(|difference| self.inequivalent(&difference, QUEUE, name))?;
            let timeout = ConsumerRules::of(&translation.labels).timeout;
            if timeout.is_some() && timeout != ConsumerRules::of(&found.labels).timeout {
                notices::once(
                    "`x-consumer-timeout` has no effect on a queue that exists, as in RabbitMQ; give it to basic.consume",
                );
            }
            if self.renew(broker, name, &found).await? {
                return Ok(found.stats);
            }
        }
    }

    pub(super) async fn find_queue(
        &self,
        broker: &AuthorizedBroker,
        name: &str,
    ) -> Result<Option<FoundQueue>, Problem> {
        let queue = self.valid_queue(name)?;
        patiently(|deadline| broker.find_queue(queue, deadline)).await
    }

    async fn find_after_dead_owner(
        &self,
        broker: &AuthorizedBroker,
        name: &str,
    ) -> Result<Option<FoundQueue>, Problem> {
        let queue = (&*self.namespace, name);
        self.exclusive.find_after_dead_owner(broker, queue).await
    }

    /// Returns whether the queue is new.
    async fn create_queue(
        &self,
        broker: &AuthorizedBroker,
        name: &str,
        is_exclusive: bool,
        translation: &Translation<QueueSettings>,
    ) -> Result<bool, Problem> {
        let queue = Name::to_create(&self.namespace, name)?;
        let settings = Valid::queue_settings(Some(&translation.settings))?;
        let labels = Valid::labels(&translation.labels, "arguments")?;
        if is_exclusive {
            return self
                .exclusive
                .create(broker, &self.namespace, name, (settings, labels))
                .await;
        }
        idempotently(|deadline| {
            broker.declare_queue(queue, settings.clone(), labels.clone(), deadline)
        })
        .await
    }

    /// Counts a use of a queue that would otherwise expire. Returns whether the queue still exists. Only consumers renew a group.
    async fn renew(
        &self,
        broker: &AuthorizedBroker,
        name: &str,
        found: &FoundQueue,
    ) -> Result<bool, Problem> {
        let queue = self.valid_queue(name)?;
        let is_owner = found.owner.is_some() && !self.is_foreign(found);
        Ok(!found.is_expiring
            || found.group.is_some()
            || idempotently(|deadline| broker.renew_queue(queue, is_owner, deadline)).await?)
    }

    pub(super) fn valid_queue<'a>(&'a self, name: &'a str) -> Result<Name<'a>, Problem> {
        Name::new(&self.namespace, name, QUEUE)
    }

    pub(super) fn is_foreign(&self, queue: &FoundQueue) -> bool {
        queue
            .owner
            .is_some_and(|owner| !self.exclusive.contains(owner))
    }

    fn check_access(&self, name: &str, queue: &FoundQueue) -> Result<(), Exception> {
        match self.is_foreign(queue) {
            true => Err(self.locked(name, "it belongs to another connection")),
            false => Ok(()),
        }
    }

    fn locked(&self, name: &str, why: &str) -> Exception {
        let text = format!(
            "cannot obtain exclusive access to locked {}: {why}",
            self.subject(QUEUE, name)
        );
        Exception::new(Code::ResourceLocked, text)
    }

    fn no_queue(&self, name: &str) -> Exception {
        self.not_found(Reason::QueueNotFound, QUEUE, name)
    }
}

fn count(messages: u64) -> u32 {
    u32::try_from(messages).unwrap_or(u32::MAX)
}
