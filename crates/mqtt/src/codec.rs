//! What each packet asks for, and its answer. MQTT has no error but the end of the connection.

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::Context;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use ticketrail_destinations::{
    Acks, Action, Codec, Connect, Content, Deliveries, DeliveryId, Destination, Dialect, Frame,
    Heartbeats, Link, Load, Refusal, RefusalKind, Request, SendMessage, Settle, Sizes,
    StoredDelivery, Subscribe, Verdict, Wire, Work,
};

use crate::limits::MQTT_IN_FLIGHT_MAX;
use crate::packet::{
    self, CONNACK, Hello, PINGRESP, PUBACK, PUBCOMP, PUBREC, Packet, Publish, SUBACK, UNSUBACK,
};
use crate::publication::Publication;
use crate::session::{Session, retain};
use crate::topics::pattern_of;
use crate::wills::{self, Will};

/// MQTT, for [`ticketrail_destinations::ActiveMq`].
pub const MQTT: Wire = Wire {
    name: "mqtt",
    tls_scheme: "mqtts",
    codec: |sizes, _| Box::new(Mqtt::new(sizes)),
    has_jms_messages: false,
    connection_time_min: Duration::ZERO,
    turn_away: |_| vec![CONNACK, 2, 0, UNAVAILABLE],
    upkeep: Some(wills::publish_orphans),
};

/// The codes of `CONNACK`.
const OTHER_VERSION: u8 = 1;
const ID_REJECTED: u8 = 2;
const UNAVAILABLE: u8 = 3;
const NOT_AUTHORIZED: u8 = 5;

/// What the client gets when a request has succeeded.
enum Answer {
    Nothing,
    Connected,
    Subscribed(u16),
    /// The first byte of a packet, and its identifier.
    Numbered(u8, u16),
    Pong,
}

#[derive(Default)]
pub(crate) struct Mqtt {
    body_bytes_max: usize,
    session: Option<Arc<Session>>,
    heartbeats: Option<Heartbeats>,
    has_consumer: bool,
    /// Whether the client has its `CONNACK`.
    is_greeted: bool,
    /// Why the connection must end. Nothing is answered after it.
    failure: Option<Refusal>,
    asked: Vec<Request>,
    answers: VecDeque<Answer>,
    in_flight: HashMap<u16, DeliveryId>,
    /// The deliveries that have their `PUBACK`, or need none.
    done: Vec<DeliveryId>,
    /// The messages of QoS 2 whose `PUBREL` is missing, if the session is clean.
    unreleased: HashSet<u16>,
    /// It is here from when it is stored.
    will: Arc<Mutex<Option<Will>>>,
    will_bytes: usize,
    /// Whether the client has said goodbye, or was never accepted.
    is_will_void: bool,
    ending_will: Option<BoxFuture<'static, ()>>,
}

impl Mqtt {
    pub(crate) fn new(sizes: Sizes) -> Self {
        Self {
            body_bytes_max: sizes.body_bytes_max,
            ..Self::default()
        }
    }

    /// No request is awaited: a send then waits for room, and any other refusal of one ends the connection.
    fn ask(&mut self, action: Action, answer: Answer) {
        self.asked.push(Request {
            action,
            is_awaited: false,
        });
        self.answers.push_back(answer);
    }

    fn run<F>(
        &mut self,
        session: &Arc<Session>,
        answer: Answer,
        work: impl FnOnce(Arc<Session>, Arc<Link>) -> F + Send + 'static,
    ) where
        F: Future<Output = Result<(), Refusal>> + Send + 'static,
    {
        let session = Arc::clone(session);
        self.ask(
            Action::Run(Work(Box::new(|link| work(session, link).boxed()))),
            answer,
        );
    }

    fn connect(&mut self, hello: Hello) -> Result<(), Refusal> {
        let has_id = !hello.client_id.is_empty();
        if !has_id && !hello.is_clean {
            return Err(Refusal::new(
                RefusalKind::ClientId,
                "a persistent session needs a client id",
            ));
        }
        let will = hello
            .will
            .map(|it| Publication::check(it, self.body_bytes_max))
            .transpose()?;
        self.will_bytes = will.as_ref().map_or(0, |it| it.payload.len());
        let silence_max = Duration::from_millis(1_500 * u64::from(hello.keep_alive_s));
        self.heartbeats = Some(Heartbeats {
            silence_max,
            ..Default::default()
        });
        let session = Arc::clone(
            self.session
                .insert(Arc::new(Session::new(&hello.client_id, hello.is_clean))),
        );
        let connect = Connect {
            // With the same one, a connection takes the client id from the earlier one. Another user cannot.
            connection_id: if has_id {
                format!("mqtt {}", hello.client_id)
            } else {
                session.queue.name.clone()
            },
            // A will needs the lock of a client id.
            client_id: match has_id || will.is_none() {
                true => hello.client_id,
                false => session.queue.name.clone(),
            },
            user: hello.user,
            password: hello.password,
            program: "MQTT".to_owned(),
            ..Default::default()
        };
        self.ask(Action::Connect(Box::new(connect)), Answer::Nothing);
        let own_will = Arc::clone(&self.will);
        self.run(&session, Answer::Nothing, move |it, link| async move {
            if has_id {
                wills::publish_earlier(&link).await?;
            }
            if let Some(will) = will {
                let will = wills::store(&link, will).await?;
                *own_will.lock().unwrap_or_else(PoisonError::into_inner) = Some(will);
            }
            it.open(&link, has_id).await
        });
        if !hello.is_clean {
            self.consume(&session);
        }
        // The answer to the last of these comes before any delivery.
        *self.answers.back_mut().expect("a request was just made") = Answer::Connected;
        Ok(())
    }

    /// A clean session gets its queue with its first subscription.
    fn consume(&mut self, session: &Session) {
        if std::mem::replace(&mut self.has_consumer, true) {
            return;
        }
        if session.is_clean() {
            self.ask(Action::Create(session.queue.clone()), Answer::Nothing);
        }
        let subscribe = Subscribe {
            id: Bytes::new(),
            destination: session.queue.clone(),
            selector: String::new(),
            dialect: Dialect::Jms,
            prefetch: MQTT_IN_FLIGHT_MAX,
            counts_credit: false,
            acks: Acks::Individual,
            durable_name: String::new(),
            priority: 0,
            is_browser: false,
            // It then waits until the client's earlier connection has returned its messages, which keeps their order.
            is_exclusive: !session.is_clean(),
            no_local: false,
            is_retroactive: false,
        };
        self.ask(Action::Subscribe(Box::new(subscribe)), Answer::Nothing);
    }

    fn publish(
        &mut self,
        session: &Arc<Session>,
        id: u16,
        publish: Publish,
    ) -> Result<(), Refusal> {
        let (qos, publication) = (
            publish.qos,
            Publication::check(publish, self.body_bytes_max)?,
        );
        let answer = match qos {
            0 => Answer::Nothing,
            1 => Answer::Numbered(PUBACK, id),
            _ => Answer::Numbered(PUBREC, id),
        };
        if qos == 2 && !session.is_clean() {
            self.run(session, answer, move |it, link| async move {
                it.hold(&link, id, &publication).await
            });
        } else if qos == 2 && !self.unreleased.insert(id) {
            self.ask(Action::Nothing, answer);
        } else {
            let content = Ok((publication.topic(), Content::Stored(publication.message())));
            if publication.retains {
                self.run(session, Answer::Nothing, |_, link| async move {
                    retain(&link, &publication).await
                });
            }
            let send = SendMessage {
                content,
                transaction: None,
                session: Bytes::new(),
                may_repeat: false,
            };
            self.ask(Action::Send(Box::new(send)), answer);
        }
        Ok(())
    }

    fn subscribe(&mut self, session: &Arc<Session>, id: u16, filters: Vec<(String, u8)>) {
        self.consume(session);
        let wanted = Vec::from_iter(
            filters
                .iter()
                .map(|(filter, qos)| (pattern_of(filter), *qos)),
        );
        let patterns = Vec::from_iter(wanted.iter().filter_map(|(it, _)| it.clone().ok()));
        self.run(session, Answer::Subscribed(id), |it, link| async move {
            it.subscribe(&link, &wanted).await
        });
        self.run(session, Answer::Nothing, |it, link| async move {
            for pattern in patterns {
                it.copy_retained(&link, &pattern).await?;
            }
            Ok(())
        });
    }

    fn take(
        &mut self,
        session: &Arc<Session>,
        packet: Packet,
        out: &mut BytesMut,
    ) -> Result<(), Refusal> {
        match packet {
            Packet::Connect(_) | Packet::OtherVersion => {
                return Err(Refusal::other("already connected"));
            }
            Packet::Publish(id, publish) => self.publish(session, id, publish)?,
            Packet::Acknowledge(id) => self.done.extend(self.in_flight.remove(&id)),
            Packet::Release(id) if session.is_clean() => {
                self.unreleased.remove(&id);
                self.ask(Action::Nothing, Answer::Numbered(PUBCOMP, id));
            }
            Packet::Release(id) => self.run(
                session,
                Answer::Numbered(PUBCOMP, id),
                move |it, link| async move { it.release(&link, id).await },
            ),
            Packet::Subscribe(id, filters) => self.subscribe(session, id, filters),
            Packet::Unsubscribe(id, filters) => {
                let patterns = Vec::from_iter(filters.iter().filter_map(|it| pattern_of(it).ok()));
                self.run(
                    session,
                    Answer::Numbered(UNSUBACK, id),
                    |it, link| async move { it.unsubscribe(&link, &patterns).await },
                );
            }
            // A publish may wait for room for longer than a client waits for this.
            Packet::Ping if self.is_greeted => packet::write(PINGRESP, &[], out),
            Packet::Ping => self.ask(Action::Nothing, Answer::Pong),
            Packet::Disconnect => {
                // The client may connect again at once, so this does not wait for its earlier requests.
                self.is_will_void = true;
                self.finish();
                self.ask(Action::Close, Answer::Nothing);
            }
        }
        Ok(())
    }

    fn refuse_connection(&mut self, code: u8, out: &mut BytesMut) {
        if !std::mem::replace(&mut self.is_greeted, true) {
            self.is_will_void = true;
            packet::write(CONNACK, &[&[0, code]], out);
        }
    }
}

impl Codec for Mqtt {
    fn frame(&mut self, input: &[u8]) -> Result<Frame, Refusal> {
        self.failure
            .clone()
            .map_or_else(|| packet::frame(input), Err)
    }

    fn decode(
        &mut self,
        frame: Bytes,
        requests: &mut Vec<Request>,
        out: &mut BytesMut,
    ) -> Result<(), Refusal> {
        let taken = packet::read(frame).and_then(|packet| match (self.session.clone(), packet) {
            (Some(session), packet) => self.take(&session, packet, out),
            (None, Packet::Connect(hello)) => self.connect(*hello),
            (None, Packet::OtherVersion) => {
                self.refuse_connection(OTHER_VERSION, out);
                Err(Refusal::unsupported("this version of MQTT", "use 3.1.1"))
            }
            (None, _) => Err(Refusal::other("not connected; send `CONNECT` first")),
        });
        requests.append(&mut self.asked);
        taken
    }

    /// Acks overtake a publish that waits for room, since they may be what makes it.
    fn take_settlement(&mut self) -> Option<Settle> {
        let deliveries =
            Deliveries::Each(Some(std::mem::take(&mut self.done)).filter(|it| !it.is_empty())?);
        Some(Settle {
            subscription: Some(Bytes::new()),
            deliveries,
            verdict: Verdict::Ack,
            transaction: None,
        })
    }

    fn answer(&mut self, refusal: Option<&Refusal>, out: &mut BytesMut) {
        let (Some(answer), Some(session), None) =
            (self.answers.pop_front(), &self.session, &self.failure)
        else {
            return;
        };
        match (answer, refusal) {
            (Answer::Nothing, None) => {}
            (_, Some(why)) => {
                self.goodbye(why, out);
                self.failure = Some(why.clone());
            }
            (Answer::Connected, None) => {
                self.is_greeted = true;
                packet::write(CONNACK, &[&[session.known().was_present.into(), 0]], out);
            }
            (Answer::Subscribed(id), None) => {
                packet::write(SUBACK, &[&id.to_be_bytes(), &session.known().granted], out)
            }
            (Answer::Numbered(first, id), None) => packet::write(first, &[&id.to_be_bytes()], out),
            (Answer::Pong, None) => packet::write(PINGRESP, &[], out),
        }
    }

    fn deliver_stored(&mut self, _: &[u8], (id, delivery): StoredDelivery, out: &mut BytesMut) {
        let key = (!delivery.exchange.is_empty()).then_some(delivery.routing_key);
        let message = Publication::of(delivery.message.unwrap_or_default(), key);
        let is_repeated = delivery.delivered_before || delivery.delivery_count > 1;
        match self.session.as_ref().and_then(|it| it.qos_of(&message)) {
            // A message of QoS 0 comes at most once.
            qos @ (None | Some(0)) => {
                self.done.push(id);
                if qos.is_some() && !is_repeated {
                    message.into_packet(0).write(0, false, out);
                }
            }
            Some(qos) => {
                // A redelivery must have the identifier that it had, also at another node.
                let mut ids = ((id.offset % u64::from(u16::MAX)) as u16..u16::MAX)
                    .chain(0..u16::MAX)
                    .map(|it| it + 1);
                // Only a client that has ignored the deliveries whose leases it has lost can have no identifier left.
                let Some(number) = ids.find(|it| !self.in_flight.contains_key(it)) else {
                    return self.failure = Some(Refusal::other(
                        "the client has left too many messages without a `PUBACK`",
                    ));
                };
                self.in_flight.insert(number, id);
                message.into_packet(qos).write(number, is_repeated, out);
            }
        }
    }

    fn deliver_nothing(&mut self, _: &[u8], _: &Destination, _: &mut BytesMut) {}

    fn heartbeats(&self) -> Option<Heartbeats> {
        self.heartbeats
    }

    fn heartbeat(&mut self, _: &mut BytesMut) {}

    /// Only the node's log can tell the reason.
    fn goodbye(&mut self, why: &Refusal, out: &mut BytesMut) {
        let code = match why.kind {
            RefusalKind::Security => NOT_AUTHORIZED,
            RefusalKind::ClientId | RefusalKind::Destination => ID_REJECTED,
            _ => UNAVAILABLE,
        };
        if why.kind != RefusalKind::Node {
            why.log();
        }
        self.refuse_connection(code, out);
    }

    fn load(&self) -> Load {
        Load {
            is_busy: self.ending_will.is_some(),
            working_bytes: self.will_bytes,
            ..Load::default()
        }
    }

    fn poll(&mut self, _: bool, _: &mut BytesMut, cx: &mut Context<'_>) {
        self.ending_will.take_if(|it| it.poll_unpin(cx).is_ready());
    }

    fn finish(&mut self) {
        let mut will = self.will.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(will) = will.take() {
            self.ending_will = Some(will.end(self.is_greeted && !self.is_will_void).boxed());
        }
    }
}
