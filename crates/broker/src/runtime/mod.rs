//! Tasks and time.

pub(crate) mod in_flight;
