//! What a protocol implements, and what its clients may ask.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use ticketrail_core::limits::REASON_BYTES_MAX;
use ticketrail_filters::Dialect;

use crate::destination::Destination;
use crate::message::Message;
use crate::refusal::Refusal;

/// The frames of one connection. It uses no IO. Frames are decoded ahead of their answers.
pub trait Codec: Send {
    /// Finds the end of the frame that `input` begins with. Until that is whole, each call gets the same bytes and more.
    ///
    /// # Errors
    /// The bytes are no frame. The connection ends.
    fn frame(&mut self, input: &[u8]) -> Result<Frame, Refusal>;

    /// Adds the requests of a whole frame. It may write a greeting, once.
    ///
    /// # Errors
    /// The frame is malformed. The connection ends.
    fn decode(
        &mut self,
        frame: Bytes,
        requests: &mut Vec<Request>,
        out: &mut BytesMut,
    ) -> Result<(), Refusal>;

    /// Answers the oldest request that has no answer yet.
    fn answer(&mut self, refusal: Option<&Refusal>, out: &mut BytesMut);

    /// Writes a delivery.
    fn deliver(&mut self, subscription: &[u8], delivery: Delivery, out: &mut BytesMut);

    /// Ends a pull or a browse without a message.
    fn deliver_nothing(&mut self, subscription: &[u8], of: &Destination, out: &mut BytesMut);

    /// Tells a client that [watches](Action::WatchTemporary) whether a temporary destination `exists`.
    fn announce(&mut self, _: &Destination, _exists: bool, _: &mut BytesMut) {}

    /// What the client has agreed to; `None` before that.
    fn heartbeats(&self) -> Option<Heartbeats>;

    /// Writes a heartbeat.
    fn heartbeat(&mut self, out: &mut BytesMut);

    /// Says why the node closes the connection.
    fn goodbye(&mut self, why: &Refusal, out: &mut BytesMut);
}

/// A protocol of ActiveMQ.
#[derive(Clone, Copy, Debug)]
pub struct Wire {
    /// Its name in metrics and in the list of clients.
    pub name: &'static str,
    /// The URL scheme with which its clients use TLS.
    pub tls_scheme: &'static str,
    /// Makes the codec of a connection.
    pub codec: fn(Sizes) -> Box<dyn Codec>,
    /// Encodes the reason for a client that is turned away before it has said anything.
    pub turn_away: fn(&str) -> Vec<u8>,
}

/// The node's limits.
#[derive(Clone, Copy, Debug)]
pub struct Sizes {
    /// The largest frame. The connection enforces it.
    pub frame_bytes_max: usize,
    /// The largest body.
    pub body_bytes_max: usize,
}

/// How much of a frame has arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Frame {
    /// All of its bytes, which are so many.
    Whole(usize),
    /// A part of its bytes, whose number may be known.
    Partial(Option<usize>),
}

/// The signs of life of a connection. A zero turns that direction off.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Heartbeats {
    /// How often the node must write something.
    pub write_every: Duration,
    /// How long the client may be silent.
    pub silence_max: Duration,
}

/// What a client asks.
#[derive(Debug)]
pub struct Request {
    /// What to do.
    pub action: Action,
    /// Whether the client waits for the answer, which then follows the commit of all its earlier requests.
    pub is_awaited: bool,
}

/// What a request does. The ids of subscriptions and transactions are the protocol's own bytes.
#[derive(Debug)]
pub enum Action {
    /// Logs in.
    Connect(Box<Connect>),
    /// Ends all that the client has open. It may log in again.
    Disconnect(Seen),
    /// Closes the connection.
    Close,
    /// Sends a message.
    Send(Box<SendMessage>),
    /// Says that the client will send to a destination.
    Produce(Destination),
    /// Opens a consumer or a browser.
    Subscribe(Box<Subscribe>),
    /// Closes the subscription with this id.
    Unsubscribe(Bytes, Seen),
    /// Closes the subscriptions whose ids begin so.
    UnsubscribeAll(Bytes, Seen),
    /// Deletes a durable subscription of the client.
    DeleteSubscription(String),
    /// Settles deliveries.
    Settle(Settle),
    /// Asks for one message of a subscription without prefetch, and waits so long; `None` is for ever.
    Pull(Bytes, Option<Duration>),
    /// Changes a subscription's prefetch.
    SetPrefetch(Bytes, u32),
    /// Creates a destination.
    Create(Destination),
    /// Deletes a destination.
    Delete(Destination),
    /// Asks to be told of temporary destinations.
    WatchTemporary,
    /// Begins a transaction.
    Begin(Bytes),
    /// Commits it.
    Commit(Bytes),
    /// Drops its messages. Its deliveries stay with the client, unsettled.
    Rollback(Bytes),
    /// Only takes its turn for an answer.
    Nothing,
    /// The same, for a request that the codec has refused.
    Refuse(Refusal),
}

/// A login. Its `Debug` leaves the secret out.
#[derive(Default)]
pub struct Connect {
    /// The user's name; may be empty.
    pub user: String,
    /// The password, or a token.
    pub password: String,
    /// The id that only one connection may have; empty for none.
    pub client_id: String,
    /// An id that stays the same when a client with `failover:` connects again.
    pub connection_id: String,
    /// Whether the client has `failover:`, so that its program does not notice the end of a connection.
    pub has_failover: bool,
    /// Whether it is connecting again. It then repeats its requests, and reads none of their answers.
    pub is_restored: bool,
    /// The client's program, in the form of a user agent.
    pub program: String,
}

impl std::fmt::Debug for Connect {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Connect({})", self.connection_id)
    }
}

/// A message to send.
#[derive(Debug)]
pub struct SendMessage {
    /// The message and where it goes, or why the codec cannot read it.
    pub content: Result<(Destination, Message), Refusal>,
    /// Its transaction.
    pub transaction: Option<Bytes>,
    /// Whether the client sends it again, with the same id, if the connection ends before the answer.
    pub may_repeat: bool,
}

/// A consumer or a browser.
#[derive(Debug)]
pub struct Subscribe {
    /// Its id on this connection.
    pub id: Bytes,
    /// What it reads.
    pub destination: Destination,
    /// Which messages it takes; empty for all.
    pub selector: String,
    /// Whose selector that is.
    pub dialect: Dialect,
    /// How many deliveries the program may not have seen yet. With 0 it pulls.
    pub prefetch: u32,
    /// How its deliveries are settled.
    pub acks: Acks,
    /// The name of a durable subscription; empty for none.
    pub durable_name: String,
    /// Consumers with a higher one are served first.
    pub priority: i8,
    /// Whether it only looks at the messages.
    pub is_browser: bool,
    /// Whether it wants all messages of its queue.
    pub is_exclusive: bool,
    /// Whether it skips the messages that its own client id sends to the topic.
    pub no_local: bool,
    /// Whether it wants messages from before its start.
    pub is_retroactive: bool,
}

/// How a subscription's deliveries are settled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Acks {
    /// By being written to the socket.
    Automatic,
    /// Each by itself.
    Individual,
    /// An ack of [one](Deliveries::One) includes those before it.
    Cumulative,
}

/// Which unsettled deliveries the program has seen when its subscription closes. Only those count as delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Seen {
    /// Any may be.
    All,
    /// Those up to the one with this offset, and those that it has reported.
    UpTo(Option<u64>),
    /// None counts, because the node has ended the connection.
    Excused,
}

/// A client's decision on deliveries.
#[derive(Debug)]
pub struct Settle {
    /// Their subscription. STOMP 1.0 does not name it.
    pub subscription: Option<Bytes>,
    /// Which they are.
    pub deliveries: Deliveries,
    /// The decision.
    pub verdict: Verdict,
    /// The transaction with whose commit it takes effect.
    pub transaction: Option<Bytes>,
}

/// How a client names deliveries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Deliveries {
    /// This one.
    One(DeliveryId),
    /// The oldest with this message id. Only for subscriptions of STOMP.
    Named(String),
    /// So many, from the first or the oldest to the last.
    Range(Option<DeliveryId>, DeliveryId, u32),
}

/// What a client has decided.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Nothing yet. The program has seen them, so they no longer count against its prefetch.
    Seen,
    /// They are done.
    Ack,
    /// They become dead letters, for this cause.
    Reject(String),
}

/// A message in a queue. It is the same on every connection, since a client with `failover:` acknowledges what an earlier one delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct DeliveryId {
    /// A number that tells the queue from all others.
    pub queue: u64,
    /// The second in which the message was published. After a restore, other messages have the same offsets.
    pub second: u64,
    /// Its offset.
    pub offset: u64,
}

/// A message for a subscription.
#[derive(Debug)]
pub struct Delivery {
    /// How the client refers to it.
    pub id: DeliveryId,
    /// `JMSDestination`.
    pub destination: Destination,
    /// Where a dead letter, or the message of a virtual topic, was sent.
    pub original_destination: Option<Destination>,
    /// How many deliveries of it have failed.
    pub redeliveries: u32,
    /// Whether another consumer may have had the previous message of its group.
    pub is_first_of_group: bool,
    /// Whether the client must settle it.
    pub needs_ack: bool,
    /// The message.
    pub message: Message,
}

impl Verdict {
    /// A reject, with as much of its cause as is stored.
    #[must_use]
    pub fn reject(cause: &[u8]) -> Self {
        let stored = &cause[..cause.len().min(REASON_BYTES_MAX)];
        Self::Reject(stored.utf8_chunks().map(|it| it.valid()).collect())
    }
}

impl Action {
    /// The names under which metrics count requests, behind that of the protocol.
    pub(crate) const METHODS: &str =
        "connect send subscribe unsubscribe ack pull create delete commit rollback other";

    pub(crate) fn method(&self) -> &'static str {
        match self {
            Self::Connect(_) => "connect",
            Self::Send(_) => "send",
            Self::Subscribe(_) => "subscribe",
            Self::Unsubscribe(..) | Self::DeleteSubscription(_) => "unsubscribe",
            Self::Settle(_) => "ack",
            Self::Pull(..) => "pull",
            Self::Create(_) => "create",
            Self::Delete(_) => "delete",
            Self::Commit(_) => "commit",
            Self::Rollback(_) => "rollback",
            _ => "other",
        }
    }
}
