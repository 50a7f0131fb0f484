//! Messages that the programs were not shown with, in each language.

use std::fs;

use ticketrail_client::{Client, ExchangeType, Publication, Settlement, Wanted};
use ticketrail_tests::cluster::{Cluster, secs, until};

use super::{Copier, says};
use crate::examples::addresses;

pub(super) async fn all(copier: &Copier, cluster: &Cluster) {
    any_text_is_work(copier, cluster).await;
    two_letters_of_one_event_are_two(copier, cluster).await;
    long_lines_go_in_several_calls(copier, cluster).await;
    a_dropped_message_is_logged(copier, cluster).await;
    the_namespace_is_that_of_the_environment(copier, cluster).await;
}

/// Creates a queue with these messages; their ids.
pub(super) async fn filled(cluster: &Cluster, queue: &str, bodies: &[&[u8]]) -> Vec<u64> {
    cluster.queue(queue).create().await;
    publish(cluster, queue, bodies).await
}

pub(super) async fn publish(cluster: &Cluster, queue: &str, bodies: &[&[u8]]) -> Vec<u64> {
    let batch = bodies
        .iter()
        .map(|body| Publication::to_queue(queue, body.to_vec()));
    let published = client(cluster).await.publish(batch).await.unwrap();
    published.iter().map(|one| one.message_id).collect()
}

async fn client(cluster: &Cluster) -> Client {
    Client::connect([cluster.endpoints()]).await.unwrap()
}

/// Each new cluster gives out the same ids and offsets, and the database stays.
pub(super) async fn a_first_message_is_a_new_row(copier: &Copier, cluster: &Cluster, rows: usize) {
    let queue = copier.own("rows");
    filled(cluster, &queue, &[b"the same"]).await;
    let batches = copier.start(cluster, "batches", &[&queue, "kept.db"]);
    says(&batches, &format!("{rows} rows"), 1).await;
}

/// The README leaves `two coffees` in the queue on which `workers` is shown.
async fn any_text_is_work(copier: &Copier, cluster: &Cluster) {
    for (program, more) in [("workers", &["2"][..]), ("convert", &[])] {
        let queue = copier.own(program);
        filled(cluster, &queue, &[b"two coffees", b"", b"-1 tea", b"7"]).await;
        let _running = copier.start(cluster, program, &[&[queue.as_str()], more].concat());
        let done = cluster.stats_when(&queue, "all to be done", |stats| stats.acknowledged == 4);
        assert_eq!(done.await.granted, 4);
    }
}

async fn two_letters_of_one_event_are_two(copier: &Copier, cluster: &Cluster) {
    let (events, failed) = (copier.own("events"), copier.own("failed"));
    let services = ["billing", "shipping"].map(|name| copier.own(name));
    cluster.queue(&failed).create().await;
    cluster.create_exchange(&events, ExchangeType::Fanout).await;
    for queue in &services {
        cluster.queue(queue).dead_letters_to(&failed).create().await;
    }
    let bindings = services.clone().map(|queue| (queue, String::new()));
    cluster.bind(&events, bindings).await;
    let client = client(cluster).await;
    let dies_twice = async || {
        let event = Publication::to_exchange(&events, "", "300 event");
        client.publish([event]).await.unwrap();
        for queue in &services {
            let taken = client.receive(queue, Wanted::up_to(1)).await.unwrap();
            let rejected = [(taken[0].receipt().clone(), Settlement::Reject)];
            client.settle(queue, rejected).await.unwrap();
        }
    };

    dies_twice().await;
    let mut workers = copier.start(cluster, "workers", &[&failed, "4"]);
    says(&workers, "done event", 2).await;
    workers.interrupt().await;
    workers.succeeded().await;

    dies_twice().await;
    let batches = copier.start(cluster, "batches", &[&failed, "letters.db"]);
    says(&batches, "2 rows", 1).await;
}

async fn long_lines_go_in_several_calls(copier: &Copier, cluster: &Cluster) {
    let queue = copier.own("long");
    cluster.queue(&queue).create().await;
    let lines = format!("{}\n", "x".repeat(100_000)).repeat(45);
    fs::write(copier.folder.path().join(&queue), lines).unwrap();
    let mut shop = copier.start(cluster, "shop", &[&queue, &queue]);
    shop.succeeded().await;
    assert_eq!(cluster.stats(&queue).await.published, 45);
}

/// Only where the queue keeps nothing of it.
async fn a_dropped_message_is_logged(copier: &Copier, cluster: &Cluster) {
    let queue = copier.own("questions");
    // The second one has no `reply_to`.
    let ids = filled(cluster, &queue, &[b"why?", b"6 * 7"]).await;
    let answer = copier.start(cluster, "answer", &[&queue]);
    let dropped = cluster.stats_when(&queue, "both to be dropped", |stats| stats.dropped == 2);
    dropped.await;
    let line = |id: &u64| format!("message {id} of `{queue}` is rejected and dropped");
    until("both to be logged", secs(60), async || {
        let log = answer.errors();
        let has_both = ids.iter().all(|id| log.contains(&line(id)));
        has_both.then_some(()).ok_or(log)
    })
    .await;
    let park = ["queue", "update", &queue, "--on-reject", "park"];
    cluster.ok(&park).await;
    let kept = publish(cluster, &queue, &[b"why not?"]).await;
    let parked = cluster.stats_when(&queue, "one to be parked", |stats| stats.parked == 1);
    parked.await;
    let log = answer.errors();
    assert!(!log.contains(&format!("{},", line(&kept[0]))), "{log}");
}

/// As below `consume --exec`, with a queue of the same name in `default`.
async fn the_namespace_is_that_of_the_environment(copier: &Copier, cluster: &Cluster) {
    let (namespace, queue) = (copier.own("shop"), copier.own("jobs"));
    filled(cluster, &queue, &[b"of default"]).await;
    cluster.ok(&["namespace", "create", &namespace]).await;
    cluster
        .ok(&["--namespace", &namespace, "queue", "create", &queue])
        .await;
    cluster
        .ok(&["--namespace", &namespace, "publish", &queue, "of the shop"])
        .await;
    let mut command = copier.command("workers");
    command.env("TICKETRAIL_NAMESPACE", &namespace);
    let workers = copier.run(command, &addresses(cluster, 1), &[&queue, "1"]);
    says(&workers, "done of the shop", 1).await;
    let untouched = cluster.stats_when(&queue, "its message", |stats| stats.ready == 1);
    assert_eq!(untouched.await.granted, 0);
}
