//! `worker_threads` chooses the scheduler, whatever cores the machine has.

use std::collections::BTreeSet;
use std::env;

use ticketrail_tests::cluster::{Cluster, NodeId, WORKER_THREADS_VARIABLE};

/// As the node's runtime reports it in the first line of the log.
fn threads_of(cluster: &Cluster, id: NodeId) -> usize {
    let log = cluster.log_text(id);
    let (_, rest) = log.rsplit_once("worker_threads").unwrap();
    let mut numbers = rest.split(|letter: char| !letter.is_ascii_digit());
    numbers.find_map(|text| text.parse().ok()).unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_file_sets_the_worker_threads_and_the_environment_overrides_it() {
    let builder = Cluster::builder().config("worker_threads = 3");
    let cluster = builder.prepared().await;
    cluster.spawn_with(1, |node| _ = node.env_remove(WORKER_THREADS_VARIABLE));
    cluster.spawn(2);
    cluster.spawn(3);
    for id in cluster.ids() {
        cluster.serves(id).await;
    }
    assert_eq!(threads_of(&cluster, 1), 3);

    // The harness mixes the schedulers, unless the run asks for one.
    let expected = match env::var(WORKER_THREADS_VARIABLE) {
        Ok(threads) => BTreeSet::from([threads.parse().unwrap()]),
        Err(_) => BTreeSet::from([1, 4]),
    };
    let found = [2, 3].map(|id| threads_of(&cluster, id));
    assert_eq!(BTreeSet::from(found), expected);
}
