//! The topology file: [`Declared`] reads one, [`Document`] writes one, and [`plan`] applies what it declares.

mod error_recovery;
mod group;
mod header;
mod mistake;
pub mod plan;
mod read;
#[cfg(test)]
mod tests;
mod value;
mod write;

pub use read::Declared;
pub use write::Document;
