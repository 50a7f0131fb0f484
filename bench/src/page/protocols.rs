//! The manual's tables of protocols and of options, each beside plain gRPC under the same load.

use super::excerpts::{median, title};
use super::rates::{CPU, RATE};
use super::series::rounded;
use super::table::{Column, lines};
use crate::loads::Load::{self, *};
use crate::results::Results;
use crate::system::System::{self, *};

/// A protocol with its client, its system, a load, and the broker for which the client was written.
const PROTOCOLS: [(&str, System, Load, Option<System>); 15] = [
    (
        "RabbitMQ, with lapin",
        TicketrailAmqp,
        EndToEnd,
        Some(Rabbitmq),
    ),
    ("", TicketrailAmqp, Sync64, Some(Rabbitmq)),
    (
        "Redis, with the crate `redis`",
        TicketrailRedis,
        Stream,
        Some(Redis),
    ),
    ("", TicketrailRedis, Publish, Some(Redis)),
    ("", TicketrailRedis, Sync64, Some(Redis)),
    ("SQS", TicketrailSqs, Unary1, None),
    ("", TicketrailSqs, Unary10, None),
    ("Kafka, with librdkafka", TicketrailKafka, Stream, None),
    ("", TicketrailKafka, Replay, None),
    ("JMS, with the Java client", TicketrailJms, Sync64, None),
    (
        "JMS with `failover:`",
        TicketrailJmsFailover,
        Sync64,
        Some(Activemq),
    ),
    ("AMQP 1.0", TicketrailAmqp1, Batches, None),
    ("STOMP", TicketrailStomp, Batches, None),
    ("MQTT", TicketrailMqtt, Batches, None),
    ("Service Bus", TicketrailServiceBus, Batches, None),
];

const OPTIONS: [(&str, System, Load); 4] = [
    ("TLS for clients", TicketrailTlsClients, EndToEnd),
    ("TLS for clients and between nodes", TicketrailTls, EndToEnd),
    ("a token", TicketrailUser, EndToEnd),
    (
        "an archive in a folder on the nodes' disk",
        TicketrailArchive,
        Stream,
    ),
];

pub(super) fn protocols(results: &Results) -> String {
    let heading = [
        "protocol",
        "load",
        "messages/s",
        "relative to gRPC",
        "the nodes' CPU, µs per message",
        "messages/s of the original",
    ];
    let rows = PROTOCOLS.map(|(protocol, system, load, original)| {
        let original = original.map(|it| {
            format!(
                "{}: {}",
                title(results, it),
                median(results, it, load, &RATE)
            )
        });
        vec![
            protocol.to_owned(),
            load.title().to_owned(),
            median(results, system, load, &RATE),
            relative(results, system, load, &RATE),
            median(results, system, load, &CPU),
            original.unwrap_or_else(|| "-".to_owned()),
        ]
    });
    lines(heading.map(str::to_owned).into(), rows.into())
}

pub(super) fn options(results: &Results) -> String {
    let heading = [
        "with",
        "load",
        "messages/s, relative",
        "the nodes' CPU per message, relative",
    ];
    let rows = OPTIONS.map(|(option, system, load)| {
        vec![
            option.to_owned(),
            load.title().to_owned(),
            relative(results, system, load, &RATE),
            relative(results, system, load, &CPU),
        ]
    });
    lines(heading.map(str::to_owned).into(), rows.into())
}

fn relative(results: &Results, system: System, load: Load, column: &Column<'_>) -> String {
    let median = |system| column.series(results, load, system).median();
    let both = median(system).zip(median(Ticketrail));
    both.map_or("-".to_owned(), |(its, plain)| rounded(its / plain))
}
