//! Publishing many messages, each stored once: a handle, and a task that owns the stream.

mod claim;
mod driver;
mod names;
mod retry_counts;
mod window;

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use ticketrail_api::v1::{self, ProducerExpectation};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;

use crate::client::Client;
use crate::client::call::Repeat;
use crate::data::message::Message;
use crate::error::{Error, Result};
use crate::publish::{Publication, Published};
use claim::Claims;
use driver::Driver;
use retry_counts::Counters;
pub use retry_counts::Setbacks;

/// How many messages may wait for the driver on top of the unconfirmed ones.
const QUEUED_MAX: usize = 256;
/// The default time that a producer keeps retrying without progress before it gives up.
const GIVE_UP_AFTER: Duration = Duration::from_secs(60);

/// A producer's identity: what makes a retry recognizable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenedProducer {
    pub(crate) id: Bytes,
    pub(crate) epoch: u32,
    pub(crate) last_sequence: u64,
    pub(crate) claims: Claims,
}

impl OpenedProducer {
    /// The producer's id: 16 bytes.
    pub fn id(&self) -> &Bytes {
        &self.id
    }

    /// The epoch, which starts at 1 and grows with each opening of a named producer.
    pub fn epoch(&self) -> u32 {
        self.epoch
    }

    /// The last sequence that was stored when it was opened; 0 for a new producer.
    pub fn last_sequence(&self) -> u64 {
        self.last_sequence
    }

    /// Whether the producer has never stored a message. If that is unexpected, its name may be misspelt or may have been deleted: see
    /// [`ProducerBuilder::expected`].
    pub fn is_new(&self) -> bool {
        self.last_sequence == 0
    }
}

/// Creates a [`Producer`].
#[derive(Clone)]
pub struct ProducerBuilder {
    client: Client,
    name: String,
    expected: ProducerExpectation,
    opened: Option<OpenedProducer>,
    first_sequence: Option<u64>,
    give_up_after: Duration,
    strict: bool,
}

impl Client {
    /// Publishes many messages with confirms, each stored once. See [`crate::Producer`].
    pub fn producer(&self) -> ProducerBuilder {
        ProducerBuilder {
            client: self.clone(),
            name: String::new(),
            expected: ProducerExpectation::Unspecified,
            opened: None,
            first_sequence: None,
            give_up_after: GIVE_UP_AFTER,
            strict: false,
        }
    }

    /// Publishes a batch for `producer`, numbering the messages consecutively from `first_sequence`, so that
    /// the batch is stored only once, however often it is retried.
    ///
    /// # Errors
    ///
    /// As [`publish`](Client::publish); `PRODUCER_FENCED`, `UNKNOWN_PRODUCER`, `SEQUENCE_REUSED`,
    /// `OUT_OF_SEQUENCE` (metadata `expected_sequence`).
    pub async fn publish_sequenced(
        &self,
        producer: &OpenedProducer,
        first_sequence: u64,
        batch: impl IntoIterator<Item = Publication>,
    ) -> Result<Vec<Published>> {
        let sequence = v1::ProducerSequence {
            producer_id: producer.id.clone(),
            epoch: producer.epoch,
            first_sequence,
        };
        let request = v1::PublishRequest {
            producer: Some(sequence),
            ..self.publish_request(batch)
        };
        let end = first_sequence.saturating_add(request.items.len() as u64);
        if end > producer.last_sequence + 1 {
            producer.claims.claim();
        }
        self.send_batch(Repeat::Always, request).await
    }
}

impl ProducerBuilder {
    /// Gives the producer a persistent name (1..255 bytes), so that a restarted process can resume from its last sequence. The name is kept
    /// until it is [deleted](Client::delete_producer). Opening it fences any earlier producer with the same name.
    #[must_use]
    pub fn name(mut self, name: impl Into<String>) -> Self {
        self.name = name.into();
        self
    }

    /// States whether the [`name`](Self::name) should be new or known. [`start`](Self::start) is refused if messages were stored under a
    /// name that should be new, or none under one that should be known.
    ///
    /// ```no_run
    /// use ticketrail_client::{Client, ProducerExpectation};
    ///
    /// # async fn example(client: Client, stored: u64) -> ticketrail_client::Result<()> {
    /// // This program keeps how much it has published, in a database of its own.
    /// let expected = match stored {
    ///     0 => ProducerExpectation::New,
    ///     _ => ProducerExpectation::Known,
    /// };
    /// let producer = client.producer().name("shop").expected(expected).start().await?;
    /// # Ok(())
    /// # }
    /// ```
    #[must_use]
    pub fn expected(mut self, expected: ProducerExpectation) -> Self {
        self.expected = expected;
        self
    }

    /// Uses a producer returned by [`Client::open_producer`]. It is already open, so [`expected`](Self::expected) is not checked.
    ///
    /// It may have been used before: without a [`first_sequence`](Self::first_sequence), the producer continues after the last message
    /// that is stored by then. It ends with `PRODUCER_FENCED` when a clone of `opened` is used for new messages.
    #[must_use]
    pub fn opened(mut self, opened: OpenedProducer) -> Self {
        self.opened = Some(opened);
        self
    }

    /// Sets the first message's sequence number, at least 1. The default is one more than the last stored sequence. A lower value
    /// resends messages that may already be stored: they are confirmed as duplicates, or fail with
    /// `SEQUENCE_REUSED` if their content differs.
    #[must_use]
    pub fn first_sequence(mut self, sequence: u64) -> Self {
        self.first_sequence = Some(sequence);
        self
    }

    /// How long to keep retrying without progress (no reachable node, no leader, a full queue) before the producer fails all
    /// unconfirmed messages and ends; 60 s by default. `Duration::MAX` retries forever, which suits
    /// a producer that lives as long as its service.
    ///
    /// If a retry to a full queue is in flight when the time runs out, the producer waits up to 5 s more for its answer.
    #[must_use]
    pub fn give_up_after(mut self, duration: Duration) -> Self {
        self.give_up_after = duration;
        self
    }

    /// Ends the producer at the first refused message, so that a program resuming from
    /// [`last_sequence`](OpenedProducer::last_sequence) sends that message again. Without this option, the refused message is skipped,
    /// and its sequence counts as stored.
    #[must_use]
    pub fn strict(mut self, strict: bool) -> Self {
        self.strict = strict;
        self
    }

    /// Opens the producer and starts it.
    ///
    /// # Errors
    ///
    /// Those of [`Client::open_producer_expecting`].
    pub async fn start(self) -> Result<Producer> {
        let opened = match self.opened {
            Some(opened) => opened,
            None => {
                let opening = self
                    .client
                    .open_producer_expecting(&self.name, self.expected);
                opening.await?
            }
        };
        let (commands, queue) = mpsc::channel(QUEUED_MAX);
        let failure = Arc::new(OnceLock::new());
        let behaviour = (self.give_up_after, self.strict);
        let setbacks = Arc::new(Counters::default());
        let driver = Driver::new(
            self.client,
            opened.clone(),
            self.first_sequence,
            behaviour,
            queue,
            (&failure, &setbacks),
        );
        let span = tracing::debug_span!("producer", name = self.name, epoch = opened.epoch);
        let task = driver.spawn(span);
        Ok(Producer {
            commands,
            failure,
            setbacks,
            task,
            opened,
        })
    }
}

impl fmt::Debug for ProducerBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ProducerBuilder")
            .field("name", &self.name)
            .field("strict", &self.strict)
            .finish_non_exhaustive()
    }
}

type Reply = oneshot::Sender<Result<Published>>;

pub(crate) struct Command {
    item: ticketrail_api::v1::PublishItem,
    reply: Reply,
}

/// Publishes messages in order over one stream, with many in flight at a time. Each message is stored only once.
///
/// The stream connects to the leader if the client knows its address, and otherwise to any node. It does not move when the leader
/// changes. If it breaks, the producer connects to another node and resends from the first unconfirmed message;
/// the cluster skips those that it already has. At most 1,024 messages are unconfirmed at a time:
/// beyond that, [`publish`](Producer::publish) waits.
///
/// While a message's queue is full, that message and all later ones wait. Sending resumes automatically once the queue has space.
///
/// A refused message (`UNROUTABLE`, say) fails on its own, and the others keep their order. The refusal is reported only after an empty
/// placeholder, which goes to no queue, has used up its sequence number, so that no frame still in flight can store the message.
/// A fenced producer fails all its messages, and ends.
pub struct Producer {
    commands: mpsc::Sender<Command>,
    failure: Arc<OnceLock<Error>>,
    setbacks: Arc<Counters>,
    task: JoinHandle<()>,
    opened: OpenedProducer,
}

impl Producer {
    /// The identity, with the last sequence as it was when the producer was opened.
    pub fn opened(&self) -> &OpenedProducer {
        &self.opened
    }

    /// Counts of the failures so far from which the producer recovered by resending.
    pub fn setbacks(&self) -> Setbacks {
        self.setbacks.now()
    }

    /// Sends a message to a queue, and returns a future for its confirm. This call waits only if too many
    /// messages are unconfirmed. Consecutive calls keep their order.
    /// If the call is cancelled, nothing was sent.
    ///
    /// # Errors
    ///
    /// The error that ended the producer.
    pub async fn publish(
        &self,
        queue: impl Into<String>,
        message: impl Into<Message>,
    ) -> Result<Confirm> {
        self.send(Publication::to_queue(queue, message)).await
    }

    /// As [`publish`](Producer::publish), for a message with its own destination, such as an exchange.
    ///
    /// ```no_run
    /// use ticketrail_client::{Producer, Publication};
    ///
    /// # async fn example(producer: Producer) -> ticketrail_client::Result<()> {
    /// let disk_full = Publication::to_exchange("logs", "kern.error", "disk full");
    /// let published = producer.send(disk_full).await?.await?;
    /// println!("{} queues have it", published.queues);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// The error that ended the producer.
    pub async fn send(&self, publication: Publication) -> Result<Confirm> {
        let (reply, receiver) = oneshot::channel();
        let command = Command {
            item: publication.into(),
            reply,
        };
        if self.commands.send(command).await.is_err() {
            return Err(cause_of_end(&self.failure));
        }
        Ok(Confirm {
            receiver,
            failure: self.failure.clone(),
        })
    }

    /// Waits until every message is confirmed or refused, and ends the stream.
    ///
    /// # Errors
    ///
    /// The error that ended the producer earlier. Refusals of single messages are reported by their confirms.
    pub async fn close(self) -> Result<()> {
        drop(self.commands);
        if self.task.await.is_err() {
            return Err(Error::closed("producer"));
        }
        self.failure.get().cloned().map_or(Ok(()), Err)
    }
}

impl fmt::Debug for Producer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Producer")
            .field("epoch", &self.opened.epoch)
            .field("ended", &self.task.is_finished())
            .finish_non_exhaustive()
    }
}

/// Resolves when one message is committed. Dropping it does not cancel the publish.
///
/// # Errors
///
/// This message's refusal (`UNROUTABLE`, `INVALID_FIELD`), after which the producer continues; or the error that ended the producer
/// (`PRODUCER_FENCED`, or giving up). [`Error::is_outcome_unknown`] tells whether the message may have been stored.
pub struct Confirm {
    receiver: oneshot::Receiver<Result<Published>>,
    failure: Arc<OnceLock<Error>>,
}

impl fmt::Debug for Confirm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Confirm").finish_non_exhaustive()
    }
}

impl Future for Confirm {
    type Output = Result<Published>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let answer = Pin::new(&mut self.receiver).poll(context);
        answer.map(|answer| answer.unwrap_or_else(|_| Err(cause_of_end(&self.failure))))
    }
}

fn cause_of_end(failure: &OnceLock<Error>) -> Error {
    let failure = failure.get().cloned();
    failure.unwrap_or_else(|| Error::closed("producer"))
}
