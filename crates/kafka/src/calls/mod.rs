//! The handler of each call: from a decoded request to its response. `connection/table.rs` lists them.
//!
//! A handler that returns a `Problem` refuses its whole request.

pub(crate) mod cluster;
pub(crate) mod configs;
pub(crate) mod groups;
pub(crate) mod members;
pub(crate) mod metadata;
mod operations;
pub(crate) mod positions;
pub(crate) mod produce;
pub(crate) mod records;
pub(crate) mod topics;
pub(crate) mod transaction_tools;
pub(crate) mod transactions;
pub(crate) mod unsupported;
