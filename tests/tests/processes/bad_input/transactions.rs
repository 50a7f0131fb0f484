//! The table of transactions: call, status, reason, field.

use bytes::Bytes;
use ticketrail_proto::v1::{
    OverflowPolicy, SettleItem, SettleKind, TransactRequest, TransactionRefusal,
};
use ticketrail_tests::cluster::consumer::{receive, settle};
use ticketrail_tests::cluster::producer::{batch, item};
use ticketrail_tests::cluster::{Cluster, duration, secs};
use tonic::Code;

use super::soon;
use super::watched::{Expected, Watched, invalid};

pub(super) async fn transactions(cluster: &Cluster) {
    let mut node = cluster.on(2);
    cluster.queue("input").lease(secs(3_600)).create().await;
    let full = cluster.queue("full");
    full.holds(1, OverflowPolicy::RejectPublish).create().await;
    let items = vec![item("input", "1"), item("input", "2"), item("full", "3")];
    node.publisher.publish(soon(batch(items))).await.unwrap();
    let held = receive(&node, "input", 2).await.unwrap();
    let [current, lost] = [0, 1].map(|nth| held[nth].receipt.clone());
    let released = [lost.clone()];
    let releasing = settle(&node, "input", &released, SettleKind::Release);
    releasing.await.unwrap();
    assert_eq!(receive(&node, "input", 1).await.unwrap().len(), 1);

    let watched = Watched::new(cluster).await;
    let ack = |receipt: &Bytes| SettleItem {
        receipt: receipt.clone(),
        kind: SettleKind::Ack.into(),
        ..SettleItem::default()
    };
    let settling = |settlements: Vec<SettleItem>| TransactRequest {
        settlements,
        items: vec![item("orders", "good")],
        ..TransactRequest::default()
    };
    let good = || settling(vec![ack(&current)]);
    let extend = SettleItem {
        kind: SettleKind::Extend.into(),
        lease_duration: Some(duration(secs(60))),
        ..ack(&current)
    };
    #[rustfmt::skip]
    let rows: Vec<(&str, TransactRequest, Expected<'_>)> = vec![
        ("a receipt twice", settling(vec![ack(&current); 2]), invalid("settlements[1].receipt")),
        ("no receipt", settling(vec![ack(&Bytes::from_static(b"garbage"))]), invalid("settlements[0].receipt")),
        ("an extension", settling(vec![extend]), invalid("settlements[0].kind")),
        ("1,001 settlements", settling(vec![ack(&current); 1_001]), invalid("settlements")),
        ("a long request id", TransactRequest { request_id: "r".repeat(129), ..good() }, invalid("request_id")),
        ("a routing key of 256 bytes", TransactRequest { items: vec![item(&"x".repeat(256), "")], ..good() }, invalid("items[0].routing_key")),
    ];
    for (what, request, expected) in rows {
        let answer = node.transactions.transact(soon(request)).await;
        watched.refused(what, answer, expected).await;
    }

    let request = TransactRequest {
        items: ["orders", "full", "odrers"].map(|to| item(to, "x")).into(),
        ..settling(vec![ack(&current), ack(&lost)])
    };
    let answer = node.transactions.transact(soon(request)).await;
    let details = answer.as_ref().err();
    let details = details.and_then(TransactionRefusal::from_status);
    let what = "a lost lease, a full queue and a wrong name";
    let expected = (Code::Aborted, "TRANSACTION_REFUSED", "");
    let refused = watched.refused(what, answer, expected).await;
    watched.done();
    assert_eq!(refused.metadata["settlements"], "1:LEASE_LOST");
    assert_eq!(refused.metadata["items"], "1:QUEUE_FULL,2:UNROUTABLE");
    assert_eq!(refused.retry_after, None, "a lost lease does not clear");
    let details = details.unwrap();
    assert_eq!((details.settlements.len(), details.items.len()), (1, 2));
}
