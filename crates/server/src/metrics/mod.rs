//! The node's HTTP endpoints for monitoring: `/metrics` for Prometheus, `/healthz` and
//! `/readyz` for process supervisors.
//!
//! Numbers are counted where things happen (`ticketrail-storage`, `-raft`, `-broker` and `-gateway`)
//! and read when someone asks. Every name, label and help text is in [`names`].
//!
//! Start reading at [`http`], then [`scrape`].

mod access;
mod archive;
mod caps;
mod deduplication;
mod exchanges;
mod http;
mod jobs;
mod losses;
pub(crate) mod names;
mod node;
mod numbers;
mod process;
mod queues;
mod quotas;
mod replica;
mod schedules;
mod scrape;
mod streams;
mod targets;
mod text;
mod tls;
mod workers;

pub(crate) use http::{Started, serve};
pub(crate) use scrape::MetricSources;
pub(crate) use targets::on_the_port_of;
