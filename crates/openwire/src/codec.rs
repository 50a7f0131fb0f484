//! Frames, the greeting, and answers. A frame is its length, the type of its command, and that command's fields.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::{BufMut as _, Bytes, BytesMut};
use ticketrail_destinations::{
    Action, BodyKind, Codec, Delivery, DeliveryId, Destination, DestinationKind, Frame, Heartbeats,
    Message, Refusal, RefusalKind, Request, Sizes, Wire, property,
};
use ticketrail_proto::v1::header_value::Value;

use crate::fields::{BROKER_ID, Fields, PutFields as _, Result, malformed};
use crate::ids::{CONSUMER_ID, PRODUCER_ID, put_destination};
use crate::{commands, message, properties};

/// OpenWire, for [`ticketrail_destinations::ActiveMq`].
pub const OPENWIRE: Wire = Wire {
    name: "openwire",
    tls_scheme: "ssl",
    codec: |sizes, _| Box::new(OpenWire::new(sizes)),
    has_jms_messages: true,
    // Java's `failover:` misses an end that comes while it restores its state, and its open request then waits for ever. It also connects
    // again at once, however often it is refused.
    connection_time_min: Duration::from_millis(500),
    // A client with `failover:` tries the next node if there is no greeting.
    upkeep: None,
    turn_away: |_| Vec::new(),
};

const BROKER_INFO: u8 = 2;
const CONNECTION_INFO: u8 = 3;
const SESSION_INFO: u8 = 4;
const CONSUMER_INFO: u8 = 5;
const PRODUCER_INFO: u8 = 6;
const TRANSACTION_INFO: u8 = 7;
const DESTINATION_INFO: u8 = 8;
const REMOVE_SUBSCRIPTION_INFO: u8 = 9;
const KEEP_ALIVE_INFO: u8 = 10;
const SHUTDOWN_INFO: u8 = 11;
const REMOVE_INFO: u8 = 12;
const FLUSH_COMMAND: u8 = 15;
const CONNECTION_ERROR: u8 = 16;
const CONSUMER_CONTROL: u8 = 17;
const CONNECTION_CONTROL: u8 = 18;
const PRODUCER_ACK: u8 = 19;
const MESSAGE_PULL: u8 = 20;
const MESSAGE_DISPATCH: u8 = 21;
const MESSAGE_ACK: u8 = 22;
const RESPONSE: u8 = 30;
const EXCEPTION_RESPONSE: u8 = 31;

/// The type of the greeting, and its first field.
const MAGIC: &[u8] = b"\x01ActiveMQ";
/// They differ only in commands between brokers. Version 10 came with ActiveMQ 5.9.
const VERSIONS: std::ops::RangeInclusive<i32> = 10..=12;
/// ActiveMQ's default. A client may ask for less, or for no limit.
const INACTIVITY_MS_MAX: i64 = 30_000;

pub(crate) struct OpenWire {
    sizes: Sizes,
    /// `None` before the greeting.
    heartbeats: Option<Heartbeats>,
    program: String,
    has_failover: bool,
    /// Whether any producer waits for its messages to be acknowledged. The others ignore such acks.
    has_windows: bool,
    /// The id of the consumer that is told of temporary destinations.
    advisories: Bytes,
    unanswered: VecDeque<Answer>,
}

/// How a request is answered.
enum Answer {
    /// With a response to this command, if that needs one. `Stale` may count as a success.
    Response {
        command: Option<i32>,
        is_stale_ok: bool,
    },
    /// A commit will report a failure.
    Later(Option<i32>),
    /// With room in this producer's window.
    Window(Bytes, usize),
    KeepAlive,
}

impl OpenWire {
    pub(crate) fn new(sizes: Sizes) -> Self {
        Self {
            sizes,
            heartbeats: None,
            program: String::new(),
            has_failover: false,
            has_windows: false,
            advisories: Bytes::new(),
            unanswered: VecDeque::new(),
        }
    }

    fn greet(&mut self, mut fields: Fields, out: &mut BytesMut) -> Result<()> {
        fields.take(MAGIC.len())?;
        let version = fields.int()?.min(*VERSIONS.end());
        let given = fields.nullable(Fields::long_bytes)?.unwrap_or_default();
        let mut given = Message {
            properties: properties::read(given)?,
            ..Message::default()
        };
        let inactivity = given.take_number("MaxInactivityDuration")?.unwrap_or(0);
        let inactivity = Duration::from_millis(inactivity.clamp(0, INACTIVITY_MS_MAX) as u64);
        // Java's client writes three times in that time.
        self.heartbeats = Some(Heartbeats {
            write_every: inactivity / 2,
            silence_max: inactivity,
        });
        let names = ["ProviderName", "ProviderVersion"].map(|name| given.take_text(name));
        self.program = names
            .join("/")
            .trim_matches('/')
            .chars()
            .take(100)
            .collect();
        let number = |name, number| property(name, Value::Integer(number));
        let ours = [
            // What is left out is off: the tight encoding, the cache and stack traces.
            property("TcpNoDelayEnabled", Value::Boolean(true)),
            number("MaxInactivityDuration", INACTIVITY_MS_MAX),
            number("MaxInactivityDurationInitalDelay", 10_000),
            number("MaxFrameSize", self.sizes.frame_bytes_max as i64 - 4),
            property("ProviderName", Value::Text("Ticketrail".to_owned())),
            property(
                "ProviderVersion",
                Value::Text(env!("CARGO_PKG_VERSION").to_owned()),
            ),
        ];
        out.put_sized(|out| {
            out.put_slice(MAGIC);
            out.put_i32(version);
            out.put_u8(1);
            out.put_sized(|out| properties::write(&ours, out));
        });
        if !VERSIONS.contains(&version) {
            let what = format!("version {version} of OpenWire");
            return Err(Refusal::unsupported(
                &what,
                "use a client of ActiveMQ 5.9 or later, or STOMP",
            ));
        }
        command(BROKER_INFO, out, |out| {
            out.put_object(BROKER_ID);
            out.put_text("ID:ticketrail");
            out.put_nulls(2);
            out.put_text("ticketrail");
            out.put_nulls(5 + 8 + 2);
        });
        Ok(())
    }

    fn action(&mut self, kind: u8, fields: &mut Fields) -> Result<Action> {
        Ok(match kind {
            CONNECTION_INFO => {
                let connect = commands::connection_info(fields, &self.program)?;
                self.has_failover = connect.has_failover;
                Action::Connect(Box::new(connect))
            }
            CONSUMER_INFO => {
                let (action, id) = commands::consumer_info(fields)?;
                if matches!(action, Action::WatchTemporary) {
                    self.advisories = id;
                }
                action
            }
            PRODUCER_INFO => {
                let (action, has_window) = commands::producer_info(fields)?;
                self.has_windows |= has_window;
                action
            }
            TRANSACTION_INFO => commands::transaction_info(fields)?,
            DESTINATION_INFO => commands::destination_info(fields)?,
            REMOVE_SUBSCRIPTION_INFO => commands::remove_subscription_info(fields)?,
            REMOVE_INFO => commands::remove_info(fields)?,
            CONSUMER_CONTROL => commands::consumer_control(fields)?,
            MESSAGE_PULL => commands::message_pull(fields)?,
            MESSAGE_ACK => commands::message_ack(fields)?,
            SHUTDOWN_INFO => Action::Close,
            KEEP_ALIVE_INFO => Action::KeepAlive,
            SESSION_INFO | FLUSH_COMMAND | CONNECTION_CONTROL => Action::Nothing,
            // A client with `failover:` sends one in place of each request that it restores otherwise.
            RESPONSE => Action::Nothing,
            BROKER_INFO => return Err(commands::no_network()),
            _ => {
                return Err(malformed(&format!(
                    "no client sends a command of type {kind}"
                )));
            }
        })
    }
}

impl Codec for OpenWire {
    fn frame(&mut self, input: &[u8]) -> Result<Frame> {
        let Some((length, rest)) = input.split_first_chunk() else {
            return Ok(Frame::Partial(None));
        };
        if self.heartbeats.is_none() && !rest.iter().zip(MAGIC).all(|(one, other)| one == other) {
            return Err(Refusal::other(
                "this port speaks OpenWire; STOMP and AMQP have their own",
            ));
        }
        let whole = 4 + u32::from_be_bytes(*length) as usize;
        Ok(if whole <= input.len() {
            Frame::Whole(whole)
        } else {
            Frame::Partial(Some(whole))
        })
    }

    fn decode(
        &mut self,
        frame: Bytes,
        requests: &mut Vec<Request>,
        out: &mut BytesMut,
    ) -> Result<()> {
        let mut fields = Fields(frame.slice(4..));
        if self.heartbeats.is_none() {
            return self.greet(fields, out);
        }
        let (kind, id, is_awaited) = (fields.byte()?, fields.int()?, fields.flag()?);
        let command = is_awaited.then_some(id);
        let (action, answer) = if (message::PLAIN..=message::BLOB).contains(&kind) {
            let mut sent = message::read(kind, &mut fields, self.sizes.body_bytes_max)?;
            sent.send.may_repeat = self.has_failover && is_awaited;
            let answer = match self.has_windows && !is_awaited {
                true => Answer::Window(sent.producer, sent.window_bytes),
                false => Answer::Response {
                    command,
                    is_stale_ok: false,
                },
            };
            (Action::Send(Box::new(sent.send)), answer)
        } else {
            let action = self.action(kind, &mut fields)?;
            let answer = match &action {
                _ if kind == KEEP_ALIVE_INFO && is_awaited => Answer::KeepAlive,
                Action::Settle(settle) if settle.transaction.is_some() => Answer::Later(command),
                _ => Answer::Response {
                    command,
                    is_stale_ok: true,
                },
            };
            (action, answer)
        };
        requests.push(Request { action, is_awaited });
        self.unanswered.push_back(answer);
        Ok(())
    }

    fn answer(&mut self, refusal: Option<&Refusal>, out: &mut BytesMut) {
        let (id, refusal) = match self
            .unanswered
            .pop_front()
            .expect("each request has an answer")
        {
            Answer::Response {
                command,
                is_stale_ok,
            } => (
                command,
                refusal.filter(|it| !is_stale_ok || it.kind != RefusalKind::Stale),
            ),
            Answer::Later(command) => (command, None),
            Answer::KeepAlive => return self.heartbeat(out),
            Answer::Window(producer, bytes) => {
                command(PRODUCER_ACK, out, |out| {
                    out.put_object(PRODUCER_ID);
                    out.put_slice(&producer);
                    out.put_u32(bytes as u32);
                });
                (None, refusal)
            }
        };
        match (id, refusal) {
            (Some(id), None) => command(RESPONSE, out, |out| out.put_i32(id)),
            (Some(id), Some(why)) => command(EXCEPTION_RESPONSE, out, |out| {
                out.put_i32(id);
                put_exception(why, out);
            }),
            (None, Some(why)) => self.goodbye(why, out),
            (None, None) => {}
        }
    }

    fn deliver(&mut self, subscription: &[u8], delivery: Delivery, out: &mut BytesMut) {
        let (to, redeliveries) = (delivery.destination.clone(), delivery.redeliveries);
        let message = |out: &mut _| message::write(delivery, |out| out.put_nulls(1), out);
        dispatch(subscription, &to, message, redeliveries, out);
    }

    fn deliver_nothing(&mut self, subscription: &[u8], of: &Destination, out: &mut BytesMut) {
        dispatch(subscription, of, |out| out.put_nulls(1), 0, out);
    }

    fn announce(&mut self, temporary: &Destination, exists: bool, out: &mut BytesMut) {
        let topic = DestinationKind::Topic.named(commands::ADVISORY);
        let advisory = Delivery {
            id: DeliveryId {
                queue: 0,
                second: 0,
                offset: 0,
            },
            destination: topic.clone(),
            original_destination: None,
            redeliveries: 0,
            is_first_of_group: false,
            needs_ack: false,
            message: Message {
                kind: BodyKind::None,
                ..Message::default()
            },
        };
        let info = |out: &mut BytesMut| {
            out.put_object(DESTINATION_INFO);
            // The command's head, and the connection.
            out.put_nulls(5 + 1);
            put_destination(Some(temporary), out);
            out.put_u8((!exists).into());
            // A timeout, and the brokers' path.
            out.put_nulls(8 + 1);
        };
        dispatch(
            &self.advisories,
            &topic,
            |out| message::write(advisory, info, out),
            0,
            out,
        );
    }

    fn heartbeats(&self) -> Option<Heartbeats> {
        self.heartbeats
    }

    fn heartbeat(&mut self, out: &mut BytesMut) {
        command(KEEP_ALIVE_INFO, out, |_| {});
    }

    /// The program's `ExceptionListener` gets this. So it is left out where `failover:` can go on unnoticed.
    fn goodbye(&mut self, why: &Refusal, out: &mut BytesMut) {
        if self.heartbeats.is_some() && !(self.has_failover && why.kind == RefusalKind::Node) {
            command(CONNECTION_ERROR, out, |out| {
                put_exception(why, out);
                out.put_nulls(1);
            });
        }
    }
}

/// Writes a command that needs no response.
fn command(kind: u8, out: &mut BytesMut, fields: impl FnOnce(&mut BytesMut)) {
    out.put_sized(|out| {
        out.put_u8(kind);
        out.put_nulls(5);
        fields(out);
    });
}

fn dispatch(
    consumer: &[u8],
    to: &Destination,
    message: impl FnOnce(&mut BytesMut),
    redeliveries: u32,
    out: &mut BytesMut,
) {
    command(MESSAGE_DISPATCH, out, |out| {
        out.put_object(CONSUMER_ID);
        out.put_slice(consumer);
        put_destination(Some(to), out);
        message(out);
        out.put_u32(redeliveries);
    });
}

/// Clients for Jakarta Messaging rename these classes themselves.
fn put_exception(why: &Refusal, out: &mut BytesMut) {
    out.put_u8(1);
    out.put_text(match why.kind {
        RefusalKind::Security => "javax.jms.JMSSecurityException",
        RefusalKind::ClientId => "javax.jms.InvalidClientIDException",
        RefusalKind::Destination => "javax.jms.InvalidDestinationException",
        RefusalKind::Selector => "javax.jms.InvalidSelectorException",
        RefusalKind::MessageFormat => "javax.jms.MessageFormatException",
        RefusalKind::Resources => "javax.jms.ResourceAllocationException",
        RefusalKind::RolledBack => "javax.jms.TransactionRolledBackException",
        RefusalKind::Stale | RefusalKind::Node | RefusalKind::Other => "javax.jms.JMSException",
    });
    out.put_text(&why.text());
}
