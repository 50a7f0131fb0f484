//! The archive, in a folder: streams leave the disks and are read back, and a cluster is restored from the bucket alone.

mod disabling;

use std::fs;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use tempfile::TempDir;
use ticketrail_proto::v1::{ArchiveStatus, BackupRequest, PeekedMessage, ReceiveRequest};
use ticketrail_tests::cluster::checks::agreed;
use ticketrail_tests::cluster::consumer::{body, receive};
use ticketrail_tests::cluster::members::Entrance;
use ticketrail_tests::cluster::producer::{item, publish};
use ticketrail_tests::cluster::program::profile_folder;
use ticketrail_tests::cluster::streams::offset;
use ticketrail_tests::cluster::{Cluster, NodeId, Producer, secs, until};

const KEEP_LITTLE: &str = "[snapshots]\nevery_bytes = 1048576\nlog_bytes_kept = 1048576\n";
const BODY_BYTES: usize = 2_000;
/// Each has 99 messages for `events` and one for `rare`.
const BATCHES: usize = 200;
const STREAM_BYTES: u64 = (BATCHES * 100 * BODY_BYTES) as u64;
const JOBS: usize = 3;
/// An offset of `events` whose segment has no job, and is not the last one.
const MIDDLE: u64 = 10_000;

struct Site {
    cluster: Cluster,
    bucket: TempDir,
}

fn content(stream: &str, number: usize) -> Bytes {
    format!("{stream} {number:07} ")
        .into_bytes()
        .into_iter()
        .cycle()
        .take(BODY_BYTES)
        .collect()
}

/// All files below a folder.
fn files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries
        .flat_map(|it| {
            if it.path().is_dir() {
                files(&it.path())
            } else {
                vec![it.path()]
            }
        })
        .collect()
}

fn bytes_in(folder: &Path) -> u64 {
    files(folder)
        .iter()
        .filter_map(|file| Some(file.metadata().ok()?.len()))
        .sum()
}

impl Site {
    async fn empty(nodes: NodeId) -> Self {
        let cluster = Cluster::builder()
            .nodes(nodes)
            .config(KEEP_LITTLE)
            .start()
            .await;
        cluster.has_newest_version().await;
        let bucket = TempDir::new_in(profile_folder()).unwrap();
        Self { cluster, bucket }
    }

    /// Two streams whose messages share their publishes, and a few jobs. All nodes have dropped the start of the streams.
    async fn filled(nodes: NodeId) -> Self {
        let site = Self::empty(nodes).await;
        let cluster = &site.cluster;
        cluster.queue("events").stream().create().await;
        cluster.queue("rare").stream().create().await;
        cluster.queue("jobs").create().await;
        let mut producer = Producer::open(cluster, "filler").await;
        let jobs = (0..JOBS).map(|number| item("jobs", content("jobs", number)));
        publish(&[cluster.on(1)], &producer.batch(jobs.collect())).await;
        for batch in 0..BATCHES {
            let mut items =
                Vec::from_iter((0..99).map(|k| item("events", content("events", batch * 99 + k))));
            items.insert(batch % 99, item("rare", content("rare", batch)));
            publish(&[cluster.on(1)], &producer.batch(items)).await;
        }
        let url = site.url();
        let often = [
            "--restore-point-every=1s",
            "--keep-restore-points=1h",
            "--delete-after=1s",
        ];
        cluster
            .ok(&[
                &["archive", "enable", &url, "--keep-local=1MiB"],
                &often[..],
            ]
            .concat())
            .await;
        for id in cluster.ids() {
            until("the streams to leave the disk", secs(90), async || {
                // The log is purged up to the last snapshot file but one, and the start of a backup writes one.
                if let Ok(mut backup) = cluster.on(id).cluster.backup(BackupRequest {}).await {
                    let _ = backup.get_mut().message().await;
                }
                site.next_point().await;
                let status = site.status(id).await;
                status.is_offloaded.then_some(()).ok_or(status)
            })
            .await;
        }
        site
    }

    fn url(&self) -> String {
        format!("file://{}", self.bucket.path().display())
    }

    async fn status_when(
        &self,
        id: NodeId,
        what: &str,
        is_so: impl Fn(&ArchiveStatus) -> bool,
    ) -> ArchiveStatus {
        until(what, secs(90), async || {
            let status = self
                .cluster
                .view(id)
                .await
                .ok()
                .and_then(|view| view.archive);
            status.clone().filter(&is_so).ok_or(status)
        })
        .await
    }

    async fn status(&self, id: NodeId) -> ArchiveStatus {
        self.status_when(id, "a status", |_| true).await
    }

    /// Waits for a restore point with all that is confirmed now.
    async fn next_point(&self) -> ArchiveStatus {
        let now = self.cluster.view(1).await.unwrap().time_now.unwrap();
        let is_later = |it: &ArchiveStatus| {
            it.newest_restore_point
                .is_some_and(|at| at.seconds > now.seconds)
        };
        self.status_when(1, "a restore point", is_later).await
    }

    async fn reads(&self, id: NodeId, stream: &str, count: usize) {
        let mut number = 0;
        let check = |one: PeekedMessage| {
            assert!(
                one.message.unwrap().body == content(stream, number),
                "message {number} of `{stream}`"
            );
            number += 1;
        };
        self.cluster.read_stream(id, stream, check).await;
        assert_eq!(number, count, "{stream}");
    }

    async fn reads_all(&self, id: NodeId) {
        self.reads(id, "rare", BATCHES).await;
        self.reads(id, "events", BATCHES * 99).await;
    }

    /// Empties the caches of all nodes.
    async fn restart(&self) {
        self.cluster.kill_all();
        self.cluster
            .ids()
            .into_iter()
            .for_each(|id| self.cluster.spawn(id));
        agreed(&self.cluster).await;
    }

    /// Takes the bucket away, as if its share were not mounted. Returns where it is.
    fn hide_bucket(&self) -> PathBuf {
        let hidden = self.cluster.folder().join("hidden");
        fs::rename(self.bucket.path(), &hidden).unwrap();
        hidden
    }

    fn packs(&self, folder: &str) -> Vec<PathBuf> {
        let mut packs = files(&self.bucket.path().join(folder).join("packs"));
        packs.sort_by_key(|pack| pack.metadata().map_or(0, |it| it.len()));
        packs
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "the gate runs it"]
async fn streams_leave_the_disks_and_come_back_when_the_archive_is_disabled() {
    let mut site = Site::filled(3).await;
    until("the disks to shrink", secs(60), async || {
        let disk = site.cluster.view(2).await.unwrap().disk.unwrap_or_default();
        // The jobs keep two segments, which are too little for a compaction.
        let kept = disk.live_body_bytes + disk.dead_body_bytes;
        (kept < STREAM_BYTES / 2).then_some(()).ok_or(disk)
    })
    .await;

    // A new node fetches little, and a stream with 1 % of the traffic downloads little more than itself.
    site.cluster.prepare_node(4, Entrance::Join);
    site.cluster.spawn(4);
    site.cluster.voters_are(&[1, 2, 3, 4]).await;
    let disk = site.cluster.view(4).await.unwrap().disk.unwrap_or_default();
    assert!(
        disk.live_body_bytes + disk.dead_body_bytes < STREAM_BYTES / 2,
        "{disk:?}"
    );
    let before = site.status(4).await.bytes_read;
    site.reads(4, "rare", BATCHES).await;
    let downloaded = site.status(4).await.bytes_read - before;
    assert!(
        (1..3 * STREAM_BYTES / 100).contains(&downloaded),
        "{downloaded}"
    );
    site.reads_all(4).await;
    let found = site
        .cluster
        .ok(&["message", "search", "rare 0000007", "--queue=rare"])
        .await;
    assert!(found.contains("rare 0000007"), "{found}");

    // Without the bucket, nodes start, jobs and publishes go on, and a group uses up no delivery.
    site.cluster
        .create_group("events", "replay", offset(MIDDLE))
        .await;
    let hidden = site.hide_bucket();
    site.restart().await;
    let jobs = receive(&site.cluster.on(4), "jobs", 10).await.unwrap();
    assert_eq!(
        Vec::from_iter(jobs.iter().map(body)),
        Vec::from_iter((0..JOBS).map(|it| content("jobs", it)))
    );
    site.cluster.ok(&["publish", "jobs", "one more"]).await;
    let take = async || {
        let request = ReceiveRequest {
            queue: "events".to_owned(),
            group: "replay".to_owned(),
            ..ReceiveRequest::default()
        };
        site.cluster.on(4).consumer.receive(request).await
    };
    for _ in 0..3 {
        let refusal = take().await.unwrap_err();
        assert!(refusal.message().contains("in the archive"), "{refusal:?}");
    }
    let failing = until("the status to fail", secs(30), async || {
        let output = site.cluster.ticketrail(&["archive", "status"]).await;
        let said = String::from_utf8_lossy(&output.stdout).into_owned();
        if said.contains("upload fails since") {
            Ok((output.status.code(), said))
        } else {
            Err(said)
        }
    })
    .await;
    assert!(
        failing.0 == Some(3) && failing.1.contains("mount the share"),
        "{failing:?}"
    );
    fs::rename(hidden, site.bucket.path()).unwrap();
    let taken = take().await.unwrap().into_inner().deliveries.remove(0);
    assert_eq!((taken.offset, taken.delivery_count), (MIDDLE, 1));

    assert!(
        site.cluster
            .ok(&["archive", "disable", "--wait"])
            .await
            .contains("the archive is off")
    );
    site.hide_bucket();
    site.restart().await;
    for id in [1, 4] {
        site.reads_all(id).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "the gate runs it"]
async fn a_cluster_is_restored_from_the_bucket_alone_and_takes_over_its_packs() {
    let mut site = Site::filled(1).await;
    let (url, backup) = (site.url(), site.cluster.folder().join("backup"));
    site.cluster
        .ok(&["backup", "--to", backup.to_str().unwrap()])
        .await;
    let earlier = site.next_point().await.newest_restore_point.unwrap();
    site.next_point().await;
    site.cluster.ok(&["publish", "jobs", "late"]).await;
    let old = site.next_point().await.folder;
    site.cluster.kill_all();

    site.cluster.restore_with(&["--from", &url]).await;
    site.reads_all(1).await;
    assert_eq!(site.cluster.peek_all("jobs").await.len(), JOBS + 1);
    let new = site
        .status_when(1, "the packs to be copied", |it| it.bytes_to_copy == 0)
        .await;
    assert_eq!(
        new.needed_folders,
        [old.as_str()].map(String::from)[..new.needed_folders.len()]
    );
    site.cluster
        .ok(&["archive", "enable", "--keep-restore-points=1s"])
        .await;
    site.status_when(1, "the claim to go", |it| it.needed_folders.is_empty())
        .await;
    assert_eq!(
        files(&site.bucket.path().join(&old).join("claims")),
        [] as [PathBuf; 0]
    );
    assert!(
        site.cluster
            .ok(&["archive", "verify"])
            .await
            .contains("intact")
    );

    // Once the streams are gone, so are their packs. The old cluster's stay.
    site.cluster
        .ok(&["queue", "delete", "events", "--force"])
        .await;
    let folder = site.bucket.path().join(&new.folder).join("packs");
    until("the packs to go", secs(60), async || {
        let bytes = bytes_in(&folder);
        (bytes < 2 * STREAM_BYTES / 100).then_some(()).ok_or(bytes)
    })
    .await;
    site.reads(1, "rare", BATCHES).await;
    site.cluster.kill_all();

    let at = earlier.to_string();
    let said = site
        .cluster
        .restore_with(&["--from", &url, "--folder", &old, "--at", &at, "--detach"])
        .await;
    assert!(said.contains("and no archive"), "{said}");
    site.hide_bucket();
    site.reads_all(1).await;
    assert_eq!(site.cluster.peek_all("jobs").await.len(), JOBS);
    site.cluster.kill_all();

    site.cluster.restore(&backup).await;
    site.reads_all(1).await;
    assert_eq!(site.cluster.view(1).await.unwrap().archive, None);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "the gate runs it"]
async fn mistakes_are_named_and_nothing_that_is_needed_is_deleted() {
    let (site, other) = (Site::empty(1).await, Site::empty(1).await);
    let (cluster, url) = (&site.cluster, site.url());
    let missing = format!("{url}/missing");
    assert!(
        cluster
            .refused(&["archive", "enable", &missing])
            .await
            .contains("does not exist")
    );
    assert!(
        cluster
            .ok(&["archive", "status"])
            .await
            .contains("no archive")
    );
    cluster.queue("rare").stream().create().await;
    let mut producer = Producer::open(cluster, "filler").await;
    let items = (0..50).map(|number| item("rare", content("rare", number)));
    publish(&[cluster.on(1)], &producer.batch(items.collect())).await;
    let often = [
        "--restore-point-every=1s",
        "--keep-restore-points=1s",
        "--delete-after=1s",
    ];
    cluster
        .ok(&[&["archive", "enable", &url], &often[..]].concat())
        .await;
    let folder = site.next_point().await.folder;
    assert!(
        other
            .cluster
            .refused(&["archive", "enable", &url])
            .await
            .contains("choose another prefix")
    );
    assert!(
        cluster
            .refused(&["archive", "enable", &other.url()])
            .await
            .contains("archive disable")
    );

    let pack = site.packs(&folder).pop().unwrap();
    let mut bytes = fs::read(&pack).unwrap();
    bytes[1_000] ^= 1;
    fs::write(&pack, bytes).unwrap();
    let output = cluster.ticketrail(&["archive", "verify"]).await;
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(
        !output.status.success() && said.contains("damaged"),
        "{output:?}"
    );
    assert!(said.contains("offsets 0 to 49 of `default/rare`"), "{said}");
    cluster.ticketrail(&["archive", "verify", "--repair"]).await;
    until("the damaged pack to go", secs(60), async || {
        (!pack.exists()).then_some(()).ok_or(())
    })
    .await;
    assert!(cluster.ok(&["archive", "verify"]).await.contains("intact"));

    // A restored cluster that has not started yet needs the pack that this one now retires.
    cluster
        .ok(&["archive", "enable", "--keep-restore-points=1h"])
        .await;
    let data = other
        .cluster
        .folder()
        .join("restored")
        .display()
        .to_string();
    let addresses = [
        "--node-id=1",
        "--listen=127.0.0.1:1",
        "--peer-listen=127.0.0.1:2",
    ];
    cluster
        .ok(&[
            &["restore", "--from", &url, "--data-dir", &data],
            &addresses[..],
        ]
        .concat())
        .await;
    let claimed = site.packs(&folder);
    cluster.ok(&["queue", "delete", "rare", "--force"]).await;
    cluster
        .ok(&["archive", "enable", "--keep-restore-points=1s"])
        .await;
    site.status_when(1, "the pack to be retired", |it| it.packs == 0)
        .await;
    for _ in 0..4 {
        site.next_point().await;
    }
    assert_eq!(site.packs(&folder), claimed);

    // So does a cluster that runs on copies of these disks, and has written a restore point.
    let root = site.bucket.path().join(&folder);
    let foreign = root.join("points/1700000000000-0000000000000001");
    fs::write(&foreign, "").unwrap();
    site.status_when(1, "the other cluster to be noticed", |it| {
        it.failures
            .iter()
            .any(|it| it.message.contains("deletes nothing"))
    })
    .await;
    fs::remove_dir_all(root.join("claims")).unwrap();
    site.next_point().await;
    site.next_point().await;
    assert_eq!(site.packs(&folder), claimed);
    fs::remove_file(foreign).unwrap();
    until("the pack to go", secs(60), async || {
        site.packs(&folder).is_empty().then_some(()).ok_or(())
    })
    .await;
}
