//! A node joins a cluster whose stream goes back further than its log, while the stream is written and read.

use std::time::Instant;

use ticketrail_tests::cluster::checks::agreed;
use ticketrail_tests::cluster::members::Entrance;
use ticketrail_tests::cluster::streams::offset;
use ticketrail_tests::cluster::{Cluster, millis, secs, until};

use super::users::{Readers, STREAM, Writer, assert_whole, receive};
use crate::number;

/// A segment of the log has 64 MiB: the next one has to begin before the last can go.
const STREAM_MIB: usize = 72;
const BODY_BYTES: usize = 16 << 10;
const MESSAGES_PER_MIB: u64 = (1 << 20) / BODY_BYTES as u64;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_joins_beside_a_large_stream_and_steady_traffic() {
    let keep_little = "[snapshots]\nevery_bytes = 4194304\nlog_bytes_kept = 1048576\n";
    let mut cluster = Cluster::builder()
        .default_segments()
        .config(keep_little)
        .start()
        .await;
    cluster.has_newest_version().await;
    cluster.queue(STREAM).stream().create().await;
    let mut writer = Writer::open(&cluster).await;
    let mib = number("TICKETRAIL_STREAM_MIB", STREAM_MIB);
    let began = Instant::now();
    while writer.end() < mib as u64 * MESSAGES_PER_MIB || !is_log_purged(&cluster).await {
        assert!(began.elapsed() < secs(600 + mib as u64), "it is not purged");
        writer.write(MESSAGES_PER_MIB, BODY_BYTES).await;
    }
    cluster.create_group(STREAM, "idle", offset(7)).await;
    cluster.prepare_node(4, Entrance::Join);
    let readers = Readers::create(&cluster, "busy", millis(0)).await;

    let joining = async {
        readers.advances().await;
        let began = Instant::now();
        cluster.spawn(4);
        until("node 4 to vote", secs(120 + mib as u64 / 5), async || {
            let members = cluster.members().await;
            (members.get(&4) == Some(&true))
                .then_some(())
                .ok_or(members)
        })
        .await;
        cluster.serves(4).await;
        println!("beside {mib} MiB it joined in {:.1?}", began.elapsed());
    };
    let story = async {
        writer.write_beside(joining).await;
        readers.finish(writer.end(), 0).await;
    };
    tokio::select! {
        () = readers.consume(1, 200) => unreachable!("it reads for ever"),
        () = story => {}
    }

    assert!(cluster.log_text(4).contains("a snapshot was installed"));
    assert_whole(&cluster, 4, writer.end()).await;
    let idle = cluster.group(STREAM, "idle").await;
    assert_eq!((idle.next_offset, idle.lag), (7, writer.end() - 7));
    agreed(&cluster).await;
    let first = receive(&cluster.on(4), "idle", 1).await.unwrap();
    assert_eq!(first[0].offset, 7);
}

/// On all nodes a segment is kept only for its messages, so a new node needs a snapshot.
async fn is_log_purged(cluster: &Cluster) -> bool {
    for id in cluster.ids() {
        let disk = cluster.view(id).await.ok().and_then(|view| view.disk);
        if disk.is_none_or(|disk| disk.live_body_bytes == 0) {
            return false;
        }
    }
    true
}
