//! [`Consumer`]: the life of a consumer on one connection, for any protocol.
//!
//! A protocol opens it (`open`), passes on what its client sends (`input`, `outputs`), and writes its events until [`ConsumerEvent::Ended`].
//! The consumer itself watches the node's stop and its user's right (`ending`), and keeps its commands in order (`commands`).
//!
//! Deliveries are prepared only when nothing waits to be written. So a slow client holds what its credit allows in the replicated state,
//! and next to nothing in this process.

mod commands;
mod ending;
mod input;
mod open;
mod outputs;

use std::convert::Infallible;
use std::future::{pending, poll_fn};
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::FutureExt;
use ticketrail_core::SessionMode;
use ticketrail_proto::error::Problem;
use ticketrail_proto::stored::has_ordering_key;

use self::commands::{Commands, Done};
use self::ending::Ending;
pub use self::open::OpenedConsumer;
use crate::broker::AuthorizedBroker;
use crate::consuming::attachment::{Attachment, AttachmentEvent, AttachmentHandle};
use crate::consuming::batch::DeliveryBatch;
use crate::consuming::deliver::Delivery;
use crate::consuming::delivery_ids::{Answer, Gathered, Settlements};
use crate::consuming::receipts::Receipts;
use crate::consuming::requests::Credit;
use crate::input::limits;
use crate::overload::MessageShare;
use crate::runtime::host::{Buffered, Host, Signals, Step};
use crate::usage::spans::ConsumerSpans;

/// What a protocol tells the client of a [`Consumer`].
#[derive(Debug)]
pub enum ConsumerEvent {
    /// Messages were leased to the consumer. Their delivery ids count from 1 on each connection.
    Deliveries(DeliveryBatch),
    /// These settlements, and all earlier ones, are committed.
    Settled(Answer),
    /// A change of credit is committed.
    CreditChanged,
    /// Leases ended before the client settled them.
    LeasesLost {
        /// The delivery ids of the lost leases.
        delivery_ids: Vec<u64>,
        /// Whether an operator ended the leases.
        revoked: bool,
    },
    /// Somebody has cancelled a message that the client has. Its lease continues.
    CancelRequested {
        /// The message's delivery id.
        delivery_id: u64,
    },
    /// The answer to [`Consumer::drain`]: no delivery follows.
    Drained {
        /// How many unsettled deliveries were released.
        released: u32,
    },
    /// The answer to [`Consumer::fetch`]. If there was a message, it has been delivered.
    Fetched {
        /// How many messages are still ready.
        ready: u64,
    },
    /// The node is shutting down. The client may still settle its deliveries, and should reconnect to another node.
    GoAway,
    /// The last event.
    Ended(ConsumerEnd),
}

/// Why a [`Consumer`] has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConsumerEnd {
    /// The client closed cleanly, and all its input has been answered.
    Closed,
    /// The consumer gets no more messages: it lost its queue, its session or its right.
    Cancelled(Problem),
    /// The node stops or has lost its quorum, or a command failed.
    Failed(Problem),
}

/// How much a consumer holds, how much waits for it, and whether its failures are limited.
#[derive(Clone, Copy, Debug, Default)]
pub struct ConsumerLoad {
    /// The messages that are leased to the consumer.
    pub held: u64,
    /// The ready messages that it could get with more credit.
    pub ready: u64,
    /// Whether its queue limits the deliveries of a message.
    pub has_delivery_limit: bool,
}

/// An open consumer. It has no task: it works while [`Self::next`] or [`Self::step`] is awaited. Dropping it without
/// [`Self::close`] counts as a broken connection.
pub struct Consumer {
    attachment: Attachment,
    broker: AuthorizedBroker,
    host: Arc<dyn Host>,
    signals: Signals,
    receipts: Receipts,
    auto_ack: bool,
    credit: Credit,
    mode: SessionMode,
    /// The answer to a fetch, which waits until its message is delivered.
    fetched: Option<u64>,
    /// How many deliveries were unsettled after the last search for those that were settled elsewhere.
    still_unsettled: u64,
    settlements: Settlements,
    /// Settlements that are not submitted yet, and the budget shares of their frames.
    gathered: Gathered,
    shares: Vec<MessageShare>,
    commands: Commands,
    /// The number of messages whose settlements are on their way to the log.
    settling: u64,
    /// The number and size of the results and tracebacks on their way to the log.
    storing: u64,
    storing_bytes: usize,
    /// The client let leases expire, and has not settled anything since.
    has_lapsed: bool,
    /// The client was sent a message with a key, so each ack may unblock another message.
    has_keys: bool,
    /// Whether the client has closed cleanly.
    is_closed: bool,
    /// `None` unless the node makes spans.
    spans: Option<Box<ConsumerSpans>>,
    phase: Phase,
    ending: Option<Ending>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Delivering,
    /// The client asked to stop; what was granted before is still delivered.
    Draining {
        stopped: bool,
    },
    /// The client asked to stop and to release all its leases.
    Releasing,
    /// No more messages are delivered.
    Drained {
        released: bool,
    },
    /// This node is stopping: grants are stopped, and undelivered messages are released.
    Leaving,
    /// The client was told to reconnect to another node, but may still settle its deliveries here.
    Left,
}

impl Consumer {
    /// The next event, for a protocol that has written all earlier ones. Cancel safe.
    pub async fn next(&mut self) -> ConsumerEvent {
        let never = pending::<Infallible>;
        let Step::Event(event) = self.step(Buffered::Nothing, never(), never()).await;
        event
    }

    /// Like [`Self::next`], for a protocol that buffers its output. Also polls `write`, and `read` while input is wanted, in an order
    /// that prevents a client from delaying a shutdown. Cancel safe if `write` and `read` are.
    pub async fn step<W: Future, R: Future>(
        &mut self,
        buffered: Buffered,
        write: W,
        read: R,
    ) -> Step<ConsumerEvent, W::Output, R::Output> {
        let (mut write, mut read) = (pin!(write), pin!(read));
        let (is_written, has_room) = (buffered == Buffered::Nothing, buffered != Buffered::Full);
        self.flush();
        loop {
            if is_written {
                self.end_if_finished();
            }
            if self.ending.is_some() {
                return Step::Event(self.last_events().await);
            }
            let (reads, delivers) = (
                has_room && self.wants_input(),
                is_written && self.delivers(),
            );
            let is_stopped =
                self.phase == Phase::Draining { stopped: true } || self.fetched.is_some();
            let may_leave = self.phase == Phase::Delivering && !self.mode.passive;
            // A drained client may still work on its last deliveries.
            let finishes = has_room && self.phase == Phase::Drained { released: false };
            let mut event = None;
            tokio::select! {
                biased;
                problem = &mut self.signals.interrupted => self.end(ConsumerEnd::Failed(problem)),
                problem = &mut self.signals.revoked => self.revoke(problem),
                () = &mut self.signals.draining, if may_leave => self.leave_node(),
                wrote = &mut write => return Step::Wrote(wrote),
                Some(done) = self.commands.next(), if has_room => match done {
                    Ok(done) => event = self.on_done(done),
                    Err(problem) => self.fail(problem),
                },
                input = &mut read, if reads => return Step::Read(input),
                next = poll_fn(|cx| poll_attachment(&mut self.attachment, is_stopped, finishes, cx)), if delivers || finishes => match next {
                    Some(next) => event = self.on_event(next),
                    None => event = Some(match self.fetched.take() {
                        Some(ready) => ConsumerEvent::Fetched { ready },
                        None => self.drained(None),
                    }),
                },
            }
            if let Some(event) = event {
                return Step::Event(event);
            }
        }
    }

    /// The consumer's load in this node's state; `None` if its queue is gone.
    #[must_use]
    pub fn load(&self) -> Option<ConsumerLoad> {
        let handle = &self.attachment.handle;
        self.broker.replica().with_state(|state| {
            let queue = state.queue_by_id(handle.queue())?;
            let is_served = !queue.settings.paused
                && queue.active.is_none_or(|active| active == handle.session());
            Some(ConsumerLoad {
                held: state.session(handle.session()).map_or(0, |view| view.held),
                ready: if is_served {
                    queue.ready.saturating_sub(queue.waiting_for_key)
                } else {
                    0
                },
                has_delivery_limit: queue.settings.deliveries_max() > 0,
            })
        })
    }

    pub(crate) fn owned_key(&self) -> Option<ticketrail_core::KeyHash> {
        self.mode.key
    }

    /// What a task needs to fetch for this consumer.
    pub(crate) fn handles(&self) -> (AuthorizedBroker, AttachmentHandle) {
        (self.broker.clone(), self.attachment.handle.clone())
    }

    /// Whether the client has closed and expects no more deliveries. An auto-ack client may keep reading after it closes, until drained.
    fn is_client_done(&self) -> bool {
        self.is_closed && (!self.auto_ack || matches!(self.phase, Phase::Drained { .. }))
    }

    fn delivers(&self) -> bool {
        use Phase::{Delivering, Draining, Left};
        matches!(self.phase, Delivering | Draining { .. } | Left) && !self.is_client_done()
    }

    fn on_done(&mut self, done: Done) -> Option<ConsumerEvent> {
        match done {
            Done::Settled {
                batch,
                messages,
                settled,
            } => {
                self.settling -= messages;
                let answer = self.settlements.answer(&batch, settled.as_ref());
                return Some(ConsumerEvent::Settled(answer));
            }
            Done::Stored {
                batch,
                count,
                bytes,
                settled,
            } => {
                self.storing -= count;
                self.storing_bytes -= bytes;
                self.settlements.stored(&batch);
                let answer = self.settlements.answer(&batch, settled.as_ref());
                return Some(ConsumerEvent::Settled(answer));
            }
            Done::Barrier => {}
            Done::Fetched(ready) => self.fetched = Some(ready),
            // The session is being closed before its cancellation was over.
            Done::Cancelled | Done::Stopped { released: None }
                if self.phase == Phase::Releasing => {}
            Done::Cancelled => {
                let released = self
                    .attachment
                    .release_unstarted(limits::STREAM_COMMAND_WAIT_MAX);
                let stopped = released.map(|()| Ok(Done::Stopped { released: None }));
                self.commands.push_credit(stopped.boxed());
            }
            Done::Credit => return Some(ConsumerEvent::CreditChanged),
            Done::Stopped { released: None } => self.phase = Phase::Draining { stopped: true },
            Done::Stopped { released } => {
                self.attachment.mark_closed();
                return Some(self.drained(released));
            }
            // The client may have asked to stop meanwhile, which takes precedence.
            Done::Leaving { .. } | Done::Left if self.phase != Phase::Leaving => {}
            Done::Leaving { is_ours: true } => self.release_unstarted(),
            Done::Leaving { is_ours: false } | Done::Left => {
                self.phase = Phase::Left;
                return Some(ConsumerEvent::GoAway);
            }
        }
        None
    }

    fn on_event(&mut self, event: AttachmentEvent) -> Option<ConsumerEvent> {
        match event {
            AttachmentEvent::Deliveries(batch) => return Some(self.deliver(batch)),
            AttachmentEvent::LeasesLost {
                first_offset,
                count,
                revoked,
                ..
            } => {
                self.has_lapsed = true;
                let delivery_ids = self.settlements.held.lost(first_offset, count);
                self.forget_spans(&delivery_ids);
                if !delivery_ids.is_empty() {
                    return Some(ConsumerEvent::LeasesLost {
                        delivery_ids,
                        revoked,
                    });
                }
            }
            AttachmentEvent::CancelRequested(offset) => {
                let delivery_id = self.settlements.held.id_of(offset)?;
                return Some(ConsumerEvent::CancelRequested { delivery_id });
            }
            AttachmentEvent::Ended(end) => self.on_detached(end),
        }
        None
    }

    fn drained(&mut self, released: Option<u32>) -> ConsumerEvent {
        self.phase = Phase::Drained {
            released: released.is_some(),
        };
        let released = released.unwrap_or_default();
        ConsumerEvent::Drained { released }
    }

    fn deliver(&mut self, batch: Vec<Delivery>) -> ConsumerEvent {
        // Fetches go beyond the credit.
        let expected = match self.mode.passive {
            true => self.still_unsettled,
            false => self.credit.messages.into(),
        };
        if self.settlements.held.unsettled() > 2 * expected {
            self.forget_settled_elsewhere();
            self.still_unsettled = self.settlements.held.unsettled();
        }
        let held = &mut self.settlements.held;
        let first_id = held.next_id();
        for delivery in &batch {
            held.sent(delivery.offset, delivery.fence, delivery.delivery_count);
        }
        if self.auto_ack {
            // Mark auto-acked deliveries as settled, so that the client gets the correct answer if it settles them anyway.
            held.leases(first_id, held.next_id() - 1, true);
        }
        self.has_keys = self.has_keys || batch.iter().any(|one| has_ordering_key(&one.message));
        let sampled = (self.broker).report_deliveries(self.attachment.names().1, &batch, first_id);
        if let Some(spans) = self.spans.as_mut().filter(|_| !self.auto_ack) {
            spans.await_settlements(sampled);
        }
        ConsumerEvent::Deliveries(DeliveryBatch {
            deliveries: batch,
            receipts: self.receipts,
            first_id,
        })
    }

    /// Forgets deliveries that were settled outside this connection. They would otherwise pile up for a client that settles only through
    /// transactions.
    fn forget_settled_elsewhere(&mut self) {
        if let Some(leased) = self.attachment.leased() {
            let ids = self.settlements.held.settled_elsewhere(&leased);
            self.forget_spans(&ids);
        }
    }

    fn forget_spans(&mut self, delivery_ids: &[u64]) {
        if let Some(spans) = &mut self.spans {
            spans.forget(delivery_ids);
        }
    }
}

/// Polls for the next event; `None` once grants have stopped and all of them are delivered. Neither generic nor `async`, so that the
/// batching code is not compiled again in each protocol crate.
fn poll_attachment(
    attachment: &mut Attachment,
    is_stopped: bool,
    only_cancellations: bool,
    cx: &mut Context<'_>,
) -> Poll<Option<AttachmentEvent>> {
    if only_cancellations {
        return pin!(attachment.next_cancellation()).poll(cx).map(Some);
    }
    let next = pin!(attachment.next()).poll(cx);
    match next {
        Poll::Pending if is_stopped && !attachment.is_preparing() => Poll::Ready(None),
        next => next.map(Some),
    }
}
