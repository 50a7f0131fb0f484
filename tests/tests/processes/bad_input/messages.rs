//! The table of searches, events and single messages: call, status, reason, field.

use ticketrail_proto::v1::{
    DeleteMessagesRequest, ListMessageEventsRequest, Message, MessageReference,
    MoveMessagesRequest, Properties, ReplaceMessageRequest, SearchMessagesRequest,
};
use ticketrail_tests::cluster::producer::{batch, item};
use ticketrail_tests::cluster::{Clients, Cluster};

use super::soon;
use super::watched::{Watched, invalid, not_found};

/// It has one message.
const SINGLE: &str = "single";

pub(super) async fn messages(cluster: &Cluster) {
    let mut node = cluster.on(3);
    cluster.queue(SINGLE).create().await;
    let request = batch(vec![item(SINGLE, "it stays")]);
    let published = node.publisher.publish(soon(request)).await.unwrap();
    let there = MessageReference {
        offset: 0,
        message_id: published.into_inner().results[0].message_id,
    };
    let watched = Watched::new(cluster).await;
    searches(&watched, &mut node).await;
    events(&watched, &mut node).await;
    removals(&watched, &mut node, there).await;
    replacements(&watched, &mut node, there).await;
    watched.done();
}

async fn searches(watched: &Watched<'_>, node: &mut Clients) {
    type Request = SearchMessagesRequest;
    let good = || Request {
        text: "stays".to_owned(),
        page_size: Some(1),
        ..Request::default()
    };
    #[rustfmt::skip]
    let rows = [
        ("no text", Request { text: String::new(), ..good() }, invalid("text")),
        ("a long text", Request { text: "x".repeat(1_025), ..good() }, invalid("text")),
        ("an empty page", Request { page_size: Some(0), ..good() }, invalid("page_size")),
        ("a large page", Request { page_size: Some(1_001), ..good() }, invalid("page_size")),
        ("no token", Request { page_token: "x:::".into(), ..good() }, invalid("page_token")),
        ("a bad name", Request { queue: "\n".into(), ..good() }, invalid("queue")),
        ("a bad namespace", Request { namespace: "\n".into(), ..good() }, invalid("namespace")),
        ("one namespace and all", Request { namespace: "default".into(), all_namespaces: true, ..good() }, invalid("namespace")),
        ("a queue of all namespaces", Request { queue: SINGLE.into(), all_namespaces: true, ..good() }, invalid("queue")),
        ("no such queue", Request { queue: "nowhere".into(), ..good() }, not_found("QUEUE_NOT_FOUND")),
        ("no such namespace", Request { namespace: "nowhere".into(), ..good() }, not_found("NAMESPACE_NOT_FOUND")),
    ];
    for (what, request, expected) in rows {
        let answer = node.messages.search_messages(soon(request)).await;
        watched.refused(what, answer, expected).await;
    }
}

async fn events(watched: &Watched<'_>, node: &mut Clients) {
    for (what, namespace, message_id, expected) in [
        ("no id", "", 0, invalid("message_id")),
        ("a bad namespace", "\n", 1, invalid("namespace")),
        ("nowhere", "nowhere", 1, not_found("NAMESPACE_NOT_FOUND")),
    ] {
        let request = ListMessageEventsRequest {
            namespace: namespace.to_owned(),
            message_id,
        };
        let answer = node.messages.list_message_events(soon(request)).await;
        watched.refused(what, answer, expected).await;
    }
}

async fn removals(watched: &Watched<'_>, node: &mut Clients, there: MessageReference) {
    let moving = |queue: &str, messages, to_queue: &str| MoveMessagesRequest {
        namespace: String::new(),
        queue: queue.to_owned(),
        messages,
        to_queue: to_queue.to_owned(),
        group: String::new(),
    };
    #[rustfmt::skip]
    let rows = [
        ("of no queue", "", vec![there], invalid("queue")),
        ("of a queue that is not there", "nowhere", vec![there], not_found("QUEUE_NOT_FOUND")),
        ("no messages", SINGLE, vec![], invalid("messages")),
        ("1,001 messages", SINGLE, vec![there; 1_001], invalid("messages")),
        ("one without an id", SINGLE, vec![there, MessageReference::default()], invalid("messages[1].message_id")),
    ];
    for (what, queue, messages, expected) in rows {
        let request = moving(queue, messages.clone(), "others");
        let answer = node.messages.move_messages(soon(request)).await;
        watched.refused(what, answer, expected).await;
        let request = DeleteMessagesRequest {
            group: String::new(),
            namespace: String::new(),
            queue: queue.to_owned(),
            messages,
        };
        let answer = node.messages.delete_messages(soon(request)).await;
        watched.refused(what, answer, expected).await;
    }
    for (what, to_queue, expected) in [
        ("to no name", "", invalid("to_queue")),
        ("to itself", SINGLE, invalid("to_queue")),
        ("to nowhere", "nowhere", not_found("QUEUE_NOT_FOUND")),
    ] {
        let request = moving(SINGLE, vec![there], to_queue);
        let answer = node.messages.move_messages(soon(request)).await;
        watched.refused(what, answer, expected).await;
    }
}

async fn replacements(watched: &Watched<'_>, node: &mut Clients, there: MessageReference) {
    type Request = ReplaceMessageRequest;
    let good = || Request {
        queue: SINGLE.to_owned(),
        old: Some(there),
        message: Some(Message::default()),
        ..Request::default()
    };
    let at = |offset, message_id| Request {
        old: Some(MessageReference { offset, message_id }),
        ..good()
    };
    let urgent = Message {
        properties: Some(Properties {
            priority: Some(32),
            ..Properties::default()
        }),
        ..Message::default()
    };
    let gone = not_found("MESSAGE_NOT_FOUND");
    #[rustfmt::skip]
    let rows = [
        ("of no queue", Request { queue: String::new(), ..good() }, invalid("queue")),
        ("of a queue that is not there", Request { queue: "nowhere".into(), ..good() }, not_found("QUEUE_NOT_FOUND")),
        ("no old message", Request { old: None, ..good() }, invalid("old")),
        ("no id", at(0, 0), invalid("old.message_id")),
        ("another id", at(0, there.message_id + 1), gone),
        ("another offset", at(u64::MAX, there.message_id), gone),
        ("no new message", Request { message: None, ..good() }, invalid("message")),
        ("a bad new message", Request { message: Some(urgent), ..good() }, invalid("message.properties.priority")),
    ];
    for (what, request, expected) in rows {
        let answer = node.messages.replace_message(soon(request)).await;
        watched.refused(what, answer, expected).await;
    }
}
