//! What is measured: the same shapes for every system.

mod backlog;
mod consuming;
mod delayed;
mod drain;
mod exchange;
mod external;
mod failover;
mod flow;
mod fsyncs;
mod ids;
mod jobs;
mod keys;
mod measured;
mod paced;
mod priorities;
mod producing;
mod queued;
mod stream;
mod sync;
mod syscalls;
mod unary;
mod workers;

use std::time::Duration;

use anyhow::Result;
use clap::ValueEnum;
use serde::{Deserialize, Serialize};

use self::backlog::Beside;
pub(crate) use self::stream::warm_up;
use self::workers::Settlement;
use crate::drivers::Broker;
use crate::page::number;
use crate::results::Figures;
use crate::servers::Servers;

/// Publishers, and as many consumers.
pub(crate) const CLIENTS: usize = 8;
/// Unconfirmed messages of each publisher, where it does not wait for each.
const WINDOW: u32 = 1_000;
/// Unacknowledged messages of each consumer.
pub(crate) const PREFETCH: u16 = 1_000;
/// Messages that a publisher hands to its library in one go.
const BATCH: u32 = 50;
/// Body bytes, except in the drain.
pub(crate) const BODY_BYTES: usize = 1_024;

/// Why systems are left out where messages go through exchanges.
const NO_EXCHANGES: &str =
    "NATS and Redis have no exchanges: their consumers choose what they read from one stream.";

/// Of a load that has no end of its own.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Span {
    /// Load before it is measured.
    pub(crate) warm_up: Duration,
    /// How many messages a flow passes before its warm-up.
    pub(crate) first_messages: u64,
    pub(crate) measured: Duration,
}

#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, ValueEnum, Serialize, Deserialize,
)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Load {
    /// Publish, deliver and acknowledge at once.
    EndToEnd,
    /// The same after a long warm-up.
    Steady,
    /// Publish into a growing queue.
    Publish,
    /// 64 publishers that wait for each confirm.
    #[value(name = "sync-64")]
    #[serde(rename = "sync-64")]
    Sync64,
    /// 1,000 such publishers, each with its own connection.
    #[value(name = "sync-1000")]
    #[serde(rename = "sync-1000")]
    Sync1000,
    /// One publisher that waits for each confirm.
    #[value(name = "sync-1")]
    #[serde(rename = "sync-1")]
    Sync1,
    /// A steady 1,000 messages a second, from publish to receive.
    Paced,
    /// Emptying a queue.
    Drain,
    /// Whether a confirm waits for fsyncs, and of how many nodes.
    Fsyncs,
    /// Kill -9 of the leader.
    Failover,
    /// A million messages in a queue.
    Queued,
    /// The same, each with a time to live of its own.
    Ttl,
    /// A million messages that wait, each for a time of its own, and are taken then.
    Delayed,
    /// Publish, deliver and acknowledge through an exchange that sends to all queues.
    Fanout,
    /// The same through one that goes by many patterns.
    Topic,
    /// Emptying a queue of messages with priorities.
    Priorities,
    /// Publish, deliver and acknowledge through a stream with one group.
    Stream,
    /// The same with ten groups.
    Groups,
    /// The same with one group, beside many that never read.
    IdleGroups,
    /// A group reads a million kept messages.
    Replay,
    /// The same, beside a steady 1,000 a second.
    ReplayBeside,
    /// Consumers empty a work queue of a million messages.
    Backlog,
    /// The same, beside a steady 1,000 a second.
    BacklogBeside,
    /// Publish, deliver and acknowledge messages that all have the same key.
    #[value(name = "keys-1")]
    #[serde(rename = "keys-1")]
    Keys1,
    /// The same with 1,000 keys.
    #[value(name = "keys-1000")]
    #[serde(rename = "keys-1000")]
    Keys1000,
    /// The same with 100,000 keys.
    #[value(name = "keys-100000")]
    #[serde(rename = "keys-100000")]
    Keys100000,
    /// The same, beside a key that hangs with a million messages.
    StuckKey,
    /// Publish, deliver and acknowledge messages that each have a deduplication id.
    Ids,
    /// 10,000 such messages a second for six minutes. Only when asked for by name.
    IdsSteady,
    /// 64 workers that each receive and acknowledge one message.
    Workers,
    /// 64 workers that acknowledge and publish in one transaction.
    Transactions,
    /// Publish, then handle and acknowledge. Only when asked for by name.
    Jobs,
    /// The same, and each job leaves a result. Only when asked for by name.
    Results,
    /// 32 connections that send, receive and delete one message with each call. Only when asked for by name.
    #[value(name = "unary-1")]
    #[serde(rename = "unary-1")]
    Unary1,
    /// The same with ten messages. Only when asked for by name.
    #[value(name = "unary-10")]
    #[serde(rename = "unary-10")]
    Unary10,
    /// One connection that publishes, receives and acknowledges batches of 250. Only when asked for by name.
    Batches,
}

impl Load {
    pub(crate) const ALL: [Self; 36] = [
        Self::EndToEnd,
        Self::Steady,
        Self::Publish,
        Self::Sync64,
        Self::Sync1000,
        Self::Sync1,
        Self::Paced,
        Self::Drain,
        Self::Fsyncs,
        Self::Failover,
        Self::Queued,
        Self::Ttl,
        Self::Delayed,
        Self::Fanout,
        Self::Topic,
        Self::Priorities,
        Self::Stream,
        Self::Groups,
        Self::IdleGroups,
        Self::Replay,
        Self::ReplayBeside,
        Self::Backlog,
        Self::BacklogBeside,
        Self::Keys1,
        Self::Keys1000,
        Self::Keys100000,
        Self::StuckKey,
        Self::Ids,
        Self::IdsSteady,
        Self::Workers,
        Self::Transactions,
        Self::Jobs,
        Self::Results,
        Self::Unary1,
        Self::Unary10,
        Self::Batches,
    ];

    /// The loads of a run that names none.
    pub(crate) fn usual() -> Vec<Self> {
        let all = Self::ALL.into_iter();
        all.filter(|load| {
            !matches!(
                load,
                Self::IdsSteady
                    | Self::Jobs
                    | Self::Results
                    | Self::Unary1
                    | Self::Unary10
                    | Self::Batches
            )
        })
        .collect()
    }

    /// The time for which it is measured, warm-up included.
    pub(crate) fn duration(self, span: Span) -> Duration {
        match self {
            Self::IdsSteady => ids::STEADY_FOR,
            _ => span.warm_up + span.measured,
        }
    }

    /// Whether it is written for Ticketrail's own client.
    pub(crate) fn is_only_for_ticketrail(self) -> bool {
        matches!(
            self,
            Self::Keys1
                | Self::Keys1000
                | Self::Keys100000
                | Self::StuckKey
                | Self::IdsSteady
                | Self::Workers
                | Self::Transactions
                | Self::Jobs
                | Self::Results
                | Self::Unary1
                | Self::Unary10
        )
    }

    /// Whether one round tells all.
    pub(crate) fn is_done_once(self) -> bool {
        matches!(
            self,
            Self::Queued | Self::Ttl | Self::Delayed | Self::Fsyncs | Self::IdsSteady
        )
    }

    /// Whether it needs a stream that keeps its messages.
    pub(crate) fn needs_streams(self) -> bool {
        matches!(
            self,
            Self::Stream | Self::Groups | Self::IdleGroups | Self::Replay | Self::ReplayBeside
        )
    }

    /// Whether it needs exchanges, priorities or times.
    pub(crate) fn needs_more_than_queues(self) -> bool {
        matches!(
            self,
            Self::Fanout | Self::Topic | Self::Priorities | Self::Ttl | Self::Delayed
        )
    }

    pub(crate) fn title(self) -> &'static str {
        match self {
            Self::EndToEnd => "Publish, deliver, acknowledge",
            Self::Steady => "The same after a long warm-up",
            Self::Publish => "Publish only",
            Self::Sync64 => "64 synchronous publishers",
            Self::Sync1000 => "1,000 synchronous publishers",
            Self::Sync1 => "One synchronous publisher",
            Self::Paced => "Publish to receive at 1,000 messages/s",
            Self::Drain => "Drain",
            Self::Failover => "Leader killed with -9 to the next confirm",
            Self::Queued => "A million messages queued",
            Self::Ttl => "A million messages with a time to live each",
            Self::Delayed => "A million delayed messages",
            Self::Fsyncs => "Fsyncs, as strace counts them",
            Self::Fanout => "A fanout to 10 queues",
            Self::Topic => "A topic exchange with 1,000 bindings",
            Self::Priorities => "Drain by priorities",
            Self::Stream => "A stream with one group",
            Self::Groups => "A stream with 10 groups",
            Self::IdleGroups => "A stream with 10,000 idle groups",
            Self::Replay => "Replay of a million messages",
            Self::ReplayBeside => "A replay beside other traffic",
            Self::Backlog => "A backlog of a million messages",
            Self::BacklogBeside => "A backlog beside other traffic",
            Self::Keys1 => "One key",
            Self::Keys1000 => "1,000 keys",
            Self::Keys100000 => "100,000 keys",
            Self::StuckKey => "100,000 keys beside one that hangs",
            Self::Ids => "A deduplication id on each message",
            Self::IdsSteady => "10,000 deduplication ids a second for six minutes",
            Self::Workers => "64 workers that receive and acknowledge",
            Self::Transactions => "Transactions of 64 workers",
            Self::Jobs => "Jobs",
            Self::Results => "Jobs with results",
            Self::Unary1 => "Send, receive and delete one by one",
            Self::Unary10 => "Send, receive and delete in batches of ten",
            Self::Batches => "Batches of 250 on one connection",
        }
    }

    /// The shape, for the page.
    pub(crate) fn shape(self) -> String {
        match self {
            Self::EndToEnd => format!(
                "{CLIENTS} publishers send bodies of {BODY_BYTES} B to one queue, in batches of {BATCH}. Each has at most {WINDOW} \
                 unconfirmed messages. {CLIENTS} consumers have at most {PREFETCH} unacknowledged messages each. Publishers pause \
                 while {} messages are in the system. A message counts when its consumer has told its library to acknowledge it.",
                number(flow::IN_SYSTEM_MAX as f64, 0)
            ),
            Self::Steady => format!(
                "The measurement begins when {} messages have passed. By then Ticketrail has begun to reuse the segments of its \
                 log, as it does for the rest of its life. A system that passes less than a fifth of them in {} s is measured then.",
                number(flow::STEADY_AFTER as f64, 0),
                flow::FIFTH_WITHIN.as_secs()
            ),
            Self::Publish => format!(
                "{CLIENTS} publishers send bodies of {BODY_BYTES} B to one queue without consumers. Each has at most {WINDOW} \
                 unconfirmed messages. A message counts when it is confirmed."
            ),
            Self::Sync64 => format!(
                "{} publishers send bodies of {BODY_BYTES} B. Each waits for the confirm before it sends again. They share \
                 {CLIENTS} connections; with Ticketrail they share one client, and with Redis each has its own connection.",
                sync::MANY
            ),
            Self::Sync1000 => "The same with 1,000 publishers, each with its own client and connection.".to_owned(),
            Self::Sync1 => format!(
                "One publisher sends bodies of {BODY_BYTES} B. It waits for the confirm before it sends again."
            ),
            Self::Paced => format!(
                "One publisher sends bodies of {BODY_BYTES} B to one consumer. A separate thread keeps the pace. Latency counts \
                 from the moment at which a message was due."
            ),
            Self::Drain => format!(
                "{} messages of {} B are queued. Then {CLIENTS} consumers receive and acknowledge them. The time counts from the \
                 first delivery to the last.",
                number(drain::MESSAGES as f64, 0),
                drain::BODY_BYTES
            ),
            Self::Failover => format!(
                "A publisher on a surviving node sends a message every {} ms. The time counts from the kill to the first confirm \
                 of a message sent after it. Each round has {} kills.",
                failover::EVERY.as_millis(),
                failover::KILLS
            ),
            Self::Queued => format!(
                "{} messages of {BODY_BYTES} B are published to one queue, as under \"Publish only\". The table has the resident \
                 memory of all server processes {} s later, not their peak. Publishing stops after {} s at the latest.",
                number(queued::MESSAGES as f64, 0),
                queued::SETTLE.as_secs(),
                queued::FILL_MAX.as_secs()
            ),
            Self::Ttl => "The same, but each message has a time to live of over an hour that differs from the one before. Only \
                 Ticketrail and RabbitMQ can take this load: Redis has no time to live for entries of a stream, and NATS needs a \
                 special stream for it."
                .to_owned(),
            Self::Delayed => format!(
                "Up to {} messages of {BODY_BYTES} B are published, each with a delay that differs from the one before. The first \
                 become ready {} s after publishing began, the last {} s later. Then {CLIENTS} consumers receive and acknowledge them. \
                 Messages/s count from the first delivery to the last. CPU counts from the first publish. Memory is measured while \
                 the messages wait. RabbitMQ needs a plugin or a queue for each delay, Redis has no delays, and NATS is not measured.",
                number(queued::MESSAGES as f64, 0),
                delayed::WAIT.as_secs(),
                delayed::SPREAD.as_secs()
            ),
            Self::Fsyncs => format!(
                "Each system runs under strace, which slows it down: {0} s with one synchronous publisher, and {0} s with \"Publish \
                 only\". The one publisher waits for each confirm. So a node that syncs for each confirm shows one sync per confirm. \
                 The count does not show which of the two comes first.",
                fsyncs::SECONDS.as_secs()
            ),
            Self::Fanout => format!(
                "{CLIENTS} publishers send bodies of {BODY_BYTES} B, as above. An exchange sends each message to {0} queues, and each \
                 queue has one consumer. {0} deliveries count as one message. {NO_EXCHANGES}",
                exchange::QUEUES
            ),
            Self::Topic => format!(
                "The same, but the exchange has {} bindings whose patterns contain `*` or `#`. Each message has a different key \
                 from the one before, and is routed to one of the {} queues. {NO_EXCHANGES}",
                number(exchange::BINDINGS.into(), 0),
                exchange::QUEUES
            ),
            Self::Priorities => format!(
                "The same as the drain above, but the messages have {} priorities in turn. **For RabbitMQ this is a classic queue \
                 on one node, which stores each message once and not three times.** Its quorum queues have two \
                 priorities, and the lower one still gets a share. NATS and Redis have no priorities.",
                priorities::PRIORITIES
            ),
            Self::Stream => format!(
                "The same as \"Publish, deliver, acknowledge\", but a stream keeps every message. {CLIENTS} consumers share one group. \
                 **RabbitMQ's streams confirm without waiting for a disk, and have neither groups nor leases**: one consumer reads \
                 them, over AMQP, and its acknowledgements are not stored."
            ),
            Self::Groups => format!(
                "The same with {0} groups, each with one consumer. {0} deliveries count as one message.",
                stream::GROUPS
            ),
            Self::IdleGroups => format!(
                "The same as with one group, beside {} groups that never read. RabbitMQ has no groups.",
                number(stream::IDLE_GROUPS.into(), 0)
            ),
            Self::Replay => format!(
                "A stream keeps {} messages of {BODY_BYTES} B, or as many as it took in {} s. {} s later a new group reads and acknowledges them \
                 all. The files may still be in the page cache.",
                number(backlog::MESSAGES as f64, 0),
                backlog::FILL_MAX.as_secs(),
                backlog::REST.as_secs()
            ),
            Self::Backlog => "The same as the replay, with a work queue instead of a stream.".to_owned(),
            Self::ReplayBeside | Self::BacklogBeside => format!(
                "The same for at most {} s, while other clients send 1,000 messages/s through a queue. The latencies are theirs: \
                 compare them with \"Publish to receive\". The CPU includes their messages. Ticketrail delivers the old messages in \
                 bursts while they delay the new ones.",
                backlog::BESIDE_MAX.as_secs()
            ),
            Self::Keys1 => format!(
                "The same as \"Publish, deliver, acknowledge\", but all messages have one `group_key`. So each is delivered only after \
                 the one before is acknowledged: `key_prefetch` is 1. Publishers pause while {} messages are in the system. The \
                 other systems have no order by key among competing consumers.",
                keys::IN_SYSTEM_PER_KEY
            ),
            Self::Keys1000 => "The same as \"Publish, deliver, acknowledge\", but the messages have 1,000 keys in turn.".to_owned(),
            Self::Keys100000 => "The same with 100,000 keys.".to_owned(),
            Self::StuckKey => format!(
                "The same, but the queue also has {} messages of {} B with one other key. The first of them is leased and never \
                 settled.",
                number(keys::STUCK as f64, 0),
                drain::BODY_BYTES
            ),
            Self::Ids => format!(
                "The same as \"Publish, deliver, acknowledge\", but each message has a `deduplication_id` of its own; for NATS, a \
                 header `Nats-Msg-Id`. Both remember an id for {} s. RabbitMQ and Redis are not measured.",
                ids::WINDOW.as_secs()
            ),
            Self::IdsSteady => format!(
                "Two namespaces each get 5,000 messages/s of {} B for {} s, which is longer than the default window of 5 minutes. \
                 So the cluster remembers 3,000,000 ids at the end. Each queue has one consumer. Latency counts from the moment at \
                 which a batch of {BATCH} was due to its confirm.",
                drain::BODY_BYTES,
                ids::STEADY_FOR.as_secs()
            ),
            Self::Workers => format!(
                "{} workers share {CLIENTS} clients, and empty a queue of messages of {BODY_BYTES} B. Each receives one message, acknowledges \
                 it, and waits for that confirm. Latency covers both calls.",
                workers::WORKERS
            ),
            Self::Transactions => format!(
                "{} workers share {CLIENTS} clients. Each receives one message, and then acknowledges it and publishes one of \
                 {BODY_BYTES} B in one transaction. The output goes to the same queue, which always has {} messages. A transaction \
                 counts as one message. Latency covers both calls.",
                workers::WORKERS,
                number(workers::MESSAGES as f64, 0)
            ),
            Self::Jobs => format!(
                "{} messages of {BODY_BYTES} B are published. Then {CLIENTS} workers with {} handlers each acknowledge them. Time and \
                 CPU count from the first publish.",
                number(jobs::JOBS as f64, 0),
                jobs::CONCURRENCY
            ),
            Self::Results => format!("The same, but each handler returns a result of {} B, which the queue keeps.", jobs::RESULT_BYTES),
            Self::Unary1 => format!(
                "{} connections to the leader each send a text of {BODY_BYTES} B, receive a message and delete it, by three unary \
                 calls. No client library or SDK is used. Latency covers all three calls.",
                unary::CONNECTIONS
            ),
            Self::Unary10 => "The same with ten messages in each call.".to_owned(),
            Self::Batches => format!(
                "One connection to the leader publishes 250 messages of {BODY_BYTES} B, awaits their confirms and their deliveries, and \
                 acknowledges each. The client is a Python program without a library, and it limits the rate. So \
                 compare the servers' CPU."
            ),
        }
    }
}

/// Puts a running system under a load.
pub(crate) async fn measure<B: Broker>(
    load: Load,
    servers: &mut Servers,
    span: Span,
) -> Result<Vec<Figures>> {
    let one = match load {
        Load::EndToEnd => flow::end_to_end::<B>(servers, span).await,
        Load::Steady => flow::steady::<B>(servers, span).await,
        Load::Publish => flow::publish::<B>(servers, span).await,
        Load::Sync64 if servers.system.has_external_client() => external::jms(servers, span).await,
        Load::Sync64 => sync::many::<B>(servers, span).await,
        Load::Sync1000 => sync::many_connections::<B>(servers, span).await,
        Load::Sync1 => sync::one::<B>(servers, span).await,
        Load::Paced => paced::measure::<B>(servers, span).await,
        Load::Drain => drain::measure::<B>(servers).await,
        Load::Queued => queued::measure::<B>(servers).await,
        Load::Ttl => queued::with_ttls::<B>(servers).await,
        Load::Delayed => delayed::measure::<B>(servers).await,
        Load::Fsyncs => fsyncs::measure::<B>(servers).await,
        Load::Fanout => exchange::fanout::<B>(servers, span).await,
        Load::Topic => exchange::topic::<B>(servers, span).await,
        Load::Priorities => priorities::measure::<B>(servers).await,
        Load::Stream => stream::one_group::<B>(servers, span, 0).await,
        Load::Groups => stream::many_groups::<B>(servers, span).await,
        Load::IdleGroups => stream::one_group::<B>(servers, span, stream::IDLE_GROUPS).await,
        Load::Replay => stream::replay::<B>(servers, Beside::Nothing).await,
        Load::ReplayBeside => stream::replay::<B>(servers, Beside::Traffic).await,
        Load::Backlog => backlog::measure::<B>(servers, Beside::Nothing).await,
        Load::BacklogBeside => backlog::measure::<B>(servers, Beside::Traffic).await,
        Load::Keys1 => keys::measure(servers, span, 1).await,
        Load::Keys1000 => keys::measure(servers, span, 1_000).await,
        Load::Keys100000 => keys::measure(servers, span, keys::MANY).await,
        Load::StuckKey => keys::beside_stuck(servers, span).await,
        Load::Ids => ids::measure::<B>(servers, span).await,
        Load::IdsSteady => ids::steady(servers).await,
        Load::Transactions => workers::measure(servers, span, Settlement::Transaction).await,
        Load::Workers => workers::measure(servers, span, Settlement::Ack).await,
        Load::Jobs => jobs::measure(servers, false).await,
        Load::Results => jobs::measure(servers, true).await,
        Load::Unary1 => unary::measure(servers, span, 1).await,
        Load::Unary10 => unary::measure(servers, span, 10).await,
        Load::Batches => external::batches(servers, span).await,
        Load::Failover => return failover::measure::<B>(servers).await,
    };
    Ok(vec![one?])
}
