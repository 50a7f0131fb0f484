//! The topology file: [`Declared`] reads one, [`Document`] writes one, and [`plan`] applies what it declares.

mod error_recovery;
mod header;
mod mistake;
pub mod plan;
mod queue;
mod read;
mod schedule;
#[cfg(test)]
mod tests;
mod write;

pub use read::Declared;
pub use write::{Document, policy_values};
