//! Turns orders into invoices, by long polls or as a consumer. It fails some, rejects some and forgets some, and then leaves the later
//! ones of that customer alone.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ticketrail_broker::internals::{Delivery, Receipts, attach};
use ticketrail_broker::{MessageLimits, NewMessage, Problem, Transacted, Transaction, internals};
use ticketrail_proto::v1;
use ticketrail_proto::v1::SettleKind;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::super::Told;
use super::super::consumer::{News, ON_THE_WAY_MAX, pump};
use super::super::messages::span;
use super::{Client, INVOICES, NAMESPACE, ORDERS, Order, message, order_in};
use crate::handle::Handle;

pub(super) async fn run(mut client: Client, is_over: Arc<AtomicBool>) {
    while !is_over.load(Ordering::Relaxed) {
        client.pause(10, 300).await;
        match !client.stopped() && client.dice.percent(20) {
            true => client.consume_orders().await,
            false => client.receive_orders().await,
        }
    }
}

impl Client {
    async fn receive_orders(&mut self) {
        self.made += 1;
        let request = v1::ReceiveRequest {
            namespace: NAMESPACE.to_owned(),
            queue: ORDERS.to_owned(),
            max_messages: Some(self.dice.between(1, 6) as u32),
            key_prefetch: Some(self.dice.between(1, 3) as u32),
            wait: Some(span(self.dice.below(800))),
            receive_attempt_id: format!("{}-{}", self.id, self.made),
            ..Default::default()
        };
        let received =
            self.call(|broker, by| async move { internals::lease(&broker, request, by).await });
        if let Told::Done((_, deliveries)) = received.await {
            self.invoice_all(&deliveries).await;
        }
    }

    /// One session. It goes without a word when nothing has come for a while, and as soon as an order is not done: the later ones of
    /// that customer may be on their way already.
    async fn consume_orders(&mut self) {
        let request = v1::ConsumeOpen {
            namespace: NAMESPACE.to_owned(),
            queue: ORDERS.to_owned(),
            prefetch: Some(self.dice.between(1, 6) as u32),
            key_prefetch: Some(self.dice.between(1, 3) as u32),
            ..Default::default()
        };
        let consumer = self.call(|broker, by| async move { attach(&broker, request, by).await });
        let consumer = consumer.await;
        let node = self.node.and_then(|id| self.network.node(id));
        let (Told::Done(consumer), Some(node)) = (consumer, node) else {
            return;
        };
        let (news, mut coming) = mpsc::channel(ON_THE_WAY_MAX);
        drop(node.life.spawn(pump(consumer, news)));
        while let Ok(Some(News::Deliveries(deliveries))) =
            tokio::time::timeout(Duration::from_secs(1), coming.recv()).await
        {
            if !self.invoice_all(&deliveries).await {
                return;
            }
        }
    }

    /// Whether all are done.
    async fn invoice_all(&mut self, deliveries: &[Delivery]) -> bool {
        let mut stuck = BTreeSet::new();
        for delivery in deliveries {
            self.history
                .check_bytes(delivery.message_id, &delivery.message);
            let Some(order) = order_in(&delivery.message) else {
                self.history.violation(format!("{delivery:?} is no order"));
                return false;
            };
            if !stuck.contains(&order.customer) && !self.invoice(delivery, order).await {
                stuck.insert(order.customer);
            }
        }
        stuck.is_empty()
    }

    /// Whether the order is done.
    async fn invoice(&mut self, delivery: &Delivery, order: Order) -> bool {
        self.pause(0, 100).await;
        let delay = span(self.dice.below(300));
        let kind = match self.dice.below(100) {
            _ if self.stopped() => SettleKind::Ack,
            0..=2 => return false,
            // Its lease ends meanwhile, and another worker may do the order first.
            3..=6 => {
                self.pause(1_400, 2_500).await;
                SettleKind::Ack
            }
            7..=14 => SettleKind::Nack,
            15..=22 => SettleKind::Reject,
            _ => SettleKind::Ack,
        };
        self.made += 1;
        let is_ack = kind == SettleKind::Ack;
        let transaction = Work {
            request_id: format!("{}-{}", self.id, self.made),
            delivery: delivery.clone(),
            settlement: v1::SettleItem {
                kind: kind as i32,
                delay: (kind == SettleKind::Nack).then_some(delay),
                ..Default::default()
            },
            messages: Vec::from_iter(is_ack.then(|| message(INVOICES, order))),
        };
        let is_done = self.commit(&transaction).await;
        // As if the answer was lost.
        if is_done && self.dice.percent(10) && !self.commit(&transaction).await {
            let told = format!("{transaction:?} took effect, and is refused when it comes again");
            self.history.violation(told);
        }
        is_done && is_ack
    }

    /// Until it is known whether the transaction took effect.
    async fn commit(&mut self, transaction: &Work) -> bool {
        self.history.publish_tried(&transaction.messages);
        let transacted = self.until_answered(|broker, by| transaction.clone().transact(broker, by));
        let transacted = transacted.await;
        let (history, published) = (&self.history, &transacted.published);
        history.confirmed_entry(published.position.index);
        for (range, new) in published.accepted.iter().zip(&transaction.messages) {
            history.check_bytes(range.first_message_id, new.encoded());
        }
        history.count(|counts| match transacted.is_refused() {
            true => counts.transactions_refused += 1,
            false if transacted.duplicate => counts.transactions_repeated += 1,
            false => counts.transactions += 1,
        });
        !transacted.is_refused()
    }
}

/// A transaction as the worker keeps it, to repeat it on any node.
#[derive(Clone, Debug)]
struct Work {
    request_id: String,
    delivery: Delivery,
    settlement: v1::SettleItem,
    messages: Vec<NewMessage>,
}

impl Work {
    async fn transact(self, broker: Handle, by: Instant) -> Result<Transacted, Problem> {
        let cluster_id = broker.node.cluster().cluster_id;
        let receipts = Receipts::new(cluster_id, broker.caller().key(), NAMESPACE, ORDERS);
        let (_, receipt) = receipts.of(vec![self.delivery]).next().expect("it has one");
        let settlements = [v1::SettleItem {
            receipt,
            ..self.settlement
        }];
        let (items, limits) = (self.messages.into_iter().map(Ok), MessageLimits::default());
        let id = &self.request_id;
        let transaction = Transaction::new(&broker, NAMESPACE, id, &settlements, items, &limits);
        broker.transact(transaction.await?, by).await
    }
}
