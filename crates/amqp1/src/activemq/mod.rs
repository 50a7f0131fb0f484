//! ActiveMQ's dialect: the events of links become requests to `destinations`, whose answers come in the same order.

mod addresses;

use std::collections::{BTreeMap, HashMap, VecDeque};

use bytes::{Buf as _, Bytes, BytesMut};
use ticketrail_destinations::{
    Action, Deliveries, DeliveryId, Destination, Refusal, RefusalKind, Request, Seen, SendMessage,
    Settle, StoredDelivery, Verdict,
};

use crate::endpoint::{
    Attach, Endpoint, Event, LinkId, Outcome, Reply, Settlement, Terminus, Ticket, Transfer,
};
use crate::error::Error;
use crate::limits::RECORDED_SETTLEMENTS_MAX;
use crate::message::{Message, Properties};
use crate::wire::{Value, code};

/// The links of ActiveMQ's dialect, and the answers that all requests of the connection wait for.
#[derive(Default)]
pub(crate) struct ActiveMq {
    links: BTreeMap<LinkId, Link>,
    /// The deliveries that each open transaction settles.
    transactions: HashMap<Bytes, Vec<(LinkId, Settlement)>>,
    /// How many deliveries those name.
    recorded: usize,
    last_transaction: u64,
    /// The requests of the present frame.
    pub(crate) requests: Vec<Request>,
    answers: VecDeque<Answer>,
}

struct Link {
    role: Role,
    /// The temporary destination that ends with the link.
    temporary: Option<Destination>,
}

enum Role {
    /// Without a destination, each message names its own.
    Sender(Option<Destination>),
    /// With the name of its durable subscription, if it has one.
    Receiver(Option<String>),
    /// A receiver without a source, with which Qpid JMS deletes the durable subscription of this name.
    Unsubscriber(String),
    /// With the transactions that it has declared.
    Coordinator(Vec<Bytes>),
}

/// What the answer to a request means to the client.
pub(crate) enum Answer {
    Nothing,
    Authenticated,
    Opened,
    /// Only a refusal is told, and it ends the connection.
    Connected,
    Closed,
    /// Only a refusal is told, and it ends the link.
    Prepared(LinkId),
    Attached(LinkId, Box<Reply>),
    Detached(LinkId),
    Sent(Option<Ticket>, Option<Bytes>),
    Declared(Option<Ticket>, Bytes),
    /// With the deliveries that a commit settles.
    Discharged(Option<Ticket>, Vec<(Ticket, Outcome)>),
    Settled(Vec<Ticket>, Outcome),
}

impl ActiveMq {
    pub(crate) fn ask(&mut self, action: Action, is_awaited: bool, answer: Answer) {
        self.requests.push(Request { action, is_awaited });
        self.answers.push_back(answer);
    }

    pub(crate) fn take(&mut self, id: LinkId, event: Event, endpoint: &Endpoint) {
        match (event, self.links.get(&id).map(|link| &link.role)) {
            (Event::Attach(attach), _) => self.attach(id, *attach),
            (Event::Detach(is_closed), _) => self.detach(id, is_closed),
            (Event::Credit, Some(Role::Receiver(_))) => {
                let action = Action::SetCredit(subscription(id), endpoint.counted_credit(id));
                self.ask(action, false, Answer::Nothing);
            }
            (Event::Credit, Some(Role::Unsubscriber(_))) if endpoint.credit(id).0 > 0 => {
                let refusal = Refusal::new(
                    RefusalKind::Destination,
                    "a receiver needs a source; name the topic of the subscription",
                );
                self.ask(Action::Refuse(refusal), false, Answer::Prepared(id));
            }
            (Event::Transfer(transfer), Some(Role::Sender(to))) => {
                let content = match transfer.format {
                    0 => addresses::content(transfer.payload, to.as_ref()),
                    Transfer::TOO_LARGE => Err(Refusal::other(
                        "a message is too large; see `limits.body_bytes_max`",
                    )),
                    _ => Err(Refusal::unsupported(
                        "this format of messages",
                        "use the standard's",
                    )),
                };
                let (ticket, transaction) = (transfer.ticket, transfer.transaction);
                let send = SendMessage {
                    content,
                    transaction: transaction.clone(),
                    session: Bytes::new(),
                    may_repeat: false,
                };
                self.ask(
                    Action::Send(Box::new(send)),
                    ticket.is_some(),
                    Answer::Sent(ticket, transaction),
                );
            }
            (Event::Transfer(transfer), Some(Role::Coordinator(_))) => {
                self.coordinate(id, transfer)
            }
            (Event::Settlement(settlement), Some(_)) => self.settle(id, settlement),
            _ => {}
        }
    }

    pub(crate) fn answer(
        &mut self,
        refusal: Option<&Refusal>,
        endpoint: &mut Endpoint,
        out: &mut BytesMut,
    ) {
        let error = refusal.map(Error::from);
        let rejected = || Outcome::Rejected(error.clone());
        let mut settle = |ticket: Option<Ticket>, state| {
            if let Some(ticket) = ticket {
                endpoint.settle(ticket, state, out);
            }
        };
        match (
            self.answers
                .pop_front()
                .expect("each request has an answer"),
            &error,
        ) {
            (Answer::Nothing, _) | (Answer::Connected | Answer::Prepared(_), None) => {}
            (Answer::Authenticated, error) => endpoint.authenticated(error.as_ref(), out),
            (Answer::Opened, None) => endpoint.open(out),
            (Answer::Opened | Answer::Connected | Answer::Closed, error) => {
                endpoint.close(error.as_ref(), out)
            }
            (Answer::Attached(id, reply), None) => endpoint.attach(id, *reply, usize::MAX, out),
            (Answer::Prepared(id) | Answer::Attached(id, _) | Answer::Detached(id), error) => {
                endpoint.detach(id, error.as_ref(), out);
                self.links.remove(&id);
            }
            (Answer::Sent(ticket, transaction), None) => {
                settle(ticket, Outcome::Accepted.state(transaction.as_ref()))
            }
            (Answer::Sent(ticket, transaction), Some(_)) => {
                settle(ticket, rejected().state(transaction.as_ref()))
            }
            (Answer::Declared(ticket, id), None) => {
                settle(ticket, Value::record(code::DECLARED, [Value::Binary(id)]))
            }
            (Answer::Discharged(ticket, settled), None) => {
                settled
                    .into_iter()
                    .for_each(|(ticket, outcome)| settle(Some(ticket), outcome.state(None)));
                settle(ticket, Outcome::Accepted.state(None));
            }
            (Answer::Declared(ticket, _) | Answer::Discharged(ticket, _), Some(_)) => {
                settle(ticket, rejected().state(None))
            }
            (Answer::Settled(tickets, _), _) if tickets.is_empty() => {}
            (Answer::Settled(tickets, outcome), error) => {
                let state = if error.is_none() { outcome } else { rejected() }.state(None);
                tickets
                    .into_iter()
                    .for_each(|it| settle(Some(it), state.clone()));
            }
        }
    }

    pub(crate) fn deliver(
        subscription: &[u8],
        (id, given): StoredDelivery,
        endpoint: &mut Endpoint,
        out: &mut BytesMut,
    ) {
        let mut message = Message::restore(given.message.unwrap_or_default(), true);
        message.delivery_count = given.delivery_count.saturating_sub(1);
        // A subscriber of several topics learns which one it was.
        if given.exchange == "amq.topic" && message.properties.0[Properties::TO] == Value::Null {
            message.properties.0[Properties::TO] =
                Value::String(format!("topic://{}", given.routing_key));
        }
        let tag = [id.queue, id.second, id.offset]
            .map(u64::to_be_bytes)
            .concat();
        endpoint.transfer(link_of(subscription), tag.into(), true, message, out);
    }

    fn attach(&mut self, id: LinkId, mut attach: Attach) {
        let has_node = attach.node.is_some();
        let mut node = attach.node.take().unwrap_or_default();
        let temporary = node
            .is_dynamic
            .then(|| addresses::make_temporary(&mut node));
        if let Some(temporary) = &temporary {
            self.ask(
                Action::Create(temporary.clone()),
                false,
                Answer::Prepared(id),
            );
        }
        let (role, action) = match (attach.is_receiver, has_node) {
            (true, true) => match addresses::subscribe(subscription(id), &attach, &mut node) {
                Ok(asked) => (
                    Role::Receiver(node.is_durable.then_some(attach.name)),
                    Action::Subscribe(Box::new(asked)),
                ),
                Err(refusal) => (Role::Sender(None), Action::Refuse(refusal)),
            },
            (true, false) => {
                node = Terminus {
                    is_durable: true,
                    ..node
                };
                (Role::Unsubscriber(attach.name), Action::Nothing)
            }
            (false, _) if node.is_coordinator => (Role::Coordinator(Vec::new()), Action::Nothing),
            (false, _) => {
                let to = addresses::destination(&node);
                (
                    Role::Sender(to.clone()),
                    to.map_or(Action::Nothing, Action::Produce),
                )
            }
        };
        self.links.insert(id, Link { role, temporary });
        let reply = Reply {
            node,
            ..Reply::default()
        };
        self.ask(action, false, Answer::Attached(id, Box::new(reply)));
    }

    fn detach(&mut self, id: LinkId, is_closed: bool) {
        let mut last = Action::Nothing;
        if let Some(Link { role, temporary }) = self.links.remove(&id) {
            let durable = match role {
                Role::Receiver(durable) => {
                    self.ask(
                        Action::Unsubscribe(subscription(id), Seen::All),
                        false,
                        Answer::Nothing,
                    );
                    durable
                }
                Role::Unsubscriber(name) => Some(name),
                Role::Coordinator(open) => {
                    open.into_iter()
                        .for_each(|it| self.discharge(it, true, None));
                    None
                }
                Role::Sender(_) => None,
            };
            if let Some(name) = durable.filter(|_| is_closed) {
                last = Action::DeleteSubscription(name);
            }
            if let Some(temporary) = temporary {
                self.ask(Action::Delete(temporary), false, Answer::Nothing);
            }
        }
        self.ask(last, true, Answer::Detached(id));
    }

    fn settle(&mut self, id: LinkId, mut settlement: Settlement) {
        let verdict = match &settlement.outcome {
            Outcome::Accepted => Verdict::Ack,
            Outcome::Rejected(Some(error)) => {
                Verdict::reject(format!("{}: {}", error.condition, error.description).as_bytes())
            }
            Outcome::Rejected(None)
            | Outcome::Modified {
                is_undeliverable: true,
                ..
            } => Verdict::reject(b"an AMQP client has rejected it"),
            Outcome::Modified {
                has_failed: true, ..
            } => Verdict::Fail,
            Outcome::Modified { .. } | Outcome::Released => Verdict::Release,
        };
        // The details may be large, and the answer does not need them.
        match &mut settlement.outcome {
            Outcome::Rejected(error) => *error = None,
            Outcome::Modified { annotations, .. } => *annotations = Default::default(),
            Outcome::Accepted | Outcome::Released => {}
        }
        let action = Action::Settle(Settle {
            subscription: Some(subscription(id)),
            deliveries: Deliveries::Each(
                settlement
                    .deliveries
                    .iter()
                    .map(|(tag, _)| delivery_of(tag))
                    .collect(),
            ),
            verdict,
            transaction: settlement.transaction.clone(),
        });
        if let Some(transaction) = &settlement.transaction {
            self.ask(action, false, Answer::Nothing);
            // A longer transaction has failed, and its deliveries return with their link.
            let recorded = self.recorded + settlement.deliveries.len();
            if let Some(all) = self
                .transactions
                .get_mut(transaction)
                .filter(|_| recorded <= RECORDED_SETTLEMENTS_MAX)
            {
                self.recorded = recorded;
                all.push((id, settlement));
            }
            return;
        }
        let tickets = Vec::from_iter(
            settlement
                .deliveries
                .into_iter()
                .filter_map(|(_, ticket)| ticket),
        );
        self.ask(
            action,
            !tickets.is_empty(),
            Answer::Settled(tickets, settlement.outcome),
        );
    }

    fn coordinate(
        &mut self,
        id: LinkId,
        Transfer {
            ticket, payload, ..
        }: Transfer,
    ) {
        let request = Message::decode(payload)
            .and_then(|it| it.body.value())
            .unwrap_or_default();
        let Some(Role::Coordinator(open)) = self.links.get_mut(&id).map(|link| &mut link.role)
        else {
            return;
        };
        match (request.code(), request.at(0)) {
            (Some(code::DECLARE), Value::Null) if self.transactions.len() < u16::MAX.into() => {
                self.last_transaction += 1;
                let transaction = Bytes::copy_from_slice(&self.last_transaction.to_be_bytes());
                open.push(transaction.clone());
                self.transactions.insert(transaction.clone(), Vec::new());
                self.ask(
                    Action::Begin(transaction.clone()),
                    false,
                    Answer::Declared(ticket, transaction),
                );
            }
            (Some(code::DISCHARGE), Value::Binary(transaction)) => {
                open.retain(|it| it != transaction);
                self.discharge(transaction.clone(), request.at(1).is_true(), ticket);
            }
            _ => {
                let refusal = Refusal::unsupported(
                    "this request to a coordinator",
                    "declare and discharge local transactions",
                );
                self.ask(
                    Action::Refuse(refusal),
                    false,
                    Answer::Discharged(ticket, Vec::new()),
                );
            }
        }
    }

    /// Unless it commits, the deliveries that the client has settled return to their queues. It keeps the others.
    fn discharge(&mut self, id: Bytes, fails: bool, ticket: Option<Ticket>) {
        let all = self.transactions.remove(&id).unwrap_or_default();
        self.recorded -= all.iter().map(|(_, it)| it.deliveries.len()).sum::<usize>();
        let unsettled = all.iter().filter(|_| !fails).flat_map(|(_, it)| {
            let tickets = it.deliveries.iter().filter_map(|(_, ticket)| *ticket);
            tickets.map(|ticket| (ticket, it.outcome.clone()))
        });
        let action = if fails {
            Action::Rollback(id)
        } else {
            Action::Commit(id)
        };
        self.ask(
            action,
            true,
            Answer::Discharged(ticket, unsettled.collect()),
        );
        for (link, settlement) in all {
            // After a commit, what was returned may be a new delivery already.
            if fails || matches!(settlement.outcome, Outcome::Accepted | Outcome::Rejected(_)) {
                let settled = settlement
                    .deliveries
                    .iter()
                    .filter(|(_, ticket)| ticket.is_none());
                let settled = settled.map(|(tag, _)| delivery_of(tag)).collect();
                self.ask(
                    Action::Return(subscription(link), settled),
                    false,
                    Answer::Nothing,
                );
            }
        }
    }
}

fn subscription(id: LinkId) -> Bytes {
    Bytes::copy_from_slice(&id.to_be_bytes())
}

pub(crate) fn link_of(mut subscription: &[u8]) -> LinkId {
    subscription.get_u64()
}

fn delivery_of(mut tag: &[u8]) -> DeliveryId {
    DeliveryId {
        queue: tag.get_u64(),
        second: tag.get_u64(),
        offset: tag.get_u64(),
    }
}
