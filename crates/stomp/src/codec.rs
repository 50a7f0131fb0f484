//! What each command of a client asks, and its answer.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::{BufMut as _, Bytes, BytesMut};
use ticketrail_destinations::{
    Acks, Action, Codec, Connect, Content, Deliveries, Delivery, Destination, DestinationKind,
    Dialect, Frame as Extent, Heartbeats, Refusal, Request, Seen, SendMessage, Settle, Subscribe,
    Verdict, Wire,
};

use crate::frame::{Frame, Result, Splitter, Version, Writer};
use crate::message;
use crate::names::Names;

/// STOMP, for [`ticketrail_destinations::ActiveMq`].
pub const STOMP: Wire = Wire {
    name: "stomp",
    tls_scheme: "stomp+ssl",
    codec: |_, _| Box::new(Stomp::new()),
    has_jms_messages: true,
    connection_time_min: Duration::ZERO,
    upkeep: None,
    turn_away: |why| {
        let mut out = BytesMut::new();
        error(why, None, Version::V10, &mut out);
        out.into()
    },
};

const VERSIONS: [(&str, Version); 3] = [
    ("1.2", Version::V12),
    ("1.1", Version::V11),
    ("1.0", Version::V10),
];
/// ActiveMQ's defaults.
const QUEUE_PREFETCH: u32 = 1_000;
const DURABLE_PREFETCH: u32 = 100;
const TOPIC_PREFETCH: u32 = 32_767;
/// Begins the id that a subscription of version 1.0 has if its client gives none. No header can contain it.
const UNNAMED: char = '\0';

pub(crate) struct Stomp {
    splitter: Splitter,
    version: Version,
    /// `None` before `CONNECT`.
    heartbeats: Option<Heartbeats>,
    /// No heartbeat may precede `CONNECTED`.
    is_connected: bool,
    names: Names,
    sent: u64,
    unanswered: VecDeque<Answer>,
}

enum Answer {
    /// The session's name, and the header `heart-beat`.
    Connected(String, String),
    Receipt(Option<String>),
}

impl Stomp {
    pub(crate) fn new() -> Self {
        Self {
            splitter: Splitter::default(),
            version: Version::default(),
            heartbeats: None,
            is_connected: false,
            names: Names::new(),
            sent: 0,
            unanswered: VecDeque::new(),
        }
    }

    fn connect(&mut self, mut frame: Frame) -> Result<(Action, Answer)> {
        let accepted = frame
            .take("accept-version")
            .unwrap_or_else(|| "1.0".to_owned());
        let found = VERSIONS
            .iter()
            .find(|(name, _)| accepted.split(',').any(|it| it.trim() == *name));
        self.version = found
            .ok_or_else(|| Refusal::other("the versions of STOMP are 1.0, 1.1 and 1.2"))?
            .1;
        let asked = frame.take("heart-beat").unwrap_or_else(|| "0,0".to_owned());
        let ms = |text: &str| text.trim().parse::<u32>().ok();
        let asked = asked
            .split_once(',')
            .and_then(|(writes, reads)| ms(writes).zip(ms(reads)));
        let (writes, reads) = asked
            .ok_or_else(|| Refusal::other("`heart-beat` must be two numbers, such as `0,0`"))?;
        let [writes_every, write_every] =
            [writes, reads].map(|ms| Duration::from_millis(ms.into()));
        // Clients write only when their interval has passed, so they are always a little late.
        self.heartbeats = Some(Heartbeats {
            write_every,
            silence_max: 2 * writes_every,
        });
        let connect = Connect {
            user: frame.take("login").unwrap_or_default(),
            password: frame.take("passcode").unwrap_or_default(),
            client_id: frame.take("client-id").unwrap_or_default(),
            connection_id: self.names.connection.clone(),
            ..Connect::default()
        };
        let session = Some(&connect.client_id)
            .filter(|it| !it.is_empty())
            .unwrap_or(&connect.connection_id);
        let answer = Answer::Connected(session.clone(), format!("{reads},{writes}"));
        Ok((Action::Connect(Box::new(connect)), answer))
    }

    fn action(&mut self, mut frame: Frame) -> Result<Action> {
        let transaction = frame.take("transaction").map(Bytes::from);
        let required = |id: Option<Bytes>| {
            id.ok_or_else(|| Refusal::other("the header `transaction` is missing"))
        };
        Ok(match &*frame.command {
            "SEND" => {
                self.sent += 1;
                let id = format!("{}:-1:1:{}", self.names.connection, self.sent);
                let content = message::read(frame, id, &mut self.names);
                Action::Send(Box::new(SendMessage {
                    content: content.map(|(to, message)| (to, Content::Jms(message))),
                    transaction,
                    session: Bytes::new(),
                    may_repeat: false,
                }))
            }
            "SUBSCRIBE" => Action::Subscribe(Box::new(self.subscribe(frame)?)),
            "UNSUBSCRIBE" => match durable_name(&mut frame) {
                Some(name) => Action::DeleteSubscription(name),
                None => Action::Unsubscribe(self.subscription_id(&mut frame)?, Seen::All),
            },
            "ACK" => self.settle(frame, Verdict::Ack, transaction)?,
            "NACK" => self.settle(
                frame,
                Verdict::Reject("a STOMP client sent NACK".to_owned()),
                transaction,
            )?,
            "BEGIN" => Action::Begin(required(transaction)?),
            "COMMIT" => Action::Commit(required(transaction)?),
            "ABORT" => Action::Rollback(required(transaction)?),
            "DISCONNECT" => Action::Disconnect(Seen::All),
            _ => return Err(Refusal::other("already connected")),
        })
    }

    fn subscription_id(&self, frame: &mut Frame) -> Result<Bytes> {
        let is_unnamed =
            self.version == Version::V10 && frame.headers.iter().all(|(name, _)| name != "id");
        let destination = frame.headers.iter().find(|(name, _)| name == "destination");
        match destination.filter(|_| is_unnamed) {
            Some((_, name)) => Ok(format!("{UNNAMED}{name}").into()),
            None => frame.require("id").map(Bytes::from),
        }
    }

    fn subscribe(&mut self, mut frame: Frame) -> Result<Subscribe> {
        message::no_transformation(&mut frame)?;
        let id = self.subscription_id(&mut frame)?;
        let destination = self.names.read(&frame.require("destination")?)?;
        let durable_name = durable_name(&mut frame).unwrap_or_default();
        let usual = match destination.kind {
            DestinationKind::Queue | DestinationKind::TemporaryQueue => QUEUE_PREFETCH,
            _ if durable_name.is_empty() => TOPIC_PREFETCH,
            _ => DURABLE_PREFETCH,
        };
        Ok(Subscribe {
            id,
            destination,
            selector: frame.take("selector").unwrap_or_default(),
            dialect: Dialect::Stomp,
            // STOMP cannot pull.
            prefetch: frame
                .number("activemq.prefetchSize")?
                .unwrap_or(usual)
                .max(1),
            counts_credit: false,
            acks: match frame.take("ack").as_deref() {
                None | Some("auto") => Acks::Automatic,
                Some("client") => Acks::Cumulative,
                Some("client-individual") => Acks::Individual,
                Some(_) => {
                    return Err(Refusal::other(
                        "`ack` must be `auto`, `client` or `client-individual`",
                    ));
                }
            },
            durable_name,
            priority: frame.number("activemq.priority")?.unwrap_or(0),
            is_browser: frame.flag("browser"),
            is_exclusive: frame.flag("activemq.exclusive"),
            no_local: frame.flag("activemq.noLocal"),
            is_retroactive: frame.flag("activemq.retroactive"),
        })
    }

    fn settle(
        &self,
        mut frame: Frame,
        verdict: Verdict,
        transaction: Option<Bytes>,
    ) -> Result<Action> {
        let (subscription, deliveries) = match self.named(&mut frame) {
            // Like an unknown message, this fails the transaction.
            Err(_) if transaction.is_some() => (None, Deliveries::Named(String::new())),
            named => named?,
        };
        let subscription = subscription.map(Bytes::from);
        Ok(Action::Settle(Settle {
            subscription,
            deliveries,
            verdict,
            transaction,
        }))
    }

    /// The subscription and the delivery that an `ACK` or `NACK` names.
    fn named(&self, frame: &mut Frame) -> Result<(Option<String>, Deliveries)> {
        if self.version != Version::V12 {
            let subscription = frame.take("subscription").filter(|it| !it.is_empty());
            return Ok((
                subscription,
                Deliveries::Named(frame.require("message-id")?),
            ));
        }
        let given = frame.require("id")?;
        let wrong = || Refusal::other("the header `id` must be the header `ack` of a message");
        let (id, subscription) = message::read_ack_id(&given).ok_or_else(wrong)?;
        Ok((Some(subscription.to_owned()), Deliveries::One(id)))
    }

    fn begin_message<'a>(
        &self,
        subscription: &[u8],
        out: &'a mut BytesMut,
    ) -> (Writer<'a>, String) {
        let id = String::from_utf8_lossy(subscription).into_owned();
        let mut frame = Writer::begin("MESSAGE", self.version, out);
        if !id.starts_with(UNNAMED) {
            frame.header("subscription", &id);
        }
        (frame, id)
    }
}

/// ActiveMQ also takes the name with a typo of its first releases.
fn durable_name(frame: &mut Frame) -> Option<String> {
    let name = frame.take("activemq.subscriptionName");
    name.or_else(|| frame.take("activemq.subcriptionName"))
}

impl Codec for Stomp {
    fn frame(&mut self, input: &[u8]) -> Result<Extent> {
        self.splitter.extent(input)
    }

    fn decode(
        &mut self,
        frame: Bytes,
        requests: &mut Vec<Request>,
        _: &mut BytesMut,
    ) -> Result<()> {
        let Some(mut frame) = Frame::read(frame, self.version)? else {
            return Ok(());
        };
        let receipt = frame.take("receipt");
        let (is_awaited, (action, answer)) = match &*frame.command {
            "CONNECT" | "STOMP" if self.heartbeats.is_none() => (true, self.connect(frame)?),
            "CONNECT" | "STOMP" | "SEND" | "SUBSCRIBE" | "UNSUBSCRIBE" | "ACK" | "NACK"
            | "BEGIN" | "COMMIT" | "ABORT" | "DISCONNECT" => {
                let action = self.action(frame).unwrap_or_else(Action::Refuse);
                (receipt.is_some(), (action, Answer::Receipt(receipt)))
            }
            _ => return Err(Refusal::other("unknown command; this port speaks STOMP")),
        };
        let created = self.names.new.drain(..).map(Action::Create);
        let close = matches!(action, Action::Disconnect(_)).then_some(Action::Close);
        let unasked = |action| {
            (
                Request {
                    action,
                    is_awaited: false,
                },
                Answer::Receipt(None),
            )
        };
        let asked = (Request { action, is_awaited }, answer);
        for (request, answer) in created
            .map(unasked)
            .chain([asked])
            .chain(close.map(unasked))
        {
            requests.push(request);
            self.unanswered.push_back(answer);
        }
        Ok(())
    }

    fn answer(&mut self, refusal: Option<&Refusal>, out: &mut BytesMut) {
        match (
            self.unanswered
                .pop_front()
                .expect("each request has an answer"),
            refusal,
        ) {
            (Answer::Receipt(None), None) => {}
            (Answer::Receipt(Some(id)), None) => Writer::begin("RECEIPT", self.version, out)
                .header("receipt-id", &id)
                .end(b""),
            (Answer::Receipt(id), Some(why)) => {
                error(&why.text(), id.as_deref(), self.version, out)
            }
            (Answer::Connected(..), Some(why)) => self.goodbye(why, out),
            (Answer::Connected(session, heartbeats), None) => {
                self.is_connected = true;
                let version = VERSIONS.iter().find(|(_, it)| *it == self.version);
                // This frame has no escapes in any version.
                Writer::begin("CONNECTED", Version::V10, out)
                    .header("version", version.map_or("", |(name, _)| name))
                    .header("server", concat!("Ticketrail/", env!("CARGO_PKG_VERSION")))
                    .header("session", &session)
                    .header("heart-beat", &heartbeats)
                    .end(b"");
            }
        }
    }

    fn deliver(&mut self, subscription: &[u8], delivery: Delivery, out: &mut BytesMut) {
        let (mut frame, subscription) = self.begin_message(subscription, out);
        if delivery.needs_ack && self.version == Version::V12 {
            frame.header("ack", &message::ack_id(delivery.id, &subscription));
        }
        message::write(&delivery, &self.names, &mut frame);
    }

    fn deliver_nothing(&mut self, subscription: &[u8], of: &Destination, out: &mut BytesMut) {
        let (mut frame, _) = self.begin_message(subscription, out);
        frame
            .header("destination", &self.names.write(of))
            .header("message-id", "0");
        frame.header("browser", "end").end(b"");
    }

    fn heartbeats(&self) -> Option<Heartbeats> {
        self.heartbeats.filter(|_| self.is_connected)
    }

    fn heartbeat(&mut self, out: &mut BytesMut) {
        out.put_u8(b'\n');
    }

    fn goodbye(&mut self, why: &Refusal, out: &mut BytesMut) {
        let version = if self.is_connected {
            self.version
        } else {
            Version::V10
        };
        error(&why.text(), None, version, out);
    }
}

fn error(text: &str, receipt: Option<&str>, version: Version, out: &mut BytesMut) {
    Writer::begin("ERROR", version, out)
        .header("message", text)
        .header_if_any("receipt-id", receipt.unwrap_or_default())
        .header("content-type", "text/plain")
        .header("content-length", &text.len().to_string())
        .end(text.as_bytes());
}
