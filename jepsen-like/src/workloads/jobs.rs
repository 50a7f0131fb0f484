//! Jobs with results. Clients read their statuses on any node, cancel some, and wait for the end of each.

use std::collections::VecDeque;
use std::slice;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use rand::RngExt as _;
use rand::rngs::StdRng;
use ticketrail_checker::history::{Evidence, Item, JobState, Rules, SettleKind};
use ticketrail_proto::v1::QueueSettings;
use ticketrail_tests::cluster::{duration, millis, secs};

use super::Load;
use super::producers::impatient_timeout;
use crate::grpc::{Batch, CALL_TIMEOUT, Client, settings};

const QUEUE: &str = "jobs";
/// Together they publish about 40 jobs a second.
const PRODUCERS: usize = 4;
/// So many jobs get their last look after all faults. More would not fit into the drain, so older ones get it sooner.
const OPEN_JOBS_MAX: usize = 12_000;

/// The confirmed jobs that have not had their last look, the oldest first.
#[derive(Clone, Default)]
struct OpenJobs(Arc<Mutex<VecDeque<Item>>>);

pub(super) fn start(load: &mut Load) {
    let rules = Rules {
        expects: vec![Evidence::Acks, Evidence::Results, Evidence::Cancel],
        ..Rules::default()
    };
    load.track(QUEUE.into(), rules);
    let open = OpenJobs::default();
    for _ in 0..PRODUCERS {
        load.producer(|client| produce(client, open.clone()));
    }
    load.producer(|client| watch(client, open.clone()));
    load.producer(|client| cancel(client, open));
    // The last worker often outlasts its leases.
    for work_ms in [50, 50, 50, 2_000] {
        load.consumer(|client| work(client, work_ms));
    }
}

async fn create_queue(client: &mut Client) {
    let settings = QueueSettings {
        keep_results: Some(duration(secs(30 * 86_400))),
        deduplication_window: Some(duration(secs(86_400))),
        ..settings()
    };
    client.create_queue(QUEUE, settings).await;
}

async fn produce(mut client: Client, open: OpenJobs) {
    create_queue(&mut client).await;
    while client.pace(300).await {
        let mut items = client.items(QUEUE, 5);
        items
            .iter_mut()
            .for_each(|item| item.job = Some(item.value));
        let confirmed = client.publish(&Batch::new(items)).await;
        client.context.state().jobs += confirmed.len();
        open.all().extend(confirmed);
        await_ends(&mut client, &open, OPEN_JOBS_MAX).await;
    }
    await_ends(&mut client, &open, 0).await;
}

/// Waits for the oldest jobs until only so many are open. A job that never ends keeps the drain from ending.
async fn await_ends(client: &mut Client, open: &OpenJobs, keep: usize) {
    while let Some(job) = open.take_oldest(keep) {
        while client.is_running()
            && let None | Some(JobState::Waiting | JobState::Running) =
                client.inspect(&job, secs(1)).await
        {}
    }
}

async fn watch(mut client: Client, open: OpenJobs) {
    while client.pace(30).await {
        // A new job is about to change, and an old one has been through the faults.
        let newest = [10, 100, OPEN_JOBS_MAX][client.rng.random_range(0..3)];
        if let Some(job) = open.pick(newest, &mut client.rng) {
            let wait = [Duration::ZERO, millis(100)][client.rng.random_range(0..2)];
            client.inspect(&job, wait).await;
        }
    }
}

async fn cancel(mut client: Client, open: OpenJobs) {
    while client.pace(100).await {
        if let Some(job) = open.pick(5, &mut client.rng) {
            client.cancel(&job).await;
        }
    }
}

async fn work(mut client: Client, work_ms: u64) {
    create_queue(&mut client).await;
    let source = QUEUE.into();
    while client.is_running() {
        let leases = client.receive(&source, 8).await;
        if client.is_loading() && !leases.is_empty() {
            client.pace(work_ms).await;
        }
        for lease in &leases {
            if client.is_loading() && client.rng.random_bool(0.2) {
                let nack = |_: &mut StdRng| Some(SettleKind::Nack);
                client.settle(&source, slice::from_ref(lease), nack).await;
                continue;
            }
            // Each lease has a result of its own, so the status shows whose ack has counted.
            let result = client.context.unique();
            client.timeout = impatient_timeout(&mut client);
            let mut is_answered = client.try_ack_with_result(lease, result).await;
            client.timeout = CALL_TIMEOUT;
            while !is_answered && client.is_running() {
                is_answered = client.try_ack_with_result(lease, result).await;
            }
        }
    }
}

impl OpenJobs {
    fn all(&self) -> MutexGuard<'_, VecDeque<Item>> {
        self.0.lock().expect("not poisoned")
    }

    fn take_oldest(&self, keep: usize) -> Option<Item> {
        let mut all = self.all();
        (all.len() > keep).then(|| all.pop_front())?
    }

    /// One of so many newest jobs.
    fn pick(&self, newest: usize, rng: &mut StdRng) -> Option<Item> {
        let all = self.all();
        let back = rng.random_range(0..newest.min(all.len()).max(1));
        all.iter().nth_back(back).cloned()
    }
}
