//! Links: their life, their credit and their deliveries. Whatever a dialect says to a link that has ended is dropped.

use bytes::{BufMut as _, Bytes, BytesMut};
use ticketrail_destinations::Credit;

use super::sessions::{Run, put_frame, set_frame_size};
use super::{
    Arrival, Attach, Endpoint, Event, LinkId, Outcome, Reply, Settlement, Terminus, Ticket,
    Transfer, framing,
};
use crate::error::Error;
use crate::limits::{AMQP1_LINKS_MAX, LINK_NAME_BYTES_MAX, SENDER_CREDIT, SETTLED_LINKS_MAX};
use crate::message::Message;
use crate::wire::{Value, code};

/// More than the performative of any transfer takes.
const TRANSFER_BYTES: usize = 128;

pub(super) struct Link {
    pub(super) channel: u16,
    handle: u32,
    /// Whether the client receives on it.
    is_receiver: bool,
    is_presettled: bool,
    /// The first fields of the answer, and the client's address, until the attach is answered.
    unanswered: Option<Box<([Value; 5], Option<String>)>>,
    /// Whether the client, and the node, have detached.
    has_left: bool,
    is_detached: bool,
    is_closed: bool,
    message_bytes_max: usize,
    /// The standard's `delivery-count`, and how far the receiver lets that go.
    count: u32,
    limit: u32,
    drains: bool,
    /// The messages that the node has sent.
    sent: u64,
    /// The message whose last frame is missing. The bytes of one that is too large are not kept.
    arriving: Option<(Transfer, Option<BytesMut>)>,
}

impl Link {
    fn credit(&self) -> u32 {
        self.limit
            .wrapping_sub(self.count)
            .cast_signed()
            .max(0)
            .cast_unsigned()
    }
}

impl Endpoint {
    /// Answers an attach. A sender may send messages of up to `bytes_max`.
    pub fn attach(&mut self, id: LinkId, reply: Reply, bytes_max: usize, out: &mut BytesMut) {
        if let Some(link) = self.links.get_mut(&id) {
            link.message_bytes_max = link.message_bytes_max.min(bytes_max);
        }
        if self.write_attach(id, Some(reply), out) && !self.links[&id].is_receiver {
            self.give_credit(id, out);
        }
    }

    /// Answers a detach, refuses an attach, or ends a link.
    pub fn detach(&mut self, id: LinkId, error: Option<&Error>, out: &mut BytesMut) {
        self.write_attach(id, None, out);
        let Some(link) = self.links.get_mut(&id).filter(|it| !it.is_detached) else {
            return;
        };
        let is_closed = Value::Bool(link.is_closed || !link.has_left);
        let (channel, fields) = (
            link.channel,
            [Value::Uint(link.handle), is_closed, error.into()],
        );
        link.is_detached = true;
        self.arriving_bytes -= link
            .arriving
            .take()
            .and_then(|it| it.1)
            .map_or(0, |it| it.len());
        if link.has_left {
            self.forget_link(id);
        }
        self.write(channel, code::DETACH, &fields, out);
    }

    /// How many messages a receiver still takes, and whether it wants that used up now.
    #[must_use]
    pub fn credit(&self, id: LinkId) -> (u32, bool) {
        let link = self
            .links
            .get(&id)
            .filter(|it| !it.is_detached && !it.has_left);
        link.map_or((0, false), |link| (link.credit(), link.drains))
    }

    /// The same, counted from the link's start.
    pub(crate) fn counted_credit(&self, id: LinkId) -> Credit {
        let ((left, drains), link) = (self.credit(id), self.links.get(&id));
        let total = link.map_or(0, |link| link.sent) + u64::from(left);
        Credit { total, drains }
    }

    /// Uses up the rest of a receiver's credit, if it has asked for that.
    pub fn drained(&mut self, id: LinkId, out: &mut BytesMut) {
        if let Some(link) = self
            .links
            .get_mut(&id)
            .filter(|it| it.drains && !it.is_detached)
        {
            link.count = link.count.wrapping_add(link.credit());
            self.write_flow(id, out);
            self.links.entry(id).and_modify(|link| link.drains = false);
        }
    }

    /// Sends a message. Without `awaits_outcome`, or on a link that asks for that, it is settled at once.
    pub fn transfer(
        &mut self,
        id: LinkId,
        tag: Bytes,
        awaits_outcome: bool,
        message: Message,
        out: &mut BytesMut,
    ) {
        self.flush(out);
        let Some(link) = self.links.get_mut(&id).filter(|it| !it.is_detached) else {
            return;
        };
        (link.count, link.sent) = (link.count.wrapping_add(1), link.sent + 1);
        let (channel, handle, is_settled) = (
            link.channel,
            link.handle,
            link.is_presettled || !awaits_outcome,
        );
        let (frame_bytes, session) = (self.frame_bytes, self.session(channel));
        let number = session.next_delivery;
        session.next_delivery = number.wrapping_add(1);
        if !is_settled {
            session.unsettled.insert(number, (id, tag.clone()));
        }
        let mut fields = [const { Value::Null }; 11];
        (fields[0], fields[1], fields[2]) =
            (Value::Uint(handle), Value::Uint(number), Value::Binary(tag));
        (fields[3], fields[4], fields[5]) =
            (Value::Uint(0), Value::Bool(is_settled), Value::Bool(false));
        let start = out.len();
        put_frame((0, channel), code::TRANSFER, &fields, out);
        let payload = out.len();
        message.put(out);
        if out.len() - start <= frame_bytes {
            set_frame_size(start, out);
            return self.send_or_keep(channel, start, true, out);
        }
        let payload = out[payload..].to_vec();
        out.truncate(start);
        let mut parts = payload.chunks(frame_bytes - TRANSFER_BYTES).peekable();
        while let Some(part) = parts.next() {
            let start = out.len();
            fields[5] = Value::Bool(parts.peek().is_some());
            put_frame((0, channel), code::TRANSFER, &fields, out);
            out.put_slice(part);
            set_frame_size(start, out);
            self.send_or_keep(channel, start, true, out);
        }
    }

    /// Settles a delivery in either direction.
    pub fn settle(&mut self, ticket: Ticket, state: Value, out: &mut BytesMut) {
        let Some(link) = self.links.get(&ticket.link) else {
            return;
        };
        let (channel, are_incoming, id) = (link.channel, !link.is_receiver, ticket.id);
        if !are_incoming {
            self.session(channel).unsettled.remove(&id);
        }
        match &mut self.run {
            Some(run)
                if (
                    run.channel,
                    run.are_incoming,
                    run.last.checked_add(1),
                    &run.state,
                ) == (channel, are_incoming, Some(id), &state) =>
            {
                run.last = id;
            }
            _ => {
                self.flush(out);
                self.run = Some(Run {
                    channel,
                    are_incoming,
                    first: id,
                    last: id,
                    state,
                });
            }
        }
    }

    pub(super) fn read_attach(
        &mut self,
        channel: u16,
        fields: &Value,
        arrivals: &mut Vec<Arrival>,
        out: &mut BytesMut,
    ) -> Result<(), Error> {
        let (Some(name), Some(theirs)) = (fields.at(0).text(), fields.at(1).uint()) else {
            return Err(Error::malformed("an attach needs a name and a handle"));
        };
        let is_receiver = fields.at(2).is_true();
        let own_address = fields.at(if is_receiver { 6 } else { 5 }).at(0).text();
        if self.links.len() == AMQP1_LINKS_MAX
            || name.len().max(own_address.map_or(0, str::len)) > LINK_NAME_BYTES_MAX
        {
            let text = format!(
                "a connection may have {AMQP1_LINKS_MAX} links, whose names and addresses may have {LINK_NAME_BYTES_MAX} bytes"
            );
            return Err(Error::new("amqp:resource-limit-exceeded", text));
        }
        self.last_link += 1;
        let (id, message_bytes_max) = (self.last_link, self.message_bytes_max);
        let session = self.session(channel);
        if session.links.insert(theirs, id).is_some() {
            return Err(Error::new(
                "amqp:session:handle-in-use",
                "a link has this handle",
            ));
        }
        let (made, free) = &mut session.handles;
        let handle = free
            .pop()
            .unwrap_or_else(|| std::mem::replace(made, *made + 1));
        let mode =
            |place, usual| Value::Ubyte(fields.at(place).integer().map_or(usual, |it| it as u8));
        // The node settles first whatever it receives.
        let second = if is_receiver {
            mode(4, 0)
        } else {
            Value::Ubyte(0)
        };
        let answer = [
            name.into(),
            Value::Uint(handle),
            Value::Bool(!is_receiver),
            mode(3, 2),
            second,
        ];
        let count = fields.at(9).uint().filter(|_| !is_receiver).unwrap_or(0);
        let attach = Attach {
            name: name.to_owned(),
            is_receiver,
            is_presettled: fields.at(3).integer() == Some(1),
            node: Terminus::read(fields.at(if is_receiver { 5 } else { 6 })),
            own_address: own_address.map(str::to_owned),
            properties: fields.at(13).clone().into_map(),
        };
        let link = Link {
            channel,
            handle,
            is_receiver,
            is_presettled: attach.is_presettled,
            unanswered: Some(Box::new((answer, attach.own_address.clone()))),
            has_left: false,
            is_detached: false,
            is_closed: false,
            message_bytes_max,
            count,
            limit: count,
            drains: false,
            sent: 0,
            arriving: None,
        };
        self.links.insert(id, link);
        if matches!(fields.at(7), Value::Map(unsettled) if !unsettled.0.is_empty()) {
            let text = "Ticketrail does not support resuming a link; attach a new one, and send the unsettled messages again";
            self.detach(id, Some(&Error::new("amqp:not-implemented", text)), out);
        } else {
            arrivals.push(Arrival::Link(id, Event::Attach(Box::new(attach))));
        }
        Ok(())
    }

    pub(super) fn read_flow(
        &mut self,
        channel: u16,
        fields: &Value,
        arrivals: &mut Vec<Arrival>,
        out: &mut BytesMut,
    ) -> Result<(), Error> {
        if *fields.at(4) == Value::Null {
            return Ok(());
        }
        let (id, link) = self.link(channel, fields.at(4))?;
        if link.is_detached {
            return Ok(());
        }
        if link.is_receiver {
            let credit = fields.at(6).uint().unwrap_or(0).min(i32::MAX as u32);
            link.limit = fields.at(5).uint().unwrap_or(0).wrapping_add(credit);
            link.drains = fields.at(8).is_true();
            arrivals.push(Arrival::Link(id, Event::Credit));
        }
        if fields.at(9).is_true() && link.unanswered.is_none() {
            self.write_flow(id, out);
        }
        Ok(())
    }

    pub(super) fn read_transfer(
        &mut self,
        channel: u16,
        fields: &Value,
        payload: Bytes,
        arrivals: &mut Vec<Arrival>,
        out: &mut BytesMut,
    ) -> Result<(), Error> {
        let session = self.session(channel);
        session.next_incoming = session.next_incoming.wrapping_add(1);
        let room = self.message_bytes_max.saturating_sub(self.arriving_bytes);
        let (id, link) = self.link(channel, fields.at(0))?;
        if link.is_receiver {
            return Err(framing("a receiver cannot send"));
        }
        if link.is_detached {
            // Its transaction must not commit without it.
            let lost = || framing("a message of a transaction came on a link that has ended");
            return transaction_of(fields.at(7)).map_or(Ok(()), |_| Err(lost()));
        }
        let (mut transfer, mut kept) = link.arriving.take().unwrap_or_else(|| {
            let number = fields.at(1).uint().unwrap_or(0);
            let transfer = Transfer {
                ticket: Some(Ticket {
                    link: id,
                    id: number,
                }),
                format: fields.at(3).uint().unwrap_or(0),
                transaction: None,
                payload: Bytes::new(),
            };
            (transfer, Some(BytesMut::new()))
        });
        transfer.ticket = transfer.ticket.filter(|_| !fields.at(4).is_true());
        transfer.transaction = transfer
            .transaction
            .or_else(|| transaction_of(fields.at(7)));
        let (before, most) = (
            kept.as_ref().map_or(0, BytesMut::len),
            link.message_bytes_max,
        );
        kept = kept.filter(|_| before + payload.len() <= most && payload.len() <= room);
        let is_aborted = fields.at(9).is_true();
        if fields.at(5).is_true() && !is_aborted {
            kept.iter_mut().for_each(|bytes| bytes.put_slice(&payload));
            let now = kept.as_ref().map_or(0, BytesMut::len);
            link.arriving = Some((transfer, kept));
            self.arriving_bytes = self.arriving_bytes - before + now;
            return Ok(());
        }
        link.count = link.count.wrapping_add(1);
        let needs_credit = link.credit() < SENDER_CREDIT / 2 && link.unanswered.is_none();
        self.arriving_bytes -= before;
        match kept {
            _ if is_aborted => {}
            Some(mut bytes) => {
                transfer.payload = match before {
                    0 => payload,
                    _ => {
                        bytes.put_slice(&payload);
                        bytes.freeze()
                    }
                };
                arrivals.push(Arrival::Link(id, Event::Transfer(transfer)));
            }
            None if transfer.transaction.is_some() => {
                transfer.format = Transfer::TOO_LARGE;
                arrivals.push(Arrival::Link(id, Event::Transfer(transfer)));
            }
            None => {
                let text = format!("a message may have {most} bytes; see `limits.body_bytes_max`");
                let error = Error::new("amqp:link:message-size-exceeded", text);
                // The SDKs of Service Bus report the cause only if it comes as an outcome. Without one, the link ends.
                let Some(ticket) = transfer.ticket else {
                    self.detach(id, Some(&error), out);
                    arrivals.push(Arrival::Link(id, Event::Detach(false)));
                    return Ok(());
                };
                self.settle(ticket, Outcome::Rejected(Some(error)).state(None), out);
            }
        }
        if needs_credit {
            self.give_credit(id, out);
        }
        Ok(())
    }

    /// A delivery that is settled without an outcome has failed.
    pub(super) fn read_disposition(
        &mut self,
        channel: u16,
        fields: &Value,
        arrivals: &mut Vec<Arrival>,
    ) -> Result<(), Error> {
        let (is_settled, transaction) = (fields.at(3).is_true(), transaction_of(fields.at(4)));
        let state = if transaction.is_some() {
            fields.at(4).at(1)
        } else {
            fields.at(4)
        };
        let failed = || Outcome::Modified {
            has_failed: true,
            is_undeliverable: false,
            annotations: Default::default(),
        };
        let outcome = Outcome::read(state).or_else(|| is_settled.then(failed));
        let (true, Some(first), Some(outcome)) =
            (fields.at(0).is_true(), fields.at(1).uint(), outcome)
        else {
            return Ok(());
        };
        let (last, unsettled) = (
            fields.at(2).uint().unwrap_or(first),
            &mut self.session(channel).unsettled,
        );
        let wrapped = unsettled
            .range(..=last)
            .take(if last < first { usize::MAX } else { 0 });
        let named = unsettled
            .range(first..=if last < first { u32::MAX } else { last })
            .chain(wrapped);
        let mut named = Vec::from_iter(named.map(|(id, (link, tag))| (*id, *link, tag.clone())));
        named.sort_by_key(|(_, link, _)| *link);
        // Each link gets a copy of the outcome.
        let has_details = matches!(&outcome, Outcome::Rejected(Some(_)))
            || matches!(&outcome, Outcome::Modified { annotations, .. } if !annotations.0.is_empty());
        if has_details && named.chunk_by(|one, next| one.1 == next.1).count() > SETTLED_LINKS_MAX {
            return Err(framing(
                "an outcome with details names too many links; settle each by itself",
            ));
        }
        for of_link in named.chunk_by(|one, next| one.1 == next.1) {
            let delivery = |(id, link, tag): &(u32, LinkId, Bytes)| {
                // Within a transaction, the client may still decide otherwise after a rollback.
                if is_settled || transaction.is_none() {
                    unsettled.remove(id);
                }
                let (link, id) = (*link, *id);
                (tag.clone(), (!is_settled).then_some(Ticket { link, id }))
            };
            let settlement = Settlement {
                deliveries: of_link.iter().map(delivery).collect(),
                outcome: outcome.clone(),
                transaction: transaction.clone(),
            };
            arrivals.push(Arrival::Link(of_link[0].1, Event::Settlement(settlement)));
        }
        Ok(())
    }

    pub(super) fn read_detach(
        &mut self,
        channel: u16,
        fields: &Value,
        arrivals: &mut Vec<Arrival>,
    ) -> Result<(), Error> {
        let (id, link) = self.link(channel, fields.at(0))?;
        (link.has_left, link.is_closed) = (true, fields.at(1).is_true());
        if link.is_detached {
            self.forget_link(id);
        } else {
            arrivals.push(Arrival::Link(id, Event::Detach(link.is_closed)));
        }
        (fields.at(0).uint()).and_then(|handle| self.session(channel).links.remove(&handle));
        Ok(())
    }

    /// Returns whether its dialect has not heard of its end.
    pub(super) fn forget_link(&mut self, id: LinkId) -> bool {
        let Some(link) = self.links.remove(&id) else {
            return false;
        };
        self.arriving_bytes -= link.arriving.and_then(|it| it.1).map_or(0, |it| it.len());
        let session = self.session(link.channel);
        session.handles.1.push(link.handle);
        if link.is_receiver && link.sent > 0 {
            session.unsettled.retain(|_, (of, _)| *of != id);
        }
        !link.has_left && !link.is_detached
    }

    fn link(&mut self, channel: u16, handle: &Value) -> Result<(LinkId, &mut Link), Error> {
        let id = handle
            .uint()
            .and_then(|handle| self.session(channel).links.get(&handle).copied());
        let found = id.and_then(|id| Some((id, self.links.get_mut(&id)?)));
        found.ok_or_else(|| {
            Error::new(
                "amqp:session:unattached-handle",
                "a frame is for a link that is not attached",
            )
        })
    }

    /// Without a reply it says that a detach follows. Returns `false` if the attach is answered already.
    fn write_attach(&mut self, id: LinkId, reply: Option<Reply>, out: &mut BytesMut) -> bool {
        let Some((link, unanswered)) = self
            .links
            .get_mut(&id)
            .and_then(|it| it.unanswered.take().map(|first| (it, first)))
        else {
            return false;
        };
        let ((first, address), is_receiver) = (*unanswered, link.is_receiver);
        let own = Terminus {
            address,
            ..Terminus::default()
        };
        let (node, properties) = reply
            .map(|it| (it.node.write(is_receiver), it.properties.into()))
            .unwrap_or_default();
        let mut fields = Vec::from(first);
        fields.resize(14, Value::Null);
        (fields[5], fields[6]) = if is_receiver {
            (node, own.write(false))
        } else {
            (own.write(true), node)
        };
        fields[9] = is_receiver.then_some(Value::Uint(0)).into();
        fields[10] = Value::Ulong(link.message_bytes_max as u64);
        fields[13] = properties;
        let channel = link.channel;
        self.write(channel, code::ATTACH, &fields, out);
        true
    }

    fn give_credit(&mut self, id: LinkId, out: &mut BytesMut) {
        (self.links.entry(id))
            .and_modify(|link| link.limit = link.count.wrapping_add(SENDER_CREDIT));
        self.write_flow(id, out);
    }

    fn write_flow(&mut self, id: LinkId, out: &mut BytesMut) {
        let link = &self.links[&id];
        let (channel, drains) = (link.channel, Value::Bool(link.drains));
        let of_link = [link.handle, link.count, link.credit(), 0].map(Value::Uint);
        let rest = [drains, Value::Bool(false), Value::Null];
        let fields = [&self.session(channel).windows()[..], &of_link, &rest].concat();
        self.write(channel, code::FLOW, &fields, out);
    }
}

fn transaction_of(state: &Value) -> Option<Bytes> {
    let id = state
        .at(0)
        .binary()
        .filter(|_| state.code() == Some(code::TRANSACTIONAL_STATE));
    id.map(|id| Bytes::copy_from_slice(id))
}
