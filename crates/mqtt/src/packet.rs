//! Packets as bytes.

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use ticketrail_destinations::{Frame, Refusal};

use crate::limits::MQTT_FILTERS_MAX;

/// The first bytes of the packets that a node sends.
pub(crate) const CONNACK: u8 = 0x20;
pub(crate) const PUBACK: u8 = 0x40;
pub(crate) const PUBREC: u8 = 0x50;
pub(crate) const PUBCOMP: u8 = 0x70;
pub(crate) const SUBACK: u8 = 0x90;
pub(crate) const UNSUBACK: u8 = 0xb0;
pub(crate) const PINGRESP: u8 = 0xd0;

type Result<T> = std::result::Result<T, Refusal>;

/// What a client sends. A number is a packet identifier.
pub(crate) enum Packet {
    Connect(Box<Hello>),
    /// A `CONNECT` of MQTT 5, or of another unknown version.
    OtherVersion,
    Publish(u16, Publish),
    Acknowledge(u16),
    Release(u16),
    /// Filters, each with the QoS that is asked for.
    Subscribe(u16, Vec<(String, u8)>),
    Unsubscribe(u16, Vec<String>),
    Ping,
    Disconnect,
}

pub(crate) struct Hello {
    pub(crate) client_id: String,
    pub(crate) is_clean: bool,
    pub(crate) keep_alive_s: u16,
    pub(crate) will: Option<Publish>,
    pub(crate) user: String,
    pub(crate) password: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Publish {
    pub(crate) topic: String,
    pub(crate) payload: Bytes,
    pub(crate) qos: u8,
    pub(crate) retains: bool,
}

fn malformed(why: &str) -> Refusal {
    Refusal::other(format!("a packet of MQTT is malformed: {why}"))
}

/// The sizes of the fixed header and of the rest; `None` until the header is whole.
fn sizes(input: &[u8]) -> Result<Option<(usize, usize)>> {
    let mut rest = 0;
    for (place, byte) in input.iter().skip(1).take(4).enumerate() {
        rest |= usize::from(byte & 0x7f) << (7 * place);
        if byte & 0x80 == 0 {
            return Ok(Some((place + 2, rest)));
        }
    }
    match input.len() {
        ..5 => Ok(None),
        _ => Err(malformed("its length has more than four bytes")),
    }
}

pub(crate) fn frame(input: &[u8]) -> Result<Frame> {
    Ok(match sizes(input)?.map(|(header, rest)| header + rest) {
        Some(size) if size <= input.len() => Frame::Whole(size),
        size => Frame::Partial(size),
    })
}

/// Reads a whole frame.
pub(crate) fn read(frame: Bytes) -> Result<Packet> {
    let (header, _) = sizes(&frame)?.ok_or_else(ends_early)?;
    let (first, mut body) = (frame[0], Reader(frame.slice(header..)));
    // Clients of 3.1 may set the flag DUP on packets that they repeat.
    let packet = match first & !0x08 {
        0x10 => return body.connect(),
        0x30..=0x35 => {
            let (topic, qos) = (body.text()?, first >> 1 & 3);
            let id = if qos == 0 { 0 } else { body.id()? };
            let (payload, retains) = (std::mem::take(&mut body.0), first & 1 == 1);
            Packet::Publish(
                id,
                Publish {
                    topic,
                    payload,
                    qos,
                    retains,
                },
            )
        }
        PUBACK => Packet::Acknowledge(body.id()?),
        0x62 => Packet::Release(body.id()?),
        0x82 => Packet::Subscribe(
            body.id()?,
            body.list(|it| Ok((it.text()?, qos(it.byte()?)?)))?,
        ),
        0xa2 => Packet::Unsubscribe(body.id()?, body.list(Reader::text)?),
        0xc0 => Packet::Ping,
        0xe0 => Packet::Disconnect,
        _ => {
            return Err(malformed(&format!(
                "a client cannot send one that begins with {first:#04x}"
            )));
        }
    };
    body.end(packet)
}

fn qos(byte: u8) -> Result<u8> {
    (byte <= 2)
        .then_some(byte)
        .ok_or_else(|| malformed("a QoS must be 0, 1 or 2"))
}

fn ends_early() -> Refusal {
    malformed("it ends too early")
}

struct Reader(Bytes);

impl Reader {
    fn byte(&mut self) -> Result<u8> {
        self.0.try_get_u8().map_err(|_| ends_early())
    }

    fn number(&mut self) -> Result<u16> {
        self.0.try_get_u16().map_err(|_| ends_early())
    }

    fn id(&mut self) -> Result<u16> {
        Some(self.number()?)
            .filter(|it| *it != 0)
            .ok_or_else(|| malformed("its identifier is 0"))
    }

    fn bytes(&mut self) -> Result<Bytes> {
        let size = usize::from(self.number()?);
        (size <= self.0.len())
            .then(|| self.0.split_to(size))
            .ok_or_else(ends_early)
    }

    fn text(&mut self) -> Result<String> {
        let text = String::from_utf8(self.bytes()?.into())
            .ok()
            .filter(|it| !it.contains('\0'));
        text.ok_or_else(|| malformed("a text must be UTF-8 without a null character"))
    }

    fn list<T>(&mut self, one: impl Fn(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut all = vec![one(self)?];
        while !self.0.is_empty() {
            if all.len() == MQTT_FILTERS_MAX {
                return Err(Refusal::other(format!(
                    "a packet may have {MQTT_FILTERS_MAX} topic filters"
                )));
            }
            all.push(one(self)?);
        }
        Ok(all)
    }

    fn end(self, packet: Packet) -> Result<Packet> {
        self.0
            .is_empty()
            .then_some(packet)
            .ok_or_else(|| malformed("it has bytes after its end"))
    }

    fn connect(mut self) -> Result<Packet> {
        if !matches!((&*self.text()?, self.byte()?), ("MQTT", 4) | ("MQIsdp", 3)) {
            return Ok(Packet::OtherVersion);
        }
        let (flags, keep_alive_s, client_id) = (self.byte()?, self.number()?, self.text()?);
        let has = |bit: u8| flags & bit != 0;
        if has(0x01) || !has(0x04) && has(0x38) {
            return Err(malformed("its flags contradict each other"));
        }
        let will = match has(0x04) {
            true => Some(Publish {
                topic: self.text()?,
                // A slice would keep the connection's whole buffer.
                payload: Bytes::copy_from_slice(&self.bytes()?),
                qos: qos(flags >> 3 & 3)?,
                retains: has(0x20),
            }),
            false => None,
        };
        let mut text_if = |bit| {
            if has(bit) {
                self.text()
            } else {
                Ok(String::new())
            }
        };
        let (user, password, is_clean) = (text_if(0x80)?, text_if(0x40)?, has(0x02));
        let hello = Hello {
            client_id,
            is_clean,
            keep_alive_s,
            will,
            user,
            password,
        };
        self.end(Packet::Connect(Box::new(hello)))
    }
}

pub(crate) fn write(first: u8, parts: &[&[u8]], out: &mut BytesMut) {
    let mut rest: usize = parts.iter().map(|it| it.len()).sum();
    out.put_u8(first);
    while rest >= 0x80 {
        out.put_u8(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.put_u8(rest as u8);
    parts.iter().for_each(|part| out.put_slice(part));
}

impl Publish {
    pub(crate) fn write(&self, id: u16, is_repeated: bool, out: &mut BytesMut) {
        let first = 0x30 | u8::from(is_repeated) << 3 | self.qos << 1 | u8::from(self.retains);
        let (size, id) = ((self.topic.len() as u16).to_be_bytes(), id.to_be_bytes());
        let id = if self.qos == 0 { &[] } else { &id[..] };
        write(
            first,
            &[&size, self.topic.as_bytes(), id, &self.payload],
            out,
        );
    }
}
