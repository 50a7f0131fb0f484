//! One source of a channel's deliveries: a consumer of a queue or stream, or the session of the gets from one queue.

use std::convert::Infallible;
use std::future::pending;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use ticketrail_broker::{Buffered, Consumer, ConsumerEnd, ConsumerEvent, Holding, Step};
use ticketrail_core::limits::SETTLE_RANGES_MAX;
use ticketrail_gateway::runtime::Signal;
use ticketrail_proto::error::Problem;
use ticketrail_proto::{public, v1};

use super::Unsettled;
use super::stream::StreamReader;
use crate::limits::REQUEUE_DELAY;
use crate::message::Outgoing;
use crate::shared::Output;
use crate::wire::ShortString;

/// What a client has decided about a delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Ack,
    Discard,
    Requeue,
    /// A requeue by a client that loops on its messages.
    RequeueLater,
    /// A requeue that is no part of a transaction.
    Recover,
    /// A requeue that counts and never waits, because the client has closed its channel.
    Abandon,
}

impl Verdict {
    /// The broker's kind of settlement, with `delay` if that is a requeue.
    pub(super) fn settlement(self, delay: Duration) -> (i32, Option<prost_types::Duration>) {
        use v1::SettleKind::{Ack, Nack, Reject};
        match self {
            Self::Ack => (Ack.into(), None),
            Self::Discard => (Reject.into(), None),
            Self::Requeue | Self::RequeueLater | Self::Recover | Self::Abandon => {
                (Nack.into(), Some(public::duration_to_proto(delay)))
            }
        }
    }
}

/// How the client refers to a subscription.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Name {
    Consumer(ShortString),
    Getter { queue: String, no_ack: bool },
}

pub(super) enum Source {
    Queue(Box<Consumer>),
    Stream(Box<StreamReader>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    Active,
    /// The last deliveries are on their way.
    Cancelling,
    /// The client may still settle its deliveries.
    Cancelled,
    /// The session is ending, which requeues what is unsettled.
    Closing,
}

pub(super) enum Event {
    Leased(Vec<v1::Delivery>),
    Read(Vec<Outgoing>),
    /// A get is over, and this many messages are still ready.
    Fetched(u64),
    /// No delivery follows.
    Cancelled,
    Ended(Option<Problem>),
}

pub(super) struct Subscription {
    pub(super) name: Name,
    pub(super) source: Source,
    pub(super) phase: Phase,
    pub(super) no_ack: bool,
    pub(super) is_quorum: bool,
    /// How long a delivery may stay unsettled.
    pub(super) timeout: Option<Duration>,
    /// The consumer's own limit, and its present part of the channel's limit.
    pub(super) prefetch: u32,
    pub(super) credit: u32,
    pub(super) unsettled: u32,
    /// The settlements since the last poll, which go to the broker together.
    pub(super) settlements: Vec<v1::SettleRange>,
    pub(super) signal: Arc<Signal>,
    /// Whether it waits for room in the output.
    pub(super) is_stalled: bool,
    pub(super) _slot: Option<Holding>,
}

impl Subscription {
    /// Whether a prefetch applies to it.
    pub(super) fn is_limited(&self) -> bool {
        !self.no_ack && matches!(self.name, Name::Consumer(_))
    }

    /// Whether all that the client has asked of it is committed.
    pub(super) fn is_idle(&self) -> bool {
        match &self.source {
            Source::Queue(consumer) => self.settlements.is_empty() && consumer.is_idle(),
            Source::Stream(_) => true,
        }
    }

    /// The broker's kind of settlement for a verdict, and its delay.
    pub(super) fn settlement(
        &self,
        delivery: &Unsettled<'_>,
        verdict: Verdict,
    ) -> (i32, Option<prost_types::Duration>) {
        verdict.settlement(match verdict {
            Verdict::Ack | Verdict::Discard | Verdict::Abandon => Duration::ZERO,
            Verdict::Requeue | Verdict::Recover => self.requeue_delay(delivery, Duration::ZERO),
            Verdict::RequeueLater => self.requeue_delay(delivery, REQUEUE_DELAY),
        })
    }

    pub(super) fn settle(&mut self, delivery: &Unsettled<'_>, verdict: Verdict) {
        self.unsettled -= 1;
        if matches!(self.source, Source::Stream(_)) {
            return;
        }
        let (kind, delay) = self.settlement(delivery, verdict);
        let delivery_id = delivery.delivery_id;
        match self.settlements.last_mut() {
            Some(last)
                if (last.last_delivery_id + 1, last.kind, last.delay)
                    == (delivery_id, kind, delay) =>
            {
                last.last_delivery_id = delivery_id;
            }
            _ => self.settlements.push(v1::SettleRange {
                first_delivery_id: delivery_id,
                last_delivery_id: delivery_id,
                kind,
                delay,
                ..Default::default()
            }),
        }
    }

    pub(super) fn set_credit(&mut self, credit: u32) {
        if std::mem::replace(&mut self.credit, credit) != credit
            && let Source::Queue(consumer) = &mut self.source
        {
            let set = consumer.set_credit(credit, None);
            set.expect("AMQP's prefetch is within the broker's bounds");
        }
    }

    pub(super) fn cancel(&mut self) {
        self.phase = Phase::Cancelling;
        match &mut self.source {
            // Nothing is left to settle, so the session can end in one step.
            Source::Queue(_) if self.unsettled == 0 && !self.no_ack => self.close(),
            Source::Queue(consumer) => consumer.cancel(),
            Source::Stream(_) => {}
        }
    }

    pub(super) fn close(&mut self) {
        self.pass_on_settlements();
        self.phase = Phase::Closing;
        if let Source::Queue(consumer) = &mut self.source {
            consumer.drain(true);
        }
    }

    /// Without `has_room`, it commits settlements but prepares no deliveries.
    pub(super) fn poll(
        &mut self,
        output: &Output,
        has_room: bool,
        cx: &mut Context<'_>,
    ) -> Poll<Event> {
        if self.phase == Phase::Cancelled && self.unsettled == 0 {
            self.close();
        }
        loop {
            if matches!(&self.source, Source::Queue(consumer) if consumer.wants_input()) {
                self.pass_on_settlements();
            }
            let consumer = match &mut self.source {
                Source::Queue(consumer) => consumer,
                Source::Stream(_) if self.phase != Phase::Active => {
                    return Poll::Ready(Event::Ended(None));
                }
                Source::Stream(reader) => {
                    let credit = self.credit.saturating_sub(self.unsettled);
                    let read = ready!(reader.poll(credit, output, has_room, cx));
                    return Poll::Ready(
                        read.map_or_else(|problem| Event::Ended(Some(problem)), Event::Read),
                    );
                }
            };
            let buffered = if has_room {
                Buffered::Nothing
            } else {
                Buffered::Some
            };
            let never = pending::<Infallible>;
            let Step::Event(event) =
                ready!(pin!(consumer.step(buffered, never(), never())).poll(cx));
            return Poll::Ready(match event {
                ConsumerEvent::Deliveries(batch) => match batch.decode() {
                    Ok(deliveries) => Event::Leased(deliveries),
                    Err(problem) => Event::Ended(Some(problem)),
                },
                ConsumerEvent::Fetched { ready } => Event::Fetched(ready),
                ConsumerEvent::Drained { .. } if self.phase == Phase::Cancelling => {
                    self.phase = Phase::Cancelled;
                    Event::Cancelled
                }
                ConsumerEvent::Drained { .. } | ConsumerEvent::Ended(ConsumerEnd::Closed) => {
                    Event::Ended(None)
                }
                ConsumerEvent::Ended(
                    ConsumerEnd::Cancelled(problem) | ConsumerEnd::Failed(problem),
                ) => Event::Ended(Some(problem)),
                // AMQP has no frame for these. The ack of a lease that an operator ended counts as a late one.
                ConsumerEvent::Settled(_)
                | ConsumerEvent::CreditChanged
                | ConsumerEvent::LeasesLost { .. }
                | ConsumerEvent::CancelRequested { .. }
                | ConsumerEvent::GoAway => continue,
            });
        }
    }

    fn pass_on_settlements(&mut self) {
        if let Source::Queue(consumer) = &mut self.source {
            for ranges in self.settlements.chunks(SETTLE_RANGES_MAX) {
                consumer.settle(ranges, &[], None);
            }
            self.settlements.clear();
        }
    }
}
