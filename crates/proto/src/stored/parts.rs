//! Conversions of small values that many protobuf messages contain.

use std::net::SocketAddr;

use ticketrail_core::command::MessageAt;
use ticketrail_core::{
    BootId, DiskId, End, ExchangeId, Fence, JobId, LeaseTime, MessageId, MovedTo, NodeId, Offset,
    Owner, ProducerId, Progress, QueueId, Rate, SecretId, SecretKind, SessionId, SessionMode,
    TimedOffset, UserId, WallTime,
};

use super::error::DecodeError;
use super::field::{Decoded, Field, convert};
use crate::store;

convert! { newtype u32: SecretKind }
convert! {
    newtype u64: BootId, ExchangeId, Fence, JobId, LeaseTime, MessageId, NodeId, Offset, QueueId,
        Rate, SecretId, UserId, WallTime
}
convert! { newtype u128: DiskId, ProducerId, SessionId }
convert! {
    required u128 => store::Id128;
    required Owner => store::Owner;
    required MessageAt => store::MessageAt;
    required Progress => store::Progress
}

pub(crate) fn id128(value: u128) -> store::Id128 {
    store::Id128 {
        high: (value >> 64) as u64,
        low: value as u64,
    }
}

pub(crate) fn id128_from(value: store::Id128) -> u128 {
    (u128::from(value.high) << 64) | u128::from(value.low)
}

pub(crate) fn owner(value: Owner) -> store::Owner {
    store::Owner {
        node_id: value.node.0,
        boot_id: value.boot.0,
        connection: value.connection,
    }
}

pub(crate) fn owner_from(value: store::Owner) -> Owner {
    Owner {
        node: NodeId(value.node_id),
        boot: BootId(value.boot_id),
        connection: value.connection,
    }
}

pub(crate) fn message_at(value: MessageAt) -> store::MessageAt {
    store::MessageAt {
        queue_id: value.queue.0,
        offset: value.offset.0,
        message_id: value.message.0,
    }
}

pub(crate) fn message_at_from(value: store::MessageAt) -> MessageAt {
    MessageAt {
        queue: QueueId(value.queue_id),
        offset: Offset(value.offset),
        message: MessageId(value.message_id),
    }
}

pub(crate) fn queue_offset(value: MovedTo) -> store::QueueOffset {
    store::QueueOffset {
        queue_id: value.queue.0,
        offset: value.offset.0,
    }
}

pub(crate) fn queue_offset_from(value: store::QueueOffset) -> MovedTo {
    MovedTo {
        queue: QueueId(value.queue_id),
        offset: Offset(value.offset),
    }
}

pub(crate) fn progress(value: &Progress) -> store::Progress {
    store::Progress {
        millionths: value.millionths,
        note: value.note.as_deref().map(str::to_owned),
    }
}

pub(crate) fn progress_from(value: store::Progress) -> Progress {
    Progress {
        millionths: value.millionths,
        note: value.note.map(Into::into),
    }
}

impl From<TimedOffset> for store::TimedOffset {
    fn from(value: TimedOffset) -> Self {
        Self {
            time_ms: value.time.0,
            offset: value.offset.0,
        }
    }
}

impl From<store::TimedOffset> for TimedOffset {
    fn from(value: store::TimedOffset) -> Self {
        Self {
            time: WallTime(value.time_ms),
            offset: Offset(value.offset),
        }
    }
}

pub(crate) fn end(value: Option<End>) -> i32 {
    let stored = match value {
        None => store::End::Unspecified,
        Some(End::Left) => store::End::Left,
        Some(End::Right) => store::End::Right,
    };
    stored.into()
}

pub(crate) fn end_from(stored: i32, field: &'static str) -> Result<Option<End>, DecodeError> {
    match store::End::try_from(stored) {
        Ok(store::End::Unspecified) => Ok(None),
        Ok(store::End::Left) => Ok(Some(End::Left)),
        Ok(store::End::Right) => Ok(Some(End::Right)),
        Err(_) => Err(DecodeError::OutOfRange { field }),
    }
}

/// The usual `key_prefetch` of 1 is not stored, so that the bytes are those of earlier releases.
pub(crate) fn key_prefetch(value: u32) -> Option<u32> {
    (value != 1).then_some(value)
}

pub(crate) fn key_prefetch_from(stored: Option<u32>) -> u32 {
    stored.unwrap_or(1)
}

/// Where a client connects from, as text; empty where that is not known.
pub(crate) fn client(value: Option<SocketAddr>) -> String {
    let text = value.map(|address| address.to_string());
    text.unwrap_or_default()
}

pub(crate) fn client_from(
    text: &str,
    field: &'static str,
) -> Result<Option<SocketAddr>, DecodeError> {
    if text.is_empty() {
        return Ok(None);
    }
    let address = text.parse::<SocketAddr>();
    address
        .map(Some)
        .map_err(|_| DecodeError::OutOfRange { field })
}

/// The default mode is not stored, so that the bytes are those of earlier releases.
pub(crate) fn mode(value: SessionMode) -> Option<store::SessionMode> {
    (value != SessionMode::default()).then_some(store::SessionMode {
        bound: value.bound,
        plain_turns: value.plain_turns,
        sole: value.sole,
        passive: value.passive,
        key: value.key.map_or(0, |key| key.0.get()),
    })
}

pub(crate) fn mode_from(stored: Option<store::SessionMode>) -> SessionMode {
    let stored = stored.unwrap_or_default();
    SessionMode {
        bound: stored.bound,
        plain_turns: stored.plain_turns,
        sole: stored.sole,
        passive: stored.passive,
        key: std::num::NonZeroU64::new(stored.key).map(ticketrail_core::KeyHash),
    }
}

// The frequent commands and the packed rows call the functions above. These let a list of fields use them, too.

impl Field<store::Id128> for u128 {
    fn to_stored(&self) -> store::Id128 {
        id128(*self)
    }

    fn from_stored(stored: store::Id128, _: &'static str) -> Decoded<Self> {
        Ok(id128_from(stored))
    }
}

impl Field<store::Owner> for Owner {
    fn to_stored(&self) -> store::Owner {
        owner(*self)
    }

    fn from_stored(stored: store::Owner, _: &'static str) -> Decoded<Self> {
        Ok(owner_from(stored))
    }
}

impl Field<store::MessageAt> for MessageAt {
    fn to_stored(&self) -> store::MessageAt {
        message_at(*self)
    }

    fn from_stored(stored: store::MessageAt, _: &'static str) -> Decoded<Self> {
        Ok(message_at_from(stored))
    }
}

impl Field<store::QueueOffset> for MovedTo {
    fn to_stored(&self) -> store::QueueOffset {
        queue_offset(*self)
    }

    fn from_stored(stored: store::QueueOffset, _: &'static str) -> Decoded<Self> {
        Ok(queue_offset_from(stored))
    }
}

impl Field<store::Progress> for Progress {
    fn to_stored(&self) -> store::Progress {
        progress(self)
    }

    fn from_stored(stored: store::Progress, _: &'static str) -> Decoded<Self> {
        Ok(progress_from(stored))
    }
}

impl Field<i32> for Option<End> {
    fn to_stored(&self) -> i32 {
        end(*self)
    }

    fn from_stored(stored: i32, field: &'static str) -> Decoded<Self> {
        end_from(stored, field)
    }
}

impl Field<String> for Option<SocketAddr> {
    fn to_stored(&self) -> String {
        client(*self)
    }

    fn from_stored(stored: String, field: &'static str) -> Decoded<Self> {
        client_from(&stored, field)
    }
}
