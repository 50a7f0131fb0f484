//! Snapshot files, and what keeps their bodies on the disk while somebody reads them.

pub(crate) mod export;
pub(crate) mod files;
pub(crate) mod hold;
