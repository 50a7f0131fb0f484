//! A node that has as many connections as it may: clients of gRPC's C core go to another one, and do not come back at once again and again.

use futures::future::join_all;
use ticketrail_tests::cluster::checks::agreed;
use ticketrail_tests::cluster::{Cluster, secs, until};
use tokio::process::Command;
use tokio::time::timeout;
use tonic::transport::Endpoint;

use super::Watched;
use crate::examples::{addresses, prepared};
use crate::python;

const CONNECTIONS: usize = 20;
const REFUSED: &str = "ticketrail_connections_refused_total{listener=\"clients\"}";
/// Enough to meet each node, were they in turn.
const PROGRAM: &str = r#"
import ticketrail as tr
cluster = tr.Cluster()
for number in range(200):
    cluster.publish("orders", b"%d" % number)
"#;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python"]
async fn python_goes_to_another_node_where_one_is_full() {
    let python = prepared("a client in python", python::prepare).await;
    let limit = format!("limits.connections_max = {CONNECTIONS}");
    let watched = Watched::start_with(Cluster::builder().config(&limit)).await;
    let cluster = &watched.cluster;
    cluster.queue("orders").create().await;
    let node = format!("http://{}", cluster.address(1));
    // One more than get in.
    let held = (0..=CONNECTIONS).map(|_| Endpoint::from_shared(node.clone()).unwrap());
    let held = join_all(held.map(async |node| node.connect().await)).await;
    let before = until("node 1 is full", secs(20), async || {
        match watched.value(1, REFUSED).await {
            Ok(refused) if refused > 0.0 => Ok(refused),
            other => Err(other),
        }
    })
    .await;

    let program = Command::new(python)
        .args(["-c", PROGRAM])
        .env("TICKETRAIL_NODES", addresses(cluster, 1))
        .kill_on_drop(true)
        .output();
    let output = timeout(secs(30), program).await.expect("it ends").unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    assert_eq!(cluster.stats("orders").await.published, 200);
    let refused = watched.value(1, REFUSED).await.unwrap() - before;
    println!("node 1 refused {refused} connections of one client");
    assert!(refused <= 20.0, "{refused}");
    drop(held);
    agreed(cluster).await;
}
