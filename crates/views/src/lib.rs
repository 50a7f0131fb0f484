//! What the console and the command line share: the forms in which people and scripts read and write the things of a cluster.
//!
//! Called by `ticketrail-console` and `ticketrail-verbs`. It never prints and serves nothing, and reaches a cluster only through
//! `ticketrail-client`.
//!
//! A folder uses only folders that stand before it in this table.
//!
//! | folder | subject |
//! | --- | --- |
//! | `text` | durations, sizes, times, positions in a stream, line ends |
//! | `overview` | the nodes, queues and rates of a cluster |
//! | `settings` | the settings of queues, exchanges, bindings and schedules |
//! | `json` | the objects of `--output json` and of the console's pages |
//! | `audit` | the audit log and the logins of all shards |
//! | `correction` | a message with an operator's changes |
//! | `advice` | why a message reaches no queue, what a lower retention cuts, when a quota is near |
//! | `topology` | reading, writing and applying topology files |
//!
//! Start reading at [`json`], or at [`topology`].
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod advice;
pub mod audit;
pub mod correction;
pub mod json;
pub mod overview;
pub mod settings;
pub mod text;
pub mod topology;
