//! A receiver of one session, which is an ordering key that a consumer owns.
//!
//! The state machine gives a key to one owner at a time, until that ends. So this node's own timer can decide when the lock expires.

use std::collections::{HashSet, VecDeque};
use std::convert::Infallible;
use std::future::pending;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};
use std::time::Duration;

use ticketrail_amqp1::Message;
use ticketrail_broker::{
    Buffered, CallKind, Consumer, ConsumerEnd, ConsumerEvent, ConsumerOptions, Holding, Picker,
    Step, Writer,
};
use ticketrail_core::limits::LEASE_MS_MAX;
use ticketrail_core::{Offset, Right};
use ticketrail_destinations::{now_ms, patiently};
use ticketrail_gateway::sessions::ConnectionHost;
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::receipt::ShortReceipt;
use ticketrail_proto::settings::duration;
use ticketrail_proto::v1;
use tokio::time::{Instant, Sleep, sleep};

use super::Call;
use super::receiver::{Batch, receive};
use crate::delivery::{ACTIVE, Reader, session_of};
use crate::entity::Access;
use crate::error::{INVALID, NOT_ALLOWED, Result, SESSION_LOST, SESSION_TAKEN, TIMEOUT};
use crate::settling::{Verdict, settle, token_of};

/// How many free sessions a receiver chooses from, at most, after others were faster.
const CHOICE_MAX: u64 = 256;

pub(crate) struct Session {
    pub(crate) id: String,
    reader: Reader,
    consumer: Consumer,
    lock: Pin<Box<Sleep>>,
    /// The messages that the client has and has not settled.
    pub(crate) held: HashSet<u128>,
    /// Those that the client's credit does not take yet.
    fetched: VecDeque<(ShortReceipt, Message)>,
    fetching: Call<std::result::Result<bool, Problem>>,
    drains: bool,
    /// Whether the last fetch has brought no delivery yet.
    expects: bool,
    converting: Call<Vec<(ShortReceipt, Message)>>,
    _slot: Option<Holding>,
}

impl Session {
    /// Locks a session. Without a `name`, it waits for the oldest free one that has a message.
    pub(crate) async fn accept(
        access: Access,
        name: Option<String>,
        wait: Duration,
    ) -> Result<Self> {
        let admitted = access.admit("subscribe", CallKind::Consume).await?;
        let (broker, path) = (admitted.broker, access.path.clone());
        let entity = access.entity(&broker, Right::Consume).await?;
        if entity.requires_session == Some(false) {
            return Err(NOT_ALLOWED.because(format!(
                "the entity `{path}` has no sessions; receive without one"
            )));
        }
        let (reader, until, mut choice) = (
            Reader {
                access,
                broker,
                entity,
            },
            Instant::now() + wait,
            1,
        );
        loop {
            let id = match &name {
                Some(name) if name.is_empty() => {
                    return Err(INVALID.because("a session id must not be empty"));
                }
                Some(name) => name.clone(),
                None => next_free(&reader, rand::random_range(0..choice), until).await?,
            };
            match own(&reader, &id).await {
                Ok(consumer) => return Ok(Self::new(id, reader, consumer, admitted.slot)),
                Err(problem) if problem.reason() != Reason::QueueInUse => {
                    return Err(problem.into());
                }
                Err(_) if name.is_some() => {
                    return Err(SESSION_TAKEN
                        .because(format!("the session {id:?} is locked by another receiver")));
                }
                Err(_) => choice = CHOICE_MAX.min(4 * choice),
            }
        }
    }

    fn new(id: String, reader: Reader, consumer: Consumer, _slot: Option<Holding>) -> Self {
        Self {
            id,
            lock: Box::pin(sleep(reader.entity.lock)),
            reader,
            consumer,
            held: HashSet::new(),
            fetched: VecDeque::new(),
            fetching: Call::default(),
            drains: false,
            expects: false,
            converting: Call::default(),
            _slot,
        }
    }

    /// Returns when the lock now ends, in milliseconds since 1970.
    pub(crate) fn renew(&mut self) -> i64 {
        let lock = self.reader.entity.lock;
        self.lock.as_mut().reset(Instant::now() + lock);
        now_ms() + lock.as_millis() as i64
    }

    pub(crate) fn writer(&self) -> Writer {
        self.consumer.writer()
    }

    pub(crate) fn poll(
        &mut self,
        (credit, drains): (u32, bool),
        has_room: bool,
        deletes: bool,
        cx: &mut Context<'_>,
    ) -> Option<Result<Batch>> {
        // With receive-and-delete, the SDKs wait for longer than a lock lasts, and do not renew it.
        if deletes && credit > 0 && self.lock.is_elapsed() {
            self.renew();
        }
        if self.lock.as_mut().poll(cx).is_ready() {
            return Some(Err(
                SESSION_LOST.because("the lock of the session has expired; renew it in time")
            ));
        }
        loop {
            self.fetched
                .extend(self.converting.poll(cx).into_iter().flatten());
            if has_room && credit > 0 && !self.fetched.is_empty() {
                let messages = Vec::from_iter(
                    self.fetched
                        .drain(..self.fetched.len().min(credit as usize)),
                );
                self.held.extend(messages.iter().map(|(token, _)| token.0));
                return Some(Ok(Batch {
                    messages,
                    ..Batch::default()
                }));
            }
            let takes = has_room && self.converting.is_idle() && self.fetched.is_empty();
            match self.poll_consumer(takes, cx) {
                Ok(true) => continue,
                Ok(false) => {}
                Err(problem) => {
                    return Some(Err(SESSION_LOST
                        .because(format!("the session was lost: {}", problem.message()))));
                }
            }
            if !self.fetching.is_idle() && (credit == 0 || drains && !self.drains) {
                (self.fetching, self.expects) = (Call::default(), false);
            }
            if takes && credit > 0 && !self.expects && self.fetching.is_idle() {
                let (mut picker, until) =
                    (Picker::new(&self.consumer, None), drains.then(Instant::now));
                (self.fetching, self.drains) = (
                    Call::of(async move { picker.fetch(credit as usize, until).await }),
                    drains,
                );
                self.expects = true;
            }
            // The deliveries of a fetch may come before its answer, or after it.
            match self.fetching.poll(cx) {
                Some(Ok(true)) => {}
                Some(Err(problem)) => return Some(Err(problem.into())),
                Some(Ok(false)) => {
                    self.expects = false;
                    return Some(Ok(Batch {
                        ends_drain: true,
                        ..Batch::default()
                    }));
                }
                None => return None,
            }
        }
    }

    /// Returns whether anything has happened.
    fn poll_consumer(
        &mut self,
        takes: bool,
        cx: &mut Context<'_>,
    ) -> std::result::Result<bool, Problem> {
        let (buffered, never) = (
            if takes {
                Buffered::Nothing
            } else {
                Buffered::Some
            },
            pending::<Infallible>,
        );
        let Poll::Ready(Step::Event(event)) =
            pin!(self.consumer.step(buffered, never(), never())).poll(cx)
        else {
            return Ok(false);
        };
        match event {
            ConsumerEvent::Deliveries(batch) => {
                let (reader, deliveries) = (self.reader.clone(), batch.decode()?);
                self.converting = Call::of(async move { reader.locked(deliveries, ACTIVE).await });
                self.expects = false;
            }
            ConsumerEvent::LeasesLost { .. } => self.expects = false,
            ConsumerEvent::Ended(
                ConsumerEnd::Cancelled(problem) | ConsumerEnd::Failed(problem),
            ) => return Err(problem),
            ConsumerEvent::Ended(ConsumerEnd::Closed) | ConsumerEvent::Drained { .. } => {
                return Err(self.reader.access.port.gateway.shutting_down());
            }
            _ => {}
        }
        Ok(true)
    }

    /// Frees the session. The deliveries that the client has not settled count only if it `has_failed`, as on Service Bus.
    pub(crate) async fn close(mut self, has_failed: bool) {
        self.fetching = Call::default();
        if has_failed && !self.held.is_empty() {
            let tokens = Vec::from_iter(self.held.iter().copied().map(ShortReceipt));
            drop(settle(&self.reader.access, &Verdict::Abandon, &tokens).await);
        }
        self.consumer.drain(true);
        while !matches!(
            self.consumer.next().await,
            ConsumerEvent::Drained { .. } | ConsumerEvent::Ended(_)
        ) {}
    }
}

/// A message without a session id, which a topic or another protocol has stored, becomes a dead letter, as on Service Bus.
async fn next_free(
    Reader {
        access,
        broker,
        entity,
    }: &Reader,
    skipped: u64,
    until: Instant,
) -> Result<String> {
    loop {
        let found = broker
            .next_deliverable(access.name()?, skipped, until)
            .await?;
        let none = || {
            TIMEOUT.because(format!(
                "no session of `{}` has become available in time",
                access.path
            ))
        };
        let found = found.ok_or_else(none)?;
        if let Some(id) = session_of(found.message.as_ref()) {
            return Ok(id.to_owned());
        }
        if entity.requires_session.is_none() {
            let text = format!(
                "the next message of `{}` has no session id; receive it without a session",
                access.path
            );
            return Err(NOT_ALLOWED.because(text));
        }
        let received = receive(
            access,
            broker,
            1,
            Duration::ZERO,
            vec![Offset(found.offset)],
        )
        .await?;
        let tokens = Vec::from_iter(received.deliveries.iter().map(token_of));
        settle(
            access,
            &Verdict::DeadLetter("Session id is null.".to_owned(), String::new()),
            &tokens,
        )
        .await?;
        if Instant::now() >= until {
            return Err(none());
        }
    }
}

async fn own(
    Reader { access, broker, .. }: &Reader,
    id: &str,
) -> std::result::Result<Consumer, Problem> {
    let open = v1::ConsumeOpen {
        namespace: access.namespace().to_owned(),
        queue: access.path.to_string(),
        lease_duration: Some(duration(LEASE_MS_MAX)),
        ..Default::default()
    };
    let attach = |_| {
        let (client, host) = (
            access.port.connection.client_info(),
            ConnectionHost::of_consumer(&access.port.gateway),
        );
        broker.consumer_with(open.clone(), ConsumerOptions::owning(id), client, host)
    };
    Ok(patiently(attach).await?.consumer)
}
