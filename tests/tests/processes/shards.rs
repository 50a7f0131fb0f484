//! `dev --shards`, and old programs through a relay. Clusters that an operator sets up are in `tests/protocols/test_shards.py`.

use tempfile::TempDir;
use ticketrail_client::{Client, QueueSettings};
use ticketrail_tests::release::Release;

use crate::docs::dev::Dev;
use crate::upgrade::old_program::OldProgram;

#[tokio::test]
async fn dev_starts_with_its_shards_added() {
    let folder = TempDir::new().unwrap();
    let dev = Dev::start(folder.path(), &["--shards=2", "--nodes=1", "--archive"]).await;
    let endpoints = dev.endpoints();
    let main = Client::connect(endpoints.split(',').take(1)).await.unwrap();
    main.place_namespace("clicks", "shard-2").await.unwrap();
    let clicks = main.with_namespace("clicks");
    let created = clicks.create_queue("visits", QueueSettings::default());
    created.await.unwrap();

    let shards = main.shards().await.unwrap();
    let owner = shards.iter().find(|it| it.namespaces == ["clicks"]);
    assert_eq!(owner.unwrap().name, "shard-2");
    let seen = main.with_shard("shard-2").cluster().await.unwrap();
    assert!(seen.archive.is_some());
}

#[tokio::test]
async fn dev_goes_on_without_a_shard_that_was_removed() {
    let folder = TempDir::new().unwrap();
    let role_of_node_2 = |dev: &Dev| {
        let row = dev.banner.iter().find(|line| line.starts_with("2 "));
        row.unwrap().split_whitespace().nth(2).unwrap().to_owned()
    };
    let mut dev = Dev::start(folder.path(), &["--shards", "2", "--nodes", "1"]).await;
    assert_eq!(role_of_node_2(&dev), "leader");
    let endpoints = dev.endpoints();
    let main = Client::connect(endpoints.split(',').take(1)).await.unwrap();
    main.remove_shard("shard-2").await.unwrap();
    dev.said("node 2 ended: its shard `shard-2` was removed")
        .await;

    let dev = dev.start_again().await;
    assert_eq!(role_of_node_2(&dev), "removed");
    assert_eq!(main.shards().await.unwrap().len(), 1);
}

#[tokio::test]
#[ignore = "needs Python"]
async fn programs_of_all_releases_work_at_a_node_of_another_shard() {
    let mut count = 0;
    for release in Release::ALL {
        let Some(program) = OldProgram::of(release).await else {
            continue;
        };
        let folder = TempDir::new().unwrap();
        let dev = Dev::start(folder.path(), &["--shards=2", "--nodes=1"]).await;
        let [owner, relay] = &[0, 1].map(|node| format!("127.0.0.1:{}", dev.base_port + node));
        program.run_at(relay, "fill").await;
        let shown = program.run_at(relay, "show").await;
        assert_eq!(shown, program.run_at(owner, "show").await);
        program.run_at(relay, "finish").await;
        count += 1;
    }
    assert!(count >= 3, "void: {count} releases");
}
