//! Dead letters by the thousands go back to where they came from while the leader is killed in the middle, twice: each comes once, none
//! is lost, and what nobody took is taken back.

use std::collections::BTreeSet;
use std::time::Duration;

use ticketrail_proto::v1::{
    DeathReason, Delivery, Job, OverflowPolicy, Properties, PublishItem, QueueSettings, QueueStats,
};
use ticketrail_tests::cluster::checks::{agreed, conserved};
use ticketrail_tests::cluster::producer::item;
use ticketrail_tests::cluster::users::{
    acknowledge, clients, number, publish_fast, take, take_all,
};
use ticketrail_tests::cluster::{Cluster, duration, millis, secs};

use crate::number as from_environment;

/// Messages expire in this queue.
const JOBS: &str = "jobs";
/// They come here then.
const LATE: &str = "late";

/// What the queue gives its messages.
const QUEUE_TTL: Duration = secs(2);
/// What messages have of their own, by turns: some nothing, some more than the queue allows.
const TTLS: [Option<Duration>; 5] = [
    None,
    Some(millis(1)),
    Some(millis(700)),
    Some(millis(1_300)),
    Some(secs(3_600)),
];

/// Taken when the redrive is undone.
const TAKEN: usize = 1_000;
/// Taken and not settled then.
const HELD: usize = 10;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_dead_letter_goes_back_once_though_the_leader_dies_twice() {
    let count = from_environment("TICKETRAIL_REDRIVE_MESSAGES", 20_000);
    let cluster = Cluster::start().await;
    cluster.has_newest_version().await;
    cluster.queue(LATE).create().await;
    let jobs = cluster.queue(JOBS).message_ttl(QUEUE_TTL);
    jobs.dead_letters_to(LATE).create().await;
    all_expire(&cluster, count).await;

    let redrive = redriven_over_two_deaths(&cluster, count).await;
    let mut came = BTreeSet::new();
    what_nobody_took_is_taken_back(&cluster, redrive.id, count, &mut came).await;

    let again = cluster.redrive(LATE, None).await;
    let again = cluster.job_done(again.id).await;
    let left = count - came.len();
    assert_eq!((again.moved, again.left), (left as u64, 0));
    let nodes = clients(&cluster, 1);
    note(&mut came, &take_all(&nodes, JOBS, left).await);
    assert!(came.into_iter().eq(0..count), "each message came");

    let (jobs, late) = (cluster.stats(JOBS).await, cluster.stats(LATE).await);
    conserved(JOBS, &jobs);
    conserved(LATE, &late);
    let all = count as u64;
    assert_eq!((jobs.acknowledged, jobs.granted), (all, all), "{jobs:?}");
    assert_eq!(
        late.ready + late.in_flight + late.parked + late.dropped,
        0,
        "{late:?}"
    );
    agreed(&cluster).await;
}

/// Publishes messages that nobody takes, each with its own time to live.
async fn all_expire(cluster: &Cluster, count: usize) {
    let items = (0..count).map(|number| lasting(number, TTLS[number % TTLS.len()]));
    publish_fast(cluster, items.collect()).await;
    let all = count as u64;
    let are_dead = |stats: &QueueStats| stats.ready == all;
    cluster.stats_when(LATE, "all to expire", are_dead).await;
    let jobs = cluster.stats(JOBS).await;
    assert_eq!((jobs.published, jobs.dead_lettered_out), (all, all));
    conserved(JOBS, &jobs);
}

fn lasting(number: usize, ttl: Option<Duration>) -> PublishItem {
    let mut item = item(JOBS, number.to_string());
    let message = item.message.get_or_insert_default();
    message.properties = Some(Properties {
        ttl: ttl.map(duration),
        ..Properties::default()
    });
    item
}

/// Sends all letters back as fast as it goes. The leader is killed when the job has just begun. The next one dies when it is in
/// the middle: there it waits for capacity, which it gets a moment before.
async fn redriven_over_two_deaths(cluster: &Cluster, count: usize) -> Job {
    let half = count as u64 / 2;
    // What comes back shall not expire again.
    let settings = QueueSettings {
        max_messages: Some(half),
        overflow: OverflowPolicy::RejectPublish as i32,
        ..QueueSettings::default()
    };
    let changed = ["message_ttl", "max_messages", "overflow"];
    cluster.change_queue(JOBS, &changed, settings).await;

    let leader = cluster.leader().await;
    let id = cluster.redrive(LATE, None).await.id;
    cluster.kill(leader);
    cluster.spawn(leader);
    let waits = |job: &Job| job.waits_for_queue == JOBS;
    let job = cluster.job_when(id, "the queue to be full", waits).await;
    assert_eq!((job.moved, job.left), (half, 0), "{job:?}");
    assert!(job.progress < 1.0, "{job:?}");

    let leader = cluster.leader().await;
    let no_limit = QueueSettings::default();
    cluster
        .change_queue(JOBS, &["max_messages"], no_limit)
        .await;
    cluster.kill(leader);
    cluster.spawn(leader);
    let job = cluster.job_done(id).await;
    assert_eq!((job.moved, job.left), (count as u64, 0), "{job:?}");
    assert_eq!((job.progress, &*job.waits_for_queue), (1.0, ""), "{job:?}");
    for id in cluster.ids() {
        cluster.serves(id).await;
    }
    let (jobs, late) = (cluster.stats(JOBS).await, cluster.stats(LATE).await);
    assert_eq!((jobs.ready, late.ready), (count as u64, 0));
    job
}

/// Takes some of what came back, and undoes the rest.
async fn what_nobody_took_is_taken_back(
    cluster: &Cluster,
    redrive: u64,
    count: usize,
    came: &mut BTreeSet<usize>,
) {
    let nodes = clients(cluster, 2);
    note(came, &take_all(&nodes, JOBS, TAKEN).await);
    let held = take(&nodes, JOBS, HELD as u32, "held".to_owned()).await;
    assert_eq!(held.len(), HELD);
    let undo = cluster.undo(redrive).await;
    let undo = cluster.job_done(undo.id).await;
    let back = (count - TAKEN - HELD) as u64;
    assert_eq!((undo.moved, undo.left), (back, HELD as u64), "{undo:?}");
    let (jobs, late) = (cluster.stats(JOBS).await, cluster.stats(LATE).await);
    assert_eq!((jobs.ready, late.ready), (0, back));
    acknowledge(&nodes, JOBS, &held).await;
    note(came, &held);
}

/// Each message came once, for the first time, with its history.
fn note(came: &mut BTreeSet<usize>, deliveries: &[Delivery]) {
    for delivery in deliveries {
        let number = number(delivery);
        assert!(came.insert(number), "message {number} came twice");
        assert_eq!(delivery.delivery_count, 1, "message {number}");
        let [death] = &delivery.deaths[..] else {
            panic!("message {number} died once: {:?}", delivery.deaths);
        };
        let told = (&*death.queue, death.reason(), death.count);
        assert_eq!(told, (JOBS, DeathReason::Expired, 1), "message {number}");
    }
}
