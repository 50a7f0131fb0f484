//! Consumes or fetches with a bound session: from the shared queue, or from an exclusive or auto-delete queue of its own.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use futures::future::{BoxFuture, pending};
use ticketrail_broker::{
    ClientInfo, Consumer, ConsumerEvent, ConsumerOptions, Host, MessageLimits, OpenedConsumer,
    Problem, Valid,
};
use ticketrail_core::{MessageId, QueueSettings, SessionId, SessionMode};
use ticketrail_proto::v1::{self, SettleKind};
use tokio::time::{Instant, timeout_at};

use super::{Client, Connection, JOBS, NAMESPACE, settings};
use crate::clients::PATIENCE;
use crate::clients::messages::batch_of;
use crate::names;

const PASSIVE: SessionMode = SessionMode {
    bound: true,
    plain_turns: true,
    sole: false,
    passive: true,
    key: None,
};

/// Auto-delete queues that may never have had a consumer, and so may stay.
type Unused = Arc<Mutex<BTreeSet<String>>>;

/// Returns the names of the [`Unused`] queues.
pub(super) async fn run(mut client: Client) -> BTreeSet<String> {
    while !client.history.has_bound_sessions() {
        client.pause(50, 100).await;
    }
    let unused = Unused::default();
    loop {
        match client.dice.below(4) {
            0 => client.connect(Connection::work_on_exclusive_queue).await,
            1 => {
                client
                    .connect(|new| new.work_on_auto_delete_queue(unused.clone()))
                    .await
            }
            _ => client.connect(Connection::work_on_jobs).await,
        }
        if client.stopped() {
            return unused.lock().expect("not poisoned").clone();
        }
    }
}

impl Connection {
    async fn work_on_jobs(mut self) -> Result<(), Problem> {
        let fetches = self.dice.percent(40);
        let consumer = self.attach(JOBS, fetches, None).await?;
        self.work(consumer, fetches).await;
        Ok(())
    }

    async fn work_on_exclusive_queue(mut self) -> Result<(), Problem> {
        let queue = self.name.clone();
        let settings = QueueSettings {
            auto_delete: self.dice.percent(30),
            rabbitmq_rules: true,
            ..settings()
        };
        let options = ConsumerOptions {
            mode: PASSIVE,
            queue_owner: None,
            declaration: Some((self.broker.valid(settings), Valid::no_labels())),
        };
        let owner = self.open(&queue, options).await?;
        self.history.count(|counts| counts.exclusive_queues += 1);
        self.fill(&queue).await?;
        let fetches = self.dice.percent(40);
        let consumer = self.attach(&queue, fetches, Some(owner.session)).await?;
        self.work(consumer, fetches).await;
        close(owner.consumer).await;
        Ok(())
    }

    async fn work_on_auto_delete_queue(mut self, unused: Unused) -> Result<(), Problem> {
        let queue = self.name.clone();
        let settings = self.broker.valid(QueueSettings {
            auto_delete: true,
            ..settings()
        });
        unused.lock().expect("not poisoned").insert(queue.clone());
        let (name, by) = (names::name(NAMESPACE, &queue), Instant::now() + PATIENCE);
        self.broker
            .create_queue(name, settings, Valid::no_labels(), by)
            .await?;
        self.fill(&queue).await?;
        let consumer = self.attach(&queue, false, None).await?;
        unused.lock().expect("not poisoned").remove(&queue);
        self.history.count(|counts| counts.auto_delete_queues += 1);
        self.work(consumer, false).await;
        Ok(())
    }

    async fn fill(&mut self, queue: &str) -> Result<(), Problem> {
        let messages = (0..5).map(|_| self.message(queue)).collect();
        let batch = batch_of(NAMESPACE, None, "", messages);
        self.broker
            .publish(batch, Instant::now() + PATIENCE)
            .await
            .map(drop)
    }

    async fn attach(
        &mut self,
        queue: &str,
        passive: bool,
        queue_owner: Option<SessionId>,
    ) -> Result<Consumer, Problem> {
        let sole = !passive && self.dice.percent(20);
        let options = ConsumerOptions {
            mode: SessionMode {
                sole,
                passive,
                ..PASSIVE
            },
            queue_owner,
            declaration: None,
        };
        Ok(self.open(queue, options).await?.consumer)
    }

    async fn open(
        &mut self,
        queue: &str,
        options: ConsumerOptions,
    ) -> Result<OpenedConsumer, Problem> {
        let prefetch = match options.mode.passive {
            true => 0,
            false => self.dice.between(1, 5) as u32,
        };
        let open = v1::ConsumeOpen {
            namespace: NAMESPACE.to_owned(),
            queue: queue.to_owned(),
            prefetch: Some(prefetch),
            exclusive: options.declaration.is_some(),
            ..Default::default()
        };
        let (client, host) = (ClientInfo::default(), Arc::new(NeverStops));
        self.broker.consumer_with(open, options, client, host).await
    }

    /// Makes some random requests, and closes the session.
    async fn work(&mut self, mut consumer: Consumer, fetches: bool) {
        let mut held = Vec::new();
        // How many more deliveries the client's requests allow.
        let mut allowed = if fetches { 0 } else { usize::MAX };
        let mut is_fetching = false;
        for _ in 0..self.dice.between(3, 30) {
            if fetches && !is_fetching && self.dice.percent(60) {
                (is_fetching, allowed) = (true, 1);
                consumer.fetch();
            } else if !fetches && self.dice.percent(8) {
                consumer.cancel();
            } else if let Some(delivery_id) = held.pop() {
                self.settle(&mut consumer, delivery_id);
            }
            let next_at = Instant::now() + self.gap();
            while let Ok(event) = timeout_at(next_at, consumer.next()).await {
                match event {
                    ConsumerEvent::Deliveries(batch) => {
                        let deliveries = batch.decode().expect("stored messages decode");
                        self.check(&deliveries, allowed);
                        allowed = allowed.saturating_sub(deliveries.len());
                        held.extend(deliveries.iter().map(|one| one.delivery_id));
                    }
                    ConsumerEvent::Fetched { .. } => {
                        (is_fetching, allowed) = (false, 0);
                        self.history.count(|counts| counts.fetches += 1);
                    }
                    ConsumerEvent::Drained { .. } => {
                        allowed = 0;
                        self.history.count(|counts| counts.consumers_cancelled += 1);
                    }
                    ConsumerEvent::Ended(_) => return,
                    _ => {}
                }
            }
        }
        close(consumer).await;
    }

    fn settle(&mut self, consumer: &mut Consumer, delivery_id: u64) {
        use SettleKind::{Ack, Nack, Release};
        let range = v1::SettleRange {
            first_delivery_id: delivery_id,
            last_delivery_id: delivery_id,
            kind: *self.dice.pick(&[Ack, Ack, Nack, Release]) as i32,
            ..Default::default()
        };
        consumer.settle(&[range], &[], None);
    }

    fn check(&self, deliveries: &[v1::Delivery], allowed: usize) {
        if deliveries.len() > allowed {
            let name = &self.name;
            self.history.violation(format!(
                "{name} gets a message after its cancel, or without a fetch"
            ));
        }
        for delivery in deliveries {
            let id = MessageId(delivery.message_id);
            self.history
                .delivered_to_connection(id, delivery.delivered_before);
        }
    }
}

async fn close(mut consumer: Consumer) {
    use ConsumerEvent::{Drained, Ended};
    consumer.drain(true);
    while !matches!(consumer.next().await, Drained { .. } | Ended(_)) {}
}

/// Simulated nodes only crash.
struct NeverStops;

impl Host for NeverStops {
    fn draining(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(pending())
    }

    fn interrupted(self: Arc<Self>) -> BoxFuture<'static, Problem> {
        Box::pin(pending())
    }

    fn drained(&self) -> Problem {
        unreachable!("the node never drains")
    }

    fn message_limits(&self) -> MessageLimits {
        MessageLimits::default()
    }
}
