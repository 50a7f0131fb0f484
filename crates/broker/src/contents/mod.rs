//! The messages in a queue, as an operator sees and changes them: `peek` shows them, `leases` says who has them and ends leases, and `delayed`
//! cancels those that wait for their time.
//!
//! Start at `peek`. It goes through a queue with `reader` and chooses with `filter`; the work on dead letters uses these two as well.

pub(crate) mod delayed;
pub(crate) mod filter;
pub(crate) mod leases;
pub(crate) mod peek;
pub(crate) mod reader;
