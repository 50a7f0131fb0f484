//! What a protocol implements, and what its clients may ask.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::Context;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures::future::BoxFuture;
use ticketrail_core::limits::REASON_BYTES_MAX;
use ticketrail_filters::Dialect;
use ticketrail_gateway::Gateway;
use ticketrail_proto::v1;

use crate::destination::Destination;
use crate::link::{Connect, Link};
use crate::message::{Content, Message};
use crate::port::Port;
use crate::refusal::Refusal;

/// The frames of one connection. It never touches the socket. Frames are decoded ahead of their answers.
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

    /// A settlement that gets no answer, and does not wait for earlier requests.
    fn take_settlement(&mut self) -> Option<Settle> {
        None
    }

    /// Answers the oldest request that has no answer yet.
    fn answer(&mut self, refusal: Option<&Refusal>, out: &mut BytesMut);

    /// Writes a delivery, if the protocol has [the messages of JMS](Wire::has_jms_messages).
    fn deliver(&mut self, _subscription: &[u8], _: Delivery, _: &mut BytesMut) {}

    /// Writes a delivery of any other protocol.
    fn deliver_stored(&mut self, _subscription: &[u8], _: StoredDelivery, _: &mut BytesMut) {}

    /// Ends a pull, a drain or a browse without a message.
    fn deliver_nothing(&mut self, subscription: &[u8], of: &Destination, out: &mut BytesMut);

    /// Tells a client that [watches](Action::WatchTemporary) whether a temporary destination `exists`.
    fn announce(&mut self, _: &Destination, _exists: bool, _: &mut BytesMut) {}

    /// What the client has agreed to; `None` before that.
    fn heartbeats(&self) -> Option<Heartbeats>;

    /// Writes a heartbeat.
    fn heartbeat(&mut self, out: &mut BytesMut);

    /// Says why the node closes the connection.
    fn goodbye(&mut self, why: &Refusal, out: &mut BytesMut);

    /// What it keeps between two calls.
    fn load(&self) -> Load {
        Load::default()
    }

    /// Does the work that it has not passed on as requests, before each write. Without `has_room`, it prepares no deliveries.
    fn poll(&mut self, _has_room: bool, _: &mut BytesMut, _: &mut Context<'_>) {}

    /// Lets it go on after [`Load::awaits_route`]: this shard has the namespace.
    fn stay_here(&mut self) {}

    /// Begins to end that work, since the connection ends.
    fn finish(&mut self) {}
}

/// What a codec keeps between two calls.
#[derive(Clone, Copy, Debug, Default)]
pub struct Load {
    /// The bytes of messages whose last frame has not arrived.
    pub arriving_bytes: usize,
    /// The bytes of requests that it serves by itself.
    pub working_bytes: usize,
    /// The bytes that wait for the client's flow control.
    pub unsent_bytes: usize,
    /// Whether work of its own is not committed yet.
    pub is_busy: bool,
    /// Whether it has accepted a login by itself.
    pub is_logged_in: bool,
    /// Whether it holds back the answer to such a login, or a link, since another shard may have to serve the connection.
    pub awaits_route: bool,
    /// Whether it has answered a request by itself, which another shard would run again.
    pub has_served: bool,
}

/// A delivery as the broker makes it.
pub type StoredDelivery = (DeliveryId, v1::Delivery);

/// A protocol of ActiveMQ.
#[derive(Clone, Copy, Debug)]
pub struct Wire {
    /// Its name in metrics and in the list of clients.
    pub name: &'static str,
    /// The URL scheme with which its clients use TLS.
    pub tls_scheme: &'static str,
    /// Makes the codec of a connection.
    pub codec: fn(Sizes, &Port) -> Box<dyn Codec>,
    /// Whether its messages are those of JMS. Otherwise it converts them from and to their stored form by itself.
    pub has_jms_messages: bool,
    /// How long a connection stays open at least, if the node ends it after its greeting.
    pub connection_time_min: Duration,
    /// Encodes the reason for a client that is turned away before it has said anything.
    pub turn_away: fn(&str) -> Vec<u8>,
    /// Its work beside the connections.
    pub upkeep: Option<Upkeep>,
}

/// Work that goes on while a port is served.
pub type Upkeep = fn(&Arc<Gateway>) -> BoxFuture<'static, Infallible>;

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
    /// Checks a login, before the client has said all that `Connect` needs.
    Authenticate(Box<Connect>),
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
    /// Sets the credit of a subscription that counts it.
    SetCredit(Bytes, Credit),
    /// Returns those of a subscription's deliveries that it still holds, as failed.
    Return(Bytes, Vec<DeliveryId>),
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
    /// Does work of the protocol's own. A failure that nobody awaits ends the connection.
    Run(Work),
    /// Says that the client has had nothing to send for a while.
    KeepAlive,
    /// Only takes its turn for an answer.
    Nothing,
    /// The same, for a request that the codec has refused.
    Refuse(Refusal),
}

/// Work with the connection's login.
pub struct Work(pub Box<dyn FnOnce(Arc<Link>) -> Working + Send>);

type Working = BoxFuture<'static, Result<(), Refusal>>;

impl std::fmt::Debug for Work {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Work")
    }
}

/// Credit that each delivery uses up, and that no ack refills.
#[derive(Clone, Copy, Debug, Default)]
pub struct Credit {
    /// How many deliveries the subscription may have made since it began.
    pub total: u64,
    /// Whether the rest lapses once the messages that are ready now have been delivered.
    pub drains: bool,
}

/// A message to send.
#[derive(Debug)]
pub struct SendMessage {
    /// The message and where it goes, or why the codec cannot read it.
    pub content: Result<(Destination, Content), Refusal>,
    /// Its transaction.
    pub transaction: Option<Bytes>,
    /// How the ids of its session's subscriptions begin. Only needed in a transaction that the client may restore.
    pub session: Bytes,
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
    /// Whether it gets deliveries for its [`Credit`], in place of a prefetch.
    pub counts_credit: bool,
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
    /// These.
    Each(Vec<DeliveryId>),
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
    /// They return to their queue, as failed.
    Fail,
    /// They return, and their delivery does not count.
    Release,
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

    /// The settlement, and its reason.
    pub(crate) fn kind(&self) -> (v1::SettleKind, &str) {
        match self {
            Self::Ack | Self::Seen => (v1::SettleKind::Ack, ""),
            Self::Reject(cause) => (v1::SettleKind::Reject, cause),
            Self::Fail => (v1::SettleKind::Nack, ""),
            Self::Release => (v1::SettleKind::Release, ""),
        }
    }
}

impl Action {
    /// The names under which metrics count requests, behind that of the protocol.
    pub(crate) const METHODS: &str =
        "connect send subscribe unsubscribe ack pull create delete commit rollback other";

    pub(crate) fn method(&self) -> &'static str {
        match self {
            Self::Connect(_) | Self::Authenticate(_) => "connect",
            Self::Send(_) => "send",
            Self::Subscribe(_) => "subscribe",
            Self::Unsubscribe(..) | Self::DeleteSubscription(_) => "unsubscribe",
            Self::Settle(_) => "ack",
            Self::Pull(..) | Self::SetCredit(..) => "pull",
            Self::Create(_) => "create",
            Self::Delete(_) => "delete",
            Self::Commit(_) => "commit",
            Self::Rollback(_) => "rollback",
            _ => "other",
        }
    }

    /// Whether a client with `failover:` sends this only after it has restored its consumers and open transactions.
    pub(crate) fn follows_restore(&self) -> bool {
        match self {
            Self::Send(send) => send.transaction.is_none(),
            Self::Settle(_) | Self::Pull(..) | Self::SetPrefetch(..) => true,
            Self::Commit(_) | Self::Rollback(_) | Self::KeepAlive => true,
            _ => false,
        }
    }
}
