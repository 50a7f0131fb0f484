//! All nodes are off between a transaction and its repetition, for longer than a request id is remembered.

use std::time::Duration;

use ticketrail_proto::v1::{Properties, PublishItem, TransactRequest};
use ticketrail_tests::cluster::checks::agreed;
use ticketrail_tests::cluster::producer::{batch, item, publish};
use ticketrail_tests::cluster::users::{clients, take};
use ticketrail_tests::cluster::{Cluster, Program, secs};
use tokio::time::sleep;
use tonic::Code;

use super::{transact, transaction};
use crate::number;

const OUTAGE: Duration = secs(360);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_transaction_is_known_again_after_all_nodes_were_off_for_six_minutes() {
    let cluster = Cluster::builder().program(Program::Faulty).start().await;
    cluster.has_newest_version().await;
    cluster.queue("orders").lease(secs(600)).create().await;
    cluster.queue("invoices").create().await;
    cluster.queue("events").stream().create().await;
    let nodes = clients(&cluster, 1);
    let order = transaction(&[], vec![item("orders", "order 7")]);
    transact(&nodes, &order).await.unwrap();
    let input = take(&nodes, "orders", 1, "the order".to_owned()).await;
    let request = transaction(&input, vec![invoice(), item("events", "billed 7")]);
    let first = transact(&nodes, &request).await.unwrap();

    // What the test does not wait, the wall clocks of all nodes skip.
    cluster.kill_all();
    let waited = secs(number("TICKETRAIL_OFF_SECONDS", 0) as u64);
    sleep(waited).await;
    for id in cluster.ids() {
        let skipped = OUTAGE.saturating_sub(waited);
        cluster.set_fault(id, "wall-clock-offset-ms", skipped.as_millis());
        cluster.spawn(id);
    }
    // The cluster's clock passes the outage before the repetition comes.
    let clock = transaction(&[], vec![item("orders", "order 8")]);
    transact(&nodes, &clock).await.unwrap();
    let later = take(&nodes, "orders", 1, "the next order".to_owned()).await;
    let seconds = [&input[0], &later[0]].map(|order| order.published_at.unwrap().seconds);
    let passed = seconds[1].abs_diff(seconds[0]);
    assert!(passed >= OUTAGE.as_secs() - 1, "only {passed} s");

    for id in cluster.ids() {
        let again = transact(&clients(&cluster, id), &request).await.unwrap();
        assert!(again.duplicate, "{again:?}");
        let ids = [&first, &again].map(|answer| {
            let results = answer.results.iter();
            results.map(|one| one.message_id).collect::<Vec<_>>()
        });
        assert_eq!(ids[0], ids[1]);
    }
    let renamed = TransactRequest {
        request_id: "another".to_owned(),
        ..request
    };
    let refused = transact(&nodes, &renamed).await.unwrap_err();
    assert!(
        refused.is(Code::Aborted, "TRANSACTION_REFUSED"),
        "{refused}"
    );
    assert_eq!(refused.metadata["settlements"], "0:ALREADY_SETTLED");
    // The window of a deduplication id has stood still, too.
    let answer = publish(&nodes, &batch(vec![invoice()])).await;
    let result = &answer.results[0];
    assert!(result.duplicate, "{result:?}");
    assert_eq!(result.message_id, first.results[0].message_id);

    assert_eq!(cluster.stats("orders").await.acknowledged, 1);
    for output in ["invoices", "events"] {
        assert_eq!(cluster.stats(output).await.published, 1, "{output}");
    }
    agreed(&cluster).await;
}

fn invoice() -> PublishItem {
    let mut item = item("invoices", "invoice 7");
    item.message.as_mut().unwrap().properties = Some(Properties {
        deduplication_id: "invoice-7".to_owned(),
        ..Properties::default()
    });
    item
}
