//! The values that calls carry. Nothing here needs a connection.

pub(crate) mod convert;
pub(crate) mod delivery;
pub(crate) mod failure_reason;
pub(crate) mod job_result;
pub(crate) mod message;
pub(crate) mod random_id;
pub(crate) mod settlement;
