//! Exchanges, bindings and declarations of a whole namespace, as a protocol asks for them.

use std::time::Duration;

use ticketrail_broker::internals::{AttachmentEvent, Pipeline, attach};
use ticketrail_broker::{ApplyOptions, DeclaredTopology, NewMessage, PageSize, Valid, internals};
use ticketrail_core::view::BindingFilter;
use ticketrail_core::{
    Binding, BindingRule, Destination, ExchangeId, ExchangeSettings, ExchangeType, QueueChanges,
    QueueSettings,
};
use ticketrail_proto::error::Reason;
use ticketrail_proto::public::duration_to_proto;
use ticketrail_proto::v1;
use tokio::time::Instant;

use crate::{Node, ack, batch_of, checked, consume, names, soon, span, with_properties};

fn topic(alternate: Option<&str>) -> ExchangeSettings {
    ExchangeSettings {
        kind: ExchangeType::Topic,
        alternate_exchange: alternate.map(str::to_owned),
        auto_delete: false,
        rabbitmq_rules: false,
    }
}

fn binding(pattern: &str, queue: &str) -> Binding {
    Binding {
        exchange: "logs".to_owned(),
        to: Destination::Queue(queue.to_owned()),
        rule: BindingRule {
            key: pattern.to_owned(),
            ..BindingRule::default()
        },
    }
}

fn message(exchange: &str, key: &str) -> NewMessage {
    checked(exchange, key, &v1::Message::default())
}

impl Node {
    /// With the exchange `logs`, from which the queue `q` gets errors.
    async fn with_logs() -> Self {
        let node = Self::start().await;
        let created = node
            .broker
            .create_exchange(
                names::name("", "logs"),
                node.broker.valid(topic(None)),
                Valid::no_labels(),
                soon(),
            )
            .await;
        assert!(created.unwrap().value);
        let bound = node
            .broker
            .create_binding(
                names::namespace(""),
                node.broker.valid(binding("*.error", "q")),
                Valid::no_labels(),
                soon(),
            )
            .await;
        assert!(bound.unwrap().value.0);
        node
    }

    fn applied_index(&self) -> u64 {
        self.broker.node.replica().status().applied_index.unwrap()
    }
}

#[tokio::test]
async fn a_message_tells_the_exchange_and_the_key_that_it_was_published_with() {
    let node = Node::with_logs().await;
    let sent = vec![message("logs", "kern.error")];
    let published = node.broker.publish(batch_of(sent), soon()).await.unwrap();
    assert_eq!(published.accepted[0].queues, 1);
    let request = consume(None, false);
    let mut consumer = attach(&node.broker, request, soon()).await.unwrap();
    let AttachmentEvent::Deliveries(got) = consumer.next().await else {
        panic!("a message is ready");
    };
    let address = (got[0].exchange.as_str(), got[0].routing_key.as_str());
    assert_eq!(address, ("logs", "kern.error"));
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn what_is_declared_again_writes_nothing() {
    let node = Node::with_logs().await;
    let before = node.applied_index();
    for _ in 0..3 {
        let again = node
            .broker
            .create_exchange(
                names::name("", "logs"),
                node.broker.valid(topic(None)),
                Valid::no_labels(),
                soon(),
            )
            .await;
        let again = again.unwrap();
        assert_eq!((again.position, again.value), (None, false));
        let again = node
            .broker
            .create_binding(
                names::namespace(""),
                node.broker.valid(binding("*.error", "q")),
                Valid::no_labels(),
                soon(),
            )
            .await;
        let again = again.unwrap();
        assert_eq!((again.position, again.value.0), (None, false));
    }
    assert!(node.applied_index() < before + 3, "but for ticks");
    let other = node
        .broker
        .create_exchange(
            names::name("", "logs"),
            node.broker.valid(topic(Some("logs"))),
            Valid::no_labels(),
            soon(),
        )
        .await;
    assert_eq!(other.unwrap_err().reason(), Reason::AlreadyExists);
    let start = (ExchangeId(0), 0);
    let to_q = BindingFilter::ToQueue("q");
    let listed = node
        .broker
        .list_bindings(
            names::namespace(""),
            node.broker.valid(to_q),
            start,
            PageSize::new(None, 9).unwrap(),
            soon(),
        )
        .await;
    assert_eq!(listed.unwrap().len(), 1);
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_wrong_exchange_is_refused_with_the_one_that_was_meant() {
    let node = Node::with_logs().await;
    let sent = vec![message("log", "kern.error")];
    let published = node.broker.publish(batch_of(sent), soon()).await.unwrap();
    let refusal = node.broker.refusal_for("", &published.refused[0].rejection);
    assert_eq!(refusal.reason(), Reason::ExchangeNotFound);
    assert!(refusal.message().contains("did you mean `logs`?"));
    let bound = Binding {
        exchange: "Logs".to_owned(),
        ..binding("#", "q")
    };
    let refused = node
        .broker
        .create_binding(
            names::namespace(""),
            node.broker.valid(bound),
            Valid::no_labels(),
            soon(),
        )
        .await;
    let refused = refused.unwrap_err();
    assert!(refused.message().contains("did you mean `logs`?"));
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_message_that_would_go_nowhere_is_told_the_nearest_binding() {
    let node = Node::with_logs().await;
    let nearest = async |exchange: &str, key: &str| {
        let (namespace, message) = (names::namespace(""), Default::default());
        let explained = (node.broker).explain_route(namespace, exchange, key, &message, soon());
        let explained = explained.await.unwrap();
        let nearest = explained.nearest.map(|binding| binding.rule.key);
        (explained.route.queues, nearest)
    };
    let errors = Some("*.error".to_owned());
    assert_eq!(
        nearest("logs", "kern.error").await,
        (vec!["q".into()], None)
    );
    assert_eq!(nearest("logs", "kern.eror").await, (vec![], errors));
    assert_eq!(nearest("logs", "something.else").await, (vec![], None));
    assert_eq!(nearest("", "Q").await, (vec![], Some("q".to_owned())));
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_namespace_becomes_as_declared_and_is_shown_so() {
    let node = Node::with_logs().await;
    let before = node
        .broker
        .export_topology(names::namespace(""), soon())
        .await
        .unwrap();
    let mut wanted = DeclaredTopology {
        queues: vec![("errors".to_owned(), QueueSettings::default())],
        exchanges: vec![
            ("logs".to_owned(), topic(Some("rest"))),
            ("rest".to_owned(), topic(None)),
        ],
        bindings: vec![binding("#.error", "errors")],
        ..Default::default()
    };
    let only_told = ApplyOptions {
        delete_others: true,
        validate_only: true,
    };
    let apply = async |wanted: &DeclaredTopology, options| {
        let wanted = &node.broker.valid(wanted.clone());
        let applied = node
            .broker
            .apply_topology(names::namespace(""), wanted, options, soon());
        applied.await
    };
    let told = apply(&wanted, only_told).await.unwrap();
    let same = node
        .broker
        .export_topology(names::namespace(""), soon())
        .await
        .unwrap();
    assert_eq!(same, before);
    let options = ApplyOptions {
        validate_only: false,
        ..only_told
    };
    assert_eq!(apply(&wanted, options).await, Ok(told.clone()));
    let last = told.last().unwrap();
    assert_eq!(last.kind(), v1::ChangeKind::Delete);
    assert_eq!(
        last.subject,
        Some(v1::topology_change::Subject::Queue("q".to_owned()))
    );
    let after = node
        .broker
        .export_topology(names::namespace(""), soon())
        .await
        .unwrap();
    assert_eq!(after, wanted);
    assert_eq!(apply(&wanted, options).await, Ok(vec![]));
    // One wrong part, and nothing is done.
    wanted
        .queues
        .push(("late".to_owned(), QueueSettings::default()));
    wanted.bindings.push(binding("late*", "late"));
    let refused = apply(&wanted, options).await.unwrap_err();
    let named = "`topology.bindings[1].routing_key`";
    assert!(refused.message().starts_with(named), "{refused}");
    let same = node
        .broker
        .export_topology(names::namespace(""), soon())
        .await
        .unwrap();
    assert_eq!(same, after);
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn what_an_older_member_does_not_know_is_refused_by_name() {
    let node = Node::start_knowing(1).await;
    let sent = vec![message("logs", "kern.error")];
    let refused = node.broker.publish(batch_of(sent), soon()).await;
    assert_eq!(refused.unwrap_err().reason(), Reason::NotYet);
    let urgent = with_properties(v1::Properties {
        priority: Some(9),
        ..Default::default()
    });
    let stream = Pipeline::open(&node.broker, "", None).await.unwrap();
    let refused = stream.understood(urgent).unwrap_err();
    assert!(refused.message().contains("priority"), "{refused}");
    assert!(stream.understood(message("", "q")).is_ok());
    node.publish(1).await;
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn who_waits_for_a_queue_that_serves_one_at_a_time_writes_nothing() {
    let node = Node::start().await;
    let alone = QueueChanges {
        single_active_consumer: Some(true),
        ..QueueChanges::default()
    };
    let changed = node
        .broker
        .update_queue(
            names::queue("", "q"),
            node.broker.valid(alone),
            None,
            soon(),
        )
        .await;
    changed.unwrap();
    node.publish(2).await;
    let receive = |wait| v1::ReceiveRequest {
        queue: "q".to_owned(),
        max_messages: Some(1),
        wait: Some(duration_to_proto(wait)),
        lease_duration: Some(span(600_000)),
        ..Default::default()
    };
    let first = internals::lease(&node.broker, receive(Duration::ZERO), soon()).await;
    let (_, first) = first.unwrap();
    let before = node.applied_index();
    let wait = Duration::from_millis(500);
    let nothing = internals::lease(&node.broker, receive(wait), soon())
        .await
        .unwrap();
    assert!(nothing.1.is_empty());
    assert!(node.applied_index() <= before + 3, "but for ticks");
    // Once that one is done, the next is served.
    let patient = receive(Duration::from_secs(9));
    let next = internals::lease(
        &node.broker,
        patient,
        Instant::now() + Duration::from_secs(30),
    );
    let settled = node.settle(vec![ack(&first[0])]);
    let (next, settled) = tokio::join!(next, settled);
    assert!(settled.unwrap().exceptions.is_empty());
    assert_eq!(next.unwrap().1[0].offset.0, 1);
    node.broker.node.shutdown().await;
}
