//! The login, and which dialect serves a link.
//!
//! A client that names a user is logged in before its connection opens. One that does not may still send a token to another dialect, so it
//! is logged in as `anonymous` only when it attaches a link of ActiveMQ's.

use std::collections::BTreeSet;
use std::task::Context;
use std::time::Duration;

use bytes::{BufMut as _, Bytes, BytesMut};
use ticketrail_destinations::{
    Action, Codec, Connect, Destination, Frame, Heartbeats, Load, Refusal, Request, Seen, Sizes,
    StoredDelivery, Wire,
};

use crate::activemq::{ActiveMq, Answer, link_of};
use crate::endpoint::{AMQP_HEADER, Arrival, Attach, Endpoint, Event, LinkId, Open, SASL_HEADER};
use crate::error::Error;

/// AMQP 1.0 with ActiveMQ's dialect alone, for [`ticketrail_destinations::ActiveMq`].
pub const AMQP1: Wire = Wire {
    name: "amqp1",
    tls_scheme: "amqps",
    codec: |sizes, _| codec(sizes, None),
    has_jms_messages: false,
    connection_time_min: Duration::ZERO,
    upkeep: None,
    turn_away: Endpoint::turn_away,
};

/// Serves the links that it claims, and calls the broker by itself.
pub trait Dialect: Send {
    /// The login of the connection, for links that have none of their own.
    fn logged_in(&mut self, login: &Connect);

    /// Whether it serves this link.
    fn claims(&mut self, attach: &Attach) -> bool;

    /// Takes what has happened on one of its links.
    fn take(&mut self, link: LinkId, event: Event, endpoint: &mut Endpoint, out: &mut BytesMut);

    /// As [`Codec::poll`].
    ///
    /// # Errors
    /// The connection must end.
    fn poll(
        &mut self,
        has_room: bool,
        endpoint: &mut Endpoint,
        out: &mut BytesMut,
        cx: &mut Context<'_>,
    ) -> Result<(), Error>;

    /// As [`Codec::load`], without the bytes of the endpoint.
    fn load(&self) -> Load;

    /// As [`Codec::stay_here`].
    fn stay_here(&mut self);

    /// As [`Codec::finish`].
    fn finish(&mut self);
}

/// Whether the first eight bytes of a connection ask for AMQP 1.0.
#[must_use]
pub fn is_amqp1(header: &[u8]) -> bool {
    [AMQP_HEADER, SASL_HEADER].contains(&header)
}

/// The codec of a connection.
#[must_use]
pub fn codec(sizes: Sizes, other: Option<Box<dyn Dialect>>) -> Box<dyn Codec> {
    Box::new(Amqp1 {
        endpoint: Endpoint::new(sizes.frame_bytes_max),
        activemq: ActiveMq::default(),
        other,
        claimed: BTreeSet::new(),
        login: Some(Connect::default()),
        has_user: false,
        failure: None,
        arrivals: Vec::new(),
    })
}

struct Amqp1 {
    endpoint: Endpoint,
    activemq: ActiveMq,
    other: Option<Box<dyn Dialect>>,
    /// The links of the other dialect.
    claimed: BTreeSet<LinkId>,
    /// `None` once it has been asked for.
    login: Option<Connect>,
    has_user: bool,
    /// The client's mistake that ends the connection.
    failure: Option<Error>,
    arrivals: Vec<Arrival>,
}

impl Amqp1 {
    fn take(&mut self, arrival: Arrival, out: &mut BytesMut) {
        match arrival {
            Arrival::Login(None) => self.endpoint.authenticated(None, out),
            Arrival::Login(Some(given)) => {
                let login = self.login.get_or_insert_default();
                ((login.user, login.password), self.has_user) = (given, true);
                let action = Action::Authenticate(Box::new(login.clone()));
                self.activemq.ask(action, false, Answer::Authenticated);
            }
            Arrival::Open(open) => self.open(open, out),
            Arrival::Link(id, event) => self.pass_on(id, event, out),
            Arrival::Close => {
                self.finish();
                self.activemq
                    .ask(Action::Disconnect(Seen::All), true, Answer::Nothing);
                self.activemq.ask(Action::Close, false, Answer::Closed);
            }
        }
    }

    fn open(&mut self, open: Open, out: &mut BytesMut) {
        let login = self.login.get_or_insert_default();
        login.shares_client_id = !open.is_sole || Connect::is_made_up(&open.container);
        login.client_id = open.container;
        (login.program, login.connection_id) =
            (open.program, format!("ID:{:032x}", rand::random::<u128>()));
        self.other.iter_mut().for_each(|it| it.logged_in(login));
        match self.has_user || open.is_sole {
            true => self.connect(Answer::Opened),
            false => self.endpoint.open(out),
        }
    }

    fn connect(&mut self, answer: Answer) {
        if let Some(login) = self.login.take() {
            self.activemq
                .ask(Action::Connect(Box::new(login)), false, answer);
        }
    }

    fn pass_on(&mut self, id: LinkId, event: Event, out: &mut BytesMut) {
        if let Some(other) = &mut self.other {
            let is_claimed = match &event {
                Event::Attach(attach) => other.claims(attach) && self.claimed.insert(id),
                Event::Detach(_) => self.claimed.remove(&id),
                _ => self.claimed.contains(&id),
            };
            if is_claimed {
                return other.take(id, event, &mut self.endpoint, out);
            }
        }
        self.connect(Answer::Connected);
        self.activemq.take(id, event, &self.endpoint);
    }
}

impl Codec for Amqp1 {
    fn frame(&mut self, input: &[u8]) -> Result<Frame, Refusal> {
        if let Some(error) = &self.failure {
            return Err(Refusal::other(&error.description));
        }
        Ok(self.endpoint.extent(input))
    }

    fn decode(
        &mut self,
        frame: Bytes,
        requests: &mut Vec<Request>,
        out: &mut BytesMut,
    ) -> Result<(), Refusal> {
        let mut arrivals = std::mem::take(&mut self.arrivals);
        if let Err(error) = self.endpoint.read(frame, &mut arrivals, out) {
            return Err(Refusal::other(&self.failure.insert(error).description));
        }
        arrivals.drain(..).for_each(|it| self.take(it, out));
        self.arrivals = arrivals;
        requests.append(&mut self.activemq.requests);
        Ok(())
    }

    fn answer(&mut self, refusal: Option<&Refusal>, out: &mut BytesMut) {
        self.activemq.answer(refusal, &mut self.endpoint, out);
    }

    fn deliver_stored(
        &mut self,
        subscription: &[u8],
        delivery: StoredDelivery,
        out: &mut BytesMut,
    ) {
        ActiveMq::deliver(subscription, delivery, &mut self.endpoint, out);
    }

    fn deliver_nothing(&mut self, subscription: &[u8], _: &Destination, out: &mut BytesMut) {
        self.endpoint.drained(link_of(subscription), out);
    }

    fn heartbeats(&self) -> Option<Heartbeats> {
        Some(Heartbeats {
            write_every: self.endpoint.idle_time_max()?,
            silence_max: Duration::ZERO,
        })
    }

    fn heartbeat(&mut self, out: &mut BytesMut) {
        out.put_slice(&[0, 0, 0, 8, 2, 0, 0, 0]);
    }

    fn goodbye(&mut self, why: &Refusal, out: &mut BytesMut) {
        let error = self.failure.take().unwrap_or_else(|| why.into());
        self.endpoint.close(Some(&error), out);
    }

    fn load(&self) -> Load {
        let (arriving_bytes, unsent_bytes) = self.endpoint.bytes();
        Load {
            arriving_bytes,
            unsent_bytes,
            ..self.other.as_ref().map(|it| it.load()).unwrap_or_default()
        }
    }

    fn poll(&mut self, has_room: bool, out: &mut BytesMut, cx: &mut Context<'_>) {
        if let Some(other) = &mut self.other
            && let Err(error) = other.poll(has_room, &mut self.endpoint, out, cx)
        {
            self.failure = Some(error);
            cx.waker().wake_by_ref();
        }
        self.endpoint.flush(out);
    }

    fn stay_here(&mut self) {
        self.other.iter_mut().for_each(|it| it.stay_here());
    }

    fn finish(&mut self) {
        self.other.iter_mut().for_each(|it| it.finish());
    }
}
