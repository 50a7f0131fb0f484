//! The links of one connection that speak Service Bus's dialect. All are polled by the connection's task.

mod attach;
mod logins;
mod requests;
mod work;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::task::Context;

use bytes::BytesMut;
use ticketrail_amqp1::{
    Attach, Dialect, Endpoint, Error, Event, LinkId, Map, Outcome, Reply, Settlement,
};
use ticketrail_azure::{DEAD_LETTERS, KIND_LABEL, SUBSCRIPTIONS};
use ticketrail_broker::Name;
use ticketrail_destinations::{Connect, Load, Port, Wire};
use ticketrail_gateway::metrics::OpenCall;
use ticketrail_gateway::runtime::Notices;
use tokio::time::{Interval, MissedTickBehavior, interval};

use self::logins::Logins;
use self::work::{Done, Settlements, Work};
use crate::delivery::name_lock;
use crate::entity::Access;
use crate::error::{Failure, Result, SESSION_TAKEN, TIMEOUT, UNAUTHORIZED};
use crate::limits::{TOKEN_CHECK_EVERY, WORK_OVERHEAD_BYTES};
use crate::links::Call;
use crate::links::receiver::{Batch, Receiver};
use crate::links::sender::Sender;
use crate::links::session::Session;
use crate::login::scope;
use crate::settling::{Verdict, tag_of, token_in};

/// AMQP 1.0 with both dialects, for [`ticketrail_destinations::ActiveMq`].
pub const AMQP1: Wire = Wire {
    codec: |sizes, port| ticketrail_amqp1::codec(sizes, Some(Box::new(ServiceBus::new(port)))),
    ..ticketrail_amqp1::AMQP1
};

const CBS: &str = "$cbs";
static NOTICES: Notices = Notices::new("Service Bus client");

struct ServiceBus {
    logins: Logins,
    links: BTreeMap<LinkId, Link>,
    work: Work,
    /// Whether a link has shown that the client speaks this dialect. All its further links then do.
    is_spoken: bool,
    /// It begins with the first token.
    token_checks: Option<Interval>,
    /// The bytes that the senders hold.
    sending_bytes: usize,
    /// Whether the gate has let a sender in, with whatever login.
    has_sender: bool,
    is_ending: bool,
    /// Whether this shard is known to have the connection's namespace.
    is_routed: bool,
    /// The first token, whose answer waits for that.
    unrouted: Option<Done>,
    /// All that has happened since a first link without a token, which waits likewise, and the memory of that.
    held: Vec<(LinkId, Event)>,
    held_bytes: usize,
    /// Whether it has answered a token, or has had a link for anything else.
    has_served: bool,
}

enum Link {
    Opening(Call<Result<(Link, Reply)>>),
    Sender(Sender),
    Receiver(Receiving),
    /// The client's requests about an entity.
    Requests(Arc<str>),
    /// Their answers, with the address of the client's end.
    Replies(Arc<str>, Option<String>),
}

struct Receiving {
    access: Access,
    source: Source,
    /// Whether its mode is receive-and-delete.
    deletes: bool,
}

enum Source {
    Plain(Receiver),
    Session(Box<Session>),
}

impl ServiceBus {
    fn new(port: &Port) -> Self {
        Self {
            logins: Logins::new(port.clone(), Connect::default()),
            links: BTreeMap::new(),
            work: Work::default(),
            is_spoken: false,
            token_checks: None,
            sending_bytes: 0,
            has_sender: false,
            is_ending: false,
            is_routed: false,
            unrouted: None,
            held: Vec::new(),
            held_bytes: 0,
            has_served: false,
        }
    }

    fn begin_call(&self, method: &str) -> OpenCall {
        let port = &self.logins.port;
        port.gateway.calls.begin(&port.method(method))
    }

    /// Whether a client that has logged in by SASL names one of Service Bus's entities.
    fn is_entity(&self, path: &str) -> bool {
        let port = &self.logins.port;
        let topic = port.connection.login.last_caller().and_then(|caller| {
            let name = Name::new(caller.namespace_or(&port.namespace), path, "address").ok()?;
            port.gateway.broker_for(&caller).known_exchange(name).ok()
        });
        path.contains(SUBSCRIPTIONS)
            || path.ends_with(DEAD_LETTERS)
            || topic.is_some_and(|it| it.labels.contains_key(KIND_LABEL))
    }

    fn settle(
        &mut self,
        id: LinkId,
        settlement: Settlement,
        endpoint: &mut Endpoint,
        out: &mut BytesMut,
    ) {
        let Some(Link::Receiver(link)) = self.links.get_mut(&id) else {
            return;
        };
        let deliveries = Vec::from_iter(
            settlement
                .deliveries
                .iter()
                .map(|(tag, ticket)| (token_in(tag), *ticket)),
        );
        let verdict = match Verdict::of(&settlement.outcome) {
            Ok(verdict) => verdict,
            // A client that does not wait for the answer must notice, too.
            Err(failure) if deliveries.iter().any(|(_, ticket)| ticket.is_none()) => {
                return self.end(id, Some(failure), endpoint, out);
            }
            Err(failure) => {
                let tickets = deliveries.iter().filter_map(|(_, ticket)| *ticket);
                return tickets.for_each(|it| {
                    endpoint.settle(
                        it,
                        Outcome::Rejected(Some(failure.error())).state(None),
                        out,
                    )
                });
            }
        };
        if let Source::Session(session) = &mut link.source {
            deliveries
                .iter()
                .for_each(|(token, _)| _ = session.held.remove(&token.0));
        }
        self.work.settle(Settlements {
            access: link.access.clone(),
            verdict,
            // An error in the answer would say that the settlement has failed.
            outcome: match settlement.outcome {
                Outcome::Rejected(_) => Outcome::Rejected(None),
                outcome => outcome,
            },
            deliveries,
        });
    }

    /// Ends a link, once what it has begun is committed.
    fn end(
        &mut self,
        id: LinkId,
        failure: Option<Failure>,
        endpoint: &mut Endpoint,
        out: &mut BytesMut,
    ) {
        if let Some(failure) = failure
            .as_ref()
            .filter(|it| ![TIMEOUT, SESSION_TAKEN].contains(&it.condition))
        {
            NOTICES.once(&format!("a link has ended: {}", failure.problem.message()));
        }
        let error = failure.as_ref().map(Failure::error);
        match self.links.remove(&id) {
            Some(Link::Sender(mut sender)) if sender.bytes > 0 && failure.is_none() => {
                sender.has_left = true;
                self.links.insert(id, Link::Sender(sender));
            }
            Some(Link::Receiver(link)) => self.close(id, link, failure),
            Some(Link::Sender(sender)) => {
                self.sending_bytes -= sender.bytes;
                endpoint.detach(id, error.as_ref(), out);
            }
            _ => endpoint.detach(id, error.as_ref(), out),
        }
    }

    fn close(&mut self, id: LinkId, link: Receiving, failure: Option<Failure>) {
        let session = match link.source {
            Source::Session(session) => Some(session),
            Source::Plain(_) => None,
        };
        let closing = async move {
            if let Some(session) = session {
                session.close(failure.is_some()).await;
            }
            Done::Closed(id, failure.as_ref().map(Failure::error))
        };
        self.work.add(closing, 0, false);
    }

    /// Returns whether anything has happened.
    fn poll_link(
        &mut self,
        id: LinkId,
        has_room: bool,
        endpoint: &mut Endpoint,
        out: &mut BytesMut,
        cx: &mut Context<'_>,
    ) -> Result<bool> {
        match self.links.get_mut(&id) {
            Some(Link::Opening(opening)) => {
                let Some((link, reply)) = opening.poll(cx).transpose()? else {
                    return Ok(false);
                };
                let is_sender = matches!(link, Link::Sender(_));
                self.has_sender |= is_sender;
                let bytes_max = if is_sender {
                    self.logins.port.gateway.limits.body_bytes_max
                } else {
                    usize::MAX
                };
                endpoint.attach(id, reply, bytes_max, out);
                self.links.insert(id, link);
            }
            Some(Link::Sender(sender)) => {
                let before = sender.bytes;
                let Some(answers) = sender.poll(cx) else {
                    return Ok(false);
                };
                self.sending_bytes -= before - sender.bytes;
                let is_done = sender.has_left && sender.bytes == 0;
                for (ticket, result) in answers {
                    match (ticket, result) {
                        (Some(ticket), Ok(())) => {
                            endpoint.settle(ticket, Outcome::Accepted.state(None), out)
                        }
                        (Some(ticket), Err(failure)) => endpoint.settle(
                            ticket,
                            Outcome::Rejected(Some(failure.error())).state(None),
                            out,
                        ),
                        (None, result) => result?,
                    }
                }
                if is_done {
                    self.end(id, None, endpoint, out);
                }
            }
            Some(Link::Receiver(link)) => {
                let credit = endpoint.credit(id);
                if credit == (0, true) {
                    endpoint.drained(id, out);
                }
                let batch = match &mut link.source {
                    Source::Plain(receiver) => receiver.poll(&link.access, credit, has_room, cx),
                    Source::Session(session) => session.poll(credit, has_room, link.deletes, cx),
                };
                let Some(batch) = batch.transpose()? else {
                    return Ok(false);
                };
                link.deliver(id, batch, &mut self.work, endpoint, out);
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Gives each link its newest token, and ends those that have none for their namespace.
    fn check_tokens(&mut self, endpoint: &mut Endpoint, out: &mut BytesMut) {
        let mut expired = Vec::new();
        for (id, link) in &mut self.links {
            if let Link::Sender(Sender { access, .. }) | Link::Receiver(Receiving { access, .. }) =
                link
            {
                match self.logins.access(&access.path) {
                    Ok(newest) if newest.namespace() == access.namespace() => *access = newest,
                    Ok(_) => {
                        let why =
                            "the newest token has another home namespace; open the link again";
                        expired.push((*id, UNAUTHORIZED.because(why)));
                    }
                    Err(failure) => expired.push((*id, failure)),
                }
            }
        }
        expired
            .into_iter()
            .for_each(|(id, failure)| self.end(id, Some(failure), endpoint, out));
    }

    fn may_serve(&self) -> bool {
        self.is_routed || self.is_ending || !self.logins.port.gateway.has_shards()
    }

    fn hold(&mut self, id: LinkId, event: Event) {
        self.held_bytes += WORK_OVERHEAD_BYTES;
        if let Event::Transfer(transfer) = &event {
            self.held_bytes += transfer.payload.len();
        }
        self.held.push((id, event));
    }

    fn take_held(&mut self) -> Vec<(LinkId, Event)> {
        self.held_bytes = 0;
        std::mem::take(&mut self.held)
    }

    fn tell(&mut self, done: Done, endpoint: &mut Endpoint, out: &mut BytesMut) {
        match done {
            Done::Settled(all) => all
                .into_iter()
                .for_each(|(ticket, outcome)| endpoint.settle(ticket, outcome.state(None), out)),
            Done::Answered(to, id, answer) => {
                requests::answer((to, id), false, answer, endpoint, out)
            }
            Done::Granted(to, id, grant) => {
                self.has_served = true;
                let answer = grant
                    .and_then(|(grant, caller)| self.logins.add(grant, caller))
                    .map(|()| Some(Map::default()));
                self.token_checks
                    .get_or_insert_with(|| interval(TOKEN_CHECK_EVERY))
                    .set_missed_tick_behavior(MissedTickBehavior::Delay);
                requests::answer((to, id), true, answer, endpoint, out);
            }
            Done::Closed(id, error) => endpoint.detach(id, error.as_ref(), out),
        }
    }
}

fn address_of(attach: &Attach) -> &str {
    let node = attach.node.as_ref();
    node.and_then(|it| it.address.as_deref())
        .unwrap_or_default()
}

impl Receiving {
    /// With receive-and-delete, a message is completed while it is written.
    fn deliver(
        &mut self,
        id: LinkId,
        mut batch: Batch,
        work: &mut Work,
        endpoint: &mut Endpoint,
        out: &mut BytesMut,
    ) {
        let credit = match batch.is_late {
            true => 0,
            false => endpoint.credit(id).0 as usize,
        };
        let surplus = batch.messages.split_off(credit.min(batch.messages.len()));
        let deleted = if self.deletes {
            &batch.messages[..]
        } else {
            &[]
        };
        for (verdict, messages) in [(Verdict::Complete, deleted), (Verdict::Release, &surplus)] {
            if !messages.is_empty() {
                work.settle(Settlements {
                    access: self.access.clone(),
                    verdict,
                    outcome: Outcome::Accepted,
                    deliveries: messages.iter().map(|(token, _)| (*token, None)).collect(),
                });
            }
        }
        if let (true, Source::Session(session)) = (self.deletes, &mut self.source) {
            session.held.clear();
        }
        for (token, mut message) in batch.messages {
            if !self.deletes {
                name_lock(&mut message, token);
            }
            endpoint.transfer(id, tag_of(token), true, message, out);
        }
        if batch.ends_drain {
            endpoint.drained(id, out);
        }
    }
}

impl Dialect for ServiceBus {
    fn logged_in(&mut self, login: &Connect) {
        if let Some(listed) = &self.logins.port.connection.client {
            listed.rename(login.program.trim());
        }
        self.logins = Logins::new(self.logins.port.clone(), login.clone());
    }

    fn claims(&mut self, attach: &Attach) -> bool {
        let (node, address) = (attach.node.as_ref(), address_of(attach));
        let has_session = node.is_some_and(|it| {
            it.filters.0.iter().any(|(key, _)| {
                key.text()
                    .is_some_and(|it| it.starts_with("com.microsoft:"))
            })
        });
        self.is_spoken |= address == CBS;
        let is_plain =
            !address.contains("://") && node.is_some_and(|it| it.capabilities.is_empty());
        self.is_spoken
            || has_session
            || address.ends_with("/$management")
            || is_plain && self.is_entity(&scope(address))
    }

    fn take(&mut self, id: LinkId, event: Event, endpoint: &mut Endpoint, out: &mut BytesMut) {
        let uses_namespace = matches!(&event, Event::Attach(it) if address_of(it) != CBS);
        if !self.held.is_empty() || uses_namespace && !self.has_served && !self.may_serve() {
            return self.hold(id, event);
        }
        self.has_served |= uses_namespace;
        match (event, self.links.get_mut(&id)) {
            (Event::Attach(attach), _) => {
                let (call, opening) = (
                    self.begin_call("subscribe"),
                    attach::open(*attach, &self.logins),
                );
                let counted = async move {
                    let opened = opening.await;
                    call.end(
                        opened
                            .as_ref()
                            .err()
                            .filter(|it| it.condition != TIMEOUT)
                            .map(|it| &it.problem),
                    );
                    opened
                };
                self.links.insert(id, Link::Opening(Call::of(counted)));
                // A client may send its first request before the answer, and those links open at once.
                let mut cx = Context::from_waker(std::task::Waker::noop());
                if let Err(failure) = self.poll_link(id, false, endpoint, out, &mut cx) {
                    self.end(id, Some(failure), endpoint, out);
                }
            }
            (Event::Detach(_), Some(_)) => self.end(id, None, endpoint, out),
            (Event::Transfer(transfer), Some(Link::Sender(sender))) => {
                let before = sender.bytes;
                sender.take(transfer);
                self.sending_bytes += sender.bytes - before;
            }
            (Event::Transfer(transfer), Some(Link::Requests(node))) => {
                let node = Arc::clone(node);
                let outcome = self.request(id, &node, &transfer).map_or_else(
                    |it| Outcome::Rejected(Some(it.error())),
                    |()| Outcome::Accepted,
                );
                transfer
                    .ticket
                    .into_iter()
                    .for_each(|it| endpoint.settle(it, outcome.state(None), out));
            }
            (Event::Transfer(_), _) => {
                let failure =
                    crate::error::NOT_ALLOWED.because("a message came before its link had credit");
                self.end(id, Some(failure), endpoint, out);
            }
            (Event::Settlement(settlement), _) => self.settle(id, settlement, endpoint, out),
            (Event::Credit | Event::Detach(_), _) => {}
        }
    }

    fn poll(
        &mut self,
        has_room: bool,
        endpoint: &mut Endpoint,
        out: &mut BytesMut,
        cx: &mut Context<'_>,
    ) -> std::result::Result<(), Error> {
        while self
            .token_checks
            .as_mut()
            .is_some_and(|it| it.poll_tick(cx).is_ready())
        {
            self.logins.check().map_err(|it| it.error())?;
            self.check_tokens(endpoint, out);
        }
        if !self.held.is_empty() && self.may_serve() {
            for (id, event) in self.take_held() {
                self.take(id, event, endpoint, out);
            }
        }
        // After one batch, the connection writes before it asks for more.
        let (start, mut from) = (out.len(), 0);
        while let Some((&id, _)) = self.links.range(from..).next() {
            match self.poll_link(id, has_room && out.len() == start, endpoint, out, cx) {
                Ok(true) => continue,
                Ok(false) => {}
                Err(failure) => self.end(id, Some(failure), endpoint, out),
            }
            from = id + 1;
        }
        if has_room && out.len() > start {
            cx.waker().wake_by_ref();
        }
        while self.unrouted.is_none() || self.may_serve() {
            let held = self.unrouted.take();
            match held.or_else(|| self.work.poll(has_room || self.is_ending, cx)) {
                Some(done @ Done::Granted(.., Ok(_))) if !self.may_serve() => {
                    self.unrouted = Some(done);
                }
                Some(done) => self.tell(done, endpoint, out),
                None => break,
            }
        }
        Ok(())
    }

    fn stay_here(&mut self) {
        self.is_routed = true;
    }

    fn load(&self) -> Load {
        let working_bytes = self.work.bytes + self.sending_bytes;
        // A token that is still being checked comes before a link.
        let waits = self.unrouted.is_some() || !self.held.is_empty() && working_bytes == 0;
        Load {
            working_bytes: working_bytes + self.held_bytes,
            is_busy: working_bytes > 0,
            is_logged_in: self.logins.has_tokens() || self.has_sender,
            has_served: self.has_served,
            awaits_route: waits && !self.is_routed,
            ..Load::default()
        }
    }

    fn finish(&mut self) {
        self.is_ending = true;
        self.take_held();
        for (id, link) in std::mem::take(&mut self.links) {
            match link {
                Link::Receiver(link) => self.close(id, link, None),
                sender @ Link::Sender(_) => drop(self.links.insert(id, sender)),
                _ => {}
            }
        }
    }
}
