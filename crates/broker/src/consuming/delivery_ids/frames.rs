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
    /// How to settle the deliveries, such as ack or extend.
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
    /// How to settle the delivery, such as ack or extend.
    pub(crate) kind: SettleKind,
    /// Why the work failed; empty for no reason.
    pub(crate) reason: &'a str,
}

/// How a client identifies deliveries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Named {
    /// By an inclusive range of delivery ids: (first, last).
    Ids(u64, u64),
    /// By a receipt.
    Receipt(Bytes),
}

/// An invalid part of a settlement, as (the deliveries that it names, the error).
pub(crate) type Wrong = (Named, Problem);

/// The results of the settlements in one command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    /// All settlements up to this one are complete; they are counted from 1.
    pub through_settlement: u64,
    /// Deliveries whose settlement was not OK.
    pub exceptions: Vec<Exception>,
    /// What happened to nacked and rejected deliveries. A long list is truncated.
    pub fates: Vec<(Named, Fate)>,
    /// The commit position; `None` if nothing had to be written to the log.
    pub position: Option<Position>,
}

/// Deliveries whose settlement was not OK.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exception {
    /// The number of the settlement that contained these deliveries.
    pub settlement: u64,
    /// The deliveries concerned.
    pub named: Named,
    /// The result of their settlement.
    pub status: SettleStatus,
    /// The error for an `Invalid` status. If an answer has many invalid parts, only the first ones carry an error.
    pub problem: Option<Problem>,
}
