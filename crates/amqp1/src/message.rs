//! The sections of a message (part 3 of the standard).

use bytes::{BufMut as _, Bytes, BytesMut};

use crate::error::Error;
use crate::wire::{Map, Reader, Value, code, put_binary, put_descriptor, put_fields, put_text};

/// A message. Its body is not read, unless a dialect asks for that.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Message {
    /// Whether its sender wants it on disk. All messages are stored alike.
    pub is_durable: bool,
    /// Its priority.
    pub priority: Option<u8>,
    /// Its time to live in milliseconds.
    pub ttl_ms: Option<u32>,
    /// How many deliveries of it have failed.
    pub delivery_count: u32,
    /// The annotations for the next hop.
    pub delivery_annotations: Map,
    /// Its annotations.
    pub annotations: Map,
    /// The standard's properties.
    pub properties: Properties,
    /// The program's properties.
    pub application: Map,
    /// Its body.
    pub body: Body,
    /// Its footer.
    pub footer: Map,
}

/// The standard's properties of a message, in their order. An absent one is null.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Properties(pub [Value; 13]);

#[expect(missing_docs, reason = "the standard's names")]
impl Properties {
    pub const MESSAGE_ID: usize = 0;
    pub const USER_ID: usize = 1;
    pub const TO: usize = 2;
    pub const SUBJECT: usize = 3;
    pub const REPLY_TO: usize = 4;
    pub const CORRELATION_ID: usize = 5;
    pub const CONTENT_TYPE: usize = 6;
    pub const CONTENT_ENCODING: usize = 7;
    pub const ABSOLUTE_EXPIRY_TIME: usize = 8;
    pub const CREATION_TIME: usize = 9;
    pub const GROUP_ID: usize = 10;
    pub const REPLY_TO_GROUP_ID: usize = 12;

    pub(crate) fn of(list: Value) -> Self {
        let mut all = Self::default();
        for (own, given) in all.0.iter_mut().zip(list.into_list()) {
            *own = given;
        }
        all
    }
}

/// The body of a message.
#[derive(Clone, Debug, PartialEq)]
pub enum Body {
    /// One section of data.
    Data(Bytes),
    /// A value that is a string, in UTF-8.
    Text(Bytes),
    /// Any other sections, or none, as their sender wrote them.
    Sections(Bytes),
}

impl Default for Body {
    fn default() -> Self {
        Self::Sections(Bytes::new())
    }
}

impl Body {
    /// A body that is one value.
    #[must_use]
    pub fn of(value: &Value) -> Self {
        let mut out = BytesMut::new();
        put_descriptor(code::VALUE, &mut out);
        value.put(&mut out);
        Self::Sections(out.freeze())
    }

    /// Reads a body that is one value.
    ///
    /// # Errors
    /// It is something else, or malformed.
    pub fn value(&self) -> Result<Value, Error> {
        match self {
            Self::Text(text) => Ok(Value::String(String::from_utf8_lossy(text).into_owned())),
            Self::Data(bytes) => Ok(Value::Binary(bytes.clone())),
            Self::Sections(bytes) if bytes.is_empty() => Ok(Value::Null),
            Self::Sections(bytes) => {
                let section = Reader::new(bytes.clone()).value();
                Ok(section.map_err(Error::malformed)?.into_plain())
            }
        }
    }

    /// The contents of its sections of data.
    ///
    /// # Errors
    /// It has another section.
    pub fn data(&self) -> Result<Vec<Bytes>, Error> {
        let (mut all, wrong) = (Vec::new(), "a batch must have only sections of data");
        match self {
            Self::Data(bytes) => all.push(bytes.clone()),
            Self::Text(_) => return Err(Error::malformed(wrong)),
            Self::Sections(bytes) => {
                let mut reader = Reader::new(bytes.clone());
                while !reader.bytes.is_empty() {
                    match (reader.descriptor(), reader.skip()) {
                        (Ok(code::DATA), Ok((0xa0 | 0xb0, data))) => all.push(data),
                        _ => return Err(Error::malformed(wrong)),
                    }
                }
            }
        }
        Ok(all)
    }

    /// Whether these are whole sections of a body, which a client can be sent as they are.
    pub(crate) fn are_sections(bytes: &Bytes) -> bool {
        let mut reader = Reader::new(bytes.clone());
        while !reader.bytes.is_empty() {
            if !matches!(reader.descriptor(), Ok(code::DATA..=code::VALUE))
                || reader.skip().is_err()
            {
                return false;
            }
        }
        true
    }
}

impl Message {
    /// Reads the payload of a transfer.
    ///
    /// # Errors
    /// It is malformed.
    pub fn decode(payload: Bytes) -> Result<Self, Error> {
        Self::read(&payload).map_err(Error::malformed)
    }

    fn read(payload: &Bytes) -> Result<Self, &'static str> {
        let (mut message, mut reader) = (Self::default(), Reader::new(payload.clone()));
        let (mut last, mut body_start) = (0, None);
        while !reader.bytes.is_empty() {
            let start = payload.len() - reader.bytes.len();
            let section = reader.descriptor()?;
            let is_body = |section| (code::DATA..=code::VALUE).contains(&section);
            if is_body(section) {
                if body_start.is_some() && !is_body(last) {
                    return Err("the sections of a body must follow each other");
                }
                let first = *body_start.get_or_insert(start);
                message.body = match (section, reader.skip()?) {
                    (code::DATA, (0xa0 | 0xb0, data)) if first == start => Body::Data(data),
                    (code::VALUE, (0xa1 | 0xb1, text))
                        if first == start && str::from_utf8(&text).is_ok() =>
                    {
                        Body::Text(text)
                    }
                    _ => Body::Sections(payload.slice(first..payload.len() - reader.bytes.len())),
                };
            } else {
                message.set(section, reader.value()?)?;
            }
            last = section;
        }
        Ok(message)
    }

    fn set(&mut self, section: u64, value: Value) -> Result<(), &'static str> {
        match section {
            code::HEADER => {
                self.is_durable = value.at(0).is_true();
                self.priority = value.at(1).integer().and_then(|it| it.try_into().ok());
                let ttl = value.at(2).integer();
                self.ttl_ms = ttl.map(|it| it.try_into().unwrap_or(u32::MAX));
            }
            code::DELIVERY_ANNOTATIONS => self.delivery_annotations = value.into_map(),
            code::MESSAGE_ANNOTATIONS => self.annotations = value.into_map(),
            code::PROPERTIES => self.properties = Properties::of(value),
            code::APPLICATION_PROPERTIES => self.application = value.into_map(),
            code::FOOTER => self.footer = value.into_map(),
            _ => return Err("a message has an unknown section"),
        }
        Ok(())
    }

    /// Its bytes.
    #[must_use]
    pub fn encode(self) -> Bytes {
        let mut out = BytesMut::new();
        self.put(&mut out);
        out.freeze()
    }

    pub(crate) fn put(self, out: &mut BytesMut) {
        let header = [
            Value::Bool(self.is_durable),
            self.priority.map(Value::Ubyte).into(),
            self.ttl_ms.map(Value::Uint).into(),
            Value::Null,
            Value::Uint(self.delivery_count),
        ];
        put_fields(code::HEADER, &header, out);
        put_map(code::DELIVERY_ANNOTATIONS, self.delivery_annotations, out);
        put_map(code::MESSAGE_ANNOTATIONS, self.annotations, out);
        put_fields(code::PROPERTIES, &self.properties.0, out);
        put_map(code::APPLICATION_PROPERTIES, self.application, out);
        match &self.body {
            Body::Data(bytes) => {
                put_descriptor(code::DATA, out);
                put_binary(bytes, out);
            }
            Body::Text(text) => {
                put_descriptor(code::VALUE, out);
                put_text(text, out);
            }
            Body::Sections(bytes) => out.put_slice(bytes),
        }
        put_map(code::FOOTER, self.footer, out);
    }
}

fn put_map(section: u64, map: Map, out: &mut BytesMut) {
    if !map.0.is_empty() {
        put_descriptor(section, out);
        Value::Map(map).put(out);
    }
}
