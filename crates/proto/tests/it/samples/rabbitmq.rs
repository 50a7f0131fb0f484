//! What RabbitMQ's clients need: modes of sessions, declarations, things that delete themselves, and the routes of dead letters.

use bytes::Bytes;
use ticketrail_core::command::*;
use ticketrail_core::row::*;
use ticketrail_core::*;

use super::rows::{death, lease, queue_row, session};
use super::{ID, owner, settings};

const MODE: SessionMode = SessionMode {
    bound: true,
    plain_turns: true,
    sole: true,
    passive: true,
    key: None,
};

pub(super) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let (session, owner) = (SessionId(ID), owner());
    let labels = || Labels::from_iter([("tr.amqp.durable", "false")]);
    let attach = AttachConsumer {
        namespace: "shop".to_owned(),
        queue: "answers".to_owned(),
        session,
        owner,
        prefetch: 0,
        prefetch_bytes: None,
        lease_ms: None,
        priority: 0,
        client: None,
        exclusive: true,
        consumer_name: String::new(),
        key_prefetch: 1,
        user: UserId::ANONYMOUS,
        mode: MODE,
        declaration: Some(Box::new(QueueDeclaration {
            settings: settings(),
            labels: labels(),
        })),
        queue_owner: Some(SessionId(ID + 1)),
    };
    let cancel = SetPrefetch {
        session,
        owner,
        prefetch: 0,
        prefetch_bytes: None,
        passive: true,
    };
    let declare = Declare {
        creation: Creation::Exchange(CreateExchange {
            namespace: "shop".to_owned(),
            exchange: "events".to_owned(),
            settings: ExchangeSettings {
                auto_delete: true,
                rabbitmq_rules: true,
                ..ExchangeSettings::default()
            },
        }),
        labels: labels(),
    };
    let unused = DeleteQueue {
        namespace: "shop".to_owned(),
        queue: "orders".to_owned(),
        if_empty: false,
        if_unused: true,
        ignores_leased: true,
    };
    let bound = DeleteExchange {
        namespace: "shop".to_owned(),
        exchange: "events".to_owned(),
        with_bindings: true,
        with_sources: true,
    };
    let fetch = |offsets| {
        Command::Fetch(Fetch {
            session,
            owner,
            offsets,
        })
    };
    let all = [
        ("attach_with_a_mode", Command::AttachConsumer(attach)),
        ("set_prefetch_passive", Command::SetPrefetch(cancel)),
        ("fetch", fetch(vec![])),
        ("fetch_offsets", fetch(vec![Offset(3), Offset(300)])),
        ("declare", Command::Declare(declare)),
        ("delete_queue_if_unused", Command::DeleteQueue(unused)),
        (
            "delete_exchange_with_sources",
            Command::DeleteExchange(bound),
        ),
    ];
    let plain = all.map(|(name, command)| (name, command, vec![]));
    plain.into_iter().chain(extra_routes()).collect()
}

fn extra_routes() -> [(&'static str, Command, Vec<Bytes>); 2] {
    let routing = Some(Box::new(ExtraRouting {
        more_keys: vec!["copy".to_owned()],
        delayed_by: vec!["later".to_owned()],
        delay_ms: 8_000,
    }));
    let run = |allowance| PublishRun {
        exchange: "events".to_owned(),
        routing_key: "paid".to_owned(),
        priority: limits::PRIORITY_DEFAULT,
        count: 1,
        bytes: 3,
        mandatory: false,
        timing: Timing::default(),
        options: RunOptions {
            routing: routing.clone(),
            skips_full_queues: true,
            stops_at_quota: true,
            allowance,
            body_bytes: Some(1),
        },
    };
    let allowances = [
        command::Allowance::HalfIfTemporary,
        command::Allowance::Half,
        command::Allowance::Whole,
    ];
    let publish = Publish {
        namespace: "shop".to_owned(),
        producer: None,
        atomic: false,
        runs: allowances.map(run).into(),
        takes: None,
        request: None,
        keys: Vec::new(),
        deduplication_ids: Vec::new(),
        publisher: UserId::ANONYMOUS,
    };
    let letters = vec![Letter {
        fields: Default::default(),
        at: MessageAt {
            queue: QueueId(90),
            offset: Offset(7),
            message: MessageId(8),
        },
        routing_key: "paid".to_owned(),
        headers: Vec::new(),
        routing: routing.clone(),
        ttl_ms: Some(60_000),
    }];
    let forward = Command::ForwardDeadLetters(ForwardDeadLetters { letters });
    let messages = vec![Bytes::from_static(b"\x0a\x01a"); 3];
    [
        ("publish_with_options", Command::Publish(publish), messages),
        ("forward_with_extra_routing", forward, vec![]),
    ]
}

pub(super) fn rows() -> Vec<(&'static str, RowKey, Row)> {
    let queue = QueueId(90);
    let route = |exchange: &str| {
        Some(Box::new(Route {
            exchange: exchange.to_owned(),
            routing_key: "paid".to_owned(),
        }))
    };
    vec![
        (
            "parked_without_a_route",
            RowKey::Parked(queue, Offset(7)),
            Row::Parked(ParkedRow {
                reason: DeathReason::MaxLength,
                at: WallTime(123_456),
                expendable: Expendable::Yes,
            }),
        ),
        (
            "namespace_over_its_quota",
            RowKey::Namespace("shop".to_owned()),
            Row::Namespace(NamespaceRow {
                excess_bytes: 2_048,
                ..NamespaceRow::default()
            }),
        ),
        (
            "session_with_a_mode",
            RowKey::Session(SessionId(ID + 90)),
            Row::Session(SessionRow {
                mode: MODE,
                ..session()
            }),
        ),
        (
            "queue_abandoned",
            RowKey::Queue(queue),
            Row::Queue(Box::new(QueueRow {
                unused_at: Some(LeaseTime(123_556)),
                abandoned_at: Some(LeaseTime(123_456)),
                ..queue_row()
            })),
        ),
        (
            "lease_after_a_release",
            RowKey::Lease(queue, Offset(7)),
            Row::Lease(LeaseRow {
                delivery_count: 1,
                was_released: true,
                ..lease()
            }),
        ),
        (
            "deaths_with_routes",
            RowKey::Deaths(queue, Offset(7)),
            Row::Deaths(History {
                deaths: vec![Death {
                    arrived_by: route("retry"),
                    left_by: route("events"),
                    ..death(DeathReason::Expired)
                }],
                ..History::default()
            }),
        ),
        (
            "exchange_with_rabbitmq_rules",
            RowKey::Exchange(ExchangeId(90)),
            Row::Exchange(ExchangeRow {
                namespace: "shop".to_owned(),
                name: "events".to_owned(),
                kind: ExchangeType::Topic,
                alternate: None,
                alternate_name: Some("rest".to_owned()),
                auto_delete: true,
                rabbitmq_rules: true,
                next_binding: 1,
                unroutable: 0,
                created_at: None,
            }),
        ),
    ]
}
