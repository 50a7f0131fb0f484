//! Sessions. Each answers on the channel of its client, and writes no more transfers than the client's window takes.

use std::collections::{BTreeMap, VecDeque};

use bytes::{BufMut as _, Bytes, BytesMut};

use super::{Arrival, Endpoint, Event, LinkId, framing};
use crate::error::Error;
use crate::limits::{AMQP1_SESSIONS_MAX, UNSENT_BYTES_MAX};
use crate::wire::{Value, code, put_fields};

/// The node's own windows. They never close.
const WINDOW: u32 = i32::MAX as u32;

#[derive(Default)]
pub(super) struct Session {
    /// The client's handles.
    pub(super) links: BTreeMap<u32, LinkId>,
    /// The node's handles: how many there were, and those of them that are free again.
    pub(super) handles: (u32, Vec<u32>),
    /// The node's deliveries that the client has not settled, with their tags.
    pub(super) unsettled: BTreeMap<u32, (LinkId, Bytes)>,
    pub(super) next_delivery: u32,
    pub(super) next_incoming: u32,
    /// The numbers of the next transfer that is made, and of the next that is written.
    next_outgoing: u32,
    next_written: u32,
    /// The number of the first transfer that the client does not take yet.
    window_end: u32,
    /// The frames that wait for the window, and whether each is a transfer.
    waiting: VecDeque<(Bytes, bool)>,
}

/// Neighbouring deliveries of a session that end alike.
pub(super) struct Run {
    pub(super) channel: u16,
    /// Whether the client has sent them.
    pub(super) are_incoming: bool,
    pub(super) first: u32,
    pub(super) last: u32,
    pub(super) state: Value,
}

impl Session {
    /// The first fields of a flow.
    pub(super) fn windows(&self) -> [Value; 4] {
        [self.next_incoming, WINDOW, self.next_outgoing, WINDOW].map(Value::Uint)
    }

    /// Counts a transfer as written, if the window takes it.
    fn takes_transfer(&mut self) -> bool {
        let takes = self
            .window_end
            .wrapping_sub(self.next_written)
            .cast_signed()
            > 0;
        self.next_written = self.next_written.wrapping_add(takes.into());
        takes
    }
}

impl Endpoint {
    pub(super) fn read_of_session(
        &mut self,
        (channel, performative): (u16, u64),
        fields: &Value,
        payload: Bytes,
        arrivals: &mut Vec<Arrival>,
        out: &mut BytesMut,
    ) -> Result<(), Error> {
        if self.unsent_bytes > UNSENT_BYTES_MAX {
            let text = "too many answers wait for the window of a session; widen it";
            return Err(Error::new("amqp:resource-limit-exceeded", text));
        }
        match (performative, self.sessions.contains_key(&channel)) {
            (code::BEGIN, false) if channel < AMQP1_SESSIONS_MAX => {
                self.begin(channel, fields, out)
            }
            (code::BEGIN, _) => {
                return Err(framing(
                    "a session needs a free channel, up to `channel-max`",
                ));
            }
            (_, false) => return Err(framing("a frame is for a session that has not begun")),
            (code::END, _) => self.end(channel, arrivals, out),
            (code::FLOW, _) => {
                self.read_window(channel, fields, out);
                self.read_flow(channel, fields, arrivals, out)?;
            }
            (code::ATTACH, _) => self.read_attach(channel, fields, arrivals, out)?,
            (code::TRANSFER, _) => self.read_transfer(channel, fields, payload, arrivals, out)?,
            (code::DISPOSITION, _) => self.read_disposition(channel, fields, arrivals)?,
            (code::DETACH, _) => self.read_detach(channel, fields, arrivals)?,
            _ => return Err(framing("a frame is of an unknown kind")),
        }
        Ok(())
    }

    pub(super) fn session(&mut self, channel: u16) -> &mut Session {
        let session = self.sessions.get_mut(&channel);
        session.expect("a frame or a link has a session")
    }

    /// Writes the disposition that is being gathered. Other frames must not overtake it.
    pub fn flush(&mut self, out: &mut BytesMut) {
        if let Some(run) = self.run.take() {
            let (role, settled) = (Value::Bool(run.are_incoming), Value::Bool(true));
            let fields = [
                role,
                Value::Uint(run.first),
                Value::Uint(run.last),
                settled,
                run.state,
                Value::Null,
            ];
            self.write(run.channel, code::DISPOSITION, &fields, out);
        }
    }

    pub(super) fn write(
        &mut self,
        channel: u16,
        performative: u64,
        fields: &[Value],
        out: &mut BytesMut,
    ) {
        self.flush(out);
        let start = out.len();
        put_frame((0, channel), performative, fields, out);
        self.send_or_keep(channel, start, false, out);
    }

    /// The frame from `start` on stays in the output, or waits for its turn.
    pub(super) fn send_or_keep(
        &mut self,
        channel: u16,
        start: usize,
        is_transfer: bool,
        out: &mut BytesMut,
    ) {
        let session = self.session(channel);
        session.next_outgoing = session.next_outgoing.wrapping_add(is_transfer.into());
        if !session.waiting.is_empty() || is_transfer && !session.takes_transfer() {
            let frame = Bytes::copy_from_slice(&out[start..]);
            session.waiting.push_back((frame, is_transfer));
            self.unsent_bytes += out.len() - start;
            out.truncate(start);
        }
    }

    fn begin(&mut self, channel: u16, fields: &Value, out: &mut BytesMut) {
        let session = Session {
            next_incoming: fields.at(1).uint().unwrap_or(0),
            window_end: fields.at(2).uint().unwrap_or(0).min(WINDOW),
            ..Session::default()
        };
        self.sessions.insert(channel, session);
        let mut answer = [const { Value::Null }; 8];
        answer[0] = Value::Ushort(channel);
        answer[1..5].clone_from_slice(&[0, WINDOW, WINDOW, u32::MAX].map(Value::Uint));
        self.write(channel, code::BEGIN, &answer, out);
    }

    fn end(&mut self, channel: u16, arrivals: &mut Vec<Arrival>, out: &mut BytesMut) {
        self.flush(out);
        let ids = self
            .links
            .iter()
            .filter(|(_, link)| link.channel == channel);
        for id in Vec::from_iter(ids.map(|(id, _)| *id)) {
            if self.forget_link(id) {
                arrivals.push(Arrival::Link(id, Event::Detach(false)));
            }
        }
        let waiting = self
            .sessions
            .remove(&channel)
            .into_iter()
            .flat_map(|it| it.waiting);
        self.unsent_bytes -= waiting.map(|(frame, _)| frame.len()).sum::<usize>();
        put_frame((0, channel), code::END, &[Value::Null], out);
    }

    fn read_window(&mut self, channel: u16, flow: &Value, out: &mut BytesMut) {
        let session = self.session(channel);
        let window = flow.at(1).uint().unwrap_or(0).min(WINDOW);
        session.window_end = flow.at(0).uint().unwrap_or(0).wrapping_add(window);
        let start = out.len();
        while let Some(&(_, is_transfer)) = session.waiting.front()
            && (!is_transfer || session.takes_transfer())
            && let Some((frame, _)) = session.waiting.pop_front()
        {
            out.put_slice(&frame);
        }
        self.unsent_bytes -= out.len() - start;
    }
}

/// Writes a frame of a type, on a channel.
pub(super) fn put_frame(
    (kind, channel): (u8, u16),
    performative: u64,
    fields: &[Value],
    out: &mut BytesMut,
) {
    let start = out.len();
    out.put_slice(&[0, 0, 0, 0, 2, kind]);
    out.put_u16(channel);
    put_fields(performative, fields, out);
    set_frame_size(start, out);
}

/// The frame that begins at `start` ends here.
pub(super) fn set_frame_size(start: usize, out: &mut BytesMut) {
    let size = (out.len() - start) as u32;
    out[start..start + 4].copy_from_slice(&size.to_be_bytes());
}
