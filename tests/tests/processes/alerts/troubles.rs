//! What goes wrong, and how it is mended.

use ticketrail_proto::v1::{ExchangeType, PublishItem, SettleKind};
use ticketrail_tests::cluster::consumer::{Consumer, open, receive, settle};
use ticketrail_tests::cluster::producer::{batch, item};
use ticketrail_tests::cluster::{Cluster, NodeId, secs, until, within};

use super::{Watch, streams, tls};
use crate::examples::run;
use crate::observability::certificates::Files;
use crate::observability::http;

/// Bytes of the largest body.
const MIB: usize = 1 << 20;

/// Runs verbs of the command line, one a line.
pub(super) async fn verbs(cluster: &Cluster, lines: &[&str]) {
    for line in lines {
        let words: Vec<&str> = line.split(' ').collect();
        cluster.ok(&words).await;
    }
}

/// Takes away what is left of a trouble, and moves the log on, without which a node tidies nothing up.
pub(super) async fn tidy(cluster: &Cluster) {
    let large = || item("idle", vec![7; MIB - 100]);
    send(cluster, vec![large(), large(), large()]).await;
    verbs(cluster, &["queue purge idle"]).await;
}

/// Publishes through the leader, whatever it answers.
pub(super) async fn send(cluster: &Cluster, items: Vec<PublishItem>) {
    let mut node = cluster.on(cluster.leader().await);
    // Some are refused, which is the trouble.
    let _ = node.publisher.publish(within(secs(10), batch(items))).await;
}

/// A worker that wants none of it.
async fn reject(cluster: &Cluster, queue: &str) {
    send(cluster, vec![item(queue, "rejected")]).await;
    reject_the_next(cluster, queue).await;
}

async fn reject_the_next(cluster: &Cluster, queue: &str) {
    let node = cluster.on(cluster.leader().await);
    let taken = receive(&node, queue, 1).await.unwrap();
    let receipts: Vec<_> = taken.iter().map(|taken| taken.receipt.clone()).collect();
    settle(&node, queue, &receipts, SettleKind::Reject)
        .await
        .unwrap();
}

/// Rejects a message that has a key. Until then it has a deduplication id, too, which every series about ids must show.
async fn hold_a_key(watch: &Watch) {
    let publish = "publish parks x --group-key customer-12 --deduplication-id invoice-7";
    verbs(&watch.cluster, &[publish]).await;
    for (series, value) in [
        ("ticketrail_deduplication_ids", 1.0),
        (
            r#"ticketrail_namespace_deduplication_ids{namespace="default"}"#,
            1.0,
        ),
        (r#"ticketrail_deduplication_ids_max{scope="cluster"}"#, 4e6),
        (
            r#"ticketrail_deduplication_ids_max{scope="namespace"}"#,
            2e6,
        ),
    ] {
        reaches(watch, 1, series, value).await;
    }
    reject_the_next(&watch.cluster, "parks").await;
}

pub(super) async fn create_queues(cluster: &Cluster) {
    verbs(
        cluster,
        &[
            "queue create dead",
            "queue create orders --dead-letter dead",
            "queue create lost --dead-letter nowhere",
            "queue create parks --on-reject park --on-key-failure hold --deduplication until-done",
            "queue create drops --on-reject drop",
            "queue create offers --message-ttl 10ms --max-deliveries 1",
            "queue create full --max-messages 1 --overflow reject-publish",
            "queue create old",
            "queue create held --lease 1h",
            "queue create idle",
        ],
    )
    .await;
    cluster
        .create_exchange("nobody", ExchangeType::Direct)
        .await;
}

pub(super) async fn of_queues(watch: &mut Watch) {
    let cluster = watch.cluster.clone();
    for queue in ["orders", "lost", "parks"] {
        reject(&cluster, queue).await;
    }
    reject(&cluster, "orders").await;
    hold_a_key(watch).await;
    let leader = cluster.leader().await;
    let node = cluster.on(leader);
    // A worker that leaves before the first message.
    drop(Consumer::open(&node, open("old")).await.unwrap());
    let sessions = r#"ticketrail_queue_consumers{namespace="default",queue="old"}"#;
    reaches(watch, leader, sessions, 0.0).await;
    for queue in ["full", "old", "held"] {
        send(&cluster, vec![item(queue, "x")]).await;
    }
    for _ in 0..2 {
        let failed = receive(&node, "held", 1).await.unwrap().remove(0);
        settle(&node, "held", &[failed.receipt], SettleKind::Nack)
            .await
            .unwrap();
    }
    assert_eq!(receive(&node, "held", 1).await.unwrap().len(), 1);
    let job = cluster.redrive("dead", Some("full")).await.id;
    cluster
        .job_when(job, "waits", |job| !job.waits_for_queue.is_empty())
        .await;
    verbs(&cluster, &["queue pause idle", "queue create eleventh"]).await;
    // It is new, and has no counters of its own: its first loss is told by its name all the same.
    reject(&cluster, "eleventh").await;
    let lost =
        r#"ticketrail_queue_recent_losses{namespace="default",queue="eleventh",how="dropped"}"#;
    for id in cluster.ids() {
        reaches(watch, id, lost, 1.0).await;
    }
    // The exchange has no binding.
    verbs(
        &cluster,
        &["schedule create lost --every 1s --exchange nobody"],
    )
    .await;
    let failing = r#"ticketrail_schedules{state="failing"}"#;
    for id in cluster.ids() {
        reaches(watch, id, failing, 1.0).await;
    }
    let fires = [
        "TicketrailDeadLetters",
        "TicketrailGivenUp",
        "TicketrailDeadLettersWait",
        "TicketrailParked",
        "TicketrailKeyHeld",
        "TicketrailDropped",
        "TicketrailExpired",
        "TicketrailQueueFull",
        "TicketrailJobWaits",
        "TicketrailScheduleFails",
        "TicketrailOldMessages",
        "TicketrailWorkersLost",
        "TicketrailMessagesFail",
        "TicketrailWorkerHolds",
        "TicketrailQueuePaused",
        "TicketrailUnroutable",
        "TicketrailQueuesNotShown",
    ];
    streams::begin(&cluster).await;
    let fires = [&fires[..], &streams::OF_GROUPS].concat();
    let unroutable = PublishItem {
        exchange: "nobody".to_owned(),
        mandatory: false,
        ..item("no such key", "x")
    };
    watch
        .trouble(&fires, async || {
            reject(&cluster, "orders").await;
            reject(&cluster, "drops").await;
            send(&cluster, vec![item("offers", "x")]).await;
            send(&cluster, vec![unroutable.clone()]).await;
            send(&cluster, vec![item("full", "one too many")]).await;
            streams::overrun(&cluster).await;
        })
        .await;
    assert!(number(watch, 1, "ticketrail_recent_unroutable").await > 0.0);
    streams::mend(&cluster).await;
    verbs(
        &cluster,
        &[
            &format!("dead cancel {job}"),
            "dead delete dead --yes",
            "dead delete lost --yes",
            "dead delete parks --yes",
            "queue purge full",
            "queue purge old",
            "lease end held --all",
            "queue purge held",
            "queue resume idle",
            "queue delete eleventh",
            "schedule delete lost",
        ],
    )
    .await;
    watch.well().await;
}

pub(super) async fn of_clients(watch: &mut Watch) {
    let cluster = watch.cluster.clone();
    let node = cluster.on(1);
    let mut consumers = Vec::new();
    while let Ok(consumer) = Consumer::open(&node, open("idle")).await {
        consumers.push(consumer);
    }
    assert_eq!(consumers.len(), 5, "as many as it may have");
    let files = std::fs::read_dir(format!("/proc/{}/fd", cluster.pid(2))).unwrap();
    limit_files(&cluster, 2, &(files.count() + 3).to_string());
    verbs(
        &cluster,
        &["namespace quota default --max-queues 1 --max-bytes 1KiB"],
    )
    .await;
    let fires = [
        "TicketrailQuotaNear",
        "TicketrailQuotaFull",
        "TicketrailBoundNear",
        "TicketrailRefusing",
        "TicketrailFilesRunOut",
    ];
    watch
        .trouble(&fires, async || {
            assert!(Consumer::open(&node, open("idle")).await.is_err());
            let large = batch(vec![item("old", vec![7; 2_000])]);
            // It is refused, which is the trouble.
            let _ = node
                .publisher
                .clone()
                .publish(within(secs(10), large))
                .await;
        })
        .await;
    limit_files(&cluster, 2, "20000");
    drop(consumers);
    verbs(
        &cluster,
        &["namespace quota default --max-queues none --max-bytes none"],
    )
    .await;
    watch.well().await;
}

/// The soft limit alone.
fn limit_files(cluster: &Cluster, id: NodeId, most: &str) {
    let mut prlimit = std::process::Command::new("prlimit");
    prlimit.arg(format!("--pid={}", cluster.pid(id)));
    run(prlimit.arg(format!("--nofile={most}:"))).unwrap();
}

pub(super) async fn of_nodes(watch: &mut Watch) {
    let cluster = watch.cluster.clone();
    let away = cluster.follower().await;
    cluster.kill(away);
    let fires = [
        "TicketrailNodeDown",
        "TicketrailPeerSilent",
        "TicketrailReplicaLag",
        "TicketrailReplicaOverdue",
    ];
    let publish = async || send(&cluster, vec![item("idle", "x")]).await;
    let overdue = format!("ticketrail_raft_peer_overdue_entries{{peer=\"{away}\"}}");
    until("entries to be overdue", secs(30), async || {
        publish().await;
        let entries = number(watch, cluster.leader().await, &overdue).await;
        (entries > 0.0).then_some(()).ok_or(entries)
    })
    .await;
    watch.trouble(&fires, publish).await;

    // Its log ends where the leader's does not begin any more, and it has no space for a snapshot.
    let last = number(
        watch,
        cluster.leader().await,
        "ticketrail_raft_last_log_index",
    )
    .await;
    until("the log to be purged", secs(60), async || {
        send(&cluster, vec![item("idle", vec![7; MIB])]).await;
        verbs(&cluster, &["queue purge idle"]).await;
        let leader = cluster.leader().await;
        match number(watch, leader, "ticketrail_raft_purged_index").await {
            purged if purged > last => Ok(()),
            purged => Err(format!("{purged} of {last}")),
        }
    })
    .await;
    cluster.set_fault(away, "snapshots-full", "");
    cluster.spawn(away);
    grows(
        watch,
        away,
        "ticketrail_snapshot_failures_total",
        &["TicketrailSnapshotsFail", "TicketrailNotWell"],
    )
    .await;
    cluster.clear_fault(away, "snapshots-full");
    watch.well().await;

    let left = cluster.leader().await;
    let others: Vec<_> = cluster.ids().into_iter().filter(|id| *id != left).collect();
    others.iter().for_each(|id| cluster.kill(*id));
    reaches(watch, left, "ticketrail_serving", 0.0).await;
    reaches(watch, left, "ticketrail_raft_is_leader", 0.0).await;
    watch
        .trouble(&["TicketrailNoLeader", "TicketrailNotServing"], async || {})
        .await;
    cluster.kill(left);
    watch
        .lasts(10, &["TicketrailClusterDown"], async || {})
        .await;
    // As after a power cut that one machine does not return from.
    for id in &others {
        std::fs::remove_file(cluster.data_dir(*id).join("seal")).unwrap();
        cluster.spawn(*id);
    }
    until("the wait for all voters to end", secs(90), async || {
        let away = number(watch, others[0], "ticketrail_raft_went_on_without").await;
        (away > 0.0).then_some(()).ok_or(away)
    })
    .await;
    watch
        .lasts(10, &["TicketrailWentOnWithoutVoter"], async || {})
        .await;
    cluster.spawn(left);
    watch.well().await;

    let leader_moves = async || {
        // Another one may be quicker: that is a change, too.
        let _ = cluster.ticketrail(&["cluster", "transfer"]).await;
    };
    watch
        .trouble(&["TicketrailLeaderChanges"], leader_moves)
        .await;
    watch.well().await;
}

/// A value of a node; the first of them, where it has several.
pub(super) async fn number(watch: &Watch, id: NodeId, name: &str) -> f64 {
    number_at(&watch.addresses[&id], name).await
}

async fn number_at(address: &str, name: &str) -> f64 {
    let answer = http::get(address, "/metrics").await;
    let text = answer.map(|answer| answer.body).unwrap_or_default();
    let line = text.lines().find(|line| line.starts_with(name));
    let value = line.and_then(|line| line.rsplit_once(' ')?.1.parse().ok());
    value.unwrap_or_default()
}

async fn reaches(watch: &Watch, id: NodeId, name: &str, wanted: f64) {
    until(&format!("{name} {wanted}"), secs(30), async || {
        let found = number(watch, id, name).await;
        if found == wanted { Ok(()) } else { Err(found) }
    })
    .await;
}

/// A trouble that a node counts, each time that it meets it.
async fn grows(watch: &mut Watch, id: NodeId, name: &'static str, fires: &[&'static str]) {
    let address = watch.addresses[&id].clone();
    let cluster = watch.cluster.clone();
    let count = async || {
        let text = http::get(&address, "/metrics").await?.body;
        let line = text.lines().find(|line| line.starts_with(name));
        let value = line.and_then(|line| line.rsplit_once(' ')?.1.parse::<f64>().ok());
        value.ok_or_else(|| format!("no {name}"))
    };
    until(name, secs(60), async || {
        send(&cluster, vec![item("idle", "x")]).await;
        match count().await? {
            value if value > 0.0 => Ok(()),
            value => Err(value.to_string()),
        }
    })
    .await;
    watch
        .trouble(fires, async || {
            let before = count().await.unwrap();
            until(name, secs(60), async || {
                send(&cluster, vec![item("idle", "x")]).await;
                match count().await? {
                    value if value > before => Ok(()),
                    value => Err(value.to_string()),
                }
            })
            .await;
        })
        .await;
}

pub(super) async fn of_clocks_and_disks(watch: &mut Watch) {
    let cluster = watch.cluster.clone();
    cluster.set_fault(1, "wall-clock-offset-ms", 20_000);
    cluster.set_fault(2, "wall-clock-offset-ms", -20_000);
    let leader = cluster.leader().await;
    // It looks at the clocks when it stamps something.
    let publish = async || send(&cluster, vec![item("idle", "x")]).await;
    until("clocks that do not agree", secs(30), async || {
        publish().await;
        match number(watch, leader, "ticketrail_clock_alarm").await {
            1.0 => Ok(()),
            other => Err(other),
        }
    })
    .await;
    watch
        .trouble(&["TicketrailClockAlarm", "TicketrailClockOff"], publish)
        .await;
    for id in [1, 2] {
        cluster.clear_fault(id, "wall-clock-offset-ms");
    }
    watch.well().await;

    // A confirm waits for the quicker of the two followers.
    let leader = cluster.leader().await;
    let followers: Vec<_> = cluster
        .ids()
        .into_iter()
        .filter(|id| *id != leader)
        .collect();
    for id in &followers {
        cluster.set_fault(*id, "fsync-takes-ms", 1_100);
    }
    let publish = async || send(&cluster, vec![item("idle", "x")]).await;
    watch
        .trouble(&["TicketrailSlowSyncs", "TicketrailSlowConfirms"], publish)
        .await;
    for id in &followers {
        cluster.clear_fault(*id, "fsync-takes-ms");
    }
    verbs(&cluster, &["queue purge idle"]).await;
    watch.well().await;
    of_full_disks(watch).await;
    of_bodies(watch).await;
}

async fn of_full_disks(watch: &mut Watch) {
    let cluster = watch.cluster.clone();
    let disk = cluster.disk(3);
    let free = std::cell::Cell::new(disk.free().unwrap() / 2);
    let fires = ["TicketrailDiskFillsSoon", "TicketrailStreamFillsDisk"];
    watch
        .trouble(&fires, async || {
            streams::grow(&cluster).await;
            free.set(free.get() - MIB as u64);
            disk.leave(free.get()).unwrap();
        })
        .await;
    streams::purge(&cluster).await;
    let blocked = "ticketrail_publishes_blocked{bound=\"disk\"}";
    let address = watch.addresses[&1].clone();
    // Again and again, since the node makes space by itself: it removes old snapshot files, and uses segments again.
    let fill = async || {
        until("a full disk to refuse publishes", secs(60), async || {
            // What the log has put by is space, too, until it is used.
            disk.leave(20 << 20).unwrap();
            let large = || item("idle", vec![7; MIB - 100]);
            send(&cluster, vec![large(), large(), large()]).await;
            let found = number_at(&address, blocked).await;
            if found == 1.0 { Ok(()) } else { Err(found) }
        })
        .await;
    };
    fill().await;
    let fires = [
        "TicketrailDiskLow",
        "TicketrailDiskFull",
        "TicketrailPublishesBlocked",
    ];
    watch.trouble(&fires, fill).await;
    disk.relieve().unwrap();
    reaches(watch, 1, blocked, 0.0).await;
    watch
        .lasts(10, &["TicketrailDiskWasFull"], async || {})
        .await;
    watch.well().await;
}

/// Bodies die faster than compaction frees them.
async fn of_bodies(watch: &mut Watch) {
    let cluster = watch.cluster.clone();
    let address = watch.addresses[&cluster.follower().await].clone();
    let bytes = async |name| number_at(&address, name).await;
    // Again and again, since compaction catches up at each checkpoint.
    let outrun = async || {
        until("more bodies than there may be", secs(120), async || {
            let live = bytes("ticketrail_log_folder_bytes{use=\"live_bodies\"}").await;
            let dead = bytes("ticketrail_log_folder_bytes{use=\"dead_bodies\"}").await;
            let most = bytes("ticketrail_bodies_bytes_max").await;
            if live + dead > 1.3 * most {
                return Ok(());
            }
            // Files of the log that hold little else than what is gone.
            send(&cluster, vec![item("old", "kept")]).await;
            for _ in 0..8 {
                let gone = || item("idle", vec![7; MIB - 100]);
                send(&cluster, vec![gone(), gone(), gone()]).await;
            }
            verbs(&cluster, &["queue purge idle"]).await;
            Err((live, dead, most))
        })
        .await;
    };
    watch
        .trouble(&["TicketrailBodiesNotCompacted"], outrun)
        .await;
    verbs(&cluster, &["queue purge old"]).await;
    watch.well().await;
}

pub(super) async fn of_states(watch: &mut Watch) {
    let cluster = watch.cluster.clone();
    let differs = cluster.follower().await;
    diverges(watch, differs).await;
    until("it to find itself out", secs(60), async || {
        send(&cluster, vec![item("idle", "x")]).await;
        cluster.has_ended(differs).ok_or("it runs")
    })
    .await;
    cluster.restart(differs).await;
    // A jump that is over after a quarter of an hour.
    watch
        .lasts(
            10,
            &["TicketrailDiverged", "TicketrailStateReplaced"],
            async || {},
        )
        .await;
    watch.well().await;

    // Of two voters, neither is the majority.
    let leader = cluster.leader().await;
    let others: Vec<_> = cluster
        .ids()
        .into_iter()
        .filter(|id| *id != leader)
        .collect();
    cluster
        .ok(&["cluster", "demote", &others[0].to_string()])
        .await;
    diverges(watch, others[1]).await;
    let leader = cluster.leader().await;
    grows(
        watch,
        leader,
        "ticketrail_digests_undecided_total",
        &["TicketrailDigestsUndecided"],
    )
    .await;
    cluster
        .ok(&["cluster", "promote", &others[0].to_string(), "--wait"])
        .await;
    until("one to find itself out", secs(60), async || {
        send(&cluster, vec![item("idle", "x")]).await;
        let ended = cluster
            .ids()
            .into_iter()
            .find(|id| cluster.has_ended(*id).is_some());
        ended.ok_or("all run")
    })
    .await;
    for id in cluster.ids() {
        if cluster.has_ended(id).is_some() {
            cluster.restart(id).await;
        }
    }
    verbs(&cluster, &["queue purge idle"]).await;
    watch.well().await;
}

/// Starts a node again that applies an entry otherwise which comes soon.
async fn diverges(watch: &Watch, id: NodeId) {
    let cluster = &watch.cluster;
    let applied = cluster
        .view(cluster.leader().await)
        .await
        .unwrap()
        .applied_index;
    cluster.kill(id);
    cluster.set_fault(id, "diverges-at", applied + 50);
    cluster.restart(id).await;
}

pub(super) async fn of_backups_and_certificates(watch: &mut Watch) {
    let cluster = watch.cluster.clone();
    let folder = tempfile::tempdir().unwrap();
    let backup = async |name: &str| {
        let to = folder.path().join(name);
        cluster.ok(&["backup", "--to", to.to_str().unwrap()]).await;
    };
    let trouble = tls::Trouble::begin(watch).await;
    backup("first").await;
    let fires = [&["TicketrailBackupOld"][..], &tls::ALERTS].concat();
    let call = async || trouble.call_the_peer_port(&cluster).await;
    watch.lasts(37 * 60, &fires, call).await;
    let healthy = Files::healthy();
    trouble.mend(&cluster, &healthy).await;
    backup("second").await;
    watch.well().await;
}

/// The share of the archive is no longer mounted.
pub(super) async fn of_the_archive(watch: &mut Watch) {
    let (cluster, folder) = (watch.cluster.clone(), tempfile::tempdir().unwrap());
    let bucket = folder.path().join("bucket");
    std::fs::create_dir(&bucket).unwrap();
    let url = format!("file://{}", bucket.display());
    let often = ["--restore-point-every=1s", "--keep-restore-points=1m"];
    cluster
        .ok(&[&["archive", "enable", &url], &often[..]].concat())
        .await;
    std::fs::rename(&bucket, folder.path().join("hidden")).unwrap();
    let fires = ["TicketrailArchiveFailing", "TicketrailRestorePointOld"];
    watch.trouble(&fires, async || {}).await;
    cluster.ok(&["archive", "disable", "--wait"]).await;
    watch.well().await;
}
