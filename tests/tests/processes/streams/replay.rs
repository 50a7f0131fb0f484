//! Three groups at three speeds, and a replay of one, while leaders and followers are killed.

use ticketrail_tests::cluster::checks::{agreed, conserved};
use ticketrail_tests::cluster::streams::EARLIEST;
use ticketrail_tests::cluster::{Cluster, millis};

use super::users::{Readers, STREAM, Writer, assert_whole};
use crate::leader_kills;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_group_gets_every_message_at_its_own_pace_and_again_after_a_seek() {
    let cluster = Cluster::start().await;
    cluster.has_newest_version().await;
    cluster.queue(STREAM).stream().create().await;
    let fast = Readers::create(&cluster, "fast", millis(0)).await;
    let replaying = Readers::create(&cluster, "replaying", millis(20)).await;
    let slow = Readers::create(&cluster, "slow", millis(500)).await;
    let mut writer = Writer::open(&cluster).await;
    for _ in 0..5 {
        writer.write(100, 64).await;
    }

    let reading = async {
        tokio::join!(
            fast.consume(1, 200),
            fast.consume(2, 200),
            replaying.consume(3, 100),
            replaying.poll(1, 50),
            slow.poll(2, 5),
        )
    };
    let story = async {
        let troubles = kills_and_a_replay(&cluster, &replaying, [&fast, &replaying, &slow]);
        let replayed = writer.write_beside(troubles).await;
        let end = writer.end();
        fast.finish(end, 0).await;
        let behind = cluster.group(STREAM, slow.group).await;
        assert!(behind.lag > 0, "the slow group kept up: {behind:?}");
        assert!(behind.lag_time.is_some_and(|time| time.seconds > 0));
        // Its consumer takes too few at once to catch up soon.
        tokio::select! {
            () = slow.consume(3, 1_000) => unreachable!("it reads for ever"),
            () = slow.finish(end, 0) => {}
        }
        replaying.finish(end, replayed).await;
        println!("{end} messages, {replayed} of them replayed");
    };
    tokio::select! {
        _ = reading => unreachable!("they read for ever"),
        () = story => {}
    }

    // No acknowledgement has removed anything.
    let stats = cluster.stats(STREAM).await;
    assert_eq!((stats.published, stats.kept), (writer.end(), writer.end()));
    conserved(STREAM, &stats);
    for node in cluster.ids() {
        assert_whole(&cluster, node, writer.end()).await;
    }
    agreed(&cluster).await;
}

/// Returns how many messages the seek gave to its group again.
async fn kills_and_a_replay(
    cluster: &Cluster,
    replaying: &Readers<'_>,
    all: [&Readers<'_>; 3],
) -> u64 {
    let mut replayed = 0;
    for round in 0..leader_kills().max(2) {
        for readers in all {
            readers.advances().await;
        }
        if round == 1 {
            replayed = replay(cluster, replaying).await;
        }
        let leader = cluster.kill_leader().await;
        cluster.restart(leader).await;
        if round < 2 {
            let follower = cluster.follower().await;
            cluster.kill(follower);
            all[0].advances().await;
            cluster.restart(follower).await;
        }
    }
    replayed
}

async fn replay(cluster: &Cluster, readers: &Readers<'_>) -> u64 {
    let what = "messages to be done with";
    let group = cluster.group_when(STREAM, readers.group, what, |group| {
        group.oldest_pending_offset >= 500
    });
    let done = group.await.oldest_pending_offset;
    // Only the seek can bring these again.
    readers.got.borrow_mut().retain(|offset| *offset >= done);
    let sought = cluster.seek(STREAM, readers.group, EARLIEST).await.unwrap();
    assert_eq!((sought.offset, sought.skipped), (0, 0));
    assert!(sought.previous_offset >= done, "{sought:?}");
    assert!(sought.replayed >= sought.previous_offset, "{sought:?}");
    sought.replayed
}
