//! Requests and responses as bytes, without IO.
//!
//! A field is stated as `name: Type [versions] = default`, in the order of Kafka's message specifications. Without versions it is in all
//! that we speak. A request has the default in a field that its version lacks. We need no tagged field: they are skipped, and never sent.
#![allow(dead_code, reason = "a request has all fields of its specification")]

macro_rules! message {
    (@default) => { Default::default() };
    (@default $value:expr) => { $value };
    (@has $version:expr) => { true };
    (@has $version:expr, $versions:pat) => { matches!($version, $versions) };
    ($(#[$doc:meta])* $name:ident { $($field:ident: $type:ty $(= $default:expr)?),* }) => {
        $(#[$doc])*
        #[derive(Clone)]
        pub(crate) struct $name { $(pub(crate) $field: $type),* }

        impl Default for $name {
            fn default() -> Self {
                Self { $($field: message!(@default $($default)?)),* }
            }
        }
    };
}

macro_rules! requests {
    ($($(#[$doc:meta])* $name:ident { $($field:ident: $type:ty $([$versions:pat])? $(= $default:expr)?),* $(,)? })*) => {$(
        message!($(#[$doc])* $name { $($field: $type $(= $default)?),* });

        impl $crate::wire::Decode for $name {
            fn decode(reader: &mut $crate::wire::Reader) -> Result<Self, $crate::wire::Malformed> {
                let mut message = Self::default();
                $(if message!(@has reader.version $(, $versions)?) {
                    message.$field = reader.read()?;
                })*
                reader.skip_tags()?;
                Ok(message)
            }
        }
    )*};
}

macro_rules! responses {
    ($($(#[$doc:meta])* $name:ident { $($field:ident: $type:ty $([$versions:pat])? $(= $default:expr)?),* $(,)? })*) => {$(
        message!($(#[$doc])* $name { $($field: $type $(= $default)?),* });

        impl $crate::wire::Encode for $name {
            fn encode(&self, writer: &mut $crate::wire::Writer) {
                $(if message!(@has writer.version $(, $versions)?) {
                    writer.write(&self.$field);
                })*
                writer.no_tags();
            }
        }
    )*};
}

mod cluster;
mod data;
mod groups;
mod reader;
#[cfg(test)]
mod tests;
mod topics;
mod transactions;
mod unsupported;
mod writer;

use std::ops::RangeInclusive;

pub(crate) use self::cluster::*;
pub(crate) use self::data::*;
pub(crate) use self::groups::*;
pub(crate) use self::reader::{Decode, Header, Malformed, Reader};
pub(crate) use self::topics::*;
pub(crate) use self::transactions::*;
pub(crate) use self::unsupported::*;
pub(crate) use self::writer::{Encode, NoItems, Writer};
use crate::error::Error;

/// The value of a field with authorized operations that the client has not asked for.
pub(crate) const OPERATIONS_OMITTED: i32 = i32::MIN;

/// A call of the protocol.
pub(crate) struct Api {
    pub(crate) key: i16,
    /// Its name in the metrics.
    pub(crate) method: &'static str,
    pub(crate) versions: RangeInclusive<i16>,
    /// The first version with compact lengths and tagged fields.
    pub(crate) flexible_from: i16,
}

impl Api {
    const NEVER_FLEXIBLE: i16 = i16::MAX;

    const fn new(
        key: i16,
        method: &'static str,
        versions: RangeInclusive<i16>,
        flexible_from: i16,
    ) -> Self {
        Self {
            key,
            method,
            versions,
            flexible_from,
        }
    }
}

/// The request of a call.
pub(crate) trait Request: Decode + Send + 'static {
    const API: Api;
    type Response: Encode + Send;

    /// The response that refuses the whole request.
    fn refuse(self, error: &Error) -> Self::Response;

    /// Whether the client expects that response and would understand it. If not, it only sees its connection close.
    fn takes_refusal(&self, _error: &Error, _version: i16) -> bool {
        true
    }
}

/// A topic with something for each of some partitions, as most requests and responses have it.
#[derive(Clone, Default)]
pub(crate) struct Topic<P> {
    pub(crate) name: String,
    pub(crate) partitions: Vec<P>,
}

/// Answers each partition of each topic.
pub(crate) fn map_partitions<P, A>(
    topics: Vec<Topic<P>>,
    mut answer: impl FnMut(&str, P) -> A,
) -> Vec<Topic<A>> {
    map(topics, |Topic { name, partitions }| Topic {
        partitions: map(partitions, |it| answer(&name, it)),
        name,
    })
}

fn map<T, A>(items: Vec<T>, answer: impl FnMut(T) -> A) -> Vec<A> {
    items.into_iter().map(answer).collect()
}
