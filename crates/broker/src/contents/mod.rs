//! The messages in a queue.

pub(crate) mod delayed;
pub(crate) mod filter;
pub(crate) mod leases;
pub(crate) mod peek;
pub(crate) mod reader;
