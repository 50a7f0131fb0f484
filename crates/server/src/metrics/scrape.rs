//! One answer of `/metrics`, gathered and written piece by piece.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use ticketrail_core::State;
use ticketrail_gateway::Gateway;
use ticketrail_gateway::metrics::Connections;
use tokio::sync::{Mutex, mpsc};
use tokio::time::timeout;

use super::exchanges::Exchanges;
use super::node::{self, Machine};
use super::numbers::{MonotonicSum, Readings};
use super::process::Process;
use super::queues::{OF_EACH, Queues, Series};
use super::quotas::Quotas;
use super::schedules::Schedules;
use super::streams::{OF_GROUPS, OF_STREAMS};
use super::targets::Targets;
use super::text::Text;
use super::{archive, caps, names as n, workers};
use crate::host::data_folder::DataFolder;
use crate::limits;
use crate::node::SharedNode;

/// The sources of a node's metrics.
pub(crate) struct MetricSources {
    pub(crate) node: SharedNode,
    pub(crate) gateway: Arc<Gateway>,
    pub(crate) data_dir: PathBuf,
    /// Maximum queues that have their own series.
    pub(crate) queues_max: usize,
    pub(crate) clients: Arc<Connections>,
    pub(crate) peers: Arc<Connections>,
    pub(crate) scrapers: Arc<Connections>,
    /// The summed counters of the work queues, streams and groups without their own series. A scrape holds the lock to its end.
    others: Mutex<[MonotonicSum; 3]>,
    pub(super) targets: Targets,
}

/// The scraper has disconnected or stopped reading.
struct Gone;

impl MetricSources {
    pub(crate) fn new(
        node: SharedNode,
        gateway: Arc<Gateway>,
        data_dir: PathBuf,
        queues_max: usize,
        scrapers: Arc<Connections>,
    ) -> Self {
        Self {
            node,
            gateway,
            data_dir,
            queues_max,
            clients: Arc::default(),
            peers: Arc::default(),
            scrapers,
            others: Mutex::default(),
            targets: Targets::default(),
        }
    }

    /// Gathers all metrics and sends the text to `pieces`. Stops early if the scraper stops reading. Only one scrape runs at a time.
    pub(super) async fn scrape(&self, pieces: mpsc::Sender<Bytes>) {
        let mut others = self.others.lock().await;
        // An error means that the scraper is gone, so there is nobody to report it to.
        let _ = self.write(&mut others, &pieces).await;
    }

    async fn write(
        &self,
        others: &mut [MonotonicSum; 3],
        pieces: &mpsc::Sender<Bytes>,
    ) -> Result<(), Gone> {
        let start = Instant::now();
        let machine = self.machine().await;
        let replica = self.node.broker.replica();
        let mut queues = Queues::gather(&self.node.broker, self.queues_max).await;
        let exchanges = Exchanges::gather(replica).await;
        let now_ms = queues.now_ms;
        let all = [&mut queues.work, &mut queues.streams, &mut queues.groups];
        for (series, monotonic) in all.into_iter().zip(others) {
            if let Some(sum) = &mut series.others {
                monotonic.grow(sum);
            }
        }
        let mut text = Text::default();
        node::write(self, &machine, &mut text);
        sums(&queues, &mut text);
        queues.jobs.write(&mut text);
        queues.deduplication_ids.write(&mut text);
        let replica = self.node.broker.replica();
        let providers = self.node.broker.oidc_reachability();
        if !providers.is_empty() {
            let up = providers
                .iter()
                .map(|(name, is_up)| (&**name, u8::from(*is_up)));
            text.each(&n::OIDC_PROVIDER_UP, up);
        }
        text.one(
            &n::INDEX_PAGES,
            replica.with_state(|state| state.page_count()),
        );
        text.one(&n::INDEX_PAGE_READS, replica.page_reads());
        archive::write(self.node.broker.archive_status().as_ref(), &mut text);
        caps::write(&replica.with_state(State::caps), &mut text);
        replica.with_state(Quotas::of).write(&mut text);
        replica.with_state(Schedules::of).write(now_ms, &mut text);
        text.one(&n::EXCHANGES, exchanges.count);
        text.one(&n::BINDINGS, exchanges.bindings);
        text.begin(&n::EXCHANGE_UNROUTABLE);
        for exchange in &exchanges.losing {
            let labels = [exchange.namespace.as_str(), exchange.name.as_str()];
            text.sample(&n::EXCHANGE_UNROUTABLE, &labels, exchange.unroutable);
        }
        text.one(&n::SCRAPE_HELD_SECONDS, queues.held.as_secs_f64());
        text.one(&n::SCRAPE_SECONDS, start.elapsed().as_secs_f64());
        write_series(&queues.work, OF_EACH, now_ms, &mut text, pieces).await?;
        for (metric, samples) in workers::OF_EACH {
            text.begin(metric);
            for ([namespace, queue, _], numbers) in queues.work.labelled() {
                samples(&mut text, [namespace, queue], &numbers.workers, now_ms);
                send_if_full(&mut text, pieces).await?;
            }
        }
        write_series(&queues.streams, OF_STREAMS, now_ms, &mut text, pieces).await?;
        write_series(&queues.groups, OF_GROUPS, now_ms, &mut text, pieces).await?;
        send(&mut text, pieces).await
    }

    /// Takes the measurements that need system calls, on a thread that may block.
    async fn machine(&self) -> Machine {
        let root = self.data_dir.clone();
        let look = move || Machine {
            process: Process::read(),
            data: DataFolder::look(&root).ok(),
        };
        tokio::task::spawn_blocking(look).await.unwrap_or_default()
    }
}

fn sums(queues: &Queues, text: &mut Text) {
    let states = [
        ("ready", queues.all.ready),
        ("in_flight", queues.all.in_flight),
        ("delayed", queues.all.delayed),
        ("parked", queues.all.parked),
    ];
    text.each(&n::MESSAGES, states);
    let (work, streams) = (&queues.work, &queues.streams);
    text.one(&n::QUEUES, work.count + streams.count);
    text.one(&n::QUEUES_SHOWN, work.shown.len() + streams.shown.len());
    text.one(&n::GROUPS, queues.groups.count);
    text.one(&n::GROUPS_SHOWN, queues.groups.shown.len());
    text.one(&n::UNROUTABLE, queues.unroutable);
    text.one(&n::PRODUCERS, queues.producers);
    text.one(&n::TRANSACTIONAL_IDS, queues.transactional_ids);
    text.one(&n::OPEN_TRANSACTIONS, queues.open_transactions);
    text.one(&n::ATTACHED_SESSIONS, queues.sessions);
}

async fn send_if_full(text: &mut Text, pieces: &mpsc::Sender<Bytes>) -> Result<(), Gone> {
    match text.len() >= limits::SCRAPE_PIECE_BYTES {
        true => send(text, pieces).await,
        false => Ok(()),
    }
}

async fn send(text: &mut Text, pieces: &mpsc::Sender<Bytes>) -> Result<(), Gone> {
    let piece = Bytes::from(text.take());
    // A scraper that stops reading blocks all others, since only one is served at a time.
    match timeout(limits::SCRAPE_READ_MAX, pieces.send(piece)).await {
        Ok(sent) => sent.map_err(|_| Gone),
        Err(_) => Err(Gone),
    }
}

async fn write_series(
    series: &Series,
    metrics: Readings,
    now_ms: u64,
    text: &mut Text,
    pieces: &mpsc::Sender<Bytes>,
) -> Result<(), Gone> {
    for (metric, value) in metrics {
        text.begin(metric);
        for (labels, numbers) in series.labelled() {
            if let Some(value) = value(numbers, now_ms) {
                text.sample(metric, &labels[..metric.labels.len()], value);
            }
            send_if_full(text, pieces).await?;
        }
    }
    Ok(())
}
