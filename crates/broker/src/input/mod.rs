//! What a client may send.

pub(crate) mod batch;
pub mod check;
pub mod limits;
pub(crate) mod message;
pub(crate) mod timing;
pub(crate) mod trace;
