//! End-to-end tests of the command line and of the client library, against real node processes.
#![allow(clippy::unwrap_used)]

mod certificates;
mod chosen;
mod client;
mod client_keys;
mod client_short;
mod client_streams;
mod console;
mod consume;
mod contexts;
mod dead_letters;
mod deleting;
mod dev;
mod growing;
mod keys;
mod labels;
mod machine;
mod mended;
mod mistakes;
mod names;
mod publishing;
mod questions;
mod queues;
mod routing;
mod scripts;
mod streams;
mod users;
mod verbs;
