//! Commands that release 0.1.0 knew.

use bytes::Bytes;
use ticketrail_core::command::*;
use ticketrail_core::*;
use ticketrail_proto::stored::encode_message;
use ticketrail_proto::v1;

use super::{ID, backoff, message, owner, settings};

/// The messages of [`publish`].
pub(crate) fn messages() -> Vec<Bytes> {
    let second = v1::Message {
        body: Bytes::from_static(b"second"),
        ..Default::default()
    };
    vec![
        encode_message(&message()),
        encode_message(&second),
        Bytes::new(),
    ]
}

fn publish() -> Publish {
    let run = |routing_key: &str, count, bytes| PublishRun {
        exchange: String::new(),
        routing_key: routing_key.to_owned(),
        priority: limits::PRIORITY_DEFAULT,
        count,
        bytes,
        mandatory: true,
        timing: Timing::default(),
        options: Default::default(),
    };
    let bytes = messages()
        .iter()
        .map(|m| m.len() as u64)
        .collect::<Vec<_>>();
    Publish {
        namespace: "default".to_owned(),
        producer: Some(ProducerSequence {
            id: ProducerId(ID),
            epoch: 3,
            first_sequence: 900,
            digests: vec![1, u64::MAX, 3],
            former_digests: Vec::new(),
            user: UserId::ANONYMOUS,
        }),
        atomic: true,
        runs: vec![
            run("orders", 2, bytes[0] + bytes[1]),
            run("tasks", 1, bytes[2]),
        ],
        takes: None,
        request: None,
        keys: Vec::new(),
        deduplication_ids: Vec::new(),
        publisher: UserId::ANONYMOUS,
    }
}

fn settle() -> Settle {
    let kinds = [
        SettleKind::Ack,
        SettleKind::Nack {
            delay_ms: Some(500),
        },
        SettleKind::Nack { delay_ms: None },
        SettleKind::Reject,
        SettleKind::Release { delay_ms: 0 },
        SettleKind::Extend { lease_ms: 60_000 },
    ];
    let range = |(k, kind): (u64, SettleKind)| SettleRange {
        queue: QueueId(4),
        first_offset: Offset(100 * k),
        count: 10,
        first_fence: Fence(1_000 + k),
        kind,
        reason: None,
    };
    Settle {
        session: None,
        owner: None,
        ranges: (0..).zip(kinds).map(range).collect(),
        reasons: Vec::new(),
    }
}

/// Each command under the name of its field in `store.v1.Command`, with the messages it holds.
pub(crate) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let namespace = || "ns".to_owned();
    let queue = || "a/b #1".to_owned();
    let session = SessionId(ID);
    let changes = QueueChanges {
        lease_ms: Some(10_000),
        max_deliveries: Some(Some(3)),
        retry_backoff: Some(Some(backoff())),
        dead_letter: Some(None),
        paused: Some(true),
        ..QueueChanges::default()
    };
    let plain = vec![
        (
            "bootstrap",
            Command::Bootstrap(Bootstrap {
                cluster_id: ID,
                hash_seed: 0x5eed,
            }),
        ),
        (
            "set_version",
            Command::SetVersion(SetVersion { version: 2 }),
        ),
        (
            "create_namespace",
            Command::CreateNamespace(CreateNamespace {
                namespace: namespace(),
            }),
        ),
        (
            "delete_namespace",
            Command::DeleteNamespace(DeleteNamespace {
                namespace: namespace(),
            }),
        ),
        (
            "create_queue",
            Command::CreateQueue(CreateQueue {
                namespace: namespace(),
                queue: queue(),
                settings: settings(),
            }),
        ),
        (
            "update_queue",
            Command::UpdateQueue(UpdateQueue {
                namespace: namespace(),
                queue: queue(),
                changes,
                revision: Some(5),
            }),
        ),
        (
            "delete_queue",
            Command::DeleteQueue(DeleteQueue {
                namespace: namespace(),
                queue: queue(),
                if_empty: true,
                if_unused: false,
                ignores_leased: false,
            }),
        ),
        (
            "purge_queue",
            Command::PurgeQueue(PurgeQueue {
                namespace: namespace(),
                queue: queue(),
                include_delayed: true,
                include_parked: false,
                include_leased: false,
                rest: None,
            }),
        ),
        (
            "open_producer",
            Command::OpenProducer(OpenProducer {
                namespace: namespace(),
                name: Some("importer".to_owned()),
                fresh_id: ProducerId(ID),
                expected: None,
                user: UserId::ANONYMOUS,
                may_take_over: false,
            }),
        ),
        (
            "receive",
            Command::Receive(Receive {
                namespace: namespace(),
                queue: queue(),
                max_messages: 10,
                lease_ms: Some(0),
                attempt: b"attempt-1".to_vec(),
                client: None,
                consumer_name: String::new(),
                key_prefetch: 1,
                offsets: Vec::new(),
            }),
        ),
        (
            "attach_consumer",
            Command::AttachConsumer(AttachConsumer {
                namespace: namespace(),
                queue: queue(),
                session,
                owner: owner(),
                prefetch: 100,
                prefetch_bytes: None,
                lease_ms: Some(20_000),
                priority: 0,
                client: None,
                exclusive: false,
                consumer_name: String::new(),
                key_prefetch: 1,
                user: UserId::ANONYMOUS,
                mode: Default::default(),
                declaration: None,
                queue_owner: None,
            }),
        ),
        (
            "set_prefetch",
            Command::SetPrefetch(SetPrefetch {
                session,
                owner: owner(),
                prefetch: 50,
                prefetch_bytes: None,
                passive: false,
            }),
        ),
        (
            "detach_consumer",
            Command::DetachConsumer(DetachConsumer {
                session,
                owner: owner(),
                release: true,
                in_order: false,
            }),
        ),
        ("settle", Command::Settle(settle())),
        (
            "node_booted",
            Command::NodeBooted(NodeBooted {
                node: NodeId(1),
                boot: BootId(0xb007),
            }),
        ),
        (
            "sessions_lost",
            Command::SessionsLost(SessionsLost {
                node: NodeId(1),
                boot: BootId(0xb007),
            }),
        ),
    ];
    let mut all: Vec<_> = plain
        .into_iter()
        .map(|(name, command)| (name, command, Vec::new()))
        .collect();
    all.push(("publish", Command::Publish(publish()), messages()));
    all
}
