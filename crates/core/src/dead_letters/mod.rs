//! How a queue gives a message up, and what becomes of it.
//!
//! Start with `give_up`. Messages are given up when they expire (`expiry`), when their queue is over its limit (`overflow`), and when
//! consumers fail or reject them (the folder `delivery`). `letters` finds and removes the dead letters that a job works on.

pub(crate) mod expiry;
pub(crate) mod give_up;
pub(crate) mod letters;
pub(crate) mod overflow;
mod unrouted;
