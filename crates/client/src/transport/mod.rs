//! The connections to the nodes: how they are opened, which one is used next, and when to try again.

pub(crate) mod dialer;
pub(crate) mod endpoints;
pub(crate) mod login;
pub(crate) mod outage;
pub(crate) mod pool;
pub(crate) mod retry;
mod socket;
pub(crate) mod stream;
pub(crate) mod tls;
mod user_agent;
