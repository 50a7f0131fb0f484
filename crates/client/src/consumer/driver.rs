//! The task behind a consumer: keeps a stream open to some node, and its session alive across streams.

mod opening;
mod outages;
mod outputs;
mod placement;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ticketrail_api::v1;
use ticketrail_api::v1::consume_request::Frame as Out;
use ticketrail_api::v1::consume_response::Frame as In;
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;
use tonic::Status;

use self::placement::Placement;
use super::leases::extend_after;
use super::ledger::Call;
use super::session::{SILENCE_MAX, Session, Stopped};
use super::{ConsumerBuilder, Shared};
use crate::client::Client;
use crate::client::failed_streams::FailedStreams;
use crate::data::delivery::{Delivery, Received};
use crate::error::{Error, Result};
use crate::transport::outage::Outage;
use crate::transport::pool::Pick;
use crate::transport::retry::{Backoff, Failover};
use crate::transport::tls::TlsFailures;

/// The longest that reconnecting waits for pending settlements to be sent by receipt. Waiting too long would let the session expire.
const SETTLE_FIRST_MAX: Duration = Duration::from_secs(2);
/// The pause before retrying a settle call that no node could handle.
const SETTLE_PAUSE: Duration = Duration::from_millis(200);
/// How long the server may take to drain and end a stream.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct Driver {
    options: ConsumerBuilder,
    shared: Arc<Shared>,
    /// Notified once, when the first stream is open or cannot be opened.
    opened: Option<oneshot::Sender<Result<()>>>,
    /// The name of the queue, sent again whenever the queue is replaced.
    queue: watch::Sender<String>,
    session_id: Bytes,
    /// Whether an earlier attempt has opened a stream, or may have.
    has_tried: bool,
    lease: Duration,
    /// The in-flight unary calls that settle deliveries by receipt, outside the stream.
    by_receipt: JoinSet<()>,
    /// Limits the calls that carry a result or a traceback.
    output_turns: Arc<Semaphore>,
    placement: Placement,
    outage: Outage,
    failed: FailedStreams,
    tls_failures: TlsFailures,
}

/// How a stream ended.
enum End {
    /// The handle is closed, and everything is settled.
    Closed,
    /// The subscription failed with this error, and the consumer should reconnect.
    Broken(Error),
    /// Reconnect at once and resume the session: either the node is stopping and has answered all requests, or the login token changed.
    Left,
    /// The consumer ends with this error.
    Fatal(Error),
}

impl Driver {
    pub(super) fn new(
        options: ConsumerBuilder,
        shared: Arc<Shared>,
        opened: oneshot::Sender<Result<()>>,
        queue: watch::Sender<String>,
    ) -> Self {
        let placement = Placement::new(options.batches_per_second_min);
        Self {
            options,
            shared,
            opened: Some(opened),
            queue,
            session_id: Bytes::new(),
            has_tried: false,
            lease: Duration::ZERO,
            by_receipt: JoinSet::new(),
            output_turns: Arc::new(Semaphore::new(outputs::OUTPUT_CALLS_MAX)),
            placement,
            outage: Outage::default(),
            failed: FailedStreams::default(),
            tls_failures: TlsFailures::default(),
        }
    }

    /// Spawns the driver task. Not inlined, so that it is compiled once, at this crate's optimisation level, not in every calling crate.
    #[inline(never)]
    pub(super) fn spawn(self, span: tracing::Span) -> tokio::task::JoinHandle<()> {
        tokio::spawn(tracing::Instrument::instrument(self.run(), span))
    }

    async fn run(self) {
        let shared = self.shared.clone();
        tokio::select! {
            () = self.keep_open() => {}
            () = shared.watch_leases() => {}
        }
    }

    async fn keep_open(mut self) {
        let mut backoff = Backoff::default();
        let mut down_since = Instant::now();
        let mut failover = Failover::default();
        loop {
            let error = match self.stream(&mut backoff, &mut down_since).await {
                End::Closed => return self.finish(None).await,
                End::Fatal(error) => return self.finish(Some(error)).await,
                End::Broken(error) => error,
                End::Left => {
                    self.shared.lock().ledger.stream_broke();
                    failover.reset();
                    continue;
                }
            };
            self.shared.lock().ledger.stream_broke();
            let cause = self.failed.cause(&error);
            if down_since.elapsed() >= self.outage_limit(&cause) {
                let error = match cause.is_connection() {
                    true => self.options.client.none_answered(cause),
                    false => cause,
                };
                return self.finish(Some(error)).await;
            }
            if self.shared.lock().closing {
                // The consumer is closing, so do not reconnect. Just send the pending settlements, by receipt.
                self.settle_by_receipt(DRAIN_TIMEOUT).await;
                return self.finish(None).await;
            }
            let shared = &self.options.client.shared;
            let pause = match failover.ask_next(&error, shared.pool.len()) {
                true => Duration::ZERO,
                false => backoff.next_within(&shared.stream_budget, error.retry_after()),
            };
            self.note_outage(&cause, pause);
            tokio::time::sleep(pause).await;
        }
    }

    async fn finish(mut self, error: Option<Error>) {
        while self.by_receipt.join_next().await.is_some() {}
        if error.is_none() {
            // Retry the settlements that just failed.
            self.settle_by_receipt(DRAIN_TIMEOUT).await;
        }
        let queue = &*self.shared.queue();
        let error = error.map(|error| match self.fails_fast() {
            // No need to add the queue's name: the caller gets this error directly, as the result of starting the consumer.
            true => error,
            false => error.with_queue(queue),
        });
        if let (None, Some(error)) = (&self.opened, &error) {
            let group = self.shared.group();
            tracing::error!(queue, group, %error, reason = error.reason(), "consumer ended");
        }
        if let (Some(opened), Some(error)) = (self.opened.take(), &error) {
            // The consumer never started, so pass the error to the builder, which returns it.
            let _ = opened.send(Err(error.clone()));
        }
        self.shared.end(error);
    }

    async fn stream(&mut self, backoff: &mut Backoff, down_since: &mut Instant) -> End {
        if !self.session_id.is_empty() {
            self.settle_by_receipt(SETTLE_FIRST_MAX).await;
        }
        let pick = self.options.client.shared.pool.pick(Instant::now());
        let end = self.stream_at(pick.clone(), backoff, down_since).await;
        let pool = &self.options.client.shared.pool;
        match end {
            End::Fatal(error) if pool.has_new_login(&pick, &error).await => End::Left,
            end => end,
        }
    }

    async fn stream_at(
        &mut self,
        pick: Pick,
        backoff: &mut Backoff,
        down_since: &mut Instant,
    ) -> End {
        let limit = self.failed.open_timeout(&self.options.client);
        let opening = tokio::time::timeout(limit, self.open(pick.clone())).await;
        let opening = opening.unwrap_or_else(|_| Err(Error::timed_out(&pick.endpoint, limit)));
        let (mut session, opened) = match opening {
            Ok(opened) => opened,
            Err(error) => return self.open_failed(&pick, error),
        };
        self.options.client.shared.pool.succeeded(pick.index);
        self.failed = FailedStreams::default();
        self.placement = Placement::new(self.options.batches_per_second_min);
        self.begin(&mut session, opened);
        let end = self.drive(&mut session, backoff).await;
        *down_since = Instant::now();
        if let End::Broken(error) = &end {
            self.stream_failed(&session.pick, error);
        }
        end
    }

    async fn drive(&mut self, session: &mut Session, backoff: &mut Backoff) -> End {
        loop {
            if self.shared.lock().closing {
                return self.drain(session).await;
            }
            // The branch below that does this comes last, so a busy stream would let finished calls pile up.
            while self.by_receipt.try_join_next().is_some() {}
            let overdue_in = self.release_overdue(session);
            self.extend(session);
            if session.leaving_since.is_some() {
                // The node is stopping. Wait for it to answer the settlements already sent, and keep unsent ones for the next node.
                if session.has_left() || !self.shared.lock().ledger.is_waiting() {
                    return End::Left;
                }
            } else if self.placement.is_moving() {
                if !self.shared.lock().ledger.is_waiting() {
                    self.move_session(session).await;
                    continue;
                }
            } else if let Err(error) = self.send_pending(session).await {
                return End::Broken(error);
            }
            let wake = session.wake().min(overdue_in.unwrap_or(Duration::MAX));
            tokio::select! {
                biased;
                response = session.inbound.message() => {
                    if let Some(end) = self.handle(session, response) {
                        return end;
                    }
                    backoff.reset();
                }
                () = self.shared.asked.notified() => {}
                () = tokio::time::sleep(wake) => {
                    if session.is_silent() {
                        return End::Broken(Error::timed_out(&session.pick.endpoint, SILENCE_MAX));
                    }
                }
                Some(_) = self.by_receipt.join_next() => {}
            }
        }
    }

    async fn send_pending(&mut self, session: &mut Session) -> Result<()> {
        if self.shared.lock().stopping {
            // Stop first: released messages would otherwise free credit for more deliveries.
            session.stop(Stopped::Settles).await?;
            self.shared.lock().ledger.release_buffer();
        }
        // Send the credit before the settlements, so that messages released after lowering it are not replaced by new deliveries.
        let credit = self.shared.lock().credit();
        let next_frame = self.shared.lock().ledger.unanswered_frames().end;
        session.set_credit(credit, next_frame).await?;
        self.send_settlements(session).await
    }

    /// Releases messages that wait behind slow handlers. Returns when to check again, unless a frame from the node is awaited.
    fn release_overdue(&self, session: &mut Session) -> Option<Duration> {
        let (now, mut state) = (Instant::now(), self.shared.lock());
        let overdue_in = state.overdue_in(now)?;
        if !overdue_in.is_zero() {
            return Some(overdue_in);
        }
        let unanswered = state.ledger.unanswered_frames();
        let is_released = state.release_overdue(session.applied_credit(unanswered.start));
        if !is_released && unanswered.is_empty() {
            // Credit frames get no reply, so extend the leases now: the reply to that proves that the lower credit has been applied.
            session.next_extension = now;
        }
        None
    }

    fn extend(&mut self, session: &mut Session) {
        let now = Instant::now();
        if session.next_extension > now {
            return;
        }
        session.next_extension = now + extend_after(self.lease);
        if self.options.auto_extend {
            self.shared.lock().ledger.extend_all(self.lease);
        }
    }

    async fn send_settlements(&mut self, session: &mut Session) -> Result<()> {
        while let Some(frame) = self.next_settlement(session) {
            session.waiting_since.get_or_insert_with(Instant::now);
            session.send(frame).await?;
        }
        self.call_by_receipt(session.takes_outputs);
        Ok(())
    }

    fn next_settlement(&self, session: &Session) -> Option<Out> {
        let ledger = &mut self.shared.lock().ledger;
        let (ranges, items) = (ledger.next_frame(), Vec::new());
        if !ranges.is_empty() {
            tracing::trace!(ranges = ranges.len(), "settling");
            return Some(Out::Settlement(v1::ConsumeSettlement { ranges, items }));
        }
        let outputs = session.takes_outputs.then(|| ledger.next_outputs());
        let outputs = outputs.filter(|outputs| !outputs.is_empty())?;
        Some(Out::Outputs(v1::ConsumeOutputs { outputs }))
    }

    /// Starts the unary calls for the settlements that cannot go on the current stream. Returns `false` if there are none.
    fn call_by_receipt(&mut self, takes_outputs: bool) -> bool {
        let call = self.shared.lock().ledger.next_call();
        let has_outputs = self.call_with_outputs(takes_outputs);
        let Some(call) = call else {
            return has_outputs;
        };
        let client = self.options.client.clone();
        let queue = match self.options.exclusive {
            // Name no queue: the receipts may belong to an earlier exclusive queue that no longer exists.
            true => String::new(),
            false => self.options.queue.clone(),
        };
        self.by_receipt
            .spawn(settle(client, queue, self.shared.clone(), call));
        true
    }

    /// Sends unconfirmed settlements by receipt and waits up to `at_most`, so that the next stream does not redeliver their messages.
    async fn settle_by_receipt(&mut self, at_most: Duration) {
        if !self.call_by_receipt(false) {
            return;
        }
        let all = async { while self.by_receipt.join_next().await.is_some() {} };
        // Calls that outlast the timeout continue in the background.
        let _ = tokio::time::timeout(at_most, all).await;
    }

    fn handle(
        &mut self,
        session: &mut Session,
        response: std::result::Result<Option<Bytes>, Status>,
    ) -> Option<End> {
        let now = Instant::now();
        let decode = |frame| {
            Received::decode(&frame, now).map_err(|error| Status::internal(error.to_string()))
        };
        let received = match response.and_then(|frame| frame.map(decode).transpose()) {
            Ok(Some(received)) => received,
            Ok(None) => return Some(End::Broken(Error::stream_ended(&session.pick.endpoint))),
            Err(status) => {
                let error = Error::from_status(&status, &session.pick.endpoint);
                return Some(self.ended_by(error));
            }
        };
        if !received.deliveries.is_empty() {
            self.deliver(session, received.deliveries, now);
        }
        match received.other {
            Some(In::Settled(settled)) => {
                let mut state = self.shared.lock();
                if let (Some(asked), Some(adaptive)) =
                    (state.ledger.first_asked(), &mut state.adaptive)
                {
                    adaptive.answered(asked.elapsed());
                }
                state.ledger.settled(settled);
                session.waiting_since = state.ledger.is_waiting().then(Instant::now);
            }
            Some(In::LeaseLost(lost)) => {
                log_lost_leases(&self.shared, &lost, self.options.transacts);
                self.shared
                    .lock()
                    .ledger
                    .lost(&lost.delivery_ids, lost.revoked);
            }
            Some(In::CancelRequested(cancel)) => {
                let ledger = &mut self.shared.lock().ledger;
                ledger.cancel_requested(&cancel.delivery_ids);
            }
            Some(In::Cancelled(cancelled)) => {
                return Some(match &cancelled.refusal {
                    Some(refusal) => self.ended_by(Error::from(refusal)),
                    None => End::Broken(Error::stream_ended(&session.pick.endpoint)),
                });
            }
            Some(In::GoAway(go_away)) => {
                let endpoint = &session.pick.endpoint;
                tracing::debug!(
                    endpoint,
                    "the node is stopping; moving the session to another one"
                );
                let addresses = go_away.addresses.iter().map(String::as_str);
                let pool = &self.options.client.shared.pool;
                pool.leaves(session.pick.index, addresses, now);
                session.leaving_since = Some(now);
            }
            Some(In::Drained(_)) => session.drained = true,
            Some(In::Opened(_) | In::Deliveries(_)) | None => {}
        }
        None
    }

    fn deliver(&mut self, session: &mut Session, deliveries: Vec<Delivery>, now: Instant) {
        tracing::trace!(messages = deliveries.len(), "delivered");
        let mut state = self.shared.lock();
        let first_end = state.ledger.deliver(deliveries, now);
        state.keep_order();
        drop(state);
        if self.may_move() {
            let client = &self.options.client;
            self.placement.delivered(client, session.pick.index, now);
        }
        session.extend_before(first_end, self.lease);
        self.shared.delivered.wake();
    }

    /// Sends the pending settlements, releases the other deliveries, and ends the stream.
    async fn drain(&mut self, session: &mut Session) -> End {
        self.shared.lock().ledger.release_buffer();
        let draining = async {
            self.send_settlements(session).await?;
            // The node must not release a message whose ack is on its way by receipt, or may still have to go that way.
            loop {
                if self.shared.lock().ledger.awaits_outputs() {
                    let response = session.inbound.message().await;
                    if let Some(End::Broken(error) | End::Fatal(error)) =
                        self.handle(session, response)
                    {
                        return Err(error);
                    }
                } else if self.by_receipt.join_next().await.is_none() {
                    break;
                }
                self.send_settlements(session).await?;
            }
            session.stop(Stopped::GivesBack).await?;
            if !session.gives_back() {
                // Deliveries may have arrived while outputs were awaited.
                self.shared.lock().ledger.release_buffer();
                self.send_settlements(session).await?;
            }
            while !session.drained || self.shared.lock().ledger.is_waiting() {
                let response = session.inbound.message().await;
                match self.handle(session, response) {
                    None => self.shared.lock().ledger.release_buffer(),
                    Some(End::Closed | End::Left) => break,
                    Some(End::Broken(error) | End::Fatal(error)) => return Err(error),
                }
                if !session.gives_back() {
                    self.send_settlements(session).await?;
                }
            }
            let (closed, _) = mpsc::channel(1);
            session.outbound = closed;
            while let Ok(Some(_)) = session.inbound.message().await {}
            Ok(())
        };
        match tokio::time::timeout(DRAIN_TIMEOUT, draining).await {
            Ok(Ok(())) => End::Closed,
            Ok(Err(error)) => End::Broken(error),
            Err(_) => End::Broken(Error::timed_out(&session.pick.endpoint, DRAIN_TIMEOUT)),
        }
    }
}

/// Settles by receipt. Settlements that no node could handle are retried, unless the consumer is about to end.
async fn settle(client: Client, queue: String, shared: Arc<Shared>, call: Call) {
    let is_last = shared.lock().closing;
    let result = client.settle_with_fates(queue, call.items).await;
    // Settlements are idempotent, so they are also repeated after an unknown outcome.
    let again = !is_last && result.as_ref().is_err_and(Error::is_transient);
    if again {
        tokio::time::sleep(SETTLE_PAUSE).await;
    }
    let mut state = shared.lock();
    match again {
        true => state.ledger.call_again(call.number),
        false => state.ledger.called(call.number, result),
    }
    drop(state);
    shared.asked.notify_one();
}

fn log_lost_leases(shared: &Shared, lost: &v1::ConsumeLeaseLost, transacts: bool) {
    let (queue, group) = (&*shared.queue(), shared.group());
    let leases = match transacts {
        true => shared.lock().ledger.unexpected_ends(&lost.delivery_ids),
        false => lost.delivery_ids.len(),
    };
    if leases == 0 {
        return;
    }
    let reason = lost.reason().as_str_name();
    match lost.reason() {
        // Not worth a warning: this client settled the messages itself, by receipt, with a result or after a stream broke.
        v1::LeaseLostReason::SettledElsewhere => {
            tracing::debug!(queue, group, leases, reason, "leases lost")
        }
        _ => tracing::warn!(queue, group, leases, reason, "leases lost"),
    }
}

#[cfg(test)]
mod tests;
