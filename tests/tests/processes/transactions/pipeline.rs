//! Consume, transform, produce: orders pass from a queue through a stream into a second queue, while workers and nodes are killed.
//!
//! No message has a deduplication id, so only the transactions keep a result from being stored twice.

use std::cell::Cell;
use std::time::Duration;

use futures::future::join_all;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use ticketrail_client::{Client, Failure, Job, Publication};
use ticketrail_proto::v1::{Group, QueueSettings, ReceiveRequest};
use ticketrail_tests::cluster::checks::{agreed, conserved};
use ticketrail_tests::cluster::consumer::body;
use ticketrail_tests::cluster::producer::{item, publish};
use ticketrail_tests::cluster::streams::EARLIEST;
use ticketrail_tests::cluster::users::{self, clients, take_all};
use ticketrail_tests::cluster::{
    Cluster, Producer, Refused, duration, invites_retry, millis, secs, until, within,
};
use ticketrail_tests::seed;
use tokio::runtime::{self, Runtime};
use tokio::time::sleep;
use tonic::Code;

use super::{transact, transaction};
use crate::{leader_kills, number};

const ORDERS: &str = "orders";
const PRICED: &str = "priced";
const BILLING: &str = "billing";
const INVOICES: &str = "invoices";
/// Leases are meant to end here. Nothing is asserted about when they do.
const LEASE: Duration = secs(2);
const HANG: Duration = millis(2_500);

#[derive(Clone, Copy)]
struct Stage {
    input: &'static str,
    group: Option<&'static str>,
    output: &'static str,
}

const STAGES: [Stage; 2] = [
    Stage {
        input: ORDERS,
        group: None,
        output: PRICED,
    },
    Stage {
        input: PRICED,
        group: Some(BILLING),
        output: INVOICES,
    },
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_result_is_stored_once_while_workers_and_nodes_are_killed() {
    let orders = number("TICKETRAIL_TRANSFORM_ORDERS", 2_000);
    let cluster = Cluster::start().await;
    cluster.has_newest_version().await;
    cluster.queue(ORDERS).lease(LEASE).create().await;
    cluster.queue(PRICED).stream().create().await;
    let settings = QueueSettings {
        lease_duration: Some(duration(LEASE)),
        ..QueueSettings::default()
    };
    let creating = cluster.create_group_with(PRICED, BILLING, EARLIEST, settings);
    creating.await;
    cluster.queue(INVOICES).lease(secs(600)).create().await;

    let (is_calm, kills) = (Cell::new(false), Cell::new(0));
    let by_hand = join_all(STAGES.map(|stage| work_by_hand(&cluster, stage, &is_calm)));
    let story = async {
        publish_and_kill(&cluster, orders).await;
        has_invoices(&cluster, orders * 9 / 10).await;
        is_calm.set(true);
        has_invoices(&cluster, orders).await;
        let is_done = |group: &Group| group.lag == 0;
        cluster.group_when(PRICED, BILLING, "no lag", is_done).await
    };
    let billing = tokio::select! {
        () = kill_workers(&cluster, &is_calm, &kills) => unreachable!("they work for ever"),
        _ = by_hand => unreachable!("they work for ever"),
        billing = story => billing.stats.unwrap(),
    };

    let first = cluster.stats(ORDERS).await;
    conserved(ORDERS, &first);
    let again = first.redelivered + billing.redelivered;
    let kills = kills.get();
    println!("{orders} orders, {kills} killed workers, {again} deliveries again");
    assert!(kills > 0 && again > 0);
    let counts = [
        first.acknowledged,
        cluster.stats(PRICED).await.published,
        billing.acknowledged,
        cluster.stats(INVOICES).await.published,
    ];
    assert_eq!(counts, [orders as u64; 4]);
    let invoices = take_all(&clients(&cluster, 1), INVOICES, orders).await;
    let mut numbers: Vec<usize> = invoices.iter().map(users::number).collect();
    numbers.sort_unstable();
    let wrong = numbers.iter().enumerate().find(|(nth, got)| nth != *got);
    assert_eq!(wrong, None, "an invoice is missing, or there twice");
    agreed(&cluster).await;
}

/// Publishes in parts. In the middle of each it kills the leader, a follower, or all nodes.
async fn publish_and_kill(cluster: &Cluster, orders: usize) {
    let nodes = clients(cluster, 1);
    let mut producer = Producer::open(cluster, "shop").await;
    let parts = leader_kills();
    for part in 0..parts {
        let (first, end) = (orders * part / parts, orders * (part + 1) / parts);
        let numbers: Vec<usize> = (first..end).collect();
        for batch in numbers.chunks(100) {
            let items = batch.iter().map(|order| item(ORDERS, order.to_string()));
            publish(&nodes, &producer.batch(items.collect())).await;
        }
        has_invoices(cluster, first + (end - first) / 10).await;
        let victims = match part % 3 {
            0 => vec![cluster.leader().await],
            1 => vec![cluster.follower().await],
            _ => cluster.ids(),
        };
        victims.iter().for_each(|id| cluster.kill(*id));
        victims.iter().for_each(|id| cluster.spawn(*id));
        join_all(victims.iter().map(|id| cluster.serves(*id))).await;
    }
}

async fn has_invoices(cluster: &Cluster, count: usize) {
    until(&format!("{count} invoices"), secs(300), async || {
        let stored = cluster.stats(INVOICES).await.published;
        (stored >= count as u64).then_some(()).ok_or(stored)
    })
    .await;
}

/// A `transform` worker of the Rust library on a runtime of its own. When it is dropped, its tasks end wherever they are and its
/// sockets close, as those of a killed process do.
struct Program(Option<Runtime>);

impl Program {
    fn start(cluster: &Cluster, stage: Stage) -> Self {
        let addresses = cluster.ids().into_iter();
        let addresses: Vec<String> = addresses.map(|id| cluster.address(id).into()).collect();
        let mut builder = runtime::Builder::new_multi_thread();
        let runtime = builder.worker_threads(1).enable_all().build().unwrap();
        runtime.spawn(async move {
            // A worker that cannot start, since all nodes are off, is started again.
            loop {
                let _ = Self::run(&addresses, stage).await;
                sleep(millis(100)).await;
            }
        });
        Self(Some(runtime))
    }

    async fn run(addresses: &[String], stage: Stage) -> ticketrail_client::Result<()> {
        let client = Client::connect(addresses.to_vec()).await?;
        let mut consumer = client.consumer(stage.input).concurrency(8);
        if let Some(group) = stage.group {
            consumer = consumer.group(group);
        }
        let handler = move |job: Job| async move {
            let result = Publication::to_queue(stage.output, job.body().to_vec());
            Ok::<_, Failure>(vec![result])
        };
        let mut worker = consumer.transform(handler).await?;
        worker.run_until(std::future::pending::<()>()).await?;
        Ok(())
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

/// Runs two programs for each stage, for ever. Until all is calm, it kills one now and then, and starts it again.
async fn kill_workers(cluster: &Cluster, is_calm: &Cell<bool>, kills: &Cell<u64>) {
    let mut dice = StdRng::seed_from_u64(seed());
    let start = |nth: usize| Program::start(cluster, STAGES[nth % STAGES.len()]);
    let mut programs: Vec<Program> = (0..2 * STAGES.len()).map(start).collect();
    loop {
        if !is_calm.get() {
            let nth = dice.random_range(0..programs.len());
            programs[nth] = start(nth);
            kills.set(kills.get() + 1);
        }
        sleep(millis(dice.random_range(100..600))).await;
    }
}

/// A worker with the stubs alone, for ever. It takes batches. Some it forgets, some it commits after their leases have ended, and some
/// it commits twice.
async fn work_by_hand(cluster: &Cluster, stage: Stage, is_calm: &Cell<bool>) {
    let nodes = clients(cluster, 2);
    let request = ReceiveRequest {
        queue: stage.input.to_owned(),
        group: stage.group.unwrap_or_default().to_owned(),
        max_messages: Some(20),
        wait: Some(duration(secs(1))),
        ..ReceiveRequest::default()
    };
    let mut batches = 0;
    for node in nodes.iter().cycle() {
        let call = within(secs(10), request.clone());
        let inputs = match node.consumer.clone().receive(call).await {
            Ok(answer) => answer.into_inner().deliveries,
            Err(status) => {
                assert!(invites_retry(&status), "{}", Refused::from(&status));
                sleep(millis(20)).await;
                continue;
            }
        };
        if inputs.is_empty() {
            continue;
        }
        batches += 1;
        match batches % 10 {
            1 if !is_calm.get() => continue,
            4 if !is_calm.get() => sleep(HANG).await,
            _ => {}
        }
        let outputs = inputs.iter().map(|input| item(stage.output, body(input)));
        let mut request = transaction(&inputs, outputs.collect());
        if let Err(refused) = transact(&nodes, &request).await {
            let is_late = refused.is(Code::Aborted, "TRANSACTION_REFUSED");
            assert!(
                is_late && !refused.metadata.contains_key("items"),
                "{refused}"
            );
        } else if batches % 2 == 0 {
            assert!(transact(&nodes, &request).await.unwrap().duplicate);
            request.request_id.push_str(" again");
            let refused = transact(&nodes, &request).await.unwrap_err();
            assert!(
                refused.is(Code::Aborted, "TRANSACTION_REFUSED"),
                "{refused}"
            );
        }
    }
}
