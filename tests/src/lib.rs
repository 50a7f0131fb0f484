//! The harnesses of the tests with real processes. Nothing of the product depends on this crate.
//!
//! Start reading at [`cluster`].

#![allow(
    clippy::result_large_err,
    reason = "tests compare a `Refused` as one flat value"
)]

pub mod cluster;
pub mod compose;
pub mod pages;
pub mod release;
mod seed;

pub use seed::seed;
