//! The methods of a channel that wait for all earlier requests, and have an answer.

use ticketrail_broker::CallKind;

use super::Channel;
use crate::consuming::{Name, Verdict};
use crate::exception::{Code, Exception};
use crate::publishing::Transaction;
use crate::shared::count_failure;
use crate::topology::queue_name;
use crate::wire::Method;
use crate::wire::method::{
    AccessRequestOk, BasicCancelOk, BasicConsumeOk, BasicGet, BasicQosOk, BasicRecover,
    BasicRecoverAsync, BasicRecoverOk, ChannelFlowOk, ConfirmSelectOk, TxCommitOk, TxRollbackOk,
    TxSelectOk,
};

/// The methods that the metrics count by name. The publishes of a channel count as one call until it pauses for some seconds.
pub(crate) const COUNTED_METHODS: &str = "connection.open exchange.declare exchange.delete exchange.bind exchange.unbind \
    queue.declare queue.bind queue.unbind queue.purge queue.delete basic.qos basic.consume basic.cancel basic.publish basic.get \
    basic.recover confirm.select tx.select tx.commit tx.rollback";

const EXCHANGE_CLASS: u16 = 40;
const QUEUE_CLASS: u16 = 50;

impl Channel<'_> {
    pub(super) async fn answer(&mut self, method: &Method) -> Result<(), Exception> {
        self.until(Self::is_idle).await?;
        let mut call = self.shared.begin_call(method.name());
        let answer = self.perform(method).await;
        if let Some(answer) = answer.inspect_err(|exception| count_failure(&mut call, exception))? {
            self.shared.output.send(self.number, answer);
        }
        Ok(())
    }

    async fn perform(&mut self, method: &Method) -> Result<Option<Method>, Exception> {
        let (shared, name) = (self.shared, method.name());
        Ok(match method {
            _ if matches!(method.ids().0, EXCHANGE_CLASS | QUEUE_CLASS)
                && !name.ends_with("-ok") =>
            {
                let broker = shared.admit(name, CallKind::Topology).await?.broker;
                Box::pin(
                    shared
                        .topology
                        .handle(&broker, method, &mut self.last_queue),
                )
                .await?
            }
            // Nobody would get the messages.
            Method::BasicConsume(_) | Method::BasicGet(_) if shared.output.is_broken() => None,
            Method::BasicConsume(consume) => {
                let queue = queue_name(&consume.queue, &self.last_queue)?;
                let consumer_tag = self.consuming.consume(queue, consume).await?;
                (!consume.no_wait)
                    .then_some(Method::BasicConsumeOk(BasicConsumeOk { consumer_tag }))
            }
            Method::BasicGet(get) => self.get(get).await.map(|()| None)?,
            Method::BasicCancel(cancel) => {
                let consumer_tag = cancel.consumer_tag.clone();
                let consumer = Name::Consumer(consumer_tag.clone());
                self.consuming.cancel(&consumer);
                self.until(|channel| channel.has_ended(&consumer)).await?;
                (!cancel.no_wait).then_some(Method::BasicCancelOk(BasicCancelOk { consumer_tag }))
            }
            // Some clients answer the node's `basic.cancel`, although it asks for no answer.
            Method::BasicCancelOk(_) => None,
            Method::BasicQos(qos) => {
                self.consuming.qos(qos)?;
                self.until(Self::is_idle).await?;
                Some(Method::BasicQosOk(BasicQosOk {}))
            }
            Method::BasicRecover(BasicRecover { requeue })
            | Method::BasicRecoverAsync(BasicRecoverAsync { requeue }) => {
                if !requeue {
                    return Err(not_implemented(
                        "basic.recover needs `requeue`, as in RabbitMQ",
                    ));
                }
                self.settle(0, true, Verdict::Recover)?;
                matches!(method, Method::BasicRecover(_))
                    .then_some(Method::BasicRecoverOk(BasicRecoverOk {}))
            }
            Method::ConfirmSelect(_) if self.transaction.is_some() => {
                return Err(wrong_mode(
                    "cannot switch from tx to confirm mode; open another channel",
                ));
            }
            Method::ConfirmSelect(select) => {
                self.publishing.select_confirms();
                (!select.no_wait).then_some(Method::ConfirmSelectOk(ConfirmSelectOk {}))
            }
            Method::TxSelect(_) | Method::TxCommit(_) | Method::TxRollback(_) => {
                Some(self.transact(method).await?)
            }
            Method::ChannelFlow(flow) if flow.active => {
                Some(Method::ChannelFlowOk(ChannelFlowOk { active: true }))
            }
            Method::ChannelFlow(_) => {
                return Err(not_implemented(
                    "channel.flow cannot pause deliveries, as in RabbitMQ; use basic.qos or basic.cancel",
                ));
            }
            Method::AccessRequest(_) => {
                Some(Method::AccessRequestOk(AccessRequestOk { ticket: 1 }))
            }
            _ => {
                let text = format!("a client cannot send {name} on an open channel");
                return Err(Exception::new(Code::CommandInvalid, text));
            }
        })
    }

    async fn get(&mut self, get: &BasicGet) -> Result<(), Exception> {
        let queue = queue_name(&get.queue, &self.last_queue)?.to_owned();
        // The session of earlier gets may end with its queue. The next round finds the new queue, or reports that there is none.
        loop {
            let getter = self.consuming.get(&queue, get.no_ack).await?;
            self.until(|channel| channel.consuming.is_get_answered() || channel.has_ended(&getter))
                .await?;
            if self.consuming.is_get_answered() || self.shared.output.is_broken() {
                return Ok(());
            }
        }
    }

    async fn transact(&mut self, method: &Method) -> Result<Method, Exception> {
        let (shared, number) = (self.shared, self.number);
        let broker = shared
            .admit(method.name(), CallKind::Transact)
            .await?
            .broker;
        match (method, &mut self.transaction) {
            (Method::TxSelect(_), _) if self.publishing.has_confirms() => Err(wrong_mode(
                "cannot switch from confirm to tx mode; open another channel",
            )),
            (Method::TxSelect(_), transaction) => {
                transaction.get_or_insert_with(|| Transaction::new(shared, number, broker));
                Ok(Method::TxSelectOk(TxSelectOk {}))
            }
            (_, None) => Err(wrong_mode(
                "channel is not transactional; call tx.select first",
            )),
            (Method::TxCommit(_), Some(transaction)) => {
                transaction.commit(&broker, &mut self.consuming).await?;
                Ok(Method::TxCommitOk(TxCommitOk {}))
            }
            (_, Some(transaction)) => {
                transaction.roll_back(&mut self.consuming);
                Ok(Method::TxRollbackOk(TxRollbackOk {}))
            }
        }
    }

    /// Whether the client gets no more deliveries from a subscription.
    fn has_ended(&self, subscription: &Name) -> bool {
        !self.consuming.may_deliver(subscription) || self.shared.output.is_broken()
    }
}

fn not_implemented(text: &str) -> Exception {
    Exception::new(Code::NotImplemented, text)
}

fn wrong_mode(text: &str) -> Exception {
    Exception::new(Code::PreconditionFailed, text)
}
