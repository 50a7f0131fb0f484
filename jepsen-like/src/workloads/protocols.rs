//! The workloads of other brokers' protocols. This file has their queues and what those promise, and `clients/` has their clients.

use std::sync::Arc;

use ticketrail_checker::history::{Evidence, Rules};
use ticketrail_proto::v1::{QueueKind, QueueSettings, RejectPolicy};

use super::Load;
use crate::grpc::{Source, acknowledge, settings};
use crate::plan::name;
use crate::programs;

/// How many messages a stream retains: several minutes of them.
const RETAINED: u64 = 10_000;

pub(super) async fn amqp(load: &mut Load) {
    load.set_up("amqp create amqp-jobs").await;
    load.track("amqp-jobs".into(), work());
    load.programs(["amqp publish amqp-jobs"], ["amqp work amqp-jobs"]);
}

pub(super) async fn redis(load: &mut Load) {
    load.set_up("redis create redis-events").await;
    load.track_group("redis-events", work());
    load.track(list("redis-jobs", "redis-jobs-working"), work());
    load.programs(
        [
            format!("redis add redis-events {RETAINED}").as_str(),
            "redis push redis-jobs",
        ],
        ["redis consume redis-events", "redis work redis-jobs"],
    );
}

pub(super) async fn sqs(load: &mut Load) {
    load.set_up("sqs create sqs-jobs sqs-jobs.fifo").await;
    load.track("sqs-jobs".into(), work());
    load.track(
        "sqs-jobs.fifo".into(),
        Rules {
            key_batches: true,
            ..work()
        },
    );
    load.programs(
        ["sqs send sqs-jobs", "sqs send-in-groups sqs-jobs.fifo"],
        ["sqs work sqs-jobs", "sqs work sqs-jobs.fifo"],
    );
}

/// The program declares and drains its partitions itself, since gRPC does not show their positions.
pub(super) fn kafka(load: &mut Load) {
    let group = format!("kafka group kafka-events {}", load.kafka_client());
    load.programs([group.as_str()], []);
}

/// The transacted workers hand their jobs to those with client acks.
pub(super) async fn jms(load: &mut Load) {
    // The library rejects a message that returns after its ack was lost. The history must show its first delivery.
    let settings = QueueSettings {
        on_reject: RejectPolicy::Drop.into(),
        ..settings()
    };
    for queue in [
        "jms-transacted",
        "jms-client",
        "jms-individual",
        "jms-auto",
        "jms-dups-ok",
    ] {
        load.admin.create_queue(queue, settings.clone()).await;
        let expects = Vec::from_iter((queue == "jms-transacted").then_some(Evidence::Acks));
        load.track(
            queue.into(),
            Rules {
                expects,
                ..Rules::default()
            },
        );
    }
    load.programs(
        ["jms send jms-transacted jms-individual jms-auto jms-dups-ok"],
        ["jms work transacted:jms-transacted:jms-client client:jms-client individual:jms-individual auto:jms-auto dups-ok:jms-dups-ok"],
    );
}

pub(super) async fn sessions(load: &mut Load) {
    load.admin.create_queue("sessions", settings()).await;
    let rules = Rules {
        key_batches: true,
        expects: vec![Evidence::Acks, Evidence::Redelivery],
        ..Rules::default()
    };
    load.track("sessions".into(), rules);
    load.programs(["servicebus send sessions"], ["servicebus work sessions"]);
}

pub(super) async fn crossing(load: &mut Load) {
    for queue in ["amqp-to-sqs", "sqs-to-redis", "redis-to-amqp"] {
        load.admin.create_queue(queue, settings()).await;
    }
    load.track("amqp-to-sqs".into(), work());
    load.track(list("sqs-to-redis", "sqs-to-redis-working"), work());
    load.track("redis-to-amqp".into(), work());
    load.stream_for_grpc("kafka-to-grpc").await;
    load.programs(
        [
            "amqp publish amqp-to-sqs",
            "sqs send sqs-to-redis",
            "redis push redis-to-amqp",
            "kafka produce kafka-to-grpc",
        ],
        [
            "sqs work amqp-to-sqs",
            "redis work sqs-to-redis",
            "amqp work redis-to-amqp",
        ],
    );
}

/// The workload `transactions` does this over gRPC.
pub(super) async fn hand_over(load: &mut Load) {
    load.set_up("amqp create amqp-orders amqp-invoices").await;
    load.set_up("sqs create sqs-orders sqs-invoices").await;
    let orders = Rules {
        repeats_work: true,
        ..work()
    };
    for source in [
        "amqp-orders".into(),
        list("redis-orders", "redis-orders-working"),
        "sqs-orders".into(),
    ] {
        load.track(source, orders.clone());
    }
    for source in [
        "amqp-invoices".into(),
        list("redis-invoices", "redis-invoices-working"),
        "sqs-invoices".into(),
    ] {
        load.track(source, work());
    }
    load.stream_for_grpc("kafka-invoices").await;
    let group = format!(
        "kafka group kafka-orders {} kafka-invoices",
        load.kafka_client()
    );
    load.programs(
        [
            "amqp publish amqp-orders",
            "redis push redis-orders",
            "sqs send sqs-orders",
            group.as_str(),
        ],
        [
            "amqp work amqp-orders amqp-invoices",
            "amqp work amqp-invoices",
            "redis work redis-orders redis-invoices",
            "redis work redis-invoices",
            "sqs work sqs-orders sqs-invoices",
            "sqs work sqs-invoices",
        ],
    );
}

/// The rules of a queue whose workers fail now and then.
fn work() -> Rules {
    Rules {
        expects: vec![Evidence::Acks, Evidence::Redelivery, Evidence::Interruption],
        ..Rules::default()
    }
}

fn list(queue: &'static str, working: &'static str) -> Source {
    Source {
        working: Some(working),
        ..queue.into()
    }
}

impl Load {
    async fn set_up(&self, words: &str) {
        programs::run(Arc::clone(&self.admin.context), words.to_owned()).await;
    }

    fn programs<const P: usize, const C: usize>(
        &mut self,
        producers: [&str; P],
        consumers: [&str; C],
    ) {
        for words in producers {
            self.producer(|client| programs::run(client.context, words.to_owned()));
        }
        for words in consumers {
            self.consumer(|client| programs::run(client.context, words.to_owned()));
        }
    }

    pub(super) fn kafka_client(&self) -> String {
        let python = self.admin.context.python.as_ref();
        name(&python.map(|python| python.kafka_client).unwrap_or_default())
    }

    /// Declares a stream, and its group `workers`.
    fn track_group(&mut self, stream: &'static str, rules: Rules) -> Source {
        self.admin.declare(
            &stream.into(),
            Rules {
                retains: Some(RETAINED),
                ..Rules::default()
            },
        );
        let group = Source {
            group: "workers".to_owned(),
            ..stream.into()
        };
        self.track(group.clone(), rules);
        group
    }

    /// Creates a stream, which a group consumes over gRPC.
    async fn stream_for_grpc(&mut self, stream: &'static str) {
        let settings = QueueSettings {
            kind: QueueKind::Stream.into(),
            max_messages: Some(RETAINED),
            ..QueueSettings::default()
        };
        self.admin.create_queue(stream, settings).await;
        let group = self.track_group(
            stream,
            Rules {
                expects: vec![Evidence::Acks],
                ..Rules::default()
            },
        );
        self.admin.create_group(&group).await;
        self.consumer(|client| client.poll(group, 150, acknowledge));
    }
}
