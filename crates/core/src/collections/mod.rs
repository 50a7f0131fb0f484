//! Generic maps and range sets, independent of queues. Most track their changes, so that a checkpoint writes only what changed.

pub(crate) mod deadlines;
pub(crate) mod on_demand;
pub(crate) mod small_map;
pub(crate) mod spans;
pub(crate) mod tally;
pub(crate) mod tracked;
pub(crate) mod varint;
