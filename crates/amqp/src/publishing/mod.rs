//! A channel's publishes. The messages of one read from the socket go to the broker as one batch.
//!
//! | a message meets | with confirms | without |
//! | --- | --- | --- |
//! | a full queue | its other queues store it; a nack | the same, but only the metrics tell |
//! | a full quota | a nack | the channel waits (`quota`) |
//! | a short disk or memory | the channel waits | the same |
//! | another lack of room | a nack | the channel closes |

mod confirms;
mod content;
mod quota;
mod single;
mod transaction;

use std::collections::VecDeque;
use std::mem;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};

use ticketrail_broker::{CallKind, Holding, Published, Publisher, PublisherEvent, Trace};
use ticketrail_core::Rejection;
use ticketrail_core::command::RunOptions;
use ticketrail_core::version::RUN_OPTIONS;
use ticketrail_gateway::metrics::OpenCall;
use ticketrail_gateway::sessions::ConnectionHost;
use ticketrail_proto::error::Reason;
use ticketrail_proto::v1;
use tokio::time::{Instant, Sleep, sleep};

use self::confirms::Confirms;
use self::content::{Checker, Item};
pub(crate) use self::content::{Content, PUBLISH};
use self::quota::QuotaWait;
pub(crate) use self::single::publish_one;
pub(crate) use self::transaction::Transaction;
use crate::exception::{Code, Exception};
use crate::limits::{BACKLOG_BYTES_MAX, PUBLISHER_LOOK_EVERY, REQUEST_OVERHEAD_BYTES};
use crate::notices;
use crate::shared::{Counted, Shared, count_failure};

/// The broker's limits count stored bytes, and a tiny header is up to this many times larger there than on the wire.
const GROWTH_MAX: usize = 4;

pub(crate) struct Publishing<'a> {
    shared: &'a Shared,
    channel: u16,
    /// Opened for a message. It is dropped at an error, and when it is not used: programs keep or leak thousands of channels.
    open: Option<Box<Open<'a>>>,
    /// How many messages the channel has accepted, and how many of them come before the first one that the broker has not decided.
    pub(crate) accepted: u64,
    pub(crate) decided: u64,
    confirms: Option<Confirms<'a>>,
}

struct Open<'a> {
    publisher: Publisher,
    checker: Checker,
    waiting: VecDeque<Pending<'a>>,
    /// The messages on their way to the log. They are kept, since they may have to be returned or sent again.
    sent: VecDeque<Pending<'a>>,
    /// The messages that the quota has refused. They wait again once `sent` is empty.
    refused: Vec<Pending<'a>>,
    quota_wait: Option<QuotaWait<'a>>,
    /// Whether a batch may come back. Then none is sent beside it, since it could overtake.
    may_come_back: bool,
    /// The most messages in a batch. It starts at 1 after a refusal by the quota, and doubles.
    batch_max: usize,
    call: OpenCall,
    /// When to look whether it is still used, and how many messages the channel had accepted at the last look.
    next_look: Pin<Box<Sleep>>,
    accepted_at_look: u64,
}

/// A message that the broker has not decided.
struct Pending<'a> {
    /// How many messages of the channel came before it.
    number: u64,
    content: Box<Content>,
    /// These are given up when it is sent.
    item: Option<Item>,
    backlog: Option<(Counted<'a>, Option<Holding>)>,
}

impl<'a> Publishing<'a> {
    pub(crate) fn new(shared: &'a Shared, channel: u16) -> Self {
        Self {
            shared,
            channel,
            open: None,
            accepted: 0,
            decided: 0,
            confirms: None,
        }
    }

    pub(crate) fn has_confirms(&self) -> bool {
        self.confirms.is_some()
    }

    /// Turns confirms on. All earlier messages must be decided.
    pub(crate) fn select_confirms(&mut self) {
        let confirms = Confirms::new(&self.shared.output, self.channel, self.decided);
        self.confirms.get_or_insert(confirms);
    }

    /// Whether no message waits for the broker.
    pub(crate) fn is_idle(&self) -> bool {
        self.open.is_none() || self.decided == self.accepted
    }

    /// Whether messages wait for memory, disk or room in the quota, and none is on its way.
    pub(crate) fn is_blocked(&self) -> bool {
        self.open.as_ref().is_some_and(|open| {
            let is_short = || self.shared.gateway.admission().blocked().borrow().is_some();
            let waits = open
                .quota_wait
                .as_ref()
                .is_some_and(|wait| !wait.may_retry());
            open.sent.is_empty() && !open.waiting.is_empty() && (waits || is_short())
        })
    }

    /// Forgets the messages that are not decided. They never will be, so no later settlement takes effect.
    pub(crate) fn give_up(&mut self) {
        self.open = None;
    }

    /// Checks a message, and keeps it for the next [`Self::submit`].
    pub(crate) async fn accept(
        &mut self,
        mut content: Box<Content>,
        backlog: Counted<'a>,
    ) -> Result<(), Exception> {
        let mut share = None;
        if self
            .open
            .as_ref()
            .is_some_and(|open| open.quota_wait.is_some())
        {
            // Other namespaces need the node's budget for publishes.
            content.share = None;
            share = self.share_for_reading_ahead(&content)?;
        }
        let open = match &mut self.open {
            Some(open) => open,
            none => none.insert(Box::pin(Open::new(self.shared)).await?),
        };
        let (topology, login) = (&self.shared.topology, self.shared.login.user());
        let item = open.checker.item(topology, login, &content).await;
        let item = item.inspect_err(|exception| count_failure(&mut open.call, exception))?;
        open.waiting.push_back(Pending {
            number: self.accepted,
            content,
            item: Some(item),
            backlog: Some((backlog, share)),
        });
        self.accepted += 1;
        Ok(())
    }

    /// A connection reads past a waiting channel's messages to reach the acks of other channels. Where that takes too much memory, the
    /// waiting channel must close: those acks may be what makes room.
    fn share_for_reading_ahead(&mut self, content: &Content) -> Result<Option<Holding>, Exception> {
        let (shared, backlog) = (self.shared, self.shared.backlog.get());
        if backlog < BACKLOG_BYTES_MAX || !shared.has_acks_behind_quota() {
            return Ok(None);
        }
        let share = shared.hold(content.bytes);
        if share.is_some() && backlog < shared.connection.publish.max() as usize {
            return Ok(share);
        }
        self.give_up();
        let text = "the namespace's quota is full, and this channel's waiting messages were not stored, since they held up the acks of \
                    other channels; publish with confirms, or on a connection of its own";
        Err(Exception::new(Code::PreconditionFailed, text))
    }

    pub(crate) fn can_submit(&self) -> bool {
        self.open
            .as_ref()
            .is_some_and(|open| open.next_batch(self.shared) > 0)
    }

    /// Passes as many messages to the broker as it takes now.
    pub(crate) async fn submit(&mut self, holds_deliveries: bool) -> Result<(), Exception> {
        let (shared, has_confirms) = (self.shared, self.has_confirms());
        let Some(open) = &mut self.open else {
            return Ok(());
        };
        open.checker.last_exchange = None;
        while let count @ 1.. = open.next_batch(shared) {
            let rules = RunOptions {
                skips_full_queues: true,
                stops_at_quota: !has_confirms,
                allowance: quota::allowance(shared, holds_deliveries, has_confirms),
                ..RunOptions::NONE
            };
            if let Err(exception) = open.send(shared, count, rules).await {
                self.give_up();
                return Err(exception.caused_by(PUBLISH));
            }
        }
        Ok(())
    }

    /// Answers the messages that the broker has decided. After an error, no later message is answered. The channel holds so many
    /// `deliveries`.
    pub(crate) fn poll(
        &mut self,
        deliveries: usize,
        cx: &mut Context<'_>,
    ) -> Result<(), Exception> {
        let Some(mut open) = self.open.take() else {
            return Ok(());
        };
        let result = self.take_events(&mut open, cx);
        if let Some(confirms) = &mut self.confirms {
            confirms.ack_first(self.decided);
        }
        if let Some(wait) = &mut open.quota_wait {
            _ = wait.poll(&open.checker.broker, deliveries, cx);
        }
        // All its messages are decided and confirmed, so nothing that follows can overtake one.
        let is_unused = self.decided == self.accepted && open.is_unused(self.accepted, cx);
        match &result {
            Ok(()) => self.open = (!is_unused).then_some(open),
            // The broker has counted the refusal itself.
            Err(exception) => open.call.set_status(exception.reason.code() as usize, None),
        }
        result.map_err(|exception| exception.caused_by(PUBLISH))
    }

    fn take_events(&mut self, open: &mut Open<'a>, cx: &mut Context<'_>) -> Result<(), Exception> {
        loop {
            let Poll::Ready(event) = pin!(open.publisher.next()).poll(cx) else {
                return Ok(());
            };
            let problem = match event {
                PublisherEvent::Decided(sequences, published) => {
                    self.answer(open, sequences.count(), &published)?;
                    open.plan_retry();
                    self.decided = open.first_undecided().unwrap_or(self.accepted);
                    continue;
                }
                // The connection tells the client when publishes are blocked.
                PublisherEvent::Paused(_) | PublisherEvent::Resumed | PublisherEvent::GoAway => {
                    continue;
                }
                PublisherEvent::Refused(refused) => refused.into_iter().next().map(|(_, why)| why),
                PublisherEvent::Ended(end) => end.err(),
            };
            return Err(problem
                .unwrap_or_else(|| self.shared.gateway.shutting_down())
                .into());
        }
    }

    fn answer(
        &mut self,
        open: &mut Open<'a>,
        count: usize,
        published: &Published,
    ) -> Result<(), Exception> {
        let mut refused = published.refused.iter().peekable();
        for (item, mut message) in (0..).zip(open.sent.drain(..count)) {
            let Some(refused) = refused.next_if(|refused| refused.item == item) else {
                self.decided += u64::from(self.decided == message.number);
                continue;
            };
            let (number, why) = (message.number, || {
                open.publisher.refusal(&refused.rejection)
            });
            match (&refused.rejection, &mut self.confirms) {
                (Rejection::Unroutable { .. }, _) => {
                    message.content.return_or_drop(self.shared, self.channel);
                }
                (Rejection::QueueFull { .. }, None) => {
                    let why = why();
                    notices::once(format!(
                        "a message without a confirm was dropped: {}",
                        why.message()
                    ));
                }
                (
                    Rejection::QuotaFull {
                        never_fits: false, ..
                    },
                    None,
                ) => {
                    let wait = || QuotaWait::new(self.shared, why().message());
                    open.quota_wait.get_or_insert_with(wait);
                    // It bounds what the connection reads, as it did before it was sent.
                    let bytes = message.content.bytes + REQUEST_OVERHEAD_BYTES;
                    message.backlog = Some((self.shared.backlog.add(bytes), None));
                    open.refused.push(message);
                    continue;
                }
                (_, confirms) => {
                    let why = why();
                    let lacks_room =
                        why.reason().waits_for_room() || why.reason() == Reason::QueueTooSmall;
                    match confirms {
                        Some(confirms) if lacks_room => confirms.nack_after(number),
                        _ => return Err(why.into()),
                    }
                }
            }
            self.decided += u64::from(self.decided == number);
        }
        Ok(())
    }
}

impl Open<'_> {
    async fn new(shared: &Shared) -> Result<Box<Self>, Exception> {
        let mut call = shared.begin_call("basic.publish");
        let opening = async {
            let admitted = shared
                .admit("basic.publish", CallKind::PublishStream)
                .await?;
            let open = v1::PublishOpen {
                namespace: shared.topology.namespace().to_owned(),
                ..Default::default()
            };
            let host = ConnectionHost::of_publisher(&shared.gateway);
            let publisher = admitted.broker.replying_publisher(&open, host).await?;
            Ok::<_, Exception>((publisher, admitted))
        };
        let (publisher, admitted) = opening
            .await
            .inspect_err(|exception| count_failure(&mut call, exception))?;
        Ok(Box::new(Self {
            publisher,
            checker: Checker::new(admitted.broker),
            waiting: VecDeque::new(),
            sent: VecDeque::new(),
            refused: Vec::new(),
            quota_wait: None,
            may_come_back: false,
            batch_max: usize::MAX,
            call,
            next_look: Box::pin(sleep(PUBLISHER_LOOK_EVERY)),
            accepted_at_look: 0,
        }))
    }

    /// Whether the channel has accepted no message between two looks. If not, it is woken for the next one.
    fn is_unused(&mut self, accepted: u64, cx: &mut Context<'_>) -> bool {
        while self.next_look.as_mut().poll(cx).is_ready() {
            if mem::replace(&mut self.accepted_at_look, accepted) == accepted {
                return true;
            }
            let next = Instant::now() + PUBLISHER_LOOK_EVERY;
            self.next_look.as_mut().reset(next);
        }
        false
    }

    /// The number of messages in the next batch; 0 while the broker does not take it.
    fn next_batch(&self, shared: &Shared) -> usize {
        let is_held_back = self.may_come_back || self.quota_wait.is_some();
        if is_held_back && !self.sent.is_empty()
            || self
                .quota_wait
                .as_ref()
                .is_some_and(|wait| !wait.may_retry())
        {
            return 0;
        }
        let limits = &shared.gateway.limits;
        let (mut count, mut bytes) = (0, 0);
        let most = limits.batch_messages_max.min(self.batch_max);
        for Pending { content, .. } in self.waiting.iter().take(most) {
            let body_bytes = content.body.len();
            let stored = body_bytes + (content.bytes - body_bytes) * GROWTH_MAX;
            if count > 0 && bytes + stored > limits.batch_bytes_max {
                break;
            }
            (count, bytes) = (count + 1, bytes + stored);
        }
        let publisher = &self.publisher;
        match count > 0
            && publisher.wants_input()
            && publisher.has_credit(count as u64, bytes as u64)
        {
            true => count,
            false => 0,
        }
    }

    async fn send(
        &mut self,
        shared: &Shared,
        count: usize,
        rules: RunOptions,
    ) -> Result<(), Exception> {
        let (namespace, broker) = (shared.topology.namespace(), &self.checker.broker);
        self.may_come_back = rules.stops_at_quota && broker.byte_quota(namespace).is_some();
        let has_options = broker.is_upgraded_to(RUN_OPTIONS);
        // Older nodes would store a small message behind one that the quota refuses.
        let count = if self.may_come_back && !has_options {
            1
        } else {
            count
        };
        let limits_bodies = broker.limits_bodies(namespace);
        let (mut items, mut options) = (Vec::with_capacity(count), Vec::with_capacity(count));
        for mut message in self.waiting.drain(..count) {
            let checked = match message.item.take() {
                Some(item) => item,
                None => {
                    let (topology, login) = (&shared.topology, shared.login.user());
                    Box::pin(self.checker.item(topology, login, &message.content)).await?
                }
            };
            let (item, own) = checked.with_rules(has_options.then_some(&rules), limits_bodies);
            items.push(item);
            options.push(own);
            message.backlog = None;
            self.sent.push_back(message);
        }
        let first = self.publisher.next_sequence();
        // A publisher that refuses the batch says why in its last event.
        (self.publisher)
            .send_with(first, items, options, &Trace::default(), None)
            .await;
        Ok(())
    }

    /// After a batch is decided, lets what the quota has refused wait, or ends the wait.
    fn plan_retry(&mut self) {
        if self.refused.is_empty() {
            (self.quota_wait, self.batch_max) = (None, self.batch_max.saturating_mul(2));
        } else if let Some(wait) = self.quota_wait.as_mut().filter(|_| self.sent.is_empty()) {
            wait.note_refusal(&self.checker.broker);
            self.batch_max = 1;
            let later = mem::replace(&mut self.waiting, mem::take(&mut self.refused).into());
            self.waiting.extend(later);
            // Other namespaces need the node's budget for publishes.
            (self.waiting.iter_mut()).for_each(|message| message.content.share = None);
        }
    }

    fn first_undecided(&self) -> Option<u64> {
        let first = self.refused.first().or(self.sent.front());
        first.or(self.waiting.front()).map(|message| message.number)
    }
}
