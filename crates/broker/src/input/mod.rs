//! The checks and limits of what a client sends. They are plain functions: nothing here waits or reads the state.
//!
//! Start at `names` and `valid`, the types in which requests arrive.
//! `message` checks a message and encodes it as it is stored. `check` is for names and other fields, `queue_settings` for the settings
//! of queues and groups, `search_text` for the text of a search, and `limits` has the numbers.

pub(crate) mod batch;
pub mod check;
pub(crate) mod encoded_items;
pub(crate) mod hashes;
pub(crate) mod labels;
pub mod limits;
pub(crate) mod message;
pub(crate) mod names;
pub(crate) mod namespace;
pub(crate) mod output;
mod permission;
pub(crate) mod policy;
pub mod queue_settings;
pub(crate) mod routing;
pub(crate) mod schedule;
pub(crate) mod search_text;
pub(crate) mod settlement;
pub(crate) mod timing;
pub(crate) mod trace;
pub(crate) mod valid;
