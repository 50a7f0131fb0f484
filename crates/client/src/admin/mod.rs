//! An operator's calls: on queues, their messages and dead letters, and on the cluster.

mod archive;
pub(crate) mod backup;
mod dead_letter_filter;
pub(crate) mod dead_letter_summary;
mod dead_letters;
pub(crate) mod health;
mod jobs;
mod keys;
mod members;
mod messages;
mod open_transactions;
mod queues;
mod shards;
