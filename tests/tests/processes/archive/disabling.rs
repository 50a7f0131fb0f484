//! Nodes that take a whole snapshot while the archive is being disabled.

use std::fs;

use ticketrail_tests::cluster::{NodeId, secs, until};

use super::Site;

/// Restarts a node as one that has diverged, so that it takes all from a peer.
fn replace_state(site: &Site, id: NodeId) {
    site.cluster.kill(id);
    fs::write(
        site.cluster.data_dir(id).join("snapshots/state-is-wrong"),
        "",
    )
    .unwrap();
    site.cluster.spawn(id);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "the gate runs it"]
async fn a_node_that_has_its_messages_back_keeps_them_through_a_snapshot() {
    let site = Site::filled(3).await;
    site.cluster.kill(3);
    site.cluster.ok(&["archive", "disable"]).await;
    site.status_when(1, "two nodes to be complete", |it| {
        it.complete_node_ids == [1, 2]
    })
    .await;
    let hidden = site.hide_bucket();

    // Node 1 is asked first. It gives all that it has, so node 2 needs no bucket.
    replace_state(&site, 2);
    assert!(!site.status(2).await.is_offloaded);

    // Node 3 lacks messages, so node 1 waits for another source.
    site.cluster.kill(2);
    let applied = site.cluster.view(1).await.unwrap().applied_index;
    site.cluster.spawn(3);
    until("node 3 to catch up", secs(60), async || {
        let own = site.cluster.view(3).await.map(|it| it.applied_index);
        matches!(own, Ok(own) if own >= applied)
            .then_some(())
            .ok_or(own)
    })
    .await;
    replace_state(&site, 1);
    site.cluster.says(1, "is being disabled").await;
    site.cluster.spawn(2);
    assert!(!site.status(1).await.is_offloaded);

    fs::rename(hidden, site.bucket.path()).unwrap();
    until("the archive to end", secs(60), async || {
        let archive = site.cluster.view(1).await.map(|it| it.archive);
        matches!(archive, Ok(None)).then_some(()).ok_or(archive)
    })
    .await;
    site.hide_bucket();
    for id in [1, 2] {
        site.reads_all(id).await;
    }
}
