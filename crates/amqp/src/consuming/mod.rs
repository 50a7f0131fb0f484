//! A channel's consumers and gets: it opens them (`open`), sends their deliveries, and passes on what the client decides.

mod arguments;
mod getter;
mod ledger;
mod open;
mod prefetch;
mod requeue;
mod stream;
mod subscription;

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::mem;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use ticketrail_gateway::runtime::Woken;
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1;
use tokio::time::Instant;

pub(crate) use self::getter::Getter;
use self::ledger::Ledger;
pub(crate) use self::ledger::Unsettled;
use self::prefetch::Prefetch;
use self::subscription::{Event, Phase, Subscription};
pub(crate) use self::subscription::{Name, Verdict};
use crate::exception::{Code, Exception};
use crate::limits::REQUEUES_PER_SECOND;
use crate::message::{self, Outgoing};
use crate::shared::Shared;
use crate::wire::method::{BasicCancel, BasicDeliver, BasicGetEmpty, BasicGetOk};
use crate::wire::{Method, ShortString};

/// The number of a subscription in its channel. It is never used again, unlike a consumer tag.
type Key = u64;

/// The state of a channel's last `basic.get`.
#[derive(Default)]
enum Get {
    #[default]
    Answered,
    Waiting,
    /// The message waits for the count that goes with it.
    Got(Box<v1::Delivery>),
}

/// What a delivery is settled by. A message of a stream has the default.
#[derive(Default)]
struct Lease {
    delivery_id: u64,
    receipt: Bytes,
    delivery_count: u32,
}

pub(crate) struct Consuming<'a> {
    shared: &'a Shared,
    channel: u16,
    pub(crate) ledger: Ledger<'a>,
    subscriptions: BTreeMap<Key, Subscription>,
    last_key: Key,
    /// The subscriptions that may still deliver.
    names: HashMap<Name, Key>,
    woken: Arc<Woken>,
    /// The subscriptions with input that is not committed yet.
    busy: BTreeSet<Key>,
    /// The subscriptions that wait for room in the output, in turn.
    stalled: VecDeque<Key>,
    prefetch: Prefetch,
    get: Get,
    /// The consumer of direct replies, and its queue.
    replies: Option<(Key, ShortString)>,
    /// The start of the current second, and the requeues of redelivered messages since then.
    requeues: (Instant, u32),
    /// Whether the node has ended a subscription with an error, as it does when a permission is revoked.
    is_dismissed: bool,
}

impl<'a> Consuming<'a> {
    pub(crate) fn new(shared: &'a Shared, channel: u16) -> Self {
        Self {
            shared,
            channel,
            ledger: Ledger::default(),
            subscriptions: BTreeMap::new(),
            last_key: 0,
            names: HashMap::new(),
            woken: Arc::default(),
            busy: BTreeSet::new(),
            stalled: VecDeque::new(),
            prefetch: Prefetch::default(),
            get: Get::default(),
            replies: None,
            requeues: (Instant::now(), 0),
            is_dismissed: false,
        }
    }

    /// Whether all settlements and changes so far are committed.
    pub(crate) fn is_idle(&self) -> bool {
        self.busy.is_empty()
    }

    pub(crate) fn may_deliver(&self, name: &Name) -> bool {
        self.names.contains_key(name)
    }

    pub(crate) fn is_get_answered(&self) -> bool {
        matches!(self.get, Get::Answered)
    }

    /// The queue that takes the place of `amq.rabbitmq.reply-to` in this channel's messages.
    pub(crate) fn reply_queue(&self) -> Option<&ShortString> {
        self.replies.as_ref().map(|(_, queue)| queue)
    }

    /// Does nothing if the delivery's queue is gone, as in RabbitMQ.
    pub(crate) fn settle(&mut self, delivery: &Unsettled<'_>, mut verdict: Verdict) {
        if verdict == Verdict::Requeue
            && delivery.redelivered
            && self.count_requeue() > REQUEUES_PER_SECOND
        {
            verdict = Verdict::RequeueLater;
        }
        if let Some(subscription) = self.change(delivery.subscription) {
            subscription.settle(delivery, verdict);
        }
    }

    /// A settlement as a part of a transaction; `None` if the broker has no lease for it.
    pub(crate) fn settle_item(
        &self,
        delivery: &Unsettled<'_>,
        verdict: Verdict,
    ) -> Option<v1::SettleItem> {
        let (kind, delay) = self
            .subscriptions
            .get(&delivery.subscription)?
            .settlement(delivery, verdict);
        (!delivery.receipt.is_empty()).then(|| v1::SettleItem {
            receipt: delivery.receipt.clone(),
            kind,
            delay,
            ..Default::default()
        })
    }

    /// Records that a transaction has settled a delivery.
    pub(crate) fn forget(&mut self, delivery: &Unsettled<'_>) {
        if let Some(subscription) = self.change(delivery.subscription) {
            subscription.unsettled -= 1;
        }
    }

    /// Begins to cancel a consumer. It is done when it no longer [may deliver](Self::may_deliver).
    pub(crate) fn cancel(&mut self, name: &Name) {
        let key = self.names.get(name).copied();
        if let Some(subscription) = key.and_then(|key| self.change(key)) {
            subscription.cancel();
        }
    }

    /// Begins to cancel the consumers without acks. Their last messages have left their queues, and must still be sent.
    pub(crate) fn cancel_unacknowledged(&mut self) {
        self.change_each(|one| {
            if one.no_ack && one.phase == Phase::Active && matches!(one.name, Name::Consumer(_)) {
                one.cancel();
            }
        });
    }

    pub(crate) fn is_cancelling(&self) -> bool {
        self.subscriptions
            .values()
            .any(|one| one.phase == Phase::Cancelling)
    }

    /// Lets the subscriptions work. Each error is reported once.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>) -> Result<(), Exception> {
        if self.subscriptions.is_empty() {
            return Ok(());
        }
        if self.prefetch.is_sharing_due(cx) {
            self.share_prefetch();
        }
        let mut result = Ok(());
        for _ in 0..self.stalled.len() {
            let is_ending = |key| {
                self.subscriptions
                    .get(key)
                    .is_some_and(|one| one.phase != Phase::Active)
            };
            let has_room = |last| self.shared.output.has_room(self.channel, last, cx);
            let next = match has_room(false) {
                true => Some(0),
                false => self
                    .stalled
                    .iter()
                    .position(is_ending)
                    .filter(|_| has_room(true)),
            };
            let Some(key) = next.and_then(|place| self.stalled.remove(place)) else {
                break;
            };
            if let Some(subscription) = self.subscriptions.get_mut(&key) {
                subscription.is_stalled = false;
            }
            result = result.and(self.poll_one(key, cx));
        }
        for key in self.woken.take(cx) {
            result = result.and(self.poll_one(key, cx));
        }
        result.and_then(|()| self.check_timeouts(cx))
    }

    fn check_timeouts(&mut self, cx: &mut Context<'_>) -> Result<(), Exception> {
        let Poll::Ready(key) = self.ledger.poll_overdue(cx) else {
            return Ok(());
        };
        let timeout = self.subscriptions.get(&key).and_then(|one| one.timeout);
        let text = format!(
            "delivery acknowledgement on channel {} timed out. Timeout value used: {} ms; settle sooner, or raise `x-consumer-timeout`",
            self.channel,
            timeout.unwrap_or_default().as_millis()
        );
        Err(Exception::new(Code::PreconditionFailed, text))
    }

    fn poll_one(&mut self, key: Key, cx: &Context<'_>) -> Result<(), Exception> {
        while let Some(subscription) = self.subscriptions.get_mut(&key) {
            let is_ending = subscription.phase != Phase::Active;
            let has_room = self.shared.output.has_room(self.channel, is_ending, cx);
            let waker = subscription.signal.begin_poll();
            let Poll::Ready(event) = subscription.poll(
                &self.shared.output,
                has_room,
                &mut Context::from_waker(&waker),
            ) else {
                if !has_room && !mem::replace(&mut subscription.is_stalled, true) {
                    self.stalled.push_back(key);
                }
                match subscription.is_idle() {
                    true => self.busy.remove(&key),
                    false => self.busy.insert(key),
                };
                break;
            };
            let is_counted =
                matches!(event, Event::Leased(_) | Event::Fetched(_)) && subscription.shows_count();
            let leased = |mut delivery: v1::Delivery| {
                let lease = Lease {
                    delivery_id: delivery.delivery_id,
                    receipt: mem::take(&mut delivery.receipt),
                    delivery_count: delivery.delivery_count,
                };
                (lease, message::delivered(delivery, is_counted))
            };
            match event {
                Event::Leased(mut one) if matches!(subscription.name, Name::Getter { .. }) => {
                    self.get = one.pop().map(Box::new).map_or(Get::Waiting, Get::Got);
                }
                Event::Leased(deliveries) => {
                    self.deliver(key, deliveries.into_iter().map(leased), 0)
                }
                Event::Read(messages) => {
                    let unleased = |message| (Lease::default(), message);
                    self.deliver(key, messages.into_iter().map(unleased), 0);
                }
                Event::Fetched(ready) => match mem::take(&mut self.get) {
                    Get::Got(delivery) => self.deliver(key, [leased(*delivery)], ready),
                    Get::Waiting | Get::Answered => {
                        self.send(Method::BasicGetEmpty(BasicGetEmpty::default()))
                    }
                },
                Event::Cancelled => self.free_name(key),
                Event::Ended(problem) => return self.end(key, problem),
            }
        }
        Ok(())
    }

    /// Sends messages. `ready` is the count for a get.
    fn deliver(
        &mut self,
        key: Key,
        messages: impl IntoIterator<Item = (Lease, Outgoing)>,
        ready: u64,
    ) {
        let Some(subscription) = self.subscriptions.get_mut(&key) else {
            return;
        };
        let deadline = subscription
            .timeout
            .and_then(|timeout| Instant::now().checked_add(timeout));
        for (lease, message) in messages {
            self.ledger.last_tag += 1;
            let delivery_tag = self.ledger.last_tag;
            let Outgoing {
                exchange,
                routing_key,
                redelivered,
                properties,
                body,
            } = message;
            if !subscription.no_ack {
                subscription.unsettled += 1;
                self.ledger.insert(Unsettled {
                    tag: delivery_tag,
                    subscription: key,
                    delivery_id: lease.delivery_id,
                    receipt: lease.receipt,
                    redelivered,
                    delivery_count: lease.delivery_count,
                    deadline,
                    _counted: self.shared.unsettled.add(1),
                });
            }
            let method = match &subscription.name {
                Name::Consumer(tag) => Method::BasicDeliver(BasicDeliver {
                    consumer_tag: tag.clone(),
                    delivery_tag,
                    redelivered,
                    exchange,
                    routing_key,
                }),
                Name::Getter { .. } => Method::BasicGetOk(BasicGetOk {
                    delivery_tag,
                    redelivered,
                    exchange,
                    routing_key,
                    message_count: ready.try_into().unwrap_or(u32::MAX),
                }),
            };
            self.shared
                .output
                .send_message(self.channel, method, properties, body);
        }
    }

    fn end(&mut self, key: Key, problem: Option<Problem>) -> Result<(), Exception> {
        self.free_name(key);
        self.busy.remove(&key);
        self.ledger.forget_deadlines(key);
        let (Some(ended), Some(problem)) = (self.subscriptions.remove(&key), problem) else {
            return Ok(());
        };
        match (problem.reason(), ended.name) {
            (Reason::QueueNotFound | Reason::GroupNotFound, Name::Consumer(consumer_tag))
                if ended.phase == Phase::Active && self.shared.capabilities.understands_cancel =>
            {
                self.send(Method::BasicCancel(BasicCancel {
                    consumer_tag,
                    no_wait: true,
                }));
            }
            // The connection reports a stop, once all of its channels are done.
            (Reason::QueueNotFound | Reason::GroupNotFound | Reason::ShuttingDown, _) => {}
            _ => {
                self.is_dismissed = true;
                return Err(problem.into());
            }
        }
        Ok(())
    }

    fn free_name(&mut self, key: Key) {
        self.replies.take_if(|(consumer, _)| *consumer == key);
        if let Some(subscription) = self.subscriptions.get(&key)
            && self.names.get(&subscription.name) == Some(&key)
        {
            self.names.remove(&subscription.name);
        }
    }

    /// A subscription that is about to get input, which the next poll takes to the broker.
    fn change(&mut self, key: Key) -> Option<&mut Subscription> {
        let subscription = self.subscriptions.get_mut(&key)?;
        subscription.signal.list();
        // A waker on another thread may be about to list it, and the next poll would then miss it.
        self.busy.insert(key);
        Some(subscription)
    }

    fn change_each(&mut self, mut change: impl FnMut(&mut Subscription)) {
        self.busy.extend(self.subscriptions.keys());
        for subscription in self.subscriptions.values_mut() {
            subscription.signal.list();
            change(subscription);
        }
    }

    fn count_requeue(&mut self) -> u32 {
        if self.requeues.0.elapsed() >= Duration::from_secs(1) {
            self.requeues = (Instant::now(), 0);
        }
        self.requeues.1 += 1;
        self.requeues.1
    }

    fn send(&self, method: Method) {
        self.shared.output.send(self.channel, method);
    }
}
