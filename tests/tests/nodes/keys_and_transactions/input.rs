//! What a client may get wrong about keys, ids and transactions: each is refused by its field, and has no effect.

use bytes::Bytes;
use ticketrail_proto::error::reason_of;
use ticketrail_proto::v1::{self, SettleKind, consume_request};
use tonic::Code;

use super::{all_of, patient, publish, receive, settlement, stream_settings, try_publish, with};
use crate::bad_input::{invalid, refused};
use crate::support::{Cluster, item, seconds};

pub(super) async fn stories(cluster: &Cluster) {
    cluster.queue_with("bad", patient()).await;
    of_messages(cluster).await;
    of_consumers(cluster).await;
    of_transactions(cluster).await;
    of_lists(cluster).await;
}

fn sized(key_bytes: usize, id_bytes: usize) -> v1::PublishItem {
    let properties = v1::Properties {
        group_key: "k".repeat(key_bytes),
        deduplication_id: "i".repeat(id_bytes),
        ..Default::default()
    };
    with(item("bad", "x"), properties)
}

async fn of_messages(cluster: &Cluster) {
    for (wrong, field) in [
        (sized(129, 1), "group_key"),
        (sized(1, 129), "deduplication_id"),
    ] {
        let answer = try_publish(cluster, vec![sized(1, 1), wrong]).await;
        invalid(answer, &format!("items[1].message.properties.{field}"));
    }
    publish(cluster, vec![sized(128, 128)]).await;
}

async fn of_consumers(cluster: &Cluster) {
    for key_prefetch in [Some(0), Some(1_001)] {
        let request = v1::ReceiveRequest {
            key_prefetch,
            ..all_of("bad")
        };
        invalid(cluster.consumer(0).receive(request).await, "key_prefetch");
        let open = v1::ConsumeOpen {
            queue: "bad".to_owned(),
            key_prefetch,
            ..Default::default()
        };
        let frame = Some(consume_request::Frame::Open(open));
        let frames = tokio_stream::iter([v1::ConsumeRequest { frame }]);
        let mut answers = cluster
            .consumer(0)
            .consume(frames)
            .await
            .unwrap()
            .into_inner();
        invalid(answers.message().await, "open.key_prefetch");
    }
}

async fn of_transactions(cluster: &Cluster) {
    type Change = fn(&mut v1::TransactRequest);
    let table: &[(Change, &str)] = &[
        (|t| *t = v1::TransactRequest::default(), "settlements"),
        (
            |t| t.settlements = vec![t.settlements[0].clone(); 1_001],
            "settlements",
        ),
        (
            |t| t.settlements.push(t.settlements[0].clone()),
            "settlements[1].receipt",
        ),
        (
            |t| t.settlements[0].receipt = Bytes::from_static(b"x"),
            "settlements[0].receipt",
        ),
        (
            |t| t.namespace = "other".to_owned(),
            "settlements[0].receipt",
        ),
        (
            |t| t.settlements[0].set_kind(SettleKind::Extend),
            "settlements[0].kind",
        ),
        (|t| t.settlements[0].kind = 77, "settlements[0].kind"),
        (
            |t| t.settlements[0].delay = seconds(1),
            "settlements[0].delay",
        ),
        (
            |t| t.settlements[0].failure_reason = "why".to_owned(),
            "settlements[0].failure_reason",
        ),
        (
            |t| t.items.push(sized(129, 0)),
            "items[1].message.properties.group_key",
        ),
        (|t| t.items = vec![sized(0, 0); 101], "items"),
        (|t| t.request_id = "r".repeat(129), "request_id"),
        (|t| t.namespace = "a\nb".to_owned(), "namespace"),
    ];
    let leased = receive(cluster, all_of("bad")).await.remove(0);
    let good = v1::TransactRequest {
        settlements: vec![settlement(&leased, SettleKind::Ack)],
        items: vec![item("bad", "x")],
        ..Default::default()
    };
    for (change, field) in table {
        let mut request = good.clone();
        change(&mut request);
        invalid(cluster.transactions(1).transact(request).await, field);
    }
    let nowhere = v1::TransactRequest {
        namespace: "other".to_owned(),
        settlements: Vec::new(),
        ..good
    };
    let answer = cluster.transactions(1).transact(nowhere).await;
    refused(answer, Code::NotFound, "NAMESPACE_NOT_FOUND", "");
    let stats = cluster.stats(0, "bad").await;
    assert_eq!((stats.published, stats.in_flight), (1, 1));
}

async fn of_lists(cluster: &Cluster) {
    type Change = fn(&mut v1::ListKeysRequest);
    let list = async |change: Change| {
        let mut request = v1::ListKeysRequest {
            queue: "bad".to_owned(),
            ..Default::default()
        };
        change(&mut request);
        cluster.messages(0).list_keys(request).await
    };
    invalid(list(|l| l.max_keys = Some(0)).await, "max_keys");
    invalid(list(|l| l.max_keys = Some(1_001)).await, "max_keys");
    invalid(list(|l| l.order = 77).await, "order");
    let missing = list(|l| l.queue = "nowhere".to_owned()).await;
    refused(missing, Code::NotFound, "QUEUE_NOT_FOUND", "");
    cluster.queue_with("bad-stream", stream_settings()).await;
    let of_stream = list(|l| l.queue = "bad-stream".to_owned())
        .await
        .unwrap_err();
    let received = cluster
        .consumer(0)
        .receive(all_of("bad-stream"))
        .await
        .unwrap_err();
    assert_eq!(
        reason_of(&of_stream),
        reason_of(&received),
        "a group must be named"
    );
}
