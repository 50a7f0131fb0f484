//! What each command asks of the broker, and how the answers become its reply. Nothing here waits or changes anything.

mod arguments;
mod claims;
mod client;
mod glob;
mod groups;
mod ids;
mod keys;
mod lists;
mod missing;
mod plan;
mod reads;
mod search;
mod server;
mod streams;
mod table;

pub(crate) use client::{Change, hello_reply};
pub(crate) use keys::{Listing, Scan};
pub(crate) use plan::{Answers, Control, Outcome, Plan, Step, Wait, writes};
pub(crate) use search::Search;
pub(crate) use table::{COMMANDS, Command};
