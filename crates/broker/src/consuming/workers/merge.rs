//! Joins the reports of the nodes with each other, and with the sessions of the state.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::sync::Arc;

use ticketrail_core::limits::ROWS_PER_HOLD;
use ticketrail_core::{NamedView, QueueId, QueueView, SessionView, State, WallTime};
use tokio::time::sleep;

use super::report::BETWEEN_PARTS;
use super::roster::{RECEIVER_IDLE_MAX, ROWS_PER_QUEUE};
use super::{
    Identity, QueueWorkers, ServedQueue, Worker, WorkerQuery, WorkerReport, WorkerScope, consumes,
};
use crate::consuming::Deliverer;
use crate::input::names::QueueName;

/// The only protocol that has named consumers.
const NAMED_PROTOCOL: &str = "redis";

/// One queue's workers from all nodes' reports. A program that calls several nodes appears once.
#[derive(Debug, Default)]
pub(super) struct Merged {
    /// The queue's workers, oldest first, without the named consumers.
    workers: Vec<Worker>,
    receivers: u64,
    named: BTreeMap<Arc<str>, Worker>,
    last: Option<Worker>,
}

impl Deliverer {
    /// Merges the reports, and calls `take` with each queue's workers until it returns `false`. Returns whether all queues were taken.
    pub(crate) async fn merge_workers(
        &self,
        query: &WorkerQuery,
        reports: Vec<WorkerReport>,
        mut take: impl FnMut(QueueWorkers) -> bool,
    ) -> bool {
        // Stop at the first queue that any truncated report omits: from there on the counts would be incomplete.
        let end = reports.iter().filter_map(|report| report.ends_before).min();
        let mut merged = by_queue(reports);
        let (mut from, _) = query.scope.ids();
        loop {
            let replica = &self.log.replica;
            let (part, next) = replica.with_state(|state| part(state, query, from, &mut merged));
            let is_whole = |found: &QueueWorkers| end.is_none_or(|end| found.queue < end);
            if !part
                .into_iter()
                .all(|found| is_whole(&found) && take(found))
            {
                return false;
            }
            let Some(next) = next else {
                return end.is_none();
            };
            from = next;
            sleep(BETWEEN_PARTS).await;
        }
    }
}

pub(super) fn by_queue(reports: Vec<WorkerReport>) -> BTreeMap<QueueId, Merged> {
    let mut queues: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (queue, served) in reports.into_iter().flat_map(|report| report.queues) {
        queues.entry(queue).or_default().push(served);
    }
    let merged = |(queue, served)| (queue, Merged::of(served));
    queues.into_iter().map(merged).collect()
}

/// Lists the workers of the queues starting at `from`, as many as one lock of the state allows. Also returns the id to continue at.
pub(super) fn part(
    state: &State,
    query: &WorkerQuery,
    from: QueueId,
    merged: &mut BTreeMap<QueueId, Merged>,
) -> (Vec<QueueWorkers>, Option<QueueId>) {
    let (mut found, mut rows) = (Vec::new(), 0);
    let (_, last) = query.scope.ids();
    let is_named = matches!(query.scope, WorkerScope::Queue(_));
    let views = state.queues_in_order(from.0.checked_sub(1).map(QueueId));
    for view in views.take_while(|view| view.id <= last) {
        if rows >= ROWS_PER_HOLD {
            return (found, Some(view.id));
        }
        rows += ROWS_PER_QUEUE;
        if !query.scope.includes(view.namespace) {
            continue;
        }
        let mut unreported = Merged::default();
        let merged = merged.get_mut(&view.id).unwrap_or(&mut unreported);
        let named = named_workers(state, &view, mem::take(&mut merged.named));
        rows += named.len();
        let receivers = merged.receivers + named.len() as u64;
        if is_named || view.consumers > 0 || receivers > 0 || merged.last.is_some() {
            let most = query.per_queue as usize;
            let mut workers = merged.listed(state, &view, most);
            workers.extend(named.into_iter().take(most - workers.len()));
            rows += workers.len();
            let leased_at = state.oldest_lease(view.id);
            found.push(QueueWorkers {
                queue: view.id,
                namespace: view.namespace.to_owned(),
                name: QueueName::of(&view),
                streams: view.consumers,
                receivers,
                workers,
                last: merged.last.take(),
                oldest_lease_age_ms: leased_at.map(|at| state.lease_now().0.saturating_sub(at.0)),
            });
        }
    }
    (found, None)
}

impl Merged {
    fn of(nodes: Vec<ServedQueue>) -> Self {
        let (mut present, mut gone) = (Vec::new(), Vec::new());
        for served in nodes {
            present.extend(served.workers);
            gone.extend(served.last);
        }
        let (mut workers, receivers) = apart(present);
        let (gone_streams, mut gone_receivers) = apart(gone);
        // Do not count a program as departed if some node still reports it as active.
        gone_receivers.retain(|identity, _| !receivers.contains_key(identity));
        let gone = gone_streams.into_iter().chain(gone_receivers.into_values());
        let (named, programs): (Vec<_>, Vec<_>) =
            receivers.into_values().partition(|one| one.is_named);
        let by_name = |worker: Worker| (Arc::clone(&worker.name), worker);
        let count = programs.len() as u64;
        workers.extend(programs);
        workers.sort_by_key(|worker| worker.since);
        Self {
            workers,
            receivers: count,
            named: named.into_iter().map(by_name).collect(),
            last: gone.max_by_key(|worker| worker.seen_at),
        }
    }

    /// Returns up to `most` workers, oldest first. The state, not the reports, decides which sessions exist and which node serves each.
    fn listed(&self, state: &State, queue: &QueueView<'_>, most: usize) -> Vec<Worker> {
        let mut sessions = BTreeSet::new();
        let current = |worker: &Worker| {
            let Some(id) = worker.session else {
                // Cap at the queue's total: a `Receive` that was retried on another node is counted by both nodes.
                let in_flight = worker.in_flight.min(queue.in_flight);
                return Some(Worker {
                    in_flight,
                    ..worker.clone()
                });
            };
            let session = state.session(id).filter(consumes)?;
            let is_current = session.owner.node == worker.node && sessions.insert(id);
            is_current.then(|| with_session(&session, worker.clone()))
        };
        let mut listed: Vec<_> = self.workers.iter().filter_map(current).take(most).collect();
        let all = state.sessions_of(queue.id).filter(consumes);
        let unreported = all.filter(|session| !sessions.contains(&session.session));
        let unreported = unreported.take(most - listed.len());
        listed.extend(unreported.map(|session| with_session(&session, Worker::default())));
        listed
    }
}

/// The named consumers of a group that hold messages or have lately asked for some. The state has their leases, and `reported` their clients.
fn named_workers(
    state: &State,
    group: &QueueView<'_>,
    mut reported: BTreeMap<Arc<str>, Worker>,
) -> Vec<Worker> {
    let worker = |view: NamedView<'_>| {
        let idle_ms = state.lease_now().0.saturating_sub(view.named.seen_at.0);
        let is_there = view.held > 0 || u128::from(idle_ms) < RECEIVER_IDLE_MAX.as_millis();
        let unreported = || Worker {
            name: view.named.name.clone(),
            is_named: true,
            protocol: NAMED_PROTOCOL.into(),
            seen_at: WallTime(state.wall_now().0.saturating_sub(idle_ms)),
            ..Worker::default()
        };
        let known = reported.remove(&view.named.name);
        Some(Worker {
            session: Some(view.session),
            in_flight: view.held,
            ..known.or_else(|| is_there.then(unreported))?
        })
    };
    let mut workers: Vec<_> = state.named_consumers(group.id).filter_map(worker).collect();
    // The state has a name only from its first message on.
    workers.extend(reported.into_values());
    workers
}

/// Splits workers into (streaming consumers, programs that call `Receive`). Each program's counts are summed across nodes.
fn apart(workers: Vec<Worker>) -> (Vec<Worker>, BTreeMap<Identity, Worker>) {
    let (mut streams, mut receivers) = (Vec::new(), BTreeMap::new());
    for worker in workers {
        if worker.session.is_some() {
            streams.push(worker);
            continue;
        }
        match receivers.entry(worker.identity()) {
            Entry::Vacant(place) => {
                place.insert(worker);
            }
            Entry::Occupied(known) => add(known.into_mut(), &worker),
        }
    }
    (streams, receivers)
}

/// Adds the same program's activity on another node to `sum`.
fn add(sum: &mut Worker, other: &Worker) {
    if other.seen_at > sum.seen_at {
        sum.follow(other);
    }
    sum.since = sum.since.into_iter().chain(other.since).min();
    sum.delivered = sum.delivered.saturating_add(other.delivered);
    sum.delivered_per_second += other.delivered_per_second;
    sum.in_flight = sum.in_flight.saturating_add(other.in_flight);
}

fn with_session(session: &SessionView, reported: Worker) -> Worker {
    Worker {
        client: reported.client.or(session.client),
        node: session.owner.node,
        session: Some(session.session),
        in_flight: session.held,
        prefetch: session.prefetch,
        ..reported
    }
}
