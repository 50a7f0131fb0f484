//! [`Publisher`]: the lifecycle of a producer on one connection, independent of the protocol.
//!
//! A protocol opens a publisher, feeds it the client's batches, and writes out its events until [`PublisherEvent::Ended`]. On a clean close,
//! a revoked right or a node shutdown, the publisher first confirms or refuses, in order, every message that it has accepted.

mod flow;
mod sequence;

use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::pending;
use std::ops::Range;
use std::pin::pin;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_core::Rejection;
use ticketrail_core::command::RunOptions;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tokio::sync::watch;
use tokio::time::Instant;

use self::flow::Flow;
pub use self::flow::Pause;
use self::sequence::NextSequence;
use super::pipeline::Pipeline;
use super::publish::{Producer, Published};
use super::targets::{OpenTo, StreamRights};
use crate::broker::AuthorizedBroker;
use crate::broker::reports::PendingPublish;
use crate::input::batch::{BatchPart, MessageLimits};
use crate::input::check;
use crate::input::encoded_items::EncodedItems;
use crate::input::limits::{STREAM_CREDIT_BYTES, STREAM_CREDIT_MESSAGES};
use crate::input::message::NewMessage;
use crate::input::trace::Trace;
use crate::overload::MessageShare;
use crate::runtime::host::{Buffered, Host, Signals, Step};

/// What a protocol tells the client of a [`Publisher`].
#[derive(Debug)]
pub enum PublisherEvent {
    /// The log has decided on the messages with these sequences. It may have refused some: see [`Publisher::refusal`].
    Decided(Range<u64>, Published),
    /// The messages with these sequences were refused before they reached the log.
    Refused(Vec<(Range<u64>, Problem)>),
    /// The client must pause. This is repeated while the pause lasts.
    Paused(Pause),
    /// The pause is over.
    Resumed,
    /// The node is stopping, and the client should reconnect to another. Messages that got no answer were not stored.
    GoAway,
    /// The last event; `Ok` if the client closed the stream cleanly.
    Ended(Result<(), Problem>),
}

/// An open publisher. It has no task: it works while [`Self::next`] or [`Self::step`] is awaited. If it is dropped, unconfirmed messages
/// may still be stored.
pub struct Publisher {
    pipeline: Pipeline,
    rights: StreamRights,
    host: Arc<dyn Host>,
    signals: Signals,
    limits: MessageLimits,
    flow: Flow,
    sequence: NextSequence,
    unconfirmed: VecDeque<Unconfirmed>,
    /// The total messages and bytes of `unconfirmed`.
    messages: u64,
    bytes: u64,
    phase: Phase,
}

enum Phase {
    Open,
    /// The node is stopping. The client gets `GoAway` once all its messages are answered.
    Leaving,
    /// The publisher ends with this result once all its messages are answered.
    Closing(Result<(), Problem>),
    Ended(Result<(), Problem>),
}

/// Messages of one batch that are decided together.
struct Unconfirmed {
    sequences: Range<u64>,
    bytes: u64,
    share: Option<MessageShare>,
    report: PendingPublish,
    /// The error, if these messages were refused before they reached the log.
    refusal: Option<Problem>,
}

impl AuthorizedBroker {
    /// Opens a publisher. `waiting` says since when the protocol has been waiting for the budget share of its next batch; a long wait
    /// pauses the client.
    ///
    /// # Errors
    /// A field of `open` is invalid; the caller may publish nothing in the namespace; no such namespace; the producer is unknown, fenced or
    /// another user's; no leader in time.
    pub fn publisher<'a>(
        &'a self,
        open: &'a v1::PublishOpen,
        waiting: Option<watch::Receiver<Option<Instant>>>,
        host: Arc<dyn Host>,
    ) -> BoxFuture<'a, Result<Publisher, Problem>> {
        self.publisher_for(OpenTo::Publishers, open, waiting, host)
    }

    /// Like [`Self::publisher`], but `consume` somewhere in the namespace is enough, since it allows replies. Each message is still checked.
    ///
    /// # Errors
    /// Those of [`Self::publisher`].
    pub fn replying_publisher<'a>(
        &'a self,
        open: &'a v1::PublishOpen,
        host: Arc<dyn Host>,
    ) -> BoxFuture<'a, Result<Publisher, Problem>> {
        self.publisher_for(OpenTo::Repliers, open, None, host)
    }

    fn publisher_for<'a>(
        &'a self,
        open_to: OpenTo,
        open: &'a v1::PublishOpen,
        waiting: Option<watch::Receiver<Option<Instant>>>,
        host: Arc<dyn Host>,
    ) -> BoxFuture<'a, Result<Publisher, Problem>> {
        Box::pin(async move {
            let producer = producer_of(open).map_err(|problem| problem.inside("open"))?;
            let pipeline = Pipeline::open_to(open_to, self, &open.namespace, producer).await?;
            Ok(Publisher {
                sequence: NextSequence::read(self, &open.namespace, producer).await?,
                rights: StreamRights::new(self.caller(), &open.namespace),
                signals: Signals::new(&host, pipeline.revoked().boxed()),
                limits: host.message_limits(),
                flow: Flow::new(self.admission(), waiting),
                pipeline,
                host,
                unconfirmed: VecDeque::new(),
                messages: 0,
                bytes: 0,
                phase: Phase::Open,
            })
        })
    }
}

fn producer_of(open: &v1::PublishOpen) -> Result<Option<Producer>, Problem> {
    check::namespace(&open.namespace)?;
    match (open.producer_id.is_empty(), open.epoch) {
        (true, 0) => Ok(None),
        (true, _) => Err(Problem::invalid_field("epoch", "0 without a producer")),
        (false, epoch) => Producer::new(&open.producer_id, epoch).map(Some),
    }
}

impl Publisher {
    /// The sequence of the next new message. Without a producer, sequences count from 1.
    #[must_use]
    pub fn next_sequence(&self) -> u64 {
        self.sequence.next()
    }

    /// Whether to read from the client now; ask again after each event. A batch that comes anyway is bounded by
    /// [`Self::has_credit`], but is stored even while the cluster is short of memory or disk.
    #[must_use]
    pub fn wants_input(&self) -> bool {
        self.is_open() && !self.flow.is_blocked()
    }

    /// Whether a batch of this size fits beside the unconfirmed messages. One that does not fit ends the publisher.
    #[must_use]
    pub fn has_credit(&self, messages: u64, bytes: u64) -> bool {
        self.messages + messages <= u64::from(STREAM_CREDIT_MESSAGES)
            && (self.messages == 0 || self.bytes + bytes <= STREAM_CREDIT_BYTES)
    }

    /// Submits a batch and holds `share` until it is answered. Returns `false` if the publisher is closing or the batch is invalid, which
    /// closes the publisher. An invalid message is refused individually. The call waits only if this node must catch up on rights.
    pub async fn send(
        &mut self,
        first_sequence: u64,
        items: Vec<v1::PublishItem>,
        trace: &Trace,
        share: Option<MessageShare>,
    ) -> bool {
        self.send_with(first_sequence, items, Vec::new(), trace, share)
            .await
    }

    /// Like [`Self::send`], with [options](crate::NewMessage::with_options) for each message, or for none.
    pub async fn send_with(
        &mut self,
        first_sequence: u64,
        items: Vec<v1::PublishItem>,
        options: Vec<RunOptions>,
        trace: &Trace,
        share: Option<MessageShare>,
    ) -> bool {
        let mut options = options.into_iter();
        let messages = self.limits.messages(items, trace);
        let parts = self.parts(messages.map(|message| match options.next() {
            Some(options) => Ok(message?.with_options(options)),
            None => message,
        }));
        self.send_parts(first_sequence, parts, share).await
    }

    /// Like [`Self::send`], for the items of a gRPC frame.
    pub async fn send_encoded(
        &mut self,
        first_sequence: u64,
        items: EncodedItems,
        trace: &Trace,
        share: Option<MessageShare>,
    ) -> bool {
        let messages = items.check(&self.limits, trace);
        let parts = messages.and_then(|messages| self.parts(messages.into_iter()));
        self.send_parts(first_sequence, parts, share).await
    }

    async fn send_parts(
        &mut self,
        first_sequence: u64,
        parts: Result<Vec<BatchPart>, Problem>,
        share: Option<MessageShare>,
    ) -> bool {
        if !self.is_open() {
            return false;
        }
        let parts = match parts {
            Ok(parts) => self.rights.split_off_refused(parts).await,
            Err(problem) => Err(problem.inside("batch")),
        };
        if let Err(problem) = parts.and_then(|parts| self.submit(first_sequence, parts, share)) {
            self.close(Err(problem));
        }
        self.is_open()
    }

    /// Stops accepting batches. Pending ones are answered before the publisher ends with `end`, so the client knows which were accepted.
    pub fn close(&mut self, end: Result<(), Problem>) {
        if self.is_open() {
            self.phase = Phase::Closing(end);
        }
    }

    /// The next event, for a protocol that has written all earlier ones. Cancel safe.
    pub async fn next(&mut self) -> PublisherEvent {
        let never = pending::<Infallible>;
        let Step::Event(event) = self.step(Buffered::Nothing, never(), never()).await;
        event
    }

    /// Like [`Self::next`], for a protocol that buffers its output. Also polls `write`, and `read` while input is wanted, in an order
    /// that keeps a client from delaying shutdown. Cancel safe if `write` and `read` are.
    pub async fn step<W: Future, R: Future>(
        &mut self,
        buffered: Buffered,
        write: W,
        read: R,
    ) -> Step<PublisherEvent, W::Output, R::Output> {
        let (mut write, mut read) = (pin!(write), pin!(read));
        let has_room = buffered != Buffered::Full;
        loop {
            if let Some(event) = self.due_event(buffered) {
                return Step::Event(event);
            }
            // A new shortage is left to `flow`, which is polled before `read`. If it ended before that poll, no notice would resume the reading.
            let is_held = self.flow.is_paused() && self.flow.is_blocked();
            let is_open = self.is_open();
            let reads = has_room && is_open && !is_held;
            tokio::select! {
                biased;
                problem = &mut self.signals.interrupted => self.phase = Phase::Ended(Err(problem)),
                () = &mut self.signals.draining, if is_open => self.phase = Phase::Leaving,
                problem = &mut self.signals.revoked, if is_open => self.close(Err(problem)),
                wrote = &mut write => return Step::Wrote(wrote),
                pause = self.flow.next(), if has_room => {
                    return Step::Event(pause.map_or(PublisherEvent::Resumed, PublisherEvent::Paused));
                }
                // Drive the pipeline even if the client is not reading, since in-flight messages hold budget that other clients need.
                // Input from such a client is paused, so at most one window of confirms piles up.
                Some(confirm) = self.pipeline.next() => {
                    if let Some((sequences, published)) = self.decide(confirm) {
                        return Step::Event(PublisherEvent::Decided(sequences, published));
                    }
                }
                input = &mut read, if reads => return Step::Read(input),
            }
        }
    }

    /// Takes a further [`PublisherEvent::Decided`] if it is next and ready, so that one frame can carry several.
    pub fn try_decided(&mut self) -> Option<(Range<u64>, Published)> {
        if self.unconfirmed.front()?.refusal.is_some() || matches!(self.phase, Phase::Ended(_)) {
            return None;
        }
        let confirm = self.pipeline.next().now_or_never()??;
        self.decide(confirm)
    }

    /// Why the log refused a message, without names that are hidden from the user.
    #[must_use]
    pub fn refusal(&self, rejection: &Rejection) -> Problem {
        let pipeline = &self.pipeline;
        pipeline.broker.refusal_for(&pipeline.namespace, rejection)
    }

    fn is_open(&self) -> bool {
        matches!(self.phase, Phase::Open)
    }

    /// Splits a batch into parts; each invalid message is a part of its own.
    fn parts(
        &self,
        messages: impl ExactSizeIterator<Item = Result<NewMessage, Problem>>,
    ) -> Result<Vec<BatchPart>, Problem> {
        let understood = messages.map(|message| self.pipeline.understood(message?));
        self.limits.parts(understood)
    }

    fn submit(
        &mut self,
        mut sequence: u64,
        parts: Vec<BatchPart>,
        share: Option<MessageShare>,
    ) -> Result<(), Problem> {
        let messages = parts.iter().map(|part| part.count() as u64).sum();
        let bytes = parts.iter().map(BatchPart::bytes).sum();
        self.sequence.take(sequence, messages)?;
        if !self.has_credit(messages, bytes) {
            let must = format!(
                "within the credit: {STREAM_CREDIT_MESSAGES} messages and {STREAM_CREDIT_BYTES} bytes unconfirmed; wait for confirms"
            );
            return Err(Problem::invalid_field("batch.items", must));
        }
        self.messages += messages;
        self.bytes += bytes;
        for part in parts {
            let (end, bytes) = (sequence + part.count() as u64, part.bytes());
            let mut report = PendingPublish::default();
            let sent = match part {
                BatchPart::Messages(messages) => {
                    report =
                        (self.pipeline.broker).begin_publish(&self.pipeline.namespace, &messages);
                    let in_sequence = self.sequence.check_open();
                    in_sequence.map(|()| self.pipeline.send(sequence, messages))
                }
                BatchPart::Wrong(problem) => {
                    self.sequence.leave_open(sequence);
                    (self.pipeline.broker).report_refusal(&self.pipeline.namespace, &problem, 1);
                    Err(problem)
                }
            };
            self.unconfirmed.push_back(Unconfirmed {
                sequences: sequence..end,
                bytes,
                share: None,
                report,
                refusal: sent.err(),
            });
            sequence = end;
        }
        if let Some(last) = self.unconfirmed.back_mut() {
            last.share = share;
        }
        Ok(())
    }

    /// Returns an event that is ready now, if any: the publisher's end, or refusals that have no pending message ahead of them.
    fn due_event(&mut self, buffered: Buffered) -> Option<PublisherEvent> {
        let is_answered = self.unconfirmed.is_empty() && buffered == Buffered::Nothing;
        match &self.phase {
            Phase::Ended(end) => Some(PublisherEvent::Ended(end.clone())),
            Phase::Closing(end) if is_answered => Some(PublisherEvent::Ended(end.clone())),
            Phase::Leaving if is_answered => {
                self.phase = Phase::Ended(Err(self.host.drained()));
                Some(PublisherEvent::GoAway)
            }
            _ => {
                let refused: Vec<_> = std::iter::from_fn(|| self.pop_refused()).collect();
                (!refused.is_empty()).then_some(PublisherEvent::Refused(refused))
            }
        }
    }

    fn pop_refused(&mut self) -> Option<(Range<u64>, Problem)> {
        let problem = self.unconfirmed.front_mut()?.refusal.take()?;
        let sequences = self.pop(Err(&problem))?;
        let totals = self.pipeline.broker.broker().totals();
        totals.count_streamed_refusal(problem.reason(), sequences.end - sequences.start);
        Some((sequences, problem))
    }

    /// Pairs `confirm` with the sequences of the oldest unconfirmed messages. On an error, ends the publisher at once and returns `None`.
    fn decide(&mut self, confirm: Result<Published, Problem>) -> Option<(Range<u64>, Published)> {
        let sequences = self.pop(confirm.as_ref())?;
        let failed = |problem| self.phase = Phase::Ended(Err(problem));
        let published = confirm.map_err(failed).ok()?;
        for item in &published.refused {
            let totals = self.pipeline.broker.broker().totals();
            totals.count_streamed_refusal(Problem::from(&item.rejection).reason(), 1);
        }
        Some((sequences, published))
    }

    fn pop(&mut self, outcome: Result<&Published, &Problem>) -> Option<Range<u64>> {
        let oldest = self.unconfirmed.pop_front()?;
        let Pipeline {
            broker, namespace, ..
        } = &self.pipeline;
        broker.report_publish(namespace, oldest.report, outcome.map(Published::decision));
        self.messages -= oldest.sequences.end - oldest.sequences.start;
        self.bytes -= oldest.bytes;
        Some(oldest.sequences)
    }
}
