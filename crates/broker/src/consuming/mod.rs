//! Consuming.

pub(crate) mod consume;
pub(crate) mod deliver;
pub mod delivery_ids;
pub(crate) mod farewell;
pub(crate) mod receipts;
pub(crate) mod receive;
pub(crate) mod sessions;
pub(crate) mod settle;
pub(crate) mod unseen;
