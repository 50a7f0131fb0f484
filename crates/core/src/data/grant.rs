//! A grant: a range of messages that are leased together, in the form that is reported to consumers.

use alloc::vec::Vec;

use crate::data::history::Death;
use crate::data::id::{BodyRef, Fence, LeaseTime, MessageId, Offset, QueueId, WallTime};

/// Neighbouring messages of one queue that were granted together: message `k` of them has
/// `first_offset + k`, `first_fence + k`, `first_message_id + k` and `body.item + k`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grant {
    /// The queue's incarnation.
    pub queue: QueueId,
    /// Offset of the first message.
    pub first_offset: Offset,
    /// How many, at least 1.
    pub count: u32,
    /// The fencing token of the first message. With a lease of 0 ms (peek and release), every message has the token 0:
    /// nothing is leased and nothing can be settled.
    pub first_fence: Fence,
    /// Id of the first message.
    pub first_message_id: MessageId,
    /// Where the first message's body is.
    pub body: BodyRef,
    /// How many times each message has been delivered, including this delivery.
    pub delivery_count: u32,
    /// Whether this queue has leased the messages before: `delivery_count` is above 1, or, from version 4 on, a lease ended without being
    /// counted. Whatever resets the delivery count resets this, too.
    pub delivered_before: bool,
    /// When the lease ends unless extended.
    pub deadline: LeaseTime,
    /// When they were published.
    pub published_at: WallTime,
    /// The dead-letter history, oldest first; empty for other messages. A message with a history always gets
    /// a grant of its own (`count` is 1).
    pub deaths: Vec<Death>,
}
