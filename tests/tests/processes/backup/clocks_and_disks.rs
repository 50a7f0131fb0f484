//! Backups and restores where the time and the disk are not as one would wish.

use std::fs;
use std::path::Path;

use serde_json::Value;
use ticketrail_tests::cluster::consumer::{body, receive};
use ticketrail_tests::cluster::producer::{batch, item};
use ticketrail_tests::cluster::{Cluster, FileSystem, SmallDisk, secs, until, within};

use super::{folder, refuses};

fn names(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    names.collect()
}

/// The words of a restore of one node into a folder.
fn restore<'a>(from: &'a str, data_dir: &'a str) -> Vec<&'a str> {
    let node = "--node-id 1 --listen 127.0.0.1:1 --peer-listen 127.0.0.1:2";
    let words = ["restore", "--from", from, "--data-dir", data_dir];
    words.into_iter().chain(node.split(' ')).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_whose_time_has_ended_since_the_backup_are_told_of_and_can_be_kept() {
    let cluster = Cluster::builder().nodes(1).start().await;
    let home = folder();
    let path = |name: &str| home.path().join(name).display().to_string();
    cluster.queue("offers").lease(secs(600)).create().await;
    // Held from the moment they come, so that they are in the backup however long that takes.
    let clients = cluster.on(1);
    let short = ["publish", "offers", "short", "--ttl", "2s"];
    until("a message to be held", secs(60), async || {
        cluster.ok(&short).await;
        let taken = receive(&clients, "offers", 1).await.unwrap();
        (taken.len() == 1).then_some(()).ok_or("it expired")
    })
    .await;
    cluster
        .ok(&["publish", "offers", "long", "--ttl", "1d"])
        .await;
    cluster.ok(&["backup", "--to", &path("backup")]).await;

    let (from, trial) = (path("backup"), path("trial"));
    let said = until("its time to end", secs(30), async || {
        let said = cluster.ok(&restore(&from, &trial)).await;
        fs::remove_dir_all(&trial).unwrap();
        match said.contains("the time to live of 1 message has ended") {
            true => Ok(said),
            false => Err(said),
        }
    })
    .await;
    assert!(
        said.contains("drops 1 and") && said.contains("--keep-expired"),
        "{said}"
    );

    cluster.kill(1);
    cluster.wipe(1);
    cluster.goes_on(1);
    // As the top of a fresh disk.
    fs::create_dir_all(cluster.data_dir(1).join("lost+found")).unwrap();
    let config = cluster.data_dir(1).with_file_name("node.toml");
    let config = config.display().to_string();
    let keep = [
        "restore",
        "--from",
        &from,
        "--config",
        &config,
        "--keep-expired",
        "-o",
        "json",
    ];
    let said: Value = serde_json::from_str(&cluster.ok(&keep).await).unwrap();
    assert_eq!(said["expired_messages"], 1);
    assert_eq!(
        said["backup_cluster_id"],
        format!("{:032x}", cluster.cluster_id())
    );
    assert_eq!(said["cluster_id"], said["backup_cluster_id"]);
    assert_eq!(said["new_cluster_id"], said["restored"]["cluster_id"]);
    assert!(said["taken_at"].as_str().unwrap().ends_with('Z'), "{said}");

    cluster.restart(1).await;
    let mut bodies = Vec::new();
    until("both messages", secs(30), async || {
        let taken = receive(&cluster.on(1), "offers", 9)
            .await
            .map_err(|error| error.to_string())?;
        bodies.extend(taken.iter().map(|delivery| body(delivery).to_vec()));
        (bodies.len() == 2)
            .then_some(())
            .ok_or(format!("{bodies:?}"))
    })
    .await;
    bodies.sort();
    assert_eq!(bodies, [&b"long"[..], b"short"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root, to mount a file system"]
async fn a_backup_or_restore_that_meets_a_full_disk_leaves_nothing() {
    let home = folder();
    let disk = SmallDisk::mount(home.path(), 16 << 20, FileSystem::Ext4).unwrap();
    let top = home.path().join("data");
    let (small, large) = (
        top.display().to_string(),
        home.path().join("large").display().to_string(),
    );
    let cluster = Cluster::builder().nodes(1).start().await;
    cluster.queue("orders").create().await;
    for _ in 0..20 {
        let request = within(secs(30), batch(vec![item("orders", vec![7; 1_000_000])]));
        cluster.on(1).publisher.publish(request).await.unwrap();
    }
    let free = disk.free().unwrap();
    let full = cluster.ticketrail(&["backup", "--to", &small]).await;
    refuses(&full, "the backup needs about");
    refuses(&full, "nothing of it is left");
    assert_eq!(names(&top), ["lost+found"]);
    assert!(disk.free().unwrap() > free / 2);

    // The node makes one backup at a time, and may not have seen the end of the last one yet.
    let backup = async |to: &str| {
        until("a backup", secs(30), async || {
            let output = cluster.ticketrail(&["backup", "--to", to]).await;
            output.status.success().then_some(()).ok_or(output)
        })
        .await;
    };
    backup(&large).await;
    refuses(
        &cluster.ticketrail(&restore(&large, &small)).await,
        "No space left",
    );
    assert_eq!(names(&top), ["lost+found"]);

    cluster.ok(&["queue", "purge", "orders"]).await;
    backup(&small).await;
    cluster.ok(&["backup", "verify", &small]).await;
}
