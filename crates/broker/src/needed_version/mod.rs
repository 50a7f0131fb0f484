//! Commands that a cluster does not understand while it is upgraded.
//!
//! A program that does not know a command stops at it, and one that does not know a part of it decides otherwise than the others. So
//! what came with a version of the state machine is proposed only once the log has raised the state to that version, and
//! refused by its name before.
//!
//! `commands`, `settings` and `kinds` name every field and every kind, without `..` and without an arm for all others. So the compiler
//! asks for the version of whatever is added. The test `versions` of `tests/tests/model.rs` holds the answer against the schema of each release.
#![deny(
    clippy::wildcard_enum_match_arm,
    clippy::match_wildcard_for_single_variants
)]

mod commands;
mod kinds;
mod needs;
mod settings;

use std::sync::atomic::Ordering;
use std::time::Duration;

use ticketrail_core::command::SettleKind;
use ticketrail_core::{Command, State};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use self::needs::Needs;
use crate::broker::{Broker, Inner};
use crate::input::message::NewMessage;
use crate::log::submit::not_proposed;

/// How long a command waits for its version where no member is known to hold that back: a cluster whose last node was just
/// upgraded has it in a moment.
const WAIT_MAX: Duration = Duration::from_secs(2);
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// The oldest version of the state machine under which a command is proposed.
#[must_use]
pub fn needed_version(command: &Command) -> u32 {
    commands::of_command(command).required
}

impl Inner {
    /// Lets a command go that all replicas understand alike; waits a moment for that where it may come.
    ///
    /// # Errors
    /// `NOT_YET`: the cluster is being upgraded. `NO_LEADER`: this node knows of no cluster in time.
    pub(crate) async fn await_version(
        &self,
        command: &Command,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let needs = commands::of_command(command);
        if needs == Needs::NOTHING {
            return Ok(());
        }
        let version = needs.preferred;
        let mut until = None;
        loop {
            let current = self.state_version();
            if current >= version {
                return Ok(());
            }
            let now = Instant::now();
            if current > 0 {
                let until = *until.get_or_insert_with(|| wait_until(now, deadline));
                if now >= until {
                    // Only the leader hears that a member is away: the others learn it here, once.
                    self.waited_in_vain.store(true, Ordering::Relaxed);
                }
                if self.waited_in_vain.load(Ordering::Relaxed) || self.is_held_back(version) {
                    return needs.check(current);
                }
            } else if now >= deadline {
                // The first entry of a cluster brings a version with it, and nothing is done before.
                return Err(not_proposed());
            }
            tokio::time::sleep_until(deadline.min(now + LOOK_EVERY)).await;
        }
    }

    /// Refuses a command of a stream, which does not wait, unless all replicas understand it.
    pub(crate) fn check_command(&self, command: &Command) -> Result<(), Problem> {
        self.check_version(commands::of_command(command))
    }

    /// On the way of each message of a stream: most need nothing.
    fn check_version(&self, needs: Needs) -> Result<(), Problem> {
        match needs.required == Needs::NOTHING.required {
            true => Ok(()),
            false => needs.check(self.state_version()),
        }
    }

    /// The version of the state machine; 0 before the first entry of a cluster. The hub hears of it with each entry, and only before
    /// the first one after a start the state must be asked.
    pub(crate) fn state_version(&self) -> u32 {
        match self.hub.state_version() {
            0 => self.replica.with_state(State::version),
            version => version,
        }
    }
}

impl Broker {
    /// A message of a stream, if all nodes understand what it uses. A stream does not wait for that: what follows on it would overtake.
    ///
    /// # Errors
    /// `NOT_YET`: the cluster is being upgraded. It is to be delivered at a time that is too far away.
    pub fn understood(&self, message: NewMessage) -> Result<NewMessage, Problem> {
        self.check_deliver_at(&message)?;
        let needs = commands::of_message(&message.exchange, message.priority, &message.timing);
        self.inner.check_version(needs).map(|()| message)
    }

    /// A settlement of a stream, if all nodes understand it: a stream does not wait for that.
    ///
    /// # Errors
    /// `NOT_YET`: the cluster is being upgraded.
    pub fn understood_settlement(&self, kind: SettleKind) -> Result<(), Problem> {
        self.inner.check_version(kinds::settlement(kind))
    }
}

/// Until when a command waits for its version: most of the time is for the command itself.
fn wait_until(now: Instant, deadline: Instant) -> Instant {
    let left = deadline.saturating_duration_since(now);
    now + WAIT_MAX.min(left / 4)
}

#[cfg(test)]
mod tests;
