//! Frames: a type, a channel, a size, the payload, and an end marker.
//!
//! A message is a method, a content header, and as many body frames as its body needs. Frames of other channels may come between them.

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};

use super::error::WireError;
use super::field::{Reader, Writer};
use super::method::Method;
use super::properties::Properties;
use crate::limits::{FRAME_BYTES_MAX, FRAME_BYTES_MIN};

/// What a client sends before its first frame. A server answers any other protocol's greeting with these bytes, and closes.
pub const PROTOCOL_HEADER: [u8; 8] = *b"AMQP\x00\x00\x09\x01";

/// Whether a client's first bytes ask for this protocol. RabbitMQ also serves it after the header of AMQP 0-9.
pub fn is_protocol_header(bytes: &[u8; 8]) -> bool {
    bytes == &PROTOCOL_HEADER || bytes == b"AMQP\x01\x01\x00\x09"
}

const METHOD: u8 = 1;
const CONTENT_HEADER: u8 = 2;
const BODY: u8 = 3;
const HEARTBEAT: u8 = 8;
const END: u8 = 0xCE;
/// The type, the channel and the size.
const HEAD_BYTES: usize = 7;
const OVERHEAD_BYTES: usize = HEAD_BYTES + 1;
/// The only class that has content.
const BASIC_CLASS: u16 = 60;

/// The size of a connection's largest frame, with its head and its end marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FrameSize(u32);

impl FrameSize {
    /// The size before `connection.tune-ok`.
    pub const MIN: Self = Self(FRAME_BYTES_MIN);
    /// The size that `connection.tune` offers.
    pub const MAX: Self = Self(FRAME_BYTES_MAX);
    /// No bound, for frames that cannot be split.
    pub const UNLIMITED: Self = Self(u32::MAX);

    /// Returns `None` outside of [`MIN`](Self::MIN) and [`MAX`](Self::MAX).
    pub fn new(bytes: u32) -> Option<Self> {
        (FRAME_BYTES_MIN..=FRAME_BYTES_MAX)
            .contains(&bytes)
            .then_some(Self(bytes))
    }

    /// The size as a `frame_max`.
    pub fn bytes(self) -> u32 {
        self.0
    }

    fn payload_bytes(self) -> usize {
        self.0 as usize - OVERHEAD_BYTES
    }

    fn exceeded_by(self, payload_bytes: usize) -> WireError {
        WireError::FrameTooLarge {
            bytes: payload_bytes as u64 + OVERHEAD_BYTES as u64,
            bytes_max: self.0,
        }
    }
}

/// One frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    /// Channel 0 is the connection itself.
    pub channel: u16,
    /// What the frame carries.
    pub payload: Payload,
}

/// What a frame carries.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(
    clippy::large_enum_variant,
    reason = "a box would cost each message an allocation"
)]
pub enum Payload {
    /// A request or its answer.
    Method(Method),
    /// The beginning of a message's content.
    ContentHeader {
        /// The size of the whole body, as the sender claims it.
        body_bytes: u64,
        /// The message's properties.
        properties: Properties,
    },
    /// A part of a body.
    Body(Bytes),
    /// A sign of life.
    Heartbeat,
}

impl Frame {
    /// Takes the first frame from `input`, or returns `None` until all of it has arrived.
    ///
    /// # Errors
    /// A wrong type or size is reported as soon as the frame's head has arrived, so no caller buffers such a frame.
    pub fn decode(input: &mut BytesMut, size: FrameSize) -> Result<Option<Self>, WireError> {
        let Some(mut head) = input.get(..HEAD_BYTES) else {
            return Ok(None);
        };
        let (kind, channel, length) = (head.get_u8(), head.get_u16(), head.get_u32() as usize);
        let read: fn(&mut Reader) -> Result<Payload, WireError> = match kind {
            METHOD => |reader| reader.read().map(Payload::Method),
            CONTENT_HEADER => read_content_header,
            BODY => |reader| reader.take(reader.remaining()).map(Payload::Body),
            HEARTBEAT if channel == 0 => |_| Ok(Payload::Heartbeat),
            HEARTBEAT => return Err(WireError::HeartbeatOnChannel(channel)),
            _ => return Err(WireError::UnknownFrameType(kind)),
        };
        // RabbitMQ tolerates clients that count only the payload against the size.
        if length > size.bytes() as usize {
            return Err(size.exceeded_by(length));
        }
        match input.get(HEAD_BYTES + length) {
            None => return Ok(None),
            Some(&END) => {}
            Some(_) => return Err(WireError::MissingFrameEnd),
        }
        input.advance(HEAD_BYTES);
        let mut reader = Reader::new(input.split_to(length).freeze());
        input.advance(1);
        match (read(&mut reader)?, reader.remaining()) {
            (payload, 0) => Ok(Some(Self { channel, payload })),
            (_, bytes) => Err(WireError::TrailingBytes(bytes)),
        }
    }

    /// Appends this frame to `out`. A body is split into as many frames as it needs, and an empty one needs none.
    ///
    /// # Errors
    /// [`WireError::FrameTooLarge`] for a method or properties that do not fit, since they cannot be split. Nothing is appended then.
    pub fn encode(&self, out: &mut BytesMut, size: FrameSize) -> Result<(), WireError> {
        match &self.payload {
            Payload::Method(method) => self.append(METHOD, out, size, |writer| {
                writer.write(method);
            }),
            Payload::ContentHeader {
                body_bytes,
                properties,
            } => self.append(CONTENT_HEADER, out, size, |writer| {
                writer.write(&BASIC_CLASS).write(&0_u16);
                writer.write(body_bytes).write(properties);
            }),
            Payload::Body(body) => body.chunks(size.payload_bytes()).try_for_each(|part| {
                self.append(BODY, out, size, |writer| {
                    writer.put(part);
                })
            }),
            Payload::Heartbeat => self.append(HEARTBEAT, out, size, |_| {}),
        }
    }

    fn append(
        &self,
        kind: u8,
        out: &mut BytesMut,
        size: FrameSize,
        write_payload: impl FnOnce(&mut Writer<'_>),
    ) -> Result<(), WireError> {
        let start = out.len();
        write_payload(Writer::new(out).put(&[0; HEAD_BYTES]));
        let length = out.len() - start - HEAD_BYTES;
        if length > size.payload_bytes() {
            out.truncate(start);
            return Err(size.exceeded_by(length));
        }
        let mut head = &mut out[start..];
        head.put_u8(kind);
        head.put_u16(self.channel);
        head.put_u32(length as u32);
        out.put_u8(END);
        Ok(())
    }
}

fn read_content_header(reader: &mut Reader) -> Result<Payload, WireError> {
    match (reader.read()?, reader.read()?) {
        (BASIC_CLASS, 0) => Ok(Payload::ContentHeader {
            body_bytes: reader.read()?,
            properties: reader.read()?,
        }),
        (class, weight) => Err(WireError::WrongContentHeader { class, weight }),
    }
}
