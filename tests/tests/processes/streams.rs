//! A stream keeps what it was told to keep, and each of its groups gets all of it, whatever happens to the nodes.

#[cfg(target_os = "linux")]
mod figures;
mod joining;
mod replay;
mod restored;
mod retention;
mod returning;
mod users;
