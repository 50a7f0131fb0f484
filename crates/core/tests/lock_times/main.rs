//! For how long the state is held: by each entry, each list and each part of a checkpoint, in the worst shapes that many messages, bindings
//! and leases can have. Each test prints the longest time of each thing that it does.
//!
//! `TICKETRAIL_HOLDS_SIZE=1000000 cargo test --release -p ticketrail-core-tests --test lock_times -- --nocapture --test-threads 1` is the long form. It
//! fails beyond 100 ms. The short form runs beside other tests, where times say nothing: it checks that all work in parts comes to its end.
#![allow(clippy::unwrap_used)]

mod bench;
mod bindings;
mod commands;
mod gaps;
mod groups;
mod ids;
mod keys;
mod leases;
mod messages;
mod partitions;
mod places;
mod policies;
mod statuses;
mod streams;
