//! Delivery ids: each connection numbers its deliveries, so that a client can settle many by giving the first and the last id.
//!
//! An id is valid only on its connection. It maps to a lease, which the log identifies by offset and fence.
//! Start reading at `Settlements::gather`.

mod frames;
mod gathered;
mod held;
mod settlements;

pub use frames::{Answer, Exception, Named};
pub(crate) use frames::{DeliveryRange, ReceiptItem};
pub(crate) use gathered::{Batch, Gathered, GatheredOutput, Outputs};
pub(crate) use settlements::Settlements;
