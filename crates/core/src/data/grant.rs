//! A grant: messages that are leased together, as consumers are told of them.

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
    /// Fencing number of the first. 0 for all of them where the lease was 0 ms (peek and
    /// release): nothing is held and nothing can be settled.
    pub first_fence: Fence,
    /// Id of the first message.
    pub first_message_id: MessageId,
    /// Where the first message's body is.
    pub body: BodyRef,
    /// How many times these were granted, this time included.
    pub delivery_count: u32,
    /// When the lease ends unless extended.
    pub deadline: LeaseTime,
    /// When they were published.
    pub published_at: WallTime,
    /// Death history, oldest first; empty but for dead letters. A message with one is always
    /// granted alone (`count` 1).
    pub deaths: Vec<Death>,
}
