//! Today's command line on nodes of release 0.2.0, which overlook offsets and have no field for the time.

use serde_json::Value;
use ticketrail_tests::cluster::Cluster;

pub(crate) async fn no_old_node_takes_two_for_one(cluster: &Cluster) {
    let ok = async |line: &str| cluster.ok(&line.split(' ').collect::<Vec<_>>()).await;
    ok("queue create copies").await;
    ok("exchange create copied --type fanout").await;
    for queue in ["one", "other"] {
        ok(&format!("queue create {queue} --dead-letter copies")).await;
        ok(&format!("binding create copied {queue}")).await;
    }
    ok("publish --exchange copied paid x").await;
    for queue in ["one", "other"] {
        cluster
            .ok(&["consume", queue, "--count", "1", "--exec", "exit 65"])
            .await;
    }
    for line in [
        "dead delete copies --offset 1 --yes",
        "dead edit copies --offset 1 --body y",
    ] {
        let output = cluster
            .ticketrail(&line.split(' ').collect::<Vec<_>>())
            .await;
        let told = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && told.contains("`offsets` must wait"),
            "{told}"
        );
    }
    // Where the rest of the filter means the same letter, it goes.
    ok("dead delete copies --offset 1 --from other --newer-than 1h --yes").await;
    let left: Value = serde_json::from_str(&ok("--output json dead list copies").await).unwrap();
    assert_eq!(left["source_queue"], "one");
    ok("dead edit copies --offset 0 --body y").await;
}
