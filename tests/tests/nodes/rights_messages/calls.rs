//! Which right each call needs, and what its refusals tell.

use ticketrail_proto::receipt::{Receipt, queue_tag};
use ticketrail_proto::v1::{self, ExchangeType, Right, SettleOutcome, publish_exception};

use super::{
    ack, batch, consume, one_of, publish, receive, refused_for, settle, shop, tells, user,
};
use crate::routing::binding;
use crate::streams::{Publish, open};
use crate::support::{Cluster, allow, bodies, item};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_may_publish_cannot_read_and_who_may_read_cannot_publish() {
    let cluster = shop(1).await;
    let writer = user(&cluster, "writer", Right::Publish, "orders").await;
    let reader = user(&cluster, "reader", Right::Consume, "orders").await;
    publish(&writer, "orders").await.unwrap();

    let told = refused_for(receive(&writer, one_of("orders")).await, "NOT_ALLOWED");
    let way_out = "ticketrail user allow writer consume orders";
    assert!(told.message().contains(way_out), "{told}");
    let only_shown = v1::ReceiveRequest {
        lease_duration: Some(prost_types::Duration::default()),
        ..one_of("orders")
    };
    refused_for(receive(&writer, only_shown).await, "NOT_ALLOWED");
    refused_for(consume(&writer, open(1)).await, "NOT_ALLOWED");

    refused_for(publish(&reader, "orders").await, "NOT_ALLOWED");
    let stream = Publish::open_on(reader.channel(0), v1::PublishOpen::default()).await;
    refused_for(stream, "NOT_ALLOWED");
    let producer = v1::OpenProducerRequest::default();
    let opened = reader.publisher(0).open_producer(producer).await;
    refused_for(opened, "NOT_ALLOWED");

    let got = receive(&reader, one_of("orders")).await.unwrap();
    for queue in ["orders", ""] {
        refused_for(settle(&writer, queue, ack(&got[0])).await, "NOT_ALLOWED");
    }
    let settled = settle(&reader, "orders", ack(&got[0])).await;
    assert_eq!(settled.unwrap(), SettleOutcome::Ok);
    assert_eq!(cluster.stats(0, "orders").await.published, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_forbidden_message_refuses_its_batch_and_stands_alone_on_a_stream() {
    let cluster = shop(1).await;
    cluster.queue("payments").await;
    let writer = user(&cluster, "writer", Right::Publish, "orders").await;
    let items = || ["orders", "payments", "orders"].map(|queue| item(queue, "x"));
    let published = writer.publisher(0).publish(batch(items().into())).await;
    refused_for(published, "NOT_ALLOWED");
    assert_eq!(cluster.stats(0, "orders").await.published, 0);

    let stream = Publish::open_on(writer.channel(0), v1::PublishOpen::default()).await;
    let (mut stream, _) = stream.unwrap();
    stream.items(1, items().into()).await;
    let confirms = stream.confirms(3).await;
    let exceptions = confirms.iter().flat_map(|confirm| &confirm.exceptions);
    let refused = exceptions.map(|exception| match &exception.kind {
        Some(publish_exception::Kind::Refusal(refusal)) => (exception.sequence, &*refusal.reason),
        other => panic!("{other:?}"),
    });
    assert_eq!(refused.collect::<Vec<_>>(), [(2, "NOT_ALLOWED")]);
    assert_eq!(cluster.stats(0, "orders").await.published, 2);
    assert_eq!(cluster.stats(0, "payments").await.published, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_publisher_learns_of_no_queue_that_he_may_not_watch() {
    let cluster = shop(1).await;
    let small = v1::QueueSettings {
        max_messages: Some(1),
        ..Default::default()
    };
    cluster.queue_with("payroll", small).await;
    cluster.exchange("events", ExchangeType::Fanout).await;
    cluster.bind(binding("events", "payroll", "")).await;
    let rights = ["events", "payrol"].map(|name| allow(Right::Publish, name));
    let writer = cluster.user("writer", &rights).await;

    let event = batch(vec![v1::PublishItem {
        exchange: "events".to_owned(),
        ..item("", "x")
    }]);
    writer.publisher(0).publish(event.clone()).await.unwrap();
    let full = refused_for(writer.publisher(0).publish(event).await, "QUEUE_FULL");
    assert!(!tells(&full, "payroll"), "{full:?}");
    let mistyped = refused_for(publish(&writer, "payrol").await, "UNROUTABLE");
    assert!(!tells(&mistyped, "payroll"), "{mistyped:?}");

    let there = refused_for(publish(&writer, "orders").await, "NOT_ALLOWED");
    let absent = refused_for(publish(&writer, "nothing").await, "NOT_ALLOWED");
    let absent = absent.message().replace("nothing", "orders");
    assert_eq!(there.message(), absent);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_right_for_some_groups_gives_no_other_group() {
    let cluster = Cluster::start_closed(1).await;
    let stream = v1::QueueSettings {
        kind: v1::QueueKind::Stream as i32,
        max_messages: Some(100),
        ..Default::default()
    };
    cluster.queue_with("orders", stream).await;
    for name in ["billing", "shipping"] {
        let request = v1::CreateGroupRequest {
            stream: "orders".to_owned(),
            name: name.to_owned(),
            start: Some(v1::StreamPosition {
                kind: Some(v1::stream_position::Kind::Earliest(true)),
            }),
            ..Default::default()
        };
        cluster.streams(0).create_group(request).await.unwrap();
    }
    cluster.publish(0, 0..1).await;
    let of_billing = v1::Permission {
        group: "billing*".to_owned(),
        ..allow(Right::Consume, "orders")
    };
    let billing = cluster.user("billing", &[of_billing]).await;
    let all = user(&cluster, "all", Right::Consume, "orders").await;
    let in_group = |group: &str| v1::ReceiveRequest {
        group: group.to_owned(),
        ..one_of("orders")
    };
    let shipping = v1::ConsumeOpen {
        group: "shipping".to_owned(),
        ..open(1)
    };

    let told = refused_for(receive(&billing, in_group("shipping")).await, "NOT_ALLOWED");
    assert!(told.message().contains("--group shipping"), "{told}");
    refused_for(consume(&billing, shipping.clone()).await, "NOT_ALLOWED");
    let got = receive(&billing, in_group("billing")).await.unwrap();
    let settled = settle(&billing, "orders", ack(&got[0])).await;
    assert_eq!(settled.unwrap(), SettleOutcome::Ok);

    let _shipping = consume(&all, shipping).await.unwrap();
    let request = v1::ListConsumersRequest {
        all_namespaces: true,
        ..Default::default()
    };
    let listed = billing.consumer(0).list_consumers(request.clone()).await;
    assert!(!tells(listed.unwrap().get_ref(), "shipping"));
    let listed = all.consumer(0).list_consumers(request).await;
    assert!(tells(listed.unwrap().get_ref(), "shipping"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_part_of_a_transaction_needs_its_right_or_nothing_is_done() {
    let cluster = shop(1).await;
    cluster.queue("invoices").await;
    cluster.publish(0, 0..1).await;
    let reads = [allow(Right::Consume, "orders")];
    let writes = [allow(Right::Publish, "invoices")];
    let billing = cluster.user("billing", &reads).await;
    let got = receive(&billing, one_of("orders")).await.unwrap();
    let request = v1::TransactRequest {
        settlements: vec![ack(&got[0])],
        items: vec![item("invoices", "x")],
        ..Default::default()
    };
    let transact = async || billing.transactions(0).transact(request.clone()).await;
    let done = async || {
        let acknowledged = cluster.stats(0, "orders").await.acknowledged;
        (acknowledged, cluster.stats(0, "invoices").await.published)
    };

    let told = refused_for(transact().await, "NOT_ALLOWED");
    assert!(told.message().contains("publish invoices"), "{told}");
    cluster.allow("billing", &writes).await;
    cluster.disallow("billing", &reads).await;
    let told = refused_for(transact().await, "NOT_ALLOWED");
    assert!(told.message().contains("consume orders"), "{told}");
    assert_eq!(done().await, (0, 0));

    cluster.allow("billing", &reads).await;
    transact().await.unwrap();
    assert_eq!(done().await, (1, 1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn answers_need_no_right_of_their_own_but_a_chosen_name_does() {
    let cluster = shop(1).await;
    let asker = user(&cluster, "asker", Right::Publish, "orders").await;
    let worker = user(&cluster, "worker", Right::Consume, "orders").await;
    let other = user(&cluster, "other", Right::Publish, "orders").await;
    let exclusive = |queue: &str| v1::ConsumeOpen {
        queue: queue.to_owned(),
        exclusive: true,
        ..open(1)
    };

    let reader = user(&cluster, "reader", Right::Peek, "orders").await;
    refused_for(consume(&reader, exclusive("")).await, "NOT_ALLOWED");
    let (mut answers, opened) = consume(&asker, exclusive("")).await.unwrap();
    refused_for(publish(&other, &opened.queue).await, "NOT_ALLOWED");
    publish(&worker, &opened.queue).await.unwrap();
    assert_eq!(bodies(&answers.deliveries(1).await), ["x"]);
    let come_back = v1::ConsumeOpen {
        session_id: opened.session_id,
        ..exclusive(&opened.queue)
    };
    let taken = consume(&other, come_back.clone()).await;
    refused_for(taken, "SESSION_NOT_FOUND");
    let (mut answers, _) = consume(&asker, come_back).await.unwrap();
    let answer = ack(&answers.deliveries(1).await[0]);
    assert_eq!(settle(&asker, "", answer).await.unwrap(), SettleOutcome::Ok);

    for name in ["mine", "tr.exclusive.mine"] {
        refused_for(consume(&asker, exclusive(name)).await, "NOT_ALLOWED");
    }
    for right in [Right::Consume, Right::Configure] {
        refused_for(consume(&asker, exclusive("mine")).await, "NOT_ALLOWED");
        cluster.allow("asker", &[allow(right, "mine")]).await;
    }
    consume(&asker, exclusive("mine")).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_may_consume_an_exchange_gets_a_copy_in_an_exclusive_queue() {
    let cluster = shop(1).await;
    let news = v1::CreateExchangeRequest {
        name: "news".to_owned(),
        settings: Some(v1::ExchangeSettings {
            r#type: v1::ExchangeType::Fanout as i32,
            ..Default::default()
        }),
        ..Default::default()
    };
    cluster.topology(0).create_exchange(news).await.unwrap();
    let reader = user(&cluster, "reader", Right::Consume, "news").await;
    let exclusive = v1::ConsumeOpen {
        queue: String::new(),
        exclusive: true,
        ..open(1)
    };
    let (mut copies, opened) = consume(&reader, exclusive).await.unwrap();
    let bind = v1::CreateBindingRequest {
        binding: Some(v1::Binding {
            exchange: "news".to_owned(),
            destination: Some(v1::binding::Destination::Queue(opened.queue.clone())),
            ..Default::default()
        }),
        ..Default::default()
    };
    reader.topology(0).create_binding(bind).await.unwrap();

    let publish = v1::PublishRequest {
        items: vec![v1::PublishItem {
            exchange: "news".to_owned(),
            ..item("any", "x")
        }],
        ..Default::default()
    };
    cluster.publisher(0).publish(publish).await.unwrap();
    let copy = ack(&copies.deliveries(1).await[0]);
    let settled = settle(&reader, &opened.queue, copy).await;
    assert_eq!(settled.unwrap(), SettleOutcome::Ok);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_receipt_from_before_a_login_is_good_while_anonymous_may_consume() {
    let cluster = shop(1).await;
    cluster.queue("public").await;
    cluster.publish(0, 0..2).await;
    let reads = [allow(Right::Consume, "orders")];
    cluster.allow("anonymous", &reads).await;
    let (anonymous, billing) = (cluster.anonymous(), cluster.user("billing", &reads).await);
    let first = receive(&anonymous, one_of("orders")).await.unwrap();
    let second = receive(&anonymous, one_of("orders")).await.unwrap();
    let settled = settle(&billing, "orders", ack(&first[0])).await;
    assert_eq!(settled.unwrap(), SettleOutcome::Ok);

    let public = [allow(Right::Consume, "public")];
    cluster.allow("anonymous", &public).await;
    cluster.disallow("anonymous", &reads).await;
    let settled = settle(&billing, "orders", ack(&second[0])).await;
    refused_for(settled, "INVALID_FIELD");

    // The name in a plain receipt proves nothing: the right is that of the queue with its id.
    let request = v1::GetClusterRequest {};
    let status = cluster.cluster(0).get_cluster(request).await;
    let cluster_id = status.unwrap().into_inner().cluster_id;
    let cluster_id = u128::from_be_bytes(cluster_id[..].try_into().unwrap());
    let renamed = Receipt {
        queue_tag: queue_tag("default", "public"),
        ..Receipt::decode(cluster_id, &second[0].receipt).unwrap()
    };
    let renamed = v1::SettleItem {
        receipt: renamed.encode(cluster_id),
        ..ack(&second[0])
    };
    let settled = settle(&anonymous, "public", renamed.clone()).await;
    assert!(!tells(&refused_for(settled, "NOT_LOGGED_IN"), "orders"));
    let on_public = v1::ConsumeOpen {
        queue: "public".to_owned(),
        ..open(1)
    };
    let (mut stream, _) = consume(&anonymous, on_public).await.unwrap();
    let settled = stream.settle_item(renamed).await;
    assert_eq!(settled.exceptions[0].outcome(), SettleOutcome::Invalid);
    assert_eq!(cluster.stats(0, "orders").await.in_flight, 1);
}
