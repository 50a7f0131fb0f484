//! Space that a node had counted on is not there: a copy shares it, or it went in the middle of a checkpoint.

use std::os::unix::fs::symlink;
use std::process::Command;

use ticketrail_tests::cluster::{Cluster, FileSystem, SmallDisk};

use super::{FLOOR_BYTES, Sets, acknowledge_some, everything_is_there, fill};

const DISK_BYTES: u64 = 700 << 20;

fn run(cluster: &Cluster, script: &str) {
    let mut shell = Command::new("sh");
    shell.args(["-ec", script]).current_dir(cluster.data_dir(1));
    assert!(shell.status().unwrap().success(), "{script}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root, to mount a file system"]
async fn a_snapshot_on_btrfs_takes_no_space_from_the_log() {
    shared_by(FileSystem::Btrfs, "btrfs -q subvolume snapshot .").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root, to mount a file system"]
async fn a_copy_on_xfs_takes_no_space_from_the_log() {
    shared_by(FileSystem::Xfs, "cp -r --reflink=always log").await;
}

async fn shared_by(kind: FileSystem, copy: &str) {
    let floor = format!("[limits]\ndisk_free_bytes_min = {FLOOR_BYTES}\n");
    let builder = Cluster::builder().nodes(1).small_disks(DISK_BYTES, kind);
    let (cluster, mut sets) = (builder.config(&floor).start().await, Sets::default());
    cluster.queue("orders").create().await;
    fill(&cluster, &mut sets, "before").await;

    // The disk is full before the node can do anything about it: it waits.
    cluster.pause(1);
    run(&cluster, &format!("{copy} copy"));
    cluster.disk(1).leave(0).unwrap();
    cluster.resume(1);
    let ask = async {
        loop {
            cluster.disk(1).leave(0).unwrap();
            let name = format!("q{}", rand::random::<u64>());
            cluster.queue(&name).create().await;
        }
    };
    tokio::select! {
        () = cluster.says(1, "the log waits") => {}
        () = ask => {}
    }

    // It has a moment with space: then a full disk stops nothing but publishes.
    cluster.disk(1).relieve().unwrap();
    cluster.says(1, "the log has its own space again").await;
    for _ in 0..10 {
        cluster.disk(1).leave(0).unwrap();
        acknowledge_some(&cluster, &mut sets, 1).await;
    }
    cluster.disk(1).relieve().unwrap();
    cluster.kill(1);
    cluster.restart(1).await;
    everything_is_there(&cluster, &sets).await;
}

/// The rows lie on a disk of their own here, so the node sees space when it begins and finds none when it writes.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root, to mount a file system"]
async fn a_disk_that_was_full_during_a_checkpoint_is_no_broken_one() {
    let place = tempfile::tempdir().unwrap();
    let disk = SmallDisk::mount(place.path(), 16 << 20, FileSystem::Ext4).unwrap();
    let (cluster, mut sets) = (
        Cluster::builder().nodes(1).prepared().await,
        Sets::default(),
    );
    run_with_rows_on(&cluster, &place.path().join("data")).await;
    cluster.queue("orders").create().await;
    fill(&cluster, &mut sets, "before").await;
    // A backup begins with a checkpoint.
    let backup = |name: &str| place.path().join(name).display().to_string();
    cluster.ok(&["backup", "--to", &backup("first")]).await;

    disk.leave(0).unwrap();
    for _ in 0..30 {
        cluster
            .queue(&format!("q{}", rand::random::<u128>()))
            .create()
            .await;
    }
    let relieved = async {
        cluster.says(1, "No space left").await;
        disk.relieve().unwrap();
        fill(&cluster, &mut sets, "meanwhile").await;
        cluster.says(1, "checkpoints have space again").await;
    };
    let second = ["backup", "--to", &backup("second")];
    tokio::join!(cluster.ticketrail(&second), relieved);

    cluster.kill(1);
    cluster.restart(1).await;
    everything_is_there(&cluster, &sets).await;
    assert!(!cluster.log_text(1).contains("set aside"));
}

async fn run_with_rows_on(cluster: &Cluster, folder: &std::path::Path) {
    let checkpoint = cluster.data_dir(1).join("checkpoint");
    std::fs::create_dir_all(&checkpoint).unwrap();
    symlink(folder, checkpoint.join("slabs")).unwrap();
    cluster.restart(1).await;
}
