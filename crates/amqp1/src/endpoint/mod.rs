//! The node's side of a connection (parts 2 and 5 of the standard). It only answers: a client begins every session and link.
//!
//! This file has the connection, `sessions` the frames and their windows, and `links` the rest.

mod events;
mod links;
mod sessions;

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::{BufMut as _, Bytes, BytesMut};
use ticketrail_destinations::Frame;

pub use self::events::*;
use self::links::Link;
use self::sessions::{Run, Session, put_frame};
use crate::error::Error;
use crate::limits::{AMQP1_SESSIONS_MAX, FRAME_BYTES, FRAME_BYTES_MIN};
use crate::wire::{Map, Reader, Value, code};

pub(crate) const SASL_HEADER: &[u8] = b"AMQP\x03\x01\x00\x00";
pub(crate) const AMQP_HEADER: &[u8] = b"AMQP\x00\x01\x00\x00";
const SASL_FRAME: u8 = 1;
/// `MSSBCBS` is Service Bus's name for a login that follows on a link. Proton would choose `EXTERNAL` over its password, so a client
/// certificate goes with `ANONYMOUS`, as on ActiveMQ.
const MECHANISMS: [&str; 3] = ["PLAIN", "ANONYMOUS", "MSSBCBS"];
const SOLE_CONNECTION: &str = "sole-connection-for-container";

/// The sessions and links of one connection.
pub struct Endpoint {
    phase: Phase,
    /// The largest frame that the client takes.
    frame_bytes: usize,
    message_bytes_max: usize,
    idle_time_max: Duration,
    sessions: BTreeMap<u16, Session>,
    links: BTreeMap<LinkId, Link>,
    last_link: LinkId,
    /// Neighbouring deliveries that end alike. They get one disposition.
    run: Option<Run>,
    arriving_bytes: usize,
    unsent_bytes: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    FirstHeader,
    Sasl,
    /// Nothing is read until the login is answered.
    Authenticating,
    SecondHeader,
    BeforeOpen,
    /// Nor until the open is.
    Opening,
    Open,
    /// The client has closed the connection.
    Closing,
    Closed,
}

/// What a frame has brought.
pub(crate) enum Arrival {
    /// A login by SASL, which waits for [`Endpoint::authenticated`]. It is `None` if the client has left it for later.
    Login(Option<(String, String)>),
    /// It waits for [`Endpoint::open`].
    Open(Open),
    Link(LinkId, Event),
    /// It waits for [`Endpoint::close`].
    Close,
}

pub(crate) struct Open {
    pub(crate) container: String,
    /// Whether no other connection may have its container.
    pub(crate) is_sole: bool,
    pub(crate) program: String,
}

impl Endpoint {
    pub(crate) fn new(message_bytes_max: usize) -> Self {
        Self {
            phase: Phase::FirstHeader,
            frame_bytes: FRAME_BYTES_MIN,
            message_bytes_max,
            idle_time_max: Duration::ZERO,
            sessions: BTreeMap::new(),
            links: BTreeMap::new(),
            last_link: 0,
            run: None,
            arriving_bytes: 0,
            unsent_bytes: 0,
        }
    }

    /// All that a client gets for which the node has no room. SASL succeeds unchecked, since only a close can carry the reason,
    /// and clients report any other outcome as a wrong login.
    pub(crate) fn turn_away(why: &str) -> Vec<u8> {
        let (mut endpoint, mut out) = (Self::new(0), BytesMut::new());
        offer_mechanisms(&mut out);
        endpoint.authenticated(None, &mut out);
        out.put_slice(AMQP_HEADER);
        endpoint.phase = Phase::BeforeOpen;
        endpoint.close(Some(&Error::new("amqp:connection:forced", why)), &mut out);
        out.into()
    }

    pub(crate) fn extent(&self, input: &[u8]) -> Frame {
        let size = match self.phase {
            Phase::Authenticating | Phase::Opening | Phase::Closing | Phase::Closed => None,
            Phase::FirstHeader | Phase::SecondHeader => Some(AMQP_HEADER.len()),
            _ => input
                .first_chunk()
                .map(|size| u32::from_be_bytes(*size) as usize),
        };
        match size {
            Some(size) if size <= input.len() => Frame::Whole(size),
            size => Frame::Partial(size),
        }
    }

    /// Reads a whole frame. An error ends the connection.
    pub(crate) fn read(
        &mut self,
        frame: Bytes,
        arrivals: &mut Vec<Arrival>,
        out: &mut BytesMut,
    ) -> Result<(), Error> {
        if let Phase::FirstHeader | Phase::SecondHeader = self.phase {
            return self.read_header(&frame, out);
        }
        let start = frame.get(4).map(|words| 4 * usize::from(*words));
        let start = start.filter(|start| (8..=frame.len()).contains(start));
        let start = start.ok_or_else(|| framing("a frame has no valid header"))?;
        let (channel, mut reader) = (
            u16::from_be_bytes([frame[6], frame[7]]),
            Reader::new(frame.slice(start..)),
        );
        if reader.bytes.is_empty() {
            return Ok(());
        }
        let performative = reader.descriptor().map_err(Error::malformed)?;
        let fields = reader.value().map_err(Error::malformed)?;
        match (self.phase, performative) {
            (Phase::Sasl, code::SASL_INIT) => {
                self.phase = Phase::Authenticating;
                arrivals.push(Arrival::Login(login(&fields)?));
            }
            (Phase::BeforeOpen, code::OPEN) => {
                arrivals.push(Arrival::Open(self.read_open(&fields)))
            }
            (Phase::Open, code::CLOSE) => {
                self.phase = Phase::Closing;
                arrivals.push(Arrival::Close);
            }
            (Phase::Open, _) => self.read_of_session(
                (channel, performative),
                &fields,
                reader.bytes,
                arrivals,
                out,
            )?,
            _ => return Err(framing("the connection is not open yet")),
        }
        Ok(())
    }

    /// Answers the login. Only a `temporary` failure invites another try.
    pub(crate) fn authenticated(&mut self, failure: Option<&Error>, out: &mut BytesMut) {
        let outcome = match failure.map(|it| &*it.condition) {
            None => 0,
            Some("amqp:connection:forced" | "amqp:resource-limit-exceeded") => 4,
            Some(_) => 1,
        };
        put_frame(
            (SASL_FRAME, 0),
            code::SASL_OUTCOME,
            &[Value::Ubyte(outcome), Value::Null],
            out,
        );
        self.phase = if failure.is_none() {
            Phase::SecondHeader
        } else {
            Phase::Closed
        };
    }

    pub(crate) fn open(&mut self, out: &mut BytesMut) {
        self.write_open(false, out);
        self.phase = Phase::Open;
    }

    /// Ends the connection, in the way that its phase allows.
    pub(crate) fn close(&mut self, error: Option<&Error>, out: &mut BytesMut) {
        self.flush(out);
        match self.phase {
            Phase::Sasl | Phase::Authenticating => self.authenticated(error, out),
            Phase::BeforeOpen | Phase::Opening => self.write_open(true, out),
            _ => {}
        }
        if (Phase::BeforeOpen..Phase::Closed).contains(&self.phase) {
            put_frame((0, 0), code::CLOSE, &[error.into()], out);
        }
        self.phase = Phase::Closed;
        (self.sessions, self.links) = Default::default();
        (self.arriving_bytes, self.unsent_bytes) = (0, 0);
    }

    /// How long the client lets the node be silent; zero for ever. `None` before the connection is open.
    pub(crate) fn idle_time_max(&self) -> Option<Duration> {
        match self.phase {
            Phase::Open | Phase::Closing => Some(self.idle_time_max),
            _ => None,
        }
    }

    /// The bytes of unfinished messages from the client, and those that wait for the windows of its sessions.
    pub(crate) fn bytes(&self) -> (usize, usize) {
        (self.arriving_bytes, self.unsent_bytes)
    }

    fn read_header(&mut self, header: &[u8], out: &mut BytesMut) -> Result<(), Error> {
        if header == SASL_HEADER && self.phase == Phase::FirstHeader {
            offer_mechanisms(out);
            self.phase = Phase::Sasl;
            return Ok(());
        }
        out.put_slice(AMQP_HEADER);
        if header != AMQP_HEADER {
            return Err(framing("the header of AMQP 1.0 must follow the login"));
        }
        self.phase = Phase::BeforeOpen;
        Ok(())
    }

    fn read_open(&mut self, fields: &Value) -> Open {
        self.phase = Phase::Opening;
        let wanted = fields.at(2).uint().map_or(usize::MAX, |it| it as usize);
        self.frame_bytes = wanted.clamp(FRAME_BYTES_MIN, FRAME_BYTES);
        self.idle_time_max = Duration::from_millis(fields.at(4).uint().unwrap_or(0).into());
        let word = |key| {
            fields
                .at(9)
                .get(key)
                .text()
                .unwrap_or_default()
                .replace(' ', "-")
        };
        let product = format!("{}/{}", word("product"), word("version"));
        Open {
            container: fields.at(0).text().unwrap_or_default().to_owned(),
            is_sole: (fields.at(8).elements().iter()).any(|it| it.text() == Some(SOLE_CONNECTION)),
            program: format!("{} AMQP/1.0", product.trim_matches('/')),
        }
    }

    /// It asks for no heartbeats: clients without a thread for them send none while they work on a message.
    fn write_open(&self, fails: bool, out: &mut BytesMut) {
        let mut properties = Map::default();
        properties.set(Value::symbol("product"), "Ticketrail".into());
        properties.set(Value::symbol("version"), env!("CARGO_PKG_VERSION").into());
        if fails {
            properties.set(
                Value::symbol("amqp:connection-establishment-failed"),
                Value::Bool(true),
            );
        }
        let mut fields = [const { Value::Null }; 10];
        fields[0] = "ticketrail".into();
        fields[2] = Value::Uint(FRAME_BYTES as u32);
        fields[3] = Value::Ushort(AMQP1_SESSIONS_MAX - 1);
        fields[7] = symbols(["ANONYMOUS-RELAY", "DELAYED_DELIVERY", SOLE_CONNECTION]);
        fields[9] = properties.into();
        put_frame((0, 0), code::OPEN, &fields, out);
    }
}

fn offer_mechanisms(out: &mut BytesMut) {
    out.put_slice(SASL_HEADER);
    put_frame(
        (SASL_FRAME, 0),
        code::SASL_MECHANISMS,
        &[symbols(MECHANISMS)],
        out,
    );
}

/// The user and the password. A certificate needs neither.
fn login(init: &Value) -> Result<Option<(String, String)>, Error> {
    let response = init
        .at(1)
        .binary()
        .map(|it| str::from_utf8(it).unwrap_or_default());
    let parts = Vec::from_iter(response.unwrap_or_default().splitn(3, '\0'));
    match (init.at(0).text().unwrap_or_default(), &parts[..]) {
        ("PLAIN", &[_, user, password]) => Ok(Some((user.to_owned(), password.to_owned()))),
        ("ANONYMOUS" | "MSSBCBS", _) => Ok(None),
        _ => Err(Error::new(
            "amqp:unauthorized-access",
            "the login cannot be read",
        )),
    }
}

fn framing(why: &str) -> Error {
    Error::new("amqp:connection:framing-error", why)
}
