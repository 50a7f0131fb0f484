//! Determines the state machine version that a command needs, so that rolling upgrades are safe.
//!
//! A node stops on an unknown command, and diverges from the other nodes if it ignores an unknown field. So a new feature is proposed
//! only after the log has raised the state to the version that introduced it. Until then it is refused, with an error that names it.
//! This module only computes the needed version; `log/version.rs` waits for it.
//!
//! `commands` and `kinds` match every field and variant without `..` or a wildcard, and `settings` reads the core's table. So nothing new
//! compiles until it has a version. The test `versions` in `tests/model/tests/model/main.rs` checks the results against each release's schema.
#![deny(
    clippy::wildcard_enum_match_arm,
    clippy::match_wildcard_for_single_variants
)]

mod commands;
mod kinds;
mod needs;
mod settings;

use ticketrail_core::Command;

pub(crate) use self::commands::{SCRAM_KEYS, of_command, of_message};
pub(crate) use self::kinds::settlement as of_settlement;
pub(crate) use self::needs::Needs;

/// The oldest version of the state machine under which a command is proposed.
#[must_use]
pub fn needed_version(command: &Command) -> u32 {
    of_command(command).required
}

#[cfg(test)]
mod tests;
