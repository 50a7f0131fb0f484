//! Maps and ranges that know nothing of queues. Most of them track their changes, so that a checkpoint writes only these.

pub(crate) mod deadlines;
pub(crate) mod on_demand;
pub(crate) mod small_map;
pub(crate) mod spans;
pub(crate) mod tracked;
pub(crate) mod varint;
