//! Single messages: what happened to them, why they failed, and how an operator deletes, moves and replaces them.

use ticketrail_proto::v1::{
    self, DeathReason, FailureKind, MessageEventKind as Kind, RemovalOutcome, SettleKind,
};
use tonic::Code;

use crate::bad_input::refused;
use crate::dead_letters::to_queue;
use crate::streams::{Consume, open};
use crate::support::{Cluster, item, seconds};

impl Cluster {
    /// Receives the next message of a queue.
    pub(crate) async fn lease(&self, queue: &str, consumer_name: &str) -> v1::Delivery {
        let request = v1::ReceiveRequest {
            queue: queue.to_owned(),
            max_messages: Some(1),
            wait: seconds(20),
            consumer_name: consumer_name.to_owned(),
            ..Default::default()
        };
        let received = self.consumer(0).receive(request).await.unwrap();
        received.into_inner().deliveries.remove(0)
    }

    /// Receives the next message of `orders`, and settles it with a reason.
    async fn fail_next(&self, kind: SettleKind, reason: &str) {
        let item = v1::SettleItem {
            receipt: self.lease("orders", "script").await.receipt,
            kind: kind as i32,
            delay: seconds(0).filter(|_| kind == SettleKind::Nack),
            failure_reason: reason.to_owned(),
            ..Default::default()
        };
        let request = v1::SettleRequest {
            queue: "orders".to_owned(),
            items: vec![item],
            ..Default::default()
        };
        self.consumer(0).settle(request).await.unwrap();
    }

    async fn messages_of(&self, queue: &str, filter: v1::MessageFilter) -> Vec<v1::PeekedMessage> {
        let request = v1::PeekRequest {
            queue: queue.to_owned(),
            filter: Some(filter),
            ..Default::default()
        };
        let page = self.consumer(0).peek(request).await.unwrap();
        page.into_inner().messages
    }

    async fn events(&self, place: usize, message_id: u64) -> v1::ListMessageEventsResponse {
        let request = v1::ListMessageEventsRequest {
            message_id,
            ..Default::default()
        };
        let listed = self.messages(place).list_message_events(request).await;
        listed.unwrap().into_inner()
    }

    async fn move_to(&self, queue: &str, at: &[(u64, u64)], to: &str) -> Vec<RemovalOutcome> {
        let request = v1::MoveMessagesRequest {
            queue: queue.to_owned(),
            messages: at.iter().copied().map(reference).collect(),
            to_queue: to.to_owned(),
            ..Default::default()
        };
        let moved = self.messages(0).move_messages(request).await.unwrap();
        moved.into_inner().outcomes().collect()
    }

    /// So many nodes, with the queue `orders` and its dead-letter queue `late`.
    async fn with_late(nodes: u64) -> Self {
        let cluster = Self::start(nodes).await;
        cluster.queue("late").await;
        let settings = v1::QueueSettings {
            dead_letter: to_queue("late"),
            ..Default::default()
        };
        cluster.queue_with("orders", settings).await;
        cluster
    }
}

fn reference((offset, message_id): (u64, u64)) -> v1::MessageReference {
    v1::MessageReference { offset, message_id }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_node_tells_the_way_of_a_message_after_it_is_gone() {
    let cluster = Cluster::with_late(3).await;
    cluster.publish(0, 0..3).await;
    cluster.fail_next(SettleKind::Nack, "timeout").await;
    cluster.fail_next(SettleKind::Reject, "no such order").await;
    let moved = cluster.move_to("late", &[(0, 1)], "orders").await;
    assert_eq!(moved, [RemovalOutcome::Ok]);
    let named = v1::ConsumeOpen {
        consumer_name: "billing".to_owned(),
        ..open(3)
    };
    let (mut worker, _) = Consume::open(&cluster, 1, named).await;
    worker.deliveries(3).await;
    worker.settle(1, 3, SettleKind::Ack).await;

    for place in 0..3 {
        let past = cluster.events(place, 1).await;
        let told = past.events.iter().map(|event| {
            let text = [&event.consumer_name, &event.failure_reason, &event.to_queue];
            let text: String = text.map(String::as_str).concat();
            (event.kind(), event.queue.as_str(), event.offset, text)
        });
        let expected = [
            (Kind::Delivered, "orders", 0, "script"),
            (Kind::Failed, "orders", 0, "timeout"),
            (Kind::Delivered, "orders", 0, "script"),
            (Kind::Failed, "orders", 0, "no such order"),
            (Kind::DeadLettered, "orders", 0, "late"),
            (Kind::Moved, "late", 0, "orders"),
            (Kind::Delivered, "orders", 3, "billing"),
            (Kind::Acknowledged, "orders", 3, ""),
        ];
        let expected = expected.map(|(kind, queue, at, text)| (kind, queue, at, text.to_owned()));
        assert_eq!(told.collect::<Vec<_>>(), expected);
        let events = &past.events;
        assert_eq!(events[2].delivery_count, 2);
        assert_eq!(events[3].failure_kind(), FailureKind::Rejected);
        assert_eq!(events[4].death_reason(), DeathReason::Rejected);
        assert!(
            [0, 6]
                .iter()
                .all(|k| events[*k].client.starts_with("127.0.0.1:"))
        );
        let time = |time: Option<prost_types::Timestamp>| time.map(|at| (at.seconds, at.nanos));
        assert!(time(past.known_since).unwrap() <= time(events[0].time).unwrap());
        assert_eq!((past.node_id, past.omitted), (cluster.nodes[place].id, 0));
    }
    // It was the second of a range each time.
    let third = cluster.events(2, 3).await.events;
    let told: Vec<_> = third.iter().map(|one| (one.kind(), one.offset)).collect();
    assert_eq!(told, [(Kind::Delivered, 2), (Kind::Acknowledged, 2)]);
    assert_eq!(cluster.events(0, 4).await.events, []);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failures_are_counted_grouped_and_chosen() {
    let cluster = Cluster::with_late(1).await;
    cluster.publish(0, 0..5).await;
    for reason in [
        "order 7 is unknown",
        "order 8 is unknown",
        "order 7 is unknown",
        "",
    ] {
        cluster.fail_next(SettleKind::Reject, reason).await;
    }
    for _ in 0..2 {
        cluster.fail_next(SettleKind::Nack, "timeout").await;
    }
    let failures = Some(v1::Failures {
        count: 2,
        kind: FailureKind::Nacked as i32,
        reason: "timeout".to_owned(),
    });
    let peeked = cluster.messages_of("orders", Default::default()).await;
    assert_eq!(peeked[0].failures, failures);
    let stats = cluster.stats(0, "orders").await;
    let first = v1::FailingMessage {
        message_id: 5,
        offset: 4,
        failures,
    };
    let request = v1::GetQueueRequest {
        name: "orders".to_owned(),
        ..Default::default()
    };
    let found = cluster.topology(0).get_queue(request).await.unwrap();
    let queue = found.into_inner().queue.unwrap();
    assert_eq!((stats.failing, queue.first_failing), (1, Some(first)));

    let groups = async |by_failure| {
        let request = v1::SummarizeDeadLettersRequest {
            queue: "late".to_owned(),
            by_failure,
            ..Default::default()
        };
        let mut service = cluster.dead_letters(0);
        let summary = service.summarize_dead_letters(request).await.unwrap();
        let groups = summary.into_inner().groups.into_iter().map(|group| {
            let reasons = group.failure_reasons.iter();
            let reasons: Vec<_> = reasons.map(|one| (&one.reason, one.count)).collect();
            let (count, kind, pattern) =
                (group.count, group.failure_kind(), &group.failure_pattern);
            format!("{count} {kind:?} `{pattern}` {reasons:?}")
        });
        groups.collect::<Vec<_>>()
    };
    assert_eq!(groups(false).await, ["4 Unspecified `` []"]);
    let unknown =
        r#"3 Rejected `order * is unknown` [("order 7 is unknown", 2), ("order 8 is unknown", 1)]"#;
    assert_eq!(groups(true).await, ["1 Rejected `` []", unknown]);

    let filter = v1::MessageFilter {
        failure_kinds: vec![FailureKind::Rejected as i32],
        failure_pattern: Some("order * is unknown".to_owned()),
        ..Default::default()
    };
    assert_eq!(cluster.messages_of("late", filter.clone()).await.len(), 3);
    let delete = v1::DeleteDeadLettersRequest {
        queue: "late".to_owned(),
        filter: Some(filter.clone()),
        ..Default::default()
    };
    let started = cluster.dead_letters(0).delete_dead_letters(delete).await;
    let job = cluster.ended(started.unwrap().into_inner().job).await;
    assert_eq!((job.moved, job.filter), (3, Some(filter)));
    assert_eq!(cluster.ready("late").await, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_named_message_is_deleted_or_moved_or_says_why_not() {
    use RemovalOutcome::{InFlight, NotFound, Ok, TargetFull};
    let cluster = Cluster::start(1).await;
    cluster.queue("orders").await;
    let small = v1::QueueSettings {
        max_messages: Some(1),
        ..Default::default()
    };
    cluster.queue_with("small", small).await;
    cluster.publish(0, 0..4).await;
    cluster.lease("orders", "").await;

    let named = [(0, 1), (1, 2), (2, 3), (3, 9)];
    let moved = cluster.move_to("orders", &named, "small").await;
    assert_eq!(moved, [InFlight, Ok, TargetFull, NotFound]);
    assert_eq!(cluster.lease("small", "").await.message_id, 2);
    let delete = v1::DeleteMessagesRequest {
        queue: "orders".to_owned(),
        messages: named.map(reference).to_vec(),
        ..Default::default()
    };
    for third in [Ok, NotFound] {
        let deleted = cluster.messages(0).delete_messages(delete.clone()).await;
        let deleted: Vec<_> = deleted.unwrap().into_inner().outcomes().collect();
        assert_eq!(deleted, [InFlight, NotFound, third, NotFound]);
    }
    assert_eq!(cluster.ready("orders").await, 1);
    assert_eq!(cluster.events(0, 3).await.events[0].kind(), Kind::Deleted);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_message_is_replaced_once_in_its_own_queue_unless_it_is_leased() {
    let cluster = Cluster::with_letters(2).await;
    cluster.lease("late", "").await;
    let replace = async |old| {
        let request = v1::ReplaceMessageRequest {
            queue: "late".to_owned(),
            old: Some(reference(old)),
            message: item("", "corrected").message,
            ..Default::default()
        };
        cluster.messages(0).replace_message(request).await
    };
    let new_id = replace((1, 2)).await.unwrap().into_inner().message_id;
    for gone_or_leased in [(1, 2), (0, 1)] {
        let answer = replace(gone_or_leased).await;
        refused(answer, Code::NotFound, "MESSAGE_NOT_FOUND", "");
    }
    assert_eq!(cluster.ready("late").await, 1);
    let new = cluster.lease("late", "").await;
    let old = v1::CorrectedFrom {
        queue: "late".to_owned(),
        offset: 1,
        message_id: 2,
    };
    assert_eq!((new.message_id, new.corrected_from), (new_id, Some(old)));
    assert_eq!(new.routing_key, "orders", "the key of the old one");
    assert_eq!(new.message.unwrap().body, "corrected");
    let mut past = cluster.events(0, 2).await.events;
    past.retain(|event| event.kind() == Kind::Deleted);
    let told: Vec<_> = past
        .iter()
        .map(|event| (event.replaced_by, &*event.old_body_sha256))
        .collect();
    // printf 1 | sha256sum
    let hash = "6b86b273ff34fce19d6b804eff5a3f5747ada4eaa22f1d49c01e52ddb7875b4b";
    assert_eq!(told, [(new_id, hash)]);
}
