//! The parts of a settlement as a client gives them, and the answer that it gets.

use bytes::Bytes;
use ticketrail_core::command::SettleKind;
use ticketrail_core::{Fate, Position, SettleStatus};
use ticketrail_proto::error::Problem;
use ticketrail_proto::receipt::Receipt;

/// Deliveries that are settled in the same way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DeliveryRange<'a> {
    pub(crate) first_delivery_id: u64,
    /// The id of the last delivery; equal to the first for a single one.
    pub(crate) last_delivery_id: u64,
    /// How their leases end or go on.
    pub(crate) kind: SettleKind,
    /// Why the work failed; empty for no reason.
    pub(crate) reason: &'a str,
}

/// A delivery that is settled by its receipt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ReceiptItem<'a> {
    /// The receipt, as its client gave it.
    pub(crate) receipt: Bytes,
    /// The decoded receipt.
    pub(crate) lease: Receipt,
    /// How the lease ends or goes on.
    pub(crate) kind: SettleKind,
    /// Why the work failed; empty for no reason.
    pub(crate) reason: &'a str,
}

/// How a client identifies deliveries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Named {
    /// By the first and the last of their numbers.
    Ids(u64, u64),
    /// By a receipt.
    Receipt(Bytes),
}

/// A part of a settlement that is wrong in itself, and why.
pub(crate) type Wrong = (Named, Problem);

/// What became of the settlements of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    /// All settlements up to this one are complete; they are counted from 1.
    pub through_settlement: u64,
    /// Deliveries whose settlement was not OK.
    pub exceptions: Vec<Exception>,
    /// What became of nacked and rejected deliveries. If there are many, only the first ones are named.
    pub fates: Vec<(Named, Fate)>,
    /// Commit position; `None` where there was nothing to ask the log.
    pub position: Option<Position>,
}

/// Deliveries whose settlement was not OK.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exception {
    /// The settlement that named them.
    pub settlement: u64,
    /// The deliveries concerned.
    pub named: Named,
    /// The result of their settlement.
    pub status: SettleStatus,
    /// What is wrong with an `Invalid` settlement. If there are many, only the first ones have it.
    pub problem: Option<Problem>,
}
