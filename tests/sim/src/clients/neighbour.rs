//! The only client of a second namespace. Its queues, its exchange, its producer and the ids of its requests and attempts are called
//! like those of the others. Since nobody else works there, it knows what each of its queues must hold.
//!
//! That is more than the model can tell, which sees the log alone: not what an id is made of, nor which letters a job was meant for.
//! A call whose outcome is unknown may take effect much later, so none is made that would do harm in another round.

use std::collections::BTreeSet;
use std::future::Future;

use ticketrail_broker::internals::{Delivery, FailureReasons, settle_leases};
use ticketrail_broker::{
    JobRequest, MessageFilter, NewMessage, Problem, Urgency, Valid, internals,
};
use ticketrail_core::command::{SettleKind, SettleRange};
use ticketrail_core::{
    Binding, BindingRule, DeadLetter, Destination, ExchangeSettings, ExchangeType, JobId, JobTask,
    MessageId, Offset, QueueSettings, Rate, State,
};
use ticketrail_proto::error::Reason;
use ticketrail_proto::v1;
use ticketrail_proto::v1::JobState;
use tokio::time::Instant;

use super::super::history::ids;
use super::super::invariants::Violation;
use super::messages::{batch_of, checked, span};
use super::routing::ROUTING_KEY;
use super::{COPIES, Client, DEAD, Told, WORK, plain_settings};
use crate::handle::Handle;
use crate::names;

/// One character more than that of the others.
const NAMESPACE: &str = "default2";
/// Theirs of this name is of another type, and leads to more queues.
const EXCHANGE: &str = "events";
/// Where one of two jobs sends its letters.
const ASIDE: &str = COPIES[0];
/// Messages of a round that shall end in each of its three queues.
pub(crate) const EACH: usize = 2;

/// Refusals that no trouble explains.
const MIXED_UP: [Reason; 6] = [
    Reason::AlreadyExists,
    Reason::NamespaceNotFound,
    Reason::QueueNotFound,
    Reason::ExchangeNotFound,
    Reason::JobNotFound,
    Reason::RequestIdReused,
];

struct Neighbour {
    client: Client,
    round: u64,
}

/// Works once the cluster knows jobs: one round at least, and the last one to its end, which leaves its queues empty.
pub(crate) async fn run(mut client: Client) {
    while !client.history.has_routing() {
        client.pause(50, 100).await;
    }
    let mut neighbour = Neighbour { client, round: 0 };
    let mut worked = neighbour.work().await;
    if neighbour.client.history.has_forgotten_request() {
        // It may have messages that it cannot know of.
        worked = neighbour.clear_up().await;
    }
    if let Err(what) = worked {
        let what = format!("in `{NAMESPACE}`, round {}: {what}", neighbour.round);
        neighbour.client.history.violation(what);
    }
}

impl Neighbour {
    async fn work(&mut self) -> Result<(), Violation> {
        self.declare().await?;
        while self.round == 0 || !self.client.stopped() {
            self.round += 1;
            self.sort_letters().await?;
            self.open_producer().await?;
            let history = &self.client.history;
            history.count(|counts| counts.neighbour_rounds += 1);
            self.client.pause(200, 1_500).await;
        }
        Ok(())
    }

    async fn clear_up(&mut self) -> Result<(), Violation> {
        for queue in [WORK, ASIDE, DEAD] {
            self.settle_all(queue, SettleKind::Ack).await?;
        }
        Ok(())
    }

    async fn declare(&mut self) -> Result<(), Violation> {
        self.insist(|broker, by| async move {
            broker
                .create_namespace(names::namespace(NAMESPACE), Valid::no_labels(), by)
                .await
        })
        .await?;
        for queue in [DEAD, WORK, ASIDE] {
            self.insist(|broker, by| async move {
                let settings = QueueSettings {
                    lease_ms: 2_000,
                    dead_letter: (queue == WORK).then(|| DeadLetter::queue(DEAD)),
                    ..plain_settings()
                };
                broker
                    .create_queue(
                        names::name(NAMESPACE, queue),
                        broker.valid(settings),
                        Valid::no_labels(),
                        by,
                    )
                    .await
            })
            .await?;
        }
        self.insist(|broker, by| async move {
            let fanout = ExchangeSettings {
                kind: ExchangeType::Fanout,
                ..ExchangeSettings::default()
            };
            broker
                .create_exchange(
                    names::name(NAMESPACE, EXCHANGE),
                    broker.valid(fanout),
                    Valid::no_labels(),
                    by,
                )
                .await?;
            let binding = Binding {
                exchange: EXCHANGE.to_owned(),
                to: Destination::Queue(WORK.to_owned()),
                rule: BindingRule::default(),
            };
            broker
                .create_binding(
                    names::namespace(NAMESPACE),
                    broker.valid(binding),
                    Valid::no_labels(),
                    by,
                )
                .await
                .map(drop)
        })
        .await
    }

    /// Makes dead letters, each of which says where it shall end. Two jobs at once send theirs there, and leave the rest.
    async fn sort_letters(&mut self) -> Result<(), Violation> {
        let queues = [WORK, ASIDE, DEAD];
        let ends = queues.repeat(EACH);
        let published = self.publish(&ends).await?;
        self.settle_all(WORK, SettleKind::Reject).await?;
        self.must_hold(DEAD, published.iter().copied().collect())
            .await?;

        let to = Some(DeadLetter::queue(ASIDE));
        let jobs = [
            (WORK, JobTask::Redrive { to: None }),
            (ASIDE, JobTask::Redrive { to }),
        ];
        self.run_jobs(&jobs).await?;
        for queue in queues {
            let own = published
                .iter()
                .zip(&ends)
                .filter(|(_, end)| **end == queue);
            let own = own.map(|(id, _)| *id).collect();
            self.must_hold(queue, own).await?;
        }

        self.run_jobs(&[(DEAD, JobTask::Delete)]).await?;
        self.must_hold(DEAD, BTreeSet::new()).await?;
        self.settle_all(WORK, SettleKind::Ack).await?;
        self.settle_all(ASIDE, SettleKind::Ack).await
    }

    /// What is in the bodies of this round that shall end in a queue.
    fn label(&self, end: &str) -> String {
        format!("round {} for {end}", self.round)
    }

    /// One message for each of these ends, by the id that the first publisher gives to a request of its own.
    async fn publish(&mut self, ends: &[&str]) -> Result<Vec<MessageId>, Violation> {
        let new = |(place, end): (usize, &&str)| message(format!("{}: {place}", self.label(end)));
        let messages: Vec<NewMessage> = ends.iter().enumerate().map(new).collect();
        self.client.history.publish_tried(&messages);
        let id = format!("1-{}", self.round);
        let published = self.insist(|broker, by| {
            let (id, messages) = (id.clone(), messages.clone());
            async move {
                let batch = batch_of(NAMESPACE, None, &id, messages);
                broker.publish(batch, by).await
            }
        });
        let published = published.await?;
        let in_one = published.accepted.iter().filter(|range| range.queues == 1);
        let stored: Vec<_> = in_one
            .flat_map(|range| ids(range.first_message_id, range.count))
            .collect();
        match stored.len() == ends.len() {
            true => Ok(stored),
            false => Err(format!("request `{id}` is answered {published:?}")),
        }
    }

    /// The name of the first publisher's producer has never published here.
    async fn open_producer(&mut self) -> Result<(), Violation> {
        let opened = self.insist(|broker, by| async move {
            let request = v1::OpenProducerRequest {
                namespace: NAMESPACE.to_owned(),
                name: "producer-1".to_owned(),
                ..Default::default()
            };
            broker.open_producer(request, by).await
        });
        match opened.await?.value {
            (_, 0) => Ok(()),
            (_, last) => Err(format!(
                "a producer that sent nothing is at sequence {last}"
            )),
        }
    }

    /// Until the queue is empty, by the ids that the receiver gives to its own attempts.
    async fn settle_all(&mut self, queue: &'static str, kind: SettleKind) -> Result<(), Violation> {
        loop {
            let there = self.held_by(queue).await?;
            if there.is_empty() {
                return Ok(());
            }
            self.client.made += 1;
            let request = v1::ReceiveRequest {
                namespace: NAMESPACE.to_owned(),
                queue: queue.to_owned(),
                max_messages: Some(100),
                wait: Some(span(400)),
                receive_attempt_id: format!("2-{}", self.client.made),
                ..Default::default()
            };
            let received = self.insist(|broker, by| {
                let request = request.clone();
                async move { internals::lease(&broker, request, by).await }
            });
            let (deliveries, _) = received.await?.1.into_parts();
            if let Some(other) = deliveries
                .iter()
                .find(|got| !there.contains(&got.message_id))
            {
                return Err(format!("`{queue}` holds {there:?} and delivers {other:?}"));
            }
            let ranges: Vec<_> = deliveries.iter().map(|got| range(got, kind)).collect();
            if !ranges.is_empty() {
                let settle = |broker: Handle, by| async move {
                    settle_leases(
                        &broker,
                        ranges,
                        &FailureReasons::default(),
                        Urgency::Now,
                        by,
                    )
                    .await
                };
                // The next look tells what came of it.
                self.client.call(settle).await;
            }
        }
    }

    /// Runs jobs side by side, each on the letters with one label. Again where they left any alone: a disk could not be read.
    async fn run_jobs(&mut self, jobs: &[(&str, JobTask)]) -> Result<(), Violation> {
        loop {
            let mut started = Vec::new();
            for (end, task) in jobs {
                started.push(self.start_job(end, task).await?);
            }
            let mut left = 0;
            for job in started {
                left += self.left_by(job).await?;
            }
            if left == 0 {
                return Ok(());
            }
        }
    }

    async fn start_job(&mut self, end: &str, task: &JobTask) -> Result<JobId, Violation> {
        let filter = MessageFilter::new(Some(v1::MessageFilter {
            body_text: self.label(end),
            ..v1::MessageFilter::default()
        }));
        let filter = filter.expect("a label is short");
        let rate = Some(Rate(self.client.dice.between(2_000, 15_000)));
        let started = self.insist(|broker, by| {
            let (task, filter) = (task.clone(), filter.clone());
            async move {
                broker
                    .start_job(
                        names::queue(NAMESPACE, DEAD),
                        broker.valid(JobRequest { task, rate }),
                        &filter,
                        by,
                    )
                    .await
            }
        });
        Ok(started.await?.value)
    }

    /// Waits for the end of a job, which the owners of the other namespace cannot stop, though they try.
    async fn left_by(&mut self, id: JobId) -> Result<u64, Violation> {
        loop {
            let job = self.insist(|broker, by| async move {
                broker.job(names::namespace(NAMESPACE), id, by).await
            });
            let job = job.await?;
            match job.state() {
                JobState::Running => self.client.pause(100, 300).await,
                JobState::Done => return Ok(job.left),
                JobState::Paused | JobState::Cancelled | JobState::Unspecified => {
                    return Err(format!("somebody else has stopped {job:?}"));
                }
            }
        }
    }

    async fn must_hold(
        &mut self,
        queue: &'static str,
        expected: BTreeSet<MessageId>,
    ) -> Result<(), Violation> {
        let there = self.held_by(queue).await?;
        match there == expected {
            true => Ok(()),
            false => Err(format!("`{queue}` holds {there:?} instead of {expected:?}")),
        }
    }

    /// The messages of a queue, in any state.
    async fn held_by(&mut self, queue: &'static str) -> Result<BTreeSet<MessageId>, Violation> {
        let all = self.insist(|broker, by| async move {
            let all = broker.read_queue(NAMESPACE, queue, by, |state: &State, view| {
                state.peek(view.id, None, Offset(0), usize::MAX)
            });
            all.await
        });
        Ok(all.await?.iter().map(|found| found.message_id).collect())
    }

    /// Repeats a call until it is answered. Whoever waits for the neighbour has the deadline.
    async fn insist<T, F>(&mut self, make: impl Fn(Handle, Instant) -> F) -> Result<T, Violation>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, Problem>> + Send + 'static,
    {
        loop {
            match self.client.call(&make).await {
                Told::Done(done) => return Ok(done),
                Told::Refused(problem) if MIXED_UP.contains(&problem.reason()) => {
                    return Err(format!("a call is refused: {problem}"));
                }
                Told::Refused(problem) => {
                    let history = &self.client.history;
                    history.note(format_args!("the neighbour is told {:?}", problem.reason()));
                }
                Told::Unknown => {}
            }
            self.client.pause(5, 100).await;
        }
    }
}

fn message(body: String) -> NewMessage {
    let message = v1::Message {
        body: body.into(),
        ..v1::Message::default()
    };
    checked(EXCHANGE, ROUTING_KEY, true, &message)
}

fn range(delivery: &Delivery, kind: SettleKind) -> SettleRange {
    SettleRange {
        queue: delivery.queue,
        first_offset: delivery.offset,
        count: 1,
        first_fence: delivery.fence,
        kind,
        reason: None,
    }
}
