//! Removes queues, exchanges, bindings and producers with everything that refers to them. Commands and timers both call this.

mod exchanges;
pub(crate) mod in_parts;
mod whole;
