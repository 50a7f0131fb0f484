//! Tests that tell stories: a script of commands, and the expected answers and events in words. `script` is their one helper.

mod capacity;
mod careful_delivery;
mod consumers;
mod failures;
mod idle_queues;
mod jobs;
mod labels;
mod priorities;
mod programs;
mod routing;
pub(crate) mod script;
mod single_messages;
mod times;
