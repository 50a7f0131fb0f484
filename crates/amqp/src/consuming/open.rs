//! `basic.consume` and `basic.get`: opening their sessions.

use ticketrail_broker::{AuthorizedBroker, CallKind, Consumer, ConsumerOptions, group_queue_name};
use ticketrail_core::SessionMode;
use ticketrail_core::limits::{LEASE_MS_MAX, PREFETCH_MAX};
use ticketrail_gateway::Admitted;
use ticketrail_gateway::sessions::ConnectionHost;
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::{public, v1};
use ticketrail_rabbitmq::QueueType;

use super::arguments::Arguments;
use super::stream::StreamReader;
use super::subscription::{Name, Phase, Source, Subscription};
use super::{Consuming, Get, Key};
use crate::exception::{Code, Exception};
use crate::limits::{IDLE_GETTERS_MAX, NO_ACK_PREFETCH};
use crate::notices;
use crate::topology::{DIRECT_REPLY_TO, QueueInfo, Topology};
use crate::wire::ShortString;
use crate::wire::method::BasicConsume;

const CONSUMER: SessionMode = SessionMode {
    bound: true,
    plain_turns: true,
    sole: false,
    passive: false,
    key: None,
};

impl Consuming<'_> {
    /// Opens a consumer, and returns its tag.
    pub(crate) async fn consume(
        &mut self,
        queue: &str,
        consume: &BasicConsume,
    ) -> Result<ShortString, Exception> {
        let (shared, no_ack) = (self.shared, consume.no_ack);
        let tag = self.unused_tag(&consume.consumer_tag)?;
        if consume.no_local {
            notices::once("`no_local` of basic.consume has no effect, as in RabbitMQ");
        }
        let admitted = shared.admit("basic.consume", CallKind::Consume).await?;
        let is_for_replies = queue == DIRECT_REPLY_TO;
        let (queue, mut info) = match is_for_replies {
            true => {
                self.check_reply_consumer(no_ack)?;
                (
                    shared.topology.reply_queue_name(&admitted.broker),
                    QueueInfo::default(),
                )
            }
            false => (
                queue.to_owned(),
                shared.topology.queue(&admitted.broker, queue).await?,
            ),
        };
        let arguments = Arguments::read(&consume.arguments, info.is_stream)?;
        info.rules.timeout = arguments.timeout.or(info.rules.timeout);
        let (prefetch, credit) = match no_ack {
            true => (NO_ACK_PREFETCH, NO_ACK_PREFETCH),
            false => self.prefetch_of_new_consumer(info.is_stream)?,
        };
        if info.is_stream && consume.exclusive {
            let text = format!("`{queue}` is a stream, whose consumers cannot be `exclusive`");
            return Err(Exception::new(Code::PreconditionFailed, text));
        }
        let source = if info.is_stream {
            let reader = StreamReader::open(shared, &admitted.broker, &queue, arguments.start);
            Source::Stream(Box::new(reader.await?))
        } else {
            // In a classic queue, RabbitMQ chooses the single active consumer without regard to priorities.
            let has_priorities = !info.has_single_active_consumer
                || info.rules.queue_type != Some(QueueType::Classic);
            let open = v1::ConsumeOpen {
                queue: queue.clone(),
                prefetch: Some(credit),
                auto_ack: no_ack,
                exclusive: is_for_replies,
                consumer_priority: has_priorities.then_some(arguments.priority),
                consumer_name: tag.text().unwrap_or_default().to_owned(),
                ..Default::default()
            };
            let mode = SessionMode {
                sole: consume.exclusive,
                ..CONSUMER
            };
            let topology = &shared.topology;
            let attaching = || attach(topology, &admitted.broker, &info, open.clone(), mode);
            match topology
                .exclusive
                .despite_dead_consumers(&admitted.broker, (topology.namespace(), &queue), attaching)
                .await
            {
                Err(problem) if problem.reason() == Reason::QueueInUse => {
                    return Err(topology.in_exclusive_use(&queue));
                }
                attached => Source::Queue(attached?),
            }
        };
        let key = self.add(
            Name::Consumer(tag.clone()),
            source,
            no_ack,
            &info,
            (prefetch, credit),
            admitted,
        );
        if is_for_replies {
            self.replies = Some((key, ShortString::truncated(&queue)));
        }
        Ok(tag)
    }

    /// Asks for one message. The get is over when it [is answered](Self::is_get_answered), or when the returned subscription has
    /// ended with its queue.
    pub(crate) async fn get(&mut self, queue: &str, no_ack: bool) -> Result<Name, Exception> {
        let name = Name::Getter {
            queue: queue.to_owned(),
            no_ack,
        };
        let key = match self.names.get(&name).copied() {
            Some(key) => key,
            None => self.open_getter(&name, queue, no_ack).await?,
        };
        self.get = Get::Waiting;
        if let Some(getter) = self.change(key)
            && let Source::Queue(consumer) = &mut getter.source
        {
            if getter.unsettled >= PREFETCH_MAX {
                let text = format!(
                    "this channel has got {PREFETCH_MAX} messages of queue `{queue}` without settling them; acknowledge some first"
                );
                return Err(Exception::new(Code::PreconditionFailed, text));
            }
            consumer.fetch();
        }
        Ok(name)
    }

    async fn open_getter(
        &mut self,
        name: &Name,
        queue: &str,
        no_ack: bool,
    ) -> Result<Key, Exception> {
        let shared = self.shared;
        let admitted = shared.admit("basic.get", CallKind::Consume).await?;
        let attaching = attach_getter(&shared.topology, &admitted.broker, queue, no_ack);
        let (consumer, info) = attaching.await?;
        let source = Source::Queue(consumer);
        self.close_spare_getter();
        Ok(self.add(name.clone(), source, no_ack, &info, (0, 0), admitted))
    }

    fn close_spare_getter(&mut self) {
        let mut idle = self.subscriptions.iter().rev().filter(|(_, one)| {
            matches!(one.name, Name::Getter { .. })
                && one.phase == Phase::Active
                && one.unsettled == 0
        });
        if let Some((&key, _)) = idle.nth(IDLE_GETTERS_MAX - 1) {
            self.free_name(key);
            self.change(key).into_iter().for_each(Subscription::close);
        }
    }

    fn add(
        &mut self,
        name: Name,
        source: Source,
        no_ack: bool,
        queue: &QueueInfo,
        (prefetch, credit): (u32, u32),
        admitted: Admitted,
    ) -> Key {
        self.last_key += 1;
        let key = self.last_key;
        self.names.insert(name.clone(), key);
        let subscription = Subscription {
            name,
            source,
            phase: Phase::Active,
            no_ack,
            is_quorum: queue.rules.queue_type == Some(QueueType::Quorum),
            timeout: queue.rules.timeout,
            prefetch,
            credit,
            unsettled: 0,
            settlements: Vec::new(),
            signal: self.woken.signal(key),
            is_stalled: false,
            _slot: admitted.slot,
        };
        subscription.signal.list();
        self.subscriptions.insert(key, subscription);
        key
    }

    fn unused_tag(&self, wanted: &ShortString) -> Result<ShortString, Exception> {
        if wanted.bytes().is_empty() {
            // Some libraries keep the tags of all their connections in one map, and reuse them after a reconnect.
            return Ok(ShortString::truncated(&format!(
                "amq.ctag-{:016x}",
                rand::random::<u64>()
            )));
        }
        if self.may_deliver(&Name::Consumer(wanted.clone())) {
            let tag = String::from_utf8_lossy(wanted.bytes());
            let text =
                format!("attempt to reuse consumer tag '{tag}'; choose another, or leave it empty");
            return Err(Exception::new(Code::NotAllowed, text));
        }
        Ok(wanted.detached())
    }

    fn check_reply_consumer(&self, no_ack: bool) -> Result<(), Exception> {
        let text = match (no_ack, &self.replies) {
            (true, None) => return Ok(()),
            (false, _) => {
                "reply consumer cannot acknowledge; consume `amq.rabbitmq.reply-to` with `no_ack`"
            }
            (_, Some(_)) => {
                "reply consumer already set; a channel can consume `amq.rabbitmq.reply-to` only once"
            }
        };
        Err(Exception::new(Code::PreconditionFailed, text))
    }
}

/// Opens the session for a client's gets from one queue.
pub(super) async fn attach_getter(
    topology: &Topology,
    broker: &AuthorizedBroker,
    queue: &str,
    no_ack: bool,
) -> Result<(Box<Consumer>, QueueInfo), Exception> {
    let info = topology.queue(broker, queue).await?;
    if info.is_stream {
        let text = format!(
            "`{queue}` is a stream, which basic.get cannot read; use basic.consume with `x-stream-offset`, or a consumer group as the queue `{}`",
            group_queue_name(queue, "GROUP")
        );
        return Err(Exception::new(Code::NotImplemented, text));
    }
    let open = v1::ConsumeOpen {
        queue: queue.to_owned(),
        auto_ack: no_ack,
        consumer_name: "basic.get".to_owned(),
        ..Default::default()
    };
    let mode = SessionMode {
        passive: true,
        ..CONSUMER
    };
    let consumer = attach(topology, broker, &info, open, mode).await?;
    Ok((consumer, info))
}

async fn attach(
    topology: &Topology,
    broker: &AuthorizedBroker,
    queue: &QueueInfo,
    open: v1::ConsumeOpen,
    mode: SessionMode,
) -> Result<Box<Consumer>, Problem> {
    let mut open = v1::ConsumeOpen {
        namespace: topology.namespace().to_owned(),
        // The leases of a bound session are renewed, and the longest ones least often.
        lease_duration: Some(public::duration_to_proto(std::time::Duration::from_millis(
            LEASE_MS_MAX,
        ))),
        ..open
    };
    if let Some(group) = queue.group.clone() {
        (open.queue, open.group) = group.into_fields();
    }
    let options = ConsumerOptions {
        mode,
        queue_owner: queue.owner,
        declaration: None,
    };
    let host = ConnectionHost::of_consumer(topology.gateway());
    let opening = broker.consumer_with(open, options, topology.client(), host);
    Ok(Box::new(opening.await?.consumer))
}
