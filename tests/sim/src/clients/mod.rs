//! Clients: what users of a broker do, over a connection to one node at a time, and what they were
//! told.

pub(crate) mod archive;
pub(crate) mod connections;
mod consumer;
mod letters;
mod limits;
mod messages;
pub(crate) mod neighbour;
pub(crate) mod orders;
mod owner;
mod publisher;
mod receiver;
pub(crate) mod redis;
pub(crate) mod reports;
mod routing;
mod settling;
pub(crate) mod streams;
pub(crate) mod topic;
pub(crate) mod transfers;

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_broker::Problem;
use ticketrail_core::{QueueId, QueueSettings, RetryBackoff};
use ticketrail_proto::error::Reason;
use tokio::time::Instant;

use super::dice::Dice;
use super::history::History;
use super::network::{Network, Reachable, is_damage};
use crate::handle::Handle;

/// The queue that all use; what it gives up goes to [`DEAD`].
pub(crate) const WORK: &str = "work";
/// Dead letters.
pub(crate) const DEAD: &str = "dead";
/// Its incarnation: it is the first queue that is made.
pub(crate) const DEAD_ID: QueueId = QueueId(1);
/// That of the work queue, which is the second one.
pub(crate) const WORK_ID: QueueId = QueueId(2);
/// Queues that exchanges lead to beside the work queue. They never give a message up.
pub(crate) const COPIES: [&str; 2] = ["audit", "search"];

/// Settings that every version of the state machine knows, so that nobody waits for a newer one.
pub(crate) fn plain_settings() -> QueueSettings {
    QueueSettings {
        max_deliveries: Some(0),
        retry_backoff: Some(RetryBackoff::NO_WAIT),
        ..QueueSettings::default()
    }
}

/// What a client's node may take for a call, where it is patient.
const PATIENCE: Duration = Duration::from_secs(2);
/// What it waits beyond that for the answer.
const ANSWER_WAIT: Duration = Duration::from_millis(200);

/// Refusals that no trouble explains.
const MIXED_UP: [Reason; 7] = [
    Reason::AlreadyExists,
    Reason::InvalidField,
    Reason::NamespaceNotFound,
    Reason::OutOfSequence,
    Reason::QueueNotFound,
    Reason::RequestIdReused,
    Reason::UnknownProducer,
];

/// What became of a call.
#[derive(Debug)]
pub(crate) enum Told<T> {
    Done(T),
    /// It surely did nothing.
    Refused(Problem),
    Unknown,
}

/// One client and the node that it is connected to.
pub(crate) struct Client {
    pub(crate) id: u64,
    pub(crate) network: Arc<Network>,
    pub(crate) history: Arc<History>,
    pub(crate) dice: Dice,
    stop: Arc<AtomicBool>,
    /// A planted bug: it reads without asking for a read index.
    stale_reads: bool,
    node: Option<u64>,
    made: u64,
}

impl Client {
    pub(crate) fn new(
        id: u64,
        network: Arc<Network>,
        history: Arc<History>,
        dice: Dice,
        stop: Arc<AtomicBool>,
        stale_reads: bool,
    ) -> Self {
        Self {
            id,
            network,
            history,
            dice,
            stop,
            stale_reads,
            node: None,
            made: 0,
        }
    }

    /// Works until told to stop, as the client of this number does.
    pub(crate) fn run(self) -> BoxFuture<'static, ()> {
        match self.id % 7 {
            0 | 4 => owner::run(self).boxed(),
            1 | 5 => publisher::run(self).boxed(),
            2 => receiver::run(self).boxed(),
            _ => consumer::run(self).boxed(),
        }
    }

    fn stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    async fn pause(&mut self, first_ms: u64, last_ms: u64) {
        let ms = self.dice.between(first_ms, last_ms);
        tokio::time::sleep(Duration::from_millis(ms)).await;
    }

    /// The node of the connection; another one where it is gone, and now and then.
    fn connection(&mut self) -> Option<Reachable> {
        let running = self.network.running();
        if running.is_empty() {
            return None;
        }
        let stays = self.dice.percent(95);
        let connected = running
            .iter()
            .find(|node| stays && Some(node.id) == self.node);
        let node = match connected {
            Some(node) => node.clone(),
            None => running[self.dice.below(running.len() as u64) as usize].clone(),
        };
        self.node = Some(node.id);
        Some(node)
    }

    /// Asks a node; the answer may be lost.
    pub(crate) async fn call<T, F>(&mut self, make: impl FnOnce(Handle, Instant) -> F) -> Told<T>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, Problem>> + Send + 'static,
    {
        let Some(node) = self.connection() else {
            self.pause(10, 50).await;
            return Told::Refused(Problem::no_leader(Duration::ZERO));
        };
        let patience = if self.dice.percent(10) {
            Duration::from_millis(self.dice.between(5, 300))
        } else {
            PATIENCE
        };
        let deadline = Instant::now() + patience;
        let broker = Handle::of_node(&node.broker);
        let task = node.life.spawn(make(broker, deadline));
        let answer = tokio::time::timeout_at(deadline + ANSWER_WAIT, task).await;
        let answer = match answer {
            Ok(Ok(answer)) if !self.dice.percent(1) => answer,
            _ => Err(Problem::outcome_unknown(Duration::ZERO)),
        };
        match answer {
            Ok(done) => Told::Done(done),
            Err(problem) if problem.reason() == Reason::OutcomeUnknown => {
                self.node = None;
                self.history.count(|counts| counts.unknown += 1);
                Told::Unknown
            }
            Err(problem) => {
                match problem.reason() {
                    Reason::NoLeader => self.node = None,
                    Reason::NotYet => self.history.count(|counts| counts.not_yet += 1),
                    Reason::Overloaded if problem.message().contains("in the archive") => {
                        self.history.reached("refused reads");
                    }
                    Reason::Corrupt if is_damage(problem.message()) => {
                        let told = format!("n{} refuses c{}: {problem}", node.id, self.id);
                        self.history.violation(told);
                    }
                    _ => {}
                }
                Told::Refused(problem)
            }
        }
    }

    /// Repeats a call until it is answered. Whoever waits for this client has the deadline.
    async fn until_answered<T, F>(&mut self, make: impl Fn(Handle, Instant) -> F) -> T
    where
        T: Send + 'static,
        F: Future<Output = Result<T, Problem>> + Send + 'static,
    {
        loop {
            match self.call(&make).await {
                Told::Done(done) => return done,
                Told::Refused(problem) if MIXED_UP.contains(&problem.reason()) => {
                    let told = format!("c{} is refused: {problem}", self.id);
                    self.history.violation(told);
                }
                Told::Refused(_) | Told::Unknown => {}
            }
            self.pause(5, 100).await;
        }
    }

    /// Whether to use what release 0.1.0 did not know: where the cluster knows it, and now and then before, when it is refused.
    fn uses_routing(&mut self) -> bool {
        self.history.has_routing() || self.dice.percent(10)
    }

    /// A queue to take messages from: mostly the work queue.
    fn some_queue(&mut self) -> &'static str {
        match self.dice.percent(15) {
            true => self.dice.pick::<&str>(&COPIES),
            false => WORK,
        }
    }
}
