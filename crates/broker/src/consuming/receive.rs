//! Receiving by long poll: a call waits on this node, and writes to the log only when messages are ready. Messages that would make the
//! answer too large for some clients are released before the answer is sent.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::OptionFuture;
use ticketrail_core::command::Receive;
use ticketrail_core::view::QueueView;
use ticketrail_core::{
    Command, Grant, MessageState, Offset, Outcome, Peeked, Position, QueueId, Right,
};
use ticketrail_proto::error::{Problem, Reason};
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::Deliverer;
use super::deliver::{Answer, Deliveries, Seen, Statuses};
use super::requests::ReceiveRequest;
use super::unseen::{GIVE_BACK_MAX, Unseen};
use super::workers::guards::CallGuard;
use crate::access::Caller;
use crate::bodies::NotRead;
use crate::hub::queue_signal::QueueSignal;
use crate::input::namespace::namespace_or_default;
use crate::log::submit::{stopped, unexpected};
use crate::log::visibility::Visibility;
use crate::runtime::half_way;

/// The retry delay for a zero-lease `Receive` that got nothing although messages seemed ready. Newly ready messages end the delay early.
const SHOW_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// Refuses a call that was allowed when it began, if its caller has lost the right since.
fn check_right(caller: &Caller, request: &ReceiveRequest) -> Result<(), Problem> {
    match caller.may(Right::Consume, request.target()) {
        true => Ok(()),
        false => caller.check(Right::Consume, request.target()),
    }
}

struct Look {
    id: QueueId,
    /// For a consumer group, the id of its stream. A publish signals only the stream, so the call must listen there too.
    stream: Option<QueueId>,
    /// How many ready messages a call can expect to get.
    promised: u64,
    /// A waiting call must reach the log within this time, or the queue counts as unused.
    use_within: Option<Duration>,
    /// Whether the queue is exclusive to one consumer, in which case the call will be refused.
    is_exclusive: bool,
}

impl Look {
    /// Whether the call can expect to get at least this many messages.
    fn has(&self, messages: u64) -> bool {
        self.promised >= messages
    }
}

/// How many ready messages a call can expect. Messages queued behind another of their key count only as far as `key_prefetch` allows.
fn promised(view: &QueueView<'_>, key_prefetch: u32) -> u64 {
    let free = view.ready.saturating_sub(view.waiting_for_key);
    view.ready.min(free.saturating_mul(key_prefetch.into()))
}

/// What the log granted to a call.
struct Granted {
    position: Position,
    grants: Vec<Grant>,
    unseen: Unseen,
}

impl Deliverer {
    /// Leases messages, waiting for them as long as the request allows. See `AuthorizedBroker::receive` for the rules.
    pub(crate) async fn receive(
        self: &Arc<Self>,
        request: &ReceiveRequest,
        caller: &Caller,
        deadline: Instant,
    ) -> Result<(Option<Position>, Deliveries), Problem> {
        if !request.offsets.is_empty() {
            let (position, deliveries) = self.receive_once(request, caller, deadline).await?;
            return Ok((Some(position), deliveries));
        }
        let until = deadline.min(Instant::now() + request.wait);
        // With an attempt id, go to the log even if nothing is ready: this may be a retry that some node has already answered.
        let mut ask = !request.attempt.is_empty();
        let mut fresh = false;
        if ask && !request.batch_wait.is_zero() {
            self.log.read_barrier(deadline).await?;
            (ask, fresh) = (self.was_answered(request), true);
        }
        let mut entered = None;
        loop {
            let look = self.look(request);
            if let Some(look) = look.as_ref().filter(|look| !look.is_exclusive) {
                self.enter(&mut entered, look.id, request, caller);
            }
            let promises = look.as_ref().is_some_and(|look| look.has(1));
            // Skip the wait entirely if no batch is asked for: even a zero timer takes at least a millisecond.
            if !ask
                && promises
                && !request.batch_wait.is_zero()
                && let Some(look) = &look
            {
                let by = half_way(deadline).min(Instant::now() + request.batch_wait);
                let all = u64::from(request.max_messages);
                self.wait_for_ready(look, request, caller, all, by).await?;
            }
            if ask || promises {
                let (position, deliveries) = self.receive_once(request, caller, deadline).await?;
                // Register the call now if that was not done before: this node may have learned of the queue only while awaiting the grant.
                if let Some(first) = deliveries.first()
                    && let Some(call) = self.enter(&mut entered, first.queue, request, caller)
                {
                    call.got(&deliveries);
                }
                // A repeated attempt keeps its first answer while the state remembers it, even if those leases have ended and other
                // messages are ready.
                let is_repeated = deliveries.is_empty() && self.was_answered(request);
                if is_repeated {
                    Box::pin(self.check_archive(request, deadline)).await?;
                }
                if !deliveries.is_empty() || Instant::now() >= until || is_repeated {
                    return Ok((Some(position), deliveries));
                }
                // Back off if a zero-lease call got nothing although messages seem ready, or its retries would flood the log.
                // This happens because a group counts expired messages as ready until a real lease skips them.
                if promises
                    && request.lease_ms == Some(0)
                    && let Some(look) = &look
                {
                    let by = until.min(Instant::now() + SHOW_AGAIN_AFTER);
                    let more = look.promised.saturating_add(1);
                    self.wait_for_ready(look, request, caller, more, by).await?;
                    if Instant::now() >= until || self.drain.has_begun() {
                        return Ok((Some(position), deliveries));
                    }
                }
                (ask, fresh) = (false, true);
                continue;
            }
            if !fresh {
                // Nothing is ready locally, but this replica may be stale. Catch up and look again.
                self.log.read_barrier(deadline).await?;
                fresh = true;
                continue;
            }
            let Some(look) = look else {
                let (visibility, log) = (Visibility::of(caller.row()), &self.log);
                return Err(log.no_deliveries_for(&visibility, &request.namespace, &request.queue));
            };
            if look.use_within == Some(Duration::ZERO) {
                // Write to the log to reset the queue's idle timer. Do so before waiting, since a call with a zero wait counts as a use too.
                ask = true;
                continue;
            }
            let use_by = look.use_within.map(|within| Instant::now() + within);
            let wait_until = use_by.map_or(until, |use_by| use_by.min(until));
            if self
                .wait_for_ready(&look, request, caller, 1, wait_until)
                .await?
            {
                continue;
            }
            if Instant::now() >= until || self.drain.has_begun() {
                return Ok((None, Deliveries::default()));
            }
            ask = true;
        }
    }

    /// Registers the call in the roster of workers, and again if its queue was recreated. A call that leases nothing is not registered.
    fn enter<'a, 'b>(
        &'a self,
        entered: &'b mut Option<CallGuard<'a>>,
        queue: QueueId,
        request: &ReceiveRequest,
        caller: &Caller,
    ) -> Option<&'b CallGuard<'a>> {
        let is_entered = entered.as_ref().is_some_and(|call| call.queue() == queue);
        if !is_entered && request.lease_ms != Some(0) {
            let worker = self.new_worker(&request.consumer_name, caller, &request.client);
            *entered = Some(CallGuard::new(self, queue, worker));
        }
        entered.as_ref()
    }

    fn receive_command(&self, request: &ReceiveRequest) -> Command {
        let attempt = if request.attempt.is_empty() {
            (self.entropy)().to_be_bytes().to_vec()
        } else {
            request.attempt.clone()
        };
        Command::Receive(Receive {
            namespace: namespace_or_default(&request.namespace).to_owned(),
            queue: request.queue.clone(),
            max_messages: request.max_messages,
            key_prefetch: request.key_prefetch,
            lease_ms: request.lease_ms,
            attempt,
            client: request.client.address,
            consumer_name: request.consumer_name.clone(),
            offsets: request.offsets.clone(),
        })
    }

    fn was_answered(&self, request: &ReceiveRequest) -> bool {
        let namespace = namespace_or_default(&request.namespace);
        self.log.replica.with_state(|state| {
            let queue = state.queue(namespace, &request.queue);
            queue.is_some_and(|view| state.remembers_attempt(view.id, &request.attempt))
        })
    }

    /// Fails if the archive cannot give the next ready message. An attempt that failed for that reason has released its leases, and its
    /// empty answer would say that nothing is ready.
    async fn check_archive(
        &self,
        request: &ReceiveRequest,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let next = self.log.replica.with_state(|state| {
            let queue = state.queue(namespace_or_default(&request.namespace), &request.queue)?;
            state
                .peek(queue.id, Some(MessageState::Ready), Offset(0), 1)
                .pop()
        });
        if let Some(Peeked { body, .. }) = next
            && self.bodies.may_be_archived(body.position.index)
            && let Err(why @ NotRead::Unavailable(_)) =
                self.bodies.read_stored(body, 1, half_way(deadline)).await
        {
            return Err(why.into_problem());
        }
        Ok(())
    }

    /// Reads the queue's status from the local state. `None` if the queue or group does not exist, or is a stream (only its groups deliver).
    fn look(&self, request: &ReceiveRequest) -> Option<Look> {
        let namespace = namespace_or_default(&request.namespace);
        let passed = self.log.hub.since_applied();
        self.log.replica.with_state(|state| {
            let view = state.queue(namespace, &request.queue);
            let view = view.filter(|view| view.stream.is_none())?;
            let idle = view.settings.idle_expiry_ms;
            let idle = idle.map(|idle| (idle, view.unused_at.unwrap_or_default().0));
            let left = idle.map(|(idle, unused_at)| {
                let left = unused_at.saturating_sub(state.lease_now().0);
                // The idle timer must be reset once a quarter of the queue's idle expiry has passed.
                Duration::from_millis(left.saturating_sub(idle / 4 * 3)).saturating_sub(passed)
            });
            Some(Look {
                id: view.id,
                stream: view.group.map(|group| group.stream),
                promised: match view.exclusive {
                    // Pretend that an exclusive queue has messages, so that the call goes to the log and is refused without waiting.
                    true => u64::MAX,
                    false if view.receivable => promised(&view, request.key_prefetch),
                    false => 0,
                },
                use_within: left,
                is_exclusive: view.exclusive,
            })
        })
    }

    async fn receive_once(
        self: &Arc<Self>,
        request: &ReceiveRequest,
        caller: &Caller,
        deadline: Instant,
    ) -> Result<(Position, Deliveries), Problem> {
        // Read the clocks before the leases begin. A process that is paused afterwards would otherwise overestimate their remaining time.
        let before = Seen {
            lease_now: self.log.hub.lease_now(),
            at: Instant::now(),
        };
        let Granted {
            position,
            grants,
            unseen,
        } = self.granted(request, deadline).await?;
        if grants.is_empty() {
            return Ok((position, Deliveries::default()));
        }
        let statuses = self.statuses_of(&grants, position.index);
        let read = self.read(grants, statuses, before, deadline).await;
        let (deliveries, rest) = match check_right(caller, request).and(read) {
            Ok(read) => read,
            Err(problem) => {
                // Release before answering, or a retry of this attempt could get the leases that are being released.
                unseen.give_back(half_way(deadline)).await;
                return Err(problem);
            }
        };
        // Release the messages that did not fit before answering, so that the client's next call finds them ready and in order.
        let rest = Unseen::of(self, &rest, false);
        rest.give_back(half_way(deadline)).await;
        unseen.seen();
        Ok((position, deliveries))
    }

    /// Reads as many granted messages as fit into one answer. Also returns the grants that did not fit.
    async fn read(
        &self,
        grants: Vec<Grant>,
        statuses: Statuses,
        before: Seen,
        deadline: Instant,
    ) -> Result<(Deliveries, Vec<Grant>), Problem> {
        let mut until = half_way(deadline);
        let mut from_disk = None;
        if let Some(oldest) = grants.iter().min_by_key(|grant| grant.body.position.index)
            && self
                .log
                .replica
                .cached_body(oldest.body.position.index)
                .is_none()
        {
            until = until.min(before.reads_until(oldest));
            from_disk = Some(self.admission.answer_from_disk(until).await?);
        }
        let now = || before.caught_up(self.log.hub.lease_now());
        let size = async {
            if from_disk.is_some() {
                return Ok(usize::MAX);
            }
            // Messages in memory cost nothing to read, and only that tells their size.
            let trial = Answer::read(&self.bodies, grants.clone(), statuses.clone(), now(), until);
            let trial = Box::pin(trial).await?;
            Ok::<_, Problem>(match trial.is_whole() {
                true => trial.bytes(),
                false => usize::MAX,
            })
        };
        let wait_until = half_way(deadline);
        let mut share = self.admission.answer_of_size(size, wait_until).await?;
        let seen = now();
        let answer = Answer::read(&self.bodies, grants, statuses, seen, until).await?;
        for share in from_disk.iter_mut().chain(&mut share) {
            share.shrink_to(answer.bytes());
        }
        let (mut deliveries, rest) = answer.finish(self, seen, until).await;
        self.add_failures(&mut deliveries);
        Ok((Deliveries { deliveries, share }, rest))
    }

    /// Submits the `Receive` command to the log, and returns its grants.
    async fn granted(
        self: &Arc<Self>,
        request: &ReceiveRequest,
        deadline: Instant,
    ) -> Result<Granted, Problem> {
        // If the client gave no attempt id, each command gets a new one. Reusing an id could return leases that have already ended.
        let command = self.receive_command(request);
        if !request.attempt.is_empty() {
            return self.ask(&command, true, deadline).await;
        }
        // Without an attempt id the client cannot ask again. So a task awaits the grant, and releases it if the call was cancelled.
        let (answer, answered) = oneshot::channel();
        let deliverer = Arc::clone(self);
        let task = async move {
            let granted = deliverer.ask(&command, false, deadline).await;
            let is_unknown = |problem: &Problem| problem.reason() == Reason::OutcomeUnknown;
            let is_in_doubt = granted.as_ref().is_err_and(is_unknown);
            drop(answer.send(granted));
            if is_in_doubt {
                // The outcome is unknown. Repeat the attempt to get any leases that it was granted; dropping them releases them.
                let until = Instant::now() + GIVE_BACK_MAX;
                drop(deliverer.ask(&command, false, until).await);
            }
        };
        tokio::spawn((self.enclose)(task.boxed()));
        answered.await.map_err(|_| stopped())?
    }

    async fn ask(
        self: &Arc<Self>,
        command: &Command,
        may_repeat: bool,
        deadline: Instant,
    ) -> Result<Granted, Problem> {
        let (position, outcome) = self.log.submit(command, deadline).await?;
        let Outcome::Received { grants } = outcome else {
            return Err(unexpected(&outcome));
        };
        let unseen = Unseen::of(self, &grants, may_repeat);
        Ok(Granted {
            position,
            grants,
            unseen,
        })
    }

    /// Waits until this node sees enough ready messages, or the queue is gone. Returns `false` on a timeout or a shutdown.
    /// Fails if the caller loses the right to consume.
    async fn wait_for_ready(
        &self,
        &Look { id, stream, .. }: &Look,
        request: &ReceiveRequest,
        caller: &Caller,
        messages: u64,
        until: Instant,
    ) -> Result<bool, Problem> {
        let signal = QueueSignal::of(&self.log.hub, id);
        let stream = stream.map(|stream| QueueSignal::second(&self.log.hub, stream));
        let found = async {
            loop {
                let notified = signal.notified();
                let published = OptionFuture::from(stream.as_ref().map(QueueSignal::notified));
                let look = self.look(request);
                if look.is_none_or(|look| look.id != id || look.has(messages)) {
                    return;
                }
                tokio::select! {
                    biased;
                    () = notified => {}
                    Some(()) = published => {}
                }
            }
        };
        tokio::select! {
            found = tokio::time::timeout_at(until, found) => Ok(found.is_ok()),
            () = self.drain.begun() => Ok(false),
            problem = caller.lost(Right::Consume, request.target()) => Err(problem),
        }
    }
}
