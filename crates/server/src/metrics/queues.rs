//! Queue metrics, gathered a few queues at a time so that the state is never locked for long. Only a limited number of queues,
//! the oldest, get their own series; the rest are summed. The limit applies separately to work queues, streams and groups.

use std::time::{Duration, Instant};

use ticketrail_broker::OTHERS;
use ticketrail_broker::{Broker, QueueName, WorkerCounts};
use ticketrail_core::view::QueueView;
use ticketrail_core::{QueueId, State, WallTime};

use super::deduplication::DeduplicationIds;
use super::jobs::Jobs;
use super::numbers::{Numbers, Readings, readings, seconds_since};
use super::streams::Lag;
use crate::limits;

/// A queue that has series of its own.
#[derive(Debug)]
pub(super) struct Shown {
    namespace: String,
    /// The queue's name. For a consumer group, this combines the names of the stream and the group.
    name: QueueName,
    numbers: Numbers,
}

/// The metrics of all queues of one kind: work queues, streams or consumer groups.
#[derive(Debug, Default)]
pub(super) struct Series {
    /// The oldest queues, which get their own series.
    pub(super) shown: Vec<Shown>,
    /// The sum over the queues that are not in `shown`, if there are any.
    pub(super) others: Option<Numbers>,
    pub(super) count: usize,
}

impl Series {
    /// The labels (namespace, queue, group) and numbers of each queue that is shown, then those of the sum of the others.
    pub(super) fn labelled(&self) -> impl Iterator<Item = ([&str; 3], &Numbers)> {
        let shown = self.shown.iter().map(|shown| {
            let (queue, group) = (shown.name.queue(), shown.name.group());
            let labels = [shown.namespace.as_str(), queue, group.unwrap_or_default()];
            (labels, &shown.numbers)
        });
        shown.chain(self.others.as_ref().map(|sum| (["", OTHERS, OTHERS], sum)))
    }

    fn add(&mut self, view: &QueueView<'_>, numbers: &Numbers, shown_max: usize) {
        self.count += 1;
        match &mut self.others {
            _ if self.shown.len() < shown_max => self.shown.push(Shown {
                namespace: view.namespace.to_owned(),
                name: QueueName::of(view),
                numbers: *numbers,
            }),
            Some(sum) => sum.add(numbers),
            None => self.others = Some(*numbers),
        }
    }
}

/// The metrics of all queues, gathered at roughly the same time.
#[derive(Debug, Default)]
pub(super) struct Queues {
    pub(super) work: Series,
    pub(super) streams: Series,
    pub(super) groups: Series,
    /// The sum of all work queues.
    pub(super) all: Numbers,
    /// The wall time at which gathering began, in milliseconds.
    pub(super) now_ms: u64,
    pub(super) unroutable: u64,
    pub(super) producers: usize,
    pub(super) transactional_ids: usize,
    pub(super) open_transactions: usize,
    pub(super) sessions: usize,
    pub(super) jobs: Jobs,
    pub(super) deduplication_ids: DeduplicationIds,
    /// The longest time for which gathering held the lock on the state.
    pub(super) held: Duration,
}

impl Queues {
    /// Gathers the metrics of all queues. Up to `shown_max` queues of each kind get their own series.
    pub(super) async fn gather(broker: &Broker, shown_max: usize) -> Self {
        let mut queues = Self {
            now_ms: broker.wall_now_ms(),
            ..Self::default()
        };
        let mut after = None;
        loop {
            let page = broker.replica().with_state(|state| {
                // Measure only how long the lock is held, without the wait for it.
                let start = Instant::now();
                let page = queues.page(state, after, shown_max, |id| broker.worker_counts(id));
                queues.held = queues.held.max(start.elapsed());
                page
            });
            let Some(last) = page else { return queues };
            after = Some(last);
            // Yield, so that log entries can be applied. Applying needs the state's lock and, on a small machine, this thread.
            tokio::task::yield_now().await;
        }
    }

    /// Gathers the next queues. Returns the last one's id, or `None` if no more follow.
    fn page(
        &mut self,
        state: &State,
        after: Option<QueueId>,
        shown_max: usize,
        workers_of: impl Fn(QueueId) -> WorkerCounts,
    ) -> Option<QueueId> {
        if after.is_none() {
            self.unroutable = state.unroutable();
            self.producers = state.producers();
            self.transactional_ids = state.transactional_count();
            self.open_transactions = state.unfinished_transaction_count();
            self.sessions = state.sessions().count();
            self.jobs = Jobs::of(state);
            self.deduplication_ids = DeduplicationIds::of(state);
        }
        let mut last = None;
        let views = state.queues_in_order(after);
        for view in views.take(limits::QUEUES_PER_HOLD) {
            last = Some(view.id);
            self.add(state, &view, workers_of(view.id), shown_max);
        }
        last
    }

    fn add(
        &mut self,
        state: &State,
        view: &QueueView<'_>,
        workers: WorkerCounts,
        shown_max: usize,
    ) {
        if let Some(group) = view.group {
            // A stream that is being deleted may be gone before its groups.
            let stream = state.queue_by_id(group.stream);
            let lag = stream.and_then(|stream| Lag::of(view, &stream, self.now_ms));
            let numbers = Numbers {
                lag: lag.unwrap_or_default(),
                workers,
                ..Numbers::of(view)
            };
            return self.groups.add(view, &numbers, shown_max);
        }
        if view.stream.is_some() {
            let mut numbers = Numbers::of(view);
            let due = state.due_compaction(view.id, WallTime(self.now_ms));
            numbers.kept.compaction_due_since = due.map(|due| due.since.0);
            return self.streams.add(view, &numbers, shown_max);
        }
        let oldest_lease = match view.in_flight {
            0 => None,
            _ => state.oldest_lease(view.id),
        };
        let age = oldest_lease.map(|began| state.lease_now().0.saturating_sub(began.0));
        let (kept_results, result_bytes) = state.kept_results(view.id);
        let numbers = Numbers {
            kept_results,
            result_bytes,
            oldest_lease_age: age.unwrap_or_default(),
            workers,
            ..Numbers::of(view)
        };
        self.all.add(&numbers);
        self.work.add(view, &numbers, shown_max);
    }
}

/// The metrics that each work queue has.
pub(super) const OF_EACH: Readings = readings! { |queue, now_ms|
    QUEUE_READY: queue.ready,
    QUEUE_IN_FLIGHT: queue.in_flight,
    QUEUE_DELAYED: queue.delayed,
    QUEUE_PARKED: queue.parked,
    QUEUE_WAITING_DEAD_LETTERS: queue.waiting_dead_letters,
    QUEUE_BYTES: queue.bytes,
    QUEUE_OLDEST_READY_AGE: seconds_since(queue.oldest_ready, now_ms),
    QUEUE_CONSUMERS: queue.consumers,
    QUEUE_FAILING: queue.failing,
    QUEUE_OLDEST_LEASE_AGE: queue.oldest_lease_age as f64 / 1e3,
    QUEUE_PAUSED: queue.paused,
    QUEUE_PUBLISHED: queue.counters.published,
    QUEUE_PUBLISHED_BYTES: queue.counters.published_bytes,
    QUEUE_DELIVERED: queue.counters.granted,
    QUEUE_REDELIVERED: queue.counters.redelivered,
    QUEUE_ACKNOWLEDGED: queue.counters.acknowledged,
    QUEUE_LEASES_EXPIRED: queue.counters.leases_expired,
    QUEUE_DEAD_LETTERED_IN: queue.counters.dead_lettered_in,
    QUEUE_REDRIVEN_IN: queue.counters.redriven_in,
    QUEUE_DEAD_LETTERED_OUT: queue.counters.dead_lettered_out,
    QUEUE_EXPIRED: queue.counters.expired,
    QUEUE_DROPPED: queue.counters.dropped,
    QUEUE_PURGED: queue.counters.purged,
    QUEUE_MOVED: queue.counters.moved,
    QUEUE_KEYS: queue.keys,
    QUEUE_WAITING_FOR_KEY: queue.waiting_for_key,
    QUEUE_HELD_KEYS: queue.held_keys,
    QUEUE_DEDUPLICATION_IDS: queue.deduplication_ids,
    QUEUE_DEDUPLICATED: queue.counters.deduplicated,
    QUEUE_KEPT_RESULTS: queue.kept_results,
    QUEUE_RESULT_BYTES: queue.result_bytes,
};

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::names::{self, Metric};
    use ticketrail_core::command::{
        Bootstrap, CreateGroup, CreateQueue, Publish, PublishRun, SetVersion, Timing,
    };
    use ticketrail_core::{
        Command, Entry, QueueKind, QueueSettings, STATE_VERSION, Stamps, StreamPosition,
    };

    use super::super::streams::{OF_GROUPS, OF_STREAMS};

    /// Builds a state with 10 messages published to each queue. If `groups` is not empty, each is a stream with those groups that retains 8.
    fn state_of(queues: usize, groups: &[&str]) -> State {
        let mut state = State::new();
        let mut index = 0;
        let mut apply = |commands| {
            index += 1;
            let stamps = Stamps::default();
            state
                .apply(
                    index,
                    &Entry {
                        stamps,
                        commands,
                        acts: Vec::new(),
                    },
                    &(),
                )
                .unwrap();
        };
        apply(vec![Command::Bootstrap(Bootstrap {
            cluster_id: 1,
            hash_seed: 1,
        })]);
        let mut settings = QueueSettings::default();
        if !groups.is_empty() {
            let version = STATE_VERSION;
            apply(vec![Command::SetVersion(SetVersion { version })]);
            (settings.kind, settings.max_messages) = (QueueKind::Stream, Some(8));
        }
        for k in 0..queues {
            let queue = format!("queue {k}");
            let runs = vec![PublishRun {
                exchange: "".into(),
                priority: ticketrail_core::limits::PRIORITY_DEFAULT,
                routing_key: queue.clone(),
                count: 10,
                bytes: 100,
                mandatory: true,
                timing: Timing::default(),
                options: Default::default(),
            }];
            let namespace = "default".to_owned();
            apply(vec![Command::CreateQueue(CreateQueue {
                namespace: namespace.clone(),
                queue: queue.clone(),
                settings: settings.clone(),
            })]);
            for group in groups {
                apply(vec![Command::CreateGroup(CreateGroup {
                    namespace: namespace.clone(),
                    stream: queue.clone(),
                    group: (*group).to_owned(),
                    start: StreamPosition::Earliest,
                    settings: QueueSettings::default(),
                })]);
            }
            apply(vec![Command::Publish(Publish {
                namespace,
                producer: None,
                atomic: false,
                runs,
                takes: None,
                request: None,
                keys: Vec::new(),
                deduplication_ids: Vec::new(),
                publisher: ticketrail_core::UserId::ANONYMOUS,
            })]);
        }
        state
    }

    #[test]
    fn streams_and_groups_have_series_of_their_own_and_are_bounded() {
        let (state, mut queues) = (state_of(3, &["billing", "audit"]), Queues::default());
        queues.page(&state, None, 2, |_| WorkerCounts::default());
        assert_eq!((queues.work.count, queues.all.ready), (0, 0));
        let samples = |wanted: &Metric| {
            let (series, metrics) = match wanted.labels.len() {
                2 => (&queues.streams, OF_STREAMS),
                _ => (&queues.groups, OF_GROUPS),
            };
            let found = metrics
                .iter()
                .find(|(metric, _)| metric.name == wanted.name);
            let all = series.labelled().filter_map(|(labels, numbers)| {
                let value = found.unwrap().1(numbers, 0)?;
                Some(format!(
                    "{} {value}",
                    labels[1..wanted.labels.len()].join("/")
                ))
            });
            all.collect::<Vec<_>>().join(", ")
        };
        for (metric, expected) in [
            (&names::STREAM_MESSAGES, "queue 0 8, queue 1 8, tr.other 8"),
            (&names::STREAM_CUT, "queue 0 2, queue 1 2, tr.other 2"),
            (
                &names::STREAM_RETENTION_BYTES,
                "queue 0 80, queue 1 80, tr.other 80",
            ),
            (&names::STREAM_RETENTION_SECONDS, ""),
            (
                &names::GROUP_LAG,
                "queue 0/billing 8, queue 0/audit 8, tr.other/tr.other 32",
            ),
            (
                &names::GROUP_CUT,
                "queue 0/billing 2, queue 0/audit 2, tr.other/tr.other 8",
            ),
            (
                &names::GROUP_RETENTION_USED,
                "queue 0/billing 1, queue 0/audit 1, tr.other/tr.other 1",
            ),
        ] {
            assert_eq!(samples(metric), expected, "{}", metric.name);
        }
    }

    #[test]
    fn ten_thousand_groups_are_gathered_in_short_holds_and_have_few_series() {
        let groups: Vec<String> = (0..10_000).map(|k| format!("group {k}")).collect();
        let groups: Vec<&str> = groups.iter().map(String::as_str).collect();
        let state = state_of(1, &groups);
        let (mut queues, mut after) = (Queues::default(), None);
        loop {
            let before = queues.groups.count;
            after = queues.page(&state, after, 1_000, |_| WorkerCounts::default());
            assert!(queues.groups.count - before <= limits::QUEUES_PER_HOLD);
            if after.is_none() {
                break;
            }
        }
        assert_eq!((queues.streams.count, queues.groups.count), (1, 10_000));
        assert_eq!(queues.groups.labelled().count(), 1_001);
        let (_, lag) = OF_GROUPS
            .iter()
            .find(|(metric, _)| metric.name == names::GROUP_LAG.name)
            .unwrap();
        assert_eq!(lag(&queues.groups.others.unwrap(), 0), Some(9_000.0 * 8.0));
    }

    /// To reproduce the figures in the docs, run with `TICKETRAIL_SCRAPE_QUEUES=100000` and `--release --nocapture`.
    #[test]
    fn all_queues_are_counted_once_and_the_oldest_shown() {
        let count = std::env::var("TICKETRAIL_SCRAPE_QUEUES");
        let count = count.map_or(1_700, |text| text.parse().unwrap());
        let state = state_of(count, &[]);
        let start = Instant::now();
        let (mut queues, mut after, mut held) = (Queues::default(), None, Duration::ZERO);
        loop {
            let hold = Instant::now();
            let last = queues.page(&state, after, 1_000, |_| WorkerCounts::default());
            held = held.max(hold.elapsed());
            let Some(last) = last else { break };
            after = Some(last);
        }
        let all = start.elapsed();
        println!("{count} queues gathered in {all:?}, the state held for {held:?} at most");
        assert_eq!(
            (queues.work.count, queues.all.ready),
            (count, count as u64 * 10)
        );
        let names: Vec<_> = queues
            .work
            .shown
            .iter()
            .map(|shown| shown.name.queue().to_owned())
            .collect();
        let oldest: Vec<_> = (0..1_000).map(|k| format!("queue {k}")).collect();
        assert_eq!(names, oldest);
        let others = queues.work.others.unwrap();
        assert_eq!(others.counters.published, (count as u64 - 1_000) * 10);
    }
}
