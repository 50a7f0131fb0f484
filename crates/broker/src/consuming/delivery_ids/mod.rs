//! Delivery ids: a connection counts its deliveries, so that a client names many of them by two numbers.
//!
//! An id means something on its connection alone; what it stands for is a lease, which the log knows by
//! offset and fence. Start reading at `Settlements::gather`.

mod frames;
mod gathered;
mod held;
mod settlements;

pub use frames::{Answer, Exception, Named};
pub(crate) use frames::{DeliveryRange, ReceiptItem};
pub(crate) use gathered::{Batch, Gathered};
pub(crate) use settlements::Settlements;
