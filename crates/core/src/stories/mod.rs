//! Tests that tell stories: a script of commands, and the expected answers and events in words. `script` is their one helper.

mod audit;
mod capacity;
mod careful_delivery;
mod consumers;
mod deduplication;
mod failures;
mod group_letters;
mod groups;
mod idle_queues;
mod jobs;
mod keys;
mod keys_in_groups;
mod keys_prefetch;
mod labels;
mod owners;
mod priorities;
mod programs;
mod quotas;
mod retention;
mod routing;
pub(crate) mod script;
mod single_messages;
mod streams;
mod times;
mod tls_policy;
mod transactions;
mod users;
