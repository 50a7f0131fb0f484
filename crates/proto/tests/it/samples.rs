//! One example of each thing that is stored or sent, every field set.

mod archive;
mod compaction;
pub(crate) mod filters;
mod holders;
mod kafka;
mod keys;
mod labels;
mod letters;
mod messages;
mod pages;
mod policies;
mod producers;
mod rabbitmq;
mod redis;
mod released;
mod routing;
mod rows;
mod schedules;
mod shards;
mod statuses;
mod streams;
mod times;
mod tls;
mod transactional;
mod transactions;
mod users;

use bytes::Bytes;
use prost_types::{Duration, Timestamp};
use ticketrail_core::command::*;
use ticketrail_core::*;
use ticketrail_proto::checklist::commands_with_newer_scalars;
use ticketrail_proto::stored::{Origin, StoredCommand, encode_entry};
use ticketrail_proto::v1;
use ticketrail_proto::v1::header_value::Value;

pub(crate) use kafka::produce;
pub(crate) use released::{commands, messages};
pub(crate) use rows::rows;
pub(crate) use users::act;

const ID: u128 = 0x0011_2233_4455_6677_8899_aabb_ccdd_eeff;

/// A message with every field set and a header of each kind.
pub(crate) fn message() -> v1::Message {
    let values = [
        ("text", Value::Text("grün".to_owned())),
        ("integer", Value::Integer(-7)),
        ("real", Value::Real(0.5)),
        ("boolean", Value::Boolean(true)),
        ("bytes", Value::Bytes(Bytes::from_static(&[0, 255]))),
        (
            "time",
            Value::Time(Timestamp {
                seconds: 1_800_000_000,
                nanos: 5,
            }),
        ),
    ];
    let header = |(key, value): (&str, Value)| v1::Header {
        key: key.to_owned(),
        value: Some(v1::HeaderValue { value: Some(value) }),
        type_label: String::new(),
    };
    v1::Message {
        body: Bytes::from_static(b"a body"),
        headers: values.into_iter().map(header).collect(),
        properties: Some(v1::Properties {
            priority: Some(9),
            ttl: Some(Duration {
                seconds: 60,
                nanos: 0,
            }),
            delay: Some(Duration {
                seconds: 1,
                nanos: 500_000_000,
            }),
            deliver_at: Some(Timestamp {
                seconds: 1_800_000_001,
                nanos: 0,
            }),
            group_key: "group".to_owned(),
            deduplication_id: "dedup".to_owned(),
            content_type: "text/plain".to_owned(),
            correlation_id: "correlation".to_owned(),
            reply_to: "answers".to_owned(),
            extra: None,
        }),
    }
}

pub(crate) fn origin() -> Origin {
    Origin {
        node: NodeId(2),
        boot: BootId(0xfeed),
        correlation: 77,
    }
}

fn owner() -> Owner {
    Owner {
        node: NodeId(3),
        boot: BootId(0xbeef),
        connection: 12,
    }
}

fn settings() -> QueueSettings {
    QueueSettings {
        lease_ms: 45_000,
        max_deliveries: Some(7),
        retry_backoff: Some(backoff()),
        dead_letter: Some(DeadLetter::queue("orders/dead")),
        paused: true,
        ..QueueSettings::default()
    }
}

fn backoff() -> RetryBackoff {
    RetryBackoff {
        base_ms: 100,
        factor_percent: 200,
        max_ms: 60_000,
        jitter_percent: 25,
        first_at_once: false,
    }
}

/// Commands that were added after the fixture of an entry was written.
pub(crate) fn newer_commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let admit = AdmitNode {
        node: NodeId(4),
        disk: DiskId(ID),
    };
    let retire = RetireNode { node: NodeId(4) };
    let purge = PurgeQueue {
        namespace: "shop".to_owned(),
        queue: "orders".to_owned(),
        include_delayed: true,
        include_parked: false,
        include_leased: false,
        rest: Some(PurgeRest {
            queue: QueueId(7),
            below: Offset(1_000),
        }),
    };
    // Every optional setting is left unset.
    let create = CreateQueue {
        namespace: "shop".to_owned(),
        queue: "orders".to_owned(),
        settings: QueueSettings {
            on_reject: OnReject::Park,
            ..QueueSettings::default()
        },
    };
    let update = UpdateQueue {
        namespace: "shop".to_owned(),
        queue: "orders".to_owned(),
        changes: QueueChanges {
            max_deliveries: Some(None),
            retry_backoff: Some(None),
            on_reject: Some(OnReject::Park),
            ..QueueChanges::default()
        },
        revision: None,
    };
    let mut all = routing::commands();
    all.extend(times::commands());
    all.extend(letters::commands());
    all.extend(holders::commands());
    all.extend(producers::commands());
    all.extend(labels::commands());
    all.extend(policies::commands());
    all.extend(messages::commands());
    all.extend(streams::commands());
    all.extend(keys::commands());
    all.extend(transactions::commands());
    all.extend(tls::commands());
    all.extend(archive::commands());
    all.extend(shards::commands());
    all.extend(pages::commands());
    all.extend(users::commands());
    all.extend(rabbitmq::commands());
    all.extend(redis::commands());
    all.extend(statuses::commands());
    all.extend(schedules::commands());
    all.extend(kafka::commands());
    all.extend(compaction::commands());
    all.extend(transactional::commands());
    all.extend(filters::commands());
    for (name, command) in commands_with_newer_scalars() {
        all.push((name.leak(), command, Vec::new()));
    }
    all.extend([
        ("purge_rest", Command::PurgeQueue(purge), Vec::new()),
        ("admit_node", Command::AdmitNode(admit), Vec::new()),
        ("retire_node", Command::RetireNode(retire), Vec::new()),
        (
            "create_queue_open",
            Command::CreateQueue(create),
            Vec::new(),
        ),
        (
            "update_queue_open",
            Command::UpdateQueue(update),
            Vec::new(),
        ),
    ]);
    all
}

pub(crate) fn stamps() -> Stamps {
    Stamps {
        lease_now: LeaseTime(123_456),
        wall_now: WallTime(1_800_000_000_000),
    }
}

/// An entry of all commands.
pub(crate) fn entry() -> Bytes {
    encode_entry(stamps(), commands().into_iter().map(call).collect(), 1)
}

fn call((_, command, messages): (&str, Command, Vec<Bytes>)) -> StoredCommand {
    StoredCommand {
        origin: Some(origin()),
        messages,
        ..command.into()
    }
}

/// Each kind of command that has words of its own in a merged command, from two calls.
pub(crate) fn frequent_calls() -> Vec<StoredCommand> {
    frequent_calls_without(&[])
}

/// Those of release 0.4.0. Its fixtures have each call's place in this list, so no newer sample may join it.
pub(crate) fn released_frequent_calls() -> Vec<StoredCommand> {
    frequent_calls_without(&[
        "publish_with_options",
        "settle_with_dropped_result",
        "publish_tombstone",
        "produce_in_transaction",
    ])
}

fn frequent_calls_without(names: &[&str]) -> Vec<StoredCommand> {
    let mut calls = Vec::new();
    let all = commands().into_iter().chain(newer_commands());
    for mut call in all.filter(|(name, ..)| !names.contains(name)).map(call) {
        if call.command.publish().is_some()
            || matches!(
                call.command,
                Command::Settle(_)
                    | Command::SettleWithOutput(_)
                    | Command::Receive(_)
                    | Command::AcknowledgePending(_)
                    | Command::Produce(_)
            )
        {
            calls.push(call.clone());
            call.origin.as_mut().unwrap().correlation = calls.len() as u64;
            calls.push(call);
        }
    }
    calls
}
