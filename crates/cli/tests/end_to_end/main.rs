//! End-to-end tests of the command line and of the client library, against real node processes.
#![allow(clippy::unwrap_used)]

mod certificates;
mod client;
mod client_keys;
mod client_results;
mod client_short;
mod client_streams;
mod console;
mod consume;
mod contexts;
mod dead_letters;
mod deleting;
mod dev;
mod disconnect;
mod gateway_ports;
mod growing_files;
mod keys;
mod labels;
mod machine;
mod mistakes;
mod names;
mod procedures;
mod publishing;
mod queues;
mod regressions;
mod results;
mod routing;
mod schedules;
mod scripts;
mod select_message;
mod streams;
mod troubleshooting;
mod users;
mod verbs;
