//! A disk whose reads hang, or are slow, holds up only who wants what is on it.

use futures::future::join_all;
use ticketrail_proto::v1::{ExchangeType, MessageFilter, PeekRequest, QueueStats};
use ticketrail_tests::cluster::checks::agreed;
use ticketrail_tests::cluster::consumer::{body, open, receive};
use ticketrail_tests::cluster::producer::item;
use ticketrail_tests::cluster::users::{publish_fast, take_all};
use ticketrail_tests::cluster::{Cluster, Consumer, Program, Refused, millis, secs, until, within};
use tonic::{Code, Status};

const OLD: usize = 1_000;
/// More calls than the memory of these nodes has space for answers.
const CALLS: u64 = 12;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn readers_of_a_disk_that_hangs_are_told_and_other_queues_go_on() {
    let cluster = cluster_of(1).await;
    // One lease that ends would cost a message.
    cluster.queue("old").max_deliveries(1).create().await;
    for name in ["old-letters", "new-letters"] {
        let queue = cluster.queue(name).message_ttl(millis(1));
        queue.dead_letters_through("dead", None).create().await;
    }
    publish(&cluster, "old", OLD).await;
    publish(&cluster, "old-letters", 1).await;
    restart_with_reads_that_hang(&cluster).await;

    let node = cluster.on(1);
    let mut stream = Consumer::open(&node, open("old")).await.unwrap();
    let held = cluster.stats("old").await.in_flight;
    let calls = join_all((0..CALLS).map(|_| receive(&node, "old", 1)));
    let others = async {
        let waiting = held + CALLS;
        cluster
            .stats_when("old", "all to wait", |old| old.in_flight == waiting)
            .await;
        goes_on(&cluster, 1).await;
        assert_eq!(
            cluster.stats("old").await.in_flight,
            waiting,
            "they still wait"
        );
        cluster.create_exchange("dead", ExchangeType::Fanout).await;
        cluster
            .bind("dead", [("new".to_owned(), String::new())])
            .await;
        publish(&cluster, "new-letters", 1).await;
        take_all(&[cluster.on(1)], "new", 1).await;
    };
    let (calls, ()) = tokio::join!(calls, others);
    calls.into_iter().for_each(is_overloaded);
    is_overloaded(stream.frame().await.and(stream.frame().await));
    let peeks = join_all(["", "777"].map(|text| peek(&cluster, text))).await;
    peeks.into_iter().for_each(is_overloaded);
    let is_whole = |old: &QueueStats| old.ready == OLD as u64;
    cluster.stats_when("old", "all to be back", is_whole).await;

    cluster.set_fault(1, "read-takes-ms", 150);
    cluster.clear_fault(1, "read-hangs");
    let mut all = open("old");
    all.prefetch = Some(OLD as u32);
    let mut stream = Consumer::open(&node, all).await.unwrap();
    // What was granted before comes, though it is still on the disk.
    stream.drain(false).await.unwrap();
    let came = stream.deliveries(OLD).await.unwrap();
    assert!(came.iter().map(body).eq((0..OLD).map(text)));
    assert_eq!(cluster.peek_all("old").await.len(), OLD);
    cluster
        .stats_when("new", "the old letter", |new| new.ready == 1)
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_cannot_read_for_a_follower_that_lags_goes_on() {
    let cluster = cluster_of(3).await;
    cluster.queue("old").create().await;
    let away = cluster.follower().await;
    cluster.kill(away);
    publish(&cluster, "old", OLD).await;
    restart_with_reads_that_hang(&cluster).await;
    cluster.spawn(away);
    let leader = until("the leader to read", secs(20), async || {
        let leader = cluster.leader().await;
        let hangs = cluster.log_text(leader).contains("a read hangs");
        hangs.then_some(leader).ok_or("it does not")
    })
    .await;
    goes_on(&cluster, leader).await;
    for id in cluster.ids().into_iter().filter(|id| *id != away) {
        cluster.clear_fault(id, "read-hangs");
    }
    agreed(&cluster).await;
}

/// Nodes with one thread for their tasks, as on two cores, and a queue `new`.
async fn cluster_of(nodes: u64) -> Cluster {
    let mut builder = Cluster::builder().program(Program::Faulty).nodes(nodes);
    for id in 1..=nodes {
        builder = builder.environment(id, "TICKETRAIL_WORKER_THREADS", 1);
    }
    let builder = builder.config("[limits]\nmemory_bytes_max = 268435456");
    let cluster = builder.start().await;
    cluster.has_newest_version().await;
    cluster.queue("new").create().await;
    cluster
}

/// After a start no entry is in memory.
async fn restart_with_reads_that_hang(cluster: &Cluster) {
    let running = cluster.running();
    cluster.kill_all();
    running.iter().for_each(|id| cluster.spawn(*id));
    for id in &running {
        cluster.serves(*id).await;
        goes_on(cluster, *id).await;
    }
    for id in running {
        cluster.set_fault(id, "read-hangs", "");
    }
}

async fn goes_on(cluster: &Cluster, id: u64) {
    publish(cluster, "new", 10).await;
    take_all(&[cluster.on(id)], "new", 10).await;
}

async fn publish(cluster: &Cluster, queue: &str, count: usize) {
    let items = (0..count).map(|k| item(queue, text(k)));
    publish_fast(cluster, items.collect()).await;
}

fn text(number: usize) -> String {
    format!("{number:1000}")
}

async fn peek(cluster: &Cluster, body_text: &str) -> Result<(), Status> {
    let request = PeekRequest {
        queue: "old".to_owned(),
        filter: Some(MessageFilter {
            body_text: body_text.to_owned(),
            ..MessageFilter::default()
        }),
        ..PeekRequest::default()
    };
    let mut node = cluster.on(1);
    node.consumer.peek(within(secs(3), request)).await.map(drop)
}

fn is_overloaded<T: std::fmt::Debug>(answer: Result<T, Status>) {
    let refused = Refused::from(&answer.unwrap_err());
    assert!(
        refused.is(Code::ResourceExhausted, "OVERLOADED"),
        "{refused}"
    );
}
