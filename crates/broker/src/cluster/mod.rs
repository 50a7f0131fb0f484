//! The upkeep of the cluster.

pub(crate) mod announce;
pub(crate) mod health;
pub(crate) mod lost_nodes;
pub(crate) mod members;
pub(crate) mod upgrade;
