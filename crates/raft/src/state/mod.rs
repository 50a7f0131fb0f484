//! The applied state of a replica, and what all its tasks share. Start at `applied`.

pub(crate) mod applied;
pub(crate) mod commit_notices;
pub(crate) mod disk_space;
pub(crate) mod divergence;
pub(crate) mod figures;
pub(crate) mod offloaded;
pub(crate) mod pages;
pub(crate) mod pins;
pub(crate) mod read_confirmation;
pub(crate) mod rows;
