//! Publishing on a stream: frames are pipelined, each message succeeds or fails individually, and confirms come in order.
//!
//! Frames go to the log in the order in which they were sent. When a leader dies, some frames may be lost. No later frame is stored
//! before them: a producer's frames are refused because of the sequence gap, and frames without a producer form a [`Chain`]. The pipeline
//! then proposes nothing new until every frame's outcome is known, and resends the missing frames in order.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use ticketrail_core::{Command, Outcome, Rejection};
use ticketrail_proto::error::Problem;
use tokio::task::unconstrained;
use tokio::time::Instant;

use super::publish::{self, KnownBy, Producer, Published, Publishing};
use super::targets;
use crate::broker::authorized::AuthorizedBroker;
use crate::hub::waiters::AppliedCommand;
use crate::input::message::NewMessage;
use crate::input::namespace::namespace_or_default;
use crate::log::Log;
use crate::log::chain::Chain;
use crate::log::route::Urgency;
use crate::log::submit::Attempt;
use crate::runtime::in_flight::InFlight;

/// How long one attempt to commit a frame waits for its outcome.
const ATTEMPT_MAX: Duration = Duration::from_secs(30);
/// The shorter timeout for a frame that is safe to resend. If the connection to the leader breaks without a change of leader,
/// only this timeout reveals that the frame was lost, and all later frames are blocked until then.
const ATTEMPT_IDEMPOTENT_MAX: Duration = Duration::from_secs(5);

/// The frames of one publisher on their way to the log. There is no task: frames advance while [`Self::next`] is awaited. If the pipeline
/// is dropped, frames that were sent may still be stored.
pub struct Pipeline {
    log: Arc<Log>,
    pub(crate) broker: AuthorizedBroker,
    pub(crate) namespace: String,
    open_to: targets::OpenTo,
    producer: Option<Producer>,
    /// Number of the window's first frame.
    first_id: u64,
    window: VecDeque<Sent>,
    attempts: InFlight<(u64, Result<Attempt, Problem>)>,
    /// Orders the attempts in flight if there is no producer.
    chain: Chain,
    /// The sequence that follows the last frame that was confirmed without a gap.
    next_sequence: Option<u64>,
    /// A frame of the window was lost. No new frame is proposed until the lost ones are resent.
    recovering: bool,
    /// The pause before lost frames are resent.
    pause: Option<BoxFuture<'static, ()>>,
}

/// A frame that was submitted and is not confirmed yet.
struct Sent {
    first_sequence: u64,
    count: u32,
    frame: Arc<Frame>,
    since: Instant,
    state: FrameState,
    /// The frame was already resent once, because it had overtaken the frames before it.
    closed_gap: bool,
}

/// A publish command with its bodies, kept for resending.
struct Frame {
    command: Command,
    bodies: Vec<Bytes>,
}

enum FrameState {
    Waiting,
    Lost,
    Done(Result<AppliedCommand, Problem>),
}

impl Pipeline {
    /// Opens a publishing stream.
    ///
    /// # Errors
    /// The caller may publish nothing in the namespace.
    pub async fn open(
        broker: &AuthorizedBroker,
        namespace: &str,
        producer: Option<Producer>,
    ) -> Result<Self, Problem> {
        Self::open_to(targets::OpenTo::Publishers, broker, namespace, producer).await
    }

    pub(super) async fn open_to(
        open_to: targets::OpenTo,
        broker: &AuthorizedBroker,
        namespace: &str,
        producer: Option<Producer>,
    ) -> Result<Self, Problem> {
        let (caller, namespace) = (broker.caller(), namespace_or_default(namespace));
        open_to.require(caller, namespace).await?;
        Ok(Self {
            log: Arc::clone(broker.log()),
            broker: broker.clone(),
            namespace: namespace.to_owned(),
            open_to,
            producer,
            first_id: 0,
            window: VecDeque::new(),
            attempts: InFlight::new(),
            chain: Chain::default(),
            next_sequence: None,
            recovering: false,
            pause: None,
        })
    }

    /// Returns `message` if all nodes support its features. Does not wait for an upgrade, because later messages would overtake it.
    ///
    /// # Errors
    /// `NOT_YET`: the cluster is being upgraded. Also fails if the message's `deliver_at` is too far in the future.
    pub fn understood(&self, message: NewMessage) -> Result<NewMessage, Problem> {
        self.broker.broker().check_deliver_at(&message)?;
        self.broker.check_extras(&message)?;
        self.log.check_message(&message).map(|()| message)
    }

    /// Resolves when the user loses all publish rights in the namespace. [`Self::next`] still confirms the messages sent earlier.
    pub fn revoked(&self) -> impl Future<Output = Problem> + Send + use<> {
        targets::all_lost(
            self.broker.caller().clone(),
            self.namespace.clone(),
            self.open_to,
        )
    }

    /// Appends a frame of messages to the pipeline. The caller must have checked the publish right and the stream's credit.
    pub fn send(&mut self, first_sequence: u64, messages: Vec<NewMessage>) {
        let count = u32::try_from(messages.len()).unwrap_or(u32::MAX);
        let caller = self.broker.caller();
        let known_by = |producer| (KnownBy::Sequence(producer, first_sequence), caller);
        let publishing = Publishing {
            known_by: self.producer.map(known_by),
            publisher: caller.user(),
            atomic: false,
            takes: None,
            state_version: self.log.state_version(),
        };
        let (command, bodies) = publish::command(&self.namespace, publishing, messages);
        self.append(first_sequence, count, command, bodies);
    }

    /// Appends any command of the publishes' lane, to a pipeline without a producer. The caller must have checked its rights.
    pub(crate) fn send_command(&mut self, command: Command, bodies: Vec<Bytes>) {
        self.append(0, 0, command, bodies);
    }

    fn append(&mut self, first_sequence: u64, count: u32, command: Command, bodies: Vec<Bytes>) {
        let frame = Arc::new(Frame { command, bodies });
        let state = match self.log.check_command(&frame.command) {
            Err(problem) => FrameState::Done(Err(problem)),
            // The frame will be sent together with the lost ones before it.
            Ok(()) if self.recovering => FrameState::Lost,
            Ok(()) => {
                self.attempt(self.first_id + self.window.len() as u64, &frame);
                FrameState::Waiting
            }
        };
        self.window.push_back(Sent {
            first_sequence,
            count,
            frame,
            since: Instant::now(),
            state,
            closed_gap: false,
        });
    }

    /// The outcome of the oldest unconfirmed frame; `None`: nothing is unconfirmed. Cancel safe.
    pub async fn next(&mut self) -> Option<Result<Published, Problem>> {
        let applied = self.next_applied().await?;
        Some(applied.and_then(|applied| publish::published(applied.position, applied.outcome)))
    }

    /// Like [`Self::next`], for any command.
    pub(crate) async fn next_applied(&mut self) -> Option<Result<AppliedCommand, Problem>> {
        loop {
            if let Some(confirm) = self.confirm() {
                return Some(confirm);
            }
            if let Some((id, result)) = self.attempts.next().await {
                self.note(id, result);
            } else if self.recovering {
                self.before_again().await;
                self.send_lost_again();
            } else {
                return None;
            }
        }
    }

    fn attempt(&mut self, id: u64, frame: &Arc<Frame>) {
        let (log, frame) = (Arc::clone(&self.log), Arc::clone(frame));
        let (at_most, place) = match self.producer {
            Some(_) => (ATTEMPT_IDEMPOTENT_MAX, None),
            None => {
                if self.attempts.is_empty() {
                    self.chain = Chain::default();
                }
                (ATTEMPT_MAX, Some(self.chain.append()))
            }
        };
        // Tokio's cooperative budget could suspend an attempt and let a later one overtake it, so the budget is turned off.
        self.attempts.push(unconstrained(async move {
            let deadline = Instant::now() + at_most;
            let Frame { command, bodies } = &*frame;
            let attempt = log.attempt(None, command, bodies, Urgency::Now, place, deadline);
            (id, attempt.await)
        }));
    }

    fn note(&mut self, id: u64, result: Result<Attempt, Problem>) {
        let state = match result {
            Ok(Attempt::Lost | Attempt::InDoubt) => FrameState::Lost,
            Ok(Attempt::Applied(applied)) => match applied.outcome {
                Outcome::Rejected(rejection) => FrameState::Done(Err(Problem::from(&rejection))),
                _ => FrameState::Done(Ok(applied)),
            },
            // Sequences make it safe to send a frame again whose outcome is not known.
            Err(_) if self.producer.is_some() => FrameState::Lost,
            Err(problem) => FrameState::Done(Err(problem)),
        };
        let place = id
            .checked_sub(self.first_id)
            .and_then(|place| usize::try_from(place).ok());
        if let Some(sent) = place.and_then(|place| self.window.get_mut(place)) {
            if let FrameState::Done(Ok(_)) = &state {
                let counts = &self.log.hub.counts;
                counts.note_confirm(&sent.frame.command, sent.since);
            }
            self.recovering |= matches!(state, FrameState::Lost);
            sent.state = state;
        }
    }

    /// Pauses before lost frames are resent. Cancel safe: the next call continues the same pause.
    async fn before_again(&mut self) {
        let log = &self.log;
        let pause = self.pause.get_or_insert_with(|| {
            let log = Arc::clone(log);
            Box::pin(async move {
                // The frames are resent even if the pause ends with an error.
                let _ = log.before_again(Instant::now() + ATTEMPT_MAX).await;
            })
        });
        pause.await;
        self.pause = None;
    }

    /// Resends, in order, the lost frames and those that were refused for the resulting gap. No attempt may be in flight.
    fn send_lost_again(&mut self) {
        self.recovering = false;
        let mut gap = false;
        for place in 0..self.window.len() {
            let sent = &mut self.window[place];
            let lost = matches!(sent.state, FrameState::Lost);
            let refused =
                matches!(&sent.state, FrameState::Done(result) if refused_for_gap(result));
            if lost || (gap && refused) {
                gap = true;
                sent.state = FrameState::Waiting;
                let frame = Arc::clone(&sent.frame);
                self.attempt(self.first_id + place as u64, &frame);
            }
        }
    }

    /// Removes the oldest frame and returns its outcome, if that is final.
    fn confirm(&mut self) -> Option<Result<AppliedCommand, Problem>> {
        let sent = self.window.front_mut()?;
        let FrameState::Done(result) = &sent.state else {
            return None;
        };
        let gap = refused_for_gap(result);
        // Frames can be reordered while a new leader acquires its lease. If this frame was refused for a sequence gap,
        // but all earlier frames have since been committed, the gap is closed, so resend the frame once.
        if gap && !sent.closed_gap && self.next_sequence == Some(sent.first_sequence) {
            sent.closed_gap = true;
            sent.state = FrameState::Lost;
            self.recovering = true;
            return None;
        }
        let sent = self.window.pop_front()?;
        let FrameState::Done(result) = sent.state else {
            return None;
        };
        self.first_id += 1;
        let end = sent.first_sequence + u64::from(sent.count);
        self.next_sequence = (!gap).then_some(end);
        Some(result)
    }
}

fn refused_for_gap(result: &Result<AppliedCommand, Problem>) -> bool {
    let Ok(Outcome::Published { refused, .. }) = result.as_ref().map(|applied| &applied.outcome)
    else {
        return false;
    };
    refused
        .iter()
        .any(|item| matches!(item.rejection, Rejection::OutOfSequence { .. }))
}
