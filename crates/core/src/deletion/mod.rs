//! Removes queues, bindings and producers with everything that refers to them. Commands and timers both call this.

pub(crate) mod in_parts;
mod whole;
