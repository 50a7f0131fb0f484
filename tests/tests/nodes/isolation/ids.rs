//! One id in two places, and two ids that are nearly one: of requests, producers, attempts, sessions, receipts and messages.

use ticketrail_proto::v1::end_leases_request::Holder;
use ticketrail_proto::v1::{self, SettleKind, consume_request};
use tonic::Code;

use super::{NOTHING, Side, through};
use crate::bad_input::{consume, invalid, refused};
use crate::routing::{binding, text};
use crate::streams::{Consume, Publish, open};
use crate::support::{Cluster, bodies, item, seconds};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_request_is_known_by_its_namespace_and_all_of_its_id() {
    let mut cluster = Cluster::start(1).await;
    let [one, _] = Side::both(&cluster).await;
    Side::new(&cluster, "default3").await;
    let long = ["a", "b"].map(|last| "x".repeat(127) + last);
    let uses = [
        ("default", "a"),
        ("default2", "a"),
        ("default3", "a"),
        // In one word, this is the second one.
        ("default", "2a"),
        ("default", "A"),
        ("default", "a "),
        ("default", &long[0]),
        ("default", &long[1]),
    ];
    let mut first_ids = Vec::new();
    for (namespace, id) in uses {
        let side = Side { namespace, ..one };
        let stored = side.request(id, item("orders", "same")).await.unwrap();
        assert!(!stored.duplicate, "`{id}` in {namespace}");
        first_ids.push(stored.message_id);
    }

    cluster.stop(0).await.unwrap();
    cluster.start_again(0).await;
    cluster.serving().await;
    let unnamed = Side {
        cluster: &cluster,
        namespace: "",
    };
    for ((namespace, id), first_id) in uses.into_iter().zip(first_ids) {
        let side = Side {
            namespace,
            ..unnamed
        };
        let again = side.request(id, item("orders", "same")).await.unwrap();
        assert_eq!((again.duplicate, again.message_id), (true, first_id));
    }
    let again = unnamed.request("a", item("orders", "same")).await.unwrap();
    assert!(again.duplicate, "no name is the name `default`");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_second_use_of_a_request_id_is_refused_however_little_differs() {
    let cluster = Cluster::start(1).await;
    let side = Side::new(&cluster, "shop").await;
    for name in ["in", "In"] {
        side.exchange(name, v1::ExchangeType::Fanout).await;
        side.bind(binding(name, "orders", "")).await;
    }
    let send = async |items: Vec<v1::PublishItem>| {
        try_call!(
            side,
            publisher.publish,
            PublishRequest {
                request_id: "once".into(),
                items
            }
        )
    };
    let (a, b) = (|| through("in", "k", "a"), || through("in", "k", "b"));
    send(vec![a(), b()]).await.unwrap();
    let mut with_header = b();
    with_header.message.as_mut().unwrap().headers = vec![text("region", "eu")];
    for other in [
        vec![a()],
        vec![b()],
        vec![b(), a()],
        vec![a(), a()],
        vec![b(), b()],
        vec![a(), b(), b()],
        vec![a(), through("In", "k", "b")],
        vec![a(), through("in", "K", "b")],
        vec![a(), with_header],
    ] {
        refused(
            send(other).await,
            Code::FailedPrecondition,
            "REQUEST_ID_REUSED",
            "",
        );
    }
    assert_eq!(side.holds("orders").await, ["a", "b"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn producers_of_one_name_have_their_own_sequences_and_fence_nobody_else() {
    let cluster = Cluster::start(1).await;
    let [one, two] = Side::both(&cluster).await;
    let (first, second) = (
        one.open_producer("till").await,
        two.open_producer("till").await,
    );
    assert_ne!(first.producer_id, second.producer_id);
    for (side, producer, count) in [(one, &first, 1), (two, &second, 2)] {
        let open = v1::PublishOpen {
            namespace: side.namespace.into(),
            producer_id: producer.producer_id.clone(),
            epoch: producer.epoch,
        };
        let (mut stream, opened) = Publish::open(&cluster, 0, open).await;
        assert_eq!(opened.last_sequence, 0);
        stream.batch(1, 0..count).await;
        stream.confirms(count.into()).await;
    }
    assert_eq!(two.open_producer("till").await.last_sequence, 2);
    call!(
        two,
        publisher.delete_producer,
        DeleteProducerRequest {
            name: "till".into()
        }
    );
    assert_eq!(one.producers("").await, ["till"]);
    assert_eq!(two.producers("").await, NOTHING);

    for (side, is_its_own) in [(two, false), (one, true)] {
        let producer = Some(v1::ProducerSequence {
            producer_id: first.producer_id.clone(),
            epoch: first.epoch,
            first_sequence: 2,
        });
        let items = vec![item("orders", "next")];
        let sent = try_call!(side, publisher.publish, PublishRequest { producer, items });
        assert_eq!(sent.is_ok(), is_its_own, "{sent:?}");
    }
    assert_eq!(one.holds("orders").await, ["0", "next"]);
    assert_eq!(two.holds("orders").await, ["0", "1"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_attempt_and_its_receipts_belong_to_one_queue() {
    let cluster = Cluster::start(1).await;
    let [one, two] = Side::both(&cluster).await;
    let uses = [
        (one, "orders", "try", "a"),
        (two, "late", "try", "b"),
        (two, "orders", "try", "c"),
        (two, "orders", "try2", "d"),
        (two, "orders", "Try", "e"),
    ];
    for (side, queue, _, body) in uses {
        side.publish(queue, &[body]).await;
    }
    for (side, queue, attempt, body) in uses.repeat(2) {
        assert_eq!(bodies(&side.receive(queue, attempt, 1).await), [body]);
    }

    let held = one.receive("orders", "try", 1).await;
    for (side, queue) in [(two, "orders"), (two, ""), (one, "late")] {
        invalid(
            side.settle(queue, &held, SettleKind::Ack).await,
            "items[0].receipt",
        );
    }

    let holder = Some(Holder::ReceiveAttemptId("try".into()));
    let ended = call!(
        two,
        admin.end_leases,
        EndLeasesRequest {
            queue: "orders".into(),
            holder
        }
    );
    assert_eq!(ended.ended, 1);
    for (side, queue, expected) in [
        (one, "orders", vec!["try"]),
        (two, "late", vec!["try"]),
        (two, "orders", vec!["Try", "try2"]),
    ] {
        let queue = queue.into();
        let holders = call!(side, admin.list_leases, ListLeasesRequest { queue }).holders;
        let mut attempts: Vec<_> = holders
            .iter()
            .map(|holder| String::from_utf8_lossy(&holder.receive_attempt_id))
            .collect();
        attempts.sort();
        assert_eq!(attempts, expected);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_session_and_its_delivery_ids_belong_to_one_queue() {
    let cluster = Cluster::start(1).await;
    let [one, two] = Side::both(&cluster).await;
    let in_two = || v1::ConsumeOpen {
        namespace: two.namespace.into(),
        ..open(5)
    };
    let (mut first, opened) = Consume::open(&cluster, 0, open(5)).await;
    let (mut second, _) = Consume::open(&cluster, 0, in_two()).await;
    one.publish("orders", &["a"]).await;
    two.publish("orders", &["b", "c"]).await;
    assert_eq!(bodies(&first.deliveries(1).await), ["a"]);
    let held = second.deliveries(2).await;
    assert_eq!(bodies(&held), ["b", "c"]);

    let listed = cluster
        .cluster(0)
        .list_clients(v1::ListClientsRequest {})
        .await;
    let clients = listed.unwrap().into_inner().clients;
    let consumers = clients.iter().flat_map(|client| &client.consumers);
    let mut told: Vec<_> = consumers
        .map(|told| (&*told.namespace, told.messages))
        .collect();
    told.sort_unstable();
    assert_eq!(told, [(one.namespace, 1), (two.namespace, 2)]);

    let astray = v1::ConsumeOpen {
        session_id: opened.session_id.clone(),
        ..in_two()
    };
    let status = consume(&cluster, vec![consume_request::Frame::Open(astray)]).await;
    assert_eq!(status.code(), Code::InvalidArgument, "{status:?}");
    let holder = Some(Holder::SessionId(opened.session_id));
    let ended = call!(
        two,
        admin.end_leases,
        EndLeasesRequest {
            queue: "orders".into(),
            holder
        }
    );
    assert_eq!(ended.ended, 0);

    second.settle(1, 1, SettleKind::Ack).await;
    two.settle("orders", &held[1..], SettleKind::Ack)
        .await
        .unwrap();
    assert_eq!(two.holds("orders").await, NOTHING);
    assert_eq!(one.stats("orders").await.in_flight, 1);
    one.publish("orders", &["d"]).await;
    assert_eq!(bodies(&first.deliveries(1).await), ["d"], "it goes on");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_delayed_message_is_cancelled_only_where_it_is_asked_for() {
    let cluster = Cluster::start(1).await;
    let [one, two] = Side::both(&cluster).await;
    let mut ids = Vec::new();
    for side in [one, two] {
        side.exchange("all", v1::ExchangeType::Fanout).await;
        side.bind(binding("all", "orders", "")).await;
        side.bind(binding("all", "late", "")).await;
        let mut later = through("all", "", "later");
        later.message.as_mut().unwrap().properties = Some(v1::Properties {
            delay: seconds(3_600),
            ..Default::default()
        });
        ids.push(side.request("", later).await.unwrap().message_id);
    }
    for (queue, copies_left) in [("orders", 1), ("", 0)] {
        let cancelled = call!(
            two,
            publisher.cancel_delayed,
            CancelDelayedRequest {
                queue: queue.into(),
                message_ids: ids.clone()
            }
        );
        assert_eq!(cancelled.missing_message_ids, ids[..1]);
        assert_eq!(two.stats("orders").await.delayed, 0);
        assert_eq!(two.stats("late").await.delayed, copies_left);
        assert_eq!(one.stats("orders").await.delayed, 1);
    }
}
