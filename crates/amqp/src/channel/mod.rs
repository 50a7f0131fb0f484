//! A channel: its requests take effect in the order in which they were sent.
//!
//! Publishes and other commands travel to the log on separate lanes. So a settlement waits for the publishes before it, and any other
//! method waits for both. Publishes and settlements do not hold up the requests behind them.
//!
//! That also holds while publishes are blocked. An ack that overtook a worker's result would remove the job while its result is only in memory.

mod methods;

use std::collections::VecDeque;
use std::future::poll_fn;
use std::task::{Context, Poll};

use ticketrail_broker::Holding;
use tokio::sync::mpsc::UnboundedReceiver;

pub(crate) use self::methods::COUNTED_METHODS;
use crate::consuming::{Consuming, Unsettled, Verdict};
use crate::exception::{Code, Exception};
use crate::notices;
use crate::publishing::{Content, PUBLISH, Publishing, Transaction};
use crate::shared::{Counted, Shared};
use crate::wire::Method;
use crate::wire::method::ChannelCloseOk;

/// What a connection has read for a channel.
pub(crate) enum Request {
    Method(Method),
    Publish(Box<Content>),
    /// A message that was refused before its body was read.
    Refused(Exception),
}

/// The requests of a channel. The connection bounds them by their backlog, and ends them when it closes.
pub(crate) type Requests<'a> = UnboundedReceiver<(Request, Counted<'a>)>;

struct Channel<'a> {
    shared: &'a Shared,
    number: u16,
    publishing: Publishing<'a>,
    consuming: Consuming<'a>,
    transaction: Option<Transaction<'a>>,
    /// Settlements, each with the number of messages that must be decided before it.
    settlements: VecDeque<(u64, Unsettled<'a>, Verdict)>,
    /// The queue that an empty name stands for.
    last_queue: String,
}

/// Serves a channel until it is closed. An error closes the whole connection.
pub(crate) async fn serve<'a>(
    shared: &'a Shared,
    number: u16,
    mut requests: Requests<'a>,
    _slot: Holding,
) -> Result<(), Exception> {
    let mut channel = Channel {
        shared,
        number,
        publishing: Publishing::new(shared, number),
        consuming: Consuming::new(shared, number),
        transaction: None,
        settlements: VecDeque::new(),
        last_queue: String::new(),
    };
    let served = channel.serve_requests(&mut requests).await;
    let (mut close, served) = match served {
        Ok(close) => (close, Ok(())),
        Err(exception) => (None, Err(exception)),
    };
    if served.as_ref().is_err_and(Exception::is_dismissal) {
        shared.dismiss();
    }
    // A publish that fails only now was sent before the request that failed.
    if let Err(exception) = channel.finish().await.and(served) {
        if exception.closes_connection() {
            return Err(exception);
        }
        notices::refused(&exception);
        shared.output.send(number, exception.channel_close());
        // The client sends on until it has read that. Its own close may cross ours.
        while let Some((request, backlog)) = requests.recv().await {
            if matches!(request, Request::Method(Method::ChannelClose(_))) {
                close = Some(backlog);
            }
        }
    }
    if close.is_some() {
        shared
            .output
            .send(number, Method::ChannelCloseOk(ChannelCloseOk {}));
    }
    Ok(())
}

impl<'a> Channel<'a> {
    /// Returns the backlog of the client's `channel.close`, or `None` if the connection closes.
    async fn serve_requests(
        &mut self,
        requests: &mut Requests<'a>,
    ) -> Result<Option<Counted<'a>>, Exception> {
        loop {
            let next = match requests.try_recv() {
                Ok(next) => Some(next),
                Err(_) => self.work(|_, cx| requests.poll_recv(cx)).await?,
            };
            let (cause, handled) = match next {
                None => return Ok(None),
                Some((Request::Method(Method::ChannelClose(_)), backlog)) => {
                    return Ok(Some(backlog));
                }
                Some((Request::Method(method), _backlog)) => {
                    (method.ids(), self.handle(method).await)
                }
                Some((Request::Publish(content), backlog)) => {
                    (PUBLISH, self.publish(content, backlog).await)
                }
                Some((Request::Refused(exception), _)) => (PUBLISH, Err(exception)),
            };
            handled.map_err(|exception| exception.caused_by(cause))?;
        }
    }

    async fn handle(&mut self, method: Method) -> Result<(), Exception> {
        let negative = |requeue| {
            if requeue {
                Verdict::Requeue
            } else {
                Verdict::Discard
            }
        };
        match method {
            Method::BasicAck(ack) => self.settle(ack.delivery_tag, ack.multiple, Verdict::Ack),
            Method::BasicNack(nack) => {
                self.settle(nack.delivery_tag, nack.multiple, negative(nack.requeue))
            }
            Method::BasicReject(reject) => {
                self.settle(reject.delivery_tag, false, negative(reject.requeue))
            }
            // Boxed, so that an idle channel stays small.
            method => Box::pin(self.answer(&method)).await,
        }
    }

    async fn publish(
        &mut self,
        mut content: Box<Content>,
        backlog: Counted<'a>,
    ) -> Result<(), Exception> {
        content.resolve_reply_to(self.consuming.reply_queue())?;
        match &mut self.transaction {
            Some(transaction) => transaction.publish(content).await,
            None => self.publishing.accept(content, backlog).await,
        }
    }

    fn settle(&mut self, tag: u64, multiple: bool, verdict: Verdict) -> Result<(), Exception> {
        self.consuming
            .ledger
            .take(tag, multiple, |delivery| match &mut self.transaction {
                Some(transaction) if verdict != Verdict::Recover => {
                    transaction.settlements.push((delivery, verdict))
                }
                _ => self
                    .settlements
                    .push_back((self.publishing.accepted, delivery, verdict)),
            })
    }

    /// Commits what the channel has accepted, and requeues its deliveries. Those of a broken connection count as failed instead.
    async fn finish(mut self) -> Result<(), Exception> {
        let mut result = Ok(());
        self.consuming.cancel_unacknowledged();
        let has_sent_all = |channel: &Self| {
            channel.publishing.is_idle()
                && (channel.shared.output.is_broken() || !channel.consuming.is_cancelling())
        };
        // Each error ends the part that had it, so these loops end.
        while let Err(exception) = self.until(has_sent_all).await {
            result = result.and(Err(exception));
        }
        // These came after a publish that was not stored.
        for (_, delivery, _) in self.settlements.drain(..) {
            self.consuming.ledger.insert(delivery);
        }
        if let Some(transaction) = &mut self.transaction {
            transaction.roll_back(&mut self.consuming);
        }
        if !self.shared.output.is_broken() {
            self.consuming.close();
        }
        while let Err(exception) = self.until(|channel| channel.consuming.is_idle()).await {
            result = result.and(Err(exception));
        }
        result
    }

    /// Whether all requests so far have taken effect.
    fn is_idle(&self) -> bool {
        self.publishing.is_idle() && self.consuming.is_idle()
    }

    async fn until(&mut self, is_done: impl Fn(&Self) -> bool) -> Result<(), Exception> {
        self.work(move |channel, _| {
            if is_done(channel) {
                Poll::Ready(())
            } else {
                Poll::Pending
            }
        })
        .await
    }

    /// Publishes, confirms, settles and delivers, until `wanted` is ready.
    async fn work<T>(
        &mut self,
        mut wanted: impl FnMut(&Self, &mut Context<'_>) -> Poll<T>,
    ) -> Result<T, Exception> {
        loop {
            // An ack that is not committed yet has freed no room.
            let holds_deliveries = self.deliveries() > 0 || !self.consuming.is_idle();
            self.publishing.submit(holds_deliveries).await?;
            let step = poll_fn(|cx| {
                let published = self.publishing.poll(self.deliveries(), cx);
                self.pass_on_settlements();
                published?;
                self.end_hopeless_wait()?;
                self.consuming.poll(cx)?;
                match self.publishing.can_submit() {
                    true => Poll::Ready(Ok::<_, Exception>(None)),
                    false => wanted(self, cx).map(|found| Ok(Some(found))),
                }
            });
            if let Some(found) = step.await? {
                return Ok(found);
            }
        }
    }

    /// The deliveries whose settlement has not left this channel.
    fn deliveries(&self) -> usize {
        self.consuming.ledger.count() + self.settlements.len()
    }

    /// Neither the leases of a dead worker nor the node's stop must wait for space.
    fn end_hopeless_wait(&mut self) -> Result<(), Exception> {
        let is_ending = self.shared.output.is_broken() || self.shared.is_dismissed();
        if !is_ending || !self.publishing.is_blocked() {
            return Ok(());
        }
        self.publishing.give_up();
        let text = "the connection ends while its publishes are blocked; connect again, and publish the unconfirmed messages again";
        Err(Exception::new(Code::ConnectionForced, text))
    }

    fn pass_on_settlements(&mut self) {
        while let Some((after, delivery, verdict)) = self.settlements.front()
            && *after <= self.publishing.decided
        {
            self.consuming.settle(delivery, *verdict);
            self.settlements.pop_front();
        }
    }
}
