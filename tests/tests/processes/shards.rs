//! `dev --shards`. Clusters that an operator sets up are in `tests/protocols/test_shards.py`.

use tempfile::TempDir;
use ticketrail_client::{Client, QueueSettings};

use crate::docs::dev::Dev;

#[tokio::test]
async fn dev_starts_with_its_shards_added() {
    let folder = TempDir::new().unwrap();
    let dev = Dev::start(folder.path(), &["--shards", "2", "--nodes", "1"]).await;
    let endpoints = dev.endpoints();
    let main = Client::connect(endpoints.split(',').take(1)).await.unwrap();
    main.place_namespace("clicks", "shard-2").await.unwrap();
    let clicks = main.with_namespace("clicks");
    let created = clicks.create_queue("visits", QueueSettings::default());
    created.await.unwrap();

    let shards = main.shards().await.unwrap();
    let owner = shards.iter().find(|it| it.namespaces == ["clicks"]);
    assert_eq!(owner.unwrap().name, "shard-2");
}
