//! Converts the state to and from storage rows, for checkpoints, snapshots and backups.
//!
//! `save` writes the rows and `restore` reads them. `take_over` and `overdue` turn a backup into a new cluster.

pub(crate) mod overdue;
pub(crate) mod restore;
pub(crate) mod save;
pub(crate) mod take_over;
