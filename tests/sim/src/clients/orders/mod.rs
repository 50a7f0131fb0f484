//! Clients of a fourth namespace: a shop publishes the orders of a few customers, and workers turn each into an invoice by a transaction.
//!
//! The shop has no producer and no request ids: only deduplication ids keep its retries out. Only keys keep the workers in order. What they
//! reject holds its key until the shop sends it back. They begin once the cluster knows all that.

mod worker;

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use futures::future::{join, join_all};
use ticketrail_broker::{JobRequest, MessageFilter, NewMessage, Valid};
use ticketrail_core::{JobTask, MessageId, Offset, OnKeyFailure, QueueSettings, State};
use ticketrail_proto::stored::decode_message;
use ticketrail_proto::v1;

use super::super::history::ids;
use super::super::invariants::{Order, Violation, invoiced_once_in_order};
use super::messages::{batch_of, to_queue};
use super::{Client, plain_settings};
use crate::names;

/// Theirs alone.
pub(crate) const NAMESPACE: &str = "shop";
const ORDERS: &str = "orders";
/// Nobody takes anything from here.
const INVOICES: &str = "invoices";
const CUSTOMERS: usize = 3;
/// More orders than this that are not done, and the shop waits.
const BACKLOG_MAX: u64 = 12;

/// Works until the clients are told to stop, the cluster knows keys, and each order has its invoice.
pub(crate) fn run(client: &mut dyn FnMut() -> Client) -> impl Future<Output = ()> + Send + use<> {
    let (mut shop, workers) = (client(), [client(), client()]);
    async move {
        while !shop.history.has_keys() {
            shop.pause(50, 100).await;
        }
        shop.declare_shop().await;
        let is_over = Arc::new(AtomicBool::new(false));
        let workers = join_all(workers.map(|one| worker::run(one, is_over.clone())));
        let shop = async {
            let checked = shop.sell().await;
            shop.history.must(checked);
            is_over.store(true, Ordering::Relaxed);
        };
        join(shop, workers).await;
    }
}

impl Client {
    async fn declare_shop(&mut self) {
        self.until_answered(|broker, by| async move {
            let orders = QueueSettings {
                lease_ms: 1_500,
                on_key_failure: OnKeyFailure::Hold,
                ..plain_settings()
            };
            broker
                .create_namespace(names::namespace(NAMESPACE), Valid::no_labels(), by)
                .await?;
            broker
                .create_queue(
                    names::name(NAMESPACE, ORDERS),
                    broker.valid(orders),
                    Valid::no_labels(),
                    by,
                )
                .await?;
            let plain = plain_settings();
            broker
                .create_queue(
                    names::name(NAMESPACE, INVOICES),
                    broker.valid(plain),
                    Valid::no_labels(),
                    by,
                )
                .await
        })
        .await;
    }

    /// Publishes at least once, and then waits for all invoices.
    async fn sell(&mut self) -> Result<(), Violation> {
        let mut ordered = [0; CUSTOMERS];
        self.order(&mut ordered).await?;
        loop {
            self.pause(100, 600).await;
            let backlog = self.look_after_orders().await;
            match self.stopped() {
                true if backlog == 0 => break,
                false if backlog < BACKLOG_MAX => self.order(&mut ordered).await?,
                _ => {}
            }
        }
        let invoices = self.until_answered(|broker, by| async move {
            let all = broker.read_queue(NAMESPACE, INVOICES, by, |state: &State, view| {
                state.peek(view.id, None, Offset(0), usize::MAX)
            });
            all.await
        });
        let invoices = invoices.await.into_iter();
        let invoices = invoices.map(|found| order_in(&self.history.bytes_of(found.message_id)?));
        let invoices: Option<Vec<Order>> = invoices.collect();
        invoiced_once_in_order(&ordered, &invoices.ok_or("an invoice is for no order")?)
    }

    /// The next orders of some customers. Now and then it sends them once more although they are confirmed.
    async fn order(&mut self, ordered: &mut [u64]) -> Result<(), Violation> {
        let next = |_| {
            let customer = self.dice.below(CUSTOMERS as u64) as usize;
            ordered[customer] += 1;
            let number = ordered[customer];
            message(ORDERS, Order { customer, number })
        };
        let messages: Vec<NewMessage> = (0..3).map(next).collect();
        self.history.publish_tried(&messages);
        let first = self.publish_orders(&messages).await?;
        if self.dice.percent(30) && self.publish_orders(&messages).await? != first {
            return Err(format!(
                "the orders {first:?} got other ids when they came again"
            ));
        }
        Ok(())
    }

    async fn publish_orders(
        &mut self,
        messages: &[NewMessage],
    ) -> Result<Vec<MessageId>, Violation> {
        let published = self.until_answered(|broker, by| {
            let messages = messages.to_vec();
            async move {
                broker
                    .publish(batch_of(NAMESPACE, None, "", messages), by)
                    .await
            }
        });
        let published = published.await;
        if !published.refused.is_empty() {
            return Err(format!("orders are refused: {:?}", published.refused));
        }
        self.history.confirmed_entry(published.position.index);
        let accepted = published.accepted.iter();
        let stored = accepted.flat_map(|range| ids(range.first_message_id, range.count));
        let stored: Vec<MessageId> = stored.collect();
        for (id, new) in stored.iter().zip(messages) {
            self.history.check_bytes(*id, new.encoded());
        }
        Ok(stored)
    }

    /// Sends back what holds a key. How many orders are not done.
    async fn look_after_orders(&mut self) -> u64 {
        let numbers = self.until_answered(|broker, by| async move {
            let numbers = broker.read_queue(NAMESPACE, ORDERS, by, |_, view| {
                (view.ready + view.delayed + view.in_flight, view.parked)
            });
            numbers.await
        });
        let (others, parked) = numbers.await;
        if parked > 0 {
            // The next look tells what came of it.
            self.call(|broker, by| async move {
                let (task, all) = (JobTask::Redrive { to: None }, MessageFilter::new(None)?);
                broker
                    .start_job(
                        names::queue(NAMESPACE, ORDERS),
                        broker.valid(JobRequest { task, rate: None }),
                        &all,
                        by,
                    )
                    .await
            })
            .await;
        }
        others + parked
    }
}

/// An order, or its invoice. The bytes are the same each time, so the invariant of writes sees one that is stored twice.
fn message(queue: &str, Order { customer, number }: Order) -> NewMessage {
    let text = format!("{queue} {customer} {number}");
    let message = v1::Message {
        properties: Some(v1::Properties {
            group_key: format!("customer-{customer}"),
            deduplication_id: match queue {
                ORDERS => text.clone(),
                _ => String::new(),
            },
            ..v1::Properties::default()
        }),
        body: text.into(),
        ..v1::Message::default()
    };
    to_queue(queue, &message)
}

/// The order that a stored message is about.
fn order_in(stored: &Bytes) -> Option<Order> {
    let body = decode_message(stored.clone()).ok()?.body;
    let mut words = std::str::from_utf8(&body).ok()?.split(' ').skip(1);
    Some(Order {
        customer: words.next()?.parse().ok()?,
        number: words.next()?.parse().ok()?,
    })
}
