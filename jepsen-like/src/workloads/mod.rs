//! The clients of a run. Each workload has queues of its own, and a line in [`Workload`].

mod archive;
mod dead_letters;
pub(crate) mod exactly_once;
mod jobs;
mod keys;
mod monitor;
mod owners;
mod permissions;
mod producers;
mod protocols;
mod queue;
mod schedules;
mod streams;
mod topology;
mod transactions;
mod unique_jobs;

use std::sync::Arc;
use std::time::Duration;

use clap::ValueEnum;
use ticketrail_checker::history::{Action, Evidence, Rules};
use ticketrail_proto::v1::{QueueSettings, QueueStats};
use ticketrail_tests::cluster::secs;
use tokio::task::{JoinError, JoinSet};
use tokio::time::{Instant, timeout_at};

use crate::context::{Context, Phase};
use crate::grpc::{Client, Source};
use crate::plan::Plan;
use crate::shard::Shard;

/// How long a healthy cluster may take to empty all queues. A run's length divided by `DRAIN_PART` is added, since backlogs and the
/// records to read back grow with it.
const DRAIN_TIMEOUT: Duration = secs(90);
const DRAIN_PART: u64 = 4;

/// A kind of traffic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Workload {
    /// A work queue with failing, slow and vanishing consumers
    Queue,
    /// Idempotent producers that lose answers
    Producers,
    /// Messages that become dead letters, and are redriven
    DeadLetters,
    /// Ordering keys with competing consumers
    Keys,
    /// Clients that race to publish the same deduplication ids
    UniqueJobs,
    /// Workers that acknowledge and publish in one step
    Transactions,
    /// A stream with consumer groups, retention and seeks
    Streams,
    /// Exchanges and bindings that come and go
    Topology,
    /// Users who get and lose a permission
    Permissions,
    /// Jobs with results, whose statuses are read, and of which some are cancelled
    Jobs,
    /// A hundred schedules of one second
    Schedules,
    /// With --shards 2: namespaces that are created, used, deleted, and created again on the other shard
    Owners,
    /// Publishers with confirms, and workers that requeue and die, over AMQP
    Amqp,
    /// A stream with a group, and a list with a working list, over Redis's protocol
    Redis,
    /// A standard queue and a FIFO queue over SQS's protocol
    Sqs,
    /// A Kafka topic with a group whose members leave, die and freeze
    Kafka,
    /// ActiveMQ's Java client with `failover:`, and workers with each mode of ack
    Jms,
    /// Microsoft's SDK for Service Bus, on a queue with sessions and their states
    Sessions,
    /// Messages that one protocol publishes and another consumes
    Crossing,
    /// Workers that hand jobs from queue to queue, as the users of each of those protocols do
    HandOver,
    /// Kafka's workers that read, transform and write in transactions, also to a compacted topic
    ExactlyOnce,
}

impl Workload {
    /// Whether all its clients speak gRPC.
    #[must_use]
    pub fn is_grpc(self) -> bool {
        self < Self::Amqp
    }

    /// Why it cannot be used here, if so.
    #[must_use]
    pub fn obstacle(self, is_compose: bool, shards: usize) -> Option<&'static str> {
        match self {
            Self::Owners if shards == 1 => Some("it needs --shards 2"),
            _ if is_compose && !self.is_grpc() => Some("--compose supports `--workload grpc`"),
            _ => None,
        }
    }

    /// Those of gRPC take turns, and the next seed swaps them.
    fn shard(self, plan: &Plan) -> Shard {
        match self.is_grpc() {
            true => Shard((self as usize).wrapping_add(plan.seed as usize) % plan.shards),
            false => Shard::of_ports(plan.shards),
        }
    }
}

/// The running clients.
pub(crate) struct Load {
    /// New queues and clients get its namespace.
    admin: Client,
    clients: u64,
    /// They stop when the drain begins.
    producers: JoinSet<()>,
    /// They stop when it is over.
    consumers: JoinSet<()>,
    /// What is drained, in this order: a queue comes before those that its consumers publish to.
    sources: Vec<(Shard, Source)>,
}

impl Load {
    pub(crate) async fn start(context: &Arc<Context>, plan: &Plan) -> Self {
        let mut load = Self {
            admin: Client::new(context, 1),
            clients: 1,
            producers: JoinSet::new(),
            consumers: JoinSet::new(),
            sources: Vec::new(),
        };
        if plan.has_archive {
            archive::start(&mut load, plan.nemeses.iter().any(|it| it.hits_bucket())).await;
        }
        for workload in &plan.workloads {
            load.admin.enter(workload.shard(plan));
            match workload {
                Workload::Queue => queue::start(&mut load).await,
                Workload::Producers => producers::start(&mut load).await,
                Workload::DeadLetters => dead_letters::start(&mut load).await,
                Workload::Keys => keys::start(&mut load).await,
                Workload::UniqueJobs => unique_jobs::start(&mut load).await,
                Workload::Transactions => transactions::start(&mut load).await,
                Workload::Streams => streams::start(&mut load).await,
                Workload::Topology => topology::start(&mut load).await,
                Workload::Permissions => permissions::start(&mut load).await,
                Workload::Jobs => jobs::start(&mut load),
                Workload::Schedules => schedules::start(&mut load),
                Workload::Owners => owners::start(&mut load),
                Workload::Amqp => protocols::amqp(&mut load).await,
                Workload::Redis => protocols::redis(&mut load).await,
                Workload::Sqs => protocols::sqs(&mut load).await,
                Workload::Kafka => protocols::kafka(&mut load),
                Workload::Jms => protocols::jms(&mut load).await,
                Workload::Sessions => protocols::sessions(&mut load).await,
                Workload::Crossing => protocols::crossing(&mut load).await,
                Workload::HandOver => protocols::hand_over(&mut load).await,
                Workload::ExactlyOnce => exactly_once::start(&mut load, plan.inputs).await,
            }
        }
        monitor::start(&mut load).await;
        load
    }

    /// Stops the producers, and waits until the consumers have emptied each queue.
    pub(crate) async fn drain(&mut self) -> Result<(), JoinError> {
        let context = Arc::clone(&self.admin.context);
        context.state().phase = Phase::Drain;
        let deadline =
            Instant::now() + DRAIN_TIMEOUT + Duration::from_micros(context.now() / DRAIN_PART);
        while let Ok(Some(ended)) = timeout_at(deadline, self.producers.join_next()).await {
            ended?;
        }
        for (shard, source) in &self.sources {
            self.admin.enter(*shard);
            loop {
                let start = context.now();
                let result = match self.producers.len() {
                    0 => trimmed_if_empty(&mut self.admin, source).await,
                    stuck => Err(format!("{stuck} producers have not finished")),
                };
                if result.is_ok() || Instant::now() > deadline {
                    let trimmed = result.clone().unwrap_or(0);
                    let drained = Action::Drained {
                        queue: source.to_string(),
                        before: None,
                        trimmed,
                    };
                    context.record_step(0, start, drained, result.err());
                    break;
                }
                self.admin.pace(50).await;
            }
        }
        Ok(())
    }

    /// No client is cancelled, since a call that is missing from the history would look like a violation.
    pub(crate) async fn stop(mut self) -> Result<(), JoinError> {
        self.admin.context.state().phase = Phase::Done;
        for clients in [&mut self.producers, &mut self.consumers] {
            while let Some(ended) = clients.join_next().await {
                ended?;
            }
        }
        Ok(())
    }

    /// Creates a work queue. The run is void without acks in it, or without the other evidence.
    async fn queue(&mut self, name: &'static str, settings: QueueSettings, expects: &[Evidence]) {
        let expects = [&[Evidence::Acks], expects].concat();
        let rules = Rules {
            max_deliveries: settings.max_deliveries,
            expects,
            ..Rules::default()
        };
        self.admin.create_queue(name, settings).await;
        self.track(name.into(), rules);
    }

    fn track(&mut self, source: Source, rules: Rules) {
        self.admin.declare(&source, rules);
        self.sources.push((self.admin.shard, source));
    }

    fn producer<F: Future<Output = ()> + Send + 'static>(&mut self, run: impl FnOnce(Client) -> F) {
        let client = self.client();
        self.producers.spawn(run(client));
    }

    fn consumer<F: Future<Output = ()> + Send + 'static>(&mut self, run: impl FnOnce(Client) -> F) {
        let client = self.client();
        self.consumers.spawn(run(client));
    }

    fn client(&mut self) -> Client {
        self.clients += 1;
        let mut client = Client::new(&self.admin.context, self.clients);
        client.enter(self.admin.shard);
        client
    }
}

/// How many messages retention has taken, or else what is left.
async fn trimmed_if_empty(client: &mut Client, source: &Source) -> Result<u64, String> {
    let Some(working) = source.working else {
        return trimmed_if_done(&client.count(source).await?);
    };
    // In this order, since that is how a job moves.
    for queue in [source.queue, working] {
        match client
            .count(&Source {
                queue,
                ..source.clone()
            })
            .await
        {
            // An empty list is deleted after a minute.
            Err(reason) if reason == "QUEUE_NOT_FOUND" => {}
            stats => drop(trimmed_if_done(&stats?)?),
        }
    }
    Ok(0)
}

fn trimmed_if_done(stats: &QueueStats) -> Result<u64, String> {
    let dead = stats.dead_lettered_out.saturating_sub(stats.redriven_in);
    match [
        stats.ready,
        stats.delayed,
        stats.in_flight,
        stats.parked,
        dead,
    ] {
        [0, 0, 0, 0, 0] => Ok(stats.cut),
        counts => Err(format!(
            "ready, delayed, in flight, parked and dead: {counts:?}"
        )),
    }
}
