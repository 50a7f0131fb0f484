//! Raft's log on the log of `ticketrail-storage`.

pub(crate) mod disk_reads;
pub(crate) mod store;
