//! Whole nodes in this process, as their clients and peers see them.
#![allow(clippy::unwrap_used)]

mod answers;
mod bad_input;
mod bounds;
mod cluster;
mod consumers;
mod dead_letter_input;
mod dead_letters;
mod draining;
mod example_config;
mod exclusive;
mod failing_disk;
mod failures;
mod groups;
mod isolation;
mod keys_and_transactions;
mod leases;
mod limits;
mod line_protocol;
mod logins;
mod messages;
mod placement;
mod programs;
mod rights_messages;
mod rights_names;
mod rights_table;
mod routing;
mod routing_input;
mod search;
mod settle;
mod stop;
mod streams;
mod support;
mod tls;
mod watch;
