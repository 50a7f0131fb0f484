//! A channel's publishes and their confirms. The messages of one read from the socket go to the broker as one batch.

mod content;
mod transaction;

use std::collections::VecDeque;
use std::pin::pin;
use std::task::{Context, Poll};

use ticketrail_broker::{CallKind, Published, Publisher, PublisherEvent, Trace};
use ticketrail_core::Rejection;
use ticketrail_gateway::metrics::OpenCall;
use ticketrail_proto::error::Reason;
use ticketrail_proto::v1;

use self::content::Checker;
pub(crate) use self::content::{Content, PUBLISH};
pub(crate) use self::transaction::Transaction;
use crate::exception::Exception;
use crate::notices;
use crate::shared::{ChannelHost, Counted, Shared, count_failure};
use crate::wire::Method;
use crate::wire::method::{BasicAck, BasicNack};

/// The broker's limits count stored bytes, and a tiny header is up to this many times larger there than on the wire.
const GROWTH_MAX: usize = 4;

pub(crate) struct Publishing<'a> {
    shared: &'a Shared,
    channel: u16,
    /// Opened with the first message, and dropped at an error.
    open: Option<Box<Open<'a>>>,
    /// How many messages the channel has accepted, and how many of them the broker has decided.
    pub(crate) accepted: u64,
    pub(crate) decided: u64,
    confirms: Option<Confirms>,
}

struct Open<'a> {
    publisher: Publisher,
    checker: Checker,
    waiting: VecDeque<(v1::PublishItem, Box<Content>, Counted<'a>)>,
    /// The messages on their way to the log. They are kept, since they may have to be returned.
    sent: VecDeque<Box<Content>>,
    call: OpenCall,
}

struct Confirms {
    /// The number of messages before `confirm.select`, which have no tags.
    before: u64,
    /// The last tag that the client was told about.
    answered: u64,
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
        let before = self.decided;
        self.confirms.get_or_insert(Confirms {
            before,
            answered: 0,
        });
    }

    /// Whether no message waits for the broker.
    pub(crate) fn is_idle(&self) -> bool {
        self.open.is_none() || self.decided == self.accepted
    }

    /// Whether the cluster takes no messages, for lack of memory or disk.
    pub(crate) fn is_blocked(&self) -> bool {
        self.open.is_some() && self.shared.gateway.admission().blocked().borrow().is_some()
    }

    /// Checks a message, and keeps it for the next [`Self::submit`].
    pub(crate) async fn accept(
        &mut self,
        content: Box<Content>,
        backlog: Counted<'a>,
    ) -> Result<(), Exception> {
        let open = match &mut self.open {
            Some(open) => open,
            none => none.insert(Box::pin(Open::new(self.shared)).await?),
        };
        let item = open.checker.item(self.shared, &content).await;
        let item = item.inspect_err(|exception| count_failure(&mut open.call, exception))?;
        open.waiting.push_back((item, content, backlog));
        self.accepted += 1;
        Ok(())
    }

    pub(crate) fn can_submit(&self) -> bool {
        self.open
            .as_ref()
            .is_some_and(|open| open.next_batch(self.shared) > 0)
    }

    /// Passes as many messages to the broker as it takes now.
    pub(crate) async fn submit(&mut self) {
        let Some(open) = &mut self.open else { return };
        open.checker.last_exchange = None;
        while let count @ 1.. = open.next_batch(self.shared) {
            let mut items = Vec::with_capacity(count);
            for (item, content, _) in open.waiting.drain(..count) {
                items.push(item);
                open.sent.push_back(content);
            }
            if let Some(client) = &self.shared.connection.client {
                client.sends(self.shared.topology.namespace(), &items);
            }
            let first = open.publisher.next_sequence();
            // A publisher that refuses the batch says why in its last event.
            open.publisher
                .send(first, items, &Trace::default(), None)
                .await;
        }
    }

    /// Answers the messages that the broker has decided. After an error, no later message is answered.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>) -> Result<(), Exception> {
        let Some(mut open) = self.open.take() else {
            return Ok(());
        };
        let result = self.take_events(&mut open, cx);
        self.send_acks();
        match &result {
            Ok(()) => self.open = Some(open),
            // The broker has counted the refusal itself.
            Err(exception) => open.call.set_status(exception.reason.code() as usize, None),
        }
        result.map_err(|exception| exception.caused_by(PUBLISH))
    }

    fn take_events(&mut self, open: &mut Open<'_>, cx: &mut Context<'_>) -> Result<(), Exception> {
        loop {
            let Poll::Ready(event) = pin!(open.publisher.next()).poll(cx) else {
                return Ok(());
            };
            let problem = match event {
                PublisherEvent::Decided(sequences, published) => {
                    self.answer(open, sequences.count(), &published)?;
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
        open: &mut Open<'_>,
        count: usize,
        published: &Published,
    ) -> Result<(), Exception> {
        let mut refused = published.refused.iter().peekable();
        for (item, content) in (0..).zip(open.sent.drain(..count)) {
            match refused
                .next_if(|refused| refused.item == item)
                .map(|refused| &refused.rejection)
            {
                None => {}
                Some(Rejection::Unroutable { .. }) => {
                    content.return_or_drop(self.shared, self.channel)
                }
                Some(rejection) => {
                    let problem = open.publisher.refusal(rejection);
                    if !problem.reason().waits_for_room()
                        && problem.reason() != Reason::QueueTooSmall
                    {
                        return Err(problem.into());
                    }
                    self.nack_next(problem.message());
                }
            }
            self.decided += 1;
        }
        Ok(())
    }

    fn nack_next(&mut self, why: &str) {
        self.send_acks();
        let Some(confirms) = &mut self.confirms else {
            return notices::once(format!("a message without a confirm was dropped: {why}"));
        };
        confirms.answered += 1;
        let nack = BasicNack {
            delivery_tag: confirms.answered,
            ..Default::default()
        };
        self.shared
            .output
            .send(self.channel, Method::BasicNack(nack));
    }

    fn send_acks(&mut self) {
        let Some(confirms) = &mut self.confirms else {
            return;
        };
        let delivery_tag = self.decided - confirms.before;
        if delivery_tag > confirms.answered {
            let multiple = delivery_tag > confirms.answered + 1;
            confirms.answered = delivery_tag;
            self.shared.output.send(
                self.channel,
                Method::BasicAck(BasicAck {
                    delivery_tag,
                    multiple,
                }),
            );
        }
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
            let host = ChannelHost::of_publisher(&shared.gateway);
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
            call,
        }))
    }

    /// The number of messages in the next batch; 0 while the broker does not take it.
    fn next_batch(&self, shared: &Shared) -> usize {
        let limits = &shared.gateway.limits;
        let (mut count, mut bytes) = (0, 0);
        for (_, content, _) in self.waiting.iter().take(limits.batch_messages_max) {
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
}
