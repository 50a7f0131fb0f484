//! A namespace at its quota.

use ticketrail_tests::cluster::{secs, until};

use super::Watched;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_refusal_and_the_metrics_name_the_quota() {
    let watched = Watched::start().await;
    let cluster = &watched.cluster;
    cluster.queue("orders").create().await;
    cluster
        .ok(&["namespace", "quota", "default", "--max-bytes", "1KiB"])
        .await;
    cluster.ok(&["publish", "orders", &"x".repeat(900)]).await;
    for (bytes, words) in [(900, "in one transaction"), (2_000, "too small")] {
        let publish = ["publish", "orders", &"x".repeat(bytes), "--timeout", "1s"];
        let said = until(words, secs(30), async || {
            let said = String::from_utf8(cluster.ticketrail(&publish).await.stderr).unwrap();
            if said.contains(words) {
                Ok(said)
            } else {
                Err(said)
            }
        })
        .await;
        assert!(said.contains("namespace quota default"), "{said}");
        assert!(
            !said.contains("the queue") && !said.contains("queue update"),
            "{said}"
        );
    }
    let series = |name| {
        format!("ticketrail_namespace_quota_{name}{{namespace=\"default\",quota=\"max_bytes\"}}")
    };
    let mut refused = 0.0;
    for id in cluster.ids() {
        watched.reaches(id, &series("max"), 1024.0).await;
        watched.reaches_at_least(id, &series("used"), 900.0).await;
        let refusals = "ticketrail_quota_refusals_total{namespace=\"default\"}";
        refused += watched.value(id, refusals).await.unwrap_or_default();
    }
    assert!(refused >= 2.0, "{refused}");
}
