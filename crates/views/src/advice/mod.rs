//! Explanations and warnings that are worked out from the answers of the cluster.

pub mod dead_end;
pub mod quota;
pub mod retention;
