//! Runs workloads against a real cluster while random faults hit it, and records what the clients saw. The package
//! `ticketrail-checker` judges that history.
//!
//! The clusters come from `ticketrail_tests`. Nothing of the product depends on this package.
//!
//! Start reading at [`run`], then [`workloads`] and [`nemesis`].

mod context;
mod grpc;
pub mod nemesis;
pub mod plan;
pub mod power_cuts;
pub mod programs;
pub mod run;
mod shard;
pub mod summary;
pub mod testbed;
pub mod workloads;
