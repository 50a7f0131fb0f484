//! One `Consume` stream: deliveries out, settlements and control frames in.
//!
//! Deliveries are taken from the broker only when nothing waits to be written, so a slow client
//! holds what its credit allows in the replicated state and next to nothing in this process.

mod open;
mod phase;
mod revoked;
mod settle;

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;

use futures::future::BoxFuture;
use futures::stream::{FuturesOrdered, StreamExt};
use ticketrail_broker::WhenWoken;
use ticketrail_broker::delivery_ids::{Gathered, Settlements};
use ticketrail_broker::{
    Attachment, AttachmentEnd, AttachmentEvent, AttachmentHandle, Delivery, MessageShare, OnBehalf,
    Receipts, Urgency, namespace_or_default,
};
use ticketrail_core::event::SessionEnd;
use ticketrail_core::limits as core;
use ticketrail_gateway::Gateway;
use ticketrail_gateway::spans::{Delivered, Settling};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1::{self, consume_request, consume_response};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};
use tonic::Streaming;

use self::open::{open, prefetch, prefetch_bytes};
use self::phase::{Done, Phase};
use self::revoked::is_revocation;
use self::settle::tell_settled;
use super::consumer::Connected;
use crate::call::MessageShares;
use crate::call::stream::{End, Outbox, first_frame_missing, frame_at_hand, next_frame};
use crate::convert::{self, Checked};
use crate::limits;

type Frames = Streaming<v1::ConsumeRequest>;
type Out = Outbox<v1::ConsumeResponse>;

/// Serves one stream until it ends.
pub(super) async fn serve(
    gateway: Arc<Gateway>,
    broker: OnBehalf,
    client: Connected,
    mut frames: Frames,
    shares: MessageShares,
    mut outbox: Out,
) {
    let opened = tokio::select! {
        opened = open(&gateway, broker, client, &mut frames) => opened,
        () = gateway.stopping.drains() => Err(gateway.shutting_down()),
        () = outbox.gone() => return,
    };
    let (mut session, opened) = match opened {
        Ok(opened) => opened,
        Err(problem) => return outbox.end(Err(problem)).await,
    };
    // Releases the share of the first frame, which has been answered.
    drop(shares.next());
    session.shares = Some(shares);
    let lease = opened
        .lease_duration
        .and_then(|lease| lease.try_into().ok());
    outbox.bear_silence_for(lease.unwrap_or_default());
    outbox.push(frame(consume_response::Frame::Opened(opened)));
    match session.run(&mut frames, &mut outbox).await {
        Ok(()) => {
            session.leave().await;
            outbox.end(Ok(())).await;
        }
        Err(End::Problem(problem)) => outbox.end(Err(problem)).await,
        Err(End::Gone) => session.farewell(frames).await,
    }
}

fn frame(frame: consume_response::Frame) -> v1::ConsumeResponse {
    v1::ConsumeResponse { frame: Some(frame) }
}

/// The queue that a stream consumes, as its client called it.
struct QueueName {
    namespace: String,
    queue: String,
    /// Empty for a work queue.
    group: String,
}

/// The client's limit on unsettled deliveries.
#[derive(Clone, Copy, Debug)]
struct Credit {
    messages: u32,
    bytes: Option<u64>,
}

struct Session {
    consumer: Attachment,
    handle: AttachmentHandle,
    gateway: Arc<Gateway>,
    broker: OnBehalf,
    receipts: Receipts,
    name: QueueName,
    auto_ack: bool,
    credit: Credit,
    settlements: Settlements,
    /// Messages of the settlements that are on their way to the log.
    settling: u64,
    /// The consumer let leases expire, and has not settled anything since.
    has_lapsed: bool,
    /// It was sent a message with a key, so each acknowledgement may let another message go.
    has_keys: bool,
    /// The deliveries reported to the trace collector, whose settlements will be reported too.
    delivered: Delivered,
    /// Commands on their way to the log, answered in this order.
    commands: FuturesOrdered<BoxFuture<'static, Checked<Done>>>,
    /// A `credit` or `drain` is on its way to the log, and the frames behind it stay unread. It may wait for its turn or be proposed again,
    /// so a settlement could overtake it, and what that frees would be granted by the old credit.
    is_steering: bool,
    /// It may hold several messages of a key. A lost command is proposed again, and a later one could overtake it. So its settlements
    /// go to the log one after the other, and the frames that arrive meanwhile go together.
    settles_in_order: bool,
    /// With `settles_in_order`: says that the last settlement is committed.
    last_committed: Option<oneshot::Receiver<()>>,
    phase: Phase,
    /// The budget shares of the client's frames.
    shares: Option<MessageShares>,
}

impl Session {
    fn new(
        consumer: Attachment,
        gateway: Arc<Gateway>,
        broker: OnBehalf,
        receipts: Receipts,
        name: QueueName,
        (credit, auto_ack, settles_in_order): (Credit, bool, bool),
    ) -> Self {
        Self {
            handle: consumer.handle.clone(),
            settlements: Settlements::new(consumer.handle.queue()),
            settling: 0,
            has_lapsed: false,
            has_keys: false,
            consumer,
            gateway,
            broker,
            receipts,
            name,
            auto_ack,
            credit,
            delivered: Delivered::default(),
            commands: FuturesOrdered::new(),
            is_steering: false,
            settles_in_order,
            last_committed: None,
            phase: Phase::Delivering,
            shares: None,
        }
    }

    async fn run(&mut self, frames: &mut Frames, outbox: &mut Out) -> Result<(), End> {
        let mut open = true;
        let (alone, stopping) = (
            self.gateway.quorum_loss.clone(),
            self.gateway.stopping.clone(),
        );
        // Created once, because each wait takes a lock when it starts and when it ends.
        let mut ends = WhenWoken::new(stopping.ends());
        let mut drains = WhenWoken::new(stopping.drains());
        let mut is_alone = WhenWoken::new(alone.begins());
        let mut revoked = WhenWoken::new(self.consumer.revoked());
        loop {
            outbox.hand_over();
            // An auto-ack client may close its side and keep reading.
            let done = !open && (!self.auto_ack || self.phase.is_drained());
            if done && self.commands.is_empty() && outbox.is_empty() {
                return Ok(());
            }
            if self.has_left(outbox) {
                return Err(self.gateway.shutting_down().into());
            }
            let takes_frames = open
                && !self.is_steering
                && (!self.settles_in_order || self.commands.is_empty())
                && !outbox.is_full()
                && self.commands.len() < limits::SETTLEMENTS_WAITING_MAX;
            let grants = !matches!(
                self.phase,
                Phase::Releasing | Phase::Drained { .. } | Phase::Leaving
            );
            let delivers = outbox.is_empty() && grants && !done;
            let last = self.phase == Phase::Draining { stopped: true };
            tokio::select! {
                biased;
                () = &mut ends => return Err(self.gateway.cut_off().into()),
                () = &mut is_alone => return Err(self.gateway.lost_quorum().into()),
                problem = &mut revoked => return Err(self.revoked(problem, outbox).await),
                () = &mut drains, if self.phase == Phase::Delivering => self.leave_node(),
                sent = outbox.advance() => sent?,
                Some(did) = self.commands.next(), if !outbox.is_full() => self.did(did?, outbox),
                frame = next_frame(frames), if takes_frames => match frame? {
                    Some(frame) => {
                        outbox.heard();
                        self.take(frame, frames, &mut open)?;
                    }
                    None => {
                        open = false;
                        self.consumer.leave_in_order();
                    }
                },
                event = next_event(&mut self.consumer, last), if delivers => match event {
                    Some(AttachmentEvent::Ended(AttachmentEnd::Failed(problem))) if is_revocation(&problem) => {
                        return Err(self.revoked(problem, outbox).await);
                    }
                    Some(event) => self.tell(event, outbox)?,
                    None => self.drained(None, outbox),
                },
            }
        }
    }

    /// Stops further grants, so that the messages not delivered by then can be released.
    fn leave_node(&mut self) {
        self.phase = Phase::Leaving;
        let handle = self.handle.clone();
        let deadline = Instant::now() + limits::LEAVE_WAIT_MAX;
        self.commands.push_back(Box::pin(async move {
            let stopped = handle.set_prefetch(0, None, deadline).await;
            Ok(Done::Leaving {
                is_ours: stopped.is_ok(),
            })
        }));
    }

    /// After the last grant, releases the messages that the client has not seen, uncounted, before notifying it of the stop.
    fn release_unstarted(&mut self) {
        let unstarted = self.consumer.take_unstarted();
        let handle = self.handle.clone();
        let deadline = Instant::now() + limits::LEAVE_WAIT_MAX;
        self.commands.push_back(Box::pin(async move {
            for ranges in unstarted.chunks(core::SETTLE_RANGES_MAX) {
                if let Err(problem) = handle.settle(ranges.to_vec(), Urgency::Now, deadline).await {
                    tracing::debug!(%problem, "unstarted deliveries are left to their session");
                }
            }
            Ok(Done::Left)
        }));
    }

    fn go_away(&mut self, outbox: &mut Out) {
        self.phase = Phase::Left;
        let addresses = self.gateway.elsewhere();
        let go_away = v1::GoAway { addresses };
        outbox.push(frame(consume_response::Frame::GoAway(go_away)));
    }

    /// This node stops, and the client has nothing left to do here.
    fn has_left(&self, outbox: &Out) -> bool {
        self.phase == Phase::Left
            && self.commands.is_empty()
            && outbox.is_empty()
            && (self.settlements.held.unsettled() == 0 || !self.handle.holds_any())
            && !self.consumer.is_acknowledging()
    }

    fn drained(&mut self, released: Option<u32>, outbox: &mut Out) {
        self.phase = Phase::Drained {
            released: released.is_some(),
        };
        let drained = v1::ConsumeDrained {
            released: released.unwrap_or_default(),
        };
        outbox.push(frame(consume_response::Frame::Drained(drained)));
    }

    /// Handles an event from the broker.
    fn tell(&mut self, event: AttachmentEvent, outbox: &mut Out) -> Result<(), End> {
        match event {
            AttachmentEvent::Deliveries(deliveries) => self.deliver(deliveries, outbox)?,
            AttachmentEvent::LeasesLost {
                first_offset,
                count,
                revoked,
                ..
            } => {
                self.has_lapsed = true;
                let delivery_ids = self.settlements.held.lost(first_offset, count);
                if !delivery_ids.is_empty() {
                    self.delivered.forget(&delivery_ids);
                    let reason = v1::LeaseLostReason::Expired as i32;
                    let lost = v1::ConsumeLeaseLost {
                        delivery_ids,
                        reason,
                        revoked,
                    };
                    outbox.push(frame(consume_response::Frame::LeaseLost(lost)));
                }
            }
            AttachmentEvent::Ended(end) => return Err(Self::cancel(self.ended(end), outbox)),
        }
        Ok(())
    }

    /// The last frame, and the status behind it.
    fn cancel(problem: Problem, outbox: &mut Out) -> End {
        let refusal = Some(problem.clone().into_refusal());
        let cancelled = v1::ConsumeCancelled { refusal };
        outbox.push(frame(consume_response::Frame::Cancelled(cancelled)));
        problem.into()
    }

    fn deliver(&mut self, deliveries: Vec<Delivery>, outbox: &mut Out) -> Checked<()> {
        if self.settlements.held.unsettled() > 2 * u64::from(self.credit.messages) {
            self.forget_settled_elsewhere();
        }
        let held = &mut self.settlements.held;
        let first_id = held.next_id();
        for delivery in &deliveries {
            held.sent(delivery.offset, delivery.fence, delivery.delivery_count);
        }
        if self.auto_ack {
            // The broker acknowledged them; a settlement of them is told so.
            held.leases(first_id, held.next_id() - 1, true);
        }
        let deliveries = convert::deliveries(&self.receipts, deliveries, first_id)?;
        self.has_keys = self.has_keys || deliveries.iter().any(has_key);
        let delivered = self.gateway.spans.deliver(&self.name.queue, &deliveries);
        if !self.auto_ack {
            self.delivered.add(delivered);
        }
        let deliveries = v1::ConsumeDeliveries { deliveries };
        outbox.push(frame(consume_response::Frame::Deliveries(deliveries)));
        Ok(())
    }

    /// A worker that finishes each message by a transaction never settles on its stream, whose deliveries would pile up.
    fn forget_settled_elsewhere(&mut self) {
        if let Some(leased) = self.consumer.leased() {
            let ids = self.settlements.held.settled_elsewhere(&leased);
            self.delivered.forget(&ids);
        }
    }

    fn ended(&self, end: AttachmentEnd) -> Problem {
        let queue = || {
            let namespace = namespace_or_default(&self.name.namespace);
            match self.name.group.as_str() {
                "" => Problem::queue_not_found(namespace, &self.name.queue),
                group => Problem::group_not_found(namespace, &self.name.queue, group, None),
            }
        };
        match end {
            AttachmentEnd::Session(SessionEnd::QueueDeleted) => queue(),
            AttachmentEnd::Session(SessionEnd::Closed | SessionEnd::GraceOver) => {
                Problem::from(&ticketrail_core::Rejection::SessionNotFound)
            }
            AttachmentEnd::Moved => Problem::new(
                Reason::SessionMoved,
                "another stream took the session over; this one gets nothing more",
            ),
            AttachmentEnd::CutOff => Problem::new(
                Reason::OutcomeUnknown,
                "the stream was cut off: its deliveries were not read in time, or the cluster \
                 considered this node lost; open it again with the session id",
            )
            .retry_after(limits::RETRY_AFTER),
            AttachmentEnd::Failed(problem) => problem,
        }
    }

    /// Handles a frame from the client. Settlements that have already arrived are batched.
    fn take(
        &mut self,
        first: v1::ConsumeRequest,
        frames: &mut Frames,
        open: &mut bool,
    ) -> Checked<()> {
        let (mut gathered, mut settling) = (Gathered::default(), Settling::default());
        let mut shares = Vec::new();
        let mut next = Some(first);
        while let Some(frame) = next.take() {
            shares.extend(self.share());
            let Some(consume_request::Frame::Settlement(settlement)) = frame.frame else {
                self.settle(gathered, shares, settling);
                return self.steer(frame.frame);
            };
            let understood = |kind| self.gateway.broker.understood_settlement(kind);
            let ranges = convert::ranges(&settlement, understood);
            let (broker, receipts, own) = (&self.broker, &self.receipts, self.handle.queue());
            let field = || "receipt".to_owned();
            let read =
                |receipt: &[u8]| broker.read_receipt_on_stream(receipts, own, receipt, field);
            let items = convert::items(&settlement, read, understood);
            self.settlements
                .gather(ranges, items, "settlement", &mut gathered);
            for range in &settlement.ranges {
                let ids = range.first_delivery_id..=convert::last_of(range);
                self.delivered.settle(ids, range.kind, &mut settling);
            }
            if gathered.is_full() {
                break;
            }
            match frame_at_hand(frames) {
                Some(Ok(None)) => {
                    *open = false;
                    self.consumer.leave_in_order();
                }
                Some(more) => next = more?,
                None => {}
            }
        }
        self.settle(gathered, shares, settling);
        Ok(())
    }

    fn share(&self) -> Option<MessageShare> {
        self.shares.as_ref().and_then(MessageShares::next)
    }

    /// Handles a frame other than a settlement.
    fn steer(&mut self, frame: Option<consume_request::Frame>) -> Checked<()> {
        let handle = self.handle.clone();
        let deadline = Instant::now() + limits::DEADLINE_DEFAULT;
        match frame {
            Some(consume_request::Frame::Credit(credit)) => {
                let messages = prefetch(credit.prefetch, "credit.prefetch")?;
                let bytes = prefetch_bytes(credit.prefetch_bytes, "credit.prefetch_bytes")?;
                if self.phase == Phase::Delivering {
                    self.credit = Credit { messages, bytes };
                    self.is_steering = true;
                    self.commands.push_back(Box::pin(async move {
                        handle.set_prefetch(messages, bytes, deadline).await?;
                        Ok(Done::Credit)
                    }));
                }
            }
            Some(consume_request::Frame::Drain(drain)) if self.phase.may_drain() => {
                self.phase = match drain.release_unsettled {
                    true => Phase::Releasing,
                    false => Phase::Draining { stopped: false },
                };
                self.forget_settled_elsewhere();
                let unsettled =
                    u32::try_from(self.settlements.held.unsettled()).unwrap_or(u32::MAX);
                self.is_steering = true;
                self.commands.push_back(Box::pin(async move {
                    if drain.release_unsettled {
                        handle.close(deadline).await?;
                        return Ok(Done::Stopped {
                            released: Some(unsettled),
                        });
                    }
                    handle.set_prefetch(0, None, deadline).await?;
                    Ok(Done::Stopped { released: None })
                }));
            }
            Some(consume_request::Frame::Drain(_)) => {}
            Some(consume_request::Frame::Open(_)) => return Err(first_frame_missing()),
            Some(consume_request::Frame::Settlement(_)) | None => {
                let must = "one of `credit`, `settlement` and `drain`";
                return Err(Problem::invalid_field("frame", must));
            }
        }
        Ok(())
    }

    /// Handles the result of a command.
    fn did(&mut self, done: Done, outbox: &mut Out) {
        if matches!(done, Done::Credit | Done::Stopped { .. }) {
            self.is_steering = false;
        }
        match done {
            Done::Settled {
                batch,
                messages,
                settled,
            } => {
                self.settling -= messages;
                let answer = self.settlements.answer(&batch, settled.as_ref());
                tell_settled(convert::settled(answer), outbox);
            }
            Done::Credit => {}
            Done::Stopped { released: None } => self.phase = Phase::Draining { stopped: true },
            Done::Stopped { released } => self.drained(released, outbox),
            // The client may have asked to stop meanwhile, which takes precedence.
            Done::Leaving { .. } | Done::Left if self.phase != Phase::Leaving => {}
            Done::Leaving { is_ours: true } => self.release_unstarted(),
            Done::Leaving { is_ours: false } | Done::Left => self.go_away(outbox),
        }
    }

    /// The client closed its side after all was said: a session that holds nothing ends at once.
    async fn leave(&mut self) {
        let released = self.phase == Phase::Drained { released: true };
        if released || self.settlements.held.unsettled() > 0 && self.handle.holds_any() {
            return;
        }
        let deadline = Instant::now() + limits::FAREWELL_MAX;
        if let Err(problem) = self.handle.close(deadline).await {
            tracing::debug!(%problem, "a session is left to its grace");
        }
    }

    /// The client is gone: what it settled last is still brought through. One that cancelled its call, or whose program ended in order, has closed
    /// its side; a connection that broke has not. Here no settlement waits for a credit: time is short, and nobody takes deliveries any more.
    async fn farewell(mut self, mut frames: Frames) {
        let mut open = true;
        while open && let Some(Ok(frame)) = frame_at_hand(&mut frames) {
            match frame {
                Some(frame) => {
                    if self.take(frame, &mut frames, &mut open).is_err() {
                        break;
                    }
                }
                None => open = false,
            }
        }
        if !open {
            self.consumer.leave_in_order();
        }
        let last = async { while self.commands.next().await.is_some() {} };
        if timeout(limits::FAREWELL_MAX, last).await.is_err() {
            tracing::debug!("the last settlements of a client that went away did not get through");
        }
    }
}

fn has_key(delivery: &v1::Delivery) -> bool {
    let message = delivery.message.as_ref();
    let properties = message.and_then(|message| message.properties.as_ref());
    properties.is_some_and(|properties| !properties.group_key.is_empty())
}

/// The next event; with `last`, `None` once none is left that was granted before. Cancel safe.
async fn next_event(consumer: &mut Attachment, last: bool) -> Option<AttachmentEvent> {
    poll_fn(|cx| {
        let next = pin!(consumer.next()).poll(cx);
        match next {
            Poll::Ready(event) => Poll::Ready(Some(event)),
            Poll::Pending if last && !consumer.is_preparing() => Poll::Ready(None),
            Poll::Pending => Poll::Pending,
        }
    })
    .await
}
