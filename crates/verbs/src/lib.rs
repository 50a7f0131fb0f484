//! The command line of `ticketrail`: its arguments, a verb for every noun, and their output.
//!
//! Called by the program, `ticketrail-cli`. It never holds logic of the broker and does not depend on the server: a verb uses
//! `ticketrail-client` like any other program. The few that need a node's code get it through [`Server`].
//!
//! A folder uses only folders that stand before it in this table.
//!
//! | folder | subject |
//! | --- | --- |
//! | `show` | tables for people, JSON for programs |
//! | `process` | signals, child processes and their variables |
//! | `failure` | errors, their advice and their exit codes |
//! | `args` | the command line, as `--help` shows it |
//! | `records` | cutting an input into messages |
//! | `file_set` | writing small files durably |
//! | `contexts` | stored clusters, and which cluster and login a command uses |
//! | `invocation` | the [`Context`] of a verb, and questions at the terminal |
//! | `queues` | what several verbs on queues share |
//! | `server` | what the program passes in |
//! | `verbs` | one file or folder for each verb, and [`run`], which chooses among them |
//!
//! Start reading at [`args`], then `verbs/mod.rs`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod args;
pub mod contexts;
pub mod failure;
mod file_set;
mod invocation;
pub mod process;
mod queues;
mod records;
mod server;
pub mod show;
mod verbs;

pub use invocation::Context;
pub use server::Server;
pub use verbs::{by_role, run};
