//! One call settles and publishes, whole or not at all.

use ticketrail_proto::error::retry_after_of;
use ticketrail_proto::v1::{self, SettleKind, consume_request, consume_response};
use tonic::{Code, Request, Status};

use super::{all_of, create_group, patient, publish, receive, settlement, stream_settings, with};
use crate::bad_input::refused;
use crate::streams::Consume;
use crate::support::{Cluster, bodies, item, seconds};

pub(super) async fn stories(cluster: &Cluster) {
    the_input_is_finished_and_the_output_is_sent_once(cluster).await;
    a_lost_lease_a_full_queue_and_a_wrong_name_are_all_named(cluster).await;
    a_full_queue_takes_what_the_settlement_frees(cluster).await;
    a_stream_goes_on_when_transactions_settle_its_deliveries(cluster).await;
}

fn acking(delivery: &v1::Delivery, items: Vec<v1::PublishItem>) -> v1::TransactRequest {
    v1::TransactRequest {
        settlements: vec![settlement(delivery, SettleKind::Ack)],
        items,
        ..Default::default()
    }
}

async fn transact(
    cluster: &Cluster,
    request: v1::TransactRequest,
) -> Result<v1::TransactResponse, Status> {
    Ok(cluster
        .transactions(2)
        .transact(request)
        .await?
        .into_inner())
}

/// The refused settlements and items, as `settlements[0] LEASE_LOST`.
fn named(status: &Status) -> Vec<String> {
    refused::<()>(
        Err(status.clone()),
        Code::Aborted,
        "TRANSACTION_REFUSED",
        "",
    );
    let refusal = v1::TransactionRefusal::from_status(status).unwrap();
    let lists = [
        ("settlements", refusal.settlements),
        ("items", refusal.items),
    ];
    let each = lists.into_iter().flat_map(|(list, items)| {
        let name = move |item: v1::RefusedItem| {
            format!("{list}[{}] {}", item.index, item.refusal.unwrap().reason)
        };
        items.into_iter().map(name)
    });
    each.collect()
}

fn for_one_message() -> v1::QueueSettings {
    v1::QueueSettings {
        max_messages: Some(1),
        ..patient()
    }
}

async fn the_input_is_finished_and_the_output_is_sent_once(cluster: &Cluster) {
    cluster.queue_with("input", patient()).await;
    cluster.queue_with("output", patient()).await;
    cluster.queue_with("audit", stream_settings()).await;
    create_group(cluster, "audit", "readers", patient())
        .await
        .unwrap();
    publish(cluster, vec![item("input", "order")]).await;
    let order = receive(cluster, all_of("input")).await.remove(0);
    let later = v1::Properties {
        delay: seconds(3_600),
        ..Default::default()
    };
    let results = vec![
        item("output", "invoice"),
        item("audit", "billed"),
        with(item("output", "reminder"), later),
    ];
    let request = v1::TransactRequest {
        request_id: "order-1".to_owned(),
        ..acking(&order, results.clone())
    };
    let parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    let mut traced = Request::new(request.clone());
    traced
        .metadata_mut()
        .insert("traceparent", parent.parse().unwrap());
    let first = cluster
        .transactions(0)
        .transact(traced)
        .await
        .unwrap()
        .into_inner();
    assert!(!first.duplicate && first.results.len() == 3);

    // On another node, and with another trace.
    let again = transact(cluster, request.clone()).await.unwrap();
    assert_eq!((again.duplicate, again.results), (true, first.results));
    let without_id = transact(cluster, acking(&order, results))
        .await
        .unwrap_err();
    assert_eq!(named(&without_id), ["settlements[0] ALREADY_SETTLED"]);
    let other = v1::TransactRequest {
        items: Vec::new(),
        ..request
    };
    refused(
        transact(cluster, other).await,
        Code::FailedPrecondition,
        "REQUEST_ID_REUSED",
        "",
    );

    assert_eq!(cluster.stats(1, "input").await.acknowledged, 1);
    assert_eq!(cluster.stats(1, "output").await.delayed, 1);
    let invoices = receive(cluster, all_of("output")).await;
    assert_eq!(bodies(&invoices), ["invoice"]);
    assert_eq!(
        invoices[0].message.as_ref().unwrap().headers[0].key,
        "traceparent"
    );
    let of_group = v1::ReceiveRequest {
        group: "readers".to_owned(),
        ..all_of("audit")
    };
    let audited = receive(cluster, of_group).await;
    assert_eq!(bodies(&audited), ["billed"]);
    // Receipts of a queue and of a group, and no messages.
    let mut both = acking(&invoices[0], Vec::new());
    both.settlements
        .push(settlement(&audited[0], SettleKind::Ack));
    assert!(transact(cluster, both).await.unwrap().results.is_empty());
    assert_eq!(cluster.stats(1, "output").await.acknowledged, 1);
}

async fn a_lost_lease_a_full_queue_and_a_wrong_name_are_all_named(cluster: &Cluster) {
    cluster.queue_with("taken", patient()).await;
    cluster.queue_with("full", for_one_message()).await;
    publish(
        cluster,
        vec![
            item("taken", "lost"),
            item("taken", "kept"),
            item("full", "x"),
        ],
    )
    .await;
    let leased = receive(cluster, all_of("taken")).await;
    let request = v1::EndLeasesRequest {
        queue: "taken".to_owned(),
        holder: Some(v1::end_leases_request::Holder::Everybody(true)),
        ..Default::default()
    };
    cluster.admin(0).end_leases(request).await.unwrap();
    let current = receive(cluster, all_of("taken")).await;
    assert_eq!(bodies(&current), ["lost", "kept"]);

    let mut request = acking(
        &current[1],
        vec![
            item("taken", "fine"),
            item("full", "too much"),
            item("ful", "nowhere"),
        ],
    );
    request
        .settlements
        .push(settlement(&leased[0], SettleKind::Ack));
    let status = transact(cluster, request).await.unwrap_err();
    let expected = [
        "settlements[1] LEASE_LOST",
        "items[1] QUEUE_FULL",
        "items[2] UNROUTABLE",
    ];
    assert_eq!(named(&status), expected);
    assert!(
        expected.iter().all(|name| status.message().contains(name)),
        "{status:?}"
    );
    assert_eq!(retry_after_of(&status), None);
    let stats = cluster.stats(0, "taken").await;
    assert_eq!(
        (stats.published, stats.in_flight, stats.acknowledged),
        (2, 2, 0)
    );
    assert_eq!(cluster.stats(0, "full").await.published, 1);

    let only_full = transact(cluster, acking(&current[1], vec![item("full", "too much")])).await;
    assert!(retry_after_of(&only_full.unwrap_err()).is_some());
}

async fn a_full_queue_takes_what_the_settlement_frees(cluster: &Cluster) {
    cluster.queue_with("relay", for_one_message()).await;
    publish(cluster, vec![item("relay", "first")]).await;
    let first = receive(cluster, all_of("relay")).await.remove(0);
    transact(cluster, acking(&first, vec![item("relay", "second")]))
        .await
        .unwrap();
    assert_eq!(bodies(&receive(cluster, all_of("relay")).await), ["second"]);
}

async fn a_stream_goes_on_when_transactions_settle_its_deliveries(cluster: &Cluster) {
    cluster.queue_with("streamed", patient()).await;
    publish(
        cluster,
        (1..=7).map(|n| item("streamed", n.to_string())).collect(),
    )
    .await;
    let open = v1::ConsumeOpen {
        queue: "streamed".to_owned(),
        prefetch: Some(1),
        ..Default::default()
    };
    let (mut consume, _) = Consume::open(cluster, 1, open).await;
    for delivery_id in 1..=6 {
        let delivery = consume.deliveries(1).await.remove(0);
        assert_eq!(delivery.delivery_id, delivery_id);
        transact(cluster, acking(&delivery, Vec::new()))
            .await
            .unwrap();
    }
    assert_eq!(bodies(&consume.deliveries(1).await), ["7"]);
    let again = consume.settle(1, 1, SettleKind::Ack).await;
    assert_eq!(
        again.exceptions[0].outcome(),
        v1::SettleOutcome::AlreadySettled
    );
    let drain = v1::ConsumeDrain {
        release_unsettled: true,
    };
    consume.send(consume_request::Frame::Drain(drain)).await;
    match consume.next().await {
        consume_response::Frame::Drained(drained) => assert_eq!(drained.released, 1),
        other => panic!("not drained but {other:?}"),
    }
}
