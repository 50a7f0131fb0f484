//! Replicas in this process, over a channel transport and real folders.
#![allow(clippy::unwrap_used)]

mod absent_voters;
mod backup;
mod cluster;
mod compaction;
mod harness;
mod lease;
mod membership;
mod reopened;
mod snapshots;
mod watched;
