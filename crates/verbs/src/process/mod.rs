//! This process and its children: signals, and the variables that `consume --exec` sets.

pub(crate) mod child;
pub mod signals;
pub mod variables;
