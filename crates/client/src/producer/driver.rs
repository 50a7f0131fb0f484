//! The background task of a producer: keeps a stream open to some node, sends queued messages, and processes their confirms.

mod warnings;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ticketrail_api::v1;
use ticketrail_api::v1::publish_stream_request::Frame as Out;
use ticketrail_api::v1::publish_stream_response::Frame as In;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::claim::Claim;
use super::retry_counts::Counters;
use super::window::{Progress, Window};
use super::{Command, OpenedProducer, Reply};
use crate::client::failed_streams::FailedStreams;
use crate::client::{Client, DECODE_BYTES_MAX};
use crate::data::convert::millis;
use crate::error::{Error, Result};
use crate::publish::Published;
use crate::transport::outage::Outage;
use crate::transport::pool::{Pick, StreamCount};
use crate::transport::retry::{Backoff, Failover};
use crate::transport::stream::{self, Inbound};

const PATH: &str = "/ticketrail.v1.PublisherService/PublishStream";
/// How many messages may be unconfirmed, whatever the server would allow.
const UNCONFIRMED_MAX: usize = 1_024;
/// The timeout for switching to a stream at the leader, when a stream to another node is already open.
const LEADER_OPEN_TIMEOUT: Duration = Duration::from_millis(500);
/// How long sent messages may go without any frame from the server before another node is asked.
const SILENCE_MAX: Duration = Duration::from_secs(5);
const TIMEOUT_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The timeout for closing the stream gracefully.
const END_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct Driver {
    client: Client,
    opened: OpenedProducer,
    /// This producer's right to assign sequence numbers; `None` if the application set the first sequence explicitly.
    claim: Option<Claim>,
    has_had_stream: bool,
    give_up_after: Duration,
    commands: mpsc::Receiver<Command>,
    failure: Arc<OnceLock<Error>>,
    setbacks: Arc<Counters>,
    window: Window<Reply>,
    /// Since when messages have been waiting without any confirm.
    stuck_since: Option<Instant>,
    closing: bool,
    outage: Outage,
    failed: FailedStreams,
}

/// One open publish stream.
struct Session {
    /// The node's index among the endpoints.
    index: usize,
    outbound: mpsc::Sender<v1::PublishStreamRequest>,
    inbound: Inbound,
    endpoint: String,
    /// The leader's `host:port`, if this stream's node is not the leader itself.
    leader_address: String,
    /// The last stored sequence when the stream was opened.
    last_sequence: u64,
    credit_messages: usize,
    credit_bytes: usize,
    /// The largest body that the node takes.
    body_max: usize,
    blocked: bool,
    not_before: Option<Instant>,
    last_frame: Instant,
    last_refusal: Option<Error>,
    _count: StreamCount,
}

/// How a session ended.
enum End {
    /// The `Producer` was closed or dropped, and every message has been confirmed or refused.
    Closed,
    /// The stream failed with this error, and the producer should reconnect.
    Broken(Error),
    /// Reconnect at once: either the node is stopping and has confirmed every message that it accepted, or the login token changed.
    Left,
    /// No message can be stored any more.
    Fatal(Error),
}

fn answer(reply: Reply, result: Result<Published>) {
    // Ignore a send error: the caller may have dropped its `Confirm`, which does not cancel the publish.
    let _ = reply.send(result);
}

impl Driver {
    pub(super) fn new(
        client: Client,
        opened: OpenedProducer,
        first_sequence: Option<u64>,
        (give_up_after, strict): (Duration, bool),
        commands: mpsc::Receiver<Command>,
        (failure, setbacks): (&Arc<OnceLock<Error>>, &Arc<Counters>),
    ) -> Self {
        let claim = opened.claims.claim();
        let first = first_sequence.unwrap_or(opened.last_sequence + 1).max(1);
        Self {
            client,
            opened,
            claim: first_sequence.is_none().then_some(claim),
            has_had_stream: false,
            give_up_after,
            commands,
            failure: failure.clone(),
            setbacks: setbacks.clone(),
            window: Window::new(first, strict),
            stuck_since: None,
            closing: false,
            outage: Outage::default(),
            failed: FailedStreams::default(),
        }
    }

    /// Spawns the driver task. Not inlined, so that it is compiled once, at this crate's optimisation level, not in every calling crate.
    #[inline(never)]
    pub(super) fn spawn(self, span: tracing::Span) -> tokio::task::JoinHandle<()> {
        tokio::spawn(tracing::Instrument::instrument(self.run(), span))
    }

    async fn run(mut self) {
        let mut backoff = Backoff::default();
        let mut failover = Failover::default();
        loop {
            // No stream is opened before there is something to send.
            if self.window.is_empty() {
                self.stuck_since = None;
                let Some(command) = self.commands.recv().await else {
                    return;
                };
                self.accept(command);
            }
            let error = match self.session(&mut backoff).await {
                End::Closed => return,
                End::Fatal(error) => return self.fail(error),
                End::Broken(error) => error,
                End::Left => {
                    failover.reset();
                    continue;
                }
            };
            let cause = self.failed.cause(&error);
            let may_recover = error.is_retryable() || error.is_connection();
            if self.is_stuck_for_too_long() || !may_recover {
                return self.fail(cause);
            }
            self.setbacks.note(&error);
            let shared = &self.client.shared;
            let pause = match failover.ask_next(&error, shared.pool.len()) {
                true => Duration::ZERO,
                false => backoff.next_within(&shared.stream_budget, error.retry_after()),
            };
            let pause = pause.min(self.give_up_after);
            self.note_outage(&cause, pause);
            tokio::time::sleep(pause).await;
        }
    }

    fn accept(&mut self, command: Command) {
        self.stuck_since.get_or_insert_with(Instant::now);
        self.window.push(command.item, command.reply);
    }

    fn is_stuck_for_too_long(&self) -> bool {
        self.stuck_since.is_some() && self.time_left().is_zero()
    }

    /// Whether to delay giving up because a retry to a full queue is in flight. Only its answer shows whether the message was stored.
    fn awaits_last_answer(&self, session: &Session) -> bool {
        let is_repeated = session.last_refusal.as_ref();
        let is_repeated = is_repeated.is_some_and(Error::waits_for_room);
        let waited = self.stuck_since.map(|since| since.elapsed());
        let limit = self.give_up_after.saturating_add(SILENCE_MAX);
        is_repeated && self.window.is_waiting() && waited.is_some_and(|waited| waited < limit)
    }

    fn fail(mut self, error: Error) {
        self.note_end(&error);
        let _ = self.failure.set(error.clone());
        self.commands.close();
        self.window.fail(&error, answer);
        while let Ok(command) = self.commands.try_recv() {
            answer(command.reply, Err(error.clone()));
        }
    }

    async fn session(&mut self, backoff: &mut Backoff) -> End {
        let pick = self.client.shared.pool.pick(Instant::now());
        let mut index = pick.index;
        let limit = self.failed.open_timeout(&self.client).min(self.time_left());
        let opened = tokio::time::timeout(limit, self.open(pick.clone())).await;
        let opened = opened.unwrap_or_else(|_| Err(Error::timed_out(&pick.endpoint, limit)));
        let end = match opened {
            Ok(session) => {
                let mut session = self.towards_leader(session).await;
                index = session.index;
                self.failed = FailedStreams::default();
                tracing::debug!(endpoint = session.endpoint, "publish stream opened");
                if !std::mem::replace(&mut self.has_had_stream, true) && self.claim.is_some() {
                    self.window.continue_after(session.last_sequence);
                }
                self.window.restart(session.body_max);
                self.drive(&mut session, backoff).await
            }
            Err(error) => End::Broken(error),
        };
        let pool = &self.client.shared.pool;
        match &end {
            End::Broken(error) | End::Fatal(error) if pool.has_new_login(&pick, error).await => {
                return End::Left;
            }
            End::Broken(error) if error.is_about_access() => {}
            // A broken stream counts as a fault of its node, whatever the error says.
            End::Broken(error) if error.names_others() => pool.note(index, error, Instant::now()),
            End::Broken(_) => pool.failed(index, Instant::now()),
            End::Left | End::Closed | End::Fatal(_) => {}
        }
        if let End::Broken(error) = &end {
            self.failed.note(index, error);
        }
        end
    }

    /// Reopens the stream at the leader, which saves each message a hop. Returns the given session if that fails.
    async fn towards_leader(&self, session: Session) -> Session {
        let pool = &self.client.shared.pool;
        let leader = pool.leader(&session.leader_address, Instant::now());
        // Keep this stream if the leader's address is the endpoint already in use: a tunnel or load balancer may route it to any node.
        let Some(leader) = leader.filter(|leader| leader.index != session.index) else {
            return session;
        };
        let (index, endpoint) = (leader.index, leader.endpoint.clone());
        let limit = LEADER_OPEN_TIMEOUT.min(self.time_left());
        let opened = tokio::time::timeout(limit, self.open(leader)).await;
        let refused = match opened {
            Ok(Ok(at_leader)) => return at_leader,
            Ok(Err(error)) => Some(error),
            Err(_) => None,
        };
        let now = Instant::now();
        pool.opened_too_slowly(index, now);
        if let Some(error) = &refused {
            pool.note(index, error, now);
        }
        tracing::debug!(endpoint, error = ?refused, "the leader opens no stream; staying here");
        session
    }

    /// The time left for a confirm before the producer gives up.
    fn time_left(&self) -> Duration {
        let waited = self
            .stuck_since
            .map_or(Duration::ZERO, |since| since.elapsed());
        self.give_up_after.saturating_sub(waited)
    }

    async fn open(&self, pick: Pick) -> Result<Session> {
        let open = v1::PublishOpen {
            namespace: self.client.namespace.clone(),
            producer_id: self.opened.id.clone(),
            epoch: self.opened.epoch,
        };
        let first = v1::PublishStreamRequest {
            frame: Some(Out::Open(open)),
        };
        let (index, endpoint) = (pick.index, pick.endpoint.clone());
        let failed = |status| Error::from_status(&status, &endpoint);
        let opening = stream::open(&pick, PATH, first, DECODE_BYTES_MAX);
        let (outbound, mut inbound) = opening.await.map_err(failed)?;
        while let Some(response) = stream::next::<v1::PublishStreamResponse>(&mut inbound)
            .await
            .map_err(failed)?
        {
            if let Some(In::Opened(opened)) = response.frame {
                let pool = &self.client.shared.pool;
                pool.succeeded(index);
                return Ok(Session {
                    _count: pool.count_stream(index),
                    index,
                    outbound,
                    inbound,
                    endpoint,
                    leader_address: opened.leader_address,
                    last_sequence: opened.last_sequence,
                    credit_messages: opened.credit_messages as usize,
                    credit_bytes: usize::try_from(opened.credit_bytes).unwrap_or(usize::MAX),
                    body_max: match opened.body_bytes_max {
                        0 => usize::MAX,
                        max => usize::try_from(max).unwrap_or(usize::MAX),
                    },
                    blocked: false,
                    not_before: None,
                    last_frame: Instant::now(),
                    last_refusal: None,
                });
            }
        }
        Err(Error::stream_ended(&endpoint))
    }

    async fn drive(&mut self, session: &mut Session, backoff: &mut Backoff) -> End {
        let outbound = session.outbound.clone();
        loop {
            if let Some(error) = self.window.too_large() {
                return End::Fatal(error);
            }
            if self.window.is_empty() && self.closing {
                drop(outbound);
                return self.end(session).await;
            }
            if !self.window.is_empty()
                && let Err(error) = self.opened.claims.before_publish(self.claim.as_ref())
            {
                return End::Fatal(error);
            }
            if self.is_stuck_for_too_long() && !self.awaits_last_answer(session) {
                let timed_out = || Error::timed_out(&session.endpoint, self.give_up_after);
                return End::Fatal(session.last_refusal.take().unwrap_or_else(timed_out));
            }
            let now = Instant::now();
            let count = session.sendable(&self.window, now);
            let window_is_open = self.window.len() < UNCONFIRMED_MAX;
            let wake = session.wake(now);
            tokio::select! {
                biased;
                frame = stream::next(&mut session.inbound) => match frame {
                    Ok(Some(response)) => {
                        if let Some(end) = self.handle(session, response, backoff) {
                            return end;
                        }
                    }
                    Ok(None) => return End::Broken(Error::stream_ended(&session.endpoint)),
                    Err(status) => return self.broken_by(Error::from_status(&status, &session.endpoint)),
                },
                command = self.commands.recv(), if window_is_open && !self.closing => {
                    self.take_commands(command);
                }
                permit = outbound.reserve(), if count > 0 => {
                    if let Ok(permit) = permit {
                        if !self.window.is_waiting() {
                            // Restart the silence timer: until now the node had nothing to answer, for example during a pause.
                            session.last_frame = Instant::now();
                        }
                        let batch = self.window.take_frame(count);
                        tracing::trace!(first_sequence = batch.first_sequence, messages = count, "sent");
                        permit.send(v1::PublishStreamRequest { frame: Some(Out::Batch(batch)) });
                    }
                }
                () = tokio::time::sleep(wake) => {
                    if self.window.is_waiting() && session.last_frame.elapsed() >= SILENCE_MAX {
                        return End::Broken(Error::timed_out(&session.endpoint, SILENCE_MAX));
                    }
                }
            }
        }
    }

    /// Handles a stream error. After a login or permission error, the unconfirmed messages are known not to be stored,
    /// because a node confirms everything that it accepted before it sends such an error.
    fn broken_by(&mut self, error: Error) -> End {
        if error.is_about_access() {
            self.window.not_taken();
        }
        End::Broken(error)
    }

    /// Accepts the command `first` and those queued behind it, so that they can be batched into full frames.
    fn take_commands(&mut self, first: Option<Command>) {
        let Some(first) = first else {
            self.closing = true;
            return;
        };
        self.accept(first);
        while self.window.len() < UNCONFIRMED_MAX {
            match self.commands.try_recv() {
                Ok(command) => self.accept(command),
                Err(_) => return,
            }
        }
    }

    fn handle(
        &mut self,
        session: &mut Session,
        response: v1::PublishStreamResponse,
        backoff: &mut Backoff,
    ) -> Option<End> {
        session.last_frame = Instant::now();
        match response.frame {
            Some(In::Confirm(confirm)) => {
                tracing::trace!(through_sequence = confirm.through_sequence, "confirmed");
                let before = self.window.len();
                self.note_answer();
                let progress = self.window.confirm(confirm, answer);
                if self.window.len() < before {
                    backoff.reset();
                    session.last_refusal = None;
                    self.stuck_since = (!self.window.is_empty()).then(Instant::now);
                }
                match progress {
                    Progress::Going => {}
                    Progress::Later(error) => {
                        self.setbacks.note(&error);
                        let pause = backoff.next(error.retry_after());
                        let reason = error.reason();
                        tracing::debug!(reason, pause_ms = millis(pause), "refused for now");
                        session.not_before = Some(Instant::now() + pause);
                        session.last_refusal = Some(error);
                    }
                    Progress::Fatal(error) => return Some(End::Fatal(error)),
                }
            }
            Some(In::Flow(flow)) => {
                if flow.blocked && !session.blocked {
                    self.setbacks.told_to_pause();
                    tracing::debug!(reason = flow.reason, "told to pause");
                }
                session.blocked = flow.blocked;
                if flow.blocked {
                    // Save the reason for the pause as an error, to return if the producer gives up while paused.
                    let message = match flow.message.is_empty() {
                        true => "the node accepts no messages at the moment".to_owned(),
                        false => flow.message,
                    };
                    let code = tonic::Code::ResourceExhausted;
                    session.last_refusal = Some(Error::new(code, &flow.reason, message));
                }
                session.credit_messages = flow.credit_messages as usize;
                session.credit_bytes = usize::try_from(flow.credit_bytes).unwrap_or(usize::MAX);
            }
            Some(In::GoAway(go_away)) => {
                tracing::debug!(
                    endpoint = session.endpoint,
                    "the node is stopping; switching to another one"
                );
                let addresses = go_away.addresses.iter().map(String::as_str);
                let pool = &self.client.shared.pool;
                pool.leaves(session.index, addresses, Instant::now());
                self.window.not_taken();
                return Some(End::Left);
            }
            Some(In::Opened(_)) | None => {}
        }
        None
    }

    /// Closes our side of the stream and waits for the server to close its side. Called once every message is confirmed or refused.
    async fn end(&mut self, session: &mut Session) -> End {
        let (closed, _) = mpsc::channel(1);
        session.outbound = closed;
        let rest = async { while let Ok(Some(_)) = session.inbound.message().await {} };
        let _ = tokio::time::timeout(END_TIMEOUT, rest).await;
        End::Closed
    }
}

impl Session {
    fn sendable(&self, window: &Window<Reply>, now: Instant) -> usize {
        let waits = self.not_before.is_some_and(|until| until > now);
        if self.blocked || waits {
            return 0;
        }
        window.sendable(self.credit_messages, self.credit_bytes)
    }

    /// How long the driver may sleep if no frame or command arrives.
    fn wake(&self, now: Instant) -> Duration {
        let pause = self
            .not_before
            .and_then(|until| until.checked_duration_since(now));
        let pause = pause.filter(|pause| !pause.is_zero());
        pause
            .unwrap_or(TIMEOUT_CHECK_INTERVAL)
            .min(TIMEOUT_CHECK_INTERVAL)
    }
}

#[cfg(test)]
mod tests;
