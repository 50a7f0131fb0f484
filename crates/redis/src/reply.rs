//! A reply before it is written. Its messages are read only then, so a long one takes little memory.

use bytes::Bytes;
use ticketrail_broker::FoundMessages;
use ticketrail_core::TimedOffset;

use crate::wire::{Encoder, Version};

pub(crate) enum Reply {
    Status(&'static str),
    Integer(i64),
    Bulk(Bytes),
    /// Text for people.
    Verbatim(String),
    Id(TimedOffset),
    Null,
    /// What a command answers that has found nothing to take, or whose time is over.
    NullArray,
    Array(Vec<Reply>),
    Set(Vec<Reply>),
    Map(Vec<(&'static str, Reply)>),
    /// A map in RESP3, and an array of pairs in RESP2.
    Pairs(Vec<(Reply, Reply)>),
    Messages(Box<Messages>),
}

pub(crate) struct Messages {
    pub(crate) found: FoundMessages,
    pub(crate) form: Form,
    /// If not, the reply is the first message, or else null.
    pub(crate) is_array: bool,
}

/// How a message appears in a reply.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    /// Its body.
    Element,
    /// Its id and fields. A deleted one is left out.
    Entry,
    /// Its id and fields. A deleted one has null for its fields.
    PendingEntry,
}

impl Reply {
    pub(crate) const OK: Self = Self::Status("OK");

    pub(crate) fn count(count: u64) -> Self {
        Self::Integer(count.try_into().unwrap_or(i64::MAX))
    }

    pub(crate) fn text(text: impl Into<Bytes>) -> Self {
        Self::Bulk(text.into())
    }

    pub(crate) fn array(items: impl IntoIterator<Item = Self>) -> Self {
        Self::Array(items.into_iter().collect())
    }

    pub(crate) fn first(messages: Option<FoundMessages>, form: Form) -> Self {
        messages.map_or(Self::Null, |it| Self::messages(it, form, false))
    }

    pub(crate) fn all(messages: Option<FoundMessages>, form: Form) -> Self {
        messages.map_or(Self::array([]), |it| Self::messages(it, form, true))
    }

    /// Writes the reply, but puts its items on the stack `later`, and returns its messages.
    pub(crate) fn encode(
        self,
        encoder: &mut Encoder<'_>,
        later: &mut Vec<Self>,
    ) -> Option<Box<Messages>> {
        match self {
            Self::Messages(messages) => return Some(messages),
            Self::Status(text) => encoder.status(text),
            Self::Integer(number) => encoder.integer(number),
            Self::Bulk(bytes) => encoder.bulk(&bytes),
            Self::Verbatim(text) => encoder.verbatim(&text),
            Self::Id(id) => encoder.id(id.time.0, id.offset.0),
            Self::Null => encoder.null(),
            Self::NullArray => encoder.null_array(),
            Self::Array(items) => {
                encoder.array(items.len());
                later.extend(items.into_iter().rev());
            }
            Self::Set(items) => {
                encoder.set(items.len());
                later.extend(items.into_iter().rev());
            }
            Self::Map(pairs) => {
                encoder.map(pairs.len());
                let pairs = pairs.into_iter().rev();
                later.extend(pairs.flat_map(|(key, value)| [value, Self::text(key)]));
            }
            Self::Pairs(pairs) if encoder.version == Version::Resp2 => {
                let pairs = pairs.into_iter().map(|(key, it)| Self::array([key, it]));
                later.push(Self::array(pairs));
            }
            Self::Pairs(pairs) => {
                encoder.map(pairs.len());
                later.extend(pairs.into_iter().rev().flat_map(|(key, it)| [it, key]));
            }
        }
        None
    }

    fn messages(found: FoundMessages, form: Form, is_array: bool) -> Self {
        Self::Messages(Box::new(Messages {
            found,
            form,
            is_array,
        }))
    }
}
