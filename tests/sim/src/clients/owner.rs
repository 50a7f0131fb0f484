//! Whom the queues and most exchanges belong to: declares, changes, purges and removes them, works on dead letters, ends leases, and
//! reads.

use ticketrail_broker::{Committed, Valid};
use ticketrail_core::{OnReject, QueueChanges};

use super::{COPIES, Client, DEAD, PATIENCE, Told, WORK, plain_settings};
use crate::names;

pub(super) async fn run(mut client: Client) {
    let mut paused = false;
    // To which queue it gave a single active consumer.
    let mut single_active = None;
    // Which queue it limited.
    let mut limited = None;
    while !client.stopped() {
        client.pause(20, 320).await;
        match client.dice.below(50) {
            0..=3 => {
                paused = !paused;
                client.set_paused(paused).await;
            }
            4..=7 => client.declare_and_remove().await,
            8 => client.purge().await,
            9..=12 => client.park().await,
            13..=15 => client.work_on_letters().await,
            16..=22 => client.change_routing().await,
            23 => client.export_topology().await,
            24 => client.explain_route().await,
            25 if single_active.is_none() => {
                let queue = *client.dice.pick(&[WORK, COPIES[0]]);
                if client.set_single_active(queue, true).await {
                    client.history.count(|counts| counts.single_active += 1);
                }
                // Also where that is not known.
                single_active = Some(queue);
            }
            26 | 27 if limited.is_none() => limited = Some(client.limit().await),
            28 => client.change_way_of_letters().await,
            29 => client.end_leases().await,
            _ => client.read().await,
        }
        // Not for long: others wait for messages.
        if paused && client.dice.percent(50) {
            paused = false;
            client.set_paused(false).await;
        }
        if let Some(queue) = single_active
            && client.dice.percent(25)
            && client.set_single_active(queue, false).await
        {
            single_active = None;
        }
        if let Some(queue) = limited
            && client.dice.percent(25)
            && client.lift_limits(queue).await
        {
            limited = None;
        }
    }
}

impl Client {
    /// Stops or starts granting; whether it is known to have come through.
    pub(crate) async fn set_paused(&mut self, paused: bool) -> bool {
        let changes = QueueChanges {
            paused: Some(paused),
            ..QueueChanges::default()
        };
        self.update(WORK, changes).await
    }

    /// Lets one consumer at a time have a queue's messages, or all; whether it is known to have come through.
    async fn set_single_active(&mut self, queue: &'static str, single_active: bool) -> bool {
        let changes = QueueChanges {
            single_active_consumer: Some(single_active),
            ..QueueChanges::default()
        };
        self.update(queue, changes).await
    }

    /// Changes settings of a queue; whether it is known to have come through.
    pub(super) async fn update(&mut self, queue: &'static str, changes: QueueChanges) -> bool {
        let told = self
            .call(|broker, deadline| async move {
                broker
                    .update_queue(
                        names::queue("", queue),
                        broker.valid(changes),
                        None,
                        deadline,
                    )
                    .await
            })
            .await;
        matches!(told, Told::Done(_))
    }

    async fn purge(&mut self) {
        let queue = *self.dice.pick(&[WORK, WORK, COPIES[0], COPIES[1]]);
        let delayed = self.dice.percent(50);
        self.purge_queue(queue, delayed).await;
    }

    /// Removes what waits in a queue; which messages that are, the log says.
    pub(crate) async fn purge_queue(&mut self, queue: &str, delayed: bool) {
        let queue = queue.to_owned();
        let told = self
            .call(|broker, deadline| async move {
                broker
                    .purge_queue(names::name("", &queue), delayed, deadline)
                    .await
            })
            .await;
        self.wrote(&told);
    }

    /// Dead letters that fail again or are rejected are parked from now on. A cluster that is still being upgraded cannot do
    /// that, and says so.
    async fn park(&mut self) {
        let changes = QueueChanges {
            max_deliveries: Some(Some(2)),
            on_reject: Some(OnReject::Park),
            ..QueueChanges::default()
        };
        self.update(DEAD, changes).await;
    }

    /// Takes back what consumers and receivers of a queue hold.
    async fn end_leases(&mut self) {
        let queue = self.some_queue();
        let told = self
            .call(|broker, deadline| async move {
                broker
                    .end_leases(names::queue("", queue), None, deadline)
                    .await
            })
            .await;
        self.wrote(&told);
    }

    /// Notes that an answer confirmed an entry.
    pub(super) fn wrote<T>(&self, told: &Told<Committed<T>>) {
        if let Told::Done(written) = told
            && let Some(position) = written.position
        {
            self.history.confirmed_entry(position.index);
        }
    }

    async fn declare_and_remove(&mut self) {
        let name = format!("for-a-while-{}", self.dice.below(3));
        let queue = name.clone();
        let settings = plain_settings();
        let told = self
            .call(|broker, deadline| async move {
                broker
                    .create_queue(
                        names::name("", &queue),
                        broker.valid(settings),
                        Valid::no_labels(),
                        deadline,
                    )
                    .await
            })
            .await;
        self.wrote(&told);
        // What it gets meanwhile goes with it, and so do bindings to it.
        if self.uses_routing() {
            self.subscribe(&name).await;
            self.pause(5, 100).await;
        }
        let if_empty = self.dice.percent(20);
        // Whatever comes of it.
        let _ = self
            .call(|broker, deadline| async move {
                broker
                    .delete_queue(names::queue("", &name), if_empty, deadline)
                    .await
            })
            .await;
    }

    /// A linearizable read on any node: it sees everything that was confirmed before.
    async fn read(&mut self) {
        let Some(node) = self.connection() else {
            return;
        };
        let must_see = self.history.confirmed_index();
        let replica = node.broker.replica().clone();
        let stale = self.stale_reads;
        let read = node.life.spawn(async move {
            match stale {
                true => Ok(()),
                false => replica.read_index().await,
            }
        });
        if !matches!(tokio::time::timeout(PATIENCE, read).await, Ok(Ok(Ok(())))) {
            return;
        }
        self.history.count(|counts| counts.reads += 1);
        let replica = node.broker.replica();
        let sees = replica.with_state(|state| state.applied_index());
        if sees < must_see {
            self.history.violation(format!(
                "a read on n{} sees {sees}, but {must_see} was confirmed",
                node.id
            ));
        }
    }
}
