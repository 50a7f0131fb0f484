//! HTTP below the routes: connections, credentials, answers and their cache.

pub(crate) mod acceptor;
pub(crate) mod answer;
pub(crate) mod cache;
pub(crate) mod credentials;
pub(crate) mod listener;
pub(crate) mod redirect;
