//! Holds a command back, or refuses it, until the state machine has the version that it needs (`needed_version` says which).

use std::sync::atomic::Ordering;
use std::time::Duration;

use ticketrail_core::command::SettleKind;
use ticketrail_core::{Command, NodeId, State};
use ticketrail_proto::error::Problem;
use ticketrail_raft::Member;
use tokio::time::Instant;

use super::Log;
use super::peers::is_away;
use super::submit::not_proposed;
use crate::input::message::NewMessage;
use crate::needed_version::{Needs, of_command, of_message, of_settlement};

/// How long a command waits for the state machine version that it needs, if no member is known to block the upgrade.
/// A short wait is enough: the version rises soon after the last node is upgraded.
const WAIT_MAX: Duration = Duration::from_secs(2);
const LOOK_EVERY: Duration = Duration::from_millis(20);

impl Log {
    /// Returns once all replicas understand the command. Waits briefly if the cluster may be about to reach the needed version.
    ///
    /// # Errors
    /// `NOT_YET`: the cluster is being upgraded. `NO_LEADER`: this node has not applied the cluster's first entry by `deadline`.
    pub(crate) async fn await_version(
        &self,
        command: &Command,
        deadline: Instant,
    ) -> Result<(), Problem> {
        self.await_needs(of_command(command), deadline).await
    }

    /// Like [`Self::await_version`], for a part that a command may also do without.
    pub(crate) async fn await_needs(&self, needs: Needs, deadline: Instant) -> Result<(), Problem> {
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
                    // Remember the timeout, so that later commands do not wait. Only the leader can see directly that a member is down.
                    self.waited_in_vain.store(true, Ordering::Relaxed);
                }
                if self.waited_in_vain.load(Ordering::Relaxed) || self.is_held_back(version) {
                    return needs.check(current);
                }
            } else if now >= deadline {
                // Version 0 means that the cluster's first entry is not applied yet, and no command can run before it.
                return Err(not_proposed());
            }
            tokio::time::sleep_until(deadline.min(now + LOOK_EVERY)).await;
        }
    }

    /// Refuses a command from a streaming call unless all replicas understand it. Does not wait for an upgrade.
    pub(crate) fn check_command(&self, command: &Command) -> Result<(), Problem> {
        self.check_version(of_command(command))
    }

    /// Refuses a message from a streaming call unless all replicas understand it.
    pub(crate) fn check_message(&self, message: &NewMessage) -> Result<(), Problem> {
        self.check_version(of_message(message))
    }

    /// Refuses a settlement from a streaming call unless all replicas understand it.
    pub(crate) fn check_settlement(&self, kind: SettleKind) -> Result<(), Problem> {
        self.check_version(of_settlement(kind))
    }

    /// Checks `needs` against the cluster's version. Runs for every streamed message, so the usual case of no requirement is a fast path.
    fn check_version(&self, needs: Needs) -> Result<(), Problem> {
        match needs.required == Needs::NOTHING.required {
            true => Ok(()),
            false => needs.check(self.state_version()),
        }
    }

    /// The version of the state machine; 0 before the cluster's first entry. The hub caches it with each applied entry,
    /// so the state itself is read only between startup and the first such entry.
    pub(crate) fn state_version(&self) -> u32 {
        match self.hub.state_version() {
            0 => self.replica.with_state(State::version),
            version => version,
        }
    }

    /// Whether another member blocks the upgrade to `version`: it runs an older program, or is unresponsive (known only on the leader).
    fn is_held_back(&self, version: u32) -> bool {
        let leads = self.leadership.borrow().is_leader;
        let led_for = self.led_for();
        let holds_back = |node: &NodeId, member: &Member| {
            let known = self.peers.state_version_of(*node);
            let is_old = known.is_some_and(|known| known < version);
            is_old || (leads && is_away(member, led_for))
        };
        let members = self.replica.status().members;
        let mut others = members.iter().filter(|(node, _)| **node != self.node());
        others.any(|(node, member)| holds_back(node, member))
    }
}

/// When a command stops waiting for the version that it needs. Leaves most of the time before `deadline` for running the command.
fn wait_until(now: Instant, deadline: Instant) -> Instant {
    let left = deadline.saturating_duration_since(now);
    now + WAIT_MAX.min(left / 4)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn most_of_the_time_is_left_for_the_command() {
        let now = Instant::now();
        let waits = |left_ms| wait_until(now, now + Duration::from_millis(left_ms)) - now;
        assert_eq!(waits(400), Duration::from_millis(100));
        assert_eq!(waits(30_000), WAIT_MAX);
    }
}
