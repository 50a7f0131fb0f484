//! What is measured.

use std::path::PathBuf;

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

use crate::loads::Load;

#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, ValueEnum, Serialize, Deserialize,
)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum System {
    Ticketrail,
    /// Ticketrail with two worker threads on each node, which is the default with four cores.
    TicketrailThreads,
    /// Another program of Ticketrail, to see what a change costs.
    TicketrailBefore,
    /// Ticketrail with TLS for clients and between nodes. Only when asked for by name.
    TicketrailTls,
    /// Ticketrail with TLS for clients alone. Only when asked for by name.
    TicketrailTlsClients,
    /// Ticketrail without TLS, closed, with the loads as a user. Only when asked for by name.
    TicketrailUser,
    /// Ticketrail with an archive in a folder. Only when asked for by name.
    TicketrailArchive,
    /// Ticketrail through its AMQP port, with RabbitMQ's client. Only when asked for by name.
    TicketrailAmqp,
    /// Ticketrail through its Redis port, with streams. Only when asked for by name.
    TicketrailRedis,
    /// The same with lists. Only when asked for by name.
    TicketrailRedisLists,
    /// Ticketrail through its SQS port. Only when asked for by name.
    TicketrailSqs,
    /// Ticketrail through its Kafka port, with librdkafka. Only when asked for by name, or with KAFKA_HOME.
    TicketrailKafka,
    /// Ticketrail with ActiveMQ's Java client. Only when asked for by name, like the next six.
    TicketrailJms,
    /// The same with `failover:`.
    TicketrailJmsFailover,
    /// Ticketrail through AMQP 1.0.
    TicketrailAmqp1,
    /// Ticketrail through Service Bus's dialect of AMQP 1.0.
    TicketrailServiceBus,
    /// Ticketrail through STOMP.
    TicketrailStomp,
    /// Ticketrail through MQTT.
    TicketrailMqtt,
    /// One node.
    Activemq,
    Rabbitmq,
    /// Kafka, syncing before each confirm. Needs KAFKA_HOME.
    KafkaSync,
    /// Kafka as it comes. Needs KAFKA_HOME.
    Kafka,
    /// NATS JetStream, syncing before each confirm.
    NatsSync,
    /// NATS JetStream as it comes.
    Nats,
    /// One node.
    Redis,
    /// One node, with lists. Only when asked for by name.
    RedisLists,
    /// A primary and two replicas.
    RedisWait,
    /// What no broker over gRPC can do without, and nothing else.
    Floor,
}

impl System {
    pub(crate) const ALL: [Self; 28] = [
        Self::Ticketrail,
        Self::TicketrailThreads,
        Self::TicketrailBefore,
        Self::TicketrailTls,
        Self::TicketrailTlsClients,
        Self::TicketrailUser,
        Self::TicketrailArchive,
        Self::TicketrailAmqp,
        Self::TicketrailRedis,
        Self::TicketrailRedisLists,
        Self::TicketrailSqs,
        Self::TicketrailKafka,
        Self::TicketrailJms,
        Self::TicketrailJmsFailover,
        Self::TicketrailAmqp1,
        Self::TicketrailServiceBus,
        Self::TicketrailStomp,
        Self::TicketrailMqtt,
        Self::Activemq,
        Self::Rabbitmq,
        Self::KafkaSync,
        Self::Kafka,
        Self::NatsSync,
        Self::Nats,
        Self::Redis,
        Self::RedisLists,
        Self::RedisWait,
        Self::Floor,
    ];

    /// The systems of a run that names none. The other brokers are measured without TLS and without rights of their own.
    pub(crate) fn usual() -> Vec<Self> {
        let is_usual = |system: &Self| match system {
            Self::TicketrailKafka | Self::KafkaSync | Self::Kafka => kafka_home().is_some(),
            _ => !system.is_variant(),
        };
        Self::ALL.into_iter().filter(is_usual).collect()
    }

    /// As a heading.
    pub(crate) fn title(self) -> &'static str {
        match self {
            Self::Ticketrail => "Ticketrail",
            Self::TicketrailThreads => "Ticketrail, 2 threads",
            Self::TicketrailBefore => "Ticketrail, before",
            Self::TicketrailTls => "Ticketrail, TLS",
            Self::TicketrailTlsClients => "Ticketrail, TLS for clients",
            Self::TicketrailUser => "Ticketrail, as a user",
            Self::TicketrailArchive => "Ticketrail, archive",
            Self::TicketrailAmqp => "Ticketrail, AMQP",
            Self::TicketrailRedis => "Ticketrail, XADD",
            Self::TicketrailRedisLists => "Ticketrail, LPUSH",
            Self::TicketrailSqs => "Ticketrail, SQS",
            Self::TicketrailKafka => "Ticketrail, Kafka",
            Self::TicketrailJms => "Ticketrail, JMS",
            Self::TicketrailJmsFailover => "Ticketrail, JMS with failover",
            Self::TicketrailAmqp1 => "Ticketrail, AMQP 1.0",
            Self::TicketrailServiceBus => "Ticketrail, Service Bus",
            Self::TicketrailStomp => "Ticketrail, STOMP",
            Self::TicketrailMqtt => "Ticketrail, MQTT",
            Self::Activemq => "ActiveMQ, 1 node",
            Self::Rabbitmq => "RabbitMQ",
            Self::KafkaSync => "Kafka, flush always",
            Self::Kafka => "Kafka, default",
            Self::NatsSync => "NATS, sync always",
            Self::Nats => "NATS, default",
            Self::Redis => "Redis, 1 node",
            Self::RedisLists => "Redis, 1 node, LPUSH",
            Self::RedisWait => "Redis, WAIT 1",
            Self::Floor => "gRPC and fsync alone",
        }
    }

    /// How it is set up, and what a confirm of it promises.
    pub(crate) fn setup(self) -> &'static str {
        match self {
            Self::Ticketrail => {
                "three nodes with default settings. A confirmed message is fsynced on a majority and applied."
            }
            Self::TicketrailThreads => {
                "the same with `worker_threads = 2`, and so with tokio's multi-threaded scheduler. That is the default on \
                 four cores; below that a node has the single-threaded one."
            }
            Self::TicketrailBefore => "the program that `--before` names, with default settings.",
            Self::TicketrailTls => "the same, with TLS for clients and between nodes.",
            Self::TicketrailTlsClients => "the same, with TLS for clients alone.",
            Self::TicketrailUser => {
                "the same, closed and without TLS. The load logs in by a token, and has its rights on a prefix."
            }
            Self::TicketrailArchive => {
                "the same, with an archive in a folder on the same disk. A load fails unless the uploads keep up with it."
            }
            Self::TicketrailAmqp => {
                "the same nodes through the leader's AMQP port, with the client and the calls that RabbitMQ gets."
            }
            Self::TicketrailRedis => {
                "the same nodes through the leader's Redis port, with the client and the calls that Redis gets."
            }
            Self::TicketrailRedisLists => "the same port, with a list instead of a stream.",
            Self::TicketrailSqs => "the same nodes through the leader's SQS port, in JSON.",
            Self::TicketrailKafka => {
                "the same nodes through their Kafka ports, with librdkafka. Each publisher and each member has one partition. \
                 A member commits its position every 100 ms, instead of acknowledging each message."
            }
            Self::TicketrailJms => {
                "the same nodes with ActiveMQ's Java client, at the leader. Sends that arrive together on a connection are one command."
            }
            Self::TicketrailJmsFailover => {
                "the same with `failover:`. Each send is a command with its own request id, by which another node recognises it \
                 when the client repeats it."
            }
            Self::TicketrailAmqp1 => "the same nodes through AMQP 1.0, in ActiveMQ's dialect.",
            Self::TicketrailServiceBus => "the same in Service Bus's dialect, with locks.",
            Self::TicketrailStomp => "the same nodes through STOMP, with a receipt for each send.",
            Self::TicketrailMqtt => {
                "the same nodes through MQTT, with QoS 1 and a persistent session."
            }
            Self::Activemq => {
                "one node with KahaDB, and the Java client with `failover:`. A confirmed message is fsynced on that node."
            }
            Self::Rabbitmq => {
                "three nodes, and a quorum queue with three members. Settings are the defaults, except `+sbwt none`: \
                 RabbitMQ's guide advises it for shared CPUs, so that idle schedulers do not spin. A confirmed message \
                 is fsynced on a majority."
            }
            Self::KafkaSync => {
                "three nodes, and topics with three replicas, `min.insync.replicas=2` and `flush.messages=1`. Producers have \
                 `acks=all`. A confirmed message is fsynced on at least two nodes."
            }
            Self::Kafka => {
                "the same without `flush.messages`. Kafka then does not wait for a disk, so a power cut of all nodes may lose \
                 confirmed messages."
            }
            Self::NatsSync => {
                "three nodes, and a JetStream stream with `replicas: 3`, file storage, work-queue retention and \
                 `sync_interval: always`. A confirmed message is fsynced on a majority."
            }
            Self::Nats => {
                "the same with the default `sync_interval` (2 min). A confirmed message is in the page cache of a \
                 majority. NATS does not wait for a disk, so a power cut of all nodes may lose confirmed messages."
            }
            Self::Redis => {
                "one node with `appendonly yes` and `appendfsync always`, and a stream with a consumer group. A confirmed \
                 message is fsynced on that node. Nothing is replicated: the messages are lost with the node or its disk."
            }
            Self::RedisLists => "one such node, with a list instead of a stream.",
            Self::RedisWait => {
                "a primary and two replicas, all with `appendfsync always`. `WAIT 1` follows each batch. A confirmed \
                 message is fsynced on the primary, and one replica has received it. Redis 7.0 promises no more; `WAITAOF` \
                 came with 7.2. There is no election. Without Sentinel, no replica replaces a lost primary. Sentinel \
                 may choose a replica that lacks confirmed messages."
            }
            Self::Floor => {
                "the floor (`src/floor`). It is not a broker: it does only the work that every replicated broker over gRPC \
                 must do. One process takes messages from the same tonic streams, writes and fsyncs them, and sends them \
                 over plain TCP to two others, which do the same. All waiting messages form one batch. A message is \
                 confirmed and delivered when it is fsynced on a majority. Acknowledgements are stored with the next \
                 messages. The floor has no election, no state and no checksums, and it cannot read a message again. \
                 The difference between it and Ticketrail is Ticketrail's own work."
            }
        }
    }

    pub(crate) fn nodes(self) -> usize {
        match self {
            Self::Redis | Self::RedisLists | Self::Activemq => 1,
            _ => 3,
        }
    }

    /// The nodes whose fsync a confirm has to wait for, to be called durable here.
    pub(crate) fn majority(self) -> usize {
        self.nodes() / 2 + 1
    }

    /// Whether it is a broker to be compared with.
    pub(crate) fn is_broker(self) -> bool {
        !matches!(
            self,
            Self::Floor | Self::TicketrailThreads | Self::TicketrailBefore
        ) && !self.is_variant()
    }

    /// Whether it is Ticketrail through the port for another broker's clients, with that broker's driver.
    pub(crate) fn is_gateway(self) -> bool {
        matches!(
            self,
            Self::TicketrailAmqp | Self::TicketrailRedis | Self::TicketrailRedisLists
        ) || self.has_external_client() && self != Self::Activemq
    }

    /// Whether its client is a program of its own, and no driver.
    pub(crate) fn has_external_client(self) -> bool {
        matches!(
            self,
            Self::TicketrailJms
                | Self::TicketrailJmsFailover
                | Self::TicketrailAmqp1
                | Self::TicketrailServiceBus
                | Self::TicketrailStomp
                | Self::TicketrailMqtt
                | Self::Activemq
        )
    }

    /// Whether it is one of the usual systems with other settings or calls.
    pub(crate) fn is_variant(self) -> bool {
        self.is_gateway()
            || matches!(
                self,
                Self::TicketrailTls
                    | Self::TicketrailTlsClients
                    | Self::TicketrailUser
                    | Self::TicketrailArchive
                    | Self::TicketrailSqs
                    | Self::TicketrailKafka
                    | Self::RedisLists
                    | Self::Activemq
            )
    }

    /// Whether it can be put under this load.
    pub(crate) fn does(self, load: Load) -> bool {
        match self {
            Self::TicketrailAmqp1
            | Self::TicketrailServiceBus
            | Self::TicketrailStomp
            | Self::TicketrailMqtt => load == Load::Batches,
            _ if load == Load::Batches => false,
            Self::TicketrailJms | Self::TicketrailJmsFailover | Self::Activemq => {
                load == Load::Sync64
            }
            Self::Ticketrail | Self::TicketrailBefore => true,
            Self::TicketrailThreads => matches!(
                load,
                Load::Steady | Load::Sync64 | Load::Sync1 | Load::Paced
            ),
            // The bare drivers have no TLS.
            Self::TicketrailTls | Self::TicketrailTlsClients => {
                !matches!(load, Load::Unary1 | Load::Unary10)
            }
            // The user has rights on the queues of these alone. They also show what a protocol costs.
            Self::TicketrailUser | Self::TicketrailAmqp => matches!(
                load,
                Load::EndToEnd | Load::Publish | Load::Sync64 | Load::Sync1
            ),
            Self::TicketrailArchive => matches!(load, Load::Stream | Load::EndToEnd),
            Self::TicketrailRedis => Self::TicketrailAmqp.does(load) || load == Load::Stream,
            Self::TicketrailRedisLists | Self::RedisLists => {
                matches!(load, Load::Publish | Load::Sync64 | Load::Sync1)
            }
            Self::TicketrailSqs => matches!(load, Load::Unary1 | Load::Unary10),
            Self::TicketrailKafka | Self::KafkaSync | Self::Kafka => matches!(
                load,
                Load::Paced | Load::Stream | Load::Replay | Load::ReplayBeside
            ),
            _ if load.is_only_for_ticketrail() => false,
            _ if load == Load::Ids => matches!(self, Self::NatsSync | Self::Nats),
            // It delays nothing without a plugin, and its streams have no groups.
            Self::Rabbitmq => !matches!(load, Load::Delayed | Load::IdleGroups),
            // The others have neither exchanges nor priorities, and times of another kind.
            _ if load.needs_more_than_queues() => false,
            // No other node takes over by itself when one is lost.
            Self::Redis | Self::RedisWait => load != Load::Failover,
            // What it stored is gone, and it has no election.
            Self::Floor if load.needs_streams() => false,
            Self::Floor => !matches!(
                load,
                Load::Drain | Load::Failover | Load::Queued | Load::Backlog | Load::BacklogBeside
            ),
            Self::NatsSync | Self::Nats => true,
        }
    }
}

/// The unpacked release of Kafka. No package has its broker.
pub(crate) fn kafka_home() -> Option<PathBuf> {
    let home = std::env::var_os("KAFKA_HOME");
    home.filter(|home| !home.is_empty()).map(PathBuf::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_has_no_exchanges_or_priorities_is_left_out_with_a_word() {
        for load in [Load::Fanout, Load::Topic, Load::Priorities] {
            let mut systems = System::usual();
            systems.retain(|system| system.does(load));
            let able = [
                System::Ticketrail,
                System::TicketrailBefore,
                System::Rabbitmq,
            ];
            assert_eq!(systems, able);
            assert!(load.shape().contains("NATS and Redis have no "));
        }
        assert!(System::Rabbitmq.does(Load::Ttl) && !System::Nats.does(Load::Ttl));
        assert!(System::Ticketrail.does(Load::Delayed) && !System::Rabbitmq.does(Load::Delayed));
    }
}
