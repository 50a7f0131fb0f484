//! The messages in a queue, as an operator sees and changes them: `peek` shows them, `search` finds them by a text, and `events` tells
//! their past. `leases` says who has them and ends leases, `delayed` cancels those that wait for their time, and `removal` and `replace`
//! work on single ones.
//!
//! Start at `peek`. It goes through a queue with `reader` and chooses with `filter`; the work on dead letters uses these two as well.

pub(crate) mod delayed;
pub(crate) mod events;
pub(crate) mod filter;
pub(crate) mod keys;
pub(crate) mod leases;
pub(crate) mod peek;
pub(crate) mod reader;
mod removal;
pub(crate) mod replace;
pub(crate) mod search;
