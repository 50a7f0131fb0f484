//! The current state of a cluster, for `top`, `cluster status` and the console.
//!
//! The polling is released API of the Rust library, so it is defined there.

pub use ticketrail_client::overview::*;
