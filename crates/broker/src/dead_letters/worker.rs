//! The background task for dead letters. It is idle unless this node leads and has work. It serves the queues that forward dead letters to
//! exchanges, and then each job, one short turn at a time, so that a large queue or job does not delay the others for long.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::sync::Arc;

use futures::future::join_all;
use ticketrail_core::{JobId, JobState, JobTask, QueueId, State, split_group};
use tokio::time::Instant;

use super::forwarding::Forwarding;
use super::job::Job;
use super::rate_limiter::RateLimiter;
use crate::bodies::Bodies;
use crate::contents::filter::MessageFilter;
use crate::hub::dead_letter_news::PendingNews;
use crate::log::Log;
use crate::runtime::sleep_until_some;

/// How many queues forward their dead letters concurrently, since each spends its time waiting for a commit.
const QUEUES_TOGETHER: usize = 32;

/// Runs dead-letter jobs and forwarding while this node leads. Returns when the replica stops.
pub(crate) async fn work(log: Arc<Log>, browsed: Arc<Bodies>) {
    let mut leadership = log.leadership.clone();
    let mut worker = DeadLetterWorker::default();
    loop {
        let lead = *leadership.borrow_and_update();
        // Once an entry of this term is applied, so are all entries of earlier leaders.
        let knows_all = log.hub.applied_term() == lead.term;
        let due = match lead.is_leader && knows_all {
            true => worker.turn(&log, &browsed).await,
            false => {
                worker = DeadLetterWorker::default();
                None
            }
        };
        if due.is_some_and(|due| due <= Instant::now()) {
            continue;
        }
        tokio::select! {
            changed = leadership.changed() => if changed.is_err() { return },
            () = log.hub.letters.came(), if lead.is_leader => {}
            () = sleep_until_some(due) => {}
        }
    }
}

/// Logs how many letters a job has deleted, when it is done, cancelled or paused. The node that took the call logged the caller.
fn tell_deleted(log: &Log, id: JobId) {
    let job = log.replica.with_state(|state| state.job(id).cloned());
    if let Some(job) = job.filter(|job| job.task == JobTask::Delete) {
        let (name, group) = split_group(&job.queue_name);
        tracing::info!(
            namespace = job.namespace,
            name,
            group,
            messages = job.moved,
            job = id.0,
            "a job deleted dead letters"
        );
    }
}

/// The leader's running jobs and forwarding queues.
#[derive(Default)]
struct DeadLetterWorker {
    /// The running jobs; `None` for one that this node cannot work on.
    jobs: BTreeMap<JobId, Option<Job>>,
    /// The rate limiters of paused jobs that ran on this node. Without them, every resume would send letters immediately.
    paused: BTreeMap<JobId, RateLimiter>,
    /// The queues whose dead letters go to exchanges.
    queues: BTreeMap<QueueId, Forwarding>,
    /// Whether `queues` has been loaded from the state.
    knows_queues: bool,
}

impl DeadLetterWorker {
    /// Runs one turn of every queue and job that is ready. Returns when to run again.
    async fn turn(&mut self, log: &Log, browsed: &Bodies) -> Option<Instant> {
        let pending = log.hub.letters.take();
        self.look_for_jobs(log);
        self.look_for_queues(log, &pending);
        let mut turns = Vec::new();
        for (queue, forwarding) in &mut self.queues {
            if forwarding.is_due(Instant::now()) {
                turns.push(forwarding.turn(log, browsed, *queue));
            }
            if turns.len() >= QUEUES_TOGETHER {
                join_all(mem::take(&mut turns)).await;
            }
        }
        join_all(turns).await;
        for job in self.jobs.values_mut().flatten() {
            if job.due() <= Instant::now() {
                job.turn(log, browsed).await;
            }
        }
        let queues = self.queues.values().filter_map(Forwarding::due);
        let jobs = self.jobs.values().flatten().map(Job::due);
        queues.chain(jobs).min()
    }

    /// Takes up new jobs and drops finished ones.
    fn look_for_jobs(&mut self, log: &Log) {
        let open = log.replica.with_state(|state| {
            let open = state.jobs().filter(|(_, job)| !job.has_ended());
            let open = open.map(|(id, job)| (id, job.state));
            open.collect::<BTreeMap<JobId, JobState>>()
        });
        let runs = |id: &JobId| open.get(id) == Some(&JobState::Running);
        for (id, job) in &self.jobs {
            if let Some(job) = job.as_ref().filter(|_| !runs(id)) {
                self.paused.insert(*id, job.limiter());
            }
        }
        for id in self.jobs.keys().filter(|id| !runs(id)) {
            tell_deleted(log, *id);
        }
        self.jobs.retain(|id, _| runs(id));
        self.paused.retain(|id, _| open.contains_key(id));
        let now = Instant::now();
        for id in open.keys().copied().filter(runs) {
            let new = || take_up(log, id, self.paused.remove(&id), now);
            self.jobs.entry(id).or_insert_with(new);
        }
    }

    /// Refreshes the set of forwarding queues. Scans the state only if there may be work, since a long scan delays applying entries.
    fn look_for_queues(&mut self, log: &Log, pending: &PendingNews) {
        let now = Instant::now();
        let knows_all = mem::replace(&mut self.knows_queues, true);
        let is_news = pending.parked.is_any() || pending.ways;
        if knows_all && !is_news && !self.queues.values().any(|queue| queue.is_due(now)) {
            return;
        }
        let look = |state: &State| state.forwarding().collect::<BTreeSet<QueueId>>();
        let forwarding = log.replica.with_state(look);
        self.queues.retain(|queue, _| forwarding.contains(queue));
        for (queue, known) in &mut self.queues {
            if pending.parked.is_in(*queue) {
                known.more_came(now);
            }
            if pending.ways {
                known.routes_changed(now);
            }
        }
        for queue in forwarding {
            let new = || Forwarding::new(now);
            self.queues.entry(queue).or_insert_with(new);
        }
    }
}

/// Prepares a job to run here. `None` if it is gone, or if its filter comes from a newer release.
fn take_up(log: &Log, id: JobId, limiter: Option<RateLimiter>, now: Instant) -> Option<Job> {
    let look = |state: &State| {
        let job = state.job(id)?;
        Some((job.filter.clone(), job.rate, job.moved))
    };
    let (filter, rate, moved) = log.replica.with_state(look)?;
    let filter = MessageFilter::decode(&filter);
    if filter.is_none() {
        tracing::error!(
            job = id.0,
            "this node cannot read which dead letters an operation selects, and skips them: let a node of a newer release lead, or \
             cancel the operation"
        );
    }
    let limiter = limiter.unwrap_or_else(|| match moved {
        0 => RateLimiter::new(rate, now),
        _ => RateLimiter::taken_over(rate, now),
    });
    Some(Job::new(id, filter?, limiter, now))
}
