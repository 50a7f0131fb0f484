//! Commands about exchanges, bindings and priorities.

use bytes::Bytes;
use ticketrail_core::command::*;
use ticketrail_core::*;
use ticketrail_proto::stored::encode_message;

use super::{ID, message, owner};

pub(super) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let namespace = || "shop".to_owned();
    let exchange = || "logs".to_owned();
    let alternate_exchange = || Some("rest".to_owned());
    let create = CreateExchange {
        namespace: namespace(),
        exchange: exchange(),
        settings: ExchangeSettings {
            kind: ExchangeType::Topic,
            alternate_exchange: alternate_exchange(),
            auto_delete: false,
            rabbitmq_rules: false,
        },
    };
    let update = UpdateExchange {
        namespace: namespace(),
        exchange: exchange(),
        alternate_exchange: alternate_exchange(),
    };
    let delete = DeleteExchange {
        namespace: namespace(),
        exchange: exchange(),
        with_bindings: true,
        with_sources: false,
    };
    let bind = CreateBinding {
        namespace: namespace(),
        binding: Binding {
            exchange: exchange(),
            to: Destination::Queue("errors".to_owned()),
            rule: rule(),
        },
    };
    let unbind = DeleteBinding {
        namespace: namespace(),
        binding: Binding {
            exchange: exchange(),
            to: Destination::Exchange("rest".to_owned()),
            rule: BindingRule::default(),
        },
    };
    let attach = AttachConsumer {
        namespace: namespace(),
        queue: "orders".to_owned(),
        session: SessionId(ID),
        owner: owner(),
        prefetch: 100,
        prefetch_bytes: Some(1 << 20),
        lease_ms: None,
        priority: -5,
        client: None,
        exclusive: false,
        consumer_name: String::new(),
        key_prefetch: 1,
        user: UserId::ANONYMOUS,
        mode: Default::default(),
        declaration: None,
        queue_owner: None,
    };
    let prefetch = SetPrefetch {
        session: SessionId(ID),
        owner: owner(),
        prefetch: 50,
        prefetch_bytes: Some(1 << 19),
        passive: false,
    };
    let alone = UpdateQueue {
        namespace: namespace(),
        queue: "orders".to_owned(),
        changes: QueueChanges {
            single_active_consumer: Some(true),
            ..QueueChanges::default()
        },
        revision: None,
    };
    let message = encode_message(&message());
    let publish = Publish {
        namespace: namespace(),
        producer: None,
        atomic: true,
        runs: vec![PublishRun {
            exchange: exchange(),
            routing_key: "kern.error".to_owned(),
            priority: 9,
            count: 1,
            bytes: message.len() as u64,
            mandatory: false,
            timing: Timing::default(),
            options: Default::default(),
        }],
        takes: None,
        request: None,
        keys: Vec::new(),
        deduplication_ids: Vec::new(),
        publisher: UserId::ANONYMOUS,
    };
    let plain = [
        ("create_exchange", Command::CreateExchange(create)),
        ("update_exchange", Command::UpdateExchange(update)),
        ("delete_exchange", Command::DeleteExchange(delete)),
        ("create_binding", Command::CreateBinding(bind)),
        ("delete_binding", Command::DeleteBinding(unbind)),
        ("attach_with_priority", Command::AttachConsumer(attach)),
        ("set_prefetch_bytes", Command::SetPrefetch(prefetch)),
        ("update_queue_single_active", Command::UpdateQueue(alone)),
    ];
    let plain = plain.into_iter();
    let mut all: Vec<_> = plain
        .map(|(name, command)| (name, command, vec![]))
        .collect();
    all.push((
        "publish_to_exchange",
        Command::Publish(publish),
        vec![message],
    ));
    all
}

pub(super) fn rule() -> BindingRule {
    let header = |name: &str, value: Option<&[u8]>| HeaderMatch {
        name: name.to_owned(),
        value: value.map(<[u8]>::to_vec),
    };
    BindingRule {
        key: "*.error".to_owned(),
        headers: vec![header("customer", Some(&[16, 24])), header("trace", None)],
        any: true,
        filter: None,
    }
}
