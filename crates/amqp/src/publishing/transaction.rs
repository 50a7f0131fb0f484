//! The publishes and settlements of a channel in transactional mode. They wait here, and `tx.commit` makes one command of them.

use std::mem;

use ticketrail_broker::{
    AuthorizedBroker, Holding, MessageLimits, Trace, Transacted, TransactionAttempts,
};
use ticketrail_core::command::RunOptions;
use ticketrail_core::limits::{PUBLISH_MESSAGES_MAX, TRANSACTION_SETTLEMENTS_MAX};
use ticketrail_core::version::RUN_OPTIONS;
use ticketrail_core::{Rejection, SettleStatus};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;

use super::content::{Checker, Content, Item};
use super::quota::allowance;
use crate::consuming::{Consuming, Unsettled, Verdict};
use crate::exception::{Code, Exception, patiently};
use crate::shared::Shared;

pub(crate) struct Transaction<'a> {
    shared: &'a Shared,
    channel: u16,
    checker: Checker,
    messages: Vec<Uncommitted>,
    bytes: usize,
    pub(crate) settlements: Vec<(Unsettled<'a>, Verdict)>,
}

struct Uncommitted {
    item: Item,
    content: Box<Content>,
    _share: Holding,
}

impl<'a> Transaction<'a> {
    pub(crate) fn new(shared: &'a Shared, channel: u16, broker: AuthorizedBroker) -> Self {
        Self {
            shared,
            channel,
            checker: Checker::new(broker),
            messages: Vec::new(),
            bytes: 0,
            settlements: Vec::new(),
        }
    }

    pub(crate) async fn publish(&mut self, mut content: Box<Content>) -> Result<(), Exception> {
        let bytes_max = self.shared.gateway.limits.batch_bytes_max;
        self.bytes += content.bytes;
        if self.messages.len() == PUBLISH_MESSAGES_MAX
            || self.bytes > bytes_max && !self.messages.is_empty()
        {
            return Err(too_large(&format!(
                "a transaction may have {PUBLISH_MESSAGES_MAX} messages, and {bytes_max} bytes (`limits.batch_bytes_max`)"
            )));
        }
        // A transaction may stay open for long, so it must not hold the budget that other publishers wait for.
        content.share = None;
        let Some(share) = self.shared.hold(content.bytes) else {
            return Err(too_large(
                "the open transactions of this node have their whole part of `limits.memory_bytes_max`",
            ));
        };
        let (topology, login) = (&self.shared.topology, self.shared.login.user());
        let item = self.checker.item(topology, login, &content).await?;
        self.messages.push(Uncommitted {
            item,
            content,
            _share: share,
        });
        Ok(())
    }

    /// Drops the messages. The deliveries are unsettled again, and stay with the channel.
    pub(crate) fn roll_back(&mut self, consuming: &mut Consuming<'a>) {
        self.take_messages();
        for (delivery, _) in self.settlements.drain(..) {
            consuming.ledger.insert(delivery);
        }
    }

    pub(crate) async fn commit(
        &mut self,
        broker: &AuthorizedBroker,
        consuming: &mut Consuming<'a>,
    ) -> Result<(), Exception> {
        let (shared, mut messages) = (self.shared, self.take_messages());
        let namespace = shared.topology.namespace();
        let decided = self.settlements.iter();
        let mut settlements: Vec<_> = decided
            .filter_map(|(delivery, verdict)| consuming.settle_item(delivery, *verdict))
            .collect();
        if settlements.len() > TRANSACTION_SETTLEMENTS_MAX {
            return Err(too_large(&format!(
                "a transaction may settle {TRANSACTION_SETTLEMENTS_MAX} deliveries"
            )));
        }
        let (mut unroutable, mut rules) = (Vec::new(), RunOptions::NONE);
        let has_options = broker.is_upgraded_to(RUN_OPTIONS);
        if has_options {
            let holds_deliveries = !self.settlements.is_empty() || consuming.ledger.count() > 0;
            rules.allowance = allowance(shared, holds_deliveries, true);
        }
        let attempts = TransactionAttempts::new(broker, namespace);
        // In AMQP, neither a message that reaches no queue nor the ack for a deleted queue fails a transaction. It is repeated without them.
        while !messages.is_empty() || !settlements.is_empty() {
            let transacted =
                transact(shared, broker, &attempts, &settlements, &messages, &rules).await?;
            let (items, leases) = (
                &transacted.published.refused,
                &transacted.refused_settlements,
            );
            let is_full = |why: &Rejection| matches!(why, Rejection::QueueFull { .. });
            if has_options
                && !rules.skips_full_queues
                && items.iter().any(|item| is_full(&item.rejection))
            {
                // As in RabbitMQ, the other queues get the messages, and the channel then closes.
                rules.skips_full_queues = true;
                continue;
            }
            let is_mendable = transacted.is_refused()
                && items
                    .iter()
                    .all(|item| matches!(item.rejection, Rejection::Unroutable { .. }))
                && leases
                    .iter()
                    .all(|lease| lease.status == SettleStatus::NotFound);
            if !is_mendable {
                match broker.transaction_refusal(namespace, &transacted) {
                    Some(problem) => return Err(problem.into()),
                    None => break,
                }
            }
            unroutable.extend(take_at(&mut messages, items.iter().map(|item| item.item)));
            take_at(&mut settlements, leases.iter().map(|lease| lease.range));
        }
        for message in unroutable {
            message.content.return_or_drop(shared, self.channel);
        }
        for (delivery, _) in self.settlements.drain(..) {
            consuming.forget(&delivery);
        }
        if rules.skips_full_queues {
            let text = "partial tx completion: a full queue has refused its copy of a message, and all else is committed";
            return Err(Exception::new(Code::PreconditionFailed, text));
        }
        Ok(())
    }

    fn take_messages(&mut self) -> Vec<Uncommitted> {
        (self.bytes, self.checker.last_exchange) = (0, None);
        mem::take(&mut self.messages)
    }
}

async fn transact(
    shared: &Shared,
    broker: &AuthorizedBroker,
    attempts: &TransactionAttempts<'_>,
    settlements: &[v1::SettleItem],
    messages: &[Uncommitted],
    rules: &RunOptions,
) -> Result<Transacted, Problem> {
    let (namespace, trace) = (shared.topology.namespace(), Trace::default());
    let limits = MessageLimits {
        batch_messages_max: PUBLISH_MESSAGES_MAX,
        ..shared.gateway.limits
    };
    let items: Vec<_> = messages
        .iter()
        .map(|message| message.item.item.clone())
        .collect();
    let limits_bodies = broker.is_upgraded_to(RUN_OPTIONS) && broker.limits_bodies(namespace);
    let items = limits
        .messages(items, &trace)
        .zip(messages)
        .map(|(new, message)| {
            Ok(new?.with_options(RunOptions {
                routing: message.item.routing.clone(),
                body_bytes: message.item.body_bytes().filter(|_| limits_bodies),
                ..*rules
            }))
        });
    let transaction =
        ticketrail_broker::Transaction::new(broker, namespace, "", settlements, items, &limits)
            .await?;
    patiently(|deadline| attempts.transact(transaction.clone(), deadline)).await
}

/// Removes the items at these ascending places.
fn take_at<T>(all: &mut Vec<T>, places: impl Iterator<Item = u32>) -> Vec<T> {
    let (mut places, mut numbers) = (places.peekable(), 0..);
    let is_taken = |_: &mut T| {
        numbers
            .next()
            .and_then(|at| places.next_if_eq(&at))
            .is_some()
    };
    all.extract_if(.., is_taken).collect()
}

fn too_large(limit: &str) -> Exception {
    Exception::new(
        Code::PreconditionFailed,
        format!("{limit}; commit more often"),
    )
}
