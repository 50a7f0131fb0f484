//! Converts messages between SQS and the form that all protocols share. A sender's [`Draft`] is stored; a receiver gets a [`Content`].

mod attributes;
mod content;
mod draft;
mod headers;
#[cfg(test)]
mod tests;

use bytes::Bytes;
use md5::{Digest, Md5};

pub(crate) use self::attributes::{Attribute, Attributes, Value};
pub(crate) use self::content::{Content, group_id_of};
pub(crate) use self::draft::{Draft, Fifo, id_of};
use crate::wire::hex;

/// The header with the `MessageGroupId` of a standard queue. There it names a tenant and orders nothing, so it must not be a key.
const GROUP_HEADER: &str = "AWS.MessageGroupId";

/// What SQS and SNS know of a message and no other field holds: the content of `ExtraProperties.aws`. It is stored, so only add fields.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Stored {
    /// `AWSTraceHeader`.
    #[prost(string, tag = "1")]
    pub(crate) trace_header: String,
    /// The sender's deduplication id, if the property has a hash of it and its topic or group.
    #[prost(string, tag = "2")]
    pub(crate) deduplication_id: String,
    /// The user who sent it; empty for `anonymous`.
    #[prost(string, tag = "3")]
    pub(crate) sender: String,
    /// An encoded message of `sns`.
    #[prost(bytes = "bytes", tag = "4")]
    pub(crate) sns: Bytes,
}

pub(crate) fn md5_of(body: &str) -> String {
    hex(&Md5::digest(body))
}
