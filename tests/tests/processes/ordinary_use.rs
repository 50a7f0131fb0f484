//! What people do with a queue every day costs no message: a look at it, slow work, work that hangs or crashes, large
//! messages, a short outage of what all work needs, an acknowledgement that comes late, a misspelt name.

mod soak;
mod users;

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Instant;

use bytes::Bytes;
use ticketrail_client::{Client, Failure, Job};
use ticketrail_proto::v1::{
    DeathReason, Delivery, MessageState, PeekedMessage, PublishItem, QueueStats, SettleKind,
    SettleOutcome,
};
use ticketrail_tests::cluster::checks::{agreed, all_acknowledged, conserved};
use ticketrail_tests::cluster::consumer::{body, open, range, receive, settle};
use ticketrail_tests::cluster::producer::{batch, item};
use ticketrail_tests::cluster::{Clients, Cluster, Consumer, Refused, millis, secs, until, within};
use tokio::process::Command;
use tokio::time::timeout;
use tonic::Code;

use crate::examples::prepared;
use crate::python;
use users::{
    Done, Habits, LARGE_BYTES, PATIENCE, POISON, SCREENFUL, StubWorker, Viewer, connect, plain,
    publish, work,
};

/// For messages that are larger than what a client accepts unless told otherwise.
const LIMITS: &str = "[limits]\nbody_bytes_max = 6291456";
const HUGE_BYTES: usize = 5_000_000;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ordinary_use_costs_no_message() {
    let cluster = Cluster::builder().config(LIMITS).start().await;
    cluster.has_newest_version().await;
    let client = connect(&cluster).await;
    // All at once: what takes time is that leases end.
    tokio::join!(
        a_look_is_no_delivery(&cluster, &client),
        who_hangs_keeps_nothing_from_others(&cluster, &client),
        who_crashes_takes_one_message_along(&cluster, &client),
        large_messages_come_in_several_answers(&cluster, &client),
        a_huge_message_comes_alone(&cluster, &client),
        a_short_outage_is_survived(&cluster, &client),
        a_late_acknowledgement_counts(&cluster, &client),
        a_misspelt_queue_is_refused(&cluster),
    );
    agreed(&cluster).await;
}

/// Messages of these bodies, which do not matter.
fn numbered(count: usize) -> impl Iterator<Item = String> {
    (1..=count).map(|n| n.to_string())
}

async fn acknowledge(node: &Clients, queue: &str, deliveries: &[Delivery]) {
    let receipts: Vec<Bytes> = deliveries.iter().map(|one| one.receipt.clone()).collect();
    let settled = settle(node, queue, &receipts, SettleKind::Ack).await;
    let outcomes = settled.unwrap();
    let is_ok = |outcome: &SettleOutcome| *outcome == SettleOutcome::Ok;
    assert!(outcomes.iter().all(is_ok), "{queue}: {outcomes:?}");
}

async fn a_look_is_no_delivery(cluster: &Cluster, client: &Client) {
    let queue = cluster.queue("looked at").lease(secs(3));
    queue.create().await;
    publish(client, "looked at", numbered(SCREENFUL)).await;
    let viewer = Viewer::start(cluster, "looked at");
    let shown = |stats: &QueueStats| stats.in_flight == SCREENFUL as u64;
    cluster.stats_when("looked at", "a look", shown).await;
    // Somebody waits twice five seconds, over three leases, and gets nothing.
    for _ in 0..2 {
        let others = receive(&cluster.on(1), "looked at", 1).await;
        assert_eq!(others.unwrap(), []);
    }
    let said = viewer.interrupt().await;
    let told = "20 messages released to `looked at`, without using up a delivery";
    assert!(said.contains(told), "{said}");
    let left = cluster.peek_all("looked at").await;
    let is_untouched = |message: &PeekedMessage| {
        message.state() == MessageState::Ready && message.delivery_count == 0
    };
    assert!(left.iter().all(is_untouched), "{left:#?}");
    assert_eq!(left.len(), SCREENFUL);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python"]
async fn slow_workers_in_python_finish() {
    let python = &prepared("workers in python", python::prepare).await;
    let cluster = &Cluster::builder().config(LIMITS).start().await;
    cluster.has_newest_version().await;
    let client = &connect(cluster).await;
    tokio::join!(
        a_slow_worker_finishes(cluster, client, python, ("slow", 10, 10)),
        // These wait at their node, longer than a lease, until the worker reads on.
        a_slow_worker_finishes(cluster, client, python, ("slow and large", 20, LARGE_BYTES)),
    );
    agreed(cluster).await;
}

/// It holds all messages from the start, and needs longer than a lease for them.
async fn a_slow_worker_finishes(
    cluster: &Cluster,
    client: &Client,
    python: &Path,
    (queue, messages, bytes): (&str, usize, usize),
) {
    cluster.queue(queue).lease(secs(2)).create().await;
    for _ in 0..messages {
        publish(client, queue, [vec![b'x'; bytes]]).await;
    }
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let worker = Command::new(python)
        .arg(root.join("python/worker.py"))
        .args(["--address", cluster.address(1), "--queue", queue])
        .args(["--messages", &messages.to_string(), "--seconds", "0.3"])
        .env("PYTHONPATH", python::generated(python))
        .kill_on_drop(true)
        .output();
    let output = timeout(PATIENCE, worker).await;
    let output = output.expect("the worker ends").unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{queue}: {errors}");
    let said = String::from_utf8(output.stdout).unwrap();
    let is_first = |line: &str| line.ends_with(" 1");
    assert!(said.lines().all(is_first), "{queue}: {said}");
    assert_eq!(said.lines().count(), messages, "{queue}: {said}");
    let stats = cluster.stats(queue).await;
    let counts = (stats.acknowledged, stats.redelivered);
    assert_eq!(counts, (messages as u64, 0), "{queue}: {stats:?}");
}

async fn who_hangs_keeps_nothing_from_others(cluster: &Cluster, client: &Client) {
    // The consumer has its share for one lease only. That must be long enough to be seen.
    cluster.queue("hangs").lease(secs(3)).create().await;
    let mut hung = Consumer::open(&cluster.on(2), open("hangs")).await.unwrap();
    publish(client, "hangs", numbered(20)).await;
    let held = hung.deliveries(20).await.unwrap();

    // It hangs with the first of them, and somebody else does all.
    let other = client.consumer("hangs").prefetch(100);
    let mut other = other.handle(|_| async { Ok(()) }).await.unwrap();
    until("the other worker", PATIENCE, async || {
        let summary = other.summary();
        let is_done = summary.acknowledged == 20;
        is_done.then_some(()).ok_or(summary)
    })
    .await;
    other.drain().await.unwrap();

    // Nobody else is there: it gets one message, and no more.
    publish(client, "hangs", numbered(5)).await;
    let stats = cluster.stats("hangs").await;
    let counts = (stats.in_flight, stats.ready + stats.delayed);
    assert_eq!(counts, (1, 4), "{stats:?}");

    // It gets further after all. What it did is another's by now, but that it works counts.
    let id = held[0].delivery_id;
    let late = vec![range(id, id, SettleKind::Ack)];
    hung.settle(late).await.unwrap();
    let has_all = |stats: &QueueStats| stats.in_flight > 1 && stats.ready == 0;
    cluster.stats_when("hangs", "its share", has_all).await;
    let done = Done::default();
    tokio::select! {
        ended = work(&mut hung, Habits::MORTAL, &done) => panic!("{ended:?}"),
        () = all_acknowledged(cluster, "hangs") => {}
    }
}

async fn who_crashes_takes_one_message_along(cluster: &Cluster, client: &Client) {
    cluster.queue("crashes.dead").create().await;
    let queue = cluster.queue("crashes").dead_letters_to("crashes.dead");
    // Few tries, since each takes a lease; were they counted for all that it holds, nothing would be left.
    let queue = queue.lease(secs(1)).max_deliveries(4);
    queue.retry_after(millis(1)).create().await;
    let mut bodies: Vec<_> = numbered(10).collect();
    bodies[3] = POISON.to_owned();
    publish(client, "crashes", bodies).await;
    let done = Done::default();
    let _worker = StubWorker::start(cluster.address(2), "crashes", Habits::MORTAL, &done);
    let node = cluster.on(3);
    let dead = until("a dead letter", PATIENCE, async || {
        let received = receive(&node, "crashes.dead", 1).await.unwrap();
        received.into_iter().next().ok_or("none")
    })
    .await;
    assert_eq!(body(&dead), POISON);
    assert_eq!(dead.deaths[0].reason(), DeathReason::MaxDeliveries);
    let others = |stats: &QueueStats| stats.acknowledged == 9;
    let stats = cluster.stats_when("crashes", "all others", others).await;
    conserved("crashes", &stats);
    assert_eq!(stats.dead_lettered_out, 1, "{stats:?}");
    acknowledge(&node, "crashes.dead", &[dead]).await;
}

/// Of a stub that accepts 4 MiB, as all do unless told otherwise.
async fn large_messages_come_in_several_answers(cluster: &Cluster, client: &Client) {
    cluster.queue("large").create().await;
    let mut published = BTreeSet::new();
    for _ in 0..6 {
        published.extend(publish(client, "large", [vec![b'x'; LARGE_BYTES]]).await);
    }
    let node = plain(cluster.address(3));
    let (mut seen, mut answers) = (BTreeSet::new(), 0);
    while seen.len() < published.len() {
        let deliveries = receive(&node, "large", 10).await.unwrap();
        assert!(!deliveries.is_empty(), "only {seen:?} of {published:?}");
        let is_first = |delivery: &Delivery| delivery.delivery_count == 1;
        assert!(deliveries.iter().all(is_first));
        acknowledge(&node, "large", &deliveries).await;
        seen.extend(deliveries.iter().map(|delivery| delivery.message_id));
        answers += 1;
    }
    assert_eq!(seen, published);
    assert!(answers > 1);
    all_acknowledged(cluster, "large").await;
}

async fn a_huge_message_comes_alone(cluster: &Cluster, client: &Client) {
    cluster.queue("huge").create().await;
    for bytes in [HUGE_BYTES, 5] {
        publish(client, "huge", [vec![b'x'; bytes]]).await;
    }
    // It accepts more than others.
    let node = cluster.on(1);
    for bytes in [HUGE_BYTES, 5] {
        let deliveries = receive(&node, "huge", 10).await.unwrap();
        let sizes: Vec<_> = deliveries.iter().map(|one| body(one).len()).collect();
        assert_eq!(sizes, [bytes]);
        assert_eq!(deliveries[0].delivery_count, 1);
        acknowledge(&node, "huge", &deliveries).await;
    }
}

/// All that is tried meanwhile fails, as often as the queue lets it.
async fn a_short_outage_is_survived(cluster: &Cluster, client: &Client) {
    cluster.queue("outage.dead").create().await;
    let queue = cluster.queue("outage").dead_letters_to("outage.dead");
    queue.create().await;
    publish(client, "outage", numbered(20)).await;
    let end = Instant::now() + secs(3);
    let work = move |job: Job| async move {
        // On a busy machine it lasts longer, until the message has failed twice.
        match Instant::now() < end || job.delivery_count() <= 2 {
            true => Err(Failure::new("the database is away")),
            false => Ok(()),
        }
    };
    let worker = client.consumer("outage").concurrency(16).handle(work);
    let mut worker = worker.await.unwrap();
    until("all work to be done", PATIENCE, async || {
        let summary = worker.summary();
        let is_done = summary.acknowledged == 20;
        is_done.then_some(()).ok_or(summary)
    })
    .await;
    let summary = worker.drain().await.unwrap();
    assert!(
        summary.nacked >= 40,
        "each failed at once again: {summary:?}"
    );
    all_acknowledged(cluster, "outage").await;
}

async fn a_late_acknowledgement_counts(cluster: &Cluster, client: &Client) {
    cluster.queue("late").lease(secs(1)).create().await;
    publish(client, "late", numbered(1)).await;
    let node = cluster.on(2);
    let deliveries = receive(&node, "late", 1).await.unwrap();
    let is_over = |stats: &QueueStats| stats.ready == 1;
    cluster
        .stats_when("late", "the end of a lease", is_over)
        .await;
    acknowledge(&node, "late", &deliveries).await;
    all_acknowledged(cluster, "late").await;
}

async fn a_misspelt_queue_is_refused(cluster: &Cluster) {
    cluster.queue("invoices").create().await;
    let mut node = cluster.on(1);
    for mandatory in [true, false] {
        let misspelt = PublishItem {
            mandatory,
            ..item("invocies", "three coffees")
        };
        let request = within(secs(10), batch(vec![misspelt]));
        let status = node.publisher.publish(request).await.unwrap_err();
        let refused = Refused::from(&status);
        let is_unroutable = refused.is(Code::FailedPrecondition, "UNROUTABLE");
        assert!(is_unroutable, "mandatory: {mandatory}: {refused}");
        assert!(refused.message.contains("`invoices`"), "{refused}");
    }
}
