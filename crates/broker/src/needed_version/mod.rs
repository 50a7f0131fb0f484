//! Commands that a cluster does not understand while it is upgraded.
//!
//! A program that does not know a command stops at it, and one that does not know a part of it decides otherwise than the others. So
//! what came with a version of the state machine is proposed only once the log has raised the state to that version, and
//! refused by its name before. This folder only says which version a command needs; `log/version.rs` waits for it.
//!
//! `commands` and `kinds` name every field and every kind, without `..` or a wildcard, and `settings` reads the core's table. So the compiler
//! asks for the version of whatever is added. The test `versions` of `tests/tests/model.rs` holds the answer against the schema of each release.
#![deny(
    clippy::wildcard_enum_match_arm,
    clippy::match_wildcard_for_single_variants
)]

mod commands;
mod kinds;
mod needs;
mod settings;

use ticketrail_core::Command;

pub(crate) use self::commands::{of_command, of_message};
pub(crate) use self::kinds::settlement as of_settlement;
pub(crate) use self::needs::Needs;

/// The oldest version of the state machine under which a command is proposed.
#[must_use]
pub fn needed_version(command: &Command) -> u32 {
    of_command(command).required
}

#[cfg(test)]
mod tests;
