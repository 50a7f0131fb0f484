//! A node that has most of a stream was away for longer than the log goes back. It fetches only what it missed.

use ticketrail_tests::cluster::checks::agreed;
use ticketrail_tests::cluster::producer::{batch, item};
use ticketrail_tests::cluster::{Cluster, FileSystem, NodeId, secs, until, within};
use tonic::Code;

use super::users::{STREAM, Writer, assert_whole};

const BODY_BYTES: usize = 16 << 10;
const MESSAGES_PER_MIB: u64 = (1 << 20) / BODY_BYTES as u64;
const KEEP_LITTLE: &str = "[snapshots]\nevery_bytes = 1048576\nlog_bytes_kept = 1048576\n";
const ORDERS: &str = "orders";
const INSTALLED: &str = "a snapshot was installed";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_returning_node_fetches_only_what_it_missed() {
    let cluster = Cluster::builder().config(KEEP_LITTLE).start().await;
    let (away, end) = leave_behind(&cluster, 46, 8).await;
    cluster.spawn(away);
    returns(&cluster, away, end, 40).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root, to mount a file system"]
async fn a_large_node_returns_to_a_disk_that_has_no_room_for_a_second_copy() {
    const DISK_BYTES: u64 = 2 << 30;
    const FLOOR_BYTES: u64 = 128 << 20;
    let floor = format!("[limits]\ndisk_free_bytes_min = {FLOOR_BYTES}\n");
    let builder = Cluster::builder().small_disks(DISK_BYTES, FileSystem::Ext4);
    let cluster = builder.config(KEEP_LITTLE).config(&floor).start().await;
    let (away, end) = leave_behind(&cluster, 1_024, 100).await;

    // What it missed would take its disk below the floor.
    cluster.disk(away).leave(FLOOR_BYTES + (80 << 20)).unwrap();
    cluster.spawn(away);
    publish_until(&cluster, "the missing space to be shown", async || {
        let status = cluster.ticketrail(&["cluster", "status"]).await;
        let said = String::from_utf8_lossy(&status.stdout);
        let said = said.split_whitespace().collect::<Vec<_>>().join(" ");
        let needs = format!("node {away} is not well: it needs ");
        said.contains(&needs) && said.contains("MiB more free disk space")
    })
    .await;
    assert!(!cluster.log_text(away).contains(INSTALLED));

    // 70 % full.
    cluster.disk(away).leave(DISK_BYTES / 100 * 28).unwrap();
    returns(&cluster, away, end, 150).await;
}

/// Kills a follower that has `has_mib` of the stream, and writes on until the others have purged what it needs. Returns the
/// follower and the end of the stream.
async fn leave_behind(cluster: &Cluster, has_mib: u64, misses_mib: u64) -> (NodeId, u64) {
    cluster.has_newest_version().await;
    cluster.queue(STREAM).stream().create().await;
    cluster.queue(ORDERS).create().await;
    let mut writer = Writer::open(cluster).await;
    for _ in 0..has_mib {
        writer.write(MESSAGES_PER_MIB, BODY_BYTES).await;
    }
    agreed(cluster).await;
    let away = cluster.follower().await;
    let disk = cluster.view(away).await.unwrap().disk.unwrap();
    let its_segments = disk.log_bytes + disk.live_body_bytes + disk.dead_body_bytes;
    cluster.kill(away);
    for _ in 0..misses_mib {
        writer.write(MESSAGES_PER_MIB, BODY_BYTES).await;
    }
    until("the log to be purged", secs(120), async || {
        // The log is purged up to the older of two snapshot files, and each needs new entries.
        writer.write(1, BODY_BYTES / 2).await;
        for id in cluster.running() {
            let disk = cluster.view(id).await.ok().and_then(|view| view.disk);
            let purged = disk.map_or(0, |disk| disk.live_body_bytes + disk.dead_body_bytes);
            if purged < its_segments {
                return Err((id, purged, its_segments));
            }
        }
        Ok(())
    })
    .await;
    (away, writer.end())
}

/// The node installs a snapshot of less than `fetched_mib_max`, and serves the whole stream, also after a kill.
async fn returns(cluster: &Cluster, node: NodeId, end: u64, fetched_mib_max: u64) {
    let has_installed = async || cluster.log_text(node).contains(INSTALLED);
    publish_until(cluster, "an installed snapshot", has_installed).await;
    agreed(cluster).await;
    let log = cluster.log_text(node);
    let number = |after: &str| {
        let mut numbers = after.split(|letter: char| !letter.is_ascii_digit());
        let digits = numbers.find(|digits| !digits.is_empty());
        digits.unwrap().parse::<u64>().unwrap()
    };
    let fetched: u64 = log.split("fetched_bytes").skip(1).map(number).sum();
    println!("node {node} fetched {} MiB", fetched >> 20);
    assert!((1..fetched_mib_max).contains(&(fetched >> 20)), "{log}");
    assert_whole(cluster, node, end).await;
    cluster.kill(node);
    cluster.restart(node).await;
    assert_whole(cluster, node, end).await;
}

/// Publishes until something has happened. No publish may be refused for a shortage meanwhile.
async fn publish_until(cluster: &Cluster, what: &str, has_happened: impl AsyncFn() -> bool) {
    let mut leader = cluster.on(cluster.leader().await);
    until(what, secs(120), async || {
        let request = within(secs(5), batch(vec![item(ORDERS, "an order")]));
        if let Err(status) = leader.publisher.publish(request).await {
            assert_ne!(status.code(), Code::ResourceExhausted, "{status}");
        }
        has_happened().await.then_some(()).ok_or("it has not")
    })
    .await;
}
