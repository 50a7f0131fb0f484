//! The way of a command to the log.

pub(crate) mod clock;
pub(crate) mod lane;
pub(crate) mod proposer;
pub(crate) mod route;
pub(crate) mod submit;
pub(crate) mod suggestions;
