//! Clients of a fifth namespace, which use the broker as the AMQP port does: a publisher without a producer, and workers whose sessions
//! and queues end with their connections.

mod publisher;
mod worker;

use std::collections::BTreeSet;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{join, join_all};
use ticketrail_broker::{NewMessage, Problem, Valid};
use ticketrail_core::{QueueSettings, State};
use ticketrail_proto::error::Reason;
use ticketrail_proto::v1;

use super::messages::to_queue;
use super::{Client, plain_settings};
use crate::dice::Dice;
use crate::handle::Handle;
use crate::history::History;
use crate::names;

pub(crate) const NAMESPACE: &str = "connections";
/// The only queue that outlives the connections.
const JOBS: &str = "jobs";
/// How often to look, 100 ms apart, whether the sessions of the last connections have ended.
const LOOKS_MAX: usize = 150;

/// Errors that faults or other workers explain.
const EXPECTED: [Reason; 7] = [
    Reason::NoLeader,
    Reason::NotYet,
    Reason::OutcomeUnknown,
    Reason::Overloaded,
    Reason::QueueInUse,
    Reason::QueueNotFound,
    Reason::SessionNotFound,
];

/// The node's end of one connection.
struct Connection {
    /// Unique in a simulation.
    name: String,
    broker: Handle,
    history: Arc<History>,
    dice: Dice,
    messages: u64,
}

/// Works until the clients are told to stop and each worker has connected, then checks that the connections left nothing behind.
pub(crate) fn run(client: &mut dyn FnMut() -> Client) -> impl Future<Output = ()> + Send + use<> {
    let (mut owner, workers) = (client(), [client(), client()]);
    async move {
        owner
            .until_answered(|broker, by| async move {
                let (namespace, jobs) = (names::namespace(NAMESPACE), names::name(NAMESPACE, JOBS));
                broker
                    .create_namespace(namespace, Valid::no_labels(), by)
                    .await?;
                broker
                    .create_queue(jobs, broker.valid(settings()), Valid::no_labels(), by)
                    .await
            })
            .await;
        let workers = join_all(workers.map(worker::run));
        let ((), lasting) = join(publisher::run(&mut owner), workers).await;
        let lasting = lasting.into_iter().flatten().chain([JOBS.to_owned()]);
        let lasting: BTreeSet<String> = lasting.collect();
        owner.check_nothing_is_left_but(&lasting).await;
    }
}

/// The lease is shorter than many connections, so bound sessions need their renewals.
fn settings() -> QueueSettings {
    QueueSettings {
        lease_ms: 1_000,
        ..plain_settings()
    }
}

impl Client {
    /// Runs `serve` on a node, until it ends, the node dies, or the connection breaks at a random moment.
    async fn connect<F>(&mut self, serve: impl FnOnce(Connection) -> F)
    where
        F: Future<Output = Result<(), Problem>> + Send + 'static,
    {
        self.pause(10, 200).await;
        self.node = None;
        let Some(node) = self.connection() else {
            return;
        };
        self.made += 1;
        let served = serve(Connection {
            name: format!("c{}-{}", self.id, self.made),
            broker: Handle::of_node(&node.broker),
            history: self.history.clone(),
            dice: Dice::new(self.dice.next(), 0),
            messages: 0,
        });
        let longest_ms = *self.dice.pick(&[20, 3_000, 3_000, 3_000]);
        let lifetime = Duration::from_millis(self.dice.between(1, longest_ms));
        let ended = node.life.spawn(tokio::time::timeout(lifetime, served));
        if let Ok(Ok(Err(problem))) = ended.await
            && !EXPECTED.contains(&problem.reason())
        {
            self.history
                .violation(format!("a connection of c{} fails: {problem}", self.id));
        }
    }

    async fn check_nothing_is_left_but(&mut self, lasting: &BTreeSet<String>) {
        let mut left = Vec::new();
        for _ in 0..LOOKS_MAX {
            left = self
                .until_answered(|broker, by| async move {
                    broker.node.read(by, queues_and_sessions).await
                })
                .await;
            left.retain(|name| !lasting.contains(name));
            if left.is_empty() {
                return;
            }
            self.pause(100, 100).await;
        }
        self.history
            .violation(format!("these outlive their connections: {left:?}"));
    }
}

fn queues_and_sessions(state: &State) -> Vec<String> {
    let mut found = Vec::new();
    for queue in state.queues(NAMESPACE, None) {
        found.push(queue.name.to_owned());
        if queue.in_flight > 0 {
            found.push(format!("leases in `{}`", queue.name));
        }
    }
    let bound = state.sessions().filter(|session| session.mode.bound);
    found.extend(bound.map(|session| format!("{session:?}")));
    found
}

impl Connection {
    /// A message that nobody made before.
    fn message(&mut self, queue: &str) -> NewMessage {
        self.messages += 1;
        let message = v1::Message {
            body: format!("{} {}", self.name, self.messages).into(),
            ..v1::Message::default()
        };
        let message = to_queue(queue, &message);
        self.history.publish_tried(std::slice::from_ref(&message));
        message
    }

    /// The time until the client's next request. Half of the requests come before the last one can be committed.
    fn gap(&mut self) -> Duration {
        let longest_ms = *self.dice.pick(&[2, 300]);
        Duration::from_millis(self.dice.between(0, longest_ms))
    }
}
