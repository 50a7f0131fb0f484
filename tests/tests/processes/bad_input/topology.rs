//! The table of namespaces, queues and their settings: call, status, reason, field.

use ticketrail_proto::v1::{
    CreateNamespaceRequest, CreateQueueRequest, DeadLetterTarget, GetQueueRequest,
    GetQueueStatsRequest, ListQueuesRequest, OverflowPolicy, QueueSettings, RetryBackoff,
    UpdateQueueRequest,
};
use ticketrail_tests::cluster::{Clients, Cluster, duration, secs};
use tonic::Code;

use super::watched::{Expected, Watched, invalid, not_found};
use super::{NO_RATES, TWO_YEARS, negative, soon};

pub(super) async fn topology(cluster: &Cluster) {
    let watched = Watched::new(cluster).await;
    let mut node = cluster.on(2);
    let create = |name: &str| CreateQueueRequest {
        name: name.to_owned(),
        ..Default::default()
    };
    for (name, what) in [
        ("", "empty name"),
        (&*"x".repeat(256), "name of 256 bytes"),
        ("a\nb", "line feed in a name"),
        ("\u{7f}", "delete in a name"),
        ("tr.x", "reserved name"),
    ] {
        let answer = node.topology.create_queue(soon(create(name))).await;
        watched.refused(what, answer, invalid("name")).await;
        let request = CreateNamespaceRequest {
            name: name.to_owned(),
            ..Default::default()
        };
        let answer = node.topology.create_namespace(soon(request)).await;
        watched.refused(what, answer, invalid("name")).await;
    }
    let get = |namespace: &str, name: &str| {
        soon(GetQueueRequest {
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        })
    };
    let answer = node.topology.get_queue(get("", "nowhere")).await;
    watched
        .refused("unknown queue", answer, not_found("QUEUE_NOT_FOUND"))
        .await;
    let answer = node.topology.get_queue(get("nowhere", "orders")).await;
    watched
        .refused(
            "unknown namespace",
            answer,
            not_found("NAMESPACE_NOT_FOUND"),
        )
        .await;
    let request = CreateQueueRequest {
        namespace: "nowhere".into(),
        ..create("q")
    };
    let answer = node.topology.create_queue(soon(request)).await;
    watched
        .refused(
            "create in no namespace",
            answer,
            not_found("NAMESPACE_NOT_FOUND"),
        )
        .await;
    let request = GetQueueStatsRequest {
        queue: "nowhere".into(),
        ..Default::default()
    };
    let answer = node.admin.get_queue_stats(soon(request)).await;
    watched
        .refused(
            "counts of an unknown queue",
            answer,
            not_found("QUEUE_NOT_FOUND"),
        )
        .await;
    for size in [0, 1_001] {
        let request = ListQueuesRequest {
            page_size: Some(size),
            ..Default::default()
        };
        let answer = node.topology.list_queues(soon(request)).await;
        watched
            .refused("page size", answer, invalid("page_size"))
            .await;
    }
    let request = ListQueuesRequest {
        page_token: "garbage".into(),
        ..Default::default()
    };
    let answer = node.topology.list_queues(soon(request)).await;
    watched
        .refused("page token", answer, invalid("page_token"))
        .await;
    settings(&watched, &mut node).await;
    watched.done();
}

async fn settings(watched: &Watched<'_>, node: &mut Clients) {
    let none = QueueSettings::default;
    let target = |exchange: &str, key: Option<&str>| {
        Some(DeadLetterTarget {
            exchange: exchange.to_owned(),
            routing_key: key.map(str::to_owned),
        })
    };
    let long = Some(duration(secs(13 * 3_600)));
    let (at_once, years) = (Some(duration(secs(0))), Some(duration(TWO_YEARS)));
    let to_dead_letters = OverflowPolicy::DeadLetterHead as i32;
    #[rustfmt::skip]
    let rows: Vec<(&str, QueueSettings, Expected<'_>)> = vec![
        ("unknown kind", QueueSettings { kind: 99, ..none() }, invalid("settings.kind")),
        ("a stream without a limit", QueueSettings { kind: 2, ..none() }, invalid("settings.keep_forever")),
        ("a stream with an age of 0", QueueSettings { kind: 2, max_age: at_once, ..none() }, invalid("settings.max_age")),
        ("a work queue with an age", QueueSettings { max_age: long, ..none() }, invalid("settings.max_age")),
        ("unknown overflow", QueueSettings { overflow: 77, ..none() }, invalid("settings.overflow")),
        ("lease of -1 s", QueueSettings { lease_duration: negative(), ..none() }, invalid("settings.lease_duration")),
        ("lease of 13 h", QueueSettings { lease_duration: long, ..none() }, invalid("settings.lease_duration")),
        ("a time to live of -1 s", QueueSettings { message_ttl: negative(), ..none() }, invalid("settings.message_ttl")),
        ("no time to live", QueueSettings { message_ttl: at_once, ..none() }, invalid("settings.message_ttl")),
        ("a time to live of two years", QueueSettings { message_ttl: years, ..none() }, invalid("settings.message_ttl")),
        ("no messages", QueueSettings { max_messages: Some(0), ..none() }, invalid("settings.max_messages")),
        ("no bytes", QueueSettings { max_bytes: Some(0), ..none() }, invalid("settings.max_bytes")),
        ("overflow into dead letters that go nowhere", QueueSettings { max_messages: Some(5), overflow: to_dead_letters, ..none() }, invalid("settings.overflow")),
        ("an end after two years", QueueSettings { idle_expiry: years, ..none() }, invalid("settings.idle_expiry")),
        ("a window of 19 s", QueueSettings { deduplication_window: Some(duration(secs(19))), ..none() }, invalid("settings.deduplication_window")),
        ("a window of two years", QueueSettings { deduplication_window: years, ..none() }, invalid("settings.deduplication_window")),
        ("unknown deduplication", QueueSettings { deduplication: 77, ..none() }, invalid("settings.deduplication")),
        ("unknown policy for keys", QueueSettings { on_key_failure: 77, ..none() }, invalid("settings.on_key_failure")),
        ("backoff without base", QueueSettings { retry_backoff: Some(RetryBackoff::default()), ..none() }, invalid("settings.retry_backoff.base")),
        ("dead letters to nowhere", QueueSettings { dead_letter: target("", None), ..none() }, invalid("settings.dead_letter.routing_key")),
        ("dead letters to a bad name", QueueSettings { dead_letter: target("", Some("\t")), ..none() }, invalid("settings.dead_letter.routing_key")),
        ("dead letters to an exchange of a bad name", QueueSettings { dead_letter: target("\t", None), ..none() }, invalid("settings.dead_letter.exchange")),
    ];
    let rates = NO_RATES.map(|rate| {
        let messages_per_second = Some(rate);
        let settings = QueueSettings {
            messages_per_second,
            ..none()
        };
        ("no rate", settings, invalid("settings.messages_per_second"))
    });
    for (what, settings, expected) in rows.into_iter().chain(rates) {
        let settings = Some(settings);
        let request = CreateQueueRequest {
            name: "q".into(),
            settings,
            ..Default::default()
        };
        let answer = node.topology.create_queue(soon(request)).await;
        watched.refused(what, answer, expected).await;
    }
    let (name, settings) = (
        "orders",
        Some(QueueSettings {
            max_deliveries: Some(77),
            ..none()
        }),
    );
    let request = CreateQueueRequest {
        name: name.into(),
        settings: settings.clone(),
        ..Default::default()
    };
    let answer = node.topology.create_queue(soon(request)).await;
    let expected = (Code::AlreadyExists, "ALREADY_EXISTS", "");
    let refused = watched
        .refused("re-declared differently", answer, expected)
        .await;
    assert_eq!(refused.differs, ["settings.max_deliveries"]);
    let request = UpdateQueueRequest {
        name: name.into(),
        settings,
        ..Default::default()
    };
    let answer = node.topology.update_queue(soon(request)).await;
    watched
        .refused("update without a mask", answer, invalid("update_mask"))
        .await;
}
