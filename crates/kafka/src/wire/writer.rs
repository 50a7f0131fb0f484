//! Encodes a response as a list of parts, so that large records are not copied.

use bytes::Bytes;

use super::{Api, ApiVersionsRequest, Request, Topic};
use crate::error::Code;
use crate::limits::COPIED_BYTES_MAX;

/// An array that is always empty here.
#[derive(Clone, Default)]
pub(crate) struct NoItems;

pub(crate) trait Encode {
    fn encode(&self, writer: &mut Writer);
}

pub(crate) struct Writer {
    copied: Vec<u8>,
    /// The bytes that were not copied, each with its place in `copied`.
    shared: Vec<(usize, Bytes)>,
    pub(super) version: i16,
    is_flexible: bool,
}

impl Writer {
    /// The parts of a response's frame, with length and header.
    pub(crate) fn frame(
        api: &Api,
        version: i16,
        correlation_id: i32,
        response: &dyn Encode,
    ) -> Vec<Bytes> {
        let mut writer = Self::new(version, version >= api.flexible_from);
        writer.write(&correlation_id);
        // A client reads this header before it knows which versions the node has.
        if api.key != ApiVersionsRequest::API.key {
            writer.no_tags();
        }
        response.encode(&mut writer);
        writer.finish()
    }

    /// The parts of a frame without a header, as in a login after SaslHandshake 0.
    pub(crate) fn raw_frame(bytes: &Bytes) -> Vec<Bytes> {
        let mut writer = Self::new(0, false);
        writer.append(bytes);
        writer.finish()
    }

    pub(super) fn write(&mut self, value: &impl Encode) {
        value.encode(self);
    }

    pub(super) fn no_tags(&mut self) {
        if self.is_flexible {
            self.copied.push(0);
        }
    }

    /// The length of an array or of bytes.
    pub(super) fn length(&mut self, length: usize) {
        match self.is_flexible {
            true => self.varint(length + 1),
            false => self.write(&(length as i32)),
        }
    }

    fn new(version: i16, is_flexible: bool) -> Self {
        let mut copied = Vec::with_capacity(128);
        copied.extend([0; size_of::<i32>()]);
        Self {
            copied,
            shared: Vec::new(),
            version,
            is_flexible,
        }
    }

    fn finish(mut self) -> Vec<Bytes> {
        let shared: usize = self.shared.iter().map(|(_, bytes)| bytes.len()).sum();
        let (length, rest) = self.copied.split_at_mut(size_of::<i32>());
        length.copy_from_slice(&((rest.len() + shared) as i32).to_be_bytes());
        let (copied, mut parts, mut from) = (Bytes::from(self.copied), Vec::new(), 0);
        for (place, bytes) in self.shared {
            parts.extend([copied.slice(from..place), bytes]);
            from = place;
        }
        parts.push(copied.slice(from..));
        parts.retain(|part| !part.is_empty());
        parts
    }

    fn varint(&mut self, mut value: usize) {
        while value >= 0x80 {
            self.copied.push(value as u8 | 0x80);
            value >>= 7;
        }
        self.copied.push(value as u8);
    }

    fn string(&mut self, text: Option<&str>) {
        let bytes = text.map(|text| &text.as_bytes()[..text.len().min(i16::MAX as usize)]);
        match self.is_flexible {
            true => self.varint(bytes.map_or(0, |it| it.len() + 1)),
            false => self.write(&bytes.map_or(-1, |it| it.len() as i16)),
        }
        self.copied.extend_from_slice(bytes.unwrap_or_default());
    }

    fn append(&mut self, bytes: &Bytes) {
        match bytes.len() <= COPIED_BYTES_MAX {
            true => self.copied.extend_from_slice(bytes),
            false => self.shared.push((self.copied.len(), bytes.clone())),
        }
    }
}

macro_rules! encode {
    ($($($type:ty),+ => |$value:pat_param, $writer:ident| $write:expr;)*) => {$($(
        impl Encode for $type {
            fn encode(&self, $writer: &mut Writer) {
                let $value = self;
                $write
            }
        }
    )+)*};
}

encode! {
    i8, i16, i32, i64, u128 => |number, writer| writer.copied.extend_from_slice(&number.to_be_bytes());
    bool => |flag, writer| writer.write(&i8::from(*flag));
    Code => |code, writer| writer.write(&(*code as i16));
    String, &str => |text, writer| writer.string(Some(text));
    Option<String> => |text, writer| writer.string(text.as_deref());
    Option<&str> => |text, writer| writer.string(*text);
    NoItems => |_, writer| writer.length(0);
}

impl Encode for Bytes {
    fn encode(&self, writer: &mut Writer) {
        writer.length(self.len());
        writer.append(self);
    }
}

impl<T: Encode> Encode for Vec<T> {
    fn encode(&self, writer: &mut Writer) {
        writer.length(self.len());
        self.iter().for_each(|item| writer.write(item));
    }
}

impl<P: Encode> Encode for Topic<P> {
    fn encode(&self, writer: &mut Writer) {
        writer.write(&self.name);
        writer.write(&self.partitions);
        writer.no_tags();
    }
}
