//! Delivery ids: a connection counts its deliveries, so that a client names many of them by two numbers.
//!
//! An id means something on its connection alone; what it stands for is a lease, which the log knows by
//! offset and fence. Start reading at [`Settlements::gather`].

mod frames;
mod gathered;
mod held;
mod settlements;

pub use frames::{Answer, DeliveryRange, Exception, Named, ReceiptItem, Wrong};
pub use gathered::{Batch, Gathered};
pub use held::{DeliveryRun, Held};
pub use settlements::Settlements;
