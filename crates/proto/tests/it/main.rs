//! Tests at the crate's boundary: bytes that must never change, and conversions that must lose nothing.
#![allow(clippy::unwrap_used)]

mod arbitrary;
mod batches;
mod completeness;
mod garbage;
mod golden;
mod message;
mod released;
mod roundtrip;
mod samples;
mod schema;
